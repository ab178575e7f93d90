"""Mailboxes: their capacity, their order, and the behaviour of a full mailbox.

A `Mailbox` is a value that describes the settings; several actors may share it. Each actor opens
its own `Inbox` from it. To write another kind of mailbox, implement these two classes.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, Literal, Never, Protocol, final, get_args

from typing_extensions import override

from effactor._arguments import check_choice, count, seconds
from effactor._lazy import lazy_module
from effactor._quoting import quoted

if TYPE_CHECKING:
    import asyncio
else:
    asyncio = lazy_module("asyncio")

Overflow = Literal["block", "reject", "drop_newest", "drop_oldest"]
Order = Literal["fifo", "priority"]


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
    """Whether messages wait at a server. Then all go there, also if the actor is idle."""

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

    def attach(self, wake: Callable[[], None]) -> None:  # noqa: B027 - few need it
        """Store a function that wakes the actor, for items that do not arrive by `put`.

        Args:
            wake: Call it when a new item is available. Any thread may call it.
        """

    def serve(self, actor: Any) -> None:  # noqa: B027 - as above
        """Store the owner of the inbox. *actor* is the runtime's object for the actor."""

    async def connect(self) -> None:  # noqa: B027 - as above
        """Connect to the server of an inbox that `is_elsewhere`. An exception fails `spawn`."""

    def sweep(self, withdrawn: Callable[[Queued], bool]) -> None:  # noqa: B027 - as above
        """Remove items that are no longer needed.

        Args:
            withdrawn: Returns whether an item is no longer needed.
        """

    def close(self) -> Iterator[Queued]:
        """Return the remaining items in order, because the actor has stopped.

        An exception is logged, and the method is called again for the rest, at most twice. The
        sender of an ask that is not returned gets no reply.

        Yields:
            Items that the runtime rejects; their senders get `ActorStopped`.
        """
        while (item := self.take()) is not None:
            yield item


class Mailbox(ABC):
    """Base class of mailbox settings, for `spawn(Worker, mailbox=...)`.

    Attributes:
        threaded: Whether `put` may be called on any thread.
        capacity: The maximum number of waiting messages; None for no limit.
        time_to_live: A message is dropped after waiting for this number of seconds; None for no
            limit. `SendOptions` can override it.
    """

    __slots__ = ()

    threaded: bool = False
    capacity: int | None = None
    time_to_live: float | None = None

    @abstractmethod
    def open(self) -> Inbox | None:
        """Create the inbox of one actor. None stands for the default inbox without a limit."""


def _check(mailbox: Any, default: Overflow) -> None:
    """Check the fields. Another `overflow` than the *default* needs a capacity."""
    where, overflow = type(mailbox).__name__, mailbox.overflow
    if mailbox.capacity is not None:
        count(where, "capacity", mailbox.capacity, hint="; use None for no limit")
    check_choice(where, "overflow", overflow, get_args(Overflow))
    check_choice(where, "order", mailbox.order, get_args(Order))
    seconds(where, "time_to_live", mailbox.time_to_live)
    if mailbox.capacity is None and overflow != default:
        raise ValueError(
            f"{where}: overflow={overflow!r} needs a capacity, because a mailbox without capacity "
            f"is never full; write {where}(100, overflow={overflow!r})"
        )


@final
@dataclass(frozen=True, slots=True)
class MemoryMailbox(Mailbox):
    """A mailbox in memory. Without options, it behaves like the default mailbox.

    Attributes:
        capacity: The maximum number of waiting messages; None for no limit.
        overflow: The behaviour when the mailbox is full. `"block"`: the sender waits; `tell_nowait`
            raises `MailboxFull`. `"reject"`: the sender gets `MailboxFull`. `"drop_newest"`: the
            new message is dropped. `"drop_oldest"`: the oldest message of the lowest priority is
            dropped. An ask whose message is dropped fails with `MessageDropped`; a message
            sent with `tell` becomes a dead letter.
        order: `"fifo"`, or `"priority"` for the highest priority first, and FIFO within a priority.
        time_to_live: A message is dropped if its handler has not started after this number of
            seconds; None for no limit.
    """

    capacity: int | None = None
    overflow: Overflow = "block"
    order: Order = "fifo"
    time_to_live: float | None = None

    def __post_init__(self) -> None:
        """Check the fields."""
        _check(self, "block")

    @override
    def open(self) -> Inbox | None:
        """Create the inbox of one actor."""
        if self.capacity is None and self.order == "fifo" and self.time_to_live is None:
            return None
        if self.order == "priority":
            return PriorityInbox(self.capacity, self.overflow)
        return FifoInbox(self.capacity, self.overflow)


@final
@dataclass(frozen=True, slots=True)
class FastMailbox(Mailbox):
    """The fastest mailbox: in order of arrival, without a limit; it never drops a message.

    It has no options. For a capacity, use `MemoryMailbox`.

    Raises:
        TypeError: If an option is given.
    """

    def __init__(self, *given: Never, **options: Never) -> None:
        """Reject all options."""
        if given or options:
            values: tuple[object, ...] = given
            named: dict[str, object] = {**options}
            wanted = ", ".join([*map(repr, values), *(f"{k}={v!r}" for k, v in named.items())])
            raise TypeError(
                f"FastMailbox: expected no options, got {wanted}; write MemoryMailbox({wanted})"
            )

    @override
    def open(self) -> None:
        """Return None, for the default inbox."""


