"""`find_overtaking`: among heartbeats, find the two events whose order decides a failure.

`racers` moves whole workflows to the start or the end of a run. A heartbeat cannot be moved like
that: holding back its first ticks uses up `max_delay` and shifts the clock, so the test passes, and
each heartbeat looks like a culprit. The experiments here move single events, and never add delay.

1. Each event is *due* at the time at which it would have happened, had nothing in its chain of
   causes been late. Sorting the events by that time gives the *punctual* order. If that order fails
   too, the events that are due at the same time take their order from a run that passes.
2. A rerun repeats the failing run up to some event, and is punctual from there on. A binary search
   finds the event after which that no longer saves the test.
3. `deciding_swap` moves that event past those that it has overtaken, and finds the one that counts.

The report's line `cause` names that one pair, even if the failure needs several. Its line `late`
names the event at which the slower side has lost the most time. If only the passing of time
matters, that event is the cause. These experiments clear no workflow, so the line `rest` counts the
workflows that are not drawn as ones that may have to run before or after the race.

Invariants:

* Only a timer of the repeated part may make events late, so no rerun lacks `max_delay`.
* The failing run has the two events of the result in one order, and its passing run in the other.

Rejected: experiments without a limit on delays. A failure detector then fails the test in orders
that the user has ruled out.
"""

import gc
import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice, product
from operator import attrgetter
from typing import Any, Final, NamedTuple, override

from effactor.traces._record import TraceRecord
from effactor_interpreters.simulation.choices.script import (
    Chooser,
    ScriptChooser,
    default,
    unnumbered,
)
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Firing,
    Key,
    SimulatedEvent,
    creating_step,
    creation_number,
    is_cancellation,
)
from effactor_interpreters.simulation.scenario.run import SimulatedRun, has_passed
from effactor_interpreters.simulation.shrinking.shrink import same_failure
from effactor_interpreters.simulation.stepping.simulated_world import running_world
from effactor_interpreters.simulation.workflows.swaps import Swap, deciding_swap

_DUE: Final = attrgetter("due")

_MAX_COMPARED: Final = 50
"""How many of the messages that follow from each of two events we search for a reversed pair."""


@dataclass(slots=True, eq=False)
class TimedEvent:
    """An event that a run has offered. All times are in nanoseconds.

    Attributes:
        name: The same number in each run, given by the event's chain of causes.
        creator: The event in whose step this event was created.
        record: Describes the event. Its number is 0 if the event is not in the trace.
        is_optional: Whether a run need not take the event, like a timer that is not overdue.
        step: The index of the last step that has offered the event.
        delay_before: How much of `max_delay` was used up when the event was created.
        lateness: How long after `due` the event has happened, or has ceased to be possible.
        moves_clock: Whether the event is a timer that has made other events late.
    """

    name: int
    creator: TimedEvent | None
    record: TraceRecord
    is_optional: bool
    delay_before: int
    step: int = 0
    due: int = 0
    lateness: int = 0
    has_happened: bool = False
    moves_clock: bool = False

    @property
    def cause(self) -> TimedEvent | None:
        """The event whose lateness this event inherits. A timer has its own deadline instead."""
        return None if self.record.kind == "timer" else self.creator

    @property
    def own_lateness(self) -> int:
        """The part of `lateness` that the event has not inherited from its cause."""
        return self.lateness - (self.cause.lateness if self.cause else 0)

    def with_causes(self) -> Iterator[TimedEvent]:
        event: TimedEvent | None = self
        while event is not None:
            yield event
            event = event.cause


