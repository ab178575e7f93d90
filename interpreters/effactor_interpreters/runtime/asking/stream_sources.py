"""Where streams take their items from, and how code outside of programs reads a stream."""

from __future__ import annotations

from asyncio import CancelledError, Future, get_running_loop, wait
from collections import deque
from collections.abc import AsyncIterable, Iterator
from contextvars import copy_context
from itertools import chain, islice
from types import coroutine
from typing import TYPE_CHECKING, Any, Literal, final, get_args

from typing_extensions import TypeVar, override

from effactor._arguments import check_choice, check_type, count
from effactor.errors import ChannelClosed, ChannelFull
from effactor.streams._stream import AT_ONCE, unacknowledged
from effactor_interpreters.runtime.asking.reply_consumers import Pulled
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.turns.turn import as_task

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task
    from collections.abc import Awaitable, Generator, Iterable

    from effactor_interpreters.runtime.state.system import System


A = TypeVar("A")

Overflow = Literal["block", "reject", "drop_newest", "drop_oldest"]


@final
class Channel(Pulled[A]):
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
        self._taker: Future[Iterator[A]] | None = None  # what the stream waits for
        self._offering: deque[Future[None]] = deque()  # what those wait for who have no room
        self.dropped: int = 0

    # ------------------------------------------------------------ offering

    async def offer(self, item: A) -> None:
        """Add an item. If the channel is full and `overflow="block"`, wait for room.

        Raises:
            ChannelClosed: If the channel is closed, or is closed while the call waits.
            ChannelFull: If the channel is full, and `overflow="reject"`.
        """
        while self._overflow == "block" and self._is_full and not self._is_closed:
            room = self._future()
            self._offering.append(room)
            try:
                await room
            except CancelledError:
                if not room.cancelled():
                    self._has_room()  # it was this one's turn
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
        self._wake()

    def close(self) -> None:
        """Close the channel. The consumer still receives the waiting items, and then ends."""
        self._is_closed = True
        self._wake()
        while self._offering:
            self._has_room()

    def fail(self, error: BaseException) -> None:
        """Close the channel with an error, which the consumer receives after the waiting items."""
        check_type("fail", "error", error, BaseException, "an exception")
        if not self._is_closed:
            self._error = error
            self.close()

    @property
    def _is_full(self) -> bool:
        return len(self._items) >= self._capacity

    def _future(self) -> Future[Any]:
        self._loop = get_running_loop()
        return self._loop.create_future()

    def _has_room(self) -> None:
        """Let the next one go on who waits for room."""
        while self._offering:
            room = self._offering.popleft()
            if not room.done():
                room.set_result(None)
                return

    # ------------------------------------------------------------ taking

    @override
    def pull(self) -> Iterator[A] | Future[Iterator[A]] | None:
        """Return the items that are there, or wait for some; None at the end."""
        if self._items:
            return self._there()
        if self._error is not None:
            raise self._error
        if self._is_closed:
            return None
        if self._taker is not None and not self._taker.done():
            raise RuntimeError(
                "a Channel must have only one consumer, but another stream or loop already waits "
                "for its items; create a Channel for each consumer"
            )
        self._taker = self._future()
        return self._taker

    def _there(self) -> Iterator[A]:
        while self._items:
            item = self._items.popleft()
            self._has_room()
            yield item

    def _wake(self) -> None:
        if self._taker is not None and not self._taker.done():
            self._taker.set_result(self._there())

    @override
    def leave(self) -> None:
        """Close the channel, and drop the waiting items."""
        self.dropped += len(self._items)
        self._items.clear()
        self.close()

    @override
    def _forgotten(self) -> None:
        loop = self._loop
        if not self._is_closed and loop is not None and not loop.is_closed():
            loop.call_soon_threadsafe(self.leave)


