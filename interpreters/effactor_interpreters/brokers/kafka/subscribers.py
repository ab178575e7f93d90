"""`TopicSubscribers`: delivers records to the listeners, for subscribers without a group.

- A subscription begins before all later publications of this process.
- A publisher does not receive its own message. The header `effactor-origin` identifies the
  publisher.
- A temporary topic is deleted when its last subscription ends.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, final
from uuid import uuid4

from effactor.actors._errors import MessageDropped
from effactor.topics._broker import RELOAD_AFTER_GAP, Listener, Resent
from effactor.topics._codecs import Encoded
from effactor.topics._topic import Topic
from effactor_interpreters.brokers.kafka.catalog import check_name
from effactor_interpreters.brokers.kafka.errors import log
from effactor_interpreters.brokers.kafka.reader import TopicReader
from effactor_interpreters.brokers.kafka.records import (
    ORIGIN,
    KafkaRecord,
    OutgoingRecord,
    has_envelopes,
    read,
)

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster


@dataclass(eq=False, kw_only=True)
class _SubscribedTopic:
    topic: Topic[Any]
    is_temporary: bool
    subscriptions: int = 0
    # The sender of each record that this process has published but not yet received back, keyed by
    # the record's `effactor-origin` header.
    senders: dict[bytes, object] = field(default_factory=dict[bytes, object])


@final
class TopicSubscribers:
    """The listeners of one event loop, and the topics that they listen to."""

    def __init__(self, cluster: Cluster) -> None:
        self.listeners: Final[dict[Listener, None]] = {}
        self.reader: Final = TopicReader(cluster, self._receive, self._on_gap)
        self._cluster = cluster
        self._topics: dict[str, _SubscribedTopic] = {}
        self._origin_prefix = uuid4().hex.encode()
        self._origin_numbers = count()
        self._is_closed = False

    def listen(self, topic: Topic[Any], *, temporary: bool) -> Callable[[], None]:
        """Start receiving *topic*'s records. Return a function that ends the subscription."""
        check_name(topic)
        subscribed = self._topics.get(topic.name)
        if subscribed is None:
            subscribed = _SubscribedTopic(topic=topic, is_temporary=temporary)
            self._topics[topic.name] = subscribed
            # Queue the first attempt to subscribe right now, so that it runs before anything that
            # the caller publishes next. The background task below only handles retries.
            first_attempt = self._cluster.tasks.enqueue(self._begin, subscribed)
            _task = self._cluster.tasks.spawn(self._retry_to_begin(subscribed, first_attempt))
        subscribed.subscriptions += 1
        return partial(self._end, subscribed)

    async def _retry_to_begin(
        self, subscribed: _SubscribedTopic, first_attempt: Awaitable[None]
    ) -> None:
        started = [first_attempt]

        def attempt() -> Awaitable[None]:
            return (
                started.pop() if started else self._cluster.tasks.enqueue(self._begin, subscribed)
            )

        await self._cluster.tasks.retry(attempt)

    async def _begin(self, subscribed: _SubscribedTopic) -> None:
        name = subscribed.topic.name
        if self._topics.get(name) is subscribed:
            await self._cluster.topics.ensure(subscribed.topic, is_own=subscribed.is_temporary)
            await self.reader.follow(name, "earliest" if subscribed.is_temporary else "latest")
        if name not in self._topics:
            self.reader.drop(name)

    def _end(self, subscribed: _SubscribedTopic) -> None:
        subscribed.subscriptions -= 1
        if subscribed.subscriptions > 0:
            return
        name = subscribed.topic.name
        del self._topics[name]
        self.reader.drop(name)
        if subscribed.is_temporary and not self._is_closed:
            _task = self._cluster.tasks.enqueue(self._delete, name)

    async def _delete(self, name: str) -> None:
        try:
            if self._cluster.topics.known.pop(name, None):
                await self._cluster.admin.delete_topic(name)
        except (OSError, LookupError) as error:
            log.warning("%s", error)

    async def close(self) -> None:
        """Stop receiving, and wait for the reader thread to exit."""
        self._is_closed = True
        await self.reader.close()

    def note_sender(self, record: OutgoingRecord, sender: object) -> None:
        """Add a unique header to *record*, so that we can look up *sender* when we receive it."""
        subscribed = self._topics.get(record.topic.name)
        if subscribed is not None:
            origin = b"%s/%d" % (self._origin_prefix, next(self._origin_numbers))
            record.headers[ORIGIN] = origin
            subscribed.senders[origin] = sender

    def _on_gap(self, name: str, reason: str) -> None:
        advice = f"{reason}; {RELOAD_AFTER_GAP}"
        make_error = partial(MessageDropped, f"a subscriber of the topic {name}", None, advice)
        for listener in tuple(self.listeners):
            listener.on_gap(make_error, name)

    def _receive(self, record: KafkaRecord) -> None:
        name = record.topic()
        subscribed = self._topics.get(name)
        if subscribed is None:
            return
        sender = None
        if subscribed.senders:
            origin = dict[str, Any](record.headers() or ()).get(ORIGIN, b"")
            sender = subscribed.senders.pop(origin, None)
        message, key = read(record, opens=has_envelopes(subscribed.topic))
        if type(message) is Resent:  # a resent dead letter is meant only for its consumer group
            return
        if subscribed.topic.compact and type(message) is Encoded and message._is_tombstone:
            message = None
        for listener in tuple(self.listeners):
            if listener.wants(name):
                listener.receive(name, message, key, sender)
