"""`RedisClients`: sends an actor system's messages to Redis mailboxes, and receives the replies."""

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context
from functools import partial
from itertools import islice, takewhile
from typing import Any, Final, NamedTuple, cast, final, override

from effactor._internal.quoting import quoted
from effactor._internal.shown_errors import get_logger
from effactor.actors._addresses import remote_address
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import AskLost, MailboxFull
from effactor.actors._ref import ActorRef
from effactor.programs._errors import Failed
from effactor.topics._codecs import Codec
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.timer_labels import ask_timeout_label
from effactor_interpreters.redis.connection import Settings, server_name
from effactor_interpreters.redis.encoding import read_error, read_value, write_message
from effactor_interpreters.redis.errors import ServerFull
from effactor_interpreters.redis.failed_asks import FailedAsks
from effactor_interpreters.redis.quarantine import Quarantine
from effactor_interpreters.redis.server import Fields, Server, StoredReply
from effactor_interpreters.runtime.actors.remote_cell import RemoteCell
from effactor_interpreters.runtime.asking.ask import timeout_callback
from effactor_interpreters.runtime.lifecycle.shutdown_gate import check_accepts_outside_work
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, reply_or_delivery
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.replies import (
    Reply,
    handler_failed,
    reject,
    settle,
    when_settled,
)
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.state.system import System

# ------------------------------------------------------------ sentinels
#
# `SentinelDirectory`: tells apart the deployments whose Sentinels use the same service name.
#
# An address has only the service name, as in `redis://mymaster/orders`. So we remember for each
# mailbox through which Sentinels it is reached. Two lists of Sentinels that share one are the same
# deployment. A server without Sentinel, whose host has that name, is a deployment of its own.
#
# Rejected: the Sentinels in the address. Addresses are stored in runs and sent to other processes,
# and must stay the same when an operator adds or replaces a Sentinel.


class Deployment(NamedTuple):
    """A server's name, and the names of its Sentinels, if it has any."""

    server: str
    sentinels: frozenset[str] = frozenset()

    def describe(self) -> str:
        if not self.sentinels:
            return "the host of that name"
        return f"the Sentinel {min(self.sentinels)}"


@final
class SentinelDirectory:
    """The deployments of the mailboxes that one system has used."""

    def __init__(self) -> None:
        self._by_server: dict[str, list[Deployment]] = {}
        self._by_mailbox: dict[tuple[str, str], Deployment] = {}  # by server and key

    def add(self, deployment: Deployment, key: str) -> Deployment:
        """Record that the mailbox *key* is in *deployment*, and return its first known form."""
        known = self._by_server.setdefault(deployment.server, [])
        overlapping = (each for each in known if each.sentinels & deployment.sentinels)
        deployment = next(overlapping, deployment)
        earlier = self._by_mailbox.setdefault((deployment.server, key), deployment)
        if earlier != deployment:
            raise ValueError(
                f"RedisMailbox: the mailboxes {quoted(key)} at {earlier.describe()} and at "
                f"{deployment.describe()} would have the same address, because their service has "
                "the same name; give one another key, or list the same Sentinels for both"
            )
        if deployment not in known:
            known.append(deployment)
        return deployment

    def find(self, server: str, key: str) -> Deployment:
        """Return the deployment that an address means."""
        if (server, key) in self._by_mailbox:
            return self._by_mailbox[server, key]
        first, *others = self._by_server.get(server) or [Deployment(server)]
        if others:
            raise ValueError(
                f"the mailbox {quoted(key)} may be at {first.describe()} or at "
                f"{others[0].describe()}, because their service has the same name; first call "
                "RedisMailbox(sentinel.master_for(...), key).ref(system)"
            )
        return first


# ------------------------------------------------------------ clients

_log = get_logger("effactor.redis")

type Connect = Callable[[str, Settings | None, str], Server]
"""A function that creates a `Server` from a URL, optional settings, and the client's name."""

ASK_TIMEOUT: Final = 30.0
"""The timeout, in seconds, for an ask that specifies none."""

SEND_TIMEOUT: Final = 10.0
"""How many seconds senders wait for a mailbox that is full or unreachable."""

