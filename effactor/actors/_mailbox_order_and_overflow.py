"""Message order and overflow handling: `Inbox`, `FifoInbox` and `PriorityInbox`.

An inbox holds one actor's waiting messages, and decides which message is next. The actor's
`Mailbox` (see `_mailboxes`) creates the inbox. An actor with the default mailbox has no inbox: the
runtime itself keeps its messages in order of arrival.
"""

from abc import ABC, abstractmethod
from bisect import bisect_left, insort
from collections import deque
from collections.abc import Callable, Iterator
from enum import Enum
from typing import TYPE_CHECKING, Any, Literal, Protocol, override

from effactor._internal.lazy import lazy_module

if TYPE_CHECKING:
    import asyncio
else:
    asyncio = lazy_module("asyncio")

Overflow = Literal["block", "reject", "drop_newest", "drop_oldest"]


class Queued(Protocol):
    """A message in an inbox.

    Attributes:
        message: The message.
        priority: The priority. A higher number is handled earlier.
    """

    @property
    def message(self) -> Any:
        """The message."""
        ...

    @property
    def priority(self) -> int:
        """The priority. A higher number is handled earlier."""
        ...


class Full(Enum):
    """Why an inbox did not accept an item."""

    WAIT = "wait"
    """The mailbox is full, and the sender waits."""

    REJECT = "reject"
    """The mailbox is full, and the sender gets `MailboxFull`."""


class Inbox(ABC):
    """The waiting messages of one actor.

    The runtime calls all methods on the thread of the event loop. If the mailbox is `threaded`, it
    calls them on any thread, but never on two at the same time. The runtime also manages waiting
    senders, and informs senders of rejected messages. It does not check the results of the
    methods: a wrong length, or an item that is lost or returned twice, can make the actor hang.
    """

    is_elsewhere: bool = False
    """Whether the messages are stored on a server. If so, every message goes through the server,
    even if the actor is idle.
    """

    @abstractmethod
    def put(self, item: Queued) -> Queued | Full | asyncio.Future[None] | None:
        """Add an item.

        Args:
            item: The item.

        Returns:
            None if the item was added. If the inbox is full, a `Full`, or the item that was
            dropped: *item* or an older one. If the item is sent to a server, a future that is done
            when the server has the item; `tell` waits for this future.
        """

    @abstractmethod
    def take(self) -> Queued | None:
        """Remove and return the next item; return None if the inbox is empty.

        Return the same object that was added, because it carries the reply of an ask. An exception
        is logged, and the runtime calls the method again after a short delay. So a broker that is
        unreachable for a moment does not stop the actor.
        """

    @abstractmethod
    def __len__(self) -> int:
        """Return the number of items."""

    def attach(self, wake: Callable[[], None]) -> None:  # noqa: B027 - optional
        """Store a function that wakes the actor, for items that do not arrive by `put`.

        Args:
            wake: Call it when a new item is available. Any thread may call it.
        """

    def _set_owning_cell(self, actor: Any) -> None:  # noqa: B027 - optional
        """Store the owner of the inbox. *actor* is the runtime's object for the actor."""

    async def connect(self) -> None:  # noqa: B027 - optional
        """Connect to the server, if `is_elsewhere` is true. An exception makes `spawn` fail."""

    def started(self) -> None:  # noqa: B027 - optional
        """Start to fetch messages from the server. Called after the actor's `on_started`."""

    def sweep(self, is_cancelled: Callable[[Queued], bool]) -> None:  # noqa: B027 - optional
        """Remove items that are no longer needed.

        Args:
            is_cancelled: Returns whether an item is no longer needed, such as an ask that has timed
                out.
        """

    def close(self) -> Iterator[Queued]:
        """Yield the remaining items in order. Called when the actor has stopped.

        An exception is logged, and the method is called again for the rest, at most twice. The
        sender of an ask that is not returned gets no reply.

        Yields:
            Items that the runtime rejects; their senders get `ActorStopped`.
        """
        while (item := self.take()) is not None:
            yield item


def _refuse(item: Queued, overflow: Overflow) -> Queued | Full:
    """Return `put`'s result when the inbox is full, for every policy except "drop_oldest"."""
    if overflow == "drop_newest":
        return item
    if overflow == "block":
        return Full.WAIT
    return Full.REJECT


def _swapped(items: deque[Queued], one: Queued, other: Queued) -> deque[Queued]:
    replacements = {id(one): other, id(other): one}
    return deque(replacements.get(id(item), item) for item in items)


