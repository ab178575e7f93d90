"""`Items`: the items of a stream for code outside of programs, `async for item in ...`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, cast, final

from typing_extensions import override

from effactor.programs._do import Do, program
from effactor.streams._sources import Wait
from effactor.streams._stream import HANDLED
from effactor_interpreters.runtime.messages.replies import settle
from effactor_interpreters.runtime.stream_sources.sources import cancelled
from effactor_interpreters.runtime.streamed_replies.consumer import Iterated, on_its_thread

if TYPE_CHECKING:
    from asyncio import Future, Task
    from collections.abc import Iterator

    from effactor.streams._stream import Stream
    from effactor_interpreters.runtime.system.system import System


@final
class Items(Iterated[Any]):
    """The items of a stream, for one loop. When the loop ends, the stream is closed.

    A program runs the stream in the background. It takes new items only when the loop has received
    all previous ones.
    """

    __slots__ = ("_here", "_pump")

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
            work = system.public.run_free(self._serve().ensure(self.run.close))
            task = self.task = system.loop.create_task(work, name="async for")
            task.add_done_callback(self._ended)
        else:
            settle(self._wanted)  # unless it is being left
        found: Iterator[Any] | None = await given
        return found

    @program
    def _serve(self) -> Do[None, Any, Any]:
        while (items := (yield from self.run.pull)) is not None:
            yield from Wait(self._stream, partial(self._hand_over, items))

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
