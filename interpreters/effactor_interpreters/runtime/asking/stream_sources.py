"""How a stream takes the items of an iterable, or of an async iterable.

Both classes are `Opened` sources, as `Channel` and the messages of a topic are.
"""

from __future__ import annotations

from asyncio import CancelledError, Future, wait
from collections.abc import AsyncIterable, Iterator
from contextvars import copy_context
from itertools import chain, islice
from types import coroutine
from typing import TYPE_CHECKING, Any, final

from effactor.streams._running import AT_ONCE, unacknowledged
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.turns.turn import as_task

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Task
    from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable

    from effactor_interpreters.runtime.state.system import System


@final
class IterableSource:
    """Takes the items of an iterable."""

    def __init__(self, loop: AbstractEventLoop, items: Iterable[Any]) -> None:
        self._loop = loop
        self._items = iter(items)
        self._has_begun = False

    def pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return some items; the event loop gets a turn between two calls."""
        for first in self._items:  # runs once, unless there are no more items
            items = chain((first,), islice(self._items, AT_ONCE - 1))
            if not self._has_begun:
                self._has_begun = True
                return items
            future = self._loop.create_future()
            self._loop.call_soon(settle, future, items)
            return future
        return None

    def leave(self) -> None:
        """Do nothing: the owner of the iterable may continue with it."""

    def taken(self) -> Callable[[], object]:
        """Return a function that does nothing: these items need no acknowledgment."""
        return unacknowledged()


@final
class AsyncIterableSource:
    """Takes the items of an async iterable, in a task of its own.

    It is always the same task, because what an async generator has open, such as a timeout,
    belongs to the task that opened it.

    To switch to that task for each item would cost turns of the loop. So where the current task can
    be set, the consumer steps the iterator itself, as that task. If such a step has to wait, the
    real task takes over the unfinished step.
    """

    def __init__(self, system: System, items: AsyncIterable[Any], ahead: int) -> None:
        self._loop: AbstractEventLoop = system.loop
        self._items = items
        self._ahead = ahead  # how many items may be read before they are asked for
        self._may_step_inline = system.native and not ahead
        self._context = copy_context()
        self._iterator: AsyncIterator[object] | None = None
        self._unfinished_step: Awaitable[object] | None = None  # for the task to finish
        self._read_ahead: list[object] = []
        self._task: Task[None] | None = None
        self._consumer_wait: Future[Any] | None = None
        self._task_wait: Future[None] | None = None  # until the next item is wanted

    def pull(self) -> Iterator[Any] | Future[Any] | None:
        """Return the items that were read ahead, or wait for the next one."""
        if self._read_ahead:
            items = self._read_ahead
            self._read_ahead = []
            return self._followed_by_available(items)
        task = self._task
        if task is not None and task.done():
            return task.result()  # which raises what the iterable has raised
        self._consumer_wait = self._loop.create_future()
        if task is None:
            name = "source of a stream"
            self._task = self._loop.create_task(self._iterate(), name=name, context=self._context)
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
            # Some iterables, such as the run of an agent, have the `aclose` and not their iterator.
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
            # The iterable is in the middle of a step, and must get the cancellation there.
            self._task.cancel()

    def _followed_by_available(self, items: list[object]) -> Iterator[Any]:
        """Return items, and those after them that are there when they are asked for."""
        return chain(items, self._step_inline()) if self._may_step_inline else iter(items)

    def _step_inline(self) -> Iterator[object]:
        """Step the iterator on the consumer's stack, until a step has to wait or fails."""
        for _ in range(AT_ONCE):
            task_wait = self._task_wait
            if task_wait is None or task_wait.done():
                return  # the task is using the iterator
            item = None
            try:
                self._unfinished_step = as_task(
                    self._task, self._loop, self._begin_step, self._iterator
                )
            except StopIteration as finished:
                item = finished.value
            except (Exception, CancelledError) as error:
                # The task raises it, as if it had made the step itself.
                failed = self._loop.create_future()
                self._unfinished_step = failed
                failed.set_exception(error)
                failed.exception()  # marks the exception as retrieved
            if self._unfinished_step is not None:
                task_wait.set_result(None)
                return
            yield item

    def _begin_step(self, iterator: AsyncIterator[object] | None) -> Awaitable[object]:
        """Begin a step, and return the rest of it.

        Raises:
            StopIteration: With the item, if the step has ended without a wait.
        """
        assert iterator is not None  # the task has made it before its first wait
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
        error = task.exception()
        if error is None:
            consumer_wait.set_result(None)
        else:
            consumer_wait.set_exception(error)

    async def leave(self) -> None:
        """Leave the loop over the iterable, and wait until its finalizers have run."""
        await cancel_and_wait(self._task)

    def taken(self) -> Callable[[], object]:
        """Return a function that does nothing: these items need no acknowledgment."""
        return unacknowledged()


async def cancel_and_wait(task: Task[None] | None) -> None:
    """Cancel a task, if there is one, and wait for its end."""
    if task is not None and not task.done():
        task.cancel()
        await wait({task})


@coroutine
def _continue_step(step: Generator[Any, None, Any], waits_for: object) -> Generator[Any, None, Any]:
    """Continue a coroutine that already waits."""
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
