"""The server interface that mailboxes use. Redis and its simulated replacement implement it.

Every async method may raise `OSError`. Methods that store data may also raise `ServerFull`.
"""

from collections.abc import Sequence
from typing import NamedTuple, Protocol

type Fields = dict[bytes, bytes]


class Entry(NamedTuple):
    """An entry in a Redis stream.

    Attributes:
        position: The entry id that the server assigned.
        attempt: The number of this delivery, starting at 1.
        is_taken_over: Whether the entry was taken over after an earlier claim expired. If so, the
            server does not count this attempt until `renew` is called.
    """

    position: bytes
    fields: Fields
    attempt: int = 1
    is_taken_over: bool = False

    def text(self, name: bytes) -> str:
        """Return a field as text; it is empty if the entry lacks the field."""
        return self.fields.get(name, b"").decode(errors="backslashreplace")

    @property
    def message_id(self) -> str:
        """The id that the sender chose, or the entry id if a foreign sender gave none."""
        return self.text(b"id") or self.position.decode()

    @property
    def is_ask(self) -> bool:
        """Whether the entry's sender wants a reply."""
        return bool(self.fields.get(b"reply_to"))


class StoredReply(NamedTuple):
    """The reply to an ask.

    Attributes:
        reply_to: The name of the client that has asked, a slash, and the number of its ask.
        kind: "result", "failure", "raised" or "refused".
        dead_letter: The entry id of the dead letter that keeps a failed ask until its sender has
            got this reply. Empty if there is none.
        details: What the JSON in `data` does not show of the value; empty for nothing.
    """

    reply_to: str
    kind: str
    type_name: str
    data: bytes
    dead_letter: bytes = b""
    details: bytes = b""

    @property
    def client(self) -> str:
        """The name of the client that has asked."""
        return self.reply_to.partition("/")[0]


class Added(NamedTuple):
    """How many entries fitted into the mailbox, and the mailbox's `maxlen` (0 for no limit)."""

    number: int
    maxlen: int


class Reader(Protocol):
    """One consumer of a mailbox. It claims at most one entry at a time."""

    async def join(self) -> None:
        """Create the mailbox if it is missing, and store its `maxlen`."""

    async def eviction_policy(self) -> str:
        """Return the server's eviction policy, or "" if it never evicts or does not say."""
        ...

    async def claim_ages(self) -> dict[bytes, float]:
        """Return the seconds since each claim was last renewed, keyed by entry id."""
        ...

    async def take(self) -> Entry | None:
        """Claim an entry whose lease has expired, or else a new entry.

        Returns None if no entry arrives for a while. If the call is cancelled, `leave` releases any
        entry that it has already claimed.
        """
        ...

    async def renew(self, entry: Entry) -> bool:
        """Renew our claim, and store `entry.attempt`. Return False if we lost the claim."""
        ...

    def acknowledge(self, entry: Entry, reply: StoredReply | None) -> None:
        """Send the reply and delete the entry. This may be deferred until the next server call."""

    async def store_dead_letter(self, entry: Entry, reason: str) -> bytes:
        """Copy an entry to the dead letters, and return the entry id of the copy."""
        ...

    async def leave(self, tried: Entry | None) -> None:
        """Release the stream entry that we have claimed, so that others can take it immediately.

        Args:
            tried: The claimed entry, with the number of attempts that were really made; None if the
                consumer knows of no claim.
        """

    async def close(self) -> None:
        """Disconnect."""


class Server(Protocol):
    """One client's view of a server."""

    async def add(self, key: str, entries: Sequence[Fields], maxlen: int | None) -> Added:
        """Append as many entries as fit, in order.

        *maxlen* applies only if the receiving actor has not stored its own limit.
        """
        ...

    def reader(self, key: str, name: str, lease: float, maxlen: int | None) -> Reader:
        """Make a consumer with a unique name; *lease* is in seconds."""
        ...

    async def take_replies(self) -> list[StoredReply]:
        """Wait for replies to this client; the list is empty if none came for a while."""
        ...

    async def has_dead_letter(self, key: str, position: bytes) -> bool:
        """Return whether the mailbox *key* has the dead letter with this entry id."""
        ...

    async def drop_dead_letter(self, key: str, position: bytes) -> None:
        """Delete a dead letter of the mailbox *key*."""

    async def close(self) -> None:
        """Delete the replies to this client, and disconnect."""
