"""What a run's history may show of a user's signal.

Only the type that a wait declares says which fields of a signal are hidden, and plain JSON has no
type. So we show the value as a wait has received it, after its conversion. Of a signal that waits,
or that was set aside, we show only the size.
"""

from typing import TYPE_CHECKING

from effactor.programs._signals import is_reserved

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.events import JournalEvent, Reaction


def is_users_signal(event: JournalEvent) -> bool:
    """Return whether *event* has the value of a signal that effactor has not sent itself."""
    is_signal = event.kind in {"signal", "set aside"} and not event.is_resumed_step
    return is_signal and not is_reserved(event.key)


def received_body(reaction: Reaction, position: str, sent: str) -> str:
    """Return the encoded value that the wait at *position* has received for the body *sent*."""
    return reaction.converted.get(position, sent)


def size_text(length: int) -> str:
    """Return what stands for a value of this stored length, until a wait has received it."""
    return "<1 character>" if length == 1 else f"<{length:,} characters>"
