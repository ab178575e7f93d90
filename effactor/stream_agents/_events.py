"""`Event`: a value of a stream, with the other parts of its record, and its forms on the way."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, cast, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor._typevars import V
from effactor.stream_agents._consumer import EventConsumer
from effactor.stream_agents._handling import send
from effactor.streams._event_fields import part_of
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._metadata import MessageMetadata

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.streams._event_fields import Field
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.interface.services import Services


@final
class Event(Generic[V]):
    """An event with its key, timestamp, headers and position. `StreamT.events` yields such objects.

    Attributes:
        value: The value that was sent; None for a tombstone.
        key: Its key, or None.
        topic: Name of the topic.
        partition: Number of the partition.
        offset: Number of the event in its partition. The numbers grow, and may have gaps.
    """

    __slots__ = (
        "_asks",
        "_batch",
        "_number",
        "_number_in_batch",
        "key",
        "offset",
        "partition",
        "topic",
        "value",
    )

    def __init__(self, consumer: EventConsumer, value: V) -> None:
        """Describe the event that was taken last."""
        _, batch, number = position = consumer.position
        self.value: V = value
        self.key: Any = consumer.topic.key_from(position.key)
        self.topic: str = batch.topic
        self.partition: int = batch.partition
        self.offset: int = batch.offset_of(number)
        self._batch = batch
        self._number_in_batch = number
        self._asks = consumer.asks
        self._number = consumer.taken

    @property
    def timestamp(self) -> datetime | None:
        """The time that the sender has given, or else that of sending, in UTC.

        It has whole milliseconds. It is None only if another program has written a record without
        a timestamp.
        """
        return self._batch.timestamp_of(self._number_in_batch)

    @property
    def headers(self) -> dict[str, bytes | None]:
        """The headers that the sender has given. Of a name that repeats, the last value counts."""
        return dict(self._batch.metadata_of(self._number_in_batch).headers)

    async def reply(self, value: Any) -> None:
        """Send a reply to the sender of this event, if there is one without a reply.

        The value that an agent yields is the reply to the latest event. Use this method for the
        other events of a batch.
        """
        await self._asks.reply(self._number, value)

    @override
    def __repr__(self) -> str:
        return f"<Event {quoted(self.value)} of {self.topic}/{self.partition}/{self.offset}>"


class IncomingEvent(NamedTuple):
    """An event that `group_by` or `through` is about to send on.

    Attributes:
        value: Its value, after the steps of the stream.
        data: The bytes of its value as they were read, if its topic has a `Serde`; else None.
        key: Its key, as the broker has it.
        metadata: Its timestamp and its headers.
    """

    value: object
    data: bytes | None
    key: Key | None
    metadata: MessageMetadata


class OutgoingEvent(NamedTuple):
    """An event whose parts have been checked, as the broker takes them."""

    topic: Topic[Any]
    value: object
    key: Key | None
    partition: int | None
    metadata: MessageMetadata

    def in_envelope(self, correlation_id: str, reply_to: str) -> OutgoingEvent:
        """Return the event with its value in a `TopicEnvelope`."""
        envelope = TopicEnvelope(self.value, correlation_id, reply_to)
        return OutgoingEvent(self.topic, envelope, self.key, self.partition, self.metadata)

    def sent_on(self, consumer: EventConsumer) -> OutgoingEvent:
        """Return the event as the next stage needs it, in place of the last event of a consumer.

        It has that event's ask, and its route if tables are to notice a replay.
        """
        event = self
        if consumer.last_stage().own_tables is not None:
            route = consumer.route().header(consumer.group)
            metadata = MessageMetadata(self.metadata.timestamp, [*self.metadata.headers, route])
            event = OutgoingEvent(self.topic, self.value, self.key, self.partition, metadata)
        ask = consumer.asks.waiting.get(consumer.taken)
        return event if ask is None else event.in_envelope(ask.correlation_id, ask.reply_to)

    def send(self, system: Services) -> Awaitable[None]:
        """Publish it with the event that this task handles, or else now."""
        return send(system, self.topic, self.value, self.key, self.partition, self.metadata)


SAME_KEY: Final = object()
"""What a key function returns for an event that keeps its key."""


def same_key(_value: object) -> object:
    """Be the key function of events that keep their keys."""
    return SAME_KEY


def key_function(key: Callable[[Any], object] | Key) -> Callable[[Any], object]:
    """Return the key function of `group_by`. A tombstone has no fields, and so keeps its key."""
    function = part_of("group_by", "key", cast("Field", key))  # which refuses an integer
    if not isinstance(key, str):
        return function
    return lambda value: SAME_KEY if value is None else function(value)
