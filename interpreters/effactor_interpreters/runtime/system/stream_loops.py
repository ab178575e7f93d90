"""Streams in an actor system: how a program opens a source, and `async for` over a stream."""

from __future__ import annotations

from collections.abc import AsyncIterable, Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.streams._iterated import Iterated
from effactor.streams._sources import AwaitSource, Open, Opened
from effactor.streams._stream import HANDLED, Stream
from effactor.topics._topic import Subscription
from effactor_interpreters.runtime.asking.reply_consumers import on_its_thread
from effactor_interpreters.runtime.asking.stream_sources import (
    Channel,
    Iteration,
    Reader,
    cancelled,
)
from effactor_interpreters.runtime.handling.task_calls import await_in_task
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.system.run_free import run_free
from effactor_interpreters.runtime.topics.part import open_messages

if TYPE_CHECKING:
    from asyncio import Future, Task

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.system import System


def _open(operation: Open, fiber: Fiber) -> Opened:
    """Begin to take the items of a source."""
    system, source = fiber.owner.system, operation.source
    origin: Any = source.origin
    if isinstance(origin, Subscription):
        messages: Opened = open_messages(system, origin)
        return messages
    if isinstance(origin, Channel):
        return origin  # pyright: ignore[reportUnknownVariableType]
    if isinstance(origin, AsyncIterable):
        return Reader(system, origin, source.ahead)  # pyright: ignore[reportUnknownArgumentType]
    return Iteration(system.loop, origin)


def _wait(operation: AwaitSource, fiber: Fiber) -> Any:
    """Return the result of a function, or let the fiber wait for it."""
    answer: Any = operation.function()
    if answer is None or isinstance(answer, Iterator):
        return answer  # pyright: ignore[reportUnknownVariableType]
    return await_in_task(fiber, answer, operation)


SOURCES: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {Open: _open, AwaitSource: _wait}
"""What the operations of sources do."""


@final
class Items(Iterated[Any]):
    """The items of a stream, for one loop. When the loop ends, the stream is closed.

    A program runs the stream in the background. It takes new items only when the loop has received
    all previous ones.
    """

    def __init__(self, system: System, stream: Stream[Any, Any, Any]) -> None:
        super().__init__()
        self._here: Iterator[Any] | None = iter(())  # None after the last one
        self._pump = _Pump(system, stream)

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item. Failures of the stream are raised."""
        pump = self._pump
        pump.run.taken()()  # the last item was handled
        try:
            while self._here is not None:
                for item in self._here:
                    if event := cast("Any", pump.run.event()):
                        HANDLED.set(event)  # the task of the pump may have taken it
                        if event.span is not None:
                            event.span.enter()
                    return item
                pump.run.taken()()  # also those that were left out
                self._here = await pump.more()
        except BaseException:
            # Close it now: a stored exception may keep the loop alive.
            await cancelled(pump.task)
            raise
        raise StopAsyncIteration

    @override
    async def aclose(self) -> None:
        """Close the stream, and wait until its finalisers have run."""
        self._here = None
        await cancelled(self._pump.task)

    @override
    def _forgotten(self) -> None:
        pump = self._pump
        if pump.task is not None and not pump.task.done() and not pump.system.loop.is_closed():
            on_its_thread(pump.system, pump.task.cancel)


@final
class _Pump:
    """The program that runs a stream for a loop."""

    def __init__(self, system: System, stream: Stream[Any, Any, Any]) -> None:
        self.system = system
        self.run = stream.begin()
        self.task: Task[None] | None = None
        self._stream = stream
        self._wanted: Future[None] | None = None  # what the program waits for
        self._given: Future[Iterator[Any] | None] | None = None  # what the loop waits for

    async def more(self) -> Iterator[Any] | None:
        """Wait for more items; return None at the end."""
        system, task = self.system, self.task
        if task is not None and task.done():
            if not task.cancelled():
                task.result()  # it raises what the stream has failed with
            return None
        if self._given is not None and not self._given.done():
            raise RuntimeError(
                "items: another task already waits for these items; call system.items() once for "
                "each loop"
            )
        system.bind()
        given = self._given = system.loop.create_future()
        if task is None:
            work = run_free(system, self._serve().ensure(self.run.close))
            task = self.task = system.loop.create_task(work, name="async for")
            task.add_done_callback(self._ended)
        else:
            settle(self._wanted)  # unless it is being left
        found: Iterator[Any] | None = await given
        return found

    @program
    def _serve(self) -> Do[None, Any, Any]:
        while (items := (yield from self.run.pull)) is not None:
            yield from AwaitSource(self._stream, partial(self._hand_over, items))

    def _hand_over(self, items: Iterator[Any]) -> Future[None]:
        """Give items to the loop, and wait until it wants more."""
        wanted: Future[None] = self.system.loop.create_future()
        self._wanted = wanted
        settle(self._given, items)
        return wanted

    def _ended(self, task: Task[None]) -> None:
        """Learn that the stream has ended, failed or was left."""
        given = self._given
        if given is None or given.done():
            return
        error = None if task.cancelled() else task.exception()
        if error is None:
            given.set_result(None)
        else:
            given.set_exception(error)
