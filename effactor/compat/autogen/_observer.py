"""Logs and traces an engine's messages, and collects handler errors that no sender receives."""

import json
import logging
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, fields
from enum import Enum
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeAlias, cast, override

from effactor._internal.quoting import error_text
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import Delivery
from effactor.compat.autogen._ids import AgentId, MessageChannel
from effactor.traces._formats import jsonable

if TYPE_CHECKING:
    from opentelemetry.context import Context
    from opentelemetry.trace import TracerProvider


Receiver: TypeAlias = AgentId | MessageChannel | None  # noqa: UP040

EVENT_LOGGER_NAME: Final = "agentopera.core.events"
"""The name of the logger to which message events are written, at level INFO.

Keep this name, because existing log handlers expect it.
"""


class MessageKind(Enum):
    """The kind of a message."""

    DIRECT = 1
    PUBLISH = 2
    RESPOND = 3


class DeliveryStage(Enum):
    """Whether a message is sent or delivered."""

    SEND = 1
    DELIVER = 2


class _Record:
    """A log record, whose text is JSON."""

    __slots__ = ()

    @override
    def __str__(self) -> str:
        record: dict[str, str | None] = {}
        for field in fields(cast("Any", self)):  # each subclass is a dataclass
            value = getattr(self, field.name)
            if value is None:
                record[field.name] = None
            elif isinstance(value, BaseException):
                record[field.name] = error_text(value)
            else:
                record[field.name] = str(value)
        record["type"] = type(self).__name__.removesuffix("Event")
        return json.dumps(record)


@dataclass(frozen=True, slots=True)
class MessageEvent(_Record):
    """A message was sent, or was delivered."""

    payload: str
    sender: AgentId | None
    receiver: Receiver
    kind: MessageKind
    delivery_stage: DeliveryStage


@dataclass(frozen=True, slots=True)
class MessageHandlerExceptionEvent(_Record):
    """A handler raised an exception."""

    payload: str
    handling_agent: AgentId
    exception: BaseException


@dataclass(frozen=True, slots=True)
class AgentConstructionExceptionEvent(_Record):
    """The builder of an agent raised an exception."""

    agent_id: AgentId
    exception: BaseException


class MessageSerializer[M](Protocol):
    """Writes the messages of one class for the log."""

    @property
    def type_name(self) -> str:
        """The name of the class, with its module or without."""
        ...

    def serialize(self, message: M) -> bytes:
        """Write a message, in UTF-8."""
        ...


def try_get_known_serializers_for_type(cls: type[Any]) -> list[MessageSerializer[Any]]:  # noqa: ARG001 - as in AutoGen
    """Return no serializers: messages stay in the process, and the log needs none for *cls*."""
    return []


def payload_of(message: object, serializers: dict[str, MessageSerializer[Any]]) -> str:
    """Format a message for the log.

    Returns:
        The output of the serializer for the message's class. Without a serializer, the message's
        fields as JSON, omitting any that its repr hides.
    """
    kind = type(message)
    serializer = serializers.get(f"{kind.__module__}.{kind.__qualname__}")
    if serializer is None:
        serializer = serializers.get(kind.__name__)
    if serializer is None:
        data = jsonable(message)
        if isinstance(data, dict) and "fields" in data:
            return json.dumps(data["fields"])
        return json.dumps(data)
    try:
        return serializer.serialize(message).decode()
    except Exception:  # logging must not make the message fail
        return "Message could not be serialized"


_OPERATIONS: Final = {"send": "publish", "ack": "receive"}
"""Maps our operation names to values of the span attribute `messaging.operation`, if they differ.
"""

_PRODUCERS: Final = {"create", "send", "publish"}


EVENTS: Final = logging.getLogger(EVENT_LOGGER_NAME)
_NO_SPAN: Final = nullcontext()


