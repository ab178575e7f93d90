"""`ProgressReaders`: serves all callers of `read_progress` in one process.

A reader asks for one page at a time, and one task polls the database for all waiting readers. So a
slow or vanished reader holds neither a connection nor any memory here.

Invariants:

* A reader gets the outcome of a run only after all its entries.
* Once the database has answered, readers wait through its outages.
"""

import asyncio
import math
from functools import partial
from typing import Final, final

from effactor.programs._errors import RunSuspended
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.damage import LARGEST_COUNT
from effactor_interpreters.durable.records.formats import (
    RunTooNew,
)
from effactor_interpreters.durable.sql import progress_log, statuses
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.polling import Poller
from effactor_interpreters.durable.sql.progress_log import PROGRESS, LogPosition, StoredBatch
from effactor_interpreters.durable.sql.run_ownership import ENDED
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.system.run_status import no_such_entry_error
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.transactions import Transaction, execute

# The minimum pause after a poll, in seconds. Every write by any run sends a notification, so a busy
# service would otherwise poll without a break.
_SHORTEST_PAUSE: Final = 0.02
_PAUSE_PER_RUN: Final = 2e-4
_LONGEST_PAUSE: Final = 1.0

_READ_LOG_ENDS: Final = f"""
    SELECT id,
        (SELECT coalesce(max(n), 0) FROM effactor_progress WHERE run = id AND n <= {LARGEST_COUNT}),
        {statuses.MAY_HAVE_OUTCOME}
    FROM effactor_runs WHERE id {{IN $1}}
"""  # noqa: S608 - of constants

type _Answer = list[StoredBatch] | str | Exception
"""What a reader gets: a page of entries, the run's encoded outcome, or an error to raise."""


def _look_up(positions: list[LogPosition]) -> Transaction[dict[LogPosition, _Answer]]:
    """Return the answer for each of *positions*, and omit those that have nothing new yet."""
    runs = list(dict.fromkeys(position.run for position in positions))
    rows = yield from execute(_READ_LOG_ENDS, runs)
    outcomes: dict[str, statuses.RunOutcome] = {}
    if stopped := [run for run, _, may_have_outcome in rows if may_have_outcome]:
        outcomes = yield from statuses.outcomes(stopped)
        # Read each log's last entry number again. A run may have written more entries and then
        # ended since our first read, and readers must get those entries before the outcome.
        rows = yield from execute(_READ_LOG_ENDS, runs)
    last_numbers = {run: last_number for run, last_number, _ in rows}
    answers: dict[LogPosition, _Answer] = {}
    behind: list[LogPosition] = []
    for position in positions:
        run, after = position
        if run not in last_numbers:
            answers[position] = UnknownRun(run)
        elif run in outcomes and isinstance(error := outcomes[run].error, RunTooNew):
            answers[position] = error
        elif after > last_numbers[run]:
            answers[position] = no_such_entry_error(run, after, last_numbers[run])
        elif after < last_numbers[run]:
            behind.append(position)
        elif run in outcomes and (outcome := outcomes[run].exit_body or outcomes[run].error):
            answers[position] = outcome
    answers.update((yield from progress_log.read_pages(behind)))
    return answers


@final
class ProgressReaders:
    """Polls the database on behalf of all readers that are waiting for new entries."""

    def __init__(self, database: Database, system: System) -> None:
        self._database = database
        self._system = system
        self._waiters: dict[asyncio.Future[_Answer], LogPosition] = {}
        self._poller = Poller(database, [PROGRESS, ENDED], system.world)
        self._polling: asyncio.Task[None] | None = None
        self._has_answered = False
        self._is_failing = False

    async def read(self, position: LogPosition) -> list[StoredBatch] | str:
        """Wait for the next page of progress entries.

        If the run has ended and no entries remain, return its encoded outcome instead. If the run
        cannot continue, raise an error that says why.
        """
        waiter: asyncio.Future[_Answer] = asyncio.get_running_loop().create_future()
        self._waiters[waiter] = position
        self._poller.poll_now()
        if self._polling is None:
            self._polling = asyncio.create_task(self._poll(), context=self._system.new_context())
            # When a simulation kills a process, it drops the tasks that the process owns. Give the
            # polling task no owner, because the test may still be reading progress afterwards.
            self._system.world.observer.on_task_of_system(self._polling, None)
        try:
            answer = await waiter
        finally:
            self._forget(waiter)
        if isinstance(answer, Exception):
            raise answer
        return answer

    async def read_stored(self, position: LogPosition) -> list[StoredBatch] | str:
        """Like `read`, but raise `RunSuspended` instead of waiting."""
        answers = await self._database.read(partial(_look_up, [position]))
        answer = answers.get(position, RunSuspended(position.run))
        if isinstance(answer, Exception):
            raise answer
        return answer

    def _forget(self, waiter: asyncio.Future[_Answer]) -> None:
        del self._waiters[waiter]
        if not self._waiters and self._polling is not None:
            self._polling.cancel()
            self._polling = None

    def suspend(self) -> None:
        """Raise `RunSuspended` in all waiting readers, because the `Durable` is closing."""
        for waiter, position in self._waiters.items():
            if not waiter.done():
                waiter.set_result(RunSuspended(position.run))

    async def _poll(self) -> None:
        with self._poller:
            while True:
                await self._poller.wait()
                # Copy the waiters, so that we answer only readers that arrived before the query. A
                # reader that arrives during the query may have just restarted the run, and must not
                # get the run's previous outcome.
                waiters = dict(self._waiters)
                positions = list(dict.fromkeys(waiters.values()))
                answers = await self._answers_at(positions)
                for waiter, position in waiters.items():
                    if position in answers and not waiter.done():
                        waiter.set_result(answers[position])
                if self._database.poll_interval < math.inf:
                    pause = _SHORTEST_PAUSE + len(positions) * _PAUSE_PER_RUN
                    await asyncio.sleep(min(pause, _LONGEST_PAUSE))

    async def _answers_at(self, positions: list[LogPosition]) -> dict[LogPosition, _Answer]:
        try:
            answers = await self._database.read(partial(_look_up, positions))
        except Exception as error:
            # Wait out an outage only if the database has worked before. Otherwise the address is
            # probably wrong.
            if not (isinstance(error, StoreFailed) and self._has_answered):
                return dict.fromkeys(positions, error)
            if not self._is_failing:
                LOG.error("read_progress waits for the database, and tries again: %s", error)
            self._is_failing = True
            await asyncio.sleep(_LONGEST_PAUSE)
            self._poller.poll_now()
            return {}
        self._has_answered = True
        self._is_failing = False
        return answers
