"""`trace_messages`: an OpenTelemetry span for each message that an actor handles.

It needs the OpenTelemetry API alone. It takes the sender's context when the message is sent,
because the handler runs in the context of its actor.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor import events
from effactor._arguments import check_type, imported
from effactor_interpreters.runtime.messages.outcomes import is_declared
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from opentelemetry.trace import TracerProvider

    from effactor_interpreters.runtime.system.event_stream import EventListener


def trace_messages(system: ActorSystem, provider: TracerProvider | None = None) -> EventListener:
    """Make an OpenTelemetry span for each message that an actor of the system handles.

    The parent is the span that is current where the message is sent; or that of the header
    `traceparent`, if the message has one. The handler runs in the new span.

    Args:
        system: The actor system.
        provider: Makes the tracer; None for OpenTelemetry's global one.

    Returns:
        The listener. Its `cancel` ends the tracing; `with` ends it, too.

    Raises:
        ModuleNotFoundError: If the OpenTelemetry API is not installed.
        RuntimeError: In another thread or event loop than the system's.
    """
    check_type("trace_messages", "system", system, ActorSystem, "an ActorSystem")
    return system.events.subscribe(_Tracing(provider), events.MessageEvent)


class _Tracing:
    """Listens to the events of messages."""

    def __init__(self, provider: TracerProvider | None) -> None:
        imported("trace_messages", "opentelemetry.trace", "OpenTelemetry", "otel")
        from opentelemetry import context, propagate, trace

        self._context, self._propagate, self._trace = context, propagate, trace
        self._tracer = trace.get_tracer("effactor", tracer_provider=provider)
        self._outside = context.create_key("effactor-outside")  # the context before the message

    def __call__(self, event: events.MessageEvent) -> None:
        envelope: Any = event.envelope  # which keeps what belongs to its message
        if isinstance(event, events.Sent):
            here, headers = self._context.get_current(), envelope.headers
            envelope.sent_in = self._propagate.extract(headers, here) if headers else here
        elif isinstance(event, events.Delivered):
            self._begin(event, envelope)
        elif envelope.traced_by is not None:
            self._end(event, envelope.traced_by)

    def _begin(self, event: events.Delivered, envelope: Any) -> None:
        span = envelope.traced_by  # a message that was stashed has one
        if span is None:
            waited = event.at - envelope.sent
            attributes = {"effactor.actor": event.target, "effactor.seconds_waited": waited}
            if event.sender is not None:
                attributes["effactor.sender"] = event.sender
            name = f"handle {type(event.message).__name__}"
            span = self._tracer.start_span(name, envelope.sent_in, attributes=attributes)
            envelope.traced_by = span
        # After a message that was stashed or refused, its context is still the current one.
        before = self._context.get_current()
        outside = self._context.get_value(self._outside, before)
        outside = before if outside is None else outside
        within = self._trace.set_span_in_context(span, envelope.sent_in)
        _ = self._context.attach(self._context.set_value(self._outside, outside, within))

    def _end(self, event: events.MessageEvent, span: Any) -> None:
        error = getattr(event, "error", None)
        if error is not None:
            span.record_exception(error)
            if not is_declared(event.message, error):
                span.set_status(self._trace.StatusCode.ERROR, str(error))
        span.end()
        if self._trace.get_current_span() is span:  # a drop may be heard of outside of the actor
            outside: Any = self._context.get_value(self._outside)
            _ = self._context.attach(outside)
