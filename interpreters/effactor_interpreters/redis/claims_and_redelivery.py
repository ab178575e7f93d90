"""`StreamReader`: claims and acknowledges Redis stream entries, and takes over expired claims.

A server that is out of memory refuses XADD, XGROUP CREATE and every MULTI. A consumer needs none of
these to handle and delete a message, and it joins the group with a script that is exempt from the
memory limit. A full server can therefore still be drained.

The script's `allow-oom` flag provides that exemption. The script can go if Redis ever accepts the
commands for joining a group while it is full:
https://github.com/redis/redis-doc/blob/1044224477fceacc5af56a636b0a7495d19e533c/docs/interact/programmability/lua-api.md
"""

import re
import time
from typing import Any, Final, NamedTuple, final

from effactor._internal.shown_errors import get_logger
from effactor_interpreters.redis.connection import Command, CommandRefused, Connection
from effactor_interpreters.redis.keys_and_entries import (
    BLOCK_MILLISECONDS,
    PAGE,
    dead_letters_key,
    entries_of,
    entries_of_read,
    flatten_fields,
    maxlen_key,
    replies_key,
)
from effactor_interpreters.redis.server import Entry, StoredReply

_log = get_logger("effactor.redis")


GROUP: Final = "actors"
_MIN_BLOCK_MILLISECONDS: Final = 10
_END: Final = 2**63  # a stream id that is greater than any entry's id
_REPLY_SECONDS: Final = 300
"""How many seconds Redis keeps a client's reply stream after the last reply.

The expiry removes the streams of clients that have died.
"""


_ALSO_IF_FULL: Final = "#!lua flags=allow-oom\nreturn redis.call(unpack(ARGV))"


# Updates a claim only if we still own it. A bare XCLAIM would steal the entry back from a consumer
# that took it over while our process was paused. The script can be removed if XCLAIM gets an option
# to check the current owner:
# https://github.com/redis/redis-doc/blob/2587c439834a6d66926fe975453a9cd4383acd29/commands/xclaim.md
_SET_OWN_CLAIM: Final = """
local group, name, position = ARGV[1], ARGV[2], ARGV[3]
if #redis.call('XPENDING', KEYS[1], group, position, position, 1, name) == 0 then return 0 end
return #redis.call('XCLAIM', KEYS[1], group, name, 0, position, 'JUSTID', unpack(ARGV, 4))
"""


# Deletes only consumers without pending entries, because a deleted consumer's pending entries would
# never be redelivered. Deleting a live consumer is harmless: its next read recreates it.
_DELETE_CONSUMERS_WITHOUT_CLAIMS: Final = """
for _, consumer in ipairs(redis.call('XINFO', 'CONSUMERS', KEYS[1], ARGV[1])) do
  local name, claims = consumer[2], consumer[4]
  if claims == 0 then redis.call('XGROUP', 'DELCONSUMER', KEYS[1], ARGV[1], name) end
end
"""


class _Claim(NamedTuple):
    """One row of an XPENDING reply: an entry that was delivered but not yet acknowledged."""

    position: bytes
    consumer: bytes
    idle_milliseconds: int
    deliveries: int


