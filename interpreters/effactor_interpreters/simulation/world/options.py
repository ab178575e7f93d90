"""What may happen next in the simulated world, which of it does, and when it has settled.

Heartbeats, polling and endless retries keep a run going without any progress. So `Rounds` counts
time in rounds, as in the theory of self-stabilisation (Dolev, "Self-Stabilization",
2000): a round is over when each timer that was set at its beginning has fired or been
cancelled, and no message is under way. What liveness demands must have happened after some rounds.
"""

from __future__ import annotations

import sys
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.simulation.choices.script import Deviation, Script, identity
from effactor_interpreters.simulation.events.events import Arrival, Event, Firing
from effactor_interpreters.simulation.events.timers import SOON, VirtualTimer
from effactor_interpreters.simulation.events.wake_ups import WakeUp
from effactor_interpreters.simulation.sandbox.guard import waits_at

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.faults.events import FaultEvent
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class RunQueue(deque[Any]):
    """Cells and fibers that are ready; tells the world of the fiber that it hands out."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__()
        self._world = world

    @override
    def append(self, item: Any, /) -> None:
        """Put in one that is ready; after the tasks that are, if it has run for too long."""
        world = self._world
        if world.is_out_of_fuel:
            world.is_out_of_fuel = False
            world.loop().call_soon(item.owner.system.make_ready, item)
        else:
            super().append(item)

    @override
    def popleft(self) -> Any:
        """Take the next one."""
        world = self._world
        item = super().popleft()
        world.fiber = item if isinstance(item, Fiber) else None
        if world.footprints is not None:
            world.footprints.ran(item)
        return item


class BusyMailbox(deque[Any]):
    """The mailbox of a busy actor: it holds only items of the runtime, and sends what is appended.

    Messages travel through the world, which decides when each arrives: one that went
    straight in here would overtake those that its sender has sent before.
    """

    def __init__(self, cell: Cell) -> None:
        super().__init__()
        self._cell = cell

    @override
    def append(self, item: Any, /) -> None:
        """Send *item*."""
        self._cell.system.world.deliver(self._cell, item)


class Options:
    """Lists the events that may be next, and chooses one as the tape says.

    Attributes:
        deviations: For each choice that was not the default: number of the record,
            event, default event.
        has_beaten: Whether a timer has fired while something else was under way.
        left_out: The rules of thumb by which orders or outcomes were not offered, in words.
        cancellable: The tasks of `cancel_anywhere`, by the event that cancels each.
        moments: How often such an event was offered.
        horizon: The same in the first run of the exploration; 0 if that is not known.
        until: Virtual time, in nanoseconds, after which no timer may fire.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self.deviations: list[tuple[int, Event, Event]] = []
        self.has_beaten: bool = False
        self.left_out: dict[str, None] = {}
        self.until: int = sys.maxsize
        self.cancellable: dict[Event, Any] = {}
        self.moments: int = 0
        self.horizon: int = 0
        self._world = world
        self._deviated_after: list[int] = []  # steps

    @property
    def script(self) -> Script:
        """Return what the run did against the default, deviations and faults."""
        world = self._world
        deviations = tuple(
            Deviation(position, index, identity(event), identity(default), at)
            for (position, index, event, default), at in zip(
                world.tape.picked, self._deviated_after, strict=True
            )
        )
        return Script(deviations, () if world.injector is None else tuple(world.injector.taken))

    def now(self, *, timers: bool = True) -> list[Event]:
        """List what may happen next, in the default order."""
        world = self._world
        faults = None if world.injector is None else world.injector.state
        ready = world.under_way.ready(None if faults is None else faults.holds_envelopes)
        if world.wake_ups.ready:
            ready = world.wake_ups.among(ready)
        if world.arrivals:
            ready += world.arrivals
            ready += [way for arrival in world.arrivals for way in arrival.ways[1:]]
        late: list[Event] = []
        if faults is not None:
            ready, late = faults.sift(ready)
            timers = timers and not (world.rounds.is_fair and (ready or late))
        if timers and world.timers.heap and (not ready or self._may_beat):
            beats = self._may_beat
            if faults is not None and faults.paused:
                due = world.timers.due_except(faults.stops, beats=beats)
            else:
                due = world.timers.due(beats=beats)
            ready += self._firings(due, early=bool(ready or late))
        return ready + late

    @property
    def _may_beat(self) -> bool:
        """Whether a timer may fire although something else is under way."""
        if self._world.time_mode == "bounded":
            return not self.has_beaten
        return self._world.time_mode == "async" and not self._world.rounds.is_fair

    def _firings(self, due: list[VirtualTimer], *, early: bool) -> list[Firing]:
        """List the timers that may fire: none long before a task or handler that is ready."""
        until = self.until
        if early and self._world.wake_ups.ready:
            until = min(until, self._world.nanoseconds + SOON)
        due = [timer for timer in due if timer.when <= until]
        return [
            Firing(timer, is_early=early or (timer.when > due[0].when and not timer.is_sleep))
            for timer in due
        ]

    def cancellations(self) -> list[Event]:
        """List the events of `cancel_anywhere` whose task has not ended."""
        return [event for event, task in self.cancellable.items() if not task.done()]

    def choose(self, options: list[Event]) -> Event | None:
        """Choose what happens next.

        Returns:
            The event; None if a fault has happened instead, as a step by itself.
        """
        world, tape = self._world, self._world.tape
        faults: list[FaultEvent] = []
        if world.injector is not None:
            if world.injector.due(options):
                return None
            faults = world.injector.offers(options)
        if self.cancellable:
            options += (cancellations := self.cancellations())
            self.moments += len(cancellations)
        index = 0
        if faults:
            index = tape.choose_or_fault(options, faults)
            if index >= len(options):
                world.injector_made.take(faults[index - len(options)])
                return None
        elif len(options) > 1 or tape.sees_all:
            index = tape.choose(options)
        event = options[index]
        if index:
            self.deviations.append((len(world.records) + 1, event, options[0]))
            self._deviated_after.append(world.steps)
            if type(event) is Arrival and event in self.cancellable:  # it overtakes nothing
                event.subject += f" {waits_at(self.cancellable.pop(event))}"
                world.arrivals.append(event)
                return event
            for passed_over in options[:index]:
                if type(passed_over) is WakeUp:
                    passed_over.is_late = True
        return event


