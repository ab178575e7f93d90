"""The implementation of `free_ask_stream`, and of the operations that read its replies."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final, override

from returns.maybe import Maybe, Nothing, Some

from effactor.actors._streamed_replies import AskStream, CloseReplies, NextReply, Replies
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.outcomes import SUSPENDED, OperationFailed
from effactor_interpreters.runtime.actors.finding import no_actor_error, receiver
from effactor_interpreters.runtime.asking.asker import Asker, ask_seconds
from effactor_interpreters.runtime.asking.deadlocks import Party, external_consumer
from effactor_interpreters.runtime.asking.reply_consumers import wait_for_item
from effactor_interpreters.runtime.asking.streamed_reply import StreamedReply
from effactor_interpreters.runtime.asking.subtasks import check_retried_stream, new_envelope
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.handler_outcomes import as_failure
from effactor_interpreters.runtime.state.replies import FiberWait, WaitEdge
from effactor_interpreters.runtime.state.runs import ProgramRun, Sender


def _ask(operation: AskStream[Any, Any], fiber: Fiber[Sender]) -> Replies[Any, Any]:
    """Send the ask. The stream is closed at the latest when the program's scope ends."""
    owner = fiber.owner
    system = owner.system
    ref = operation.ref
    message = operation.message
    if fiber.retry is not None:
        check_retried_stream(message, operation.options)
    cell = receiver(system, ref, asked=message)
    if cell is None:
        raise OperationFailed(no_actor_error(system, ref, message))
    timeout = ask_seconds(system, operation.time_limit, "free_ask_stream")
    envelope = new_envelope(cell, message, "ask", owner, operation.options, None)
    stream = StreamedReply(envelope, timeout, operation.credits)
    replies: Replies[Any, Any] = Replies(ref, message, stream)
    # Remove the finalizer when the stream ends. Otherwise finalizers would pile up in a
    # long-running program.
    remove_finalizer = fiber.owning_scope().add_finalizer(CloseReplies(replies))
    stream.at_end.append(remove_finalizer)
    stream.send()
    return replies


class _FiberItemWait(FiberWait):
    """Lets a program wait for the stream's next item."""

    def __init__(
        self, stream: StreamedReply, fiber: Fiber[Sender], target: Cell, message: object
    ) -> None:
        super().__init__(fiber, target, message)
        self.stream = stream

    @override
    def set_result(self, value: object) -> None:
        """Resume the fiber with the item."""
        fiber = self._take()
        if fiber is None:
            return
        try:
            item = _take_item(self.stream)
        except OperationFailed as failed:
            fiber.resume_failed(failed.error)
        else:
            fiber.resume(item)

    @override
    def edge(self) -> WaitEdge | None:
        """Return this wait for deadlock detection, unless an item is already on its way."""
        return None if self.stream.has_pending_item else super().edge()


def _next_reply(operation: NextReply[Any, Any], fiber: Fiber[Sender]) -> object:
    """Return the next item, or wait for it."""
    stream: StreamedReply = operation.replies.stream
    stream.record_consumer(_consumer(fiber))
    if stream.items or stream.is_over:
        return _take_item(stream)
    wait_for_item(stream, Asker(fiber.owner.system, fiber), partial(_FiberItemWait, stream))
    return SUSPENDED


def _take_item(stream: StreamedReply) -> Maybe[object]:
    """Return the next buffered item. At the stream's end, return `Nothing` or raise its error."""
    if stream.items:
        return Some(stream.take())
    stream.end()
    error = stream.error
    if error is None:
        return Nothing
    if stream.handler_raised:
        raise OperationFailed(as_failure(stream.cell, stream.envelope.message, error))
    raise OperationFailed(error)


def _consumer(fiber: Fiber[Sender]) -> Party | None:
    """Return the stream's consumer for deadlock detection, or None for a concurrent branch."""
    owner = fiber.owner
    if fiber.parent is not None:
        return None
    return external_consumer(owner.system, owner) if isinstance(owner, ProgramRun) else owner


def _close_replies(operation: CloseReplies, _fiber: Fiber[Sender]) -> None:
    operation.replies.stream.close()


STREAMING: Final[dict[type[Any], Callable[[Any, Fiber[Sender]], Any]]] = {
    AskStream: _ask,
    NextReply: _next_reply,
    CloseReplies: _close_replies,
}
"""The implementations of the streamed ask operations, by operation type."""