class _Timeline:
    """A chooser that names and times the events of a run. Subclasses make the choices.

    Args:
        names: The names that earlier runs have given. This run adds its new events.
    """

    sees_all: bool = True

    def __init__(self, names: dict[Hashable, int]) -> None:
        self.now: int = 0
        self.happened: list[TimedEvent] = []
        self.pending: dict[tuple[Key, bool], TimedEvent] = {}
        self._names = names
        self._siblings: Counter[Hashable] = Counter()
        # For each step, how many events had been created and how much delay had been used.
        self._events_before: list[int] = []
        self._delays: list[int] = []

    def choose(self, position: int, options: Sequence[SimulatedEvent], names: Sequence[int]) -> int:
        raise NotImplementedError

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        world = running_world()
        self.now = world.virtual_clock.nanoseconds
        offered = [self._timed(event) for event in options]
        names = [each.name for each in offered]
        index = self.choose(position, options, names) if len(options) > 1 else 0
        chosen = options[index]
        now = self.now
        delay = world.options.delayed
        if type(chosen) is Firing:
            now = max(now, chosen.timer.when)
            delay += chosen.delay
        for event, timed in zip(options, offered, strict=True):
            timed.step = len(self.happened)
            if type(event) is Firing:
                timed.lateness = now - event.timer.when
                timed.is_optional = timed.lateness <= 0
            else:
                inherited = timed.cause.lateness if timed.cause else 0
                timed.lateness = inherited + delay - timed.delay_before
            timed.due = now - timed.lateness
        taken = self.pending.pop((chosen.key, chosen.is_variant))
        taken.has_happened = True
        taken.moves_clock = delay > world.options.delayed
        if chosen.kind != "wake":  # the trace omits most wake-ups
            taken.record = replace(taken.record, step=world.record.next_number)
        self.happened.append(taken)
        self._events_before.append(world.counters.events)
        self._delays.append(delay)
        return index

    def _timed(self, event: SimulatedEvent) -> TimedEvent:
        known = self.pending.get((event.key, event.is_variant))
        if known is not None:
            return known
        step = creating_step(creation_number(event), self._events_before)
        creator = self.happened[step] if step >= 0 else None
        kind, subject = event.kind_and_subject()
        is_of_test = kind == "begin" or (event.source == SCENARIO and kind != "wake")
        if is_of_test and creator is not None and creator.record.source != SCENARIO:
            creator = None  # a plain `def` test acts between the steps
        target = event.source if kind == "wake" else event.target
        # Keys would not do as names: an actor numbers its sends, whichever message it handles.
        what = type(subject).__name__ if kind in {"ask", "tell"} else kind
        likeness = (creator and creator.name, what, unnumbered(target), event.is_variant)
        self._siblings[likeness] += 1
        timed = TimedEvent(
            name=self._names.setdefault((likeness, self._siblings[likeness]), len(self._names)),
            creator=creator,
            record=TraceRecord(0, kind, event.source, target, subject),
            is_optional=event.is_variant or is_cancellation(event),
            delay_before=0 if step < 0 else self._delays[step],
        )
        self.pending[event.key, event.is_variant] = timed
        return timed


class _Following(_Timeline):
    def __init__(self, names: dict[Hashable, int], chooser: Chooser) -> None:
        super().__init__(names)
        self._chooser = chooser

    @override
    def choose(self, position: int, options: Sequence[SimulatedEvent], names: Sequence[int]) -> int:
        return self._chooser(position, options)


class _Reordering(_Timeline):
    """Takes the events in the given *order*.

    Args:
        repeated: The start of the failing run. Only its timers may make other events late. Its last
            event is the one that `deciding_swap` moves.
    """

    def __init__(
        self,
        names: dict[Hashable, int],
        order: Sequence[TimedEvent],
        repeated: Sequence[TimedEvent],
    ) -> None:
        super().__init__(names)
        self._order = order
        self._places = {event.name: place for place, event in enumerate(order)}
        self._repeated = {event.name for event in repeated}
        self._moved = repeated[-1] if repeated else None

    @override
    def choose(self, position: int, options: Sequence[SimulatedEvent], names: Sequence[int]) -> int:
        ranks = list(map(self._rank, options, names, strict=False))
        return ranks.index(min(ranks))

    def _rank(self, event: SimulatedEvent, name: int) -> float:
        place = self._places.get(name)
        if place is None and (event.is_variant or is_cancellation(event)):
            return math.inf
        if place is None and type(event) is not Firing:
            return -1  # the failing run has never offered this event, so nothing says that it waits
        time = event.timer.when if type(event) is Firing else self.now
        is_sooner = place is None or time < self._order[place].due
        moved = self._moved
        if is_sooner and moved is not None and max(time, self.now) < moved.due:
            # A workflow that is no longer late sets its next timer sooner. The moved timer must
            # neither overtake it again, nor be held up by it.
            return self._places[moved.name] - 0.5
        if type(event) is Firing and event.delay and name not in self._repeated:
            return math.inf
        return len(self._places) if place is None else place


