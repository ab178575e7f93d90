"""`Store`: where persistent actors keep their states and their replies."""

from __future__ import annotations

from collections.abc import Sequence
from importlib.resources import files
from typing import Any, Final, NamedTuple, Protocol, TypeAlias

Row: TypeAlias = Sequence[Any]
"""A row as a database driver returns it. Only its query says what types the columns have."""

PRUNED_AT_ONCE: Final = 5000
"""The most replies that one transaction deletes, so that other writers do not wait for long."""


class StoredReply(NamedTuple):
    """The reply to a message that an actor has handled.

    Attributes:
        id: The id of the message.
        at: When it was handled, in seconds since 1970.
        message: The name of the message's class, a space, and the digest of the message.
        body: The encoded exit of the handler.
    """

    id: str
    at: float
    message: str
    body: str


class StoredActor(NamedTuple):
    """What a store has about an actor and one id of a message.

    Attributes:
        version: How often the actor was saved.
        state: Its encoded state; None if it was never saved.
        reply: The reply to the message with this id; None if there was no such message.
    """

    version: int
    state: str | None
    reply: StoredReply | None


def read_schema(file_name: str) -> str:
    """Return the text of one of the `.sql` files of this package."""
    return files("effactor_interpreters.storage").joinpath(file_name).read_text(encoding="utf-8")


def stored_actor(message_id: str, row: Row | None) -> StoredActor:
    """Convert a driver's row with version, state, at, message and body; None is for no row."""
    if row is None:
        return StoredActor(version=0, state=None, reply=None)
    version, state, at, message, body = row
    if body is None:
        return StoredActor(version, state, reply=None)
    return StoredActor(version, state, StoredReply(message_id, at, message, body))


class Store(Protocol):
    """Holds the states and replies of persistent actors. All its errors are `StoreFailed`.

    Attributes:
        path: Names the store in texts. It has no password.
    """

    path: str

    async def start(self) -> None:
        """Check that the store can be used."""

    async def load(self, name: str, message_id: str) -> StoredActor:
        """Return the state of an actor, and its reply to the message with this id."""
        ...

    async def save(self, name: str, version: int, state: str, reply: StoredReply) -> bool:
        """Store a state and a reply in one transaction, and raise the version by one.

        Returns:
            False if *version* is not the latest any more. Then nothing is stored.
        """
        ...

    async def prune(self, until: float) -> bool:
        """Delete some of the replies up to this time; return whether there were any."""
        ...

    async def close(self) -> None:
        """Close the connections. A later call connects again."""
