"""Virtual timers, in the order of their deadlines.

A sleep of asyncio stands for work outside, whose exact duration is unknown. So sleeps that would
end close together may end in any order (the jitter), and within `max_delay` any timer may end
before them. All other timers are on time. So is a pause, a sleep in the test function itself,
beyond the jitter: it waits for work, and would be a false alarm if it ended before that.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from effactor_interpreters.runtime.state.system import System


TIMEOUT: Final = "a timer of asyncio"
"""What a timer is for that is neither a sleep nor effactor's own."""

_VERBS: Final = {
    "sleep": ("ends", "ended"),
    "timeout": ("expires", "expired"),
    "time limit": ("expires", "expired"),
}
"""What a timer does at its time, by the first words on it, in both tenses."""

_FIRES: Final = ("fires", "fired")
"""The same for all others."""

SOON: Final = 10_000_000
"""Nanoseconds within which sleeps may end in any order, and a timer may come before a task that is
ready: a busy event loop is as late as that."""


def ending(what: str, source: str = "", *, past: bool = False) -> str:
    """Say that the time of a timer is over.

    Args:
        source: Who set the timer; empty to leave that out.
    """
    verbs = next((verbs for kind, verbs in _VERBS.items() if what.startswith(kind)), _FIRES)
    article = "" if what.startswith("a ") or not source else "the "
    place = f" in {source}" if source else ""
    return f"{article}{what}{place} {verbs[past]}"


@dataclass(slots=True, eq=False, repr=False)
class SimulatedTimer:
    """A timer of the simulated world.

    Attributes:
        when: Deadline, in nanoseconds of virtual time.
        latest: The same; for a sleep, until when others that were to end later may end first.
        what: What it is for, in words.
        source: Path of the actor or program that set it.
        callback: Called when it fires.
        cancelled: Whether it must not fire any more.
        step: The step in which it was set.
        seq: Its place among timers of the same deadline.
        key: Its identity, see `Event`.
        lasts: For how many nanoseconds it was set.
        is_work: Whether it is a sleep that may be late.
        is_pause: Whether it is a sleep in the test function.
        late_until: The step up to which it comes last, because it was overtaken.
        system: In whose process it was set; see `Replicas`.
    """

    when: int
    latest: int
    seq: int
    key: tuple[Any, ...]
    step: int
    what: str
    source: str
    callback: Callable[[], object]
    lasts: int = 0
    is_work: bool = False
    is_pause: bool = False
    late_until: int = 0
    cancelled: bool = False
    system: System | None = None

    @property
    def recurs(self) -> bool:
        """Whether it belongs to something that sets it again whenever it fires."""
        return bool(getattr(getattr(self.callback, "__self__", None), "recurs", False))

    def cancel(self) -> None:
        """Make sure that it never fires."""
        self.cancelled = True

    def is_before(self, other: SimulatedTimer, *, beats: bool, exact: bool = False) -> bool:
        """Tell whether it has to fire, or be cancelled, before another may fire.

        Args:
            beats: Whether sleeps may be late.
            exact: Whether timers with equal deadlines fire in the order in which they were set.
        """
        if self.is_work and beats and not other.is_pause:
            return False
        if exact and (self.latest == self.when or not other.is_work):
            return self < other
        return (self.latest if other.latest > other.when else self.when) < other.when

    def __lt__(self, other: SimulatedTimer) -> bool:
        return self.when < other.when or (self.when == other.when and self.seq < other.seq)


class SimulatedTimers:
    """All timers that are set.

    Attributes:
        heap: They, the next one first, and some that were cancelled.
        recent: The timers for `TimerReach`, which removes cancelled ones and sleeps that may be
            late.
    """

    def __init__(self, *, exact: bool) -> None:
        self.heap: list[SimulatedTimer] = []
        self.recent: list[SimulatedTimer] = []
        self._exact = exact

    def add(self, timer: SimulatedTimer) -> None:
        """Set *timer*."""
        heapq.heappush(self.heap, timer)
        self.recent.append(timer)

    def due(self, paused: Collection[str] = (), *, beats: bool = False) -> list[SimulatedTimer]:
        """List the timers that may be next, the earliest first; none of an actor that is paused."""
        heap = self.heap
        while heap and heap[0].cancelled:
            heapq.heappop(heap)
        if not heap:
            return []
        first = heap[0]
        # Any other that may be next is behind one of the first one's children in the heap.
        may_lose = paused or (beats and first.is_work)
        if not may_lose and all(child.when > first.latest for child in heap[1:3]):
            return [first]
        timers = sorted(t for t in heap if not t.cancelled and t.source not in paused)
        return self._next_of(timers, beats=beats)

    def pending(self) -> list[SimulatedTimer]:
        """List all that are set, in no order that means anything."""
        return [timer for timer in self.heap if not timer.cancelled]

    def move(self, moved: Iterable[tuple[SimulatedTimer, int]]) -> None:
        """Give timers new deadlines."""
        for timer, when in moved:
            timer.latest += when - timer.when
            timer.when = when
        heapq.heapify(self.heap)

    def _next_of(self, timers: list[SimulatedTimer], *, beats: bool) -> list[SimulatedTimer]:
        """Find those that may be next among timers in the order of their deadlines."""
        found: list[SimulatedTimer] = []
        on_time: list[SimulatedTimer] = []
        for timer in timers:
            earlier = on_time if beats and not timer.is_pause else found
            if earlier and any(
                each.is_before(timer, beats=beats, exact=self._exact) for each in earlier
            ):
                break  # no later one may come before this one, either
            found.append(timer)
            if not timer.is_work:
                on_time.append(timer)
        return found


class TimerReach:
    """Finds out which `max_delay` would let each timer fire.

    Whenever something happens that could have been late, all of the time until a timer's deadline
    is what that timer needs.

    Attributes:
        needed: The least delay in all that each timer has needed, in nanoseconds.
    """

    def __init__(self, timers: SimulatedTimers) -> None:
        self.needed: dict[SimulatedTimer, int] = {}
        self._timers = timers
        self._noted = -1, 0

    def note(self, on_time: int) -> None:
        """Learn that something happens that could be late; *on_time* is now without all delays."""
        recent = self._timers.recent
        if self._noted == (on_time, len(recent)):
            return
        recent[:] = [timer for timer in recent if not (timer.cancelled or timer.is_work)]
        self._noted = on_time, len(recent)
        for timer in sorted(recent, key=attrgetter("when")) if recent else ():
            if timer.is_pause:
                break  # nothing is late beyond it
            self.needed[timer] = timer.when - on_time
