"""`RedisMailbox`: an actor mailbox that is stored in a Redis stream."""

import asyncio
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Any, Final, cast, final, override

from effactor._internal.arguments import Duration, check_type, count, in_seconds
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._mailbox_order_and_overflow import Inbox, Queued
from effactor.actors._mailboxes import Mailbox
from effactor.actors._ref import ActorRef
from effactor.topics._codecs import Codec
from effactor.topics._topic import MAX_ATTEMPTS
from effactor_interpreters.redis.clients import clients_of, start_task
from effactor_interpreters.redis.connection import Settings, settings_of
from effactor_interpreters.redis.consumer import Consumer
from effactor_interpreters.redis.encoding import codec_of
from effactor_interpreters.redis.server import Reader
from effactor_interpreters.runtime.actors.finding import ref_at
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of

_MAX_CONSUMERS: Final = 32
"""The most messages that a pool or a reentrant actor handles concurrently. Each concurrent message
needs its own Redis connection.
"""


@final
class RedisMailbox(Mailbox):
    """A mailbox that is stored in Redis: `RedisMailbox("redis://localhost", "orders")`.

    Any process can send to it with `ActorRef.at("redis://localhost/orders")`, also while no actor
    runs. When `tell` has returned, the message is handled at least once, or becomes a dead letter.
    An ask ends with its reply, the handler's error, or `AskLost` after its timeout. If the ask has
    no timeout, or `math.inf`, its timeout is 30 seconds. A stored ask is handled even if its sender
    has left. If it then fails, it becomes a dead letter. If a sender crashes just when the handler
    fails, its ask can become a dead letter although the sender has got the error.

    Several actors with the same mailbox share its messages. With one actor, they keep their order.
    An actor that stops leaves the waiting messages in Redis, also in a graceful stop. It cannot
    stash messages, stream replies, or be virtual. In a simulation, the mailbox is in memory.

    **Repeated crashes.** A crash uses up an attempt of every message that the process was handling.
    After repeated crashes, effactor handles these messages one at a time, so that only the message
    that causes the crashes becomes a dead letter. New messages do not wait for that. So if several
    messages may cause crashes, keep *max_attempts* well above their number.

    **A full server.** When Redis is full, actors can still start and handle messages, which frees
    memory. But Redis refuses their replies, so a stored ask can end with `AskLost`. A message that
    cannot move to the dead letters stays, and comes again after the *lease*.

    **Sentinel.** If two deployments use the same service name, a system tells them apart by their
    Sentinels, and sends each message to the deployment of its mailbox. The system then raises
    `ValueError` if both deployments have a mailbox with the same key, or if you use an address
    before its `RedisMailbox`.

    The mailbox needs the extra `redis`, and Redis 7 or later.

    Args:
        redis: The URL of the server, a `redis.asyncio.Redis`, or its `ConnectionPool`. The mailbox
            makes its own connections with these settings.
        key: The key of the stream, without `/`, `?` and `@`.
        maxlen: Number of messages that the mailbox holds, including those being handled; None for
            no limit. A sender waits for room, and gets `MailboxFull` if no message has left for 10
            seconds. The limit set by the most recently started actor applies to all senders. If no
            actor has set one, a sender uses the limit of the mailbox on which it called `ref`.
        max_attempts: Number of attempts to handle a message that was told, or whose process
            crashes. Then it becomes a dead letter, which `effactor mailbox` lists and resends.
            The pause between attempts doubles from 0.1 to 10 seconds.
        lease: Seconds after which another actor takes the message of a process that is silent.
            A running handler keeps its message, unless it blocks the event loop for that long.

    Attributes:
        address: What `ActorRef.at` takes. It has no credentials.
    """

    def __init__(
        self,
        redis: object,
        key: str,
        maxlen: int | None = None,
        *,
        max_attempts: int = MAX_ATTEMPTS,
        lease: Duration = 30.0,
    ) -> None:
        check_type("RedisMailbox", "key", key, str, "a string")
        if not key or any(character in key for character in "/?@"):
            raise ValueError(
                "RedisMailbox: key is a part of an address, so it must not be empty nor contain "
                f"'/', '?' or '@', got {quoted(key)}"
            )
        if maxlen is not None:
            count("RedisMailbox", "maxlen", maxlen, hint="; use None for no limit")
        self.key: Final = key
        self.capacity = maxlen
        self.max_attempts: Final = count("RedisMailbox", "max_attempts", max_attempts)
        self.lease: Final = in_seconds("RedisMailbox", "lease", lease, above=True)
        self._settings = settings_of("RedisMailbox", redis)
        self.address: Final = f"{self._settings.url}/{key}"

    def ref(self, system: ActorSystem) -> ActorRef[Any]:
        """Return the ref of this mailbox, for a server that needs a password or other settings.

        From now on, the system uses these settings for all addresses of the server. So do systems
        that spawn an actor with this mailbox.

        Args:
            system: The system that sends.

        Returns:
            A ref that equals `ActorRef.at(mailbox.address)`.

        Raises:
            ValueError: If the system uses a mailbox with this key and service name at other
                Sentinels.
        """
        check_type("RedisMailbox.ref", "system", system, ActorSystem, "an ActorSystem")
        state = system_of(system)
        state.bind()
        client = clients_of(state).client(self._settings.url, self.key, self._settings)
        client.limits[self.key] = self.capacity
        return ref_at(state, self.address)

    @override
    def open(self) -> Inbox:
        """Make the inbox of one actor."""
        return _RedisInbox(self, self._settings)

    @override
    def __repr__(self) -> str:
        return f"RedisMailbox({self._settings.url!r}, {self.key!r}, maxlen={self.capacity})"