@final
class Iteration:
    """Takes the items of an iterable."""

    def __init__(self, loop: AbstractEventLoop, items: Iterable[Any]) -> None:
        self._loop = loop
        self._items = iter(items)
        self._has_begun = False

    def pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return some items; let others have a turn between two times."""
        for item in self._items:
            found = chain((item,), islice(self._items, AT_ONCE - 1))
            if not self._has_begun:
                self._has_begun = True
                return found
            future = self._loop.create_future()
            self._loop.call_soon(settle, future, found)
            return future
        return None

    def leave(self) -> None:
        """Do nothing: the owner of the iterable may continue with it."""

    taken: Any = staticmethod(unacknowledged)


@final
class Reader:
    """Takes the items of an async iterable, in a task of its own.

    One task, because what an async generator has open, such as a timeout, belongs to the task that
    opened it. Where the current task can be set, items that are there without a wait are taken as
    that task, but without a turn of the loop.
    """

    def __init__(self, system: System, items: AsyncIterable[Any], ahead: int) -> None:
        self._loop: AbstractEventLoop = system.loop
        self._items = items
        self._ahead = ahead
        self._is_quick = system.native and system.world.instant and not ahead
        self._context = copy_context()
        self._iterator: Any = None
        self._begun: Awaitable[Any] | None = None  # the next item, if it has to be waited for
        self._read: list[Any] = []  # that were not asked for yet
        self._task: Task[None] | None = None
        self._asked: Future[Any] | None = None  # what the stream waits for
        self._room: Future[None] | None = None  # what the task waits for

    def pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return the items that were read ahead, or wait for the next one."""
        if self._read:
            found, self._read = self._read, []
            return self._given(found)
        task = self._task
        if task is not None and task.done():
            return task.result()  # which raises what the iterable has raised
        self._asked = self._loop.create_future()
        if task is None:
            name, context = "source of a stream", self._context
            task = self._task = self._loop.create_task(self._iterate(), name=name, context=context)
            task.add_done_callback(self._ended)
        else:
            settle(self._room)
        return self._asked

    async def _iterate(self) -> None:
        iterator: Any = aiter(self._items)
        self._iterator = iterator
        try:
            while True:
                begun, self._begun = self._begun, None
                try:
                    item = await (anext(iterator) if begun is None else begun)
                except StopAsyncIteration:
                    return
                if self._asked is None:
                    self._read.append(item)
                else:
                    asked, self._asked = self._asked, None
                    settle(asked, self._given([item]))
                while not (self._asked or self._begun) and len(self._read) >= self._ahead:
                    await self._has_room()
        finally:
            # Of an agent's run, for one, not the loop over it but the run itself is closed.
            leave = getattr(iterator, "aclose", None) or getattr(self._items, "aclose", None)
            if leave is not None:
                await leave()

    async def _has_room(self) -> None:
        """Wait until the next item is wanted."""
        self._room = self._loop.create_future()
        try:
            await self._room
        except CancelledError:
            if self._begun is None or self._task is None:
                raise
            self._task.cancel()  # again, because it is the iterable that waits

    def _given(self, items: list[Any]) -> Iterator[Any]:
        """Return items, and those after them that are there when they are asked for."""
        return chain(items, self._there()) if self._is_quick else iter(items)

    def _there(self) -> Iterator[Any]:
        for _ in range(AT_ONCE):
            room = self._room
            if room is None or room.done():
                return
            item = None
            try:
                self._begun = as_task(self._task, self._loop, self._begin, self._iterator)
            except StopIteration as found:
                item = found.value
            except (Exception, CancelledError) as error:
                self._begun = failed = self._loop.create_future()
                failed.set_exception(error)
                failed.exception()  # marks the exception as retrieved
            if self._begun is not None:
                room.set_result(None)
                return
            yield item

    def _begin(self, iterator: Any) -> Awaitable[Any]:
        """Take the first step to the next item; StopIteration has the item if that was all."""
        coming = anext(iterator).__await__()
        return _rest(coming, self._context.run(next, coming))

    def _ended(self, task: Task[None]) -> None:
        asked, self._asked = self._asked, None
        if asked is None or asked.done():
            return
        if task.cancelled():
            asked.cancel()
        elif (error := task.exception()) is not None:
            asked.set_exception(error)
        else:
            asked.set_result(None)

    async def leave(self) -> None:
        """Leave the loop over the iterable, and wait until its finalisers have run."""
        await cancelled(self._task)

    taken: Any = staticmethod(unacknowledged)


async def cancelled(task: Task[None] | None) -> None:
    """Cancel a task, if there is one, and wait for its end."""
    if task is not None and not task.done():
        task.cancel()
        await wait({task})


@coroutine
def _rest(coming: Generator[Any, None, Any], waits_for: Any) -> Generator[Any, None, Any]:
    """Continue a coroutine that already waits."""
    try:
        while True:
            try:
                yield waits_for
            except BaseException as error:
                waits_for = coming.throw(error)
            else:
                waits_for = next(coming)
    except StopIteration as found:
        return found.value