STEADY: Final = 5
"""A run has settled when for so many rounds only timers have fired that always come back."""

PATIENCE: Final = 100
"""After so many rounds nothing new is expected, whatever the timers are for."""

_EARLY: Final = 100
_BEATS: Final = 200


class Rounds:
    """Counts the rounds since something began.

    Args:
        ending: Whether all that is left is to settle. Then no message waits for ever: timers
            come before messages in the first rounds alone.

    Attributes:
        passed: How many rounds are over.
        steady: In how many of them, without a break up to now, only timers have fired that
            always come back.
        is_fair: Whether timers wait until no message is under way.
        is_cut: Whether a round was ended early, as others had fired often before one of its timers.
        rested: The step before which no message was under way the last time.
    """

    def __init__(self, world: SimulatedWorld, *, ending: bool = False) -> None:
        self.passed: int = 0
        self.steady: int = 0
        self.is_fair: bool = False
        self.is_cut: bool = False
        self.rested: int = world.steps
        self._world = world
        self._ending = ending
        self._left: list[VirtualTimer] = world.timers.pending()  # of those that it began with
        self._fired = 0
        self._others = False
        self._early = 0

    def fires(self, timer: VirtualTimer, *, early: bool) -> None:
        """Learn that a timer is about to fire."""
        if early:
            self._early += 1
            self.is_fair = self._ending and (self.is_fair or self._early >= _EARLY)
        else:
            self.rested = self._world.steps
            self._count()
        self._fired += 1
        self._others = self._others or not timer.recurs

    def _count(self) -> None:
        """Begin another round if this one is over."""
        left, injector = self._left, self._world.injector
        while left and (
            left[-1].cancelled or (injector is not None and injector.state.stops(left[-1]))
        ):
            left.pop()
        if left and self._fired < _BEATS:
            return
        self.is_cut = bool(left)
        self.passed += 1
        self.steady = 0 if self._others else self.steady + 1
        self.is_fair = self._ending and (self.is_fair or self.steady > 0)
        self._fired, self._others = 0, False
        self._left = self._world.timers.pending()
