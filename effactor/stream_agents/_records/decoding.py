"""`EventDecoder`: turns a message of a batch into the value of its event.

A message that has no such value becomes a dead letter, and its sender is told if it has asked.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast, final

from effactor._internal.quoting import quoted
from effactor.stream_agents._records.batches import Position
from effactor.topics._codecs import TopicEnvelope
from effactor.topics._errors import Undecodable
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.stream_agents._records.replies import OpenAsks
    from effactor.topics._broker import Batch
    from effactor.topics._metadata import MessageMetadata
    from effactor.topics._topic import Topic
    from effactor_interpreters.runtime.interface.consumer_groups import ConsumerMember
    from effactor_interpreters.runtime.interface.services import Services

Deserialize: TypeAlias = "Callable[[bytes | None, str, MessageMetadata], Any]"

SKIPPED: Final = object()
"""Stands for an event that the function does not get."""


@final
class EventDecoder:
    """Decodes the events of an `AppTopic`.

    Args:
        deserialize: Its method `deserialized`, if it has a `Serde`; else None.
        system: The system of its app.
        asks: Gets the asks among the events; None if they are left to the agents of the topic.

    Attributes:
        data: The value of the last event as it was read, if the topic has a `Serde`.
    """

    def __init__(
        self, deserialize: Deserialize | None, system: Services, asks: OpenAsks | None
    ) -> None:
        self.data: bytes | None = None
        self._deserialize = deserialize
        self._system = system
        self._asks = asks

    def decode(self, member: ConsumerMember, batch: Batch, index: int, number: int = 0) -> Any:
        """Return the value of an event, out of its envelope; or `SKIPPED`.

        Args:
            member: The member that has taken it.
            batch: Its batch.
            index: Its index there.
            number: The number by which its ask is known.

        Raises:
            RegistryUnavailable: If a schema registry fails.
        """
        for value in member.decoded(batch, index):
            if type(value) is TopicEnvelope or self._deserialize is not None:
                return self._opened(value, Position(member, batch, index), number)
            return value
        return SKIPPED

    def _opened(self, message: Any, position: Position, number: int) -> Any:
        member, batch, index = position
        try:
            if type(message) is TopicEnvelope:
                envelope = message
                message = envelope.value
                if envelope.reply_to and self._asks is not None:
                    self._asks.waiting[number] = envelope
                if envelope.error is not None or envelope.dropped:
                    reason = f"an agent sent no reply: {envelope.dropped or quoted(envelope.error)}"
                    position.dead_letter(message, position.id, reason)
                    return SKIPPED
                topic = cast("Topic[Any]", member.rules.topics)  # it has joined with one topic
                message = self._system.groups.decode(topic, message)
            if self._deserialize is None:
                return message
            self.data = message
            return self._deserialize(message, batch.topic, batch.metadata_of(index))
        except Undecodable as error:
            if self._asks is not None:
                self._asks.refuse(number, str(error))
            position.dead_letter(message, position.id, str(error), Loss.UNDECODABLE)
            return SKIPPED