class _Rerun(NamedTuple):
    """A rerun, and the position in it of each event that has happened, by the event's name."""

    run: SimulatedRun[Any]
    places: dict[int, int]

    def has_order(self, first: TimedEvent, second: TimedEvent) -> bool:
        """Return whether *first* has happened while *second* had not."""
        return self.places.get(first.name, math.inf) < self.places.get(second.name, math.inf)


class EventPair(NamedTuple):
    """Two events, in their order in the failing run."""

    earlier: TimedEvent
    later: TimedEvent


class Overtaking(NamedTuple):
    """An event that has overtaken another, so that the test fails.

    Attributes:
        pair: The two events.
        messages: The messages that these events lead to, and that reach an actor in the opposite
            order in the passing run.
        slowest: The event at which the later event's chain of causes has lost the most time.
        is_avoided: Whether the earlier event does not happen at all in the passing run.
        may_be_any_timer: Whether the earlier event is a timer that may only have let time pass.
    """

    pair: EventPair
    messages: Sequence[EventPair]
    slowest: TimedEvent
    is_avoided: bool
    may_be_any_timer: bool
    passing: SimulatedRun[Any]


def find_overtaking(
    failing: SimulatedRun[Any],
    repeat: Callable[[Chooser], SimulatedRun[Any]],
    reorder: Callable[[Chooser], SimulatedRun[Any]],
) -> Overtaking | None:
    """Return the two events whose order decides a failure, or None if the reruns show none.

    Args:
        repeat: Runs the scenario with a chooser that follows the failing run.
        reorder: Runs the scenario in another order, under the failing run's conditions.
    """
    experiments = _Experiments(failing, repeat, reorder)
    swap = next(filter(None, map(experiments.swap_towards, experiments.punctual_orders())), None)
    return None if swap is None else _overtaking(swap, experiments.order)


def _last_on_time(_position: int, options: Sequence[SimulatedEvent]) -> int:
    """A chooser that reverses the default order wherever that makes no event late."""
    for index, event in reversed(list(enumerate(options))):
        is_early = type(event) is Firing and event.delay > 0
        if not (is_early or event.is_variant or is_cancellation(event)):
            return index
    return 0


