"""The commands for a mailbox on a real server.

For the mailbox `orders`, the keys are the stream `orders`, its limit `orders:maxlen`, and the
stream `orders:dead-letters`. A client that asks has the stream `effactor:replies:<name>`.

A full server refuses XADD, XGROUP CREATE and each MULTI. A consumer needs none of these to handle
and delete a message, so a full server can be drained.
"""

from __future__ import annotations

import logging
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.errors import ServerFull
from effactor_interpreters.redis.connection import Command, CommandRefused, Connection, settings_of
from effactor_interpreters.redis.server import Added, Entry, Fields, StoredReply

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.redis.connection import Settings

_log = logging.getLogger("effactor.redis")

GROUP: Final = "actors"
_BLOCK_MILLISECONDS: Final = 1000
_MIN_BLOCK_MILLISECONDS: Final = 10
_PAGE: Final = 100
_END: Final = 2**63  # a position behind all entries
_REPLY_SECONDS: Final = 300
"""For how long the replies to a client are kept after the last one, if the client is gone."""

# Three checks must be atomic with their commands, and Redis has no command for them.
_ADD_IF_ROOM: Final = """
local maxlen = tonumber(redis.call('GET', KEYS[2]))
local width = tonumber(ARGV[1])
local count = (#ARGV - 1) / width
if maxlen then count = math.max(0, math.min(count, maxlen - redis.call('XLEN', KEYS[1]))) end
for i = 0, count - 1 do
  redis.call('XADD', KEYS[1], '*', unpack(ARGV, 2 + i * width, 1 + (i + 1) * width))
end
return {count, maxlen or 0}
"""
# XCLAIM alone would take back a claim that another consumer has taken over during a pause.
_SET_OWN_CLAIM: Final = """
local group, name, position = ARGV[1], ARGV[2], ARGV[3]
if #redis.call('XPENDING', KEYS[1], group, position, position, 1, name) == 0 then return 0 end
return #redis.call('XCLAIM', KEYS[1], group, name, 0, position, 'JUSTID', unpack(ARGV, 4))
"""
# The entries that a deleted consumer had claimed would never be delivered again. One without claims
# can be deleted although it lives, because its next read creates it again.
_DELETE_CONSUMERS_WITHOUT_CLAIMS: Final = """
for _, consumer in ipairs(redis.call('XINFO', 'CONSUMERS', KEYS[1], ARGV[1])) do
  local name, claims = consumer[2], consumer[4]
  if claims == 0 then redis.call('XGROUP', 'DELCONSUMER', KEYS[1], ARGV[1], name) end
end
"""


def dead_letters_key(key: str) -> str:
    """Return the key of the dead letters of a mailbox."""
    return f"{key}:dead-letters"


def _maxlen_key(key: str) -> str:
    return f"{key}:maxlen"


def _replies_key(client: str) -> str:
    return f"effactor:replies:{client}"


def flattened(fields: Fields) -> list[bytes]:
    """Return fields as the arguments of XADD."""
    return [part for field in fields.items() for part in field]


def entries_of(reply: list[Any]) -> list[Entry]:
    """Read the list of entries in a reply."""
    return [
        Entry(position, dict(zip(parts[::2], parts[1::2], strict=True)))
        for position, parts in reply
    ]


def _entries_of_read(reply: list[Any] | None) -> list[Entry]:
    """Read the reply of XREAD or XREADGROUP for one stream."""
    if not reply:
        return []
    [(_key, entries)] = reply
    return entries_of(entries)


