"""`Disrupting`: each run has faults and holds back links, at a rate that it draws.

`Swarm` and `Stalling` plan from the first run, which has no fault, and a run has only one stall. So
they seldom slow down what a fault has caused, such as the second election after a restart. This
strategy plans nothing. Each run draws some kinds of *disruptions* and a rate. A disruption is a
fault, or it holds back messages for some steps while everything else continues.

Invariants:

* A run takes only the options that it is offered, so it stays within its faults and `max_delay`.
* No delay is spent unless messages are held back, and each holding ends.
* A kind of fault that is never offered does not keep the other disruptions waiting.

Rejected: repeating earlier runs up to a rare pair of messages, and disrupting there. That took
twice as much code, and found no further bug.
"""

import random
from collections.abc import Callable, Sequence
from math import log
from operator import attrgetter
from typing import Final, override

from effactor.faults._fault import Kind
from effactor_interpreters.simulation.events.events import SimulatedEvent, is_cancellation
from effactor_interpreters.simulation.events.packets import packet_of
from effactor_interpreters.simulation.faults.actions import is_message
from effactor_interpreters.simulation.faults.events import FaultEvent
from effactor_interpreters.simulation.stepping.random_faults import one_of, split_offers
from effactor_interpreters.simulation.stepping.simulated_world import running_world
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy
from effactor_interpreters.simulation.strategies.timeline import delay_of, is_on_time

_LOWEST_RATE: Final = 2
_HIGHEST_RATE: Final = 30
"""The mean number of disruptions in as many steps as the first run had, drawn on a log scale."""

_SHORTEST_MEAN_WAIT: Final = 4
"""In steps. It lowers the rate in a short test, whose disruptions would otherwise pile up."""

_TAKEN_SHARE: Final = 0.5
"""The probability that a due fault takes an offer. So even unlimited faults let a retry through."""

_MOST_DISRUPTIONS: Final = 100
"""A run with unlimited faults calms down after so many disruptions, so that it can end."""

_KEPT_KINDS_SHARE: Final = 0.6
"""The probability that a run may have a given kind of disruption."""

_LONGEST_HOLDING: Final = 300
"""For how many steps messages are held back at most. The length is drawn on a log scale."""

_ENDS: Final = (attrgetter("source"), attrgetter("target"), attrgetter("source", "target"))
"""We hold back what one actor sends, what one receives, or what one sends to one other."""

_FIRST_DRAW: Final = 1 << 20
"""Gives the programs other random numbers than in the runs of the portfolio's other strategies."""


def _is_in_transit(event: SimulatedEvent) -> bool:
    return is_message(event) or packet_of(event) is not None


class _Disruptor:
    """A chooser that disrupts its run now and then. All events on time are equally likely.

    Args:
        kinds: The kinds of faults that the search may choose.
        steps: About how many steps the run has.
    """

    sees_all: bool = True

    def __init__(self, seed: str, kinds: Sequence[Kind], steps: int) -> None:
        uniform = self._uniform = random.Random(seed).random
        possible: list[Kind | None] = [*kinds, None]  # None stands for holding messages back
        kept: list[Kind | None] = [kind for kind in possible if uniform() < _KEPT_KINDS_SHARE]
        self._kinds: list[Kind | None] = kept or possible
        rate = _LOWEST_RATE * (_HIGHEST_RATE / _LOWEST_RATE) ** uniform()
        self._mean_wait = max(_SHORTEST_MEAN_WAIT, steps / rate)
        # Without a calm beginning, a high rate would always spend the budget while the test starts.
        self._wait = steps * uniform() ** 2
        self._disruptions = 0
        self._due: list[Kind | None] = []  # each waits for a moment at which it is possible
        self._is_held: Callable[[SimulatedEvent], bool] = lambda _: False
        self._steps_left_to_hold = 0

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        events, offers = split_offers(options)
        self._wait -= 1
        while self._wait < 0 and self._disruptions < _MOST_DISRUPTIONS:
            self._disruptions += 1
            self._due.append(self._draw_kind())
            self._wait -= self._mean_wait * log(1 - self._uniform())
        fault = self.fault(offers)
        if fault is not None:
            return len(events) + fault
        if len(events) == 1 and None not in self._due and not self._steps_left_to_hold:
            return 0
        return events.index(self._next_event(events))

    def _draw_kind(self) -> Kind | None:
        budget = running_world().injector_on_demand.budget
        possible: list[Kind | None] = [
            kind for kind in self._kinds if kind is None or budget.allows(kind)
        ]
        return one_of(possible or [None], self._uniform)

    def fault(self, offers: Sequence[FaultEvent]) -> int | None:
        """Return the index of an offer whose kind is due, or None. See `ChoiceLog.fault`."""
        if not (offers and self._due and self._uniform() < _TAKEN_SHARE):
            return None
        for kind in self._due:
            fitting = [index for index, offer in enumerate(offers) if offer.fault_kind == kind]
            if fitting:
                self._due.remove(kind)
                return one_of(fitting, self._uniform)
        return None

    def _next_event(self, events: Sequence[SimulatedEvent]) -> SimulatedEvent:
        on_time = [each for each in events if is_on_time(each) and not is_cancellation(each)]
        if None in self._due and (messages := [*filter(_is_in_transit, on_time)]):
            self._due.remove(None)
            self._hold_back(one_of(messages, self._uniform))
        if self._steps_left_to_hold:
            self._steps_left_to_hold -= 1
            if free := [event for event in on_time if not self._is_held(event)]:
                return one_of(free, self._uniform)
            if timer := min(filter(delay_of, events), key=delay_of, default=None):
                return timer
            self._steps_left_to_hold = 0
        return one_of(on_time or events[:1], self._uniform)

    def _hold_back(self, message: SimulatedEvent) -> None:
        """Begin to hold back *message*, and those with the same sender, receiver, or both."""
        ends_of = one_of(_ENDS, self._uniform)
        held = ends_of(message)
        self._is_held = lambda event: ends_of(event) == held and _is_in_transit(event)
        self._steps_left_to_hold = int((1 + _LONGEST_HOLDING) ** self._uniform())


class Disrupting(Strategy):
    """Disrupts each run at a random rate, and learns nothing from the runs.

    Args:
        kinds: The kinds of faults that the search may choose.
        steps: About how many steps a run has.
    """

    def __init__(self, seed: int, kinds: Sequence[Kind], steps: int) -> None:
        super().__init__(seed)
        self._kinds = kinds
        self._steps = steps
        self._runs = 0

    @override
    def propose(self) -> Proposal:
        self._runs += 1
        chooser = _Disruptor(f"{self._seed}:{self._runs}:disrupting", self._kinds, self._steps)
        return Proposal(chooser, _FIRST_DRAW + self._runs)