class _Experiments:
    """Reruns a failing run with its events in other orders.

    Attributes:
        order: The events of the failing run. Some have waited until it was too late for them, like
            the reply to an ask that has timed out.
    """

    def __init__(
        self,
        failing: SimulatedRun[Any],
        repeat: Callable[[Chooser], SimulatedRun[Any]],
        reorder: Callable[[Chooser], SimulatedRun[Any]],
    ) -> None:
        self._failing = failing
        self._reorder = reorder
        self._names: dict[Hashable, int] = {}
        original = _Following(self._names, ScriptChooser(failing.recorded.script, "places"))
        repeat(original)
        missed = [event for event in original.pending.values() if not event.is_optional]
        self.order: list[TimedEvent] = sorted([*original.happened, *missed], key=attrgetter("step"))

    def punctual_orders(self) -> Iterator[list[TimedEvent]]:
        """Yield orders in which no event is late, and which may pass."""
        if self._failing.recorded.has_delayed:
            yield sorted(self.order, key=_DUE)
        for chooser in (default, _last_on_time):
            model = self._run(_Following(self._names, chooser))
            if not has_passed(model.run):
                continue
            places: dict[TimedEvent, int] = {}
            for event in self.order:
                # An event that the model lacks stays with its cause.
                after_cause = places[event.cause] if event.cause else len(model.places)
                places[event] = model.places.get(event.name, after_cause)
            yield sorted(sorted(self.order, key=places.__getitem__), key=_DUE)

    def swap_towards(self, punctual: Sequence[TimedEvent]) -> Swap[TimedEvent, _Rerun] | None:
        """Find the swap that ends the failure, on the way from `order` to *punctual*."""
        order = self.order
        place_of = {event: place for place, event in enumerate(punctual)}.__getitem__

        def punctual_after(count: int) -> _Rerun:
            return self._run_in_order([*order[:count], *sorted(order[count:], key=place_of)], count)

        def is_too_late(count: int) -> bool:
            return not has_passed(punctual_after(count).run)

        repeated = bisect_left(range(len(order)), x=True, key=is_too_late)
        if repeated == 0:
            return None
        overtaker = order[repeated - 1]
        rest = sorted(order[repeated:], key=place_of)
        overtaken = bisect_left(rest, place_of(overtaker), key=place_of)
        swap = deciding_swap(
            [*order[:repeated], *rest[:overtaken]],
            [overtaker],
            punctual_after(repeated),
            lambda start: self._run_in_order([*start, *rest[overtaken:]], repeated),
            lambda each: has_passed(each.run),
        )
        if swap is None or not same_failure(swap.failing.run, self._failing):
            return None
        is_reversed = overtaker.has_happened and swap.passing.has_order(swap.later, overtaker)
        return swap if is_reversed else None

    def _run_in_order(self, planned: Sequence[TimedEvent], repeated: int) -> _Rerun:
        """Run the events as *planned*. The first *repeated* of `order` may make others late."""
        return self._run(_Reordering(self._names, planned, self.order[:repeated]))

    def _run(self, chooser: _Timeline) -> _Rerun:
        gc.collect(0)  # the caller has disabled automatic garbage collection
        run = self._reorder(chooser)
        return _Rerun(run, {event.name: event.step for event in chooser.happened})


def _overtaking(swap: Swap[TimedEvent, _Rerun], order: Sequence[TimedEvent]) -> Overtaking:
    early_side = _with_effects(swap.earlier, order, lambda each: each.cause)
    # A workflow that sleeps after the late event is still behind when it continues.
    late_side = _with_effects(swap.later, order, lambda each: each.creator)
    messages = [
        EventPair(early, late)
        for early, late in product(_first_messages(early_side), _first_messages(late_side))
        if early.record.target == late.record.target
        and early.step < late.step
        and swap.failing.has_order(early, late)
        and swap.passing.has_order(late, early)
    ]
    parties = {path for each in late_side for path in (each.record.source, each.record.target)}
    is_related = bool(messages) or swap.earlier.record.source in parties
    return Overtaking(
        pair=EventPair(swap.earlier, swap.later),
        messages=messages,
        slowest=max(swap.later.with_causes(), key=attrgetter("own_lateness")),
        is_avoided=swap.earlier.name not in swap.passing.places,
        may_be_any_timer=swap.earlier.moves_clock and not is_related,
        passing=swap.passing.run,
    )


def _with_effects(
    first: TimedEvent,
    order: Sequence[TimedEvent],
    origin_of: Callable[[TimedEvent], TimedEvent | None],
) -> list[TimedEvent]:
    found = {first: None}
    for event in order:
        if origin_of(event) in found:
            found[event] = None
    return list(found)


def _first_messages(events: Sequence[TimedEvent]) -> list[TimedEvent]:
    arrived = (each for each in events if each.has_happened and each.record.kind in {"ask", "tell"})
    return list(islice(arrived, _MAX_COMPARED))
