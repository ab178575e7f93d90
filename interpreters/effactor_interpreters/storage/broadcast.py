"""`Broadcast`: the interface for sending a text to all processes that use one Postgres schema."""

from collections.abc import Coroutine
from typing import Any, Final, Protocol

MAX_TEXT: Final = 16 << 20
"""The most characters in a text. A receiver keeps no more than that of an unfinished text."""


class BroadcastOwner(Protocol):
    """Receives the texts of a `Broadcast`, and runs its background task."""

    def on_text(self, text: str) -> None:
        """Receive a text that this or another process has sent."""

    def on_unreachable(self, reason: str) -> None:
        """Report that we cannot listen for now. This is called once for each outage."""

    def on_gap(self) -> None:
        """Report that we listen again, and may have missed texts. No later text has arrived yet."""

    def spawn(self, work: Coroutine[Any, Any, None]) -> object:
        """Run *work* in a background task, which the owner cancels before it calls `close`."""


class Broadcast(Protocol):
    """One process's connection to the others. All processes get the texts in the same order."""

    async def connect(self) -> None:
        """Return when we are listening, or raise `StoreFailed`."""

    def keep_listening(self) -> None:
        """Listen from now on, and reconnect whenever necessary. A second call does nothing."""

    async def send(self, text: str) -> None:
        """Send an ASCII text of up to `MAX_TEXT` characters, and wait until our own owner has it.

        Raises:
            StoreFailed: If the text was not sent, or if we cannot tell whether it was.
        """

    def close(self) -> None:
        """Stop listening."""
