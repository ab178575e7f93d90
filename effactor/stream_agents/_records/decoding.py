"""`EventDecoder`: decodes a broker's message into the value that an agent receives.

A message that cannot be decoded becomes a dead letter. If its sender awaits a reply, the sender is
told why.
"""

import json
from collections.abc import Callable
from typing import Any, Final, cast, final

from effactor._internal.quoting import outlined
from effactor.stream_agents._records.batches import Position
from effactor.stream_agents._records.replies import OpenAsks
from effactor.topics._broker import Batch
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._errors import Undecodable
from effactor.topics._metadata import MessageMetadata
from effactor.topics._topic import Topic
from effactor_interpreters.runtime.interface.consumer_groups import ConsumerMember
from effactor_interpreters.runtime.interface.losses import Loss
from effactor_interpreters.runtime.interface.services import Services

type Deserialize = Callable[[bytes | None, str, MessageMetadata], Any]

SKIPPED: Final = object()
"""Returned in place of an event that must not be passed to the agent's function."""

AMBIGUOUS_TEXT: Final = (
    "with value_type=str, its quotes may belong to the text or to JSON; write "
    'value_type="json" if the topic has JSON, as in Faust, or value_type="text"'
)


def is_json_string(value: object) -> bool:
    """Return whether *value* is a text that could also be read as a string in JSON."""
    if type(value) is not str or not value[:1] == '"' == value[-1:]:
        return False
    try:
        json.loads(value)
    except ValueError:
        return False
    return True


@final
class EventDecoder:
    """Decodes the events of an `AppTopic`.

    Args:
        deserialize: The topic's `_deserialized` method if the topic has a `Serde`, otherwise None.
        system: The app's actor system.
        asks: Records the events whose senders await a reply. None if this reader never replies.
        refuses_quotes: Whether a text that is also a string in JSON is undecodable.

    Attributes:
        data: The raw bytes of the last event's value, if the topic has a `Serde`.
    """

    def __init__(
        self,
        deserialize: Deserialize | None,
        system: Services,
        asks: OpenAsks | None,
        *,
        refuses_quotes: bool,
    ) -> None:
        self.data: bytes | None = None
        self._deserialize = deserialize
        self._system = system
        self._asks = asks
        self._refuses_quotes = refuses_quotes

    def decode(self, member: ConsumerMember, batch: Batch, index: int, number: int = 0) -> Any:
        """Decode the event at *index* in *batch*. Return its value, or `SKIPPED` if it has none.

        If the sender awaits a reply, the request is recorded under the sequence number *number*.

        Raises:
            RegistryUnavailable: If a schema registry fails.
        """
        for value in member.decoded(batch, index):
            is_quoted = self._refuses_quotes and type(value) is str and value[:1] == '"'
            if is_quoted or type(value) is TopicEnvelope or self._deserialize is not None:
                return self._decode_and_unwrap(value, Position(member, batch, index), number)
            return value
        return SKIPPED

    def _decode_and_unwrap(self, message: Any, position: Position, number: int) -> Any:
        member, batch, index = position
        try:
            if type(message) is TopicEnvelope:
                envelope = message
                message = envelope.value
                is_for_us = envelope.asked_group in {"", member.rules.group}
                if envelope.reply_to and is_for_us and self._asks is not None:
                    self._asks.waiting[number] = envelope
                if envelope.error is not None or envelope.dropped:
                    reason = (
                        f"an agent sent no reply: {envelope.dropped or outlined(envelope.error)}"
                    )
                    position.dead_letter(message, position.id, reason)
                    return SKIPPED
                # The cast is safe, because this member's subscription is always to a single
                # `Topic`.
                topic = cast("Topic[Any]", member.rules.topics)
                message = self._system.groups.decode(topic, message)
            if self._refuses_quotes and is_json_string(message):
                raise Undecodable("", message.encode(), AMBIGUOUS_TEXT)
            if self._deserialize is None:
                return message
            self.data = message
            return self._deserialize(message, batch.topic, batch._metadata_of(index))
        except Undecodable as error:
            self._report(str(member.rules.group), number, error)
            if self._asks is not None:
                self._asks.refuse(number, str(error))
            position.dead_letter(message, position.id, str(error), Loss.UNDECODABLE)
            return SKIPPED

    def _report(self, group: str, number: int, error: Undecodable) -> None:
        """Tell the simulator, if there is one, of a `Serde`'s error that no ask will raise."""
        observer = self._system.stream_observer
        if observer is None or self._deserialize is None:
            return
        request = None if self._asks is None else self._asks.waiting.get(number)
        if request is None or not observer.is_awaited(request):
            observer.on_error(group, error.__cause__ or error, is_dead_letter=True)
