"""`Channel`: a bounded buffer through which any code feeds a stream."""

from asyncio import AbstractEventLoop, CancelledError, Future, get_running_loop
from collections import deque
from collections.abc import Iterator
from typing import Any, Literal, final, get_args, override

from effactor._internal.arguments import check_choice, check_type, count
from effactor.actors._errors import ChannelClosed, ChannelFull
from effactor_interpreters.runtime.asking.reply_consumers import Pulled

Overflow = Literal["block", "reject", "drop_newest", "drop_oldest"]


@final
class Channel[A](Pulled[A]):
    """A bounded buffer of items for one consumer: `stream_of(channel)`, or `async for`.

    When the consumer ends, the channel is closed. All calls must be on the thread of one event
    loop.

    Attributes:
        dropped: Number of items that were dropped, or that still waited when the consumer ended.
    """

    def __init__(self, capacity: int, overflow: Overflow = "block") -> None:
        """Create an empty channel.

        Args:
            capacity: Number of items that can wait, at least 1.
            overflow: The rule for an item that finds the channel full. `"block"`: `offer` waits for
                room. `"reject"`: `offer` raises `ChannelFull`. `"drop_newest"`: the new item is
                dropped. `"drop_oldest"`: the oldest item is dropped.

        Raises:
            ValueError: If *capacity* is below 1, or *overflow* is unknown.
        """
        super().__init__()
        self._is_closed = False
        self._loop: AbstractEventLoop | None = None
        self._capacity: int = count("Channel", "capacity", capacity)
        check_choice("Channel", "overflow", overflow, get_args(Overflow))
        self._overflow: Overflow = overflow
        self._items: deque[A] = deque()
        self._error: BaseException | None = None
        self._consumer_wait: Future[Iterator[A]] | None = None
        self._producer_waits: deque[Future[None]] = deque()  # one for each `offer` that waits
        self.dropped: int = 0

    # ------------------------------------------------------------ called by the producer

    async def offer(self, item: A) -> None:
        """Add an item. If the channel is full and `overflow="block"`, wait for room.

        Raises:
            ChannelClosed: If the channel is closed, or is closed while the call waits.
            ChannelFull: If the channel is full, and `overflow="reject"`.
        """
        while self._overflow == "block" and self._is_full and not self._is_closed:
            room = self._new_future()
            self._producer_waits.append(room)
            try:
                await room
            except CancelledError:
                if not room.cancelled():
                    self._resume_producer()  # pass our wake-up on to the next waiting producer
                raise
        self.offer_nowait(item)

    def offer_nowait(self, item: A) -> None:
        """Add an item without waiting.

        Raises:
            ChannelClosed: If the channel is closed.
            ChannelFull: If the channel is full, and `overflow` is `"block"` or `"reject"`.
        """
        if self._is_closed:
            raise ChannelClosed(item)
        if self._is_full:
            if self._overflow in {"block", "reject"}:
                raise ChannelFull(item, self._capacity)
            self.dropped += 1
            if self._overflow == "drop_newest":
                return
            self._items.popleft()
        self._items.append(item)
        self._resume_consumer()

    def close(self) -> None:
        """Close the channel. The consumer still receives the waiting items, and then ends."""
        self._is_closed = True
        self._resume_consumer()
        while self._producer_waits:
            self._resume_producer()

    def fail(self, error: BaseException) -> None:
        """Close the channel with an error, which the consumer receives after the waiting items."""
        check_type("fail", "error", error, BaseException, "an exception")
        if not self._is_closed:
            self._error = error
            self.close()

    @property
    def _is_full(self) -> bool:
        return len(self._items) >= self._capacity

    def _new_future(self) -> Future[Any]:
        self._loop = get_running_loop()
        return self._loop.create_future()

    def _resume_producer(self) -> None:
        """Resume the first `offer` that waits for room."""
        while self._producer_waits:
            room = self._producer_waits.popleft()
            if not room.done():
                room.set_result(None)
                return

    # ------------------------------------------------------------ called by the consumer

    @override
    def _pull(self) -> Iterator[A] | Future[Iterator[A]] | None:
        """Return the available items, a future for more items, or None if the channel ended."""
        if self._items:
            return self._take_available()
        if self._error is not None:
            raise self._error
        if self._is_closed:
            return None
        if self._consumer_wait is not None and not self._consumer_wait.done():
            raise RuntimeError(
                "a Channel must have only one consumer, but another stream or loop already waits "
                "for its items; create a Channel for each consumer"
            )
        self._consumer_wait = self._new_future()
        return self._consumer_wait

    def _take_available(self) -> Iterator[A]:
        while self._items:
            item = self._items.popleft()
            self._resume_producer()
            yield item

    def _resume_consumer(self) -> None:
        if self._consumer_wait is not None and not self._consumer_wait.done():
            self._consumer_wait.set_result(self._take_available())

    @override
    def _leave(self) -> None:
        """Close the channel, and drop the waiting items."""
        self.dropped += len(self._items)
        self._items.clear()
        self.close()

    @override
    def _on_abandoned(self) -> None:
        loop = self._loop
        if not self._is_closed and loop is not None and not loop.is_closed():
            loop.call_soon_threadsafe(self._leave)
