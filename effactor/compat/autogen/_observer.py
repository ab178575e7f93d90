"""`Observer`: logs and traces the messages of an engine, and keeps unreported errors."""

from __future__ import annotations

import logging
from contextlib import nullcontext
from typing import TYPE_CHECKING, Any, Final

from effactor.compat.autogen._events import (
    EVENT_LOGGER_NAME,
    DeliveryStage,
    MessageEvent,
    MessageHandlerExceptionEvent,
    MessageKind,
    payload_of,
)
from effactor.compat.autogen._tracing import Tracing

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable
    from contextlib import AbstractContextManager

    from opentelemetry.trace import TracerProvider

    from effactor.compat.autogen._agents import Agent
    from effactor.compat.autogen._delivery import Delivery
    from effactor.compat.autogen._events import MessageSerializer
    from effactor.compat.autogen._ids import AgentId, MessageChannel

_EVENTS: Final = logging.getLogger(EVENT_LOGGER_NAME)
_NO_SPAN: Final = nullcontext()


class Observer:
    """What an engine tells of its messages. The engine asks first whether anybody listens."""

    def __init__(self, provider: TracerProvider | None, *, ignores_errors: bool) -> None:
        self._tracing = None if provider is None else Tracing(provider)
        self._ignores_errors = ignores_errors
        self._errors: list[Exception] = []
        self._serializers: dict[str, MessageSerializer[Any]] = {}

    @property
    def is_wanted(self) -> bool:
        """Whether somebody listens."""
        return self._tracing is not None or _EVENTS.isEnabledFor(logging.INFO)

    def register(self, serializers: Iterable[MessageSerializer[Any]]) -> None:
        """Use serializers for the log."""
        for each in serializers:
            if self._serializers.setdefault(each.type_name, each) is not each:
                raise ValueError(
                    f"register_msg_serializer: {each.type_name!r} already has a serializer"
                )

    # ------------------------------------------------------------ messages

    async def sent(
        self,
        recipient: AgentId,
        delivery: Delivery,
        send: Callable[[AgentId, Delivery], Awaitable[Any]],
    ) -> Any:
        """Send a message by *send*, and return the reply."""
        message, sender = delivery.message, delivery.context.sender
        self._log(message, sender, recipient, MessageKind.DIRECT, DeliveryStage.SEND)
        with self._span("create", recipient, message):
            with self._span("send", recipient, message):
                self._mark(delivery)
                reply = await send(recipient, delivery)
            self._log(reply, recipient, sender, MessageKind.RESPOND, DeliveryStage.DELIVER)
            with self._span("ack", sender, reply):
                return reply

    def published(self, delivery: Delivery, publish: Callable[[Delivery], None]) -> None:
        """Publish a message by *publish*, now or later."""
        channel, message = delivery.context.message_channel, delivery.message
        sender = delivery.context.sender
        self._log(message, sender, channel, MessageKind.PUBLISH, DeliveryStage.SEND)
        with self._span("create", channel, message):
            self._mark(delivery)
            publish(delivery)

    def told(self, tell: Callable[[Delivery], None], delivery: Delivery) -> None:
        """Bring what was published to its recipients by *tell*."""
        channel = delivery.context.message_channel
        with self._span("publish", channel, delivery.message, delivery.trace):
            self._mark(delivery)
            tell(delivery)

    async def handled(self, agent: Agent, delivery: Delivery) -> Any:
        """Let an agent handle a message."""
        message, context = delivery.message, delivery.context
        kind = MessageKind.DIRECT if context.is_rpc else MessageKind.PUBLISH
        self._log(message, context.sender, agent.id, kind, DeliveryStage.DELIVER)
        with self._span("process", agent.id, message, delivery.trace):
            reply = await agent.on_message(message, context)
        if context.is_rpc:
            self._log(reply, agent.id, context.sender, MessageKind.RESPOND, DeliveryStage.SEND)
        return reply

    def _log(
        self,
        message: Any,
        sender: AgentId | None,
        receiver: AgentId | MessageChannel | None,
        kind: MessageKind,
        stage: DeliveryStage,
    ) -> None:
        if _EVENTS.isEnabledFor(logging.INFO):
            event = MessageEvent(
                payload=payload_of(message, self._serializers),
                sender=sender,
                receiver=receiver,
                kind=kind,
                delivery_stage=stage,
            )
            _EVENTS.info(event)

    def _mark(self, delivery: Delivery) -> None:
        delivery.is_observed = True
        if self._tracing is not None:
            delivery.trace = self._tracing.here()

    def _span(
        self,
        operation: str,
        destination: AgentId | MessageChannel | None,
        message: Any,
        parent: Any = None,
    ) -> AbstractContextManager[Any]:
        if self._tracing is None:
            return _NO_SPAN
        return self._tracing.span(operation, destination, message, parent)

    # ------------------------------------------------------------ errors

    def keeps(self, agent: AgentId, delivery: Delivery, error: BaseException) -> bool:
        """Learn what a handler raised; return whether it is kept for `raise_errors`."""
        if _EVENTS.isEnabledFor(logging.INFO):
            payload = payload_of(delivery.message, self._serializers)
            event = MessageHandlerExceptionEvent(
                payload=payload, handling_agent=agent, exception=error
            )
            _EVENTS.info(event)
        if delivery.context.is_rpc or self._ignores_errors or not isinstance(error, Exception):
            return False
        self._errors.append(error)
        return True

    def keep(self, error: Exception) -> None:
        """Keep an error for `raise_errors`."""
        self._errors.append(error)

    def raise_errors(self) -> None:
        """Raise the errors that were kept: one as it is, several as a group."""
        errors, self._errors = self._errors, []
        if len(errors) == 1:
            raise errors[0]
        if errors:
            raise ExceptionGroup(
                "handlers of published messages failed, or agents failed to close", errors
            )
