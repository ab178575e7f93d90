"""`Transit`: the packets and messages that are under way, in a run with `latency`.

Each of them gets a time from the seed, and becomes an event only after that time. From then on it
is like any other event: faults can hit it, and `max_delay` can make it late. Once the test has
returned, or `sim.settle()` has stopped the timers, whatever is still under way arrives at once.

Invariants:

* What travels on one line arrives in the order of its sending.
* Each pair of ends has its own random numbers, so a change of the traffic between two nodes leaves
  the latencies between all others alone. Shrinking depends on that.

Rejected:

* A timer for each packet. It would double the steps, and the search would spend its orders and its
  `max_delay` on those timers.
"""

from collections.abc import Callable, Hashable
from heapq import heappop, heappush
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor_interpreters.fibers.synchronous import SECOND

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.conditions import Latency
    from effactor_interpreters.simulation.events.events import Key
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.randomness import Randomness

_MICROSECOND: Final = SECOND // 1_000_000


class _UnderWay(NamedTuple):
    due: int
    number: int
    arrive: Callable[[], object]


@final
class Transit:
    """Holds packets and messages back until their latency has passed.

    Attributes:
        has_latency: Whether the run has a latency. If not, do not call `send`.
        queue: What is under way, as a heap.
        messages: The keys of the events that are under way as messages or replies.
    """

    def __init__(self, latency: Latency | None, clock: VirtualClock, chance: Randomness) -> None:
        self.has_latency: bool = latency is not None
        self.queue: list[_UnderWay] = []
        self.messages: set[Key] = set()
        low, high = latency or (0, 0)
        self._low = round(low * SECOND)
        self._spread = round(high * SECOND) - self._low
        self._clock = clock
        self._chance = chance
        self._numbers = count()
        self._last_due: dict[Hashable, int] = {}

    def send(self, source: str, target: str, line: Hashable, arrive: Callable[[], object]) -> None:
        """Call *arrive* after a latency, and after all that was sent on *line* before.

        *source* and *target* are the paths of the two ends. If they are equal, there is no latency.
        """
        due = self._clock.nanoseconds
        if source != target:
            extra = int(self._chance.of_link(source, target).random() * self._spread)
            due += self._low + extra - extra % _MICROSECOND  # reports show every digit
        due = self._last_due[line] = max(due, self._last_due.get(line, 0))
        heappush(self.queue, _UnderWay(due, next(self._numbers), arrive))

    def is_busy(self, line: Hashable) -> bool:
        """Return whether something may still be under way on *line*."""
        return self._last_due.get(line, -1) >= self._clock.nanoseconds

    def hold_message(self, source: str, target: str, key: Key) -> None:
        """Keep the event *key* of a message or reply in `messages` until its latency has passed."""
        self.messages.add(key)
        self.send(source, target, (source, target), lambda: self.messages.discard(key))

    @property
    def next_due(self) -> int:
        """The virtual time of the next arrival. `queue` must not be empty."""
        return self.queue[0].due

    def arrive_until(self, time: int) -> None:
        """Let all arrive that is due by *time*. This leaves the clock alone."""
        queue = self.queue
        while queue and queue[0].due <= time:
            heappop(queue).arrive()

    def advance(self, limit: int) -> bool:
        """Let time pass until the next arrival, if that is due by *limit*, and say if it was."""
        if not self.queue or self.next_due > limit:
            return False
        self._clock.advance_to(self.next_due)
        self.arrive_until(self._clock.nanoseconds)
        return True
