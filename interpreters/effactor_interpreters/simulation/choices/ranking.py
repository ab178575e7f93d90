"""`RankedOptions`: lets a chooser rank each option once, and not anew before each step."""

from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import compress, count, filterfalse
from typing import Any, Final

from effactor_interpreters.simulation.events.events import (
    Arrival,
    Beginning,
    MessageArrival,
    Return,
    SimulatedEvent,
)
from effactor_interpreters.simulation.events.turns import Turn

FEW_OPTIONS: Final = 6
"""With at most this many options, it is quicker to rank them again than to keep their ranks."""

KEPT_KINDS: Final = frozenset((MessageArrival, Return, Beginning, Turn, Arrival))
"""The events that can be many, and that are the same objects each time that they are offered."""


class RankedOptions[Rank: (float, tuple[Any, ...])]:
    """The ranks of the options that have to wait. The lowest rank happens first.

    This is only a cache: any rank may be forgotten at any time, and its option is then unranked
    again. The chooser must `forget` an option when it happens, and when its rank changes.
    """

    def __init__(self) -> None:
        self._ranks: dict[SimulatedEvent, Rank] = {}
        self._events: dict[Rank, set[SimulatedEvent]] = {}
        self._heap: list[Rank] = []  # the keys of `_events`, and some former keys

    def __contains__(self, event: SimulatedEvent) -> bool:
        return event in self._ranks

    def unranked(self, options: Sequence[SimulatedEvent]) -> Sequence[SimulatedEvent]:
        """Return the options whose ranks we do not know, in their order."""
        return [*filterfalse(self._ranks.__contains__, options)] if self._ranks else options

    def keep(self, event: SimulatedEvent, rank: Rank) -> None:
        """Remember the rank of an unranked option, if it is of a kind that is worth it."""
        if type(event) not in KEPT_KINDS:
            return
        self._ranks[event] = rank
        events = self._events.get(rank)
        if events is None:
            self._events[rank] = {event}
            heappush(self._heap, rank)
        else:
            events.add(event)

    def forget(self, event: SimulatedEvent) -> None:
        """Make *event* unranked."""
        rank = self._ranks.pop(event, None)
        if rank is None:
            return
        events = self._events[rank]
        events.remove(event)
        if not events:
            del self._events[rank]

    def clear(self) -> None:
        """Make all options unranked."""
        self._ranks.clear()
        self._events.clear()
        self._heap.clear()

    def lowest(
        self,
        options: Sequence[SimulatedEvent],
        unranked: Sequence[SimulatedEvent],
        ranks: Sequence[Rank],
    ) -> tuple[Rank, int]:
        """Return the lowest rank of all *options*, and the index of the first option that has it.

        Args:
            unranked: What `unranked` has returned for *options*.
            ranks: The ranks of those options.
        """
        rank = min(ranks) if ranks else None
        if unranked is options and rank is not None:
            return rank, ranks.index(rank)
        kept = self._lowest_kept(options, rank)
        if kept is not None and kept[0] != rank:
            return kept
        assert rank is not None
        index = options.index(unranked[ranks.index(rank)])
        return rank, index if kept is None else min(index, kept[1])

    def _lowest_kept(
        self, options: Sequence[SimulatedEvent], limit: Rank | None
    ) -> tuple[Rank, int] | None:
        """Like `lowest`, but only for the ranks that we have kept, and only up to *limit*."""
        heap = self._heap
        while heap and (limit is None or heap[0] <= limit):
            events = self._events.get(heap[0])
            if events is not None:
                index = next(compress(count(), map(events.__contains__, options)), None)
                if index is not None:
                    return heap[0], index
                for event in list(events):  # they are no longer offered
                    self.forget(event)
            heappop(heap)
        return None
