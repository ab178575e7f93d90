"""`Tracer`: all that the interpreters know of OpenTelemetry. It needs the API alone.

OpenTelemetry keeps the current span in one context variable. A `Carrier` takes that along like any
other, so nothing here knows of actors or fibers. The variable is set, and never detached with a
token: a span may end in another context than that of its start.
"""

from __future__ import annotations

from contextvars import Context
from typing import TYPE_CHECKING, Any, Final, final

from effactor._arguments import imported
from effactor._quoting import error_text
from effactor.errors import AskFailed, Timeout
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS

if TYPE_CHECKING:
    from opentelemetry.trace import TracerProvider

_OUTCOMES: Final = {FAILURE: "failed", DEFECT: "raised", INTERRUPT: "interrupted"}


@final
class Tracer:
    """The modules of OpenTelemetry, its context variable, and a tracer."""

    def __init__(self, provider: TracerProvider | None) -> None:
        imported("trace_messages", "opentelemetry.trace", "OpenTelemetry", "otel")
        from opentelemetry import context, propagate, trace

        self.api: Final[Any] = trace
        self.made: Final[Any] = trace.get_tracer("effactor", tracer_provider=provider)
        self.blank: Final[Any] = context.Context()
        self.variable: Final[Any] = Context().run(context.attach, self.blank).var
        self.propagate: Final[Any] = propagate


@final
class CurrentSpan:
    """A span that is the current one from its start to its end."""

    def __init__(
        self, tracer: Tracer, name: str, kind: str = "INTERNAL", parent: Any = None, **facts: Any
    ) -> None:
        """Begin as a child of *parent*, or of the current span. *facts* are attributes, or None."""
        self._api, self._variable = tracer.api, tracer.variable
        self._outer = self._variable.get()
        self._inner = parent = self._outer if parent is None else parent
        attributes = {f"effactor.{key}": it for key, it in facts.items() if it is not None}
        self._span = tracer.made.start_span(name, parent, self._api.SpanKind[kind], attributes)
        if self._span.get_span_context().is_valid:  # without an SDK, the trace only passes through
            self._inner = self._api.set_span_in_context(self._span, parent)
        self.enter()

    def enter(self) -> None:
        """Become the current span of this task."""
        self._variable.set(self._inner)

    def end(self, kind: int = SUCCESS, error: Any = None, outcome: str = "") -> None:
        """End. Of the failures, only timeouts and asks without a reply are errors."""
        if outcome := outcome or _OUTCOMES.get(kind, ""):
            self._span.set_attribute("effactor.outcome", outcome)
        if kind in {FAILURE, DEFECT} and self._span.is_recording():
            self._span.set_attribute("error.type", type(error).__name__)
            if isinstance(error, BaseException):
                self._span.record_exception(error)
            if kind == DEFECT or isinstance(error, AskFailed | Timeout):
                self._span.set_status(self._api.StatusCode.ERROR, error_text(error))
        self._span.end()
        if self._variable.get() is self._inner:
            self._variable.set(self._outer)
