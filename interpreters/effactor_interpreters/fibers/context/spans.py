"""The interpreters' interface to OpenTelemetry. It needs only the API package, not the SDK.

OpenTelemetry keeps the current span in one context variable. A `Carrier` propagates that variable
like any other, so this module knows nothing about actors or fibers. We only ever set the variable,
and never reset it with a token, because a span may start in one context and end in another.
"""

from collections.abc import Iterable
from contextvars import Context
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, final

from effactor._internal.arguments import import_optional
from effactor._internal.quoting import error_text
from effactor._internal.shown_errors import without_secrets
from effactor.actors._errors import AskFailed
from effactor.programs._errors import Timeout
from effactor_interpreters.fibers.outcomes import DEFECT, FAILURE, INTERRUPT, SUCCESS

if TYPE_CHECKING:
    from effactor._internal.extra_types import TracerProvider

type SpanAttributes = dict[str, str | int]

_OUTCOMES: Final = {FAILURE: "failed", DEFECT: "raised", INTERRUPT: "interrupted"}
# The key under which we store a `_NextSpan` in OpenTelemetry's context.
_NEXT_SPAN: Final = "effactor.next_span"


class _NextSpan(NamedTuple):
    """Links and attributes for the next span started in a context, but not for its children."""

    links: list[object]
    attributes: SpanAttributes


_NOTHING_MORE: Final = _NextSpan([], {})


def error_type_of(cls: type[object]) -> str:
    """Return the attribute `error.type`: the full name of a class, as in `exception.type`.

    https://opentelemetry.io/docs/specs/semconv/registry/attributes/error/
    """
    module = cls.__module__
    return cls.__qualname__ if module == "builtins" else f"{module}.{cls.__qualname__}"


@final
class Tracer:
    """Bundles an OpenTelemetry tracer with the lazily imported modules and context variable."""

    def __init__(self, provider: TracerProvider | None, messaging_system: str = "effactor") -> None:
        trace = import_optional("trace_messages", "opentelemetry.trace", "OpenTelemetry", "otel")
        context = import_module("opentelemetry.context")  # see `extra_types`
        self.api: Final[Any] = trace
        self.spans: Final[Any] = trace.get_tracer("effactor", tracer_provider=provider)
        self.empty_context: Final[Any] = context.Context()
        # OpenTelemetry keeps its context variable private, but the token from `attach` refers to
        # it. This trick can be removed when OpenTelemetry exposes the variable.
        # https://github.com/open-telemetry/opentelemetry-python/blob/v1.46.2/opentelemetry-api/src/opentelemetry/context/contextvars_context.py
        self.variable: Final[Any] = Context().run(context.attach, self.empty_context).var
        self.propagate: Final[Any] = import_module("opentelemetry.propagate")
        # The broker's name, for the span attribute `messaging.system`.
        self.messaging_system: Final = messaging_system

    def for_next_span(
        self, context: Any, *, links: Iterable[Any] = (), attributes: SpanAttributes | None = None
    ) -> Any:
        """Return a copy of *context* that adds *attributes* and *links* to the next span.

        *links* holds the trace contexts whose current spans the new span should link to.
        """
        earlier: _NextSpan = context.get(_NEXT_SPAN, _NOTHING_MORE)
        targets = [self.api.get_current_span(link).get_span_context() for link in links]
        added = [self.api.Link(target) for target in targets if target.is_valid]
        next_span = _NextSpan(earlier.links + added, earlier.attributes | (attributes or {}))
        return context.__class__(context | {_NEXT_SPAN: next_span})

    def trace_id(self, context: Any) -> str:
        """Return the hexadecimal trace id of *context*, or an empty string if it has no trace."""
        span = self.api.get_current_span(context).get_span_context()
        return f"{span.trace_id:032x}" if span.is_valid else ""


@final
class CurrentSpan:
    """A span that makes itself the current span until it ends."""

    def __init__(
        self, tracer: Tracer, name: str, kind: str = "INTERNAL", parent: Any = None, **facts: object
    ) -> None:
        """Start a span as a child of *parent*, or else of the current span.

        Each keyword in *facts* becomes an attribute `effactor.<name>`, unless its value is None.
        """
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
        # Without an SDK the new span may be invalid. We then pass the parent's context on
        # unchanged.
        if self._span.get_span_context().is_valid:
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
        """Make this span the current span of the calling task."""
        self._variable.set(self._inner)

    def end(self, kind: int = SUCCESS, error: object = None, outcome: str = "") -> None:
        """End the span.

        Its status is "error" for a defect, a timeout, or an ask that got no reply. Other declared
        failures do not set that status.
        """
        outcome = outcome or _OUTCOMES.get(kind, "")
        if outcome:
            self._span.set_attribute("effactor.outcome", outcome)
        if kind in {FAILURE, DEFECT} and self._span.is_recording():
            self._span.set_attribute("error.type", error_type_of(type(error)))
            if isinstance(error, BaseException):
                self._span.record_exception(without_secrets(error))
            if kind == DEFECT or isinstance(error, AskFailed | Timeout):
                self._span.set_status(self._api.StatusCode.ERROR, error_text(error))
        self._span.end()
        # Restore the outer span only if this span is current. We may be in a different context now.
        if self._variable.get() is self._inner:
            self._variable.set(self._outer)
