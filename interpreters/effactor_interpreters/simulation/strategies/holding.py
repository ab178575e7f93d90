"""`HoldingBack`, a member of the portfolio: one request or task waits while all others continue.

That is the commonest cause of a stale cache: the reader is slow, and all steps of a writer overtake
it. Strategies that draw each choice seldom let one event wait for so long. Their runs also differ
from the default order everywhere, so they take long to shrink.

The reader may have to get ahead of the writer first. So as soon as two events compete, one of them
is held back. After some number of other events it *hands over*: it is released, and the event that
would be next waits instead. When nothing else can happen, the held event does, and all begins anew.
So neither the choices of a test's setup nor the length of the writer make the right event harder to
hit.

Invariant: holding back causes no livelock. Others may be busy only because they wait for the held
event. So if they do not come to an end, the rest of the run has the default order.

Rejected:

* Drawing the places from all choices of a run: most of them are in the setup.
* Handing over at random: some numbers then come twice, and the right one never.
"""

from __future__ import annotations

import math
import random
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor_interpreters.simulation.events.wake_ups import LATE, WakeUp
from effactor_interpreters.simulation.strategies.sampling import Sampling

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor_interpreters.simulation.choices.script import Chooser
    from effactor_interpreters.simulation.events.events import Key, SimulatedEvent

_FIRST_SPAN: Final = 48
"""In the first runs, fewer events than this pass before the handover: some 16 round trips."""

_GOLDEN_RATIO: Final = (math.sqrt(5) - 1) / 2
"""Any number of its multiples lie evenly between 0 and 1, if the whole part is left out."""

_LONGEST: Final = 3 * LATE
"""For so many steps an event is held back at most, so that it does not starve."""

_SPINNING: Final = 10
"""So many callbacks in a row release the held event: anyio repeats one until a task ends."""


class Holding:
    """Chooses the first option, except for one event that is held back.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
        rank: Which of the competing events is held back first; it counts around them.
        handover: How many other events pass before that one hands over.
    """

    draws: bool = True
    sees_all: bool = True  # a held event happens when it is the only option

    def __init__(self, seed: str, rank: int, handover: int) -> None:
        self.uniform: Callable[[], float] = random.Random(seed).random  # schedules are no secrets
        self._rank = rank
        self._handover = handover
        self._held: Key | None = None
        self._steps_left = 0
        self._passed = 0
        self._callbacks = 0
        self._has_starved = False

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Take the first option that is not held back."""
        self._steps_left -= 1
        if self._held is not None and self._steps_left < 0:
            self._has_starved = True
        if self._has_starved:
            return 0
        events = [event for event in options if not event.is_another_way]
        first = self._first_free(events)
        is_callback = type(first) is WakeUp and first.is_callback
        self._callbacks = self._callbacks + 1 if is_callback else 0
        if first is None or self._callbacks > _SPINNING:
            released = next((event for event in events if event.key == self._held), events[0])
            self._held = None
            return options.index(released)
        if len(events) == 1 or not _can_wait(first):
            return options.index(first)
        if self._held is None:
            self._passed = 0
            competing = [event for event in events if _can_wait(event)]
            if len(competing) > 1:
                self._hold(competing[self._rank % len(competing)])
        else:
            if self._passed == self._handover:
                self._hold(first)
            self._passed += 1
        # Asked again, because `first` may have been held back just now.
        return options.index(self._first_free(events) or first)

    def _first_free(self, events: list[SimulatedEvent]) -> SimulatedEvent | None:
        return next((event for event in events if event.key != self._held), None)

    def _hold(self, event: SimulatedEvent) -> None:
        self._held = event.key
        self._steps_left = _LONGEST


def _can_wait(event: SimulatedEvent) -> bool:
    return type(event) is not WakeUp or event.can_wait


class HoldingBack(Sampling):
    """Holds back one request or task at a time."""

    @override
    def sample(self, number: int) -> Chooser:
        """Make the schedule of the *number*-th run, counted from 1."""
        offset = random.Random(f"{self._seed}:holding").random()  # schedules are no secrets
        # Two runs in a row have the same handover, and hold back different events first.
        part = (offset + number // 2 * _GOLDEN_RATIO) % 1
        handover = int(part * max(_FIRST_SPAN, number // 2))
        return Holding(f"{self._seed}:{number}:holding", number, handover)
