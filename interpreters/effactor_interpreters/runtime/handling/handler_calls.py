"""Call the handler for a message in an envelope: on the loop, in a thread, or as a stream."""

from functools import partial
from typing import TYPE_CHECKING, Any

from effactor.actors._behavior import NoGuardHolds
from effactor_interpreters.runtime.handling.slow_handlers import StepTimer
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.handler_outcomes import COROUTINE, STASHED
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


def call_handler(
    cell: Cell, envelope: MessageEnvelope, message: object, *, is_timed: bool = False
) -> Any:
    """Call the handler for *message*, which middleware may have substituted for the original.

    *is_timed* is true if a `StepTimer` is already timing this call.

    Returns:
        The reply, a coroutine, or another object that must still be run, such as a program.

    Raises:
        Unhandled: If no handler takes the message.
        MessageDropped: If the message is from a cancelled timer.
    """
    if envelope.outcome_in_run is not None:
        outcome = envelope.outcome_in_run()
        envelope.outcome_in_run = None
        return outcome
    if cell.system.slow is not None and not is_timed:
        timer = StepTimer(cell, type(message))
        answer = timer.run(partial(call_handler, is_timed=True), cell, envelope, message)
        return timer.awaiting(answer) if type(answer) is COROUTINE else answer
    if envelope.timer is not None:
        # The timer may have been cancelled while a middleware was waiting.
        if envelope.timer.is_cancelled:
            envelope.drop(envelope.timer.drop_reason)
        envelope.timer.take()
    behavior = cell.behavior
    kind = type(message)
    handler = behavior.every.get(kind)
    if handler is None:
        if not behavior.resolve(kind):
            raise envelope.unhandled(cell)
        handler = behavior.every[kind]
    if envelope.stream is not None and kind in behavior.generators:
        try:
            return envelope.stream.produce(behavior.generators[kind](cell.actor, message))
        except NoGuardHolds:
            pass  # no streaming handler's guard matched, so try the ordinary handlers
    if kind in behavior.plain:
        threads = cell.handler_threads
        if threads is not None:
            return threads.run(cell, envelope, handler, message)
    try:
        return handler(cell.actor, message)
    except NoGuardHolds:
        raise envelope.unhandled(cell) from None


@coroutine
def finish_work(cell: Cell, envelope: MessageEnvelope, message: object, work: object) -> Steps[Any]:
    """Run the program or awaitable that a handler returned, and return its result."""
    answer = yield from cell.finish(work, message)
    if answer is STASHED:
        envelope.stashed = True
    return answer