@final
@dataclass(frozen=True, slots=True)
class ThreadedMailbox(Mailbox):
    """A mailbox that accepts messages from any thread: `ref.tell_nowait(message)`.

    The actor still runs on its event loop.

    Attributes:
        capacity: The maximum number of waiting messages; None for no limit.
        overflow: As in `MemoryMailbox`, except `"block"`, which is not allowed.
        time_to_live: As in `MemoryMailbox`.
    """

    capacity: int | None = None
    overflow: Overflow = "reject"
    time_to_live: float | None = None
    order: Literal["fifo"] = "fifo"

    threaded = True

    def __post_init__(self) -> None:
        """Check the fields."""
        if self.order != "fifo":
            raise ValueError(
                f"ThreadedMailbox: order must be 'fifo', got {quoted(self.order)}; for another "
                "order use tell_threadsafe and a MemoryMailbox"
            )
        if self.overflow == "block":
            raise ValueError(
                "ThreadedMailbox: overflow must not be 'block', which would hold up the thread; "
                "use 'reject', 'drop_newest' or 'drop_oldest', or tell_threadsafe to an actor "
                "with a MemoryMailbox"
            )
        _check(self, "reject")

    @override
    def open(self) -> Inbox:
        """Create the inbox of one actor."""
        return FifoInbox(self.capacity, self.overflow)


class FifoInbox(Inbox):
    """Items in order of arrival.

    Attributes:
        capacity: The maximum number of items; None for no limit.
        items: The waiting items.
    """

    __slots__ = ("_overflow", "capacity", "items")

    def __init__(self, capacity: int | None, overflow: Overflow) -> None:
        self.capacity: int | None = capacity
        self._overflow: Overflow = overflow
        # Its methods are atomic: threads may put while the actor takes.
        self.items: deque[Queued] = deque()

    @override
    def put(self, item: Queued) -> Queued | Full | None:
        if self.capacity is not None and len(self.items) >= self.capacity:
            if self._overflow == "drop_newest":
                return item
            if self._overflow != "drop_oldest":
                return Full.WAIT if self._overflow == "block" else Full.REJECT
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
    def sweep(self, withdrawn: Callable[[Queued], bool]) -> None:
        self.items = deque(item for item in self.items if not withdrawn(item))

    def candidates(self, held: Callable[[Queued], bool] | None = None) -> Iterator[Queued]:
        """List the items that a scheduler may choose from, in order, but for those *held* up."""
        items = tuple(self.items)
        return iter(items if held is None else [item for item in items if not held(item)])

    def remove(self, item: Queued) -> None:
        """Remove one of the candidates."""
        self.items.remove(item)

    def swap(self, one: Queued, other: Queued) -> None:
        """Swap two candidates."""
        there = {id(one): other, id(other): one}
        self.items = deque(there.get(id(item), item) for item in self.items)


class PriorityInbox(Inbox):
    """Items by priority, and in order of arrival within a priority."""

    __slots__ = ("_capacity", "_count", "_heap", "_overflow")

    def __init__(self, capacity: int | None, overflow: Overflow) -> None:
        self._capacity = capacity
        self._overflow: Overflow = overflow
        self._heap: list[tuple[int, int, Queued]] = []
        self._count = 0

    @override
    def put(self, item: Queued) -> Queued | Full | None:
        dropped: Queued | None = None
        if self._capacity is not None and len(self._heap) >= self._capacity:
            if self._overflow == "drop_newest":
                return item
            if self._overflow != "drop_oldest":
                return Full.WAIT if self._overflow == "block" else Full.REJECT
            least = max(urgency for urgency, _, _ in self._heap)
            if -item.priority > least:
                return item  # less urgent than all that wait
            oldest = min(entry for entry in self._heap if entry[0] == least)
            self._heap.remove(oldest)
            self._heap.sort()  # a sorted list is a heap
            dropped = oldest[2]
        # The number is drawn with the push, so that equals never compare their items.
        self._count += 1
        heappush(self._heap, (-item.priority, self._count, item))
        return dropped

    @override
    def take(self) -> Queued | None:
        return heappop(self._heap)[2] if self._heap else None

    @override
    def __len__(self) -> int:
        return len(self._heap)

    @override
    def sweep(self, withdrawn: Callable[[Queued], bool]) -> None:
        self._heap = sorted(entry for entry in self._heap if not withdrawn(entry[2]))

    def candidates(self, held: Callable[[Queued], bool] | None = None) -> Iterator[Queued]:
        """List the items that a scheduler may choose from: the most urgent, in order.

        Those *held* up are not there yet, and let the less urgent go first.
        """
        entries = sorted(self._heap)
        if held is not None:
            entries = [entry for entry in entries if not held(entry[2])]
        yield from (item for urgency, _, item in entries if urgency == entries[0][0])

    def remove(self, item: Queued) -> None:
        """Remove one of the candidates."""
        self._heap = [entry for entry in sorted(self._heap) if entry[2] is not item]

    def swap(self, one: Queued, other: Queued) -> None:
        """Swap two candidates."""
        there = {id(one): other, id(other): one}
        self._heap = [(rank, n, there.get(id(item), item)) for rank, n, item in self._heap]
