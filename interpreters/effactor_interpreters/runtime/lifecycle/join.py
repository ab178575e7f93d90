"""Join: waiting until an actor has stopped, as `ref.join` and `free_join` do."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.errors import Deadlock
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import END_OF, Callback, Reply, new_reply, outcome
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber


_MANY: Final = 8
"""Joiners from which on it pays to look for those that have given up."""


def when_stopped(cell: Cell, reply: Reply) -> None:
    """Settle *reply* when the actor has stopped, or at once if it has."""
    if cell.state == STOPPED:
        cell.system.world.record_found_closed(cell)
        reply.set_result(None)
    else:
        extras = cell.extras
        if len(extras.joiners) >= max(_MANY, 2 * extras.joiners_kept):
            # Those who gave up, as `wait_for` does, must not pile up. The search happens only when
            # the number has doubled, so its cost for each join is constant.
            extras.joiners = {each: None for each in extras.joiners if not each.done()}
            extras.joiners_kept = len(extras.joiners)
        extras.joiners[cell.system.world.route_reply(reply, cell, "end")] = None


def call_when_stopped(
    cell: Cell, function: Callable[[Any], object], done: Callable[[], bool] = lambda: False
) -> Callable[[], None]:
    """Call *function* when a living actor has stopped, unless *done* says that it need not be."""
    joiner = Callback(function, done)
    cell.extras.joiners[joiner] = None

    def take_back() -> None:
        cell.extras.joiners.pop(joiner, None)  # it is gone if the actor has just ended

    return take_back


def joins_itself(cell: Cell) -> Deadlock:
    """Make the error of a handler that waits for the end of its own actor."""
    path = cell.full_path
    return Deadlock((f"{path} waits for the end of {path}, itself",), cycle=False)


def begin_join(cell: Cell, fiber: Fiber | None) -> Any:
    """Return a reply that is settled when an actor has stopped; None if it has already.

    *fiber* is the program that waits; None for the running coroutine.

    Raises:
        Deadlock: If an actor would wait for its own end.
    """
    if cell.state == STOPPED:
        cell.system.world.record_found_closed(cell)
        return None
    joiner: object = cell.system.current_cell() if fiber is None else fiber.owner
    if isinstance(joiner, Cell) and joiner.front is cell:
        raise joins_itself(cell)
    reply = new_reply(cell, END_OF, fiber)
    when_stopped(cell, reply)
    return reply


async def join(cell: Cell) -> None:
    """Wait until an actor has stopped."""
    reply = begin_join(cell, None)
    if reply is not None:
        await outcome(reply)
