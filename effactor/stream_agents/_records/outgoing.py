"""An event that is sent: as the broker takes it, and before `group_by` has given it a key."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from effactor.stream_agents._records.handling import send
from effactor.streams._event_fields import part_of
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._metadata import MessageMetadata

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.streams._event_fields import Field
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.interface.services import Services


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
