"""`Tracer`: all that the interpreters know of OpenTelemetry. It needs the API alone.

OpenTelemetry keeps the current span in one context variable. A `Carrier` takes that along like any
other, so nothing here knows of actors or fibers. The variable is set, and never detached with a
token: a span may end in another context than that of its start.
"""

from __future__ import annotations

from contextvars import Context
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, TypeAlias, final

from effactor._internal.arguments import imported
from effactor._internal.quoting import error_text
from effactor.actors._errors import AskFailed
from effactor.programs._errors import Timeout
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from opentelemetry.trace import Link, TracerProvider

SpanAttributes: TypeAlias = dict[str, str | int]

_OUTCOMES: Final = {FAILURE: "failed", DEFECT: "raised", INTERRUPT: "interrupted"}
_NEXT_SPAN: Final = "effactor.next_span"  # a key in the context of OpenTelemetry


class _NextSpan(NamedTuple):
    """What the next span of a context gets. The children of that span do not inherit it."""

    links: list[Link]
    attributes: SpanAttributes


_NOTHING_MORE: Final = _NextSpan([], {})


@final
class Tracer:
    """The modules of OpenTelemetry, its context variable, and a tracer."""

    def __init__(self, provider: TracerProvider | None, messaging_system: str = "effactor") -> None:
        imported("trace_messages", "opentelemetry.trace", "OpenTelemetry", "otel")
        from opentelemetry import context, propagate, trace

        self.api: Final[Any] = trace
        self.spans: Final[Any] = trace.get_tracer("effactor", tracer_provider=provider)
        self.empty_context: Final[Any] = context.Context()
        # OpenTelemetry keeps its variable private, but the token of an `attach` refers to it.
        self.variable: Final[Any] = Context().run(context.attach, self.empty_context).var
        self.propagate: Final[Any] = propagate
        self.messaging_system: Final = messaging_system  # names the broker in the spans of topics

    def for_next_span(
        self, context: Any, *, links: Iterable[Any] = (), attributes: SpanAttributes | None = None
    ) -> Any:
        """Return a context whose next span has *attributes*, and *links* to those contexts."""
        earlier: _NextSpan = context.get(_NEXT_SPAN, _NOTHING_MORE)
        targets = [self.api.get_current_span(link).get_span_context() for link in links]
        added = [self.api.Link(target) for target in targets if target.is_valid]
        next_span = _NextSpan(earlier.links + added, earlier.attributes | (attributes or {}))
        return context.__class__(context | {_NEXT_SPAN: next_span})

    def trace_id(self, context: Any) -> str:
        """Return the id of the trace of a context, in hexadecimal digits; or nothing."""
        span = self.api.get_current_span(context).get_span_context()
        return f"{span.trace_id:032x}" if span.is_valid else ""


@final
class CurrentSpan:
    """A span that is the current one from its start to its end."""

    def __init__(
        self, tracer: Tracer, name: str, kind: str = "INTERNAL", parent: Any = None, **facts: object
    ) -> None:
        """Begin as a child of *parent*, or of the current span. *facts* of None are left out."""
        self._api = tracer.api
        self._variable = tracer.variable
        self._outer = self._variable.get()
        if parent is None:
            parent = self._outer
        more: _NextSpan = parent.get(_NEXT_SPAN, _NOTHING_MORE)
        if more is not _NOTHING_MORE:
            parent = parent.__class__(parent | {_NEXT_SPAN: _NOTHING_MORE})
        self._inner = parent
        attributes = {f"effactor.{key}": fact for key, fact in facts.items() if fact is not None}
        self._span = tracer.spans.start_span(
            name, parent, self._api.SpanKind[kind], attributes | more.attributes, more.links
        )
        if self._span.get_span_context().is_valid:  # without an SDK, the trace only passes through
            self._inner = self._api.set_span_in_context(self._span, parent)
        self.enter()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is None:
            self.end()
        else:
            self.end(DEFECT if isinstance(error, Exception) else INTERRUPT, error)

    def enter(self) -> None:
        """Become the current span of this task."""
        self._variable.set(self._inner)

    def end(self, kind: int = SUCCESS, error: object = None, outcome: str = "") -> None:
        """End the span. Of the failures, only timeouts and asks without a reply are errors."""
        outcome = outcome or _OUTCOMES.get(kind, "")
        if outcome:
            self._span.set_attribute("effactor.outcome", outcome)
        if kind in {FAILURE, DEFECT} and self._span.is_recording():
            self._span.set_attribute("error.type", type(error).__name__)
            if isinstance(error, BaseException):
                self._span.record_exception(error)
            if kind == DEFECT or isinstance(error, AskFailed | Timeout):
                self._span.set_status(self._api.StatusCode.ERROR, error_text(error))
        self._span.end()
        # A span may end in another context, whose current span must stay as it is.
        if self._variable.get() is self._inner:
            self._variable.set(self._outer)
