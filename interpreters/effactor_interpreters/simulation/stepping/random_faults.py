"""`Swarm`: which faults a random run has, and at which moments.

`faults.offers` *offers* faults between a run's steps and within them. If the run took each offer
with the same probability, it would spend its small budget while the test starts: three of four
faults fell into the first tenth of a test that way. And a kind that is offered early and often
would crowd out the others. So the first run of a search counts its offers, and most later runs plan
their faults before they begin. A plan draws the kind of each fault first, all kinds alike, and then
one of three placements:

* *Anywhere.* The fault takes an offer that is drawn from the whole length of the first run. An
  offer weighs less if its circumstances are frequent, because most heartbeats are like all the
  others. It also weighs less the longer the run has waited to settle: a cluster that sets ever new
  timeouts is idle for 100 rounds then, which was six sevenths of one test. We add up the weights as
  the run goes, so the plan also fits another order of events.
* *In the stall,* soon after the strategy has begun to hold back its slow sender. Some bugs need a
  fault and a close race together, and two independent draws seldom meet.
* *Soon after the previous fault,* while the system recovers from that.

The other runs have no fault, or take offers at a fixed rate. The rate reaches the faults that the
first run was not offered, and it is all that a single run of `simulate` can use. A kind without any
limit always uses the rate, because it cannot be used up early. Such a run draws its rate, and which
kinds it may have: Groce, Zhang, Eide, Chen, Regehr, "Swarm Testing", ISSTA 2012.

Rejected: drawing a virtual time. Many steps happen at one instant, and a test without timers has no
other. `benchmarks/tuning-the-search.md` has the measurements.

Invariants:

* Faults have their own random generator, so a run has the order of a run without faults until its
  first fault.
* A token records the faults that happened, so a replay needs neither the plan nor the first run.
"""

import random
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Sequence
from math import ceil, sqrt
from operator import attrgetter
from typing import Final, NamedTuple, Protocol, cast

from effactor.faults._budget import Faults
from effactor.faults._fault import Recorded
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Chooser, event_label, without_digits
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.events.packets import packet_of
from effactor_interpreters.simulation.faults.events import FaultEvent
from effactor_interpreters.simulation.stepping.simulated_world import running_world

_FAULT_FREE_SHARE: Final = 0.125
"""The share of the runs that get no faults at all."""

_PLANNED_SHARE: Final = 0.85
"""The share of the other runs that plan their faults."""

_IN_STALL_SHARE: Final = 0.5
"""The share of the plans that put a fault into the stall, if the run has a slow sender."""

_FOLLOWING_SHARE: Final = 0.5
"""The share of a plan's further faults that come soon after the previous fault."""

_HIGHEST_RATE: Final = 0.5
"""The highest probability of a fault at any one moment."""

_RANGE_OF_RATES: Final = 2.5
"""How many powers of ten the rate of a run may lie below `_HIGHEST_RATE`."""

_RANGE_OF_SOON: Final = 1.0
"""The same for a fault that must come soon. It waits for 2 to 20 moments on average."""

_FADING_ROUNDS: Final = 10
"""After this many rounds of waiting to settle, an offer has a quarter of its weight."""

_KEPT_KINDS_SHARE: Final = 0.5
"""The probability that a run with a fixed rate may have a given kind of fault."""


class _Circumstances(NamedTuple):
    """What similar offers have in common.

    It names no actor, because another node may be the leader in the next run.

    Attributes:
        what: The label of the event that the fault would disturb, or the call that it would hit.
        is_incoming: Whether that event would happen to the target of the fault.
    """

    kind: Recorded
    what: str
    is_incoming: bool = False

    @staticmethod
    def of(offer: FaultEvent, events: Sequence[SimulatedEvent]) -> _Circumstances:
        """Describe *offer*. *events* are those that could happen instead."""
        kind = offer.fault_kind
        target = offer.target
        if offer.place != "step":
            return _Circumstances(kind, without_digits(target))
        involved = (each for each in events if target in {each.source, each.target})
        event = offer.about or next(involved, events[0])
        packet = packet_of(event)
        what = event_label(event) if packet is None else packet.topic
        return _Circumstances(kind, what, event.target == target)


def _weight(count: float) -> float:
    """Return the weight of one among *count* similar offers.

    With the root, a hundred heartbeats together get ten times as many faults as one unique message.
    """
    return 1 / sqrt(max(1, count))


def _fading() -> float:
    """Return the factor on the weights of the offers at this moment of the run."""
    rounds = running_world().rounds
    age = 1 + rounds.passed / _FADING_ROUNDS if rounds.is_ending else 1
    return 1 / (age * age)


