"""`Event`: a stream's value together with its key, timestamp, headers and position."""

from datetime import datetime
from typing import Any, final, override

from effactor._internal.quoting import quoted
from effactor.stream_agents._loop.consumer import EventConsumer


@final
class Event[V]:
    """An event with its key, timestamp, headers and position. `StreamT.events` yields such objects.

    Attributes:
        value: The value that was sent; None for a tombstone.
        key: Its key, or None.
        topic: Name of the topic. A `group_by` changes neither this, nor the partition and offset.
        partition: Number of the partition.
        offset: Number of the event in its partition. The numbers grow, and may have gaps. The
            offset is negative if the event was resent as a dead letter between two `group_by`.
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
        """Capture the event that *consumer* has just read."""
        _, batch, number = position = consumer.position
        self.value: V = value
        self.key: Any = consumer.topic._key_from(position.key)
        origin = consumer.origin()
        self.topic: str = origin.topic
        self.partition: int = origin.partition
        self.offset: int = origin.offset
        self._batch = batch
        self._number_in_batch = number
        self._asks = consumer.asks
        self._number = consumer.taken

    @property
    def timestamp(self) -> datetime | None:
        """The timestamp that the sender has set, or else the time of sending, in UTC.

        It has whole milliseconds. It is None only if another program has written a record without
        a timestamp.
        """
        return self._batch.timestamp_of(self._number_in_batch)

    @property
    def headers(self) -> dict[str, bytes | None]:
        """The headers that the sender has set. If a name repeats, its last value is used."""
        return dict(self._batch._metadata_of(self._number_in_batch).headers)

    async def reply(self, value: Any) -> None:
        """Reply to the sender of this event, if the sender is still waiting for a reply.

        The value that an agent yields is the reply to the latest event. Use this method for the
        other events of a batch.
        """
        await self._asks.reply(self._number, value)

    @override
    def __repr__(self) -> str:
        return f"<Event {quoted(self.value)} of {self.topic}/{self.partition}/{self.offset}>"
