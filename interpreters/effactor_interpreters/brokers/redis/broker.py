"""`RedisBroker`: carries messages between processes, over a Redis server."""

from __future__ import annotations

import os
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, final

from typing_extensions import override

from effactor._arguments import check_type, count, number
from effactor.topics._broker import Broker, no_group
from effactor.topics._codecs import Codec
from effactor_interpreters.brokers.redis.client import (
    decode,
    encode,
    pack,
    pairs,
    redis_clients,
    unpack,
    wrong_partitions,
)
from effactor_interpreters.brokers.redis.consumer_group import GroupAtServer, Publication
from effactor_interpreters.brokers.redis.dead_letters import read_letter
from effactor_interpreters.brokers.redis.session import Session

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.topics._broker import Listener, Member, StoredLetter
    from effactor.topics._topic import Key, Subscription, Topic


class Lag(NamedTuple):
    """How far a consumer group is behind in a partition.

    Attributes:
        topic: Name of the topic.
        group: Name of the group.
        partition: Number of the partition.
        behind: How many messages it has not acknowledged.
        members: How many members the group has, for all partitions.
    """

    topic: str
    group: str
    partition: int
    behind: int
    members: int


async def lag(session: Session) -> list[Lag]:
    """List all groups, by topic, group and partition."""
    (topics,) = await session.call(("SMEMBERS", f"{session.prefix}topics"))
    found: list[Lag] = []
    for name in sorted(topics):
        log = f"{session.prefix}topic:{name.decode()}"
        counts, groups = await session.call(("HGETALL", log), ("HGETALL", f"{log}:groups"))
        ends = dict(pairs(counts))
        for group, state in pairs(groups):
            rules = decode(state)
            members = len(rules.get("members", ()))
            for partition, first in enumerate(rules["next"]):
                behind = int(ends.get(str(partition).encode(), 0)) - first
                found.append(Lag(name.decode(), group.decode(), partition, behind, members))
    return sorted(found)


class Extension(Protocol):
    """What a higher layer does with the session of a broker, besides topics."""

    async def finish(self) -> None:
        """Finish its work; the session is closed next."""
        ...


