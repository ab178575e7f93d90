"""`Results`: the callers of one process that wait for the ends of runs.

A run that ends in this process hands over its exit itself. For all others, one task polls the
database for all callers together. It also polls for a run that waits only for its children, which
may all be stuck.
"""

from __future__ import annotations

import asyncio
import math
from functools import partial
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.durable.sql import statuses
from effactor_interpreters.durable.sql.inbox import UnknownRun
from effactor_interpreters.durable.sql.polling import Poller
from effactor_interpreters.durable.sql.run_ownership import ENDED
from effactor_interpreters.storage.errors import StoreFailed

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.storage.database import Database

_PAUSE_PER_RUN: Final = 1e-4  # seconds after a poll, so that many callers do not poll all the time
_LONGEST_PAUSE: Final = 1.0  # seconds


@final
class Results:
    """Those who wait, by the id of the run."""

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
        """List the runs that are waited for."""
        return list(self._waiters)

    async def wait(self, run: str) -> str:
        """Wait for the encoded exit of a run, or for an error that `fail` gets."""
        waiter: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(run, []).append(waiter)
        try:
            if not self._is_reported(run):
                # The run may have ended since the caller looked, and before this waiter was there.
                await self.look_up([run])
            if not waiter.done():
                self.watch(run)
            return await waiter
        finally:
            self._forget(run, waiter)

    def _forget(self, run: str, waiter: asyncio.Future[str]) -> None:
        if waiter.done() and not waiter.cancelled():
            waiter.exception()  # or asyncio would log an error whose caller has left
        self._waiters[run].remove(waiter)
        if not self._waiters[run]:
            del self._waiters[run]
        if not self._waiters and self._polling is not None:
            self._polling.cancel()
            self._polling = None

    def watch(self, run: str) -> None:
        """Poll for the end of a run, if somebody waits for it and no driver here reports it."""
        if self._polling is None and run in self._waiters and not self._is_reported(run):
            self._polling = asyncio.create_task(self._poll(), context=self._system.new_context())
            # It also serves the callers that outlive the kill of a simulated replica.
            self._system.world.record_owner(self._polling, None)

    def succeed(self, run: str, exit_body: str) -> None:
        """Give the exit of a run to those who wait for it."""
        _answer(self._waiters.get(run, []), exit_body)

    def fail(self, run: str, error: BaseException) -> None:
        """Raise an error in those who wait for a run."""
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
        """Read the outcomes of runs, and answer those who wait for them."""
        # A caller that comes during the read may have begun a round that the read does not see.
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
            waiter.set_exception(answer)