@final
class _RedisInbox(Inbox):
    """Stores messages for an actor in Redis, and queues those that its consumers read back."""

    is_elsewhere = True

    def __init__(self, mailbox: RedisMailbox, settings: Settings) -> None:
        self._mailbox = mailbox
        self._settings = settings
        self._claimed: deque[Queued] = deque()
        self._consumers: list[Consumer] = []
        self._is_closed = False

    @override
    def _set_owning_cell(self, actor: Cell) -> None:
        self._cell = actor
        clients = clients_of(actor.system)
        self._client = clients.client(self._settings.url, self._mailbox.key, self._settings)
        self._codec = _codec_for(actor)

    def _new_reader(self) -> Reader:
        mailbox = self._mailbox
        name = self._cell.system.world.identity()
        return self._client.server.reader(mailbox.key, name, mailbox.lease, mailbox.capacity)

    @override
    async def connect(self) -> None:
        reader = self._new_reader()
        try:
            await reader.join()
            await reader.leave(None)
            policy = await reader.eviction_policy()
        finally:
            await reader.close()
        # The policies `volatile-*` delete only keys that expire, which a mailbox does not.
        if policy.startswith("allkeys"):
            raise ValueError(
                f"RedisMailbox: {self._settings.url} has maxmemory-policy {policy}, so it may "
                "delete a mailbox with all its messages; set that policy to noeviction, or use "
                "another server than that of your cache"
            )
        self._client.has_reached_server = True

    @override
    def started(self) -> None:
        if self._is_closed or self._cell.system.closing:
            return
        self._codec = _codec_for(self._cell)
        self._cell.extras.consumes.append(f"the mailbox {self._mailbox.address}")
        for _ in range(self._concurrency()):
            self._start_consumer()

    def _concurrency(self) -> int:
        router = self._cell.own_router
        if router is None:
            return 1
        return min(router.max_concurrency or _MAX_CONSUMERS, _MAX_CONSUMERS)

    def _start_consumer(self) -> None:
        cell = self._cell
        mailbox = self._mailbox
        reader = self._new_reader()
        consumer = Consumer(
            cell,
            reader,
            self._codec,
            partial(self._client.failed_asks.watch, mailbox.key),
            lease=mailbox.lease,
            max_attempts=mailbox.max_attempts,
            is_only_consumer=self._concurrency() == 1,
        )
        self._consumers.append(consumer)
        running = clients_of(cell.system).consumers
        task = start_task(cell.system, consumer.run(), f"consumer of {mailbox.key}")
        running[task] = consumer.stop
        task.add_done_callback(running.pop)

    @override
    def put(self, item: Queued) -> asyncio.Future[None] | None:
        # This inbox always gets envelopes. Only a `FifoInbox` can get a message without one.
        envelope = cast("MessageEnvelope", item)
        if any(consumer.delivering is envelope for consumer in self._consumers):
            self._claimed.append(envelope)
            return None
        stored: asyncio.Future[None] = self._cell.system.loop.create_future()
        outcome = stored if envelope.reply is None else envelope.reply
        self._client.send(self._mailbox.key, self._codec, envelope, outcome)
        if outcome is not stored:
            # This is an ask. Its reply reports any storage error, so `stored` can complete now.
            stored.set_result(None)
        return stored

    @override
    def take(self) -> Queued | None:
        return self._claimed.popleft() if self._claimed else None

    @override
    def close(self) -> Iterator[Queued]:
        """Stop reading. The messages at the server stay there, for the next actor."""
        self._is_closed = True
        for consumer in self._consumers:
            consumer.stop()
        return super().close()

    @override
    def __len__(self) -> int:
        return len(self._claimed)


def _codec_for(cell: Cell) -> Codec:
    """Return the codec for the types that an actor's handlers declare.

    For a pool, or an actor in another process, these types are only known after it has started.
    """
    router = cell.own_router
    handling = cell if router is None else next(iter(router.routees), cell)
    actor = handling.actor
    kind: type[Actor[Any]] = getattr(actor, "__effactor_placed__", type(actor))
    # mypy wrongly rejects classes as arguments of a cached function:
    # https://github.com/python/mypy/issues/11470
    return codec_of(kind.__effactor_behavior__.message_types, encoding_of(cell.system).codec)  # type: ignore[arg-type]
