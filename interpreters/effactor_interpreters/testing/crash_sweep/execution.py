"""`Execution`: runs one trial, and keeps what the search and the story need to know of it.

The user's `check` may be what resets the fakes. So each run ends and is checked, and nothing is run
a second time to count or to explain: a trial without a crash lists its points while it runs.
"""

from __future__ import annotations

from collections import Counter
from contextlib import ExitStack
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar, final

from effactor._quoting import class_of
from effactor.programs._exits import Died
from effactor.programs._signals import Signal
from effactor.traces._trace import Trace
from effactor_interpreters.durable.interpreter import observe
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.testing.crash_sweep.awaits import AwaitWatcher
from effactor_interpreters.testing.crash_sweep.history import RunHistory
from effactor_interpreters.testing.crash_sweep.hooks import profiled
from effactor_interpreters.testing.crash_sweep.processes import Process, ProcessDied
from effactor_interpreters.testing.crash_sweep.sender import Sender
from effactor_interpreters.testing.crash_sweep.subject import RUN
from effactor_interpreters.testing.crash_sweep.trials import AFTER, BEFORE, Point, RunMoment

if TYPE_CHECKING:
    from effactor.programs._exits import Exit
    from effactor_interpreters.durable.engine import Engine
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.state_machine import Machine
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.testing.crash_sweep.processes import Change, PendingTransaction
    from effactor_interpreters.testing.crash_sweep.subject import GivenSignal, Release, Subject
    from effactor_interpreters.testing.crash_sweep.trials import Trial

A = TypeVar("A")

MAX_ROUNDS: Final = 25
"""Points at one await between two transactions; a step that polls has no end of them."""
MAX_TIMERS_WITHOUT_SIGNAL: Final = 40
"""Timers that fire before a withheld signal is sent; a run may remind somebody for ever."""
_RESTART_SECONDS: Final = 0.001


class Resumption(NamedTuple):
    """What a run waited for when the second process had replayed it.

    Attributes:
        timers: The seconds until each timer was due.
        lacks_signal: Whether it waited for a signal while one was withheld.
    """

    timers: list[float]
    lacks_signal: bool


class _RunningProcess(NamedTuple):
    """A process whose `Durable` has accepted the arguments."""

    process: Process
    durable: Durable
    engine: Engine


