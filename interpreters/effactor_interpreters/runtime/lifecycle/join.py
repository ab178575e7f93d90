"""Join: waiting until an actor has stopped, as `ref.join` and `free_join` do.

A joiner is a reply object in `extras.joiners`, which `start_and_stop.notify_of_end` settles. The
join of two streams is in `effactor/streams/_join.py`.
"""

from collections.abc import Callable
from typing import Any, Final

from effactor.actors._errors import Deadlock
from effactor_interpreters.fibers.diagnosis.endless_waits import EndlessWait, deadlock_of
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import END_OF, Callback, Reply, new_reply, outcome
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.turns.turn import STOPPED

_MIN_JOINERS_TO_PRUNE: Final = 8


def when_stopped(cell: Cell, reply: Reply) -> None:
    """Complete *reply* when the actor stops, or immediately if it has already stopped."""
    world = cell.system.world
    if cell.state == STOPPED:
        reply.set_result(None)
        return
    extras = cell.extras
    if len(extras.joiners) >= max(_MIN_JOINERS_TO_PRUNE, 2 * extras.joiners_kept):
        # Remove cancelled joins, such as those that timed out, so that they do not pile up. We scan
        # only when their number has doubled, so the amortized cost is constant.
        extras.joiners = {joiner: None for joiner in extras.joiners if not joiner.done()}
        extras.joiners_kept = len(extras.joiners)
    joiner = world.route_reply(reply, cell, "end")
    extras.joiners[joiner] = None


def call_when_stopped(
    cell: Cell, function: Callable[[None], object], done: Callable[[], bool] = lambda: False
) -> Callable[[], None]:
    """Call *function* when the running actor stops, unless `done()` is true by then.

    Return a function that unregisters the callback.
    """
    joiner = Callback(function, done)
    cell.extras.joiners[joiner] = None

    def cancel() -> None:
        cell.extras.joiners.pop(joiner, None)  # already removed if the actor has stopped

    return cancel


def self_join_error(cell: Cell) -> Deadlock:
    """Build the error for a handler that waits for its own actor to stop."""
    path = cell.full_path
    return deadlock_of([EndlessWait(path, f"the end of {path}, itself")], cycle=False)


def begin_join(cell: Cell, fiber: Fiber[Sender] | None) -> Any:
    """Return a future-like object for the actor's stop, or None if it has already stopped.

    *fiber* is the program that waits; None for the running coroutine.

    Raises:
        Deadlock: If an actor would wait for its own end.
    """
    if cell.state == STOPPED:
        return None
    joiner: object = cell.system.current_cell() if fiber is None else fiber.owner
    if isinstance(joiner, Cell) and joiner.front is cell:
        raise self_join_error(cell)
    reply = new_reply(cell, END_OF, fiber)
    when_stopped(cell, reply)
    return reply


async def join(cell: Cell) -> None:
    """Wait until an actor has stopped."""
    reply = begin_join(cell, None)
    if reply is not None:
        await outcome(reply)
