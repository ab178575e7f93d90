"""Asks that wait in vain: cancelled ones are removed from the mailbox, and expired ones fail."""

from collections import deque
from typing import TYPE_CHECKING, Final, cast

from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, unpack_item
from effactor_interpreters.runtime.state.mailbox import CellMailbox, MessageQueue
from effactor_interpreters.runtime.state.replies import Reply, when_settled
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


_ITEMS_FOR_EACH_CANCELLED: Final = 32
"""We purge a mailbox when its ratio of items to cancelled asks drops to this number. A purge scans
the whole mailbox, so this threshold keeps the average cost per cancellation constant.
"""


def on_ask_cancelled(cell: Cell) -> None:
    """Count a cancelled ask, and purge the mailbox of cancelled asks if there are many.

    Normally the actor just skips cancelled asks as it reaches them. But if the actor is stuck, they
    would pile up in memory.
    """
    cell = cell.front
    configuration = cell.configuration
    activation = None if configuration is None else configuration.activation
    if activation is not None:
        cell = activation.cell  # the virtual actor may have restarted since the ask was sent
    extras = cell.extras
    extras.cancelled_asks += 1
    mailbox = cast("CellMailbox | None", cell.mailbox)
    waiting = len(extras.stashed)
    if mailbox is not None:
        waiting += len(mailbox)
    if activation is not None:
        waiting += activation.pending_count
    if extras.cancelled_asks * _ITEMS_FOR_EACH_CANCELLED < waiting:
        return

    extras.cancelled_asks = 0
    if activation is not None:
        activation.forget_cancelled_asks()
    extras.stashed = [item for item in extras.stashed if not _is_cancelled(item)]
    if type(mailbox) is deque:
        _remove_cancelled(mailbox)
    elif type(mailbox) is MessageQueue:
        mailbox.close_run()
        _remove_cancelled(mailbox.items)
        mailbox.forget_cancelled_asks()


def _remove_cancelled(items: deque[object]) -> None:
    remaining = [item for item in items if not _is_cancelled(item)]
    if len(remaining) < len(items):
        items.clear()  # modify in place, because refs and the handler loop hold this deque
        items.extend(remaining)


def _is_cancelled(item: object) -> bool:
    message, reply = unpack_item(item)
    return reply is not None and not isinstance(message, SystemMessage) and reply.done()


def start_expiry_timer(envelope: MessageEnvelope, reply: Reply) -> None:
    """Start a timer that fails a queued ask when its time to live ends.

    A tell needs no timer, because nobody waits for it. The actor skips an expired tell when it
    reaches it: see `MessageEnvelope.reason_to_skip`.
    """
    time_to_live = envelope.time_to_live
    if time_to_live is None or envelope.has_expiry_timer or reply.done():
        return
    cell = envelope.cell

    def expire() -> None:
        envelope.has_expiry_timer = False
        # The ask must not expire if its handler is running or has already replied.
        still_waits = envelope.reply is not None and not envelope.is_being_handled
        if still_waits and not reply.done():
            refuse(cell, envelope.message, reply, Refusal(envelope.expired_error()), envelope)
            cell.system.world.on_ask_cancelled(cell)

    envelope.has_expiry_timer = True
    seconds_left = max(0.0, envelope.sent + time_to_live - cell.clock())
    what = f"time to live of {type(envelope.message).__name__} to {cell.ref.path}"
    timer = cell.system.world.call_later(seconds_left, expire, what)
    when_settled(reply, timer.cancel)
