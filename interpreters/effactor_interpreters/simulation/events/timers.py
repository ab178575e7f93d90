"""Virtual timers, in the order of their deadlines.

A sleep of asyncio stands for work outside, whose exact duration is unknown. So sleeps that would
end close together may end in any order, and a timeout may end before them.
"""

from __future__ import annotations

import heapq
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable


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


class VirtualTimer:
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
    """

    __slots__ = (
        *("callback", "cancelled", "key", "latest", "seq", "source", "step", "what", "when"),
    )

    def __init__(
        self,
        when: int,
        seq: int,
        key: tuple[Any, ...],
        step: int,
        what: str,
        source: str,
        callback: Callable[[], object],
        slack: int = 0,
    ) -> None:
        self.when: int = when
        self.latest: int = when + slack
        self.seq: int = seq
        self.key: tuple[Any, ...] = key
        self.step: int = step
        self.what: str = what
        self.source: str = source
        self.callback: Callable[[], object] = callback
        self.cancelled: bool = False

    @property
    def recurs(self) -> bool:
        """Whether it belongs to something that sets it again whenever it fires."""
        return bool(getattr(getattr(self.callback, "__self__", None), "recurs", False))

    def cancel(self) -> None:
        """Make sure that it never fires."""
        self.cancelled = True

    @property
    def is_sleep(self) -> bool:
        """Whether it stands for work outside."""
        return self.latest > self.when

    def is_before(self, other: VirtualTimer, *, beats: bool) -> bool:
        """Tell whether it has to fire, or be cancelled, before another may fire."""
        if other.is_sleep:
            return self.latest < other.when
        return self.when < other.when and not (beats and self.is_sleep)

    def __lt__(self, other: VirtualTimer) -> bool:
        return (self.when, self.seq) < (other.when, other.seq)


class Timers:
    """All timers that are set.

    Attributes:
        heap: They, the next one first, and some that were cancelled.
    """

    def __init__(self) -> None:
        self.heap: list[VirtualTimer] = []

    def add(self, timer: VirtualTimer) -> None:
        """Set *timer*."""
        heapq.heappush(self.heap, timer)

    def due(self, *, beats: bool = False) -> list[VirtualTimer]:
        """List the timers that may be next, those with the earliest deadline first."""
        heap = self.heap
        while heap and heap[0].cancelled:
            heapq.heappop(heap)
        if not heap:
            return []
        first = heap[0]
        # Any other that may be next is behind one of the first one's children in the heap.
        if not (beats and first.is_sleep) and all(c.when > first.latest for c in heap[1:3]):
            return [first]
        return _next_of(sorted(t for t in heap if not t.cancelled), beats=beats)

    def due_except(
        self, stopped: Callable[[VirtualTimer], bool], *, beats: bool
    ) -> list[VirtualTimer]:
        """List the same among those that are not stopped."""
        live = sorted(t for t in self.heap if not t.cancelled and not stopped(t))
        return _next_of(live, beats=beats)

    def pending(self) -> list[VirtualTimer]:
        """List all that are set, in no order that means anything."""
        return [timer for timer in self.heap if not timer.cancelled]

    def move(self, moved: Iterable[tuple[VirtualTimer, int]]) -> None:
        """Give timers new deadlines."""
        for timer, when in moved:
            timer.latest += when - timer.when
            timer.when = when
        heapq.heapify(self.heap)


def _next_of(timers: list[VirtualTimer], *, beats: bool) -> list[VirtualTimer]:
    """Find the timers that may be next among all that are set, in the order of their deadlines."""
    found: list[VirtualTimer] = []
    for timer in timers:
        if not any(before.is_before(timer, beats=beats) for before in found):
            found.append(timer)
        elif not timer.is_sleep:
            break  # neither a later timeout nor a later sleep may come before this one
    return found
