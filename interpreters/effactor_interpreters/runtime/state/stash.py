"""Take messages out of a mailbox that stays open: expired, abandoned or stashed ones."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

from effactor.actors._ref import binding_of
from effactor.programs._stash_and_become import Stash, UnstashAll
from effactor_interpreters.runtime.state.cell_extras import NO_MESSAGE, STASHED
from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, item_of, opened
from effactor_interpreters.runtime.state.mailbox import MessageQueue, inbox_at_server
from effactor_interpreters.runtime.state.replies import when_settled
from effactor_interpreters.runtime.state.runs import actor_of
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.cell import Cell


def limit_wait(envelope: MessageEnvelope, reply: Any) -> None:
    """Let an ask that begins to wait fail at the end of its time to live, if it still waits."""
    lives, cell = envelope.time_to_live, envelope.cell
    if lives is None or envelope.is_limited or reply.done():
        return

    def over() -> None:
        envelope.is_limited = False
        waits = envelope.reply is not None and not envelope.is_handled  # or it is on its way
        if waits and not reply.done():
            refuse(cell, envelope.message, reply, Refusal(envelope.outlived()), envelope)
            cell.system.world.asker_left(cell)

    envelope.is_limited = True
    left = max(0.0, envelope.sent + lives - cell.clock())
    what = f"time to live of {type(envelope.message).__name__} to {cell.ref.path}"
    when_settled(reply, cell.system.world.call_later(left, over, what).cancel)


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
    if getattr(binding_of(actor.front.ref), "is_elsewhere", False):
        raise RuntimeError(
            f"stash: {owner.full_path} runs on a host, and its mailbox is at home; keep the "
            "message in the actor's state instead"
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
        cell.extras.stashed.append(item)
        if reply is not None and type(item) is MessageEnvelope:
            limit_wait(item, reply)
    else:
        cell.refuse(item)


def take(cell: Cell) -> list[Any]:
    """Take out the stashed items, in order, except asks whose senders have given up."""
    extras = cell.extras_if_made
    if extras is None or not extras.stashed:
        return []
    items, extras.stashed = extras.stashed, []
    return [item for item in items if (reply := opened(item)[1]) is None or not reply.done()]


def put_back(cell: Cell) -> int:
    """Put what was set aside back before all other messages; return how many that were."""
    cell = cell.front
    items = take(cell)
    if items:
        cell.system.world.put_back(cell, items)
    return len(items)


def take_messages(cell: Cell) -> list[Any]:
    """Take out the messages that wait for an actor, first those that were set aside.

    What is the runtime's own stays.
    """
    mailbox: Any = cell.mailbox
    if type(mailbox) is MessageQueue:
        return take(cell) + mailbox.take_those(lambda _: True, None)
    items = list(mailbox or ())
    messages = [item for item in items if not isinstance(opened(item)[0], SystemMessage)]
    if messages:
        mailbox.clear()
        mailbox.extend(item for item in items if isinstance(opened(item)[0], SystemMessage))
    return take(cell) + messages


_SHARE: Final = 32


def asker_left(cell: Cell) -> None:
    """Learn that the sender of a message has left. The message may still wait.

    All that waits is looked through once a 32nd of it may be withdrawn. So the cost of each such
    ask does not grow with the mailbox.
    """
    cell = cell.front
    configuration = cell.configuration
    activation = None if configuration is None else configuration.activation
    if activation is not None:
        cell = activation.cell  # the ask may have been sent to an earlier incarnation
    extras = cell.extras
    extras.withdrawn += 1
    mailbox: Any = cell.mailbox
    waiting = len(extras.stashed) + (0 if mailbox is None else len(mailbox))
    if activation is not None:
        waiting += activation.pending_count
    if extras.withdrawn * _SHARE < waiting:
        return
    extras.withdrawn = 0
    if activation is not None:
        activation.forget_canceled_asks()
    extras.stashed = [item for item in extras.stashed if _is_wanted(item)]
    if type(mailbox) is deque:
        _forget(mailbox)  # pyright: ignore[reportUnknownArgumentType]
    elif type(mailbox) is MessageQueue:
        _forget(mailbox.items)
        mailbox.forget_canceled_asks()


def _forget(items: deque[Any]) -> None:
    wanted = [item for item in items if _is_wanted(item)]
    if len(wanted) < len(items):
        items.clear()
        items.extend(wanted)


def _is_wanted(item: Any) -> bool:
    message, reply = opened(item)
    return reply is None or isinstance(message, SystemMessage) or not reply.done()
