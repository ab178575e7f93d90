"""Fail an ask as soon as it has waited in a mailbox for longer than its time to live.

A tell needs no timer, because nobody waits for it: it is skipped when its turn comes. See
`MessageEnvelope.reason_to_skip`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor_interpreters.runtime.state.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.state.replies import when_settled

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.replies import Reply


def start_expiry_timer(envelope: MessageEnvelope, reply: Reply) -> None:
    """Let an ask that begins to wait fail at the end of its time to live, if it still waits."""
    time_to_live = envelope.time_to_live
    if time_to_live is None or envelope.has_expiry_timer or reply.done():
        return
    cell = envelope.cell

    def expire() -> None:
        envelope.has_expiry_timer = False
        # Otherwise its handler runs, or its reply is on the way.
        still_waits = envelope.reply is not None and not envelope.is_handled
        if still_waits and not reply.done():
            refuse(cell, envelope.message, reply, Refusal(envelope.expired_error()), envelope)
            cell.system.world.asker_left(cell)

    envelope.has_expiry_timer = True
    seconds_left = max(0.0, envelope.sent + time_to_live - cell.clock())
    what = f"time to live of {type(envelope.message).__name__} to {cell.ref.path}"
    timer = cell.system.world.call_later(seconds_left, expire, what)
    when_settled(reply, timer.cancel)
