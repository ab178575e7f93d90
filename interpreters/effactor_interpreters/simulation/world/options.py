"""`Options`: what may happen next in the simulated world, and which of it does."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from effactor_interpreters.simulation.choices.script import Deviation, Script, identity
from effactor_interpreters.simulation.events.events import Firing
from effactor_interpreters.simulation.events.timers import SOON
from effactor_interpreters.simulation.events.wake_ups import WakeUp

if TYPE_CHECKING:
    from effactor_interpreters.simulation.events.events import Event
    from effactor_interpreters.simulation.events.timers import VirtualTimer
    from effactor_interpreters.simulation.faults.events import FaultEvent
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class Options:
    """Lists the events that may be next, and chooses one as the tape says.

    Attributes:
        deviations: For each choice that was not the default: number of the record,
            event, default event.
        has_beaten: Whether a timer has fired while something else was under way.
        until: Virtual time, in nanoseconds, after which no timer may fire.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self.deviations: list[tuple[int, Event, Event]] = []
        self.has_beaten: bool = False
        self.until: int = sys.maxsize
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
            for passed_over in options[:index]:
                if type(passed_over) is WakeUp:
                    passed_over.is_late = True
        return event
