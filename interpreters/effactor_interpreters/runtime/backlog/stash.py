"""The stash: messages that a handler has set aside, until `unstash_all` puts them back.

`stash()` only marks the message that is being handled. The driver calls `stash_message` when the
handler has ended, because only the driver has the message's reply object.
"""

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, cast

from effactor.actors._stash_and_become import Stash, UnstashAll
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.backlog.stale_asks import start_expiry_timer
from effactor_interpreters.runtime.backlog.timer_pause import on_work_waiting
from effactor_interpreters.runtime.state.envelope import (
    MessageEnvelope,
    is_from_cancelled_timer,
    item_of,
    unpack_item,
)
from effactor_interpreters.runtime.state.handler_outcomes import NO_MESSAGE, STASHED
from effactor_interpreters.runtime.state.mailbox import CellMailbox, MessageQueue, inbox_at_server
from effactor_interpreters.runtime.state.replies import Reply, note_worker
from effactor_interpreters.runtime.state.runs import Sender, actor_of
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


def _stash(_operation: object, fiber: Fiber[Sender]) -> None:
    """Mark the message that is being handled; it is stashed when its program has ended."""
    owner = fiber.owner
    if getattr(owner, "handling", NO_MESSAGE) is NO_MESSAGE:
        raise RuntimeError(
            f"stash: {owner.full_path} is not handling a message here; stash() works only in the "
            "program that a message handler returns, not in a hook such as on_started or in "
            "run_free; in an `async def` handler, write `return stash()`"
        )
    cell = cast("Cell", owner)  # the owner is handling a message, so it must be an actor
    front = cell.front
    if cell.actor.__effactor_persistent__:
        raise RuntimeError(
            f"stash: {owner.full_path} is persistent, but no other replica or later process could "
            "unstash the message; write self.waiting.append(message), and return that list as a "
            "part of save_state"
        )
    # Refuse to stash if the mailbox is on a server. The server delivers no more messages until this
    # one is finished, so no handler could ever unstash it. Stashing is allowed while the runtime
    # retries a failed restart (`instance_over`), because the runtime then unstashes the message
    # itself.
    if inbox_at_server(front) is not None and not cell.extras.instance_over:
        raise RuntimeError(
            f"stash: the mailbox of {owner.full_path} is at a server, which delivers the next "
            "message only after this one; keep the message in the actor's state instead"
        )
    if getattr(front.ref._binding, "is_elsewhere", False):
        raise RuntimeError(
            f"stash: {owner.full_path} runs on a host, and its mailbox is at home; keep the "
            "message in the actor's state instead"
        )
    cell.handling = STASHED


def _unstash_all(_operation: object, fiber: Fiber[Sender]) -> int:
    """Return the stashed messages to the mailbox. The result is their number."""
    instead = (
        "has no mailbox; return unstash_all() from a handler of the actor that stashed the messages"
    )
    return unstash_all(actor_of(fiber, "unstash_all", instead))


STASHING: Final[dict[type[Any], Callable[[Any, Fiber[Sender]], Any]]] = {
    Stash: _stash,
    UnstashAll: _unstash_all,
}
"""The implementations of `stash` and `unstash_all`, by operation type."""


def stash_message(cell: Cell, message: object, reply: Reply | None) -> None:
    """Add a message and its reply object to the stash."""
    item = item_of(message, reply)
    if type(item) is MessageEnvelope and item.timer is not None:
        item.timer.put_back()
    if cell.is_worker and reply is not None:
        note_worker(reply, cell, is_handling=False)
    cell = cell.front
    if cell.is_alive and type(item) is MessageEnvelope and item.gives_way_to:
        cell.system.world.put_back(cell, [*item.gives_way_to, item])
        item.gives_way_to = ()
    elif cell.is_alive:
        cell.extras.stashed.append(item)
        if reply is not None and type(item) is MessageEnvelope:
            start_expiry_timer(item, reply)
            waits_for_restart = cell.extras.instance_over or cell.actor.__effactor_persistent__
            if item.key is not None and not waits_for_restart:
                for part in cell.system.parts:
                    part.on_ask_stashed(cell, item.id)
        if cell.system.closing:
            on_work_waiting(cell)
    else:
        cell.refuse(item)


def take_stashed(cell: Cell) -> list[object]:
    """Empty the stash and return its items in order, leaving out cancelled messages."""
    extras = cell.extras_if_made
    if extras is None or not extras.stashed:
        return []
    stashed = extras.stashed
    extras.stashed = []
    return [item for item in stashed if is_still_wanted(item)]


def is_still_wanted(item: object) -> bool:
    """Return False for an ask whose sender has stopped waiting, or a cancelled timer's message."""
    _message, reply = unpack_item(item)
    is_given_up = reply is not None and reply.done()
    return not is_given_up and not is_from_cancelled_timer(item)


def unstash_all(cell: Cell) -> int:
    """Move the stashed messages to the front of the mailbox, and return their number."""
    cell = cell.front
    items = take_stashed(cell)
    if items:
        cell.system.world.put_back(cell, items)
    return len(items)


def take_user_messages(cell: Cell) -> list[object]:
    """Remove and return an actor's pending messages, starting with the stashed messages.

    System messages stay in the mailbox.
    """
    stashed = take_stashed(cell) + cell.system.world.take_in_transit(cell)
    mailbox = cast("CellMailbox | None", cell.mailbox)
    if type(mailbox) is MessageQueue:
        return [*stashed, *mailbox.take_matching(lambda _: True, None)]
    if not isinstance(mailbox, deque):
        return stashed
    user_items: list[object] = []
    system_items: list[object] = []
    for item in mailbox:
        message, _reply = unpack_item(item)
        if isinstance(message, SystemMessage):
            system_items.append(item)
        else:
            user_items.append(item)
    if user_items:
        mailbox.clear()
        mailbox.extend(system_items)
    return stashed + user_items