@final
class RedisStreams:
    """A `Server` on Redis. It has one connection to send, and one to wait for replies."""

    def __init__(self, url: str, settings: Settings | None, client: str) -> None:
        """Begin unconnected. Without *settings*, the URL is all that the server needs."""
        settings = settings or settings_of(url, url)
        self._settings = settings
        self._sending = Connection(settings)
        self._receiving = Connection(settings)
        self._replies_key = _replies_key(client)
        self._taken: list[bytes] = []  # the positions of replies that are yet to be deleted

    async def add(self, key: str, entries: Sequence[Fields]) -> Added:
        """Append entries, which all have the same number of fields."""
        parts = [part for fields in entries for part in flattened(fields)]
        width = len(parts) // len(entries)
        command: Command = ("EVAL", _ADD_IF_ROOM, 2, key, _maxlen_key(key), width, *parts)
        [added] = await self._sending.call(command)
        return Added(*added)

    def reader(self, key: str, name: str, lease: float, maxlen: int | None) -> StreamReader:
        """Make a consumer with a connection of its own, on which it blocks."""
        return StreamReader(Connection(self._settings), key, name, lease, maxlen)

    async def take_replies(self) -> list[StoredReply]:
        """Read replies. Only the next call deletes them, so a lost connection loses none."""
        key = self._replies_key
        commands: list[Command] = [("XDEL", key, *self._taken)] if self._taken else []
        commands.append(("XREAD", "COUNT", _PAGE, "BLOCK", _BLOCK_MILLISECONDS, "STREAMS", key, 0))
        *_, found = await self._receiving.call(*commands)
        entries = _entries_of_read(found)
        self._taken = [entry.position for entry in entries]
        return [
            StoredReply(
                reply_to=entry.text(b"reply_to"),
                kind=entry.text(b"kind"),
                type_name=entry.text(b"type"),
                data=entry.fields.get(b"data", b""),
            )
            for entry in entries
        ]

    async def close(self) -> None:
        """Delete the stream of replies, and disconnect."""
        try:
            if self._receiving.has_connected:
                with suppress(OSError):  # then it expires
                    await self._sending.call(("DEL", self._replies_key))
        finally:
            await self._receiving.close()
            await self._sending.close()


class _Claim(NamedTuple):
    """A line of XPENDING."""

    position: bytes
    consumer: bytes
    idle_milliseconds: int
    deliveries: int