RETRY_PAUSE: Final = 0.1
"""Seconds between two attempts to reach a server, or to find room in a mailbox."""

_MAX_UNSENT: Final = 10_000
_MAX_PROXIES: Final = 10_000
_BATCH_SIZE: Final = 100


def clients_of(system: System) -> RedisClients:
    # The cast is needed because the runtime does not import this module, and so cannot name
    # `RedisClients` as the return type.
    return cast("RedisClients", system.world.redis_clients(system))


def start_task(system: System, work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
    """Start a background task owned by *system*.

    It gets an empty context, so it inherits no context variables from the current handler.
    """
    task: asyncio.Task[None] = system.loop.create_task(work, name=name, context=Context())
    system.world.observer.on_task_of_system(task, system)
    return task


class _Unsent(NamedTuple):
    """A message that has not been stored on the server yet.

    Attributes:
        outcome: What the sender waits for: the reply to an ask, or the confirmation of a tell.
    """

    envelope: MessageEnvelope
    fields: Fields
    outcome: Reply


class _Ask(NamedTuple):
    """An ask that waits for its reply from the mailbox *key*."""

    key: str
    envelope: MessageEnvelope
    reply: Reply


@final
class Client:
    """Sends one system's messages to one server, preserving the order for each mailbox.

    Attributes:
        server: The server, which consumers also use to create their readers.
        has_reached_server: Whether a message was stored or an actor has connected. Until then,
            connection errors are not retried, because the URL may be wrong.
        limits: The `maxlen` of each mailbox whose `ref` method was called with this system.
    """

    def __init__(self, system: System, name: str, server: Server) -> None:
        self.server: Final = server
        self.has_reached_server: bool = False
        self.limits: Final[dict[str, int | None]] = {}
        self.failed_asks: Final = FailedAsks(server, partial(start_task, system))
        self._system = system
        self._name = name
        # The queue of outgoing messages for each mailbox key. Each queue is drained by its own
        # task.
        self._unsent: dict[str, deque[_Unsent]] = {}
        self._storing: dict[str, asyncio.Task[None]] = {}
        self._asks: dict[str, _Ask] = {}  # pending asks, keyed by their `reply_to` field
        self._ask_count = 0
        self._receiving: asyncio.Task[None] | None = None

    # ------------------------------------------------------------ sending messages

    def send(self, key: str, codec: Codec, envelope: MessageEnvelope, outcome: Reply) -> None:
        """Queue a message for sending.

        For an ask, *outcome* receives the reply or any error. For a tell, it is settled once the
        server has stored the message.

        Raises:
            Unencodable: If the message of a tell cannot be encoded.
            MailboxFull: If a tell finds too many unsent messages queued in this process.
        """
        is_ask = envelope.reply is not None
        reply_to = ""
        if is_ask:
            self._ask_count += 1
            reply_to = f"{self._name}/{self._ask_count}"
        try:
            self._check_sendable(key, envelope)
            fields = write_message(envelope, codec, reply_to)
        except Exception as error:
            if not is_ask:
                raise
            _fail(outcome, error)
            return
        if is_ask:
            self._expect_reply(reply_to, _Ask(key, envelope, outcome))
        if key not in self._unsent:
            self._unsent[key] = deque()
            self._storing[key] = start_task(self._system, self._store_all(key), f"sender to {key}")
        self._unsent[key].append(_Unsent(envelope, fields, outcome))

    def _check_sendable(self, key: str, envelope: MessageEnvelope) -> None:
        path = envelope.cell.full_path
        if envelope.stream is not None:
            raise RuntimeError(
                f"ask_stream: the mailbox of {path} is on Redis, which carries no streamed "
                "replies; use ask, which returns all items as a list"
            )
        if len(self._unsent.get(key, ())) >= _MAX_UNSENT:
            raise MailboxFull(path, envelope.message, _MAX_UNSENT)

    async def _store_all(self, key: str) -> None:
        """Send a mailbox's queued messages, one batch at a time so that they stay in order."""
        unsent = self._unsent[key]
        clock = self._system.clock
        deadline = clock() + SEND_TIMEOUT
        try:
            while unsent:
                is_last_attempt = clock() >= deadline
                if await self._store_batch(key, unsent, is_last_attempt=is_last_attempt):
                    deadline = clock() + SEND_TIMEOUT
                else:
                    await asyncio.sleep(RETRY_PAUSE)
        finally:
            del self._unsent[key]
            del self._storing[key]

    async def _store_batch(
        self, key: str, unsent: deque[_Unsent], *, is_last_attempt: bool
    ) -> bool:
        """Try to store the next batch. Return False if the caller should pause and retry.

        On a permanent error, or if the last attempt fails, all queued messages fail.
        """
        if unsent[0].outcome.done():  # the sender is no longer waiting, so drop the message
            unsent.popleft()
            return True
        first = islice(unsent, _BATCH_SIZE)
        batch = [each.fields for each in takewhile(lambda each: not each.outcome.done(), first)]
        try:
            added = await self.server.add(key, batch, self.limits.get(key))
        except Exception as error:
            is_outage = isinstance(error, ConnectionError) and self.has_reached_server
            if is_outage and not is_last_attempt:
                return False
            while unsent:
                _fail(unsent.popleft().outcome, error)
            return True
        self.has_reached_server = True
        for _ in range(added.number):
            stored = unsent.popleft()
            if not stored.fields[b"reply_to"]:
                settle(stored.outcome)
        if added.number == 0 and is_last_attempt:
            while unsent:
                envelope, _fields, outcome = unsent.popleft()
                reject(
                    outcome, MailboxFull(envelope.cell.full_path, envelope.message, added.maxlen)
                )
            return True
        return added.number > 0

    # ------------------------------------------------------------ receiving replies

    def _expect_reply(self, reply_to: str, ask: _Ask) -> None:
        system = self._system
        envelope = ask.envelope
        self._asks[reply_to] = ask
        when_settled(ask.reply, partial(self._asks.pop, reply_to, None))
        if envelope.limit is None:  # the sender set no timeout, so apply the default
            expired = timeout_callback(ask.reply, envelope.cell, envelope.message, ASK_TIMEOUT)
            what = ask_timeout_label(type(envelope.message).__name__, envelope.cell.ref.path)
            when_settled(ask.reply, system.world.call_later(ASK_TIMEOUT, expired, what).cancel)
        if self._receiving is None:
            self._receiving = start_task(system, self._receive_all(), "receiver of replies")

    async def _receive_all(self) -> None:
        """Read replies and pass them to their askers, for as long as any ask is pending."""
        is_failing = False
        while self._asks:
            try:
                replies = await self.server.take_replies()
            except (OSError, ServerFull) as error:
                if not is_failing and self.has_reached_server:
                    _log.warning("replies cannot be read, and are tried again: %s", error)
                is_failing = True
                await asyncio.sleep(RETRY_PAUSE)
                continue
            is_failing = False
            for stored in replies:
                ask = self._asks.pop(stored.reply_to, None)
                if ask is None or ask.reply.done():
                    continue
                self._settle(ask, stored)
                if stored.dead_letter:
                    self.failed_asks.drop(ask.key, stored.dead_letter)
        self._receiving = None

    def _settle(self, ask: _Ask, stored: StoredReply) -> None:
        message = ask.envelope.message
        path = ask.envelope.cell.full_path
        codec = encoding_of(self._system).codec
        try:
            if stored.kind == "result":
                settle(ask.reply, read_value(message, stored, codec))
            elif stored.kind == "failure":
                handler_failed(ask.reply, Failed(read_value(message, stored, codec)))
            elif stored.kind == "raised":
                handler_failed(ask.reply, read_error(message, stored.data, path, codec))
            else:
                reject(ask.reply, read_error(message, stored.data, path, codec))
        except Exception as error:  # the reply cannot be decoded
            handler_failed(ask.reply, error)

    async def finish(self) -> None:
        """Fail the pending asks, finish sending the queued tells, and disconnect."""
        for _key, envelope, reply in list(self._asks.values()):
            reason = "the system of its sender was shut down"
            reject(reply, AskLost(envelope.cell.full_path, envelope.message, reason))
        self._asks.clear()
        if self._receiving is not None:
            self._receiving.cancel()
            await asyncio.wait([self._receiving])
            self._receiving = None
        if self._storing:
            await asyncio.wait(list(self._storing.values()))
        await self.failed_asks.finish()
        await self.server.close()


def _fail(outcome: Reply, error: Exception) -> None:
    """Report to a sender the error that kept its message from being stored."""
    if isinstance(error, MailboxFull):
        reject(outcome, error)
    else:
        # Report the error as if the handler had raised it, so that a sending program gets an
        # `AskFailed`.
        handler_failed(outcome, error)


@final
class _AddressCell(RemoteCell):
    """The local proxy for a Redis mailbox. Messages sent to it are stored on the server."""

    __slots__ = ()

    @override
    def send(self, message: Any, options: SendOptions | None, fiber: Fiber[Sender] | None) -> Any:
        # Raise if the system is shut down. An ordinary tell would silently become a dead letter,
        # but this sender would assume that Redis has stored the message.
        check_accepts_outside_work(self.system, f"sends no message to {self.full_path}")
        return super().send(message, options, fiber)


class _Account(NamedTuple):
    """Identifies a server and a login. `credentials_hash` is None if we only have an address."""

    server: Deployment
    credentials_hash: int | None


@final
class RedisClients(Part):
    """One system's Redis clients, and the tasks that read its mailboxes.

    Attributes:
        consumers: Maps each consumer task to the function that stops it.
        quarantine: Runs suspect messages one at a time. A message is suspect if it might have
            crashed an earlier process.
    """

    def __init__(self, system: System, connect: Connect) -> None:
        self.consumers: dict[asyncio.Task[None], Callable[[], None]] = {}
        self.quarantine: Final = Quarantine()
        self._system = system
        self._connect = connect
        self._clients: dict[_Account, Client] = {}
        # The most recently configured client for each server. It is used for plain addresses,
        # which carry no credentials.
        self._latest: dict[Deployment, Client] = {}
        self._directory = SentinelDirectory()
        # The local proxies for remote actors, by mailbox address.
        self._proxies: dict[str, RemoteCell] = {}

    def client(self, url: str, key: str, settings: Settings | None = None) -> Client:
        """Return the client for a mailbox. Without *settings*, reuse its server's latest client."""
        if settings is None:
            server = self._directory.find(server_name(url), key)
        else:
            server = self._directory.add(Deployment(server_name(url), settings.sentinels), key)
        if settings is None and server in self._latest:
            return self._latest[server]
        account = _Account(server, None if settings is None else settings.credentials_hash)
        client = self._clients.get(account)
        if client is None:
            name = self._system.world.identity()
            client = Client(self._system, name, self._connect(url, settings, name))
            self._clients[account] = client
        if client is not self._latest.get(server):
            self._latest[server] = client
            self._proxies.clear()  # cached proxies may use a client with the old settings
        return client

    @override
    def resolve(self, ref: ActorRef[Any]) -> RemoteCell | None:
        """Return the proxy for an address such as `redis://host/key`."""
        proxy = self._proxies.get(ref.path)
        if proxy is not None:
            return proxy
        address = remote_address(ref.path)
        if address is None:
            return None
        self._system.bind()
        client = self.client(address.url, address.key)
        codec = encoding_of(self._system).codec

        def send(envelope: MessageEnvelope) -> None:
            client.send(address.key, codec, envelope, reply_or_delivery(envelope))

        if len(self._proxies) >= _MAX_PROXIES:
            self._proxies.clear()  # this is only a cache; proxies are recreated on demand
        proxy = _AddressCell(send, self._system, ref.path)
        self._proxies[ref.path] = proxy
        return proxy

    @override
    def on_closing(self) -> None:
        for stop in list(self.consumers.values()):
            stop()

    @override
    async def finish(self) -> None:
        if self.consumers:
            await asyncio.wait(list(self.consumers))
        for client in list(self._clients.values()):
            await client.finish()
