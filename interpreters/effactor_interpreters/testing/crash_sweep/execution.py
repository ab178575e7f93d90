"""`Execution`: run one trial of a crash sweep, and record what happened for the search and report.

A trial is one simulation. Each of its processes is a replica, which is killed as by `kill_replica`.
Anything that `setup` starts belongs to no process, and survives. A single program is swept as if a
client had started it.

The next process runs at the very moment of the crash, nested inside the dying process's current
call. The dying process stays frozen on the stack meanwhile. So the check sees exactly the state
that the crash left, even in the middle of a coroutine. `ProcessDied` then unwinds the stack.

The user's `check` may be the code that resets the fakes. So every run goes to its end and is
checked, and we never repeat a run just to count crash points or to explain a failure. Instead, a
trial without a crash lists its crash points as it runs.
"""

import asyncio
import math
from collections.abc import Callable, Iterator, Sequence
from contextvars import copy_context
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, final

from effactor._internal.quoting import class_of, quoted
from effactor.actors._errors import Deadlock
from effactor.programs._errors import Livelock, RunStuck
from effactor.programs._exits import Died, Exit, Interrupted
from effactor.programs._signals import Signal
from effactor_interpreters.durable.engine import RunFilter
from effactor_interpreters.durable.interpreter import Durable, observe
from effactor_interpreters.durable.machine.environment import Environment
from effactor_interpreters.durable.machine.held_exceptions import RunRaised
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.performing.run_steps import ReservedSignal
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.fibers.diagnosis.exception_notes import add_note
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.system.current_system import enter_system
from effactor_interpreters.runtime.system.run_status import RunStatus
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.simulation.reports.observed_steps import ProcessDeath
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait
from effactor_interpreters.simulation.scenario import server_setup
from effactor_interpreters.simulation.scenario.run import SimulatedRun, run_in
from effactor_interpreters.simulation.scenario.simulation import Simulation, run_as_new_test
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.testing.crash_sweep.history import TrialHistory
from effactor_interpreters.testing.crash_sweep.outages import Outages
from effactor_interpreters.testing.crash_sweep.points import PassedPoint, PointCounter
from effactor_interpreters.testing.crash_sweep.subject import FILE, RUN
from effactor_interpreters.testing.crash_sweep.trials import BEFORE, Point, RunMoment, Trial
from effactor_interpreters.testing.crash_sweep.world import (
    PendingTransaction,
    ProcessDied,
    RunRound,
    SweptWorld,
)

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.subject import (
        Client,
        GivenSignal,
        Release,
        Subject,
    )
    from effactor_interpreters.testing.crash_sweep.trials import LateSignal


MAX_TIMERS_WITHOUT_SIGNAL: Final = 40
"""The number of timers that may fire before we send a withheld signal anyway. Without this limit, a
run that sends periodic reminders while it waits would never get the signal.
"""
_RESTART_SECONDS: Final = 0.001  # how long a restart takes, in addition to the planned downtime
# How long we let actors handle the messages from a run's last steps.
_SETTLING_SECONDS: Final = 0.001
# The longest random delay before a step, in seconds. It lets one run complete whole steps while
# another run waits.
_LONGEST_DELAY: Final = 0.01
_THREAD_TIMEOUT: Final = 60  # how many seconds we wait for a step's thread before calling `check`
# How many seconds we delay a step's thread after cancelling the run. The delay exposes cleanups
# that start before the thread has finished.
_THREAD_DELAY: Final = 1.0
_SHOWN_RUNS: Final = 3


class RunningProcess(NamedTuple):
    """A simulated process's `Durable`, with its engine and environment."""

    durable: Durable
    engine: SqlEngine
    environment: Environment


class Resumption(NamedTuple):
    """What the run under test was waiting for just after it was resumed from a crash.

    Attributes:
        timers: The seconds until each timer was due, including the timers of runs that it started.
        lacks_signal: Whether the run was waiting for a signal while the sweep withheld one.
    """

    timers: list[float]
    lacks_signal: bool


