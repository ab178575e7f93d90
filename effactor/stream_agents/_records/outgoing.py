"""Events that are about to be sent or forwarded, and the key functions for `group_by`."""

from collections.abc import Awaitable, Callable
from typing import Any, Final, NamedTuple, cast

from effactor.stream_agents._records.handling import send
from effactor.streams._event_fields import Field, field_getter
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._metadata import MessageMetadata
from effactor.topics._topic import Key, Topic
from effactor_interpreters.runtime.interface.services import Services


class IncomingEvent(NamedTuple):
    """An event that `group_by` or `through` is about to forward.

    Attributes:
        value: The value after the stream's steps, such as `map`.
        data: The value's original bytes if the topic has a `Serde`, otherwise None.
        key: The raw key, before decoding.
        metadata: The timestamp and the headers.
    """

    value: object
    data: bytes | None
    key: Key | None
    metadata: MessageMetadata


class OutgoingEvent(NamedTuple):
    """A validated event that is ready to be passed to the broker."""

    topic: Topic[Any]
    value: object
    key: Key | None
    partition: int | None
    metadata: MessageMetadata

    def in_envelope(self, correlation_id: str, reply_to: str, asked_group: str) -> OutgoingEvent:
        """Return the event with its value in a `TopicEnvelope`."""
        envelope = TopicEnvelope(self.value, correlation_id, reply_to, asked_group=asked_group)
        return OutgoingEvent(self.topic, envelope, self.key, self.partition, self.metadata)

    def send(self, system: Services) -> Awaitable[None]:
        """Publish this event. Inside an agent, defer it until the current event is acknowledged."""
        return send(system, self.topic, self.value, self.key, self.partition, self.metadata)


SAME_KEY: Final = object()
"""A key function returns this sentinel to keep the event's existing key."""

TOMBSTONE_KEY: Final = object()
"""Like `SAME_KEY`, but the key may become text, because it stands in for the value of a field."""


def same_key(_value: object) -> object:
    """Keep the event's existing key. This is the default key function."""
    return SAME_KEY


def key_function(key: Callable[[Any], object] | Key) -> Callable[[Any], object]:
    """Turn the *key* argument of `group_by` into a function from an event's value to its key.

    If *key* is a field name, a tombstone (the value None) has no such field, and keeps its key.
    """
    # The cast is safe, because `field_getter` rejects an integer.
    function = field_getter("group_by", "key", cast("Field", key))
    if not isinstance(key, str):
        return function
    return lambda value: TOMBSTONE_KEY if value is None else function(value)
