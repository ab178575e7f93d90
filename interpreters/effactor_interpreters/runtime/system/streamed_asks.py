"""What `free_ask_stream` and the operations on its replies do."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from returns.maybe import Nothing, Some
from typing_extensions import override

from effactor.programs._streamed_replies import AskStream, CloseReplies, NextReply, Replies
from effactor_interpreters.fibers.outcomes import SUSPENDED, OperationFailed
from effactor_interpreters.runtime.actors.finding import nobody, receiver
from effactor_interpreters.runtime.asking.asker import Asker, ask_seconds, limit_of
from effactor_interpreters.runtime.asking.deadlocks import outsider
from effactor_interpreters.runtime.asking.reply_consumers import next_item
from effactor_interpreters.runtime.asking.streamed_reply import Stream
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.handler_outcomes import as_failure
from effactor_interpreters.runtime.state.replies import FiberWait, Link
from effactor_interpreters.runtime.state.runs import ProgramRun

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.cell import Cell


def _ask(operation: AskStream[Any, Any], fiber: Fiber) -> Replies[Any, Any]:
    """Send the message; the stream ends with the program's scope."""
    owner = fiber.owner
    system, ref, message = owner.system, operation.ref, operation.message
    cell = receiver(system, ref, asked=message)
    if cell is None:
        raise OperationFailed(nobody(system, ref, message))
    timeout = ask_seconds(system, operation.time_limit, "free_ask_stream")
    limit, outer = fiber.time_limit, limit_of(owner)
    if outer is not None:
        limit = outer if limit is None else min(limit, outer)
    envelope = MessageEnvelope(cell, message, "ask", owner, operation.options, limit)
    stream = Stream(envelope, timeout, operation.credits)
    replies: Replies[Any, Any] = Replies(ref, message, stream)
    # A program that never ends may open any number of streams, so each removes its finalizer.
    remove_finalizer = fiber.its_scope().add_finalizer(CloseReplies(replies))
    stream.at_end.append(remove_finalizer)
    stream.send()
    return replies


class _FiberItemWait(FiberWait):
    """What a fiber waits for until the next item is there."""

    def __init__(self, stream: Stream, fiber: Fiber, target: Cell, message: Any) -> None:
        super().__init__(fiber, target, message)
        self._stream = stream

    @override
    def set_result(self, value: Any) -> None:
        """Resume the fiber with the item."""
        fiber = self._take()
        if fiber is None:
            return
        try:
            item = _next(self._stream)
        except OperationFailed as failed:
            fiber.resume_failed(failed.error)
        else:
            fiber.resume(item)

    @override
    def link(self) -> Link | None:
        """Return the ask without whose reply the program can never go on, if it is one."""
        return None if self._stream.is_coming else super().link()


def _next_reply(operation: NextReply[Any, Any], fiber: Fiber) -> Any:
    """Return the next item, or wait for it."""
    stream: Stream = operation.replies.stream
    stream.taken_by(_taker(fiber))
    if stream.items or stream.is_over:
        return _next(stream)
    next_item(stream, Asker(fiber.owner.system, fiber), partial(_FiberItemWait, stream))
    return SUSPENDED


def _next(stream: Stream) -> Any:
    if stream.items:
        return Some(stream.take())
    stream.end()
    error = stream.error
    if error is None:
        return Nothing
    if stream.handler_raised:
        raise OperationFailed(as_failure(stream.cell, stream.envelope.message, error))
    raise OperationFailed(error)


def _taker(fiber: Fiber) -> Any:
    owner = fiber.owner
    if fiber.parent is not None:
        return None
    return outsider(owner.system, owner) if isinstance(owner, ProgramRun) else owner


def _close_replies(operation: CloseReplies, _fiber: Fiber) -> None:
    """Leave a stream."""
    operation.replies.stream.close()


STREAMING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    AskStream: _ask,
    NextReply: _next_reply,
    CloseReplies: _close_replies,
}
"""What the operations of streams do."""
