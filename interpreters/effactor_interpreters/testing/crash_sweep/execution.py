"""`Execution`: runs one trial, and keeps what the search and the story need to know of it.

A trial is one simulation. Each of its processes is a replica, which dies as by `kill_replica`. What
`setup` starts belongs to no process, and lives on. One program is swept as a client that starts it.

The next process runs at the very moment of the crash, inside the call that the dying one is making,
which meanwhile stands still on the stack. So the check sees exactly what the crash has left, even
in the middle of a coroutine. `ProcessDied` then unwinds the stack.

The user's `check` may be what resets the fakes. So each run ends and is checked, and nothing is run
a second time to count or to explain: a trial without a crash lists its points while it runs.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from contextvars import copy_context
from random import Random
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, TypeVar, final

from effactor._internal.quoting import class_of, quoted
from effactor.actors._errors import Deadlock
from effactor.programs._errors import Livelock, RunStuck
from effactor.programs._exits import Died, Interrupted
from effactor.programs._signals import Signal
from effactor_interpreters.durable.engine import RunFilter
from effactor_interpreters.durable.held_exceptions import RunRaised
from effactor_interpreters.durable.interpreter import observe
from effactor_interpreters.durable.run_steps import ReservedSignal
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.system.current_system import enter_system
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.simulation.reports.observed_steps import ProcessDeath
from effactor_interpreters.simulation.scenario import server_setup
from effactor_interpreters.simulation.scenario.run import run_in
from effactor_interpreters.simulation.scenario.simulation import perform_anew
from effactor_interpreters.testing.crash_sweep.history import TrialHistory
from effactor_interpreters.testing.crash_sweep.outages import Outages
from effactor_interpreters.testing.crash_sweep.points import PointCounter
from effactor_interpreters.testing.crash_sweep.sender import Sender
from effactor_interpreters.testing.crash_sweep.subject import FILE, RUN
from effactor_interpreters.testing.crash_sweep.trials import BEFORE, Point, RunMoment
from effactor_interpreters.testing.crash_sweep.world import ProcessDied, RunRound, SweptWorld

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.programs._exits import Exit
    from effactor_interpreters.durable.engine import Environment, RunStatus
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.state_machine import Machine
    from effactor_interpreters.runtime.outbox.receivers import Need
    from effactor_interpreters.simulation.scenario.run import Run
    from effactor_interpreters.simulation.scenario.simulation import Simulation
    from effactor_interpreters.testing.crash_sweep.points import PassedPoint
    from effactor_interpreters.testing.crash_sweep.subject import (
        Client,
        GivenSignal,
        Release,
        Subject,
    )
    from effactor_interpreters.testing.crash_sweep.trials import Trial
    from effactor_interpreters.testing.crash_sweep.world import PendingTransaction

A = TypeVar("A")

MAX_TIMERS_WITHOUT_SIGNAL: Final = 40
"""Timers that fire before a withheld signal is sent; a run may remind somebody for ever."""
_RESTART_SECONDS: Final = 0.001  # between two processes, besides the downtime
_SETTLING_SECONDS: Final = 0.001  # in which actors handle what the last steps have caused
_LONGEST_DELAY: Final = 0.01  # seconds; one run can then make whole steps while another waits
_LONGEST_THREAD: Final = 60  # seconds for which the check waits for a thread
_SLOW_THREAD: Final = 1.0  # seconds from a cancellation to the effect of the thread that it meets
_SHOWN_RUNS: Final = 3


class RunningProcess(NamedTuple):
    """The `Durable` of a process."""

    durable: Durable
    engine: SqlEngine
    environment: Environment


class Resumption(NamedTuple):
    """What the run of one program waited for when the second process had replayed it.

    Attributes:
        timers: The seconds until each timer was due, also those of the runs that it has started.
        lacks_signal: Whether it waited for a signal while one was withheld.
    """

    timers: list[float]
    lacks_signal: bool


@final
class Execution:
    """One trial. It is the `ProcessObserver` and the `PointListener` of its processes.

    Attributes:
        trial: What is to happen.
        outages: The steps that fail in it, and the runs that it resumes.
        history: What its runs have done.
        counter: The points of the latest process.
        points: Those that a trial without a crash has passed, from its cancellation or the arrival
            of its late signal on.
        resumption: None if no second process has resumed the run of one program.
        has_started: Whether `Durable` has accepted the arguments of the sweep.
        crashes: The text of the point of each crash so far.
        error: Why the trial has failed; None if it has passed.
    """

    counter: PointCounter
    _sim: Simulation
    _latest: RunningProcess

    def __init__(self, subject: Subject, trial: Trial, *, only_checks: bool = False) -> None:
        """One that *only_checks* starts no run, and gives the check the exit `Interrupted()`."""
        seed = trial.seed
        if trial.order is not None:
            seed = Random(f"{seed}/{trial.order}").getrandbits(32)
        self.trial: Final = trial
        self.outages: Final = Outages(trial, self._send_late_signals)
        self.history: Final = TrialHistory(trial, self.outages, self._draw_delay)
        self.points: list[Point] = []
        self.resumption: Resumption | None = None
        self.has_started: bool = False
        self.crashes: list[str] = []
        self.error: BaseException | None = None
        self._subject = subject
        self._only_checks = only_checks
        self._world = SweptWorld(seed, subject.max_steps, subject.servers)
        self._delays = Random(seed)
        self._context = copy_context()  # as each process finds it
        self._sender = Sender(subject.signals, trial.late, self._signal)
        self._arrival = None if trial.late is None else trial.late.arrival
        self._cancelled_at = ""  # the text of that point
        self._exits: dict[str, Exit[Any, Any]] = {}
        self._waits: list[str] = []  # what the one run last waited for, if it has not ended
        self._unfinished: list[RunStatus] = []  # when nothing was left to do, or no step
        self._undelivered: list[Need] = []  # while the trial waits for the outbox
        self._was_stored = False
        self._has_client_failed = False

    def missed(self) -> str | None:
        """Name what was planned, but has not happened because the trial has ended before."""
        if len(self.crashes) < len(self.trial.crashes):
            return "crash"
        if self.trial.cancel is not None and not self._cancelled_at:
            return "cancellation"
        if self.trial.lost is not None and self.history.lost is None:
            return "lost answer"
        if self.trial.outage is not None and not self.outages.has_begun_in_cleanup:
            return "outage"
        return None

    # ------------------------------------------------------------ processes

    def run(self) -> Run[Any]:
        """Run the trial, within `guarded()`.

        Raises:
            ConnectionError: If a real server cannot be used.
            Exception: What `reset` raises.
        """
        world = self._world
        server_setup.prepare(self._subject.servers)
        run = copy_context().run(run_in, world, self._scenario, self._subject.max_steps)
        if world.connections.trouble is not None:
            raise world.connections.trouble.with_traceback(None)
        if self.error is not None:
            with suppress(AttributeError):  # of a frozen dataclass
                for remark in server_setup.remarks(world):
                    self.error.add_note(remark)
        return run

    def _scenario(self, sim: Simulation) -> NoReturn:
        self._sim = sim
        self._context = copy_context()
        self._live()

    def _live(self) -> NoReturn:
        """Run a process, and those that follow it, to the end of the trial."""
        # The world counts the steps of all processes, but each process gets the whole limit.
        self._world.counters.allow_steps(self._subject.max_steps)
        try:
            perform_anew(self._sim, self._main(), self._context.copy())
        except (ProcessDied, KeyboardInterrupt):
            raise
        except BaseException as error:  # as in `run_in`
            self.error = self._explained(error)
        self._world.record.has_ended = True  # so no `finally` on the stack reaches a database
        # Also without a crash: the processes that have died are still on the stack below.
        raise ProcessDied

    async def _main(self) -> None:
        subject = self._subject
        world = self._world
        system = ActorSystem("sim", world=world)
        process = system_of(system)
        enter_system(process, is_default=True)
        stores_of(process).default_path = FILE
        # The first call registers the process, so that it can be killed.
        world.replicas.process_of(process)
        if not self.crashes:
            await subject.set_up(system)
        task = asyncio.current_task()
        assert task is not None
        world.record_owner(task, process)
        release = (subject.upgrade or subject.release) if self.crashes else subject.release
        self._prepare(system, release)
        self.has_started = True
        await subject.start(system)
        async with self._latest.durable:
            if self._only_checks:
                await subject.verify(Interrupted(), system)
                return
            with world.observed_by(self), self.counter.counting():
                await self._perform(release)
            await self._let_threads_end()
            # If the check itself hangs, `_explained` must not blame runs that have ended since.
            self._unfinished = []
            await self._verify(system)

    def _prepare(self, system: ActorSystem, release: Release) -> None:
        """Make the `Durable` of a process, and let its downtime pass."""
        trial = self.trial
        durable = self._subject.durable(system, release)
        engine, environment = observe(durable, self.history)
        assert isinstance(engine, SqlEngine)  # a simulation has no other
        environment.programs.former = self._subject.former_programs(release)
        self._latest = RunningProcess(durable, engine, environment)
        self._world.durable = durable
        self.history.begin_process(self._world, environment)
        if self._subject.client is None:
            # Only for its errors: a wrong program is the caller's mistake, and not a finding.
            environment.programs.call_of(SWEEP, release.program, "")
        moments = [self._next_crash(), *(() if self.crashes else (trial.cancel, self._arrival))]
        planned = [each for each in moments if isinstance(each, RunMoment)]
        lists = not trial.crashes and trial.lost is None and trial.outage is None
        self.counter = PointCounter(self, self._world, environment.system, planned, lists=lists)
        if not self.crashes:
            return
        self._waits = []
        if self._is_stored():
            self._sender.send_early()
        if self._arrival == "down":
            self._sender.send_withheld("just after the crash")
        downtime = trial.crashes[len(self.crashes) - 1].downtime
        self._world.virtual_clock.skip(downtime + _RESTART_SECONDS)
        if self._arrival == "restart":
            self._sender.send_withheld("at the end of the downtime")

    def _next_crash(self) -> RunMoment | None:
        left = self.trial.crashes[len(self.crashes) :]
        return left[0].moment if left else None

    def _crash(self, text: str) -> NoReturn:
        world = self._world
        self.crashes.append(text)
        self.outages.on_disturbance()
        self.counter.close()
        world.observer = None
        world.record.note("crash", "/run", "/run", None)
        world.replicas.kill(world.replicas.process_of(self._latest.environment.system))
        world.participants.clients.forget_steps()
        self._live()

    def _draw_delay(self) -> float:
        if self._subject.client is None:
            return 0.0
        return round(_LONGEST_DELAY * self._delays.random(), 4)  # so that a trace has short times

    # ------------------------------------------------------------ the runs and the check

    async def _perform(self, release: Release) -> None:
        """Let all runs come to their ends."""
        durable = self._latest.durable
        disk = self._world.disk
        if self._subject.client is not None:
            await self._call_client(self._subject.client)
            self._exits = await self._exits_of_all_runs()
            return
        assert release.program is not None
        if not self._is_stored():
            await durable.start(release.program, id=RUN)
        exits = {RUN: await self._exit_of(RUN)}
        if disk.run_ids() != [RUN] or disk.undelivered_needs():
            exits = await self._exits_of_all_runs()  # or the check would see a part of the effects
        self._waits = []
        self._exits = exits

    async def _call_client(self, client: Client) -> None:
        try:
            await client(self._latest.durable)
        except Exception as error:
            if self._world.record.has_ended:
                raise  # from a `finally` of a dead process
            # A stuck run is the likelier cause: for example, it has not started its children.
            for status in await self._latest.durable.runs("stuck", limit=1):
                raise RunStuck(status.id, status.reason) from error
            self._has_client_failed = True
            raise

    async def _exit_of(self, run: str) -> Exit[Any, Any]:
        body = await self._latest.engine.result(run)
        return self._latest.environment.programs.values.loads_exit(body)

    async def _exits_of_all_runs(self) -> dict[str, Exit[Any, Any]]:
        """Wait until each run has ended, and no actor is about to start another."""
        disk = self._world.disk
        exits: dict[str, Exit[Any, Any]] = {}
        awaited: set[RunRound] = set()  # an id that has ended may begin a further round
        pause = _SETTLING_SECONDS
        while True:
            await asyncio.sleep(pause)
            latest = disk.latest_rounds()
            runs = [each.run for each in latest if each not in awaited]
            awaited.update(latest)
            self._undelivered = disk.undelivered_needs()
            if not runs and not self._undelivered:
                return exits
            for run in runs:
                exits[run] = await self._exit_of(run)
            pause = _SETTLING_SECONDS if runs else min(2 * pause, 1.0)

    async def _let_threads_end(self) -> None:
        """Wait for the threads of steps that were cancelled: they may yet commit."""
        threads = self._world.threads
        process = self._latest.environment.system
        pause = _SETTLING_SECONDS
        while pause < _LONGEST_THREAD and any(call.process is process for call in threads.calls):
            await asyncio.sleep(pause)
            pause *= 2

    async def _verify(self, system: ActorSystem) -> None:
        subject = self._subject
        exits = self._exits
        if not exits:
            raise AssertionError(
                "there is no run; if the client commits a row and then calls durable.start, a "
                "crash between the two loses the run, so pass its session as connection=; "
                "otherwise let the client await durable.start(...)"
            )
        exits_of_rounds = self.history.exits_of_all_rounds(exits)
        self.history.check_no_success_after_fail(exits_of_rounds)
        for ended in exits_of_rounds if subject.client is not None else [RunRound(RUN)]:
            outcome = exits_of_rounds[ended]
            if subject.check is None and isinstance(outcome, Died):
                if ended.run != RUN:
                    outcome.defect.add_note(f"It has ended {ended.describe()}.")
                raise outcome.defect
        await subject.verify(exits[RUN] if subject.client is None else exits, system)

    # ------------------------------------------------------------ what the processes report

    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Commit a transaction that writes, unless the process dies."""
        if self._is_stored():
            self._sender.send_early()
        machine = self._machine()
        if machine is not None:
            self._waits = [wait.describe() for wait in machine.waits()]
            if self.crashes and self.resumption is None:
                self.resumption = self._resumption()
        return self.counter.transact(transaction)

    def has_step_in_flight(self) -> bool:
        """Tell whether any run waits for something else than signals."""
        return any(
            class_of(operation) not in {Signal, ReservedSignal}
            for machine in self._latest.engine.machines()
            for operation in machine.open_operations()
        )

    def after_step(self, *, is_idle: bool) -> bool:
        """Pass the point of a suspended coroutine, and send a signal that the run cannot lack."""
        self.counter.after_step()
        counters = self._world.counters
        if is_idle or counters.steps >= counters.max_steps:
            # The simulator may be about to give up, and `_explained` then needs these.
            statuses = self._world.disk.at_once(self._latest.engine.statuses(RunFilter()))
            self._unfinished = [each for each in statuses if each.state in {"running", "stuck"}]
        if self._sender.withheld and self._is_stored():
            if is_idle or self._needs_signal():
                self._sender.send_withheld("only when the run had nothing else to wait for")
                return True
            # The other half of the steps is left for what the run does after the signal.
            is_half_used = counters.max_steps - counters.steps < self._subject.max_steps // 2
            if is_half_used or self.history.fired_timers >= MAX_TIMERS_WITHOUT_SIGNAL:
                self._sender.send_withheld(f"after {self.history.fired_timers} timers had fired")
        return not is_idle

    def passes(self, point: PassedPoint) -> None:
        """Let all happen that the trial has planned for a point."""
        moment = point.moment
        if not self.crashes and moment == self._arrival and self._is_stored():
            self._sender.send_withheld(point.text)
        if not self.crashes and moment == self.trial.cancel and self._is_stored():
            self._cancelled_at = point.text
            self.outages.on_disturbance()
            self._world.record.note("io", "/run", "/run", "the run is cancelled")
            self._world.disk.at_once(self._latest.durable.cancel(RUN))
            if point.is_in_thread:  # so that a cleanup which does not wait for it comes first
                self._world.threads.sleep(_SLOW_THREAD)
        if moment == self._next_crash():
            if point.is_before_request and not self._cancelled_at:
                self._world.record.entries.pop()  # the database never gets it
            self._crash(point.text)
        if self.counter.is_listing:
            withheld = self._sender.withheld
            lack = f" without the signal {withheld[0].name}" if self._lacks_signal() else ""
            self.points.append(
                Point(
                    moment,
                    kind=point.kind + lack,
                    place=f"{point.changes!r} {moment.offset} {point.text}{lack}",
                    can_cancel=point.is_waiting and self._is_stored(),
                    can_crash=not point.is_in_thread,
                    is_withholding=bool(withheld),
                    has_changes=bool(point.changes),
                )
            )

    # ------------------------------------------------------------ the run of one program

    def _is_stored(self) -> bool:
        """Tell whether it exists."""
        if self._subject.client is None and not self._was_stored:
            self._was_stored = RUN in self._world.disk.run_ids()
        return self._was_stored

    def _machine(self) -> Machine | None:
        return next((each for each in self._latest.engine.machines() if each.run == RUN), None)

    def _signal(self, signal: GivenSignal) -> bool:
        try:
            self._world.disk.at_once(self._latest.durable.signal(RUN, *signal))
        except LookupError:  # the run has ended
            return False
        return True

    def _send_late_signals(self) -> None:
        self._sender.send_withheld("only when a cleanup had timed out")

    def _needs_signal(self) -> bool:
        """Tell whether it waits only for signals, although the process may be busy."""
        machine = self._machine()
        if machine is None or machine.has_news or machine.timers.next_due() is not None:
            return False
        if {class_of(each) for each in machine.open_operations()} != {Signal}:
            return False
        self._sender.send_early()  # one of these may be the signal that it waits for
        return not self._world.disk.at_once(self._latest.engine.inbox(RUN))

    def _lacks_signal(self) -> bool:
        machine = self._machine() if self._sender.withheld else None
        return machine is not None and Signal in map(class_of, machine.open_operations())

    def _resumption(self) -> Resumption:
        now = self._world.now().timestamp()
        machines = self._latest.engine.machines()
        dates = [timer.due for machine in machines for timer in machine.timers]
        timers = [due - now for due in dates if due < math.inf]  # the others have not begun
        return Resumption(timers, self._lacks_signal())

    # ------------------------------------------------------------ the story

    def _explained(self, error: BaseException) -> BaseException:
        """Replace the simulator's finding by the runs or the outbox that are its cause, if any."""
        # A deadlock with a cycle names its own cause.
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
        way_out = "let the client send their signals, and cancel a cron schedule at its end"
        if self._subject.client is None:
            way_out = "sweep a client, `async def scenario(durable)`, that signals or cancels them"
        finding = "some runs wait for ever"
        if not is_waiting:
            finding = f"some runs have not ended after {self._subject.max_steps:,} events"
            way_out += "; if they are only long, raise max_steps"
        return AssertionError("\n".join([f"{finding}:", *lines, way_out]))

    def story(self) -> Iterator[str]:
        """Tell what the sweep has done, what the runs have done, and the ways out."""
        trial = self.trial
        if trial.late is not None:
            name = quoted(self._subject.signals[trial.late.number].name)
            if self._sender.came_late:
                yield f"the signal {name} came late: {self._sender.came_late}"
            else:
                yield f"the signal {name} never came"
        if self._cancelled_at:
            yield f"the run was cancelled {self._cancelled_at}"
        yield from self._story_of_crashes()
        if not self.crashes and trial._replace(crashes=()) == trial.undisturbed():
            yield "it fails without a crash"
        yield from self.history.repetitions()
        yield from self.outages.story()
        for wait in self._waits:
            yield f"the run waits for {wait}"
        if RUN in self._exits and not self.crashes:
            yield f"the run ended with {quoted(self._exits[RUN])}"
        if isinstance(self.error, RunRaised) and self.error.held.is_in_cleanup:
            yield "production would be stuck there too, so the sweep has not answered fail"
        elif self._cancelled_at:
            yield "undo its steps with on_error, or pass cancel=False if nobody cancels this run"
        elif trial.late is not None:
            yield "if your signals are never late, pass late_signals=False"
        if self._has_client_failed and self.crashes:
            yield "the client has raised this, when it began again after the crash"
            if isinstance(self.error, LookupError):
                yield "give each signal a key=; a run may also have timed out during the downtime"

    def deaths(self) -> list[ProcessDeath]:
        """List the crashes that have happened."""
        planned = zip(self.crashes, self.trial.crashes, strict=False)
        return [ProcessDeath(point, crash.downtime) for point, crash in planned]

    def _story_of_crashes(self) -> Iterator[str]:
        is_upgraded = self._subject.upgrade is not None
        for number, death in enumerate(self.deaths()):
            who = "the next process" if number else "the process"
            yield f"{who} died {death.point}, and was down for {death.downtime:,} s"
            if number == 0 and is_upgraded:
                yield "the next process had the code of upgrade="
                if isinstance(self.error, RunStuck):
                    yield "a run that has come this far at the deploy would be stuck"
        # Nothing had happened then, so it is like the first run.
        is_at_start = len(self.crashes) == 1 and self.trial.crash == RunMoment(1, BEFORE)
        if is_at_start and not is_upgraded:
            option = "reset=" if self._world.connections.has_lasting_data else "setup="
            yield f"if the check sees the effects of an earlier run, reset them with {option}"


def _description_of(status: RunStatus) -> str:
    waits = f", waits for {' and '.join(status.waits)}" if status.waits else ""
    return f"the run {quoted(status.id)}, {status.program}{waits}"
