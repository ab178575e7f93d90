"""Spans of messages, through the OpenTelemetry API alone."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor.compat.autogen._ids import AgentId, MessageChannel

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager

    from opentelemetry.context import Context
    from opentelemetry.trace import Span, TracerProvider

_OPERATIONS: Final = {"send": "publish", "ack": "receive"}
"""What `messaging.operation` says, where it is not the operation's own name."""

_PRODUCERS: Final = {"create", "send", "publish"}


class Tracing:
    """Makes the spans `create`, `send`, `publish`, `process` and `ack`."""

    def __init__(self, provider: TracerProvider) -> None:
        # Imported here, because only users with a provider have installed the library.
        from opentelemetry import context, trace

        self._kinds = trace.SpanKind
        self._tracer = provider.get_tracer("effactor LocalAgentEngine")
        self.here: Callable[[], Context] = context.get_current  # what `span` takes as a parent

    def span(
        self,
        operation: str,
        destination: AgentId | MessageChannel | None,
        message: Any = None,
        parent: Any = None,
    ) -> AbstractContextManager[Span]:
        """Make a span of what happens in a `with` block.

        *parent* is the place of another span; None is the one in which this is called.
        """
        to = ""
        if isinstance(destination, AgentId):
            to = f"{destination.type}.({destination.key})-A"
        elif destination is not None:
            to = f"{destination.topic}.({destination.source})-T"
        attributes = {
            "messaging.operation": _OPERATIONS.get(operation, operation),
            "messaging.destination": to,
        }
        if message is not None:
            attributes["messaging.message.type"] = type(message).__name__
        kind = self._kinds.PRODUCER if operation in _PRODUCERS else self._kinds.CONSUMER
        return self._tracer.start_as_current_span(
            f"effactor {operation} {to}".rstrip(), parent, kind, attributes
        )