class Observer:
    """Logs and traces an engine's messages.

    The engine checks `is_enabled` first, to skip the work if logging and tracing are both off.
    """

    def __init__(self, provider: TracerProvider | None, *, ignores_errors: bool) -> None:
        self._tracer = provider.get_tracer("effactor LocalAgentEngine") if provider else None
        if provider is not None:
            # Imported here, because OpenTelemetry is optional.
            from opentelemetry import context, trace

            self._kinds = trace.SpanKind
            self._current_context = context.get_current
        self._ignores_errors = ignores_errors
        self.errors: list[Exception] = []
        self._serializers: dict[str, MessageSerializer[Any]] = {}

    @property
    def is_enabled(self) -> bool:
        """Whether tracing or event logging is enabled."""
        return self._tracer is not None or EVENTS.isEnabledFor(logging.INFO)

    def register(self, serializers: Iterable[MessageSerializer[Any]]) -> None:
        """Register serializers that format messages for the log."""
        for serializer in serializers:
            registered = self._serializers.setdefault(serializer.type_name, serializer)
            if registered is not serializer:
                raise ValueError(
                    f"register_msg_serializer: {serializer.type_name!r} already has a serializer"
                )

    # ------------------------------------------------------------ observing messages

    async def observe_send(
        self,
        recipient: AgentId,
        delivery: Delivery,
        send: Callable[[AgentId, Delivery], Awaitable[object]],
    ) -> object:
        """Call *send* with logging and tracing, and return the reply."""
        message = delivery.message
        sender = delivery.context.sender
        self._log(message, sender, recipient, MessageKind.DIRECT, DeliveryStage.SEND)
        with self._span("create", recipient, message):
            with self._span("send", recipient, message):
                self._mark(delivery)
                reply = await send(recipient, delivery)
            self._log(reply, recipient, sender, MessageKind.RESPOND, DeliveryStage.DELIVER)
            with self._span("ack", sender, reply):
                return reply

    def observe_publish(self, delivery: Delivery, publish: Callable[[Delivery], None]) -> None:
        """Call *publish* with logging and tracing. *publish* may hold the message for later."""
        channel = delivery.context.topic_id
        message = delivery.message
        sender = delivery.context.sender
        self._log(message, sender, channel, MessageKind.PUBLISH, DeliveryStage.SEND)
        with self._span("create", channel, message):
            self._mark(delivery)
            publish(delivery)

    def observe_tell(self, tell: Callable[[Delivery], None], delivery: Delivery) -> None:
        """Call *tell*, which delivers a published message to its recipients, inside a span."""
        channel = delivery.context.topic_id
        with self._span("publish", channel, delivery.message, delivery.trace):
            self._mark(delivery)
            tell(delivery)

    async def observe_handler(self, agent: Agent, delivery: Delivery) -> object:
        """Call the agent's handler with logging and tracing, and return its reply."""
        message = delivery.message
        context = delivery.context
        kind = MessageKind.DIRECT if context.is_rpc else MessageKind.PUBLISH
        self._log(message, context.sender, agent.id, kind, DeliveryStage.DELIVER)
        with self._span("process", agent.id, message, delivery.trace):
            reply = await agent.on_message(message, context)
        if context.is_rpc:
            self._log(reply, agent.id, context.sender, MessageKind.RESPOND, DeliveryStage.SEND)
        return reply

    def _log(
        self,
        message: object,
        sender: AgentId | None,
        receiver: Receiver,
        kind: MessageKind,
        stage: DeliveryStage,
    ) -> None:
        if EVENTS.isEnabledFor(logging.INFO):
            payload = payload_of(message, self._serializers)
            EVENTS.info(MessageEvent(payload, sender, receiver, kind, stage))

    def _mark(self, delivery: Delivery) -> None:
        delivery.is_observed = True
        if self._tracer is not None:
            delivery.trace = self._current_context()

    def _span(
        self, operation: str, destination: Receiver, message: object, parent: Context | None = None
    ) -> AbstractContextManager[object]:
        """Return a context manager for an OpenTelemetry span. It does nothing if tracing is off.

        Args:
            operation: `create`, `send`, `publish`, `process` or `ack`.
            parent: The context of the parent span; None for the current span.
        """
        if self._tracer is None:
            return _NO_SPAN
        destination_name = ""
        if isinstance(destination, AgentId):
            destination_name = f"{destination.type}.({destination.key})-A"
        elif destination is not None:
            destination_name = f"{destination.type}.({destination.source})-T"
        attributes = {
            "messaging.operation": _OPERATIONS.get(operation, operation),
            "messaging.destination": destination_name,
        }
        if message is not None:
            attributes["messaging.message.type"] = type(message).__name__
        kind = self._kinds.PRODUCER if operation in _PRODUCERS else self._kinds.CONSUMER
        return self._tracer.start_as_current_span(
            f"effactor {operation} {destination_name}".rstrip(), parent, kind, attributes
        )

    # ------------------------------------------------------------ recording and raising errors

    def record_error(self, agent: AgentId, delivery: Delivery, error: BaseException) -> bool:
        """Log a handler's exception, and save it if `raise_errors` should raise it later.

        Returns:
            Whether the exception was saved. If not, the caller must re-raise it.
        """
        if EVENTS.isEnabledFor(logging.INFO):
            payload = payload_of(delivery.message, self._serializers)
            EVENTS.info(MessageHandlerExceptionEvent(payload, agent, error))
        if delivery.context.is_rpc or self._ignores_errors or not isinstance(error, Exception):
            return False
        self.errors.append(error)
        return True

    def raise_errors(self) -> None:
        """Raise the saved errors, if any. Several errors are raised as an `ExceptionGroup`."""
        errors = self.errors
        self.errors = []
        if len(errors) == 1:
            raise errors[0]
        if errors:
            raise ExceptionGroup(
                "handlers of published messages failed, or agents failed to close", errors
            )