@final
class Execution:
    """Runs one trial.

    Attributes:
        trial: The planned crashes and other faults.
        outages: Makes steps fail, and resumes the runs that get stuck as a result.
        history: What the trial's durable runs have done.
        counter: Numbers the crash points of the latest process.
        points: The possible crash points that a trial without a crash has reached. If the trial has
            a cancellation or a late signal, the list starts there.
        resumption: What a single program waited for after the first crash, or None.
        has_started: Whether `Durable` has accepted the sweep's arguments.
        crashes: A description of where each crash so far happened.
        error: The exception that failed the trial, or None if it passed.
    """

    counter: PointCounter
    _sim: Simulation
    _latest: RunningProcess

    def __init__(self, subject: Subject, trial: Trial, *, only_checks: bool = False) -> None:
        """Prepare to run *trial*.

        If *only_checks* is true, we do not run the program. We only call the user's `check` with
        the outcome `Interrupted()`, to see whether it accepts a cancellation.
        """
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
        self._context = copy_context()  # each simulated process starts with a copy of this context
        self._sender = Sender(subject.signals, trial.late, self._signal)
        self._arrival = None if trial.late is None else trial.late.arrival
        self._cancelled_at = ""  # a description of where the run was cancelled
        self._exits: dict[str, Exit[Any, Any]] = {}
        # Descriptions of what the run under test was last seen waiting for. Empty once it has
        # ended.
        self._waits: list[str] = []
        # The runs that were unfinished when the simulation last went idle or reached its step
        # limit.
        self._unfinished: list[RunStatus] = []
        # Receivers for which actors' outboxes still hold messages.
        self._undelivered: list[Need] = []
        self._was_stored = False
        self._has_client_failed = False

    def unreached_fault(self) -> str | None:
        """Return the name of a planned fault that the trial ended too early to reach, or None."""
        if len(self.crashes) < len(self.trial.crashes):
            return "crash"
        if self.trial.cancel is not None and not self._cancelled_at:
            return "cancellation"
        if self.trial.lost is not None and self.history.lost is None:
            return "lost answer"
        if self.trial.outage is not None and not self.outages.has_begun_in_cleanup:
            return "outage"
        return None

    # ------------------------------------------------------------ running the simulated processes

    @property
    def awaited_signals(self) -> set[str]:
        """The names that the run which gets the sweep's signals has asked for."""
        return set(self._world.record.awaited_signals.get(RUN, ()))

    def run(self) -> SimulatedRun[Any]:
        """Run the trial. Call this within `guarded()`.

        Exceptions from `reset` propagate.

        Raises:
            ConnectionError: If a real server cannot be used.
        """
        world = self._world
        server_setup.prepare(self._subject.servers)
        run = copy_context().run(run_in, world, self._scenario, self._subject.max_steps)
        if world.connections.server_error is not None:
            raise world.connections.server_error.with_traceback(None)
        if self.error is not None:
            for remark in server_setup.remarks(world):
                add_note(self.error, remark)
        return run

    def _scenario(self, sim: Simulation) -> NoReturn:
        self._sim = sim
        self._context = copy_context()
        self._run_process()

    def _run_process(self) -> NoReturn:
        """Run a process to the end of the trial. If it crashes, this is called recursively."""
        # The step count includes earlier processes, so raise the limit to give this process its
        # full `max_steps`.
        self._world.counters.allow_steps(self._subject.max_steps)
        try:
            run_as_new_test(self._sim, self._main(), self._context.copy())
        except ProcessDied, KeyboardInterrupt:
            raise
        except BaseException as error:  # pytest's failures are not `Exception`s
            self.error = self._explain_hang(error)
        # Mark the simulation as ended. The crashed processes' `finally` blocks are about to run,
        # and this flag keeps them from reaching a database.
        self._world.record.has_ended = True
        # Each simulated crash calls this method recursively, so the crashed processes are still on
        # the call stack. Raise to unwind them, even if this process did not crash.
        raise ProcessDied

    async def _main(self) -> None:
        subject = self._subject
        world = self._world
        system = ActorSystem("sim", _world=world)
        process = system_of(system)
        enter_system(process, is_default=True)
        stores_of(process).default_path = FILE
        # Called for its side effect: it registers the process, so that we can kill it.
        world.replicas.process_of(process)
        world.replicas.is_swept = True
        if not self.crashes:
            await subject.set_up(system)
        task = asyncio.current_task()
        assert task is not None
        world.observer.on_task_of_system(task, process)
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
            # All runs have ended, so clear the list of unfinished runs. Otherwise, if the user's
            # `check` function hangs, the report would blame those runs.
            self._unfinished = []
            await self._verify(system)

    def _prepare(self, system: ActorSystem, release: Release) -> None:
        """Create a new process's `Durable`.

        After a crash, also skip the clock past the downtime.
        """
        trial = self.trial
        durable = self._subject.durable(system, release)
        engine, environment = observe(durable, self.history)
        assert isinstance(engine, SqlEngine)  # simulations always use the SQL engine
        environment.programs.former = self._subject.former_programs(release)
        self._latest = RunningProcess(durable, engine, environment)
        self._world.durable = durable
        self.history.begin_process(self._world, environment)
        if self._subject.client is None:
            # Validate the program now, so that an invalid one raises to the caller instead of
            # counting as a failed trial.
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
        self.outages.on_crash_or_cancel()
        self.counter.close()
        world.execution = None
        world.record.note("crash", "/run", "/run", None)
        world.replicas.kill(world.replicas.process_of(self._latest.environment.system))
        world.participants.clients.forget_steps()
        self._run_process()

    def _crash_from_thread(self, text: str) -> None:
        """Suspend this thread for good, and crash in the loop's thread, which runs the simulation.

        We plan no crash in a thread. But a step may take another path than in the trial that has
        listed the crash points, for example because it fills a cache.
        """
        self._world.threads.send(partial(self._crash, text))
        self._world.threads.wait(ThreadWait("the crash of its process", lambda: False))

    def _draw_delay(self) -> float:
        if self._subject.client is None:
            return 0.0
        # Round the delay to keep the times in the trace short.
        return round(_LONGEST_DELAY * self._delays.random(), 4)

    # ------------------------------------------------------------ the runs and the check

    async def _perform(self, release: Release) -> None:
        """Start the program or the client, and wait until all runs have ended."""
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
            # Wait for the other runs and the outboxes too, or the check would see only some of the
            # effects.
            exits = await self._exits_of_all_runs()
        self._waits = []
        self._exits = exits

    async def _call_client(self, client: Client) -> None:
        try:
            await client(self._latest.durable)
        except Exception as error:
            if self._world.record.has_ended:
                # The trial is already over. The error comes from a `finally` block that runs while
                # we unwind a crashed process, so there is nothing to diagnose.
                raise
            # If a run is stuck, report that, since it probably caused the client's error. For
            # example, the run may never have started its children.
            for status in await self._latest.durable.runs("stuck", limit=1):
                raise RunStuck(status.id, status.reason) from error
            self._has_client_failed = True
            raise

    async def _exit_of(self, run: str) -> Exit[Any, Any]:
        engine = self._latest.engine
        body = await engine.result(run, engine.suspensions)
        return self._latest.environment.programs.values.loads_exit(body)

    async def _exits_of_all_runs(self) -> dict[str, Exit[Any, Any]]:
        """Wait until every run has ended, and no actor is about to start another run."""
        disk = self._world.disk
        exits: dict[str, Exit[Any, Any]] = {}
        # A finished run can be started again under the same id, as a new "round". So remember which
        # rounds we have waited for, and not only which ids.
        awaited: set[RunRound] = set()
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
        """Wait for the threads of cancelled steps, which may still commit something."""
        threads = self._world.threads
        process = self._latest.environment.system
        pause = _SETTLING_SECONDS
        while pause < _THREAD_TIMEOUT and any(call.process is process for call in threads.calls):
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
                    add_note(outcome.defect, f"It has ended {ended.describe()}.")
                raise outcome.defect
        await subject.verify(exits[RUN] if subject.client is None else exits, system)

    # ------------------------------------------------------------ callbacks from the processes

    def transact[A](self, transaction: PendingTransaction[A]) -> A:
        """Commit a write transaction, crashing before or after it if the trial says so."""
        if self._is_stored():
            self._sender.send_early()
        machine = self._machine()
        if machine is not None:
            self._waits = [wait.describe() for wait in machine.waits()]
            if self.crashes and self.resumption is None:
                self.resumption = self._resumption()
        return self.counter.transact(transaction)

    def has_step_in_flight(self) -> bool:
        """Return whether any run is waiting for something other than a signal."""
        return any(
            class_of(operation) not in {Signal, ReservedSignal}
            for machine in self._latest.engine.machines()
            for operation in machine.open_operations()
        )

    def after_step(self, *, is_idle: bool) -> bool:
        """Handle any crash point at a new `await`, and send a withheld signal if it is overdue.

        Returns whether the simulation has more to do.
        """
        self.counter.after_step()
        counters = self._world.counters
        if is_idle or counters.steps >= counters.max_steps:
            # The simulator may be about to report a deadlock or livelock. Save the unfinished runs
            # now, to explain that error.
            statuses = self._world.disk.run_sync(self._latest.engine.statuses(RunFilter()))
            self._unfinished = [each for each in statuses if each.state in {"running", "stuck"}]
        if self._sender.withheld and self._is_stored():
            if is_idle or self._needs_signal():
                self._sender.send_withheld("only when the run had nothing else to wait for")
                return True
            # Send the signal that we are holding back once the simulation has used half of
            # `max_steps`, so that the run can still finish within that limit.
            is_half_used = counters.max_steps - counters.steps < self._subject.max_steps // 2
            if is_half_used or self.history.fired_timers >= MAX_TIMERS_WITHOUT_SIGNAL:
                self._sender.send_withheld(f"after {self.history.fired_timers} timers had fired")
        return not is_idle

    def on_point(self, point: PassedPoint) -> None:
        """Send the signal, cancel the run or crash, if the trial plans that for this point."""
        moment = point.moment
        if not self.crashes and moment == self._arrival and self._is_stored():
            self._sender.send_withheld(point.text)
        if not self.crashes and moment == self.trial.cancel and self._is_stored():
            self._cancelled_at = point.text
            self.outages.on_crash_or_cancel()
            self._world.record.note("io", "/run", "/run", "the run is cancelled")
            self._world.disk.run_sync(self._latest.durable.cancel(RUN))
            # We have cancelled the run while one of its steps runs in a thread. Delay that thread,
            # to expose a cleanup that wrongly starts before the thread has finished.
            if point.is_in_thread:
                self._world.threads.sleep(_THREAD_DELAY)
        if moment == self._next_crash():
            if point.is_before_request and not self._cancelled_at:
                # The last trace entry is a database request that was about to be sent. Remove it,
                # because the process crashes before the database receives it.
                self._world.record.entries.pop()
            if point.is_in_thread:
                self._crash_from_thread(point.text)
            else:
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

    # ------------------------------------------------------------ sweeps of a single program

    def _is_stored(self) -> bool:
        """Return whether the run under test exists in the database.

        This is always False if the sweep tests a client function instead of a single program.
        """
        if self._subject.client is None and not self._was_stored:
            self._was_stored = RUN in self._world.disk.run_ids()
        return self._was_stored

    def _machine(self) -> Machine | None:
        return next((each for each in self._latest.engine.machines() if each.run == RUN), None)

    def _signal(self, signal: GivenSignal) -> bool:
        try:
            self._world.disk.run_sync(self._latest.durable.signal(RUN, *signal))
        except LookupError:  # the run has ended
            return False
        return True

    def _send_late_signals(self) -> None:
        self._sender.send_withheld("only when a cleanup had timed out")

    def _needs_signal(self) -> bool:
        """Return whether the run can only continue if it gets a signal that we have not sent."""
        machine = self._machine()
        if machine is None or machine.has_output or machine.timers.next_due() is not None:
            return False
        operations = machine.open_operations()
        if not operations or not all(map(_is_users_signal, operations)):
            return False
        # First send the signals that this trial does not delay. One of them may be all that the run
        # is waiting for.
        self._sender.send_early()
        return not self._world.disk.run_sync(self._latest.engine.inbox(RUN))

    def _lacks_signal(self) -> bool:
        machine = self._machine() if self._sender.withheld else None
        return machine is not None and any(map(_is_users_signal, machine.open_operations()))

    def _resumption(self) -> Resumption:
        now = self._world.now().timestamp()
        machines = self._latest.engine.machines()
        dates = [timer.due for machine in machines for timer in machine.timers]
        # A timer that has not started yet is due at infinity.
        timers = [due - now for due in dates if due < math.inf]
        return Resumption(timers, self._lacks_signal())

    # ------------------------------------------------------------ explaining a failure

    def _explain_hang(self, error: BaseException) -> BaseException:
        """Turn a deadlock or livelock into an error that names the unfinished runs or outbox."""
        # A deadlock with a cycle already explains itself, so leave that error unchanged.
        is_waiting = isinstance(error, Deadlock) and not error.cycle
        if not is_waiting and not isinstance(error, Livelock):
            return error
        if self._undelivered and not self._unfinished:
            need = self._undelivered[0]
            return AssertionError(
                f"all runs have ended, but persistent actors still have something for "
                f"{need.subject}; {need.way_out()}, or let them stop sending"
            )
        for status in self._unfinished:
            # Prefer to report a stuck run, because the other runs might only be waiting for it.
            if status.state == "stuck":
                return RunStuck(status.id, status.reason)
        if all(status.id == RUN for status in self._unfinished):
            # Only the run under test is unfinished, and the report already says what it waits for.
            return error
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
        """Yield the report's lines: the injected faults, how the runs reacted, and advice."""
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
        if not self.crashes and trial._replace(crashes=()) == trial.without_faults():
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
            yield "the client raised this when it started again after the crash"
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
        # Add a hint if the trial failed although its only crash came before the first transaction.
        # Such a crash loses nothing, so the likely cause is state left over from an earlier trial.
        is_at_start = len(self.crashes) == 1 and self.trial.crash == RunMoment(1, BEFORE)
        if is_at_start and not is_upgraded:
            option = "reset=" if self._world.connections.has_lasting_data else "setup="
            yield f"if the check sees the effects of an earlier run, reset them with {option}"


