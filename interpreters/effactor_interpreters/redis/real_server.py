"""`RedisStreams`: stores messages and reads replies on a real server."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final, final

from effactor_interpreters.redis.claims_and_redelivery import StreamReader
from effactor_interpreters.redis.connection import Command, Connection, Settings, settings_of
from effactor_interpreters.redis.keys_and_entries import (
    BLOCK_MILLISECONDS,
    PAGE,
    dead_letters_key,
    entries_of_read,
    flatten_fields,
    maxlen_key,
    replies_key,
)
from effactor_interpreters.redis.server import Added, Fields, StoredReply

# Checking `maxlen` and adding entries must be atomic. Redis has no command for that, so we use a
# script.
_ADD_IF_ROOM: Final = """
local maxlen = tonumber(redis.call('GET', KEYS[2]) or ARGV[1])
local width = tonumber(ARGV[2])
local count = (#ARGV - 2) / width
if maxlen then count = math.max(0, math.min(count, maxlen - redis.call('XLEN', KEYS[1]))) end
for i = 0, count - 1 do
  redis.call('XADD', KEYS[1], '*', unpack(ARGV, 3 + i * width, 2 + (i + 1) * width))
end
return {count, maxlen or 0}
"""


@final
class RedisStreams:
    """A `Server` on Redis. It has one connection to send, and one to wait for replies."""

    def __init__(self, url: str, settings: Settings | None, client: str) -> None:
        """Create the client without connecting. *settings* defaults to those in the URL."""
        settings = settings or settings_of(url, url)
        self._settings = settings
        self._sending = Connection(settings)
        self._receiving = Connection(settings)
        self._replies_key = replies_key(client)
        self._taken: list[bytes] = []  # ids of replies that were read but not yet deleted

    async def add(self, key: str, entries: Sequence[Fields], maxlen: int | None) -> Added:
        """Append entries, which all have the same number of fields."""
        parts = [part for fields in entries for part in flatten_fields(fields)]
        width = len(parts) // len(entries)
        command: Command = (
            "EVAL",
            _ADD_IF_ROOM,
            2,
            key,
            maxlen_key(key),
            maxlen or "",
            width,
            *parts,
        )
        [added] = await self._sending.call(command)
        return Added(*added)

    def reader(self, key: str, name: str, lease: float, maxlen: int | None) -> StreamReader:
        """Create a reader. It gets its own connection, because its reads block."""
        return StreamReader(Connection(self._settings), key, name, lease, maxlen)

    async def take_replies(self) -> list[StoredReply]:
        """Read replies. They are deleted by the next call, so a dropped connection loses none."""
        key = self._replies_key
        commands: list[Command] = [("XDEL", key, *self._taken)] if self._taken else []
        commands.append(("XREAD", "COUNT", PAGE, "BLOCK", BLOCK_MILLISECONDS, "STREAMS", key, 0))
        *_, found = await self._receiving.call(*commands)
        entries = entries_of_read(found)
        self._taken = [entry.position for entry in entries]
        return [
            StoredReply(
                reply_to=entry.text(b"reply_to"),
                kind=entry.text(b"kind"),
                type_name=entry.text(b"type"),
                data=entry.fields.get(b"data", b""),
                dead_letter=entry.fields.get(b"dead_letter", b""),
                details=entry.fields.get(b"details", b""),
            )
            for entry in entries
        ]

    async def has_dead_letter(self, key: str, position: bytes) -> bool:
        """Return whether the mailbox *key* has the dead letter with this entry id."""
        [found] = await self._sending.call(("XRANGE", dead_letters_key(key), position, position))
        return bool(found)

    async def drop_dead_letter(self, key: str, position: bytes) -> None:
        """Delete a dead letter of the mailbox *key*."""
        await self._sending.call(("XDEL", dead_letters_key(key), position))

    async def close(self) -> None:
        """Delete the stream of replies, and disconnect."""
        try:
            if self._receiving.has_connected:
                with suppress(OSError):  # if this fails, the stream expires by itself
                    await self._sending.call(("DEL", self._replies_key))
        finally:
            await self._receiving.close()
            await self._sending.close()
