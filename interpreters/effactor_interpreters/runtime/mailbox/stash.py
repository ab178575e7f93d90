"""`stash` and `unstash_all`: set messages aside, and put them back before all others."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.programs._mailbox import Stash, UnstashAll
from effactor_interpreters.runtime.mailbox.message_queue import inbox_at_server
from effactor_interpreters.runtime.mailbox.time_to_live import limit_wait
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of, opened
from effactor_interpreters.runtime.scheduling.run import actor_of
from effactor_interpreters.runtime.scheduling.states import NO_MESSAGE, STASHED

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell


def _stash(_operation: Any, fiber: Fiber) -> None:
    """Mark the message that is being handled; it is kept when its program has ended."""
    owner = fiber.owner
    if getattr(owner, "handling", NO_MESSAGE) is NO_MESSAGE:
        raise RuntimeError(
            f"stash: {owner.full_path} is not handling a message here; stash() works only in the "
            "program that a message handler returns, not in a hook such as on_started or in "
            "run_free; in an `async def` handler, write `return stash()`"
        )
    actor: Any = owner
    if inbox_at_server(actor.front) is not None:
        raise RuntimeError(
            f"stash: the mailbox of {owner.full_path} is at a server, which delivers the next "
            "message only after this one; keep the message in the actor's state instead"
        )
    owner.handling = STASHED


def _unstash_all(_operation: Any, fiber: Fiber) -> int:
    """Put back what was set aside, and return how many messages that were."""
    instead = (
        "has no mailbox; return unstash_all() from a handler of the actor that stashed the messages"
    )
    return put_back(actor_of(fiber, "unstash_all", instead))


STASHING: Final[dict[type[Any], Callable[[Any, Fiber], Any]]] = {
    Stash: _stash,
    UnstashAll: _unstash_all,
}
"""What the operations do."""


def keep(cell: Cell, message: Any, reply: Any) -> None:
    """Set a message aside, with its reply."""
    item = item_of(message, reply)
    cell = cell.front
    if cell.is_alive:
        cell.cold_state.stashed.append(item)
        if reply is not None and type(item) is MessageEnvelope:
            limit_wait(item, reply)
    else:
        cell.refuse(item)


def take(cell: Cell) -> list[Any]:
    """Take out the stashed items, in order, except asks whose senders have given up."""
    cold_state = cell.cold_state_made
    if cold_state is None or not cold_state.stashed:
        return []
    items, cold_state.stashed = cold_state.stashed, []
    return [item for item in items if (reply := opened(item)[1]) is None or not reply.done()]


def put_back(cell: Cell) -> int:
    """Put what was set aside back before all other messages; return how many that were."""
    cell = cell.front
    items = take(cell)
    if items:
        cell.system.world.put_back(cell, items)
    return len(items)
