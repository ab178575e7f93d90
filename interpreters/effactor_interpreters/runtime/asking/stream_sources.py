"""Adapters that let a stream read from an iterable or an async iterable.

Both classes implement the `Opened` protocol, as do `Channel` and a topic's messages.
"""

from asyncio import AbstractEventLoop, CancelledError, Future, Task, wait
from collections.abc import (
    AsyncIterable,
    AsyncIterator,
    Awaitable,
    Callable,
    Generator,
    Iterator,
)
from contextvars import copy_context
from itertools import chain, islice
from types import coroutine
from typing import TYPE_CHECKING, Any, final

from effactor._internal.anyio_shield import AnyioShield
from effactor.streams._running import MAX_CHUNK_SIZE, nothing_to_acknowledge
from effactor_interpreters.runtime.handling.task_outcomes import error_of_task, returning_errors
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.turns.turn import as_task

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


@final
class IterableSource:
    def __init__(self, loop: AbstractEventLoop, items: Iterator[Any]) -> None:
        self._loop = loop
        self._items = items
        self._has_begun = False

    def _pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return the next batch of items. Between batches, let the event loop run."""
        for first in self._items:  # this loop only fetches the first item, if there is one
            items = chain((first,), islice(self._items, MAX_CHUNK_SIZE - 1))
            if not self._has_begun:
                self._has_begun = True
                return items
            future = self._loop.create_future()
            self._loop.call_soon(settle, future, items)
            return future
        return None

    def _leave(self) -> None:
        """Do not close the iterator, because its owner may want to keep using it."""

    def _taken(self) -> Callable[[], object]:
        """Return a function that does nothing: these items need no acknowledgment."""
        return nothing_to_acknowledge()


@final
class AsyncIterableSource:
    """Reads an async iterable in a dedicated task.

    It must always be the same task, because a timeout that an async generator opens belongs to the
    task that opened it.

    Switching tasks for each item would be slow. So where possible, the consumer advances the
    iterator itself, with the dedicated task installed as asyncio's current task. If that `anext`
    call has to wait, the dedicated task takes it over.
    """

    def __init__(self, system: System, items: AsyncIterable[Any], ahead: int) -> None:
        self._loop: AbstractEventLoop = system.loop
        self._items = items
        self._ahead = ahead  # how many items may be read before they are asked for
        self._may_step_inline = system.cells_are_tasks and not ahead
        self._context = copy_context()
        self._iterator: AsyncIterator[object] | None = None
        # An `anext` call that the consumer began, and that the reader task must finish.
        self._unfinished_step: Awaitable[object] | None = None
        self._read_ahead: list[object] = []
        self._task: Task[None] | None = None
        self._consumer_wait: Future[Any] | None = None
        # The reader task waits here until an item is wanted.
        self._task_wait: Future[None] | None = None

    def _pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return the items that were read ahead, or wait for the next one."""
        if self._read_ahead:
            items = self._read_ahead
            self._read_ahead = []
            return self._followed_by_available(items)
        task = self._task
        if task is not None and task.done():
            error = CancelledError() if task.cancelled() else error_of_task(task)
            if error is not None:
                raise error
            return None
        self._consumer_wait = self._loop.create_future()
        if task is None:
            name = "source of a stream"
            work = returning_errors(self._loop, self._iterate())
            self._task = self._loop.create_task(work, name=name, context=self._context)
            self._task.add_done_callback(self._ended)
        else:
            settle(self._task_wait)
        return self._consumer_wait

    async def _iterate(self) -> None:
        iterator = aiter(self._items)
        self._iterator = iterator
        try:
            while True:
                step = self._unfinished_step
                self._unfinished_step = None
                try:
                    item = await (anext(iterator) if step is None else step)
                except StopAsyncIteration:
                    return
                consumer_wait = self._take_consumer_wait()
                if consumer_wait is None:
                    self._read_ahead.append(item)
                else:
                    settle(consumer_wait, self._followed_by_available([item]))
                while not self._is_item_wanted():
                    await self._wait_until_wanted()
        finally:
            # For some iterables, such as an agent's run, `aclose` is on the iterable instead of its
            # iterator.
            leave = getattr(iterator, "aclose", None) or getattr(self._items, "aclose", None)
            if leave is not None:
                await leave()

    def _take_consumer_wait(self) -> Future[Any] | None:
        consumer_wait = self._consumer_wait
        self._consumer_wait = None
        return consumer_wait

    def _is_item_wanted(self) -> bool:
        if self._consumer_wait is not None or self._unfinished_step is not None:
            return True
        return len(self._read_ahead) < self._ahead

    async def _wait_until_wanted(self) -> None:
        self._task_wait = self._loop.create_future()
        try:
            await self._task_wait
        except CancelledError:
            if self._unfinished_step is None or self._task is None:
                raise
            # We were cancelled while the iterator is suspended in the middle of an `anext` call.
            # Cancel this task again, so that the iterator gets the CancelledError when we resume
            # it.
            self._task.cancel()

    def _followed_by_available(self, items: list[object]) -> Iterator[Any]:
        """Return an iterator over *items*, followed by any items available without waiting."""
        return chain(items, self._step_inline()) if self._may_step_inline else iter(items)

    def _step_inline(self) -> Iterator[object]:
        """Advance the async iterator directly and yield its items, until it waits or raises."""
        for _ in range(MAX_CHUNK_SIZE):
            task_wait = self._task_wait
            if task_wait is None or task_wait.done():
                return  # the reader task is currently using the iterator
            item = None
            try:
                self._unfinished_step = as_task(
                    self._task, self._loop, self._begin_step, self._iterator
                )
            except StopIteration as finished:
                item = finished.value
            except (Exception, CancelledError) as error:
                # Hand the exception to the reader task, as if that task had called `anext` itself.
                failed = self._loop.create_future()
                self._unfinished_step = failed
                failed.set_exception(error)
                failed.exception()  # marks the exception as retrieved
            if self._unfinished_step is not None:
                task_wait.set_result(None)
                return
            yield item

    def _begin_step(self, iterator: AsyncIterator[object] | None) -> Awaitable[object]:
        """Run `anext(iterator)` up to its first wait, and return an awaitable for the rest.

        If it finishes without waiting, raise StopIteration with the item as its value.
        """
        assert iterator is not None  # the reader task creates the iterator before it first waits
        step = anext(iterator).__await__()
        waits_for = self._context.run(next, step)
        return _continue_step(step, waits_for)

    def _ended(self, task: Task[None]) -> None:
        consumer_wait = self._take_consumer_wait()
        if consumer_wait is None or consumer_wait.done():
            return
        if task.cancelled():
            consumer_wait.cancel()
            return
        error = error_of_task(task)
        if error is None:
            consumer_wait.set_result(None)
        else:
            consumer_wait.set_exception(error)

    async def _leave(self) -> None:
        """Cancel the reader task, and wait until the iterable has finished its cleanup."""
        await cancel_and_wait(self._task)

    def _taken(self) -> Callable[[], object]:
        """Return a function that does nothing: these items need no acknowledgment."""
        return nothing_to_acknowledge()


async def cancel_and_wait(task: Task[None] | None) -> None:
    """Cancel a task, if there is one, and wait for its end."""
    if task is not None and not task.done():
        task.cancel()
        with AnyioShield():
            await wait({task})


@coroutine
def _continue_step(step: Generator[Any, None, Any], waits_for: object) -> Generator[Any, None, Any]:
    """Run a started coroutine to completion. *waits_for* is the object that it last yielded."""
    try:
        while True:
            try:
                yield waits_for
            except BaseException as error:
                waits_for = step.throw(error)
            else:
                waits_for = next(step)
    except StopIteration as finished:
        return finished.value
