"""An in-memory replacement for Redis mailboxes in simulations. It outlives actors and systems.

Each command is a separate simulation step, so that a crash can happen before or after it. An idle
consumer sets no timer unless a lease may expire, so a simulation with idle actors is quiescent.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import final

from effactor_interpreters.redis.connection import Settings, server_name
from effactor_interpreters.redis.server import Added, Entry, Fields, StoredReply


@dataclass(eq=False)
class _Stored:
    """A stream entry, and which consumer has claimed it."""

    fields: Fields
    attempts: int = 0
    consumer: str | None = None
    renewed: float = -inf


@dataclass(eq=False)
class _Stream:
    """The simulated Redis stream of one mailbox."""

    entries: dict[bytes, _Stored] = field(default_factory=dict[bytes, _Stored])
    dead_letters: set[bytes] = field(default_factory=set[bytes])  # only their entry ids
    added: int = 0
    maxlen: int | None = None
    waiters: list[asyncio.Future[None]] = field(default_factory=list[asyncio.Future[None]])

    def wake(self) -> None:
        for waiter in self.waiters:
            if not waiter.done():
                waiter.set_result(None)
        self.waiters.clear()


@final
class MemoryServers:
    """All Redis servers of one simulation.

    Attributes:
        clock: Returns virtual time, in seconds.
        streams: The mailboxes, keyed by (server name, key).
        replies: The reply queue of each connected client, keyed by the client's name.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self.clock: Callable[[], float] = clock
        self.streams: defaultdict[tuple[str, str], _Stream] = defaultdict(_Stream)
        self.replies: dict[str, asyncio.Queue[StoredReply]] = {}

    def connect(self, url: str, _settings: Settings | None, client: str) -> MemoryServer:
        """Connect the client named *client* to the simulated server at *url*."""
        self.replies[client] = asyncio.Queue()
        return MemoryServer(self, server_name(url), client)

    async def step(self) -> None:
        """Yield to the simulator, so that each command runs as a separate step."""
        await asyncio.sleep(0)


@final
class MemoryServer:
    """A `Server` in memory."""

    def __init__(self, servers: MemoryServers, name: str, client: str) -> None:
        self._servers = servers
        self._name = name
        self._client = client

    async def add(self, key: str, entries: Sequence[Fields], maxlen: int | None) -> Added:
        """Append the entries for which there is room."""
        await self._servers.step()
        stream = self._servers.streams[self._name, key]
        maxlen = stream.maxlen or maxlen
        if maxlen is not None:
            room = max(0, maxlen - len(stream.entries))
            entries = entries[:room]
        for fields in entries:
            stream.added += 1
            stream.entries[b"%d-0" % stream.added] = _Stored(fields)
        stream.wake()
        return Added(len(entries), maxlen or 0)

    def reader(self, key: str, name: str, lease: float, maxlen: int | None) -> MemoryReader:
        stream = self._servers.streams[self._name, key]
        return MemoryReader(self._servers, stream, name, lease, maxlen)

    async def take_replies(self) -> list[StoredReply]:
        """Wait for the next reply."""
        return [await self._servers.replies[self._client].get()]

    async def has_dead_letter(self, key: str, position: bytes) -> bool:
        """Return whether the mailbox *key* has the dead letter with this entry id."""
        return position in self._servers.streams[self._name, key].dead_letters

    async def drop_dead_letter(self, key: str, position: bytes) -> None:
        """Delete a dead letter of the mailbox *key*."""
        self._servers.streams[self._name, key].dead_letters.discard(position)

    async def close(self) -> None:
        """Discard this client's reply queue."""
        self._servers.replies.pop(self._client, None)


@final
class MemoryReader:
    """A `Reader` in memory."""

    def __init__(
        self, servers: MemoryServers, stream: _Stream, name: str, lease: float, maxlen: int | None
    ) -> None:
        self._servers = servers
        self._stream = stream
        self._name = name
        self._lease = lease
        self._maxlen = maxlen

    async def join(self) -> None:
        """Set the mailbox's `maxlen`."""
        await self._servers.step()
        self._stream.maxlen = self._maxlen

    async def eviction_policy(self) -> str:
        """Return "", because the simulated server never evicts keys."""
        return ""

    async def claim_ages(self) -> dict[bytes, float]:
        """Return the seconds since each claim was last renewed, keyed by entry id."""
        await self._servers.step()
        now = self._servers.clock()
        return {
            position: now - stored.renewed
            for position, stored in self._stream.entries.items()
            if stored.consumer is not None
        }

    async def take(self) -> Entry | None:
        """Claim the oldest entry that is unclaimed or whose lease has expired.

        If there is none, wait for a change and return None.
        """
        await self._servers.step()
        now = self._servers.clock()
        entries = self._stream.entries
        for position, stored in entries.items():
            if now - stored.renewed >= self._lease:
                is_taken_over = stored.consumer is not None
                entry = Entry(position, stored.fields, stored.attempts + 1, is_taken_over)
                stored.consumer = self._name
                stored.renewed = now
                if not is_taken_over:
                    stored.attempts = entry.attempt
                return entry
        changed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._stream.waiters.append(changed)
        # Check for expired leases four times per lease period, like the real Redis consumer.
        await asyncio.wait([changed], timeout=self._lease / 4 if entries else None)
        return None

    async def renew(self, entry: Entry) -> bool:
        """Renew the claim, unless another consumer has taken it over."""
        await self._servers.step()
        stored = self._stream.entries.get(entry.position)
        if stored is None or stored.consumer != self._name:
            return False
        stored.renewed = self._servers.clock()
        stored.attempts = entry.attempt
        return True

    def acknowledge(self, entry: Entry, reply: StoredReply | None) -> None:
        """Deliver the reply and delete the entry, both immediately."""
        self._stream.entries.pop(entry.position, None)
        if reply is not None and reply.client in self._servers.replies:
            self._servers.replies[reply.client].put_nowait(reply)

    async def store_dead_letter(self, entry: Entry, reason: str) -> bytes:
        """Keep only the entry id. A test finds dead letters in `system.dead_letters` instead."""
        self._stream.dead_letters.add(entry.position)
        return entry.position

    async def leave(self, tried: Entry | None) -> None:
        """Expire this consumer's leases, so that other consumers can take its entries."""
        await self._servers.step()
        for stored in self._stream.entries.values():
            if stored.consumer == self._name:
                stored.renewed = -inf
                stored.attempts = max(0, stored.attempts - 1) if tried is None else tried.attempt
        self._stream.wake()

    async def close(self) -> None:
        """Do nothing: there is no connection."""
