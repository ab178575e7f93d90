"""The event loop's side of a `ThreadRun`: begin it, serve it, and finish what it hands back."""

from asyncio import CancelledError
from collections import deque
from functools import partial

from effactor.actors._behavior import NoGuardHolds
from effactor_interpreters.runtime.handling.driver import batch
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.mailbox import MessageQueue
from effactor_interpreters.runtime.state.thread_run import ThreadRun, handler_in_run, may_have_run
from effactor_interpreters.runtime.turns.current_task import Steps, coroutine


def is_in_demand(cell: Cell) -> bool:
    """Return whether the actor's messages come so quickly that the next one should begin a run."""
    thread = cell.extras.own_thread
    return thread is not None and thread.was_just_used(cell) and may_have_run(cell)


def begins_run(cell: Cell, queue: MessageQueue) -> bool:
    """Return whether the actor's thread should take the waiting messages itself."""
    items = queue.items
    if not items or handler_in_run(cell, items[0]) is None:
        return False
    return may_have_run(cell) if len(items) > 1 else is_in_demand(cell)


@coroutine
def run_in_thread(cell: Cell, _request: object) -> Steps[None]:
    """Let the actor's own thread handle the waiting messages."""
    queue = cell.queue
    thread = cell.extras.own_thread
    if queue is None or thread is None:
        return  # a real task begins later, so the actor may have stopped
    run = ThreadRun(cell, queue.items)
    answer: object = None
    error: BaseException | None = None
    queue.run = run
    try:
        answer = yield from thread.serve_run(run).__await__()
    except BaseException as raised:
        error = raised
    queue.run = None
    envelope = run.envelope
    try:
        if envelope is not None:
            envelope.outcome_in_run = partial(_outcome, cell, envelope, answer, error)
            yield from batch(cell, deque((envelope,)))
        # Between two messages, a cancellation has no handler to end.
        elif error is not None and not isinstance(error, CancelledError):
            raise error
    finally:
        error = None  # breaks the cycle of exception, traceback and frame


async def _outcome(
    cell: Cell, envelope: MessageEnvelope, answer: object, error: BaseException | None
) -> object:
    """Return or raise what the handler of a message that was handed back has returned or raised."""
    if error is None:
        return answer
    if isinstance(error, NoGuardHolds):
        raise envelope.unhandled(cell)
    try:
        raise error
    finally:
        del error  # as above