@final
class StreamReader:
    """The `Reader` for a real Redis server: one consumer in the stream's consumer group."""

    def __init__(
        self, connection: Connection, key: str, name: str, lease: float, maxlen: int | None
    ) -> None:
        self._connection = connection
        self._key = key
        self._name = name
        self._lease_milliseconds = round(lease * 1000)
        self._maxlen = maxlen
        # A read blocks for at most a quarter of the lease, so that we check for expired leases
        # often enough.
        quarter = max(self._lease_milliseconds // 4, _MIN_BLOCK_MILLISECONDS)
        self._block_milliseconds = min(quarter, BLOCK_MILLISECONDS)
        self._next_search = 0.0
        # Commands to send ahead of the next command. Each stays in this list until the server has
        # replied to it.
        self._deferred: list[Command] = []
        self._must_recover = False

    async def _call(self, command: Command) -> Any:
        """Send any deferred commands followed by *command*, and return the reply to *command*."""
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
        """Create the consumer group if needed, and store the mailbox's size limit in Redis.

        A new group starts at the beginning of the stream, which may already have entries.
        """
        key = self._key
        try:
            await self._delete_idle_consumers()
        except CommandRefused as error:
            if "NOGROUP" not in str(error) and "no such key" not in str(error):
                raise
            await self._create_group()
        # This read returns nothing. It only makes us fail early if the Redis user lacks read
        # permission.
        await self._call(
            ("XREADGROUP", "GROUP", GROUP, self._name, "COUNT", 1, "STREAMS", key, _END)
        )
        if self._maxlen is None:
            await self._call(("DEL", maxlen_key(key)))
        else:
            await self._call_also_if_full(maxlen_key(key), ("SET", maxlen_key(key), self._maxlen))

    async def _call_also_if_full(self, key: str, command: Command) -> None:
        await self._call(("EVAL", _ALSO_IF_FULL, 1, key, *command))

    async def eviction_policy(self) -> str:
        """Return the server's eviction policy, or "" if it is `noeviction` or unknown.

        We read it from INFO, because most hosting providers forbid CONFIG.
        """
        try:
            info: bytes = await self._call(("INFO", "memory"))
        except CommandRefused:
            return ""
        found = re.search(r"maxmemory_policy:(\S+)", info.decode())
        return "" if found is None or found[1] == "noeviction" else found[1]

    async def _create_group(self) -> None:
        try:
            await self._call_also_if_full(
                self._key, ("XGROUP", "CREATE", self._key, GROUP, 0, "MKSTREAM")
            )
        except CommandRefused as error:
            if "BUSYGROUP" not in str(error):  # BUSYGROUP: another actor just created the group
                raise

    async def _delete_idle_consumers(self) -> None:
        await self._call(("EVAL", _DELETE_CONSUMERS_WITHOUT_CLAIMS, 1, self._key, GROUP))

    async def _claims(self, *arguments: str | int) -> list[_Claim]:
        lines = await self._call(("XPENDING", self._key, GROUP, *arguments))
        return [_Claim(*line) for line in lines]

    async def _own_claims(self) -> list[_Claim]:
        return await self._claims("-", "+", PAGE, self._name)

    async def claim_ages(self) -> dict[bytes, float]:
        """Return the idle time in seconds of the oldest pending entries, keyed by entry id."""
        claims = await self._claims("-", "+", PAGE)
        return {claim.position: claim.idle_milliseconds / 1000 for claim in claims}

    async def take(self) -> Entry | None:
        """Claim the next entry to handle, or return None if none arrives for a while."""
        try:
            return await self._recover() or await self._take_over() or await self._read()
        except OSError:
            self._must_recover = True
            raise

    async def _recover(self) -> Entry | None:
        """After a connection error, rejoin the group, which the server may have lost.

        Returns:
            The entry that our last read claimed, if the reply to that read was lost.
        """
        if not self._must_recover:
            return None
        await self.join()
        claims = await self._own_claims()
        entry = None
        if claims:
            # Our last read may have claimed an entry before the connection broke, and that would be
            # our newest claim. Leave any older claims alone. They are entries that we failed to
            # move to the dead letters, and are retried when their leases expire.
            latest = min(claims, key=lambda claim: claim.idle_milliseconds)
            entry = await self._claim(latest, 0)
        self._must_recover = False
        return entry

    async def _take_over(self) -> Entry | None:
        """Claim the oldest entry whose lease has expired."""
        if time.monotonic() < self._next_search:
            return None
        lease = self._lease_milliseconds
        for claim in await self._claims("IDLE", lease, "-", "+", PAGE):
            entry = await self._claim(claim, lease)
            if entry is not None:
                await self._delete_idle_consumers()
                return entry._replace(attempt=entry.attempt + 1, is_taken_over=True)
        self._next_search = time.monotonic() + self._block_milliseconds / 1000
        return None

    async def _claim(self, claim: _Claim, min_idle: int) -> Entry | None:
        """Claim a pending entry without increasing its delivery count.

        Return None if the entry was deleted, or another consumer has just claimed it.
        """
        command = ("XCLAIM", self._key, GROUP, self._name, min_idle, claim.position)
        for entry in entries_of(await self._call((*command, "RETRYCOUNT", claim.deliveries))):
            return entry._replace(attempt=claim.deliveries)
        return None

    async def _read(self) -> Entry | None:
        limits = ("COUNT", 1, "BLOCK", self._block_milliseconds)
        command = ("XREADGROUP", "GROUP", GROUP, self._name, *limits, "STREAMS", self._key, ">")
        entries = entries_of_read(await self._call(command))
        return entries[0] if entries else None

    async def renew(self, entry: Entry) -> bool:
        """Renew our claim on *entry*. Return False if we no longer own it."""
        return await self._set_claim(entry.position, "RETRYCOUNT", entry.attempt)

    async def _set_claim(self, position: bytes, *options: str | int) -> bool:
        command = ("EVAL", _SET_OWN_CLAIM, 1, self._key, GROUP, self._name, position, *options)
        return bool(await self._call(command))

    def acknowledge(self, entry: Entry, reply: StoredReply | None) -> None:
        """Queue the reply and the entry's deletion.

        They are sent with the next command, to save a round trip.
        """
        if reply is not None:
            key = replies_key(reply.client)
            about = ("reply_to", reply.reply_to, "kind", reply.kind, "type", reply.type_name)
            kept = ("dead_letter", reply.dead_letter) if reply.dead_letter else ()
            details = ("details", reply.details) if reply.details else ()
            self._deferred.append(("XADD", key, "*", *about, "data", reply.data, *kept, *details))
            self._deferred.append(("EXPIRE", key, _REPLY_SECONDS))
        # Send XDEL before XACK, in case the connection breaks between them. If an entry is deleted
        # but not acknowledged, Redis cleans up by itself. An entry that is acknowledged but not
        # deleted would stay in the stream forever.
        self._deferred.append(("XDEL", self._key, entry.position))
        self._deferred.append(("XACK", self._key, GROUP, entry.position))

    async def store_dead_letter(self, entry: Entry, reason: str) -> bytes:
        """Copy an entry to the dead letter stream, including any fields we do not recognize."""
        fields = {**entry.fields, b"reason": reason.encode(errors="backslashreplace")}
        command: Command = ("XADD", dead_letters_key(self._key), "*", *flatten_fields(fields))
        position: bytes = await self._call(command)
        return position

    async def leave(self, tried: Entry | None) -> None:
        """Expire our claims so that others can take them, and delete consumers without claims."""
        for claim in await self._own_claims():
            # Any claimed entry other than `tried` comes from a read that we cancelled. No handler
            # has seen it, so do not count that delivery as an attempt.
            attempts = max(0, claim.deliveries - 1)
            if tried is not None and tried.position == claim.position:
                attempts = tried.attempt
            await self._set_claim(claim.position, "TIME", 1, "RETRYCOUNT", attempts)
        await self._delete_idle_consumers()

    async def close(self) -> None:
        await self._connection.close()
