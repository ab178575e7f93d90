"""`Results`: lets the callers in one process wait for runs to end.

If a run ends in this process, its replica delivers the outcome directly. For all other runs, a
single task polls the database on behalf of all callers. It also polls for a run that is waiting
only for its children, because they may all be stuck.
"""

import asyncio
import math
from collections.abc import Callable
from functools import partial
from typing import Final, final

from effactor._internal.exception_parts import own_copy
from effactor_interpreters.durable.sql import statuses
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.polling import Poller
from effactor_interpreters.durable.sql.run_ownership import ENDED
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed

# The pause after a poll, in seconds per awaited run. The pause grows with the number of runs, so
# that a process with many waiting callers does not poll constantly.
_PAUSE_PER_RUN: Final = 1e-4
_LONGEST_PAUSE: Final = 1.0  # the upper limit for the pause after a poll, in seconds


@final
class Results:
    """The callers that are waiting for a result, by run id."""

    def __init__(
        self, database: Database, system: System, is_reported: Callable[[str], bool]
    ) -> None:
        self._database = database
        self._system = system
        self._is_reported = is_reported
        self._waiters: dict[str, list[asyncio.Future[str]]] = {}
        self._polling: asyncio.Task[None] | None = None

    def __contains__(self, run: str) -> bool:
        return run in self._waiters

    def runs(self) -> list[str]:
        """List the ids of the runs that callers are waiting for."""
        return list(self._waiters)

    async def wait(self, run: str) -> str:
        """Wait for the run's encoded outcome, or raise the error that is passed to `fail`."""
        waiter: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(run, []).append(waiter)
        try:
            if not self._is_reported(run):
                # Check again, because the run may have ended just before we registered the waiter.
                await self.look_up([run])
            if not waiter.done():
                self.watch(run)
            return await waiter
        finally:
            self._forget(run, waiter)

    def _forget(self, run: str, waiter: asyncio.Future[str]) -> None:
        if waiter.done() and not waiter.cancelled():
            waiter.exception()  # otherwise asyncio logs that the exception was never retrieved
        self._waiters[run].remove(waiter)
        if not self._waiters[run]:
            del self._waiters[run]
        if not self._waiters and self._polling is not None:
            self._polling.cancel()
            self._polling = None

    def watch(self, run: str) -> None:
        """Start polling if a caller is waiting for *run*, and no local driver will report it."""
        if self._polling is None and run in self._waiters and not self._is_reported(run):
            self._polling = asyncio.create_task(self._poll(), context=self._system.new_context())
            # When a simulation kills a process, it drops the tasks that the process owns. Give the
            # polling task no owner, because the test may still be waiting for a result afterwards.
            self._system.world.observer.on_task_of_system(self._polling, None)

    def succeed(self, run: str, exit_body: str) -> None:
        """Return *exit_body* to every caller that is waiting for *run*."""
        _answer(self._waiters.get(run, []), exit_body)

    def fail(self, run: str, error: BaseException) -> None:
        """Raise *error* in every caller that is waiting for *run*."""
        _answer(self._waiters.get(run, []), error)

    async def _poll(self) -> None:
        with Poller(self._database, [ENDED], self._system.world) as poller:
            while True:
                runs = [run for run in self._waiters if not self._is_reported(run)]
                if runs:
                    await self.look_up(runs)
                if self._database.poll_interval < math.inf:
                    await asyncio.sleep(min(len(runs) * _PAUSE_PER_RUN, _LONGEST_PAUSE))
                await poller.wait()

    async def look_up(self, runs: list[str]) -> None:
        """Read the outcomes of *runs*, and wake the callers whose runs have ended or are stuck."""
        # Answer only the callers that were waiting before the query. A later caller may have
        # restarted the run, and must not get its old outcome.
        askers = {run: list(self._waiters[run]) for run in runs}
        try:
            outcomes = await self._database.read(partial(statuses.outcomes, runs))
        except StoreFailed as error:
            for run in runs:
                self.fail(run, error)
            return
        for run, waiters in askers.items():
            outcome = outcomes.get(run)
            if outcome is None:
                _answer(waiters, UnknownRun(run))
            elif outcome.exit_body is not None:
                _answer(waiters, outcome.exit_body)
            elif outcome.error is not None:
                _answer(waiters, outcome.error)


def _answer(waiters: list[asyncio.Future[str]], answer: str | BaseException) -> None:
    for waiter in waiters:
        if waiter.done():
            continue
        if isinstance(answer, str):
            waiter.set_result(answer)
        else:
            waiter.set_exception(own_copy(answer))