@final
class Execution:
    """One trial.

    Attributes:
        trial: What is to happen.
        sender: Sends its signals.
        history: What the run has done.
        points: Those that a trial without a crash has passed, from its cancellation or the arrival
            of its late signal on.
        has_skipped_awaits: Whether an await was passed more than `MAX_ROUNDS` times.
        crashed_at: The text of the point of the crash; empty if there was none.
        cancelled_at: The same for the cancellation.
        resumption: None if no second process has resumed the run.
        outcome: The exit of the run; None if it has not ended.
        waits: What the run last waited for, if it has not ended.
        error: Why the trial has failed; None if it has passed.
        trace: The steps and the crash, if it has failed.
    """

    def __init__(self, subject: Subject, trial: Trial, dead: ExitStack) -> None:
        """*dead* is given what closes a dead process."""
        self.trial: Final = trial
        self.sender: Final = Sender(subject.signals, trial.late, self._signal)
        self.history: Final = RunHistory()
        self.points: list[Point] = []
        self.has_skipped_awaits: bool = False
        self.crashed_at: str = ""
        self.cancelled_at: str = ""
        self.resumption: Resumption | None = None
        self.outcome: Exit[Any, Any] | None = None
        self.waits: list[str] = []
        self.error: BaseException | None = None
        self.trace: Trace = Trace(())

        self._subject = subject
        self._dead = dead
        self._context = copy_context()
        self._running: _RunningProcess | None = None
        self._is_stored = False  # whether the run exists

        self._moment = RunMoment(0, AFTER)
        self._place = ""  # of the last transaction
        self._arrival = None if trial.late is None else trial.late.arrival
        moments = [trial.crash, trial.cancel, self._arrival]
        self._planned = [each for each in moments if isinstance(each, RunMoment)]
        self._watcher = AwaitWatcher(partial(self._pass_await, is_suspended=False))
        self._watching = ExitStack()
        self._is_watching = False
        self._rounds = Counter[str]()

    @property
    def has_started(self) -> bool:
        """Whether `Durable` has accepted the arguments of the sweep."""
        return self._running is not None

    @property
    def _latest(self) -> _RunningProcess:
        assert self._running is not None
        return self._running

    # ------------------------------------------------------------ processes

    def run(self) -> None:
        """Run the trial, within `guarded()`."""
        with self._watching:
            self._live(Process(self.trial.seed, self._subject.max_steps), self._subject.release)

    def _live(self, process: Process, release: Release) -> None:
        main = partial(self._main, process, release)
        run = process.live(main, self._context)
        if not process.is_dead and run.error is not None:
            self.error = run.error
            self.trace = Trace(tuple(each for each in run.trace if each.source == "/run"))

    async def _main(self, process: Process, release: Release, system: ActorSystem) -> None:
        subject = self._subject
        if not self.crashed_at:
            await subject.reset(system)
        durable = subject.durable(system, release)
        engine, environment = observe(durable, self.history)
        environment.programs.call_of(SWEEP, release.program, "")
        self._running = _RunningProcess(process, durable, engine)
        self.history.begin_process(process, environment, process.disk.changes())
        if self.crashed_at:
            self._pass_downtime(process)
        await subject.start(system)
        async with durable:
            process.observer = self
            try:
                if not self._is_stored:
                    await durable.start(release.program, id=RUN)
                body = await engine.result(RUN)
            finally:
                process.observer = None
            self._watching.close()
            self.waits = []
            self.outcome = environment.programs.values.loads_exit(body)
            if subject.check is None and isinstance(self.outcome, Died):
                raise self.outcome.defect
            await subject.verify(self.outcome, system)

    def _pass_downtime(self, process: Process) -> None:
        if self._is_stored:
            self.sender.send_early()
        if self._arrival == "down":
            self.sender.send_withheld("just after the crash")
        process.skip(self.trial.downtime + _RESTART_SECONDS)
        if self._arrival == "restart":
            self.sender.send_withheld("at the end of the downtime")

    def _crash(self, text: str) -> None:
        """Let the process die, and run the next one to its end."""
        process = self._latest.process
        self.crashed_at = text
        self.waits = []
        self._watching.close()
        process.die()
        self._dead.callback(process.close)
        # With another seed, it draws other random numbers.
        seed = self.trial.seed + self._moment.transaction
        successor = Process(seed, self._subject.max_steps, process)
        self._live(successor, self._subject.upgrade or self._subject.release)
        raise ProcessDied

    def _machine(self) -> Machine | None:
        return next(iter(self._latest.engine.machines()), None)

    def _signal(self, signal: GivenSignal) -> bool:
        try:
            self._latest.process.disk.at_once(self._latest.durable.signal(RUN, *signal))
        except LookupError:  # the run has ended
            return False
        return True

    # ------------------------------------------------------------ what the processes report

    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Pass the points before and after a transaction, and commit it in between."""
        if self._is_stored:
            self.sender.send_early()
        machine = self._machine()
        if machine is not None:
            self.waits = [wait.describe() for wait in machine.waits()]
        if self.crashed_at:
            if self.resumption is None and machine is not None:
                self.resumption = self._resumption_of(machine)
            return self._commit(transaction)
        number = self._moment.transaction + 1
        self._moment = RunMoment(number, BEFORE)
        self._rounds.clear()
        self._watch_awaits_if_needed()
        if not self._is_listing and all(each.transaction != number for each in self._planned):
            self._moment = RunMoment(number, AFTER)
            return self._commit(transaction)
        changes = transaction.changes()
        self._place = repr(changes)
        self._pass_transaction("before", changes, can_cancel=self._is_stored)
        result = self._commit(transaction)
        self._moment = RunMoment(number, AFTER)
        self._pass_transaction("after", changes, can_cancel=False)
        return result

    def _commit(self, transaction: PendingTransaction[A]) -> A:
        result = transaction.commit()
        self._is_stored = self._is_stored or bool(self._latest.process.disk.changes())
        return result

    def after_step(self, *, is_idle: bool) -> bool:
        """Pass the point of a suspended coroutine, and send a signal that the run cannot lack."""
        suspension = self._watcher.take_suspension()
        if suspension and not self.crashed_at:
            self._pass_await(suspension, is_suspended=True)
        if self.sender.withheld and self._is_stored:
            if is_idle or self._needs_signal():
                self.sender.send_withheld("only when the run had nothing else to wait for")
                return True
            if self._has_waited_too_long():
                self.sender.send_withheld(f"after {self.history.fired_timers} timers had fired")
        return not is_idle

    def _needs_signal(self) -> bool:
        """Tell whether the run waits only for signals, although the process may be busy."""
        machine = self._machine()
        if machine is None or machine.has_news or machine.timers.next_due() is not None:
            return False
        if {class_of(each) for each in machine.open_operations()} != {Signal}:
            return False
        self.sender.send_early()  # one of these may be the signal that it waits for
        engine = self._latest.engine
        assert isinstance(engine, SqlEngine)  # a simulation has no other
        return not self._latest.process.disk.at_once(engine.inbox(RUN))

    def _has_waited_too_long(self) -> bool:
        is_half_used = self._latest.process.steps > self._subject.max_steps // 2
        return is_half_used or self.history.fired_timers >= MAX_TIMERS_WITHOUT_SIGNAL

    def _resumption_of(self, machine: Machine) -> Resumption:
        now = self._latest.process.now().timestamp()
        return Resumption([timer.due - now for timer in machine.timers], self._lacks_signal())

    def _lacks_signal(self) -> bool:
        machine = self._machine()
        if machine is None or not self.sender.withheld:
            return False
        return Signal in map(class_of, machine.open_operations())

    # ------------------------------------------------------------ points

    @property
    def _is_listing(self) -> bool:
        """Whether the run has come to where it differs from the trial that has led to this one."""
        return self.trial.crash is None and all(each <= self._moment for each in self._planned)

    def _watch_awaits_if_needed(self) -> None:
        """Begin to watch as late as possible, because it makes each call slower."""
        number = self._moment.transaction
        is_near = any(each.is_in_step and each.transaction == number for each in self._planned)
        will_list = self.trial.crash is None and all(
            each.transaction <= number for each in self._planned
        )
        if not self._is_watching and (is_near or will_list):
            self._is_watching = True
            self._watching.enter_context(profiled(self._watcher.see))

    def _pass_transaction(self, when: str, changes: list[Change], *, can_cancel: bool) -> None:
        text = f"{when} it stored the {' and the '.join(each.text for each in changes)}"
        kind = " ".join([when, *(each.text.partition("(")[0] for each in changes)])
        self._pass(text, kind, can_cancel=can_cancel)

    def _pass_await(self, text: str, *, is_suspended: bool) -> None:
        machine = self._machine()
        if machine is None or all(class_of(each) is Signal for each in machine.open_operations()):
            return  # it is no part of a step
        self._rounds[text] += 1
        if self._rounds[text] > MAX_ROUNDS:
            self.has_skipped_awaits = True
            return
        self._moment = self._moment._replace(offset=self._moment.offset + 1)
        self._pass(f"inside a step, {text}", text, can_cancel=is_suspended)

    def _pass(self, text: str, kind: str, *, can_cancel: bool) -> None:
        """Let all happen that the trial has planned for the current moment."""
        moment = self._moment
        if moment == self._arrival and self._is_stored:
            self.sender.send_withheld(text)
        if moment == self.trial.cancel and self._is_stored:
            self.cancelled_at = text
            self._latest.process.note("io", "/run", "/run", "the run is cancelled")
            self._latest.process.disk.at_once(self._latest.durable.cancel(RUN))
        if moment == self.trial.crash:
            self._crash(text)
        if self._is_listing:
            lack = ""
            if self._lacks_signal():
                lack = f" without the signal {self.sender.withheld[0].name}"
            place = f"{self._place} {moment.offset} {text}{lack}"
            self.points.append(
                Point(moment, kind + lack, place, can_cancel, bool(self.sender.withheld))
            )
