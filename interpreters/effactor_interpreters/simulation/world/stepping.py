"""`Stepper`: lets one event happen at a time.

In a step one event happens, and the step lasts until its actor, task or program waits again: the
live runtime has the same atomicity. `Options` lists what may happen, and the tape chooses.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from effactor.errors import Livelock
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Arrival,
    Firing,
    MessageArrival,
    SimulatedEvent,
)
from effactor_interpreters.simulation.events.timers import TIMEOUT
from effactor_interpreters.simulation.events.wake_ups import WakeUp
from effactor_interpreters.simulation.faults.replicas import system_of_event
from effactor_interpreters.simulation.footprints.footprint import SPINNING
from effactor_interpreters.simulation.world.record import RecordEntry
from effactor_interpreters.simulation.world.recursion import in_program

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.world.world import SimulatedWorld


class Stepper:
    """Makes the steps of a world.

    Attributes:
        affected: Path of the actor or run to which an event is happening; else the scenario's.
    """

    def __init__(self, world: SimulatedWorld, max_refuels: int) -> None:
        """After a program has used up its fuel *max_refuels* times in a step, it is a livelock."""
        self.affected: str = SCENARIO
        self._world = world
        self._loop = world.loop()
        self._max_refuels = max_refuels
        self._refuels = 0

    def step(self, *, timers: bool = True) -> bool:
        """Let one event happen.

        Returns:
            False if there was none.
        """
        world = self._world
        for look in world.connections.before_step:
            look()
        if world.threads.calls:
            world.threads.offer_events()
        if world.replicas.stopped:
            world.replicas.hold_events()
        options = world.options.now(timers=timers)
        wake_ups = world.wake_ups
        if wake_ups.waiting and wake_ups.take_turn(world, options, timers=timers):
            return True
        if not options:
            if not self._loop.has_callbacks:
                return False
            self.run()  # they came after an actor that has been paused since
            return True
        event = world.options.choose(options)
        if event is None:
            return True  # a fault has happened instead
        if world.footprints is not None:
            world.footprints.begin(event, options)
            if wake_ups.waiting:
                world.footprints.write(SPINNING)  # it depends on all of these who resumes when
        self._happen(event, options)
        return True

    def step_until(self, deadline: int) -> bool:
        """Let one event happen, unless only timers later than *deadline* are left."""
        world = self._world
        due = world.timers.due()
        world.options.until = deadline
        try:
            return self.step(timers=not due or due[0].when <= deadline)
        finally:
            world.options.until = sys.maxsize

    def step_within_step(self, options: list[SimulatedEvent]) -> None:
        """Let one event of a thread happen while the loop's thread is blocked.

        A task is in the middle of its step, so no callback runs and no fault happens.
        """
        world = self._world
        if world.escaped is not None:
            raise world.escaped
        try:
            event = world.options.choose(options, within_step=True)
        except BaseException as error:
            world.escaped = error  # A strategy ends a run so, and the task must not swallow that.
            raise
        if event is None:
            return
        if world.footprints is not None:
            world.footprints.begin(event, options)
        world.steps += 1
        world.wake_ups.moves += 1
        if type(event) is Arrival:
            world.arrivals.remove(event)
        at = world.nanoseconds
        if type(event) is Firing:
            at = max(at, event.timer.when)
        entry = RecordEntry(event.kind, event.source, event.target, event.subject, at)
        world.record.entries.append(entry)
        event.happen(world)

    def _happen(self, event: SimulatedEvent, options: list[SimulatedEvent]) -> None:
        world = self._world
        world.steps += 1
        world.wake_ups.moves += 1
        world.origin = -event.order[0] if type(event) is WakeUp else world.steps
        self.affected = event.target
        at = world.nanoseconds
        if isinstance(event, MessageArrival):
            world.delivery.arrives(event)
        elif type(event) is Firing:
            at = max(at, event.timer.when)
            if event.subject == TIMEOUT:
                world.unheard.is_timeout_early = event.is_early or world.options.delayed > 0
            world.rounds.fires(event.timer, early=event.is_early)
        elif type(event) is WakeUp:
            world.wake_ups.ready.remove(event)
        elif type(event) is Arrival:
            world.arrivals.remove(event.ways[0])
        else:
            world.under_way.over(event, happened=True)
        if world.injector is not None:
            world.injector.happened(event)
        if type(event) is not WakeUp:
            kind, subject = event.noted()
            world.record.entries.append(RecordEntry(kind, event.source, event.target, subject, at))
        elif len(options) > 1 and (event is not options[0] or self._is_switch(event)):
            # Not recorded: one without an alternative, after its own timer, or in asyncio's order.
            verb = "begins" if event.begins else None
            world.record.entries.append(RecordEntry("wake", event.source, event.source, verb, at))
        if world.replicas.has_systems:
            world.replicas.acting = system_of_event(event)
        self.run(event.happen)
        world.origin = world.steps
        if world.injector is not None:
            world.injector.over_with(event)
        if world.quiescence.waits:
            self.run(lambda world: world.quiescence.check())

    def _is_switch(self, event: WakeUp) -> bool:
        entries = self._world.record.entries
        is_other = not entries or entries[-1].source != event.source
        return is_other and self._world.conditions.order == "any"

    def run(self, action: Callable[[SimulatedWorld], object] | None = None) -> None:
        """Do something as one step: it, and what follows at once.

        Args:
            action: What to do, called with the world; None for nothing but what follows.

        Raises:
            EscapedEffect: If something tried to leave the simulation.
        """
        world = self._world
        loop = self._loop
        self._refuels = 0
        world.fiber = None
        # The step may be asked for by a scenario's own coroutine: its task is not
        # the current one meanwhile.
        outer = current_tasks.get(loop)
        if outer is not None:
            del current_tasks[loop]
        try:
            if action is not None:
                action(world)
            self.affected = SCENARIO
            world.replicas.acting = None
            loop.run_ready()
        finally:
            if outer is not None:
                current_tasks[loop] = outer
        if world.escaped is not None:
            self.check_escaped()

    def check_escaped(self) -> None:
        """Raise the first attempt to leave or block the simulation, even if it was swallowed."""
        error = self._world.escaped
        self._world.escaped = None
        if error is not None:
            raise error

    def count_refuel(self, path: str) -> None:
        """Count how long a step lasts: a program in an endless loop never ends it."""
        world = self._world
        self._refuels += 1
        if self._refuels > self._max_refuels:
            raise Livelock(world.steps, (path,), in_program(world.fiber))
        world.is_out_of_fuel = bool(world.wake_ups.ready)