def split_offers(
    options: Sequence[SimulatedEvent],
) -> tuple[Sequence[SimulatedEvent], list[FaultEvent]]:
    """Separate the events from the offers of faults, which follow them in *options*."""
    if not options[-1].is_fault:
        return options, []
    first = bisect_left(options, True, key=attrgetter("is_fault"))  # noqa: FBT003
    return options[:first], cast("list[FaultEvent]", options[first:])


class FirstOffers:
    """The faults that the first run of a search was offered.

    Attributes:
        counts: The number of offers in each of the circumstances. A faded offer counts less than 1.
    """

    def __init__(self) -> None:
        self.counts: dict[_Circumstances, float] = {}

    def add(self, circumstances: _Circumstances) -> None:
        self.counts[circumstances] = self.counts.get(circumstances, 0) + _fading()

    def lengths(self) -> dict[Recorded, float]:
        """Return the total weight of each kind's offers."""
        lengths: dict[Recorded, float] = {}
        for circumstances, count in self.counts.items():
            kind = circumstances.kind
            lengths[kind] = lengths.get(kind, 0) + count * _weight(count)
        return lengths


class CountingOffers:
    """A chooser that adds the offers of its run to *first*, and leaves all choices to *chooser*."""

    def __init__(self, chooser: Chooser, first: FirstOffers) -> None:
        self._chooser = chooser
        self._first = first
        self.sees_all: bool = getattr(chooser, "sees_all", False)

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        events, offers = split_offers(options)
        for offer in offers:
            self._first.add(_Circumstances.of(offer, events))
        return self._chooser(position, options)


def one_of[Item](items: Sequence[Item], uniform: Callable[[], float]) -> Item:
    # Avoid `choice`, because only `random()` gives the same results in every Python version.
    return items[int(uniform() * len(items))]


class _Placement(Protocol):
    """Decides when one fault happens, or a series of them."""

    def pick(
        self, offers: Sequence[FaultEvent], events: Sequence[SimulatedEvent]
    ) -> FaultEvent | None:
        """Return the offer to take at this moment, or None."""
        ...


class _Anywhere:
    """Takes the offer of *kind* with which their total weight in this run exceeds *distance*."""

    def __init__(self, kind: Recorded, distance: float, first: FirstOffers) -> None:
        self._kind = kind
        self._distance = distance
        self._usual = first.counts
        self._seen: dict[_Circumstances, float] = defaultdict(float)

    def pick(
        self, offers: Sequence[FaultEvent], events: Sequence[SimulatedEvent]
    ) -> FaultEvent | None:
        for offer in offers:
            if offer.fault_kind != self._kind:
                continue
            circumstances = _Circumstances.of(offer, events)
            fading = _fading()
            self._seen[circumstances] += fading
            # What the first run has not seen can be frequent too, such as retries after a fault.
            count = max(self._usual.get(circumstances, 0), self._seen[circumstances])
            self._distance -= fading * _weight(count)
            if self._distance < 0:
                return offer
        return None


class _AtRate:
    """Takes an offer of *kinds* with the probability *rate* at each moment after *has_begun*."""

    def __init__(
        self,
        kinds: Sequence[Recorded],
        rate: float,
        uniform: Callable[[], float],
        has_begun: Callable[[], bool] = lambda: True,
    ) -> None:
        self._kinds = kinds
        self._rate = rate
        self._uniform = uniform
        self._has_begun = has_begun

    def pick(
        self,
        offers: Sequence[FaultEvent],
        events: Sequence[SimulatedEvent],
    ) -> FaultEvent | None:
        if not self._has_begun() or self._uniform() >= self._rate:
            return None
        offered: dict[Recorded, None] = {offer.fault_kind: None for offer in offers}
        kinds: list[Recorded] = [kind for kind in offered if kind in self._kinds]
        if not kinds:
            return None
        # Choose the kind first. Otherwise the many possible partitions would crowd out the others.
        kind = one_of(kinds, self._uniform)
        return one_of([offer for offer in offers if offer.fault_kind == kind], self._uniform)


