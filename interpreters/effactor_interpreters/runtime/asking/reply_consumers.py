"""The consumer's end of a streamed reply: `ref.ask_stream(message)` and `free_ask_stream`."""

from asyncio import CancelledError, Future
from collections.abc import Callable, Iterator
from functools import partial
from threading import get_ident
from typing import Any, NoReturn, override

from effactor.actors._envelope import SendOptions
from effactor.streams._iterated import Iterated
from effactor.streams._running import nothing_to_acknowledge
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.timer_labels import ask_timeout_label
from effactor_interpreters.runtime.asking.asker import Asker, ask_seconds
from effactor_interpreters.runtime.asking.deadlocks import Party, external_consumer
from effactor_interpreters.runtime.asking.streamed_reply import StreamedReply
from effactor_interpreters.runtime.asking.subtasks import new_envelope
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.replies import (
    FiberWait,
    Wait,
    WaitEdge,
    new_reply,
    outcome,
    subject,
    when_settled,
)
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.turns.current_task import current_tasks


class Pulled[T](Iterated[T]):
    """A source of items. Streams read it in batches with `_pull`, and `async for` item by item."""

    def _pull(self) -> Iterator[T] | Future[Iterator[T]] | None:
        """Return the available items, a future for more items, or None if the source ended."""
        raise NotImplementedError

    def _taken(self) -> Callable[[], object]:
        """Return a function that acknowledges all items taken so far."""
        return nothing_to_acknowledge()

    def _leave(self) -> None:
        """Stop reading from this source."""
        raise NotImplementedError

    @override
    async def aclose(self) -> None:
        """Stop reading from this source."""
        self._leave()

    @override
    async def __anext__(self) -> T:
        """Acknowledge the previous items, and wait for the next item."""
        acknowledge = self._taken()
        acknowledge()
        while True:
            items = self._pull()
            if isinstance(items, Future):
                items = await items
            if items is None:
                raise StopAsyncIteration
            for item in items:
                return item  # the remaining items stay in the source for the next `_pull`


def call_on_system_thread(system: System, function: Callable[..., object], *args: object) -> None:
    """Call *function* now if we are on the system's thread, otherwise schedule it there.

    Finalizers need this, because garbage collection can run on any thread.
    """
    if get_ident() == system.thread:
        function(*args)
    else:
        system.loop.call_soon_threadsafe(function, *args)


class ReplyStream(Iterated[Any]):
    """The items that a handler yields for one ask: `async for item in ref.ask_stream(message)`.

    Leaving the loop stops the handler immediately.
    """

    def __init__(self, open_: Callable[[], StreamedReply]) -> None:
        super().__init__()
        self._open = open_
        self._stream: StreamedReply | None = None

    def send(self) -> StreamedReply:
        """Send the ask now. Otherwise it is sent when the first item is requested."""
        stream = self._open()
        # Store the stream before sending, because the handler may run immediately and cause `close`
        # to be called.
        self._stream = stream
        try:
            stream.send()
        except BaseException:
            self._stream = None
            raise
        return stream

    @override
    async def __anext__(self) -> Any:
        """Wait for the next item.

        If the ask fails or the handler raises, raise that error after all earlier items have been
        returned.
        """
        stream = self._stream
        consumer: Party | None = None
        if stream is not None and stream.items:
            task = current_tasks.get(stream.cell.system.loop)
            if task is not None and task is stream.latest_task():
                return stream.take()  # fast path: an item is ready, and the same task is reading
        try:
            if stream is None:
                stream = self.send()
            system = stream.cell.system
            asker = Asker(system)
            consumer = asker.cell or external_consumer(system)
            stream.record_consumer(consumer, current_tasks.get(system.loop))
            while not stream.items and not stream.is_over:
                check_on_loop(system, "ask_stream")
                # We loop because another consumer may take the item first.
                await outcome(wait_for_item(stream, asker))
            if stream.items:
                return stream.take()
            stream.end()
        except CancelledError:
            if stream is not None:
                stream.interrupted(consumer)
            raise
        finally:
            # An exception's traceback can keep this frame alive. Drop `self`, so that garbage
            # collection can still close the stream.
            del self
        error = stream.error
        if error is None:
            raise StopAsyncIteration
        if isinstance(error, StopAsyncIteration):  # `async for` would mistake it for the normal end
            raise RuntimeError(  # noqa: TRY004 - no type is wrong
                f"{stream.cell.full_path} raised StopAsyncIteration"
            ) from error
        raise error

    def __await__(self) -> NoReturn:
        """Raise a TypeError that explains how to read the stream."""
        raise TypeError(
            'ask_stream: a stream cannot be awaited; write "async for item in '
            'ref.ask_stream(...)", or "await ref.ask(...)" for a list of all items'
        )

    @override
    async def aclose(self) -> None:
        """Close the stream."""
        self.close()

    def close(self) -> None:
        """Close the stream, and cancel the handler if it is still running."""
        if self._stream is not None:
            check_on_loop(self._stream.cell.system, "close")
            self._stream.close()

    @property
    def is_ended(self) -> bool:
        """Whether the handler has finished. There may still be unread items."""
        return self._stream is not None and self._stream.done()

    @property
    def is_closed(self) -> bool:
        """Whether the stream was closed early or timed out, which cancels its handler."""
        return self._stream is not None and self._stream.closed

    def remove_buffer_limit(self) -> None:
        """Remove the buffer limit, because the consumer will read only after the handler ends."""
        if self._stream is not None:
            self._stream.remove_buffer_limit()

    @override
    def _on_abandoned(self) -> None:
        """Close an abandoned stream, unless it needs no cleanup. This may run on any thread."""
        stream = self._stream
        if stream is None or stream.cell.system.loop.is_closed():
            return
        if stream.done() and not stream.at_end:
            return
        call_on_system_thread(stream.cell.system, stream.close)


