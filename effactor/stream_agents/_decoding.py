"""`EventDecoder`: turns the message that a consumer has taken last into the value of its event.

A message that has no such value becomes a dead letter, and its sender is told if it has asked.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, cast, final

from effactor._quoting import quoted
from effactor.errors import Undecodable
from effactor.stream_agents._routes import Route, path_of
from effactor.stream_agents._serdes import RegistryUnavailable
from effactor.stream_agents._ticks import TICK
from effactor.stream_agents._window_dead_letters import ClosedWindow
from effactor.topics._broker import Resent
from effactor.topics._codecs import TopicEnvelope
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from effactor.stream_agents._batches import TakenBatch
    from effactor.stream_agents._consumer import EventConsumer
    from effactor.topics._topic import Topic

SKIPPED: Final = object()
"""Stands for an event that the function does not get."""


@final
class EventDecoder:
    """Decodes the events of one consumer.

    Attributes:
        data: The value of the last event as it was read, if the topic has a `Serde`.
    """

    def __init__(self, consumer: EventConsumer) -> None:
        self.data: bytes | None = None
        self._consumer = consumer
        self._has_serde = consumer.topic.has_serde

    def decode(self, taken: TakenBatch, index: int) -> Any:
        """Return the value of the last event, out of its envelope; or `SKIPPED`.

        Raises:
            RegistryUnavailable: If a schema registry fails. The event is not taken then.
        """
        received, _ = taken.batch.messages[index]
        if type(received) is Resent and received.group == self._consumer.group:
            window = ClosedWindow.read(received.message)
            if window is not None:
                return window
        for message in taken.member.decoded(taken.batch, index):
            value = self._unwrapped(message) if type(message) is TopicEnvelope else message
            return self._deserialized(value) if self._has_serde else value
        return SKIPPED

    def route(self) -> Route:
        """Return the way of the last event."""
        _, batch, index = position = self._consumer.position
        step = Route(path_of(batch), (batch.offset_of(index),))
        if not self._consumer.previous:
            return step
        before = Route.in_headers(batch.headers_of(index), self._consumer.group)
        if before is None:
            return step
        if type(position.message) is Resent:  # its old offsets are no sign of a replay
            before = Route(before.path, ())
        return before.then(step)

    def _unwrapped(self, envelope: TopicEnvelope) -> Any:
        consumer = self._consumer
        if envelope.reply_to:
            consumer.asks.waiting[consumer.taken] = envelope
        position = consumer.position
        if envelope.error is not None or envelope.dropped:
            reason = f"an agent sent no reply: {envelope.dropped or quoted(envelope.error)}"
            position.dead_letter(envelope.value, position.id, reason)
            return SKIPPED
        topic = cast("Topic[Any]", position.member.rules.topics)  # it has joined with one topic
        try:
            return consumer.system.groups.decode(topic, envelope.value)
        except Undecodable as error:
            return self._undecodable(envelope.value, error)

    def _deserialized(self, data: Any) -> Any:
        if data is SKIPPED or data is TICK:
            return data
        consumer = self._consumer
        _, batch, index = consumer.position
        self.data = data
        try:
            return consumer.topic.deserialized(data, batch.topic, batch.metadata_of(index))
        except Undecodable as error:
            return self._undecodable(data, error)
        except RegistryUnavailable:
            consumer.untake()
            raise

    def _undecodable(self, message: object, error: Undecodable) -> object:
        consumer = self._consumer
        position = consumer.position
        consumer.asks.refuse(consumer.taken, str(error))
        position.dead_letter(message, position.id, str(error), Loss.UNDECODABLE)
        return SKIPPED
