"""The rules of a queue: the order of items and of waiting programs, and the end of all jobs.

After each change, `settle` gives items to the first waiting getters, and lets the first waiting
putters add their items. So a getter waits only if the queue is empty, and a putter waits only if
the queue is full.
"""

from __future__ import annotations

import heapq
from collections import deque
from typing import TYPE_CHECKING, Any, Generic, final

from typing_extensions import TypeVar

import effactor.programs._structure as structure
from effactor.coordination._handle import WaitQueue

if TYPE_CHECKING:
    from collections.abc import Iterator

W = TypeVar("W")


@structure.slotted
class Entry:
    """One item on its way through a queue.

    Attributes:
        item: The item.
        priority: Smaller is taken earlier, where the order is by priority.
        serial: Its number among all that were ever put; it keeps its place by it.
    """

    item: Any
    priority: float
    serial: int


@final
class InOrder:
    """First in, first out."""

    __slots__ = ("_entries",)

    def __init__(self) -> None:
        self._entries: deque[Entry] = deque()

    def __len__(self) -> int:
        """Count the entries."""
        return len(self._entries)

    def push(self, entry: Entry) -> None:
        """Put a new entry in, behind all others."""
        self._entries.append(entry)

    def pop(self) -> Entry:
        """Take the first entry out."""
        return self._entries.popleft()

    def restore(self, entry: Entry) -> None:
        """Put an entry back before all that were put after it."""
        later = (place for place, other in enumerate(self._entries) if other.serial > entry.serial)
        self._entries.insert(next(later, len(self._entries)), entry)

    def remove(self, entry: Entry) -> bool:
        """Take a certain entry out, if it is there."""
        if entry not in self._entries:
            return False
        self._entries.remove(entry)
        return True


@final
class ByPriority:
    """The smallest priority first; first in, first out among equal ones."""

    __slots__ = ("_heap",)

    def __init__(self) -> None:
        # Serials differ, so a comparison never reaches the entry.
        self._heap: list[tuple[float, int, Entry]] = []

    def __len__(self) -> int:
        """Count the entries."""
        return len(self._heap)

    def push(self, entry: Entry) -> None:
        """Put an entry in."""
        heapq.heappush(self._heap, (entry.priority, entry.serial, entry))

    def pop(self) -> Entry:
        """Take the entry with the smallest priority out."""
        return heapq.heappop(self._heap)[2]

    def restore(self, entry: Entry) -> None:
        """Put an entry back into its place."""
        self.push(entry)

    def remove(self, entry: Entry) -> bool:
        """Take a certain entry out, if it is there."""
        for place, (_, _, other) in enumerate(self._heap):
            if other is entry:
                del self._heap[place]
                heapq.heapify(self._heap)
                return True
        return False


class QueueRules(Generic[W]):
    """What is in one queue, and who waits for what.

    Attributes:
        items: The items that wait to be taken.
        getters: Who waits for an item.
        putters: Who waits for room, each with its item and its priority.
        joiners: Who waits until every job is finished.
        in_hand: How many items were taken and are not finished.
    """

    __slots__ = ("_capacity", "_serial", "getters", "in_hand", "items", "joiners", "putters")

    def __init__(self, capacity: int | None, *, by_priority: bool) -> None:
        """Begin empty; a *capacity* of None is no limit."""
        self._capacity: int | None = capacity
        self._serial: int = 0
        self.items: InOrder | ByPriority = ByPriority() if by_priority else InOrder()
        self.getters: WaitQueue[W, None] = WaitQueue()
        self.putters: WaitQueue[W, tuple[Any, float]] = WaitQueue()
        self.joiners: WaitQueue[W, None] = WaitQueue()
        self.in_hand: int = 0

    @property
    def has_room(self) -> bool:
        """Whether an item can be put now."""
        return self._capacity is None or len(self.items) < self._capacity

    @property
    def is_finished(self) -> bool:
        """Whether every item that was put is finished."""
        return not self.items and not self.in_hand

    def put(self, item: Any, priority: float) -> Entry:
        """Put an item in; there must be room."""
        self._serial += 1
        entry = Entry(item, priority, self._serial)
        self.items.push(entry)
        return entry

    def take(self) -> Entry:
        """Take the next item; there must be one."""
        self.in_hand += 1
        return self.items.pop()

    def done(self) -> bool:
        """Count one item in hand as finished."""
        if not self.in_hand:
            return False
        self.in_hand -= 1
        return True

    def give_back(self, entry: Entry) -> None:
        """Return an item to its place, because its receiver was interrupted.

        The queue may hold more than its capacity for a while.
        """
        self.in_hand -= 1
        self.items.restore(entry)

    def revoke(self, entry: Entry) -> bool:
        """Remove an item, because its `put` was interrupted while it waited."""
        return self.items.remove(entry)

    def lines(self) -> tuple[WaitQueue[W, Any], ...]:
        """List the lines of those who wait."""
        return self.getters, self.putters, self.joiners

    def settle(self) -> Iterator[tuple[W, Entry | None]]:
        """Serve those who can be served now.

        Yields:
            Each waiter with the entry that it took or put; None for one that waited
            for the end of all jobs.
        """
        while True:
            if self.getters and self.items:
                waiter, _ = self.getters.pop()
                yield waiter, self.take()
            elif self.putters and self.has_room:
                waiter, (item, priority) = self.putters.pop()
                yield waiter, self.put(item, priority)
            elif self.joiners and self.is_finished:
                waiter, _ = self.joiners.pop()
                yield waiter, None
            else:
                return