class FifoInbox(Inbox):
    """An inbox that delivers its items in order of arrival.

    For speed, the runtime uses `items` directly if an inbox has exactly this class. So any further
    rule needs a subclass.

    Attributes:
        capacity: The maximum number of items; None for no limit.
        items: The waiting items.
    """

    __slots__ = ("_overflow", "capacity", "items")

    def __init__(self, capacity: int | None, overflow: Overflow) -> None:
        self.capacity: int | None = capacity
        self._overflow: Overflow = overflow
        # A deque's methods are atomic, so other threads can add items while the actor removes them.
        self.items: deque[Queued] = deque()

    @override
    def put(self, item: Queued) -> Queued | Full | None:
        if self.capacity is not None and len(self.items) >= self.capacity:
            if self._overflow != "drop_oldest":
                return _refuse(item, self._overflow)
            oldest = self.items.popleft()
            self.items.append(item)
            return oldest
        self.items.append(item)
        return None

    @override
    def take(self) -> Queued | None:
        return self.items.popleft() if self.items else None

    @override
    def __len__(self) -> int:
        return len(self.items)

    @override
    def sweep(self, is_cancelled: Callable[[Queued], bool]) -> None:
        self.items = deque(item for item in self.items if not is_cancelled(item))

    def candidates(self, held: Callable[[Queued], bool] | None = None) -> Iterator[Queued]:
        """Return the items that the simulator may deliver next, in order of arrival.

        Items for which *held* returns True are being delayed, and are skipped.
        """
        items = tuple(self.items)
        if held is None:
            return iter(items)
        return iter([item for item in items if not held(item)])

    def remove(self, item: Queued) -> None:
        self.items.remove(item)

    def swap(self, one: Queued, other: Queued) -> None:
        """Exchange the positions of two waiting items."""
        self.items = _swapped(self.items, one, other)


class PriorityInbox(Inbox):
    """An inbox that delivers the highest priority first, and is FIFO within a priority."""

    __slots__ = ("_capacity", "_length", "_overflow", "_priorities", "_queues")

    def __init__(self, capacity: int | None, overflow: Overflow) -> None:
        self._capacity = capacity
        self._overflow: Overflow = overflow
        # One queue per priority. A queue is removed when it becomes empty.
        self._queues: dict[int, deque[Queued]] = {}
        self._priorities: list[int] = []  # the keys of `_queues`, the lowest first
        self._length = 0

    @override
    def put(self, item: Queued) -> Queued | Full | None:
        priority = item.priority
        dropped: Queued | None = None
        if self._capacity is not None and self._length >= self._capacity:
            if self._overflow != "drop_oldest":
                return _refuse(item, self._overflow)
            lowest = self._priorities[0]
            if priority < lowest:
                return item
            dropped = self._take_oldest(lowest)
        if priority not in self._queues:
            self._queues[priority] = deque()
            insort(self._priorities, priority)
        self._queues[priority].append(item)
        self._length += 1
        return dropped

    @override
    def take(self) -> Queued | None:
        if not self._priorities:
            return None
        return self._take_oldest(self._priorities[-1])

    def _take_oldest(self, priority: int) -> Queued:
        queue = self._queues[priority]
        item = queue.popleft()
        self._length -= 1
        if not queue:
            del self._queues[priority]
            del self._priorities[bisect_left(self._priorities, priority)]
        return item

    @override
    def __len__(self) -> int:
        return self._length

    @override
    def sweep(self, is_cancelled: Callable[[Queued], bool]) -> None:
        queues: dict[int, deque[Queued]] = {}
        for priority in reversed(self._priorities):
            kept = deque(item for item in self._queues[priority] if not is_cancelled(item))
            if kept:
                queues[priority] = kept
        self._queues = queues
        self._priorities = sorted(queues)
        self._length = sum(len(queue) for queue in queues.values())

    def candidates(self, held: Callable[[Queued], bool] | None = None) -> Iterator[Queued]:
        """Return the items that the simulator may deliver next: all with the highest priority.

        Items for which *held* returns True count as not yet arrived, so items with a lower priority
        may overtake them.
        """
        for priority in reversed(self._priorities):
            items = [item for item in self._queues[priority] if held is None or not held(item)]
            if items:
                return iter(items)
        return iter(())

    def remove(self, item: Queued) -> None:
        self.sweep(lambda other: other is item)

    def swap(self, one: Queued, other: Queued) -> None:
        """Exchange the positions of two waiting items."""
        for priority, queue in self._queues.items():
            self._queues[priority] = _swapped(queue, one, other)
