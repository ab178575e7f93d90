"""`ProgramExecution`: a trial of one program, whose signals and cancellation the sweep sends."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, final

from typing_extensions import override

from effactor._quoting import class_of, quoted
from effactor.programs._exits import Died
from effactor.programs._signals import Signal
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.testing.crash_sweep.crash_and_restart import RESTART_SECONDS, Execution
from effactor_interpreters.testing.crash_sweep.history import TrialHistory
from effactor_interpreters.testing.crash_sweep.points import PointCounter
from effactor_interpreters.testing.crash_sweep.sender import Sender
from effactor_interpreters.testing.crash_sweep.subject import RUN
from effactor_interpreters.testing.crash_sweep.trials import BEFORE, Point, RunMoment

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import ExitStack

    from effactor.programs._exits import Exit
    from effactor_interpreters.durable.state_machine import Machine
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.testing.crash_sweep.points import PassedPoint
    from effactor_interpreters.testing.crash_sweep.processes import PendingTransaction
    from effactor_interpreters.testing.crash_sweep.subject import GivenSignal, Release, Subject
    from effactor_interpreters.testing.crash_sweep.trials import Trial

A = TypeVar("A")

MAX_TIMERS_WITHOUT_SIGNAL: Final = 40
"""Timers that fire before a withheld signal is sent; a run may remind somebody for ever."""


class Resumption(NamedTuple):
    """What a run waited for when the second process had replayed it.

    Attributes:
        timers: The seconds until each timer was due, also those of the runs that it has started.
        lacks_signal: Whether it waited for a signal while one was withheld.
    """

    timers: list[float]
    lacks_signal: bool


@final
class ProgramExecution(Execution):
    """One trial.

    Attributes:
        trial: What is to happen.
        points: Those that a trial without a crash has passed, from its cancellation or the arrival
            of its late signal on.
        resumption: None if no second process has resumed the run.
    """

    def __init__(self, subject: Subject, trial: Trial, dead: ExitStack) -> None:
        """*dead* is given what closes a dead process."""
        super().__init__(subject, TrialHistory(trial.lost), dead)
        self.trial: Final = trial
        self.points: list[Point] = []
        self.resumption: Resumption | None = None
        self._sender = Sender(subject.signals, trial.late, self._signal)
        self._cancelled_at = ""  # the text of that point
        self._outcome: Exit[Any, Any] | None = None
        self._other_exits: dict[str, Exit[Any, Any]] = {}  # if there are other runs
        self._waits: list[str] = []  # what the run last waited for, if it has not ended
        self._was_stored = False
        self._arrival = None if trial.late is None else trial.late.arrival
        moments = [trial.crash, trial.cancel, self._arrival]
        planned = [each for each in moments if isinstance(each, RunMoment)]
        self._counter = PointCounter(
            self, planned, lists=trial.crash is None and trial.lost is None
        )

    @override
    def token(self) -> str:
        return self.trial.token()

    @override
    def missed(self) -> str | None:
        if self.trial.crash is not None and not self.crashes:
            return "crash"
        if self.trial.cancel is not None and not self._cancelled_at:
            return "cancellation"
        if self.trial.lost is not None and self.history.lost is None:
            return "lost answer"
        return None

    # ------------------------------------------------------------ processes

    @override
    def _seed(self) -> int:
        # With another seed, the second process draws other random numbers.
        return self.trial.seed + self._counter.moment.transaction

    @override
    def _prepare(self, release: Release) -> None:
        self._latest.environment.programs.call_of(SWEEP, release.program, "")
        if not self.crashes:
            return
        self._waits = []
        if self._is_stored():
            self._sender.send_early()
        if self._arrival == "down":
            self._sender.send_withheld("just after the crash")
        self._latest.process.virtual_clock.skip(self.trial.downtime + RESTART_SECONDS)
        if self._arrival == "restart":
            self._sender.send_withheld("at the end of the downtime")

    @override
    async def _perform(self, release: Release) -> None:
        process, durable, engine, environment = self._latest
        assert release.program is not None
        if not self._is_stored():
            await durable.start(release.program, id=RUN)
        body = await engine.result(RUN)
        if process.disk.run_ids() != [RUN] or process.disk.undelivered_needs():
            # Or the check would see only a part of their effects.
            self._other_exits = await self._exits_of_all_runs()
        self._waits = []
        self._outcome = environment.programs.values.loads_exit(body)

    @override
    async def _verify(self, system: ActorSystem) -> None:
        assert self._outcome is not None
        self.history.check_no_success_after_fail(self._other_exits | {RUN: self._outcome})
        if self._subject.check is None and isinstance(self._outcome, Died):
            raise self._outcome.defect
        await self._subject.verify(self._outcome, system)

    @override
    def _way_to_end(self) -> str:
        return "sweep a client, `async def scenario(durable)`, that signals or cancels them"

    def _is_stored(self) -> bool:
        """Tell whether the run exists."""
        self._was_stored = self._was_stored or RUN in self._latest.process.disk.run_ids()
        return self._was_stored

    def _machine(self) -> Machine | None:
        return next((each for each in self._latest.engine.machines() if each.run == RUN), None)

    def _signal(self, signal: GivenSignal) -> bool:
        try:
            self._latest.process.disk.at_once(self._latest.durable.signal(RUN, *signal))
        except LookupError:  # the run has ended
            return False
        return True

    # ------------------------------------------------------------ what the processes report

    @override
    def transact(self, transaction: PendingTransaction[A]) -> A:
        if self._is_stored():
            self._sender.send_early()
        machine = self._machine()
        if machine is not None:
            self._waits = [wait.describe() for wait in machine.waits()]
        if not self.crashes:
            return self._counter.transact(transaction)
        if self.resumption is None and machine is not None:
            self.resumption = self._resumption()
        return transaction.commit()

    @override
    def after_step(self, *, is_idle: bool) -> bool:
        """Also send a signal that the run cannot lack."""
        has_moved = super().after_step(is_idle=is_idle)
        if self._sender.withheld and self._is_stored():
            if is_idle or self._needs_signal():
                self._sender.send_withheld("only when the run had nothing else to wait for")
                return True
            if self._has_waited_too_long():
                self._sender.send_withheld(f"after {self.history.fired_timers} timers had fired")
        return has_moved

    def _needs_signal(self) -> bool:
        """Tell whether the run waits only for signals, although the process may be busy."""
        machine = self._machine()
        if machine is None or machine.has_news or machine.timers.next_due() is not None:
            return False
        if {class_of(each) for each in machine.open_operations()} != {Signal}:
            return False
        self._sender.send_early()  # one of these may be the signal that it waits for
        return not self._latest.process.disk.at_once(self._latest.engine.inbox(RUN))

    def _has_waited_too_long(self) -> bool:
        is_half_used = self._latest.process.counters.steps > self._subject.max_steps // 2
        return is_half_used or self.history.fired_timers >= MAX_TIMERS_WITHOUT_SIGNAL

    def _resumption(self) -> Resumption:
        now = self._latest.process.now().timestamp()
        machines = self._latest.engine.machines()
        timers = [timer.due - now for machine in machines for timer in machine.timers]
        return Resumption(timers, self._lacks_signal())

    def _lacks_signal(self) -> bool:
        machine = self._machine()
        if machine is None or not self._sender.withheld:
            return False
        return Signal in map(class_of, machine.open_operations())

    @override
    def passes(self, point: PassedPoint) -> None:
        if self.crashes:
            return  # the watcher of the first process has reported it late
        moment = point.moment
        if moment == self._arrival and self._is_stored():
            self._sender.send_withheld(point.text)
        if moment == self.trial.cancel and self._is_stored():
            self._cancelled_at = point.text
            self._latest.process.record.note("io", "/run", "/run", "the run is cancelled")
            self._latest.process.disk.at_once(self._latest.durable.cancel(RUN))
        if moment == self.trial.crash:
            self._crash(point.text)
        if self._counter.is_listing:
            lack = ""
            if self._lacks_signal():
                lack = f" without the signal {self._sender.withheld[0].name}"
            place = f"{point.changes!r} {moment.offset} {point.text}{lack}"
            can_cancel = point.is_waiting and self._is_stored()
            is_withholding = bool(self._sender.withheld)
            self.points.append(Point(moment, point.kind + lack, place, can_cancel, is_withholding))

    # ------------------------------------------------------------ the story

    @override
    def token_without_crash(self) -> str:
        return self.trial._replace(
            crash=None, downtime=0, cancel=None, late=None, lost=None
        ).token()

    @override
    def story(self) -> Iterator[str]:
        trial = self.trial
        if trial.late is not None:
            name = quoted(self._subject.signals[trial.late.number].name)
            if self._sender.came_late:
                yield f"the signal {name} came late: {self._sender.came_late}"
            else:
                yield f"the signal {name} never came"
        if self._cancelled_at:
            yield f"the run was cancelled {self._cancelled_at}"
        if self.crashes:
            yield from self._story_of_crash(0, trial.downtime)
            # Nothing had happened then, so it is like the first run.
            if trial.crash == RunMoment(1, BEFORE) and self._subject.upgrade is None:
                yield "if the check sees the effects of an earlier run, reset them with setup="
        elif trial.late is None and trial.cancel is None and trial.lost is None:
            yield "it fails without a crash"
        yield from self.history.repetitions()
        for wait in self._waits:
            yield f"the run waits for {wait}"
        if self._outcome is not None and not self.crashes:
            yield f"the run ended with {quoted(self._outcome)}"
        if self._cancelled_at:
            yield (
                "undo its steps with on_interrupt, or pass cancel=False if nobody cancels this run"
            )
        elif trial.late is not None:
            yield "if your signals are never late, pass late_signals=False"
