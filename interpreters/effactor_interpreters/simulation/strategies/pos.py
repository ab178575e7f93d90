"""The strategy `pos`, partial order sampling.

Yuan, Yang, Gu, "Partial Order Aware Concurrency Sampling", CAV 2018. Every event has a priority,
drawn when it is first seen. The possible event with the highest priority happens. The events that
it raced with then get new priorities, so that each order of racing events is about as likely as any
other, however long the run is.

Events race if they happen to the same actor or program, and a timer races with the timeouts that
could have come instead. We don't know what state a test's tasks, packets and sleeps share, so they
keep their priorities. One of them then waits for n others with a probability of 1 / (n + 1). If all
of them drew again after each step, that would be 1 / 2**n.
"""

import random
from collections.abc import Callable, Sequence
from itertools import takewhile
from math import inf
from operator import attrgetter
from typing import Final, override

from effactor_interpreters.simulation.choices.ranking import FEW_OPTIONS, KEPT_KINDS, RankedOptions
from effactor_interpreters.simulation.choices.script import (
    Chooser,
)
from effactor_interpreters.simulation.events.events import (
    SCENARIO,
    Arrival,
    Firing,
    SimulatedEvent,
    TakingFromInbox,
)
from effactor_interpreters.simulation.strategies.sampling import Sampling

REDRAW_AFTER_CHOICES: Final = 500
"""All priorities are redrawn after this many choices, so that no event starves."""

REDRAW_AFTER_EARLY_TIMERS: Final = 20
"""All priorities are redrawn after this many timers have fired ahead of other events."""


class Priorities:
    """A chooser that gives events random priorities, and redraws them for racing events.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
    """

    draws: bool = True

    def __init__(self, seed: str) -> None:
        self.uniform: Callable[[], float] = random.Random(seed).random
        self._drawn: dict[object, float] = {}
        self._early = 0
        self._ranked = RankedOptions[float]()
        self._ranked_by_target: dict[str, set[SimulatedEvent]] = {}

    def __call__(self, position: int, options: Sequence[SimulatedEvent]) -> int:
        """Choose the event with the highest priority."""
        drawn = self._drawn
        draw = self.uniform
        if (
            position % REDRAW_AFTER_CHOICES == REDRAW_AFTER_CHOICES - 1
            or self._early == REDRAW_AFTER_EARLY_TIMERS
        ):
            # Redraw all priorities. Otherwise a repeating timer could starve a low-priority event.
            drawn.clear()
            self._ranked.clear()
            self._early = 0
        unranked = self._ranked.unranked(options)
        lasting = self._lasting(unranked) if len(options) > FEW_OPTIONS else ()
        _, best = self._ranked.lowest(options, unranked, self._ranks_of(unranked))
        chosen = options[best]
        for event in lasting:
            self._ranked.keep(event, inf if event.is_variant else -drawn[event.key])
            self._ranked_by_target.setdefault(event.target, set()).add(event)
        del drawn[chosen.key]
        self._ranked.forget(chosen)
        if type(chosen) is Arrival:
            # The chosen event is a packet's arrival. Pick one of its variants at random, such as
            # the whole packet or only a part.
            ways = [way for way in chosen.ways if way is chosen or way in options]
            return options.index(ways[int(draw() * len(ways))]) if len(ways) > 1 else best
        if type(chosen) is TakingFromInbox and chosen.cell.own_router is not None:
            best = self._any_worker(best, options)
        if type(chosen) is Firing:
            self._early += chosen.is_early
            for event in unranked:
                if type(event) is Firing and not event.timer.is_work:
                    drawn.pop(event.key, None)
        if chosen.target != SCENARIO:
            self._forget_racers(chosen, options, unranked)
        return best

    def _lasting(self, events: Sequence[SimulatedEvent]) -> list[SimulatedEvent]:
        """Return the events whose ranks are worth keeping: they have lasted, or will last."""
        drawn = self._drawn
        return [e for e in events if type(e) in KEPT_KINDS and (e.key in drawn or e.is_variant)]

    def _ranks_of(self, events: Sequence[SimulatedEvent]) -> list[float]:
        drawn = self._drawn
        for event in events:
            # Skip an event's variants, such as the arrival of half a packet. If each variant drew
            # its own priority, a packet would have several chances to win, and would hardly ever
            # be delayed.
            if event.key not in drawn and not event.is_variant:
                drawn[event.key] = self.uniform()
        return [-drawn[event.key] if event.key in drawn else inf for event in events]

    def _forget_racers(
        self,
        chosen: SimulatedEvent,
        options: Sequence[SimulatedEvent],
        unranked: Sequence[SimulatedEvent],
    ) -> None:
        """Have the other options for the same actor draw again: they raced with *chosen*."""
        target = chosen.target
        for event in unranked:
            if event.target == target:
                self._drawn.pop(event.key, None)
        ranked = self._ranked_by_target.get(target)
        if ranked is None:
            return
        ranked.discard(chosen)
        for event in ranked.intersection(options) if ranked else ():
            ranked.remove(event)
            self._drawn.pop(event.key, None)
            self._ranked.forget(event)

    def _any_worker(self, first: int, options: Sequence[SimulatedEvent]) -> int:
        """Choose at random which worker of a pool takes a message, and return that option's index.

        *options* has one entry for each worker. These entries are consecutive, and start at index
        *first*.
        """
        ways = 1 + sum(1 for _ in takewhile(attrgetter("is_variant"), options[first + 1 :]))
        return first + int(self.uniform() * ways) if ways > 1 else first


class PartialOrderSampling(Sampling):
    """The strategy `pos`."""

    @override
    def sample(self, number: int) -> Chooser:
        return Priorities(f"{self._seed}:{number}:pos")
