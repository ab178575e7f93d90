"""`AsyncMessageQueue`: a priority queue that keeps the order of equal messages."""

import asyncio
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from typing import Generic, TypeVar

from effactor.actors._message import check_priority

T = TypeVar("T")


@dataclass(frozen=True)
class QueueMessage(Generic[T]):  # noqa: UP046
    """A message in a queue.

    Attributes:
        payload: The message.
        timestamp: The time when it was added.
        priority: Its priority; higher values first.
    """

    payload: T
    timestamp: datetime = field(default_factory=lambda: datetime.now(UTC))
    priority: int = 0


class AsyncMessageQueue[T]:
    """An `asyncio.PriorityQueue` that keeps the order of messages with equal priority.

    Args:
        maxsize: Number of messages that fit in the queue; `put` waits while it is full. 0 for no
            limit.
    """

    def __init__(self, maxsize: int = 0) -> None:
        self._queue = asyncio.PriorityQueue[tuple[int, int, QueueMessage[T]]](maxsize)
        self._numbers = count()
        self._putting = asyncio.Lock()

    async def put(self, message: T, priority: int = 0) -> None:
        """Add a message. If the queue is full, wait for room.

        Args:
            message: Any value.
            priority: The highest priority is first.
        """
        check_priority("AsyncMessageQueue.put", "priority", priority)
        async with self._putting:  # keeps callers in order while the queue is full
            item = QueueMessage(message, priority=priority)
            await self._queue.put((-priority, next(self._numbers), item))

    async def get(self) -> T:
        """Remove and return the next message. If the queue is empty, wait."""
        _priority, _number, item = await self._queue.get()
        return item.payload

    def task_done(self) -> None:
        """Mark a message from `get` as processed, for `join`."""
        self._queue.task_done()

    async def join(self) -> None:
        """Wait until all messages have been processed."""
        await self._queue.join()

    @property
    def qsize(self) -> int:
        """Number of messages in the queue."""
        return self._queue.qsize()

    @property
    def empty(self) -> bool:
        """Whether the queue is empty."""
        return self._queue.empty()
