"""Tracing spans for topics, following OpenTelemetry's semantic conventions for messaging.

The `publish` span is the creation context of its message. A `process` span links to the `publish`
span of each of its messages. It is also a child of the last of these spans, so that one trace shows
the message's whole path.
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.fibers.context.spans import CurrentSpan, SpanAttributes, Tracer
from effactor_interpreters.fibers.outcomes import DEFECT

if TYPE_CHECKING:
    from effactor.topics._broker import Batch

MAX_LINKS: Final = 128
"""The maximum number of links on a batch's span. By default, the SDK drops any further links."""


def _attributes(tracer: Tracer, name: str, kind: str, topic: str) -> SpanAttributes:
    return {
        "messaging.system": tracer.messaging_system,
        "messaging.operation.name": name,
        "messaging.operation.type": kind,
        "messaging.destination.name": topic,
    }


def publish_span(tracer: Tracer, topic: str, **facts: object) -> CurrentSpan:
    """Start a `publish` span as a child of the current span."""
    attributes = _attributes(tracer, "publish", "send", topic)
    parent = tracer.for_next_span(tracer.variable.get(), attributes=attributes)
    return CurrentSpan(tracer, f"publish {topic}", "PRODUCER", parent, **facts)


def in_publish_span(
    tracer: Tracer, topic: str, publish: Callable[[], Awaitable[object] | None]
) -> Awaitable[None] | None:
    """Call *publish* inside a `publish` span.

    If the result is an awaitable, the caller must await it immediately, because that ends the span.
    """
    span = publish_span(tracer, topic)
    try:
        stored = publish()
    except BaseException as error:
        span.end(DEFECT, error)
        raise
    if stored is None:
        span.end()
        return None
    return _end_after(span, stored)


async def _end_after(span: CurrentSpan, stored: Awaitable[object]) -> None:
    with span:
        await stored


def delivery_attributes(group: str, batch: Batch, number: int) -> SpanAttributes:
    """Return the span attributes for one message that a consumer group has received."""
    return {
        "messaging.consumer.group.name": group,
        "messaging.destination.partition.id": str(batch.partition),
        "messaging.message.id": batch.id_of(number),
    }


def batch_attributes(group: str, size: int) -> SpanAttributes:
    """Return the span attributes for a batch of messages."""
    return {"messaging.consumer.group.name": group, "messaging.batch.message_count": size}


def process_span(
    tracer: Tracer, topic: str, contexts: Sequence[Any], more: SpanAttributes, **facts: object
) -> CurrentSpan:
    """Start a `process` span for messages that were published in the trace *contexts*."""
    attributes = _attributes(tracer, "process", "process", topic) | more
    parent = tracer.for_next_span(contexts[-1], links=contexts, attributes=attributes)
    return CurrentSpan(tracer, f"process {topic}", "CONSUMER", parent, **facts)
