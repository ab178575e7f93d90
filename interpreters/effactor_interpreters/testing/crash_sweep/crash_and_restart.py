"""`Execution`: runs one trial, and keeps what the search and the story need to know of it.

The user's `check` may be what resets the fakes. So each run ends and is checked, and nothing is run
a second time to count or to explain: a trial without a crash lists its points while it runs.

This class has what the trials of one program and those of a client share: their processes, and the
wait for the ends of all runs.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from contextlib import ExitStack
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, TypeVar

from effactor._quoting import class_of, quoted
from effactor.errors import Deadlock, Livelock, RunStuck
from effactor.programs._signals import Signal
from effactor.traces._trace import Trace
from effactor_interpreters.durable.engine import RunFilter
from effactor_interpreters.durable.interpreter import observe
from effactor_interpreters.durable.run_steps import ReservedSignal
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.testing.crash_sweep.processes import (
    Process,
    ProcessDied,
    without_reports,
)
from effactor_interpreters.testing.crash_sweep.subject import RUN

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.programs._exits import Exit
    from effactor_interpreters.durable.engine import Environment, RunStatus
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.runtime.outbox.receivers import Need
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.simulation.scenario.run import Run
    from effactor_interpreters.testing.crash_sweep.history import TrialHistory
    from effactor_interpreters.testing.crash_sweep.points import PassedPoint, PointCounter
    from effactor_interpreters.testing.crash_sweep.processes import PendingTransaction
    from effactor_interpreters.testing.crash_sweep.subject import Release, Subject

A = TypeVar("A")

RESTART_SECONDS: Final = 0.001
"""The time between two processes, besides the downtime."""
_SETTLING_SECONDS: Final = 0.001  # in which actors handle what the last steps have caused
_SHOWN_RUNS: Final = 3


class RunningProcess(NamedTuple):
    """A process, and its `Durable`."""

    process: Process
    durable: Durable
    engine: SqlEngine
    environment: Environment


class Execution(ABC):
    """One trial. It is the `ProcessObserver` and the `PointListener` of its processes.

    Attributes:
        history: What its runs have done.
        has_started: Whether `Durable` has accepted the arguments of the sweep.
        crashes: The text of the point of each crash so far.
        error: Why the trial has failed; None if it has passed.
        trace: The steps and the crashes, if it has failed.
        last_run: That of its last process, whose trace has the events of all; None until it ends.
    """

    _counter: PointCounter  # of the latest process

    def __init__(self, subject: Subject, history: TrialHistory, dead: ExitStack) -> None:
        """*dead* is given what closes a dead process."""
        self.history: Final = history
        self.has_started: bool = False
        self.crashes: list[str] = []
        self.error: BaseException | None = None
        self.trace: Trace = Trace(())
        self.last_run: Run[Any] | None = None
        self._subject = subject
        self._dead = dead
        self._unwinding = ExitStack()  # open while `ProcessDied` ends what was on the stack
        self._context = copy_context()
        self._running: RunningProcess | None = None
        self._unfinished: list[RunStatus] = []  # when nothing was left to do, or no step
        self._undelivered: list[Need] = []  # while the trial waits for the outbox

    @property
    def has_skipped_awaits(self) -> bool:
        """Whether an await was passed more than `MAX_ROUNDS` times."""
        return self._counter.has_skipped_awaits

    @property
    def _latest(self) -> RunningProcess:
        assert self._running is not None
        return self._running

    # ------------------------------------------------------------ what the two kinds differ in

    @abstractmethod
    def token(self) -> str:
        """Return the text that replays the trial."""

    @abstractmethod
    def token_without_crash(self) -> str:
        """Return the token of the most similar trial in which the sweep disturbs nothing."""

    @abstractmethod
    def story(self) -> Iterator[str]:
        """Tell what the sweep has done, what the runs have done, and the ways out."""

    @abstractmethod
    def missed(self) -> str | None:
        """Name what was planned, but has not happened because the trial has ended before."""

    @abstractmethod
    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Commit a transaction that writes, unless the process dies."""

    @abstractmethod
    def passes(self, point: PassedPoint) -> None:
        """Let all happen that the trial has planned for a point."""

    @abstractmethod
    def _seed(self) -> int:
        """Return the seed of the next process."""

    @abstractmethod
    def _prepare(self, release: Release) -> None:
        """Do what comes before `on_start` in the latest process, such as its downtime."""

    @abstractmethod
    async def _perform(self, release: Release) -> None:
        """Let all runs come to their ends."""

    @abstractmethod
    async def _verify(self, system: ActorSystem) -> None:
        """Raise if the trial has failed."""

    @abstractmethod
    def _way_to_end(self) -> str:
        """Say how the user lets a run end that waits for ever."""

    # ------------------------------------------------------------ processes

    def run(self) -> None:
        """Run the trial, within `guarded()`."""
        try:
            with self._unwinding:
                self._live(Process(self._seed(), self._subject.max_steps), self._subject.release)
        finally:
            self._counter.close()

    def _live(self, process: Process, release: Release) -> None:
        main = partial(self._main, process, release)
        run = process.live(main, self._context)
        if not process.is_dead:
            self.last_run = run
        if not process.is_dead and run.error is not None:
            self.error = self._explained(run.error)
            self.trace = Trace(tuple(each for each in run.trace if each.source == "/run"))

    async def _main(self, process: Process, release: Release, system: ActorSystem) -> None:
        subject = self._subject
        if not self.crashes:
            await subject.reset(system)
        durable = subject.durable(system, release)
        engine, environment = observe(durable, self.history)
        assert isinstance(engine, SqlEngine)  # a simulation has no other
        environment.programs.former = subject.former_programs(release)
        self._running = RunningProcess(process, durable, engine, environment)
        self.history.begin_process(process, environment)
        self._prepare(release)
        self.has_started = True
        await subject.start(system)
        async with durable:
            process.observer = self
            try:
                await self._perform(release)
            finally:
                process.observer = None
            self._counter.close()
            self._unfinished = []
            await self._verify(system)

    def _crash(self, text: str) -> NoReturn:
        """Let the process die, and run the next one to its end."""
        process = self._latest.process
        self.crashes.append(text)
        self._counter.close()
        process.die()
        self._dead.callback(process.close)
        successor = Process(self._seed(), self._subject.max_steps, process)
        self._live(successor, self._subject.upgrade or self._subject.release)
        self._unwinding.enter_context(without_reports())
        raise ProcessDied

    def has_step_in_flight(self) -> bool:
        """Tell whether any run waits for something else than signals."""
        return any(
            class_of(operation) not in {Signal, ReservedSignal}
            for machine in self._latest.engine.machines()
            for operation in machine.open_operations()
        )

    def after_step(self, *, is_idle: bool) -> bool:
        """Pass the point of a suspended coroutine. Note the runs of a process that is to fail."""
        self._counter.after_step()
        process = self._latest.process
        if is_idle or process.counters.steps >= process.counters.max_steps:
            statuses = process.disk.at_once(self._latest.engine.statuses(RunFilter()))
            self._unfinished = [each for each in statuses if each.state in {"running", "stuck"}]
        return not is_idle

    # ------------------------------------------------------------ the ends of the runs

    async def _exits_of_all_runs(self) -> dict[str, Exit[Any, Any]]:
        """Wait until each run has ended, and no actor is about to start another."""
        process, _durable, engine, environment = self._latest
        exits: dict[str, Exit[Any, Any]] = {}
        pause = _SETTLING_SECONDS
        while True:
            await asyncio.sleep(pause)
            runs = [run for run in process.disk.run_ids() if run not in exits]
            self._undelivered = process.disk.undelivered_needs()
            if not runs and not self._undelivered:
                return exits
            for run in runs:
                exits[run] = environment.programs.values.loads_exit(await engine.result(run))
            pause = _SETTLING_SECONDS if runs else min(2 * pause, 1.0)

    def _explained(self, error: BaseException) -> BaseException:
        """Replace the simulator's finding by the runs or the outbox that are its cause, if any."""
        is_waiting = isinstance(error, Deadlock) and not error.cycle
        if not is_waiting and not isinstance(error, Livelock):
            return error
        if self._undelivered and not self._unfinished:
            need = self._undelivered[0]
            return AssertionError(
                f"all runs have ended, but persistent actors still have something for {need.name}; "
                f"{need.way_out()}, or let them stop sending"
            )
        for status in self._unfinished:
            if status.state == "stuck":  # the others may wait for it
                return RunStuck(status.id, status.reason)
        if all(status.id == RUN for status in self._unfinished):
            return error  # the story of one program tells what that waits for
        lines = [f"  {_description_of(status)}" for status in self._unfinished[:_SHOWN_RUNS]]
        if len(self._unfinished) > _SHOWN_RUNS:
            lines.append(f"  and {len(self._unfinished) - _SHOWN_RUNS} more")
        if is_waiting:
            finding = "some runs wait for ever"
            way_out = self._way_to_end()
        else:
            finding = f"some runs have not ended after {self._subject.max_steps:,} events"
            way_out = f"{self._way_to_end()}; if they are only long, raise max_steps"
        return AssertionError("\n".join([f"{finding}:", *lines, way_out]))

    # ------------------------------------------------------------ the story

    def _story_of_crash(self, number: int, downtime: int) -> Iterator[str]:
        who = "the next process" if number else "the process"
        yield f"{who} died {self.crashes[number]}, and was down for {downtime:,} s"
        if number == 0 and self._subject.upgrade is not None:
            yield "the next process had the code of upgrade="
            if isinstance(self.error, RunStuck):
                yield "a run that has come this far at the deployment would be stuck"


def _description_of(status: RunStatus) -> str:
    waits = f", waits for {' and '.join(status.waits)}" if status.waits else ""
    return f"the run {quoted(status.id)}, {status.program}{waits}"