class Swarm:
    """Chooses faults at random, and leaves the order of events to another chooser.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
        conditions: They must allow at least one kind of fault.
        first: It is empty if this run is the first.
    """

    def __init__(
        self, chooser: Chooser, seed: str, conditions: Conditions, first: FirstOffers
    ) -> None:
        self.uniform: Callable[[], float] = random.Random(seed).random
        self.sees_all: bool = getattr(chooser, "sees_all", False)
        self._chooser = chooser
        self._first = first
        self._positions = 0
        self._planned: list[_Placement] = []  # each is removed when its fault has happened
        self._repeating: _Placement | None = None
        faults = conditions.faults
        assert faults is not None
        kinds: list[Recorded] = list(conditions.chosen)
        is_fault_free = self.uniform() < _FAULT_FREE_SHARE
        if is_fault_free:
            return
        if first.counts and self.uniform() < _PLANNED_SHARE:
            self._plan(faults)
        if self._planned:
            kinds = [kind for kind in kinds if _limit(faults, kind) is None]
        self._repeating = self._at_random_rate(kinds)

    def _at_random_rate(self, kinds: Sequence[Recorded]) -> _Placement:
        # On a log scale, some runs have rare faults and others frequent faults. Squaring the random
        # number favors frequent faults.
        rate = _HIGHEST_RATE * 10 ** (-_RANGE_OF_RATES * self.uniform() ** 2)
        # If no kind is kept, keep them all, because we already have enough runs without faults.
        kept: list[Recorded] = [kind for kind in kinds if self.uniform() < _KEPT_KINDS_SHARE]
        return _AtRate(kept or kinds, rate, self.uniform)

    def _plan(self, faults: Faults) -> None:
        lengths = self._first.lengths()
        for kind in self._draw_kinds(faults, list(lengths)):
            has_begun = self._draw_trigger()
            if has_begun is None:
                self._planned.append(_Anywhere(kind, self.uniform() * lengths[kind], self._first))
            else:
                rate = _HIGHEST_RATE * 10 ** (-_RANGE_OF_SOON * self.uniform())
                self._planned.append(_AtRate([kind], rate, self.uniform, has_begun))

    def _draw_kinds(self, faults: Faults, offered: Sequence[Recorded]) -> list[Recorded]:
        """Draw the kind of each planned fault, within the limits of *faults*."""
        left: dict[Recorded, int] = {kind: _limit(faults, kind) or 0 for kind in offered}
        most = min(sum(left.values()), ceil(sum(self._first.counts.values())))
        if faults.budget is not None:
            most = min(most, faults.budget)
        # Most plans use most of the budget. Some use less, because a fault can hide another's harm.
        count = ceil(most * sqrt(self.uniform()))
        kinds: list[Recorded] = []
        for _ in range(count):
            possible: list[Recorded] = [kind for kind in offered if left[kind]]
            kinds.append(one_of(possible, self.uniform))
            left[kinds[-1]] -= 1
        return kinds

    def _draw_trigger(self) -> Callable[[], bool] | None:
        """Return what the next fault of the plan waits for, or None if it may fall anywhere."""
        if self._planned:
            previous = self._planned[-1]
            if self.uniform() < _FOLLOWING_SHARE:
                return lambda: previous not in self._planned
        elif hasattr(self._chooser, "has_stalled") and self.uniform() < _IN_STALL_SHARE:
            return lambda: getattr(self._chooser, "has_stalled", False)
        return None

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Return the index of an event or a fault. The faults are at the end of *options*."""
        events, offers = split_offers(options)
        fault = self.fault(offers, events) if offers else None
        if fault is not None:
            return len(events) + fault
        if len(events) == 1 and not self.sees_all:
            return 0
        # The wrapped chooser knows nothing about faults. So the position that we pass to it counts
        # only the choices between ordinary events, as in a run without faults.
        position = self._positions
        self._positions += len(events) > 1
        return self._chooser(position, events)

    def fault(
        self, offers: Sequence[FaultEvent], events: Sequence[SimulatedEvent] = ()
    ) -> int | None:
        """Return an index into *offers*, or (usually) None for no fault.

        Args:
            events: What could happen instead. Within a step, there is nothing.
        """
        for placement in self._planned:
            if offer := placement.pick(offers, events):
                self._planned.remove(placement)
                return offers.index(offer)
        if self._repeating is not None and (offer := self._repeating.pick(offers, events)):
            return offers.index(offer)
        return None


def _limit(faults: Faults, kind: Recorded) -> int | None:
    """Return how many faults of *kind* a run may have, or None if there is no limit."""
    own = next((most for each, most in faults._most.items() if each == kind), None)
    return faults.budget if own is None else own


def with_random_faults(
    chooser: Chooser, conditions: Conditions, seed: str, first: FirstOffers | None = None
) -> Chooser:
    """Wrap a random *chooser*, so that it also injects random faults if any are allowed."""
    if conditions.is_fault_free or not conditions.may_fail:
        return chooser
    return Swarm(chooser, f"{seed}:faults", conditions, first or FirstOffers())
