"""Streams in an actor system: how a program opens a source, and `async for` over a stream."""

from asyncio import Future, Task
from collections.abc import AsyncIterable, Awaitable, Callable, Iterator
from functools import partial
from typing import Any, Final, cast, final, override

from effactor.programs._do import Do, program
from effactor.streams._iterated import Iterated
from effactor.streams._own_context import iterate
from effactor.streams._sources import AwaitSource, IteratorSource, Open, Opened
from effactor.streams._stream import Stream
from effactor.topics._topic import Subscription
from effactor_interpreters.fibers.attempts import on_iterator_read
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.asking.channel import Channel
from effactor_interpreters.runtime.asking.reply_consumers import call_on_system_thread
from effactor_interpreters.runtime.asking.stream_sources import (
    AsyncIterableSource,
    IterableSource,
    cancel_and_wait,
)
from effactor_interpreters.runtime.handling.task_calls import await_in_task
from effactor_interpreters.runtime.handling.task_outcomes import error_of_task, returning_errors
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.system.run_free import run_free
from effactor_interpreters.runtime.topics.system_topics import open_messages


def _open(operation: Open, fiber: Fiber[Sender]) -> Opened:
    """Open a stream's source for reading."""
    system = fiber.owner.system
    source = operation.source
    origin = source.origin
    if isinstance(origin, Subscription):
        messages: Opened = open_messages(system, origin)
        return messages
    if isinstance(origin, Channel):
        return origin
    if isinstance(source, IteratorSource):
        source.use.on_run(origin, "the stream")
        on_iterator_read(fiber, origin)
    if isinstance(origin, AsyncIterable):
        return AsyncIterableSource(system, origin, source.ahead)
    return IterableSource(system.loop, iterate(source))


def _await_source(operation: AwaitSource, fiber: Fiber[Sender]) -> object:
    """Call the source's function.

    If it returns an awaitable, suspend the fiber until it is done.
    """
    answer = operation.function()
    if answer is None or isinstance(answer, Iterator):
        return answer  # pyright: ignore[reportUnknownVariableType]
    return await_in_task(fiber, cast("Awaitable[object]", answer), operation)


SOURCES: Final[dict[type[Any], Callable[[Any, Fiber[Sender]], Any]]] = {
    Open: _open,
    AwaitSource: _await_source,
}
"""The implementations of the stream source operations, by operation type."""


@final
class Items(Iterated[Any]):
    """The iterator for one `async for` loop over a stream. The stream closes when the loop ends.

    A background program runs the stream, and fetches new items only when the loop has received all
    previous ones.
    """

    def __init__(self, system: System, stream: Stream[Any, Any, Any]) -> None:
        super().__init__()
        self._available: Iterator[object] | None = iter(())  # None after the last item
        self._pump = _Pump(system, stream)

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item. Failures of the stream are raised."""
        pump = self._pump
        try:
            # The caller wants another item, so it must have finished handling the previous one.
            pump.acknowledge()
            while self._available is not None:
                for item in self._available:
                    return item
                pump.acknowledge()  # also acknowledge any items that a filter dropped
                self._available = await pump.more()
        except BaseException:
            # Close the stream now instead of relying on garbage collection. If the caller keeps the
            # exception, its traceback keeps this iterator alive.
            await cancel_and_wait(pump.task)
            raise
        raise StopAsyncIteration

    @override
    async def aclose(self) -> None:
        """Close the stream, and wait until its finalizers have run."""
        self._available = None
        await cancel_and_wait(self._pump.task)

    @override
    def _on_abandoned(self) -> None:
        pump = self._pump
        if pump.task is not None and not pump.task.done() and not pump.system.loop.is_closed():
            call_on_system_thread(pump.system, pump.task.cancel)


@final
class _Pump:
    """Runs a stream in a background task, and hands its items to an `async for` loop."""

    def __init__(self, system: System, stream: Stream[Any, Any, Any]) -> None:
        self.system = system
        self.run = stream._begin()
        self.task: Task[None] | None = None
        self._stream = stream
        self._wanted: Future[None] | None = None  # completed when the consumer wants more items
        self._given: Future[Iterator[Any] | None] | None = None  # completed with the next items

    def acknowledge(self) -> None:
        """Tell the stream's source that all items which were taken so far are handled."""
        acknowledge_taken = self.run.taken()
        acknowledge_taken()

    async def more(self) -> Iterator[Any] | None:
        """Wait for more items; return None at the end."""
        system = self.system
        task = self.task
        if task is not None and task.done():
            error = error_of_task(task)
            if error is not None:
                raise error
            return None
        if self._given is not None and not self._given.done():
            raise RuntimeError(
                "items: another task already waits for these items; call system.items() once for "
                "each loop"
            )
        system.bind()
        given: Future[Iterator[Any] | None] = system.loop.create_future()
        self._given = given
        if task is None:
            work = run_free(system, self._serve().ensure(self.run.close), is_new=False)
            task = system.loop.create_task(returning_errors(system.loop, work), name="async for")
            self.task = task
            task.add_done_callback(self._ended)
        else:
            # Ask the stream's task for more items. This has no effect if the stream is being
            # closed.
            settle(self._wanted)
        return await given

    @program
    def _serve(self) -> Do[None, Any, Any]:
        while True:
            items = yield from self.run.pull
            if items is None:
                return
            yield from AwaitSource(self._stream, partial(self._hand_over, items))

    def _hand_over(self, items: Iterator[Any]) -> Future[None]:
        """Pass *items* to the consumer. Return a future that completes when it wants more."""
        wanted: Future[None] = self.system.loop.create_future()
        self._wanted = wanted
        settle(self._given, items)
        return wanted

    def _ended(self, task: Task[None]) -> None:
        """Pass the stream's end or error to the waiting consumer."""
        given = self._given
        if given is None or given.done():
            return
        error = error_of_task(task)
        if error is None:
            given.set_result(None)
        else:
            given.set_exception(error)
