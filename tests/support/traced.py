"""`Traced`: the spans of a test. It needs OpenTelemetry's SDK, which the group `core` lacks."""

from typing import override

from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan, SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import Span


class Traced:
    """A tracer provider, and the spans that it made."""

    def __init__(self) -> None:
        self._spans = InMemorySpanExporter()
        # The default resource is detected in threads, which a simulation would have to schedule.
        self.provider = TracerProvider(resource=Resource.get_empty(), shutdown_on_exit=False)
        self.provider.add_span_processor(SimpleSpanProcessor(self._spans))
        self.tracer = self.provider.get_tracer("test")
        self._begun: list[Span] = []

        class Begun(SpanProcessor):
            @override
            def on_start(_, span: Span, parent_context: object = None) -> None:  # noqa: N805
                self._begun.append(span)

        self.provider.add_span_processor(Begun())

    @property
    def spans(self) -> tuple[ReadableSpan, ...]:
        """The spans that have ended."""
        return self._spans.get_finished_spans()

    def mark(self, name: str) -> None:
        """Make a span as the code of a user does."""
        self.tracer.start_span(name).end()

    def first(self, name: str) -> ReadableSpan:
        """Return the span of this name that has ended first."""
        return next(span for span in self.spans if span.name == name)

    def links(self, span: ReadableSpan) -> list[str]:
        """Return the names of the spans to which a span is linked."""
        names = {each.context.span_id: each.name for each in self.spans if each.context}
        return [names[link.context.span_id] for link in span.links]

    def paths(self) -> list[str]:
        """Return `root > ... > leaf` for each leaf, sorted. All spans must have ended."""
        assert not [span for span in self._begun if span.is_recording()]
        by_id = {span.context.span_id: span for span in self.spans if span.context}
        parents = {span.parent.span_id for span in self.spans if span.parent}

        def path(span: ReadableSpan | None) -> str:
            if span is None:
                return "another"
            if span.parent is None:
                return span.name
            return f"{path(by_id.get(span.parent.span_id))} > {span.name}"

        return sorted(path(span) for number, span in by_id.items() if number not in parents)

    def outcomes(self) -> list[tuple[str, str, object]]:
        """Return the name, the status and the outcome of each span, in the order of their ends."""
        outcomes: list[tuple[str, str, object]] = []
        for span in self.spans:
            attributes = span.attributes or {}
            status = span.status.status_code.name
            outcomes.append((span.name, status, attributes.get("effactor.outcome")))
        return outcomes

    def tree(self) -> list[str]:
        """Return `name of the span < name of its parent`, in the order of their ends."""
        names = {span.context.span_id: span.name for span in self.spans if span.context is not None}

        def line(span: ReadableSpan) -> str:
            if span.parent is None:
                return span.name
            parent_name = names.get(span.parent.span_id, "another")
            return f"{span.name} < {parent_name}"

        return [line(span) for span in self.spans]

    def statuses(self) -> list[tuple[str, str | None, int]]:
        """Return the status of each span, and how many exceptions it has."""
        return [
            (span.status.status_code.name, span.status.description, len(span.events))
            for span in self.spans
        ]
