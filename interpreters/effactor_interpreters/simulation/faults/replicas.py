"""`Replicas`: kill and pause the processes in which a `Durable` is open.

Each `ActorSystem` stands for one process. Its actors and programs belong to it, the tasks that its
`Durable` starts, and the tasks, timers and callbacks that any of these make. A system that they
make, as an `App` does, is killed with them. The tasks of the test belong to no process, also where
they enter a system or call its methods: they are its clients.

This is the one way in which a process dies, also in a crash sweep. Its threads stop, and its
connections close, so that servers roll back its transactions and free its locks.

Both faults stop the process, so that none of its events happens. A pause ends, and a kill does not.
Leases are not renewed in a simulation, where that would keep virtual time from skipping. Instead,
a lease expires when its process has been stopped for as long as the lease lasts.

Invariants:

* Nothing of a stopped process resumes. Its coroutines are kept until the world ends, because the
  garbage collector would run their `finally`.
* A client is not stopped. What it has asked of a killed process ends with a result or an error.
* A process that wakes notices the end of its lease by a timer, as a real one does. So the timers of
  its steps that were due earlier may fire first.
* A search never kills the last replica of a database, nor one that a client enters or leaves.

Rejected:

* A world for each process: servers of the test, and other replicas, must outlive it.
* Pausing by paths, as for actors: all replicas have the same paths.
"""

from __future__ import annotations

from asyncio import Task
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, final

from effactor._internal.quoting import quoted
from effactor.programs._exits import Died
from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.lifecycle.shutdown import shutdown_of
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.simulation.events.events import Firing, MessageArrival, Return
from effactor_interpreters.simulation.events.turns import Turn, Turns
from effactor_interpreters.simulation.events.wake_ups import WakeUp

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.replicas import (
        ExpiringLease,
        KillableReplica,
        ReplicaState,
    )
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.events import SimulatedEvent
    from effactor_interpreters.simulation.events.timers import SimulatedTimer, SimulatedTimers
    from effactor_interpreters.simulation.events.wake_ups import WakeUps
    from effactor_interpreters.simulation.faults.crashes import Crashes
    from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.participants import Participants
    from effactor_interpreters.simulation.world.record import RunRecord
    from effactor_interpreters.simulation.world.scheduling import EventScheduler


@dataclass(eq=False)
class ReplicaProcess:
    """A system in which a `Durable` has been entered.

    Attributes:
        name: That of the system; numbered if an earlier one had it, too.
        states: Of each of its `Durable`s that has not been left.
    """

    system: System
    name: str
    states: dict[KillableReplica, ReplicaState]
    is_killed: bool = False

    @property
    def is_serving(self) -> bool:
        """Whether it lives and has an open `Durable`, and none is being entered or left."""
        return not self.is_killed and set(self.states.values()) == {"serving"}

    @property
    def has_work(self) -> bool:
        """Whether it has runs or actors. A search would waste its faults on one that has none."""
        return bool(self.system.cells) or any(replica.has_runs for replica in self.states)

    def leases(self) -> list[ExpiringLease]:
        """List its leases on servers."""
        leases = [replica.expiring_lease for replica in self.states]
        return [lease for lease in leases if lease is not None]


class _Stop:
    """What has been taken from a stopped process."""

    def __init__(self) -> None:
        self.wake_ups: list[WakeUp] = []
        self.timers: list[SimulatedTimer] = []
        self.suspended: list[object] = []  # the tasks and programs of a killed process
        self.expiries: list[SimulatedTimer] = []  # of its leases
        self.end: SimulatedTimer | None = None  # of a pause


def system_of_event(event: SimulatedEvent) -> System | None:
    """Return the system in whose process an event happens; None for a client's."""
    if isinstance(event, MessageArrival):
        return event.cell.system
    if isinstance(event, Return | Turn):
        return event.system
    if isinstance(event, Firing):
        return event.timer.system
    if not isinstance(event, WakeUp):
        return None
    # A handler or task resumes by a method of its own, and stays in its process whoever has woken
    # it. A plain callback is in the process that has scheduled it.
    resumed: object = getattr(event.callback.function, "__self__", None)
    if isinstance(resumed, Cell):
        return resumed.system
    if isinstance(resumed, Task):
        return getattr(resumed, "effactor_system", None)  # pyright: ignore[reportUnknownArgumentType]
    return event.callback.system


