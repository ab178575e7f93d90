"""`RedisInbox`: sends the messages of an actor to the server, and has those that come back."""

from __future__ import annotations

from collections import deque
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.actors._mailboxes import Full, Inbox
from effactor.topics._subscription import Subscription
from effactor.topics._topic import topic
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.brokers.redis.json import encode
from effactor_interpreters.remote.actors import MOST_UNSENT, RemoteActors
from effactor_interpreters.remote.consumer import MailboxConsumer
from effactor_interpreters.remote.encoding import codec_of, write_options
from effactor_interpreters.remote.outbox import Outbox
from effactor_interpreters.remote.pending import Request

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Iterator

    from effactor.actors._mailboxes import Queued
    from effactor_interpreters.remote.redis_mailbox import RedisMailbox
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope


@final
class RedisInbox(Inbox):
    """The inbox of one actor with a `RedisMailbox`.

    The key of a stored message is the JSON of its options, and of the number of its ask. An ask
    that another actor takes gets its reply like an ask to another process.
    """

    is_elsewhere = True

    def __init__(self, mailbox: RedisMailbox) -> None:
        self._mailbox = mailbox
        self._items: deque[Any] = deque()
        self._asks: dict[str, Request] = {}  # that this actor has not taken, by number
        # For each stored ask, an upper bound of its position in the stream at the server.
        self._places: dict[str, float] = {}

    @override
    def serve(self, actor: Cell) -> None:
        mailbox, topics = self._mailbox, actor.system.topics
        place = mailbox.broker.session.place
        broker: Any = topics.broker
        if not isinstance(broker, RedisBroker) or broker.session.place != place:
            broker = topics.others.setdefault(place, mailbox.broker)
        self._broker: RedisBroker = broker
        self._pending = RemoteActors.of(self._broker).pending
        rules: Any = mailbox.subscription
        codec = codec_of(actor.behavior.message_types, mailbox.codec)
        self._topic = topic(rules.topics.name, object, codec=codec)
        self._outbox = Outbox(mailbox, broker, self._topic)
        self._broker.session.beats.append(self._check)
        subscription = Subscription(
            self._topic, group=rules.group, tries=rules.tries, lease=rules.lease
        )
        consumer = partial(MailboxConsumer, broker=broker, take_ask=self._take_ask)
        topics.subscribe(subscription, actor, consumer)

    @override
    async def connect(self) -> None:
        await self._broker.start()

    @override
    def put(self, item: Any) -> Future[None] | Full | None:
        envelope: MessageEnvelope = item
        if envelope.is_from_server:
            self._items.append(envelope)
            return None
        if len(self._outbox.unsent) >= MOST_UNSENT:
            return Full.REJECT
        about = write_options(envelope.options, self._topic.codec)
        if "time_to_live" in about:
            about["sent"] = envelope.sent_at.timestamp()
        if envelope.reply is None:
            return self._outbox.put(envelope, encode(about).decode())
        request = Request(self._pending.number(), envelope.cell.full_path, envelope, envelope.reply)
        about["ask" if envelope.stream is None else "ask_stream"] = request.number
        stored = self._outbox.put(envelope, encode(about).decode())
        self._asks[request.number] = self._pending.requests[request.number] = request
        stored.add_done_callback(partial(self._stored, request))
        return stored

    def _stored(self, request: Request, stored: Future[None]) -> None:
        if stored.exception() is not None or request.number not in self._asks:
            return
        if self._outbox.is_closed:
            self._pending.lose(request)
        else:
            self._places[request.number] = inf

    def _take_ask(self, number: str) -> Request | None:
        """Return an ask to this actor whose sender still waits; None if there is none."""
        self._places.pop(number, None)
        request = self._asks.pop(number, None)
        if request is None:
            return None
        self._pending.requests.pop(number, None)
        return None if request.reply.done() else request

    def _check(self) -> None:
        """End the asks that are no longer at the server, and have got no reply."""
        for number, request in list(self._asks.items()):
            if request.reply.done():
                self._take_ask(number)
        if self._places:
            session = self._broker.session
            log = f"{session.prefix}topic:{self._topic.name}"
            oldest = "XRANGE", f"{log}:0", "-", "+", "COUNT", 1
            session.send(("HGET", log, 0), oldest, read=partial(self._checked, list(self._places)))

    def _checked(self, numbers: list[str], results: list[Any]) -> None:
        count, oldest = results
        first = int(oldest[0][0].partition(b"-")[0]) if oldest else inf
        places = {n: min(self._places[n], int(count or 0)) for n in numbers if n in self._places}
        self._places |= places
        self._pending.lose_soon(self._asks[n] for n, place in places.items() if place < first)

    @override
    def take(self) -> Queued | None:
        return self._items.popleft() if self._items else None

    @override
    def close(self) -> Iterator[Any]:
        """Return the message that the actor has not begun. Messages at the server stay there."""
        self._broker.session.beats.remove(self._check)
        self._outbox.close()
        for number in self._places:  # the next actor handles them
            self._pending.lose(self._asks[number])
        return super().close()

    @override
    def __len__(self) -> int:
        return len(self._items)