class _ItemWait(Wait):
    """Lets a consuming handler wait for the stream's next item."""

    def __init__(self, stream: StreamedReply, target: Cell, message: object) -> None:
        super().__init__(target, message)
        self.stream = stream

    @override
    def edge(self) -> WaitEdge | None:
        """Return this wait's edge in the chain of waits that deadlock detection follows.

        Return None if an item is already on its way.
        """
        return None if self.stream.has_pending_item else super().edge()


def wait_for_item(
    stream: StreamedReply,
    asker: Asker,
    for_program: Callable[[Fiber[Sender], Cell, Any], Any] = FiberWait,
) -> Any:
    """Return a reply object that completes when an item arrives or the stream ends.

    If the asker is a program, *for_program* creates the reply object.

    Raises:
        Deadlock: If the handler waits for the consumer of its items.
    """
    cell = stream.cell
    message = stream.envelope.message
    timeout = stream.timeout
    if timeout is None and not stream.has_pending_item:
        deadlock = asker.deadlock(cell, message)
        if deadlock is not None:
            stream.close(deadlock)
            raise deadlock
    reply = new_reply(cell, message, asker.fiber, for_program, partial(_ItemWait, stream))

    if timeout is not None:

        def expired() -> None:
            if not reply.done():
                stream.timed_out(timeout)  # this also wakes the waiting consumer

        what = ask_timeout_label(subject(message), cell.ref.path)
        timer = cell.system.world.call_later(timeout, expired, what)
        when_settled(reply, timer.cancel)
    stream.when_ready(reply)
    return reply


def ask_stream(
    cell: Cell,
    message: object,
    timeout: float | None,
    ahead: int,
    options: SendOptions | None,
    *,
    follows: bool = True,
) -> ReplyStream:
    """Create a stream of replies. The message is sent when the first item is requested.

    See `ref.ask_stream` for the arguments. If *follows* is true and the receiver is an agent, it
    streams its task's events as well as the result.
    """

    def open_() -> StreamedReply:
        stream = stream_to(cell, message, timeout, ahead, options)
        stream.follows = follows
        return stream

    return ReplyStream(open_)


def stream_to(
    cell: Cell, message: object, timeout: float | None, ahead: int, options: SendOptions | None
) -> StreamedReply:
    """Make a stream for the current actor or task; its message is not sent yet."""
    system = cell.system
    check_on_loop(system, "ask_stream")
    asker = system.actor_or_run()
    seconds = ask_seconds(system, timeout, "ask_stream")
    envelope = new_envelope(cell, message, "ask", asker, options, None)
    return StreamedReply(envelope, seconds, ahead)
