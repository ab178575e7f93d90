"""`DeadLetters`: lists, resends and drops the dead letters of a mailbox on a real server."""

from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.redis.keys_and_entries import (
    dead_letters_key,
    entries_of,
    flatten_fields,
)
from effactor_interpreters.redis.server import Entry

if TYPE_CHECKING:
    from effactor_interpreters.redis.connection import Connection

_PAGE: Final = 100


@final
class DeadLetters:
    """The dead letters of one mailbox. Each has the fields of its message, and a `reason`."""

    def __init__(self, connection: Connection, key: str) -> None:
        self._connection = connection
        self._mailbox_key = key
        self._key = dead_letters_key(key)

    async def read(self) -> list[Entry]:
        """Return all dead letters, the oldest first."""
        entries: list[Entry] = []
        start = b"-"
        while True:
            [page] = await self._connection.call(("XRANGE", self._key, start, "+", "COUNT", _PAGE))
            if not page:
                return entries
            entries += entries_of(page)
            start = b"(" + entries[-1].position

    async def resend(self, entry: Entry) -> None:
        """Move a dead letter back to the mailbox, ignoring `maxlen`. Its attempt count is reset."""
        fields = {name: value for name, value in entry.fields.items() if name != b"reason"}
        fields[b"id"] = entry.message_id.encode()
        # Add and delete in separate calls, so that the dead letter is kept if the server refuses
        # the add.
        await self._connection.call(("XADD", self._mailbox_key, "*", *flatten_fields(fields)))
        await self.drop(entry)

    async def drop(self, entry: Entry) -> None:
        """Delete a dead letter."""
        await self._connection.call(("XDEL", self._key, entry.position))
