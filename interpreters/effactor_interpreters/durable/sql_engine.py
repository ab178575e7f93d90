"""`SqlEngine`: the runs of one SQLite file. The process that holds the file's lock drives them."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeVar, final

from effactor.errors import RunStuck, RunSuspended, StoreFailed
from effactor.programs._exits import Interrupted
from effactor_interpreters.durable.engine import RunSnapshot, not_failed, not_open
from effactor_interpreters.durable.journal import Journal
from effactor_interpreters.durable.performer import LOG
from effactor_interpreters.durable.restarts import plan_restart
from effactor_interpreters.durable.sql_driver import ResumeLimits, SqlDriver
from effactor_interpreters.durable.state_machine import Ending
from effactor_interpreters.storage.database import LOCK_TIMEOUT

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from contextvars import Context

    from effactor_interpreters.durable.engine import Environment, RunStatus, StartedRun, State
    from effactor_interpreters.durable.journal import InboxKind
    from effactor_interpreters.durable.programs import ProgramCall
    from effactor_interpreters.durable.state_machine import Machine
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.store import Store

A = TypeVar("A")

POLL_INTERVAL: Final = 0.2  # seconds between looks at the inbox, and at the owner's lock
_SUSPECT_RESUMES: Final = 3  # without progress; then runs resume one at a time
_SUSPECT_TURN: Final = 2.0  # seconds for which such a run resumes alone
_LOADED_AT_ONCE: Final = 100  # runs


@final
class SqlEngine:
    """The `Engine` on SQLite.

    Attributes:
        journal: Its tables.
    """

    def __init__(self, environment: Environment, database: Database) -> None:
        self.journal: Final = Journal(database, environment.system.world.now)
        self._environment = environment
        self._database = database
        # Of the context of its starter, a run has only the variables that the system carries.
        self._context = environment.system.new_context()
        self._limits = ResumeLimits(asyncio.Semaphore(_LOADED_AT_ONCE), asyncio.Lock())
        self._is_owner = False
        self._is_driving = False  # from `open` until `suspend`
        self._drivers: dict[str, SqlDriver] = {}
        self._driver_tasks: dict[SqlDriver, asyncio.Task[str]] = {}
        self._other_tasks: dict[asyncio.Task[Any], None] = {}

    @property
    def default_store(self) -> Store:
        """The file itself, so that actors and runs share their commits."""
        return self._database

    # ------------------------------------------------------------ the owner

    async def open(self) -> None:
        """Become the owner of the file's runs, and resume the unfinished ones."""
        await self._cancel_tasks()  # what remains if leaving was cancelled
        await self._lock()
        try:
            seen = await self.journal.last_inbox_number()
            runs = await self.journal.unfinished()
        except BaseException:
            self._unlock()
            raise
        self._is_driving = True
        self._limits = ResumeLimits(asyncio.Semaphore(_LOADED_AT_ONCE), asyncio.Lock())
        suspects_turn = asyncio.Lock()
        for run in sorted(runs, key=lambda run: -run.resumes):
            if run.resumes >= _SUSPECT_RESUMES:
                self._drive(run.id, partial(self._resume_alone, suspects_turn))
            else:
                self._drive(run.id, SqlDriver.resume)
        if self._database.is_file:
            _ = self._spawn(self._watch_inbox(seen))

    async def _lock(self) -> None:
        path = self._database.path
        for attempt in range(round(LOCK_TIMEOUT / POLL_INTERVAL)):
            if self._database.own(self._wake):
                self._is_owner = True
                return
            if attempt == 0:
                LOG.warning("another Durable owns the runs of %s; waiting for it", path)
            await asyncio.sleep(POLL_INTERVAL)
        reason = "another Durable owns its runs; end it, or do not enter this one to send signals"
        raise StoreFailed(path, reason)

    def _unlock(self) -> None:
        self._is_owner = False
        self._database.disown()

    async def suspend(self, grace_period: float) -> None:
        """Start no more steps, let those in flight finish for some seconds, and cancel the rest."""
        self._is_driving = False
        for driver, task in self._driver_tasks.items():
            if driver.machine is None:
                task.cancel()
            driver.leave()
        try:
            if self._driver_tasks and grace_period > 0:
                await asyncio.wait(list(self._driver_tasks.values()), timeout=grace_period)
        finally:
            self.interrupt()

    def interrupt(self) -> None:
        """Start no more steps, and cancel those in flight now."""
        self._is_driving = False
        for task in self._tasks():
            if not task.cancelling():
                task.cancel()

    def _tasks(self) -> list[asyncio.Task[Any]]:
        return [*self._driver_tasks.values(), *self._other_tasks]

    async def _cancel_tasks(self) -> None:
        self.interrupt()
        if tasks := self._tasks():
            await asyncio.wait(tasks)

    async def close(self, *, is_orderly: bool) -> None:
        """Let the next process own the runs."""
        try:
            await self._cancel_tasks()
            if is_orderly:
                with suppress(StoreFailed):
                    await self.journal.forgive_resumes()
            if self._environment.system.closing:
                await self._database.close()
        finally:
            self._unlock()

    def machines(self) -> list[Machine]:
        """List the runs that are in memory."""
        machines = [driver.machine for driver in list(self._drivers.values())]
        return [machine for machine in machines if machine is not None]

    # ------------------------------------------------------------ drivers

    def _spawn(self, work: Coroutine[Any, Any, A]) -> asyncio.Task[A]:
        task = asyncio.create_task(work, context=self._context.copy())
        self._other_tasks[task] = None
        task.add_done_callback(self._other_tasks.pop)
        return task

    def _drive(
        self,
        run: str,
        work: Callable[[SqlDriver], Coroutine[Any, Any, str]],
        context: Context | None = None,
    ) -> SqlDriver:
        """Return the driver of a run; if there is none, make one that does this *work*."""
        if run not in self._drivers:
            driver = SqlDriver(run, self._environment, self.journal, self._limits)
            task = asyncio.create_task(work(driver), context=context or self._context.copy())
            task.add_done_callback(partial(self._finished, run))
            self._drivers[run] = driver
            self._driver_tasks[driver] = task
        return self._drivers[run]

    def _finished(self, run: str, task: asyncio.Task[str]) -> None:
        driver = self._drivers.pop(run)
        del self._driver_tasks[driver]
        driver.finished(task)
        # An item has reached the inbox too late for the ended driver: a restart, for example.
        if driver.was_woken and self._is_driving:
            self._drive(run, SqlDriver.resume)

    async def _resume_alone(self, turn: asyncio.Lock, driver: SqlDriver) -> str:
        """Resume a run that may have killed its process alone, so that no other is blamed."""
        is_harmless = asyncio.Event()
        driver.on_harmless = is_harmless.set

        async def release() -> None:
            with suppress(TimeoutError):
                await asyncio.wait_for(is_harmless.wait(), _SUSPECT_TURN)
            turn.release()

        await turn.acquire()
        _ = self._spawn(release())
        return await driver.resume()

    def _wake(self, run: str) -> None:
        if run in self._drivers:
            self._drivers[run].wake()
        elif self._is_driving:
            self._drive(run, SqlDriver.resume)

    async def _watch_inbox(self, seen: int) -> None:
        """Notice the signals, cancellations and restarts of other processes."""
        while True:
            with suppress(StoreFailed):  # the runs report it when they write
                for run, number in (await self.journal.runs_with_inbox_after(seen)).items():
                    seen = max(seen, number)
                    self._wake(run)
            await asyncio.sleep(POLL_INTERVAL)

    # ------------------------------------------------------------ runs

    async def start(self, run: str, call: ProgramCall) -> StartedRun:
        """Start a run, unless this id has one."""
        # An owner that is suspending its runs still stores a new one, for the next owner.
        if not self._is_owner:
            raise not_open("start")
        context = self._context.copy()
        for variable, value in self._environment.system.carrier.capture().items():
            context.run(variable.set, value)
        # In a task of its own: a caller that is cancelled must not leave a run without a driver.
        creating = self._spawn(self._create(run, call, context))
        creating.add_done_callback(_retrieve_error)
        await asyncio.wait([creating])
        if creating.cancelled():
            raise RunSuspended(run)
        return creating.result()

    async def _create(self, run: str, call: ProgramCall, context: Context) -> StartedRun:
        started, start = await self.journal.create(run, call)
        if start is not None and self._is_driving:
            self._drive(run, partial(SqlDriver.start, start=start), context)
        return started

    async def result(self, run: str) -> str:
        """Wait for the encoded exit of a run."""
        if run in self._drivers or self._is_driving:
            return await self._drive(run, SqlDriver.resume).result()
        while True:
            status = await self.journal.status(run)
            body = await self.journal.exit_body(run)
            if body is not None:
                return body
            if self._is_owner:
                raise RunSuspended(run)
            if status.state == "stuck":
                raise RunStuck(run, status.reason)
            await asyncio.sleep(POLL_INTERVAL)

    async def restart(self, run: str, at: int | None) -> None:
        """Continue a failed run."""
        page = await self.journal.events(run)
        end = page.events[-1] if page.events else None
        if end is None or end.kind != "end" or end.key != "failed":
            raise not_failed(run, (await self.journal.status(run)).state)
        seed = self._environment.system.world.identity()
        plan = plan_restart(run, page.events, at, seed=seed, now=self.journal.now())
        await self.journal.restart(run, plan, page.generation)
        self._wake_owner(run)

    async def signal(self, run: str, name: str, body: str) -> bool:
        """Store a signal; return False if the run has ended."""
        return await self._send(run, "signal", name, body)

    async def cancel(self, run: str) -> bool:
        """Store a cancellation; return False if the run has ended."""
        return await self._send(run, "cancel", "", "")

    async def _send(self, run: str, kind: InboxKind, name: str, body: str) -> bool:
        is_stored = await self.journal.send(run, kind, name, body)
        if is_stored:
            self._wake_owner(run)
        return is_stored

    def _wake_owner(self, run: str) -> None:
        """Spare an owner in this system its next poll."""
        if self._database.owner is not None:
            self._database.owner(run)

    async def abandon(self, run: str) -> bool:
        """End a run as cancelled if it is stuck; return whether it was."""
        body = self._environment.programs.values.dumps_exit(Interrupted())
        return await self.journal.abandon(run, Ending("cancelled", "", body))

    async def status(self, run: str) -> RunStatus:
        """Return the status of a run."""
        return await self.journal.status(run)

    async def statuses(self, state: State | None) -> list[RunStatus]:
        """Return the status of each run in a state, or of all."""
        return await self.journal.statuses(state)

    async def counts(self) -> dict[str, int]:
        """Count the runs in each state."""
        return await self.journal.counts()

    async def unfinished_ids(self) -> list[str]:
        """List the runs that are running or stuck; the oldest first."""
        return [run.id for run in await self.journal.unfinished()]

    async def snapshot(self, run: str) -> RunSnapshot | None:
        """Read a run; None if it has ended."""
        # The inbox first: a signal that the owner takes meanwhile is then among the events.
        signals = [item.body for item in await self.journal.inbox(run) if item.kind == "signal"]
        events = (await self.journal.events(run)).events
        if events and events[-1].kind == "end":
            return None
        return RunSnapshot(events, signals)

    async def prune(self, seconds: float, store: Store | None) -> int:
        """Delete old ended runs, and old replies in *store*; return the number of runs."""
        return await self.journal.prune(seconds, store)


def _retrieve_error(task: asyncio.Task[Any]) -> None:
    """Keep asyncio from logging the error of a start whose caller has left."""
    if not task.cancelled():
        task.exception()