@final
class Replicas:
    """The processes of a simulation.

    Attributes:
        processes: Those that faults may hit, by their systems. That of the scenario is not one.
        stopped: The systems that are paused or killed.
    """

    def __init__(
        self,
        clock: VirtualClock,
        participants: Participants,
        record: RunRecord,
        scheduler: EventScheduler,
        timers: SimulatedTimers,
        wake_ups: WakeUps,
        turns: Turns,
        loop: SimulatedLoop,
        crashes: Crashes,
        release: Callable[[System], None],
    ) -> None:
        """*release* stops the threads of a killed process, and closes its connections."""
        self.processes: dict[System, ReplicaProcess] = {}
        self.stopped: dict[System, _Stop] = {}
        self._clock = clock
        self._participants = participants
        self._record = record
        self._scheduler = scheduler
        self._timers = timers
        self._wake_ups = wake_ups
        self._turns = turns
        self._loop = loop
        self._crashes = crashes
        self._release = release
        # The replicas in `sim.system`. No fault hits them, but they can take over the runs of
        # others.
        self._of_scenario: dict[KillableReplica, ReplicaState] = {}

    # ------------------------------------------------------------ what belongs to which process

    def record(self, system: System, replica: KillableReplica, state: ReplicaState) -> None:
        """Learn that a client enters or leaves a `Durable`. That ends a pause of its process."""
        states = self._of_scenario
        if system is not self._participants.system:
            process = self.process_of(system)
            # The client would wait for ever for a process that is paused.
            self.resume(process)
            states = process.states
        states[replica] = state
        if state == "left":
            del states[replica]

    def process_of(self, system: System) -> ReplicaProcess:
        """Return the process of a system, which can be killed from now on."""
        if system not in self.processes:
            earlier = sum(other.name == system.name for other in self.processes)
            name = f"{system.name}#{earlier + 1}" if earlier else system.name
            self.processes[system] = ReplicaProcess(system, name, {})
            self._participants.replicas[system] = False
        return self.processes[system]

    def named(self, name: str) -> ReplicaProcess | None:
        """Find a process by its name."""
        return next((each for each in self.processes.values() if each.name == name), None)

    def name_of(self, event: SimulatedEvent) -> str | None:
        """Name the process in which an event happens, if faults may hit it."""
        # Each step of a run with faults asks this, and most runs have no replicas.
        system = system_of_event(event) if self.processes else None
        return self.processes[system].name if system in self.processes else None

    def killed(self) -> list[System]:
        """List the systems that were killed."""
        return [system for system in self.stopped if self._participants.is_killed(system)]

    def down(self) -> list[str]:
        """Name the processes that are killed or paused."""
        return [self.processes[system].name for system in self.stopped if system in self.processes]

    def has_successors(self, process: ReplicaProcess) -> bool:
        """Tell whether each of its databases has a replica in another process that lives."""
        living = [each for each in self.processes.values() if not each.is_killed]
        others = [self._of_scenario, *(each.states for each in living if each is not process)]
        served = {
            replica.address
            for states in others
            for replica, state in states.items()
            if state == "serving"
        }
        return all(replica.address in served for replica in process.states)

    # ------------------------------------------------------------ the faults

    def pause(self, process: ReplicaProcess, nanoseconds: int | None = None) -> None:
        """Stop a process for some time, or until `resume`, as SIGSTOP does."""
        self._record.note("fault", "/faults", "/faults", f"the replica {process.name} paused")
        stop = self._stop(process)
        if nanoseconds is not None:
            what = f"end of the pause of the replica {process.name}"
            resume = partial(self.resume, process)
            stop.end = self._scheduler.fault_timer(
                self._clock.nanoseconds + nanoseconds, resume, what
            )

    def resume(self, process: ReplicaProcess) -> None:
        """Let a process continue, if it is paused."""
        if process.is_killed or process.system not in self.stopped:
            return
        self._record.note("fault", "/faults", "/faults", f"the replica {process.name} continues")
        stop = self.stopped.pop(process.system)
        for timer in (*stop.expiries, stop.end):
            if timer is not None:
                timer.cancel()
        # They keep their deadlines, so those that became due meanwhile fire at once.
        for timer in stop.timers:
            self._timers.insert(timer)
        for wake_up in stop.wake_ups:
            # `since` limits how far a timer may run ahead of a ready task, and a pause does not
            # count.
            wake_up.since = self._clock.nanoseconds
        self._wake_ups.ready += stop.wake_ups
        # Back into the order in which they became ready, which is that of their numbers.
        self._wake_ups.ready.sort(key=lambda wake_up: wake_up.order[1])
        self._loop.release_callbacks(process.system)

    def kill(self, process: ReplicaProcess) -> None:
        """End a process as SIGKILL does."""
        system = process.system
        self._record.note("fault", "/faults", "/faults", f"the replica {process.name} was killed")
        process.is_killed = True
        self._participants.replicas[system] = True
        stop = self._stop(process)
        self._release(system)
        # The loop holds tasks weakly. If one were collected, its `finally` would run.
        stop.suspended += self._loop.unfinished()
        self._end_system(system)
        for inner in list(self._participants.systems):
            if self._participants.is_killed(inner):
                self.stopped[inner] = _Stop()
                self._loop.hold_callbacks(inner)
                self._end_system(inner)
        for replica in process.states:
            replica.kill()

    def _end_system(self, system: System) -> None:
        self.stopped[system].suspended += system.runs
        system.start_nothing_more()
        # A copy, because a crash removes actors. The children crash with their parents.
        for cell in [cell for cell in system.cells.values() if cell.parent is None]:
            self._crashes.cut(cell)
        # A client that waits for one of these programs must learn of the kill.
        for run in system.runs:
            error = RuntimeError(f"run_free: the system {quoted(system.name)} was killed")
            if run.fiber.on_end is not None:
                run.fiber.on_end(Died(error))
        shutdown_of(system).kill()
        self.stopped[system].suspended += self._turns.take_all_of(system)
        self._participants.systems.remove(system)  # what it waits for is no deadlock

    def _stop(self, process: ReplicaProcess) -> _Stop:
        """Stop a process, unless it is paused already. Its leases expire if it stays so."""
        if process.system in self.stopped:
            stop = self.stopped[process.system]
            # The new fault decides when the process continues. Its leases have been running out
            # since the first.
            if stop.end is not None:
                stop.end.cancel()
            return stop
        stop = self.stopped[process.system] = _Stop()
        self._loop.hold_callbacks(process.system)
        for lease in process.leases():
            when = self._clock.nanoseconds + round(lease.seconds * SECOND)
            what = f"end of the lease of the replica {process.name}"
            expire = partial(self._expire, process, lease)
            stop.expiries.append(self._scheduler.fault_timer(when, expire, what))
        return stop

    def _expire(self, process: ReplicaProcess, lease: ExpiringLease) -> None:
        lease.expire()
        # Other replicas may take over from now on. This process finds out by a timer of its own,
        # which is held back with all its events until it continues.
        what = f"check of the lease of the replica {process.name}"
        notice = self._scheduler.fault_timer(self._clock.nanoseconds, lease.end, what)
        notice.system = process.system

    # ------------------------------------------------------------ keeping events back

    def hold_events(self) -> None:
        """Take out the wake-ups and timers of stopped processes. Call it before each step."""
        wake_ups = self._wake_ups
        wake_ups.ready = self._without_stopped(wake_ups.ready)
        wake_ups.waiting = self._without_stopped(wake_ups.waiting)
        queue = self._timers.queue
        held = [timer for timer in queue if timer.system in self.stopped]
        for timer in held:
            assert timer.system is not None
            self.stopped[timer.system].timers.append(timer)
        if held:
            # Out of the queue, they neither fire nor hold up the later timers of other processes.
            queue[:] = [timer for timer in queue if timer.system not in self.stopped]

    def _without_stopped(self, wake_ups: list[WakeUp]) -> list[WakeUp]:
        others: list[WakeUp] = []
        for wake_up in wake_ups:
            system = system_of_event(wake_up)
            if system in self.stopped:
                self.stopped[system].wake_ups.append(wake_up)
            else:
                others.append(wake_up)
        return others

    def keeps_back(self, event: SimulatedEvent) -> bool:
        """Tell whether a message, reply or turn must wait. The actors of a killed system refuse."""
        system = system_of_event(event)
        if system not in self.stopped:
            return False
        return not (isinstance(event, MessageArrival) and self._participants.is_killed(system))
