"""What the sources of streams are taken from: iterables, async iterables and topics."""

from __future__ import annotations

from asyncio import CancelledError, Future, wait
from collections.abc import AsyncIterable, Iterator
from contextvars import copy_context
from itertools import chain, islice
from types import coroutine
from typing import TYPE_CHECKING, Any, Final, final

from effactor.streams._sources import Open, Wait
from effactor.streams._stream import AT_ONCE, unacknowledged
from effactor.topics._topic import Subscription
from effactor_interpreters.runtime.dispatch.awaitables import await_in_task
from effactor_interpreters.runtime.messages.replies import settle
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.stream_sources.channel import Channel

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task
    from collections.abc import Awaitable, Callable, Generator, Iterable

    from effactor.streams._sources import Opened
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.system.system import System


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
            previous = current_tasks.get(self._loop)
            current_tasks[self._loop] = self._task
            item = None
            try:
                coming = anext(self._iterator).__await__()
                self._begun = _rest(coming, self._context.run(next, coming))
            except StopIteration as found:
                item = found.value
            except (Exception, CancelledError) as error:
                self._begun = failed = self._loop.create_future()
                failed.set_exception(error)
                failed.exception()  # marks the exception as retrieved
            finally:
                if previous is None:
                    del current_tasks[self._loop]
                else:
                    current_tasks[self._loop] = previous
            if self._begun is not None:
                room.set_result(None)
                return
            yield item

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


def _open(operation: Open, fiber: Fiber) -> Opened:
    """Begin to take the items of a source."""
    system, source = fiber.owner.system, operation.source
    origin: Any = source.origin
    if isinstance(origin, Subscription):
        messages: Opened = system.public.messages(origin)
        return messages
    if isinstance(origin, Channel):
        return origin  # pyright: ignore[reportUnknownVariableType]
    if isinstance(origin, AsyncIterable):
        return Reader(system, origin, source.ahead)  # pyright: ignore[reportUnknownArgumentType]
    return Iteration(system.loop, origin)


def _wait(operation: Wait, fiber: Fiber) -> Any:
    """Return the result of a function, or let the fiber wait for it."""
    answer: Any = operation.function()
    if answer is None or isinstance(answer, Iterator):
        return answer  # pyright: ignore[reportUnknownVariableType]
    return await_in_task(fiber, answer, operation)


SOURCES: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {Open: _open, Wait: _wait}
"""What the operations of sources do."""
