"""Fail an ask that has waited in a mailbox for longer than its time to live."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.replies import when_settled

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope


def start_expiry_timer(envelope: MessageEnvelope, reply: Any) -> None:
    """Let an ask that begins to wait fail at the end of its time to live, if it still waits."""
    lives, cell = envelope.time_to_live, envelope.cell
    if lives is None or envelope.is_limited or reply.done():
        return

    def over() -> None:
        envelope.is_limited = False
        waits = envelope.reply is not None and not envelope.is_handled  # or it is on its way
        if waits and not reply.done():
            refuse(cell, envelope.message, reply, Refusal(envelope.expired_error()), envelope)
            cell.system.world.asker_left(cell)

    envelope.is_limited = True
    left = max(0.0, envelope.sent + lives - cell.clock())
    what = f"time to live of {type(envelope.message).__name__} to {cell.ref.path}"
    when_settled(reply, cell.system.world.call_later(left, over, what).cancel)
