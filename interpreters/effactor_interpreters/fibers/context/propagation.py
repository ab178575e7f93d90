"""Propagate context variables along messages.

We propagate the variables listed in `ActorSystem(propagate=...)`, and the variable that holds
OpenTelemetry's context. An envelope has the values of its sender, which are set while the handler
runs. Programs need nothing of this, because each fiber has a context.

Invariants:

* The envelopes of a system that propagates nothing have no values.
* With `propagate=True`, each handler has a `PrivateContext`.
* Listed variables are set in the context in which the code would run anyway, so all other variables
  behave as they do without this module. Python cannot unset a variable without the token of its
  first `set`. So where a listed variable must be unset and is not, the code continues in a copy of
  the context that lacks it.
"""

from collections.abc import Callable, Collection, Mapping
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import Any, Final, final

from effactor._internal.arguments import check_type
from effactor_interpreters.fibers.context.spans import Tracer
from effactor_interpreters.fibers.context.variables import (
    UNSET,
    Carried,
    application_values,
    context_with,
    using_values,
)

type Propagate = bool | Collection[ContextVar[Any]]
"""Which context variables follow messages: all (True), none (False), or the listed ones."""

# This key in OpenTelemetry's context marks work that a timer started.
_CAUSED_BY_TIMER: Final = "effactor.timer"


@final
class Carrier:
    """Captures and restores the context variables that an actor system propagates."""

    def __init__(self, propagate: Propagate) -> None:
        self.carries_all: Final[bool] = propagate is True
        self.named: Final[tuple[ContextVar[Any], ...]] = _listed_in(propagate)
        self.tracer: Tracer | None = None

    def __bool__(self) -> bool:
        """Return whether there is anything to propagate."""
        return self.carries_all or bool(self.named) or self.tracer is not None

    def capture(self) -> Carried:
        """Return the current values of all propagated variables."""
        if self.carries_all:
            return application_values() | self.capture_listed()
        return self.capture_listed()

    def capture_listed(self) -> Carried:
        """Return the current trace context and the values of the `propagate=[...]` variables."""
        values: Carried = {}
        for variable in self.named:
            value = variable.get(UNSET)
            if value is not UNSET:
                values[variable] = value
        if self.tracer is not None:
            values[self.tracer.variable] = self.tracer.variable.get()
        return values

    def has_variables_missing_from(self, values: Carried) -> bool:
        """Return whether a variable in `propagate=[...]` is set now but missing from *values*."""
        return any(
            variable not in values and variable.get(UNSET) is not UNSET for variable in self.named
        )

    def _is_listed(self, variable: ContextVar[Any]) -> bool:
        if self.tracer is not None and variable is self.tracer.variable:
            return True
        return variable in self.named

    def without(self, context: Context | None = None) -> Context:
        """Copy *context*, leaving out the trace context and the variables in `propagate=[...]`.

        The default is the current context.
        """
        if context is None:
            context = copy_context()
        return context_with(
            {
                variable: value
                for variable, value in context.items()
                if not self._is_listed(variable)
            }
        )

    def sending_context(self, values: Carried) -> Context:
        """Copy the current context, replacing its propagated variables with *values*.

        A message that is sent from the copy carries exactly *values*.
        """
        current = self.capture()
        kept = {
            variable: value for variable, value in copy_context().items() if variable not in current
        }
        return context_with(kept | values)

    def for_timer[A](self, function: Callable[..., A]) -> Callable[..., A]:
        """Wrap a timer's callback so that it runs in a copy of the current context.

        If the current work was itself started by a timer, the callback starts a new trace.
        Without this rule, an actor that keeps scheduling its own next message would produce one
        endless trace.
        """
        if self.tracer is None:
            return partial(copy_context().run, function) if self else function
        current = self.tracer.variable.get()
        entries: dict[str, object] = {_CAUSED_BY_TIMER: True}
        # Continue the current trace, unless the current work was itself started by a timer. That
        # exception keeps a repeating timer from producing an endless trace.
        if _CAUSED_BY_TIMER not in current:
            entries = current | entries
        context_class = current.__class__  # OpenTelemetry's `Context`, an immutable dict
        with using_values({self.tracer.variable: context_class(entries)}):
            return partial(copy_context().run, function)

    def headers(self, values: Carried | None = None) -> dict[str, str]:
        """Encode the trace context in *values*, or else the current one, as message headers."""
        headers: dict[str, str] = {}
        if self.tracer is not None:
            trace_context = values and values.get(self.tracer.variable)
            self.tracer.propagate.inject(headers, trace_context)
        return headers

    def with_trace_from(
        self, headers: Mapping[str, object], values: Carried | None = None
    ) -> Carried:
        """Return *values* plus the trace context that is encoded in *headers*, if there is one."""
        values = values or {}
        tracer = self.tracer
        if tracer is None:
            return values
        texts: dict[str, str] = {}
        for name, header in headers.items():
            text = header.decode(errors="replace") if isinstance(header, bytes) else header
            if isinstance(text, str):
                # The name may come in any case: https://www.w3.org/TR/trace-context/#header-name
                # We keep its spelling too, because some propagators look for capital letters.
                texts[name] = text
                texts[name.lower()] = text
        trace_context = values.get(tracer.variable, tracer.empty_context)
        return values | {tracer.variable: tracer.propagate.extract(texts, trace_context)}


def _listed_in(propagate: Propagate) -> tuple[ContextVar[Any], ...]:
    if isinstance(propagate, bool):
        return ()
    expected = "True or a list of ContextVar objects"
    check_type("ActorSystem", "propagate", propagate, Collection, expected)
    for variable in propagate:
        check_type("ActorSystem", "propagate", variable, ContextVar, expected)
    return tuple(propagate)