@final
class RedisBroker(Broker):
    """A broker that connects processes through a Redis server: `RedisBroker("redis://localhost")`.

    It needs `pip install 'effactor[redis]'`, and Redis 7 or later.

    Args:
        server: The URL of the server, with credentials if necessary; a
            `redis.asyncio.ConnectionPool`, whose settings are used; or a `RedisModel` in a
            simulation.
        prefix: Prefix of all keys in Redis.
        capacity: Number of messages that a partition keeps for its groups. If there are more, the
            oldest message becomes a dead letter.
        patience: Seconds without contact to the server after which a process counts as dead.
        codec: Encodes messages and replies between actors whose types neither a handler nor the
            message declares.
    """

    def __init__(
        self,
        server: Any,
        *,
        prefix: str = "effactor:",
        capacity: int = 100_000,
        patience: float = 10.0,
        codec: Codec | None = None,
    ) -> None:
        """Create the broker. The first system that uses it connects to the server."""
        where = "RedisBroker"
        self._capacity = count(where, "capacity", capacity)
        number(where, "patience", patience, least=0.1)
        self.codec: Final = codec or Codec()
        check_type(where, "prefix", prefix, str, "a str")
        check_type(where, "codec", self.codec, Codec, "a Codec")
        self._new_session = partial(Session, *redis_clients(where, server), prefix, patience)
        self._inherited: list[Session] = []
        self._begin()

    def _begin(self) -> None:
        """Begin all that belongs to one process."""
        self._pid = os.getpid()
        self._listeners: tuple[Listener, ...] = ()
        self._session = self._new_session()
        self.session.inbox.receivers["publish"] = self._published
        self.session.inbox.receivers["wake"] = self._woken
        self.session.renewals.append(self._renew)
        self.session.reconnections.append(self._look)
        self._wanted: Counter[str] = Counter()  # the topics of subscribers; "" stands for all
        self._groups: dict[str, dict[str, GroupAtServer]] = {}  # by topic and name
        self._senders: dict[bytes, Any] = {}  # of messages that this process has published
        self._number = 0
        self.extension: Extension | None = None

    @property
    def session(self) -> Session:
        """The session of this process. The child of a fork begins with nothing of its parent.

        :meta private:
        """
        if self._pid != os.getpid():
            self._inherited.append(self._session)  # its end would close the parent's connections
            self._begin()
        return self._session

    @override
    def __repr__(self) -> str:
        return f"<RedisBroker {self.session.address}>"

    @override
    async def start(self) -> None:
        """Connect."""
        await self.session.start()

    @override
    async def finish(self) -> None:
        """Wait until the server has everything, and leave it if no system needs it any more."""
        for group in self._all_groups():
            await group.idle()
        if not self._listeners:
            if self.extension is not None:
                await self.extension.finish()
            for group in self._all_groups():
                group.end()
            self._groups.clear()
            await self.session.close()

    # ------------------------------------------------------------ publishing

    @override
    def publish(
        self, topic: Topic[Any], message: Any, key: Key | None, sender: Any
    ) -> Awaitable[Any]:
        """Send a message to the server."""
        commands = self.publishing(topic, message, key, sender, self._capacity, "drop_oldest")
        self.expect(topic)
        read = partial(self.outcome, topic, self._capacity)
        outcome = self.session.call(*commands, adds=True, read=read)
        return self._heard(outcome) if topic.compact else outcome

    def expect(self, topic: Topic[Any]) -> None:
        """Let the groups of this process look for a message, after the call that is made next.

        :meta private:
        """
        for group in self._groups.get(topic.name, {}).values():
            group.expect()

    def publishing(
        self,
        topic: Topic[Any],
        message: Any,
        key: Key | None,
        sender: Any,
        capacity: int,
        rule: str,
    ) -> list[tuple[Any, ...]]:
        """Return the commands that publish a message.

        :meta private:
        """
        name, known = topic.name, encode(key)
        packed = b"" if message is None and topic.compact else pack(topic.codec.encode(message))
        partition = "" if key is None else topic.partition_of(key)
        origin = b""
        if sender is not None and (self._wanted[name] or self._wanted[""]):
            self._number += 1
            origin = f"{self.session.process}/{self._number}".encode()
            self._senders[origin] = sender
        how = topic.partitions, partition, known, packed, origin, capacity, rule
        commands: list[tuple[Any, ...]] = [("publish", name, *how)]
        if topic.compact:
            latest = f"{self.session.prefix}latest:{name}"
            commands.append(("HSET", latest, known, packed) if packed else ("HDEL", latest, known))
        return commands

    @override
    def prepare(self, topic: Topic[Any], message: Any, key: Key | None) -> Any:
        """Return a `Publication`."""
        commands = self.publishing(topic, message, key, None, self._capacity, "drop_oldest")
        return Publication(topic, commands, partial(self.outcome, topic, self._capacity))

    def outcome(self, topic: Topic[Any], capacity: int, results: list[Any]) -> bytes:
        """Read what the server says of a message; return the number of our own entry, or b"".

        :meta private:
        """
        entry, lost = results[0]
        if entry == b"partitions":
            raise wrong_partitions(topic, int(lost))
        if lost:
            reason = (
                f"the topic {topic.name} is full: its groups have not handled {capacity} messages"
            )
            for listener in self._listeners:
                listener.lost(topic.name, unpack(lost), reason)
        return entry  # type: ignore[no-any-return]

    async def _heard(self, outcome: Awaitable[bytes]) -> None:
        """Wait until the listeners of this process have received a message, too."""
        if entry := await outcome:
            await self.session.inbox.heard(entry)

    # ------------------------------------------------------------ subscribers without a group

    @override
    def attach(self, listener: Listener) -> Callable[[], None]:
        """Tell a listener of the messages of the topics that it listens to."""
        _ = self.session  # after a fork, this forgets the listeners of the parent
        self._listeners = *self._listeners, listener

        def detach() -> None:
            self._listeners = tuple(each for each in self._listeners if each is not listener)

        return detach

    @override
    def listen(self, name: str) -> Callable[[], None]:
        """Let the server send us the messages of a topic, until the result is called."""
        self._wanted[name] += 1
        if self._wanted[name] == 1:
            self.session.enter(f"subscribers:{name}")

        def ends() -> None:
            self._wanted[name] -= 1
            if not self._wanted[name]:
                self.session.leave(f"subscribers:{name}")

        return ends

    def _renew(self) -> None:
        """Begin again: the server has forgotten this process."""
        self._senders.clear()
        for group in self._all_groups():
            group.begin()
            group.look()

    def _published(
        self, topic: bytes, sender: bytes, key: bytes, message: bytes, _end: bytes
    ) -> None:
        name, of = topic.decode(), self._senders.pop(sender, None)
        decoded = unpack(message) if message else None
        for listener in self._listeners:
            if listener.wants(name):
                listener.receive(name, decoded, decode(key), of)

    # ------------------------------------------------------------ consumer groups

    @override
    def join(self, subscription: Subscription[Any], wake: Callable[[], None]) -> Member:
        """Join the consumer group of a subscription."""
        topic: Any = subscription.topics
        groups, name = self._groups.setdefault(topic.name, {}), str(subscription.group)
        if name not in groups:
            groups[name] = GroupAtServer(self.session, topic, name)
        return groups[name].join(subscription.lease, wake)

    def _all_groups(self) -> list[GroupAtServer]:
        return [group for groups in self._groups.values() for group in groups.values()]

    def _look(self) -> None:
        """Let all groups look: the server may be another one, or have lost its last second."""
        for group in self._all_groups():
            group.look()

    def _woken(self, topic: bytes) -> None:
        for group in self._groups.get(topic.decode(), {}).values():
            group.look()

    @override
    async def count_members(self, topic: str, group: str) -> int:
        """Count the members of a group whose processes are there."""
        session = self.session
        (state,) = await session.call(("HGET", f"{session.prefix}topic:{topic}:groups", group))
        members = decode(state).get("members", ()) if state else ()
        processes = [member.partition("/")[0] for member in members]
        inboxes = (f"{session.prefix}inbox:{each}" for each in processes)
        return sum(await session.call(*(("EXISTS", inbox) for inbox in inboxes)))

    # ------------------------------------------------------------ dead letters

    @override
    async def dead_letters(
        self, topic: str | None = None, group: str | None = None
    ) -> list[StoredLetter]:
        """List the messages that consumer groups and mailboxes have given up, the oldest first."""
        found: list[StoredLetter] = []
        key, after = f"{self.session.prefix}dead-letters", "-"
        while page := (await self.session.call(("XRANGE", key, after, "+", "COUNT", 100)))[0]:
            read, after = [read_letter(*entry) for entry in page], b"(" + page[-1][0]
            found += (it for it in read if topic in {None, it.topic} and group in {None, it.group})
        return found

    @override
    async def resend(self, letter: StoredLetter) -> bool:
        """Move a dead letter to the end of its partition, for the group that gave it up alone."""
        where = letter.topic, letter.partition, letter.group, letter.id
        (moved,) = await self.session.call(("resend", letter.entry, *where))
        if moved is None:
            raise no_group(letter)
        return bool(moved)

    @override
    async def drop(self, letter: StoredLetter) -> bool:
        """Delete a dead letter."""
        key = f"{self.session.prefix}dead-letters"
        return any(await self.session.call(("XDEL", key, letter.entry)))

    # ------------------------------------------------------------ compact topics

    @override
    async def latest(self, topic: Topic[Any]) -> dict[Key, Any]:
        """Return the last message of each key of a compact topic."""
        found = await self.session.call(("HGETALL", f"{self.session.prefix}latest:{topic.name}"))
        return {decode(key): unpack(message) for key, message in pairs(found[0])}