def _description_of(status: RunStatus) -> str:
    waits = f", waits for {' and '.join(status.waits)}" if status.waits else ""
    return f"the run {quoted(status.id)}, {status.program}{waits}"


def _is_users_signal(operation: Any) -> bool:
    """Return whether *operation* waits for a signal that the sweep may send, and not an actor."""
    return class_of(operation) is Signal and not operation.is_of_inbox


# ------------------------------------------------------------ sender


@final
class Sender:
    """Sends each of a trial's signals exactly once, regardless of crashes.

    Attributes:
        withheld: The unsent signal that the trial delays, and later signals of the same name.
        came_late: A description of when the run got the withheld signals, or "" if it has not.
    """

    def __init__(
        self,
        signals: Sequence[GivenSignal],
        late: LateSignal | None,
        send: Callable[[GivenSignal], bool],
    ) -> None:
        """Split *signals* into those to send early and those to withhold.

        *send* is the function that stores a signal. It returns False if the run has ended.
        """
        self.withheld: list[GivenSignal] = []
        self.came_late: str = ""
        self._early: list[GivenSignal] = []
        self._send = send
        for number, signal in enumerate(signals):
            if late and number >= late.number and signal.name == signals[late.number].name:
                self.withheld.append(signal)
            else:
                self._early.append(signal)

    def send_early(self) -> None:
        """Send the signals that are not withheld, if they have not been sent yet."""
        while self._early:
            self._send(self._early.pop(0))

    def send_withheld(self, when: str) -> None:
        """Send all remaining signals. *when* describes this moment for the report."""
        self.send_early()
        while self.withheld:
            if self._send(self.withheld.pop(0)):
                self.came_late = when