@final
class StreamReader:
    """A `Reader` on Redis: one consumer of the group."""

    def __init__(
        self, connection: Connection, key: str, name: str, lease: float, maxlen: int | None
    ) -> None:
        self._connection = connection
        self._key = key
        self._name = name
        self._lease_milliseconds = round(lease * 1000)
        self._maxlen = maxlen
        # For so long a read blocks. Then the consumer looks for leases that have ended.
        quarter = max(self._lease_milliseconds // 4, _MIN_BLOCK_MILLISECONDS)
        self._block_milliseconds = min(quarter, _BLOCK_MILLISECONDS)
        self._next_search = 0.0
        self._deferred: list[Command] = []  # they are sent before the next command, until confirmed
        self._must_recover = False

    async def _call(self, command: Command) -> Any:
        """Send a command behind the deferred ones, and return its reply, which has no type."""
        deferred = self._deferred
        replies: list[Any] = []
        try:
            await self._connection.exchange([*deferred, command], replies)
        finally:
            self._deferred = deferred[len(replies) :]
        *confirmations, reply = replies
        for confirmation in confirmations:
            if isinstance(confirmation, Exception):
                text = "%s: a reply or an acknowledgment was not stored: %s"
                _log.warning(text, self._key, confirmation)
        if isinstance(reply, Exception):
            raise reply
        return reply

    async def join(self) -> None:
        """Create the group at the start of the stream, which may have entries already."""
        key = self._key
        try:
            await self._delete_idle_consumers()
        except CommandRefused as error:
            if "NOGROUP" not in str(error) and "no such key" not in str(error):
                raise
            await self._create_group()
        # It reads nothing, but shows at once if the user may not read.
        await self._call(
            ("XREADGROUP", "GROUP", GROUP, self._name, "COUNT", 1, "STREAMS", key, _END)
        )
        if self._maxlen is None:
            await self._call(("DEL", _maxlen_key(key)))
        else:
            with suppress(ServerFull):  # it refuses all messages anyway
                await self._call(("SET", _maxlen_key(key), self._maxlen))

    async def _create_group(self) -> None:
        try:
            await self._call(("XGROUP", "CREATE", self._key, GROUP, 0, "MKSTREAM"))
        except CommandRefused as error:
            if "BUSYGROUP" not in str(error):  # else another actor has just created it
                raise

    async def _delete_idle_consumers(self) -> None:
        await self._call(("EVAL", _DELETE_CONSUMERS_WITHOUT_CLAIMS, 1, self._key, GROUP))

    async def _claims(self, *arguments: str | int) -> list[_Claim]:
        lines = await self._call(("XPENDING", self._key, GROUP, *arguments))
        return [_Claim(*line) for line in lines]

    async def _own_claims(self) -> list[_Claim]:
        return await self._claims("-", "+", _PAGE, self._name)

    async def claim_ages(self) -> dict[bytes, float]:
        """Return the ages of the oldest claims."""
        claims = await self._claims("-", "+", _PAGE)
        return {claim.position: claim.idle_milliseconds / 1000 for claim in claims}

    async def take(self) -> Entry | None:
        """Claim an entry."""
        try:
            return await self._recover() or await self._take_over() or await self._read()
        except OSError:
            self._must_recover = True
            raise

    async def _recover(self) -> Entry | None:
        """After an error: the server may have lost the group, or we the reply to a read."""
        if not self._must_recover:
            return None
        await self.join()
        claims = await self._own_claims()
        entry = None
        if claims:
            # An older one is a dead letter that could not be stored, and waits for its lease.
            latest = min(claims, key=lambda claim: claim.idle_milliseconds)
            entry = await self._claim(latest, 0, attempt=latest.deliveries)
        self._must_recover = False
        return entry

    async def _take_over(self) -> Entry | None:
        """Claim the oldest entry whose lease has ended."""
        if time.monotonic() < self._next_search:
            return None
        lease = self._lease_milliseconds
        for claim in await self._claims("IDLE", lease, "-", "+", _PAGE):
            entry = await self._claim(claim, lease, attempt=claim.deliveries + 1)
            if entry is not None:
                await self._delete_idle_consumers()
                return entry
        self._next_search = time.monotonic() + self._block_milliseconds / 1000
        return None

    async def _claim(self, claim: _Claim, min_idle: int, attempt: int) -> Entry | None:
        """Return None if the entry is deleted, or another consumer has just claimed it."""
        command = ("XCLAIM", self._key, GROUP, self._name, min_idle, claim.position)
        for entry in entries_of(await self._call((*command, "RETRYCOUNT", attempt))):
            return entry._replace(attempt=attempt)
        return None

    async def _read(self) -> Entry | None:
        limits = ("COUNT", 1, "BLOCK", self._block_milliseconds)
        command = ("XREADGROUP", "GROUP", GROUP, self._name, *limits, "STREAMS", self._key, ">")
        entries = _entries_of_read(await self._call(command))
        return entries[0] if entries else None

    async def renew(self, entry: Entry) -> bool:
        """Claim the entry again, which resets its age."""
        return await self._set_claim(entry.position, "RETRYCOUNT", entry.attempt)

    async def _set_claim(self, position: bytes, *options: str | int) -> bool:
        command = ("EVAL", _SET_OWN_CLAIM, 1, self._key, GROUP, self._name, position, *options)
        return bool(await self._call(command))

    def acknowledge(self, entry: Entry, reply: StoredReply | None) -> None:
        """Defer the commands, so that they need no round trip of their own."""
        if reply is not None:
            key = _replies_key(reply.client)
            about = ("reply_to", reply.reply_to, "kind", reply.kind, "type", reply.type_name)
            self._deferred.append(("XADD", key, "*", *about, "data", reply.data))
            self._deferred.append(("EXPIRE", key, _REPLY_SECONDS))
        # In this order: Redis drops the claim of a deleted entry by itself, but it would keep an
        # acknowledged entry for ever.
        self._deferred.append(("XDEL", self._key, entry.position))
        self._deferred.append(("XACK", self._key, GROUP, entry.position))

    async def store_dead_letter(self, entry: Entry, reason: str) -> None:
        """Copy all fields, also those that this version does not know."""
        fields = {**entry.fields, b"reason": reason.encode(errors="backslashreplace")}
        await self._call(("XADD", dead_letters_key(self._key), "*", *flattened(fields)))

    async def leave(self, tried: Entry | None) -> None:
        """Make its claims older than any lease, and delete the consumer if it has none."""
        for claim in await self._own_claims():
            attempts = claim.deliveries - 1  # if a canceled read has claimed it
            if tried is not None and tried.position == claim.position:
                attempts = tried.attempt
            await self._set_claim(claim.position, "TIME", 1, "RETRYCOUNT", attempts)
        await self._delete_idle_consumers()

    async def close(self) -> None:
        """Disconnect."""
        await self._connection.close()
