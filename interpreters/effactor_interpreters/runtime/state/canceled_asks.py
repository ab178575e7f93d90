"""Remove the asks from a mailbox whose senders have stopped waiting."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.runtime.state.envelope import unpack_item
from effactor_interpreters.runtime.state.mailbox import MessageQueue
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell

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
    message, reply = unpack_item(item)
    return reply is None or isinstance(message, SystemMessage) or not reply.done()
