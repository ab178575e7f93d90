"""Remove the asks from a mailbox whose senders have stopped waiting, as after a timeout.

Such an ask is skipped when its turn comes. But while the actor is stuck, the asks would pile up and
keep their messages in memory. So the live world reports each sender that leaves.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, cast

from effactor_interpreters.runtime.state.envelope import unpack_item
from effactor_interpreters.runtime.state.mailbox import MessageQueue
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.mailbox import CellMailbox

_ITEMS_FOR_EACH_CANCELED: Final = 32
"""A mailbox is searched when one in this number of its items may be a canceled ask. So the cost for
each canceled ask does not grow with the mailbox."""


def asker_left(cell: Cell) -> None:
    """Count an ask whose sender has left. If there are enough of them, remove those that wait."""
    cell = cell.front
    configuration = cell.configuration
    activation = None if configuration is None else configuration.activation
    if activation is not None:
        cell = activation.cell  # the ask may have been sent to an earlier incarnation
    extras = cell.extras
    extras.canceled_asks += 1
    mailbox = cast("CellMailbox | None", cell.mailbox)
    waiting = len(extras.stashed)
    if mailbox is not None:
        waiting += len(mailbox)
    if activation is not None:
        waiting += activation.pending_count
    if extras.canceled_asks * _ITEMS_FOR_EACH_CANCELED < waiting:
        return

    extras.canceled_asks = 0
    if activation is not None:
        activation.forget_canceled_asks()
    extras.stashed = [item for item in extras.stashed if not _is_canceled(item)]
    if type(mailbox) is deque:
        _remove_canceled(mailbox)
    elif type(mailbox) is MessageQueue:
        _remove_canceled(mailbox.items)
        mailbox.forget_canceled_asks()


def _remove_canceled(items: deque[object]) -> None:
    remaining = [item for item in items if not _is_canceled(item)]
    if len(remaining) < len(items):
        items.clear()  # in place, because refs and a running batch hold the deque
        items.extend(remaining)


def _is_canceled(item: object) -> bool:
    message, reply = unpack_item(item)
    return reply is not None and not isinstance(message, SystemMessage) and reply.done()
