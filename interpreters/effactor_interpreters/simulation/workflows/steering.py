"""Choosers that take the yield points of a run in a planned order.

A `Plan` divides a run into stages. Of the events that the world offers, the chooser takes the one
of the earliest stage. So a plan is a wish: where `order`, `max_delay`, `delivery` or a lock forbid
it, the run continues with the best event that is allowed.

Invariants:

* No timeout fires early, unless the plan names it. No packet is split.
* A plan causes no livelock. A workflow may be busy only because it polls for one that is paused.
  So a workflow that has become much longer than expected moves to later and later stages.
"""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass, field
from itertools import islice, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.simulation.events.events import Firing, MessageArrival
from effactor_interpreters.simulation.events.turns import Turn
from effactor_interpreters.simulation.events.wake_ups import WakeUp
from effactor_interpreters.simulation.workflows.lineage import TEST
from effactor_interpreters.simulation.workflows.tracking import (
    TrackedEvent,
    Workflow,
    WorkflowTracker,
    YieldPoint,
    routes_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from effactor_interpreters.simulation.choices.script import Chooser
    from effactor_interpreters.simulation.events.events import SimulatedEvent

_SPARE_POINTS: Final = 40
"""A workflow is taken to be polling when it has so many more yield points than expected."""

_SPINNING: Final = 10
"""After so many steps of one task or callback without any yield point, the others come first.
anyio repeats a callback until a cancelled task has ended."""

_LOOK_BEHIND: Final = 64
"""How many events of a queue are looked at, so that a long queue does not make each step slow."""


@dataclass(slots=True)
class Plan:
    """When the workflows of a run proceed.

    Attributes:
        stages: The stage of some yield points. A workflow stays in that stage until it reaches
            another of these points. A workflow without any begins in the stage of its parent, or
            late if that is the test. Within a stage, events happen in the order of their creation.
        lengths: How many yield points each workflow is expected to have.
        timeouts: For a point after which its workflow is to time out, the stage of that timeout.
    """

    stages: dict[YieldPoint, int] = field(default_factory=dict[YieldPoint, int])
    lengths: Mapping[Workflow, int] = field(default_factory=dict[Workflow, int])
    timeouts: Mapping[YieldPoint, int] = field(default_factory=dict[YieldPoint, int])

    @staticmethod
    def in_order(points: Sequence[YieldPoint]) -> Plan:
        """Make the plan that takes *points* one after the other."""
        stages = {point: stage for stage, point in enumerate(points)}
        routes = routes_of(points)
        lengths = {workflow: len(route) for workflow, route in routes.items()}
        pairs = (pair for route in routes.values() for pair in pairwise(route))
        timeouts = {point: stages[following] for point, following in pairs if following.is_timeout}
        return Plan(stages, lengths, timeouts)


class Tracking:
    """Lets another chooser decide, and follows the workflows of the run."""

    sees_all: bool = True

    def __init__(self, chooser: Chooser, depth: int) -> None:
        self.tracker: WorkflowTracker = WorkflowTracker(depth)
        self._chooser = chooser

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        """Choose an event, and record its step."""
        self.tracker.track_all(options)
        index = self._chooser(position, options) if len(options) > 1 else 0
        self.tracker.on_step(options[index])
        return index


class KeepingOrder:
    """Chooses the default order, except that some yield points come one after the other."""

    sees_all: bool = True

    def __init__(self, points: Sequence[YieldPoint], depth: int) -> None:
        self._tracker = WorkflowTracker(depth)
        self._places = {point: place for place, point in enumerate(points)}
        self._next_place = 0

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Take the first option that does not come too early, or else the least early one."""
        offered = self._tracker.track_all(options)
        # The next point also waits until the code after the previous one has run.
        is_busy = any(each.point is None and each.previous in self._places for each in offered)
        distances = [self._distance(each, self._next_place - is_busy) for each in offered]
        index = distances.index(min(distances))
        point = self._tracker.on_step(options[index]).point
        if point is not None:
            self._next_place = max(self._next_place, self._places.get(point, -1) + 1)
        return index

    def _distance(self, tracked: TrackedEvent, next_place: int) -> float:
        """Count the yield points that should still come before an event."""
        place = None if tracked.point is None else self._places.get(tracked.point)
        if place is None:
            return math.inf if tracked.is_optional else 0
        return max(0, place - next_place)


class _Rank(NamedTuple):
    """Sorts the options of a step: by stage, then as they were created, and timers after that."""

    stage: float
    deadline: int = -1
    number: int = 0


_FIRST: Final = _Rank(-math.inf)
_LAST: Final = _Rank(math.inf)


class Steering:
    """Chooses as a plan says.

    Attributes:
        stages: The stage in which each of the tracker's `points` has happened.
    """

    sees_all: bool = True

    def __init__(self, plan: Plan, depth: int) -> None:
        self.tracker: WorkflowTracker = WorkflowTracker(depth)
        self.stages: list[int] = []
        self._plan = plan
        self._current: dict[Workflow, int] = {TEST: -1}  # the stage of each workflow
        self._ranks: dict[TrackedEvent, _Rank] = {}
        self._lengths: Counter[Workflow] = Counter()
        self._steps_without_point: Counter[str] = Counter()  # by the path of their source

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Choose an event, and record its step."""
        offered = self.tracker.track_all(options)
        index = self._choose(options, offered) if len(options) > 1 else 0
        tracked = self.tracker.on_step(options[index])
        if tracked.point is not None:
            self._enter_stage(tracked)
            self._steps_without_point.clear()
        elif type(options[index]) is WakeUp:
            self._steps_without_point[options[index].source] += 1
        return index

    def _enter_stage(self, tracked: TrackedEvent) -> None:
        workflow = tracked.workflow
        stage = self._stage_of(tracked)
        self.stages.append(stage)
        if tracked.point is not None and tracked.point in self._plan.timeouts:
            stage = self._plan.timeouts[tracked.point] + 1  # what it waits for must come too late
        self._lengths[workflow] += 1
        excess = self._lengths[workflow] - self._plan.lengths.get(workflow, 0) - _SPARE_POINTS
        self._current[workflow] = stage + max(0, excess)

    def _stage_of(self, tracked: TrackedEvent) -> int:
        stage = None if tracked.point is None else self._plan.stages.get(tracked.point)
        if stage is not None:
            return stage
        workflow = tracked.workflow
        while workflow not in self._current:
            workflow = workflow[:-1]
            if workflow == TEST:
                return len(self._plan.stages)
        return self._current[workflow]

    def _choose(self, options: Sequence[SimulatedEvent], offered: Sequence[TrackedEvent]) -> int:
        known = self._ranks
        pairs = zip(options, offered, strict=True)
        ranks = [known.get(tracked) or self._rank(event, tracked) for event, tracked in pairs]
        best = min(ranks)
        if best is not _FIRST and self.tracker.lineages.world.timers.queue:
            blockers = [
                index
                for index, event in enumerate(options)
                if ranks[index] is not _LAST and _keeps_time_from_passing(event)
            ]
            if blockers and self._has_sleep_before(best.stage):
                return min(blockers, key=lambda index: _age(options[index]))
        return ranks.index(best)

    def _has_sleep_before(self, stage: float) -> bool:
        """Tell whether a workflow of an earlier stage waits for time to pass."""
        timers = self.tracker.lineages.world.timers.queue[:_LOOK_BEHIND]
        pending = (self.tracker.track(Firing(timer)) for timer in timers if not timer.cancelled)
        return any(self._is_wanted(each) and self._stage_of(each) < stage for each in pending)

    def _is_wanted(self, tracked: TrackedEvent) -> bool:
        return not tracked.is_optional or tracked.point in self._plan.stages

    def _rank(self, event: SimulatedEvent, tracked: TrackedEvent) -> _Rank:
        if not self._is_wanted(tracked):
            return _LAST
        if tracked.point is None:
            return _FIRST if self._steps_without_point[event.source] < _SPINNING else _LAST
        queue = self._queue_of(event)
        if queue is not None:
            # Priority inheritance. Without it, a paused tell would block its actor for everybody.
            waiting = map(self.tracker.track, islice(queue, _LOOK_BEHIND))
            return _Rank(min(map(self._stage_of, waiting)), *_age(event))
        self._ranks[tracked] = _Rank(self._stage_of(tracked), *_age(event))
        return self._ranks[tracked]

    def _queue_of(self, event: SimulatedEvent) -> Iterable[SimulatedEvent] | None:
        """Return the queue that an event is the head of; None if others can overtake it."""
        world = self.tracker.lineages.world
        if type(event) is MessageArrival:
            return event.line
        if type(event) is Turn:
            return world.turns.lines[event.owner]
        if type(event) is WakeUp and not event.can_wait:
            return world.wake_ups.ready
        return None


def _age(event: SimulatedEvent) -> tuple[int, int]:
    deadline = event.timer.when if type(event) is Firing else -1
    return deadline, event.order[1]


def _keeps_time_from_passing(event: SimulatedEvent) -> bool:
    """Tell whether an event cannot be late, unlike a reply, a packet or a sleep of asyncio."""
    if type(event) is Firing:
        return not event.timer.is_work
    return isinstance(event, WakeUp | Turn)
