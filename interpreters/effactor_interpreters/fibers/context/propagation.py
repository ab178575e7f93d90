"""Propagate context variables along messages and programs, and create tracing spans.

We propagate the variables listed in `ActorSystem(propagate=...)`, and the variable that holds
OpenTelemetry's context. An envelope has the values of its sender, and a fiber has its own. They are
set while the handler or the fiber runs.

Invariants:

* A system that propagates nothing creates no `CarryingFiber`, and its envelopes have no values.
* With `propagate=True`, each handler and each fiber has a `PrivateContext`.
* Listed variables are set in the context in which the code would run anyway, so all other variables
  behave as they do without this module. Python cannot unset a variable without the token of its
  first `set`. So where a listed variable must be unset and is not, the code continues in a copy of
  the context that lacks it.
* A span does not add an evaluation step to a fiber. So a durable run replays identically with and
  without spans.
"""

from collections.abc import Callable, Collection, Mapping
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import (
    Any,
    ClassVar,
    Final,
    Protocol,
    final,
    override,
)

from effactor._internal.arguments import check_type
from effactor.programs._exits import Exit
from effactor.programs._names import name_of
from effactor.programs._operation import Operation
from effactor.programs._program import AnyProgram, ExitOf, Named
from effactor.programs._retries import RetryAttempt
from effactor_interpreters.fibers.context.spans import CurrentSpan, Tracer
from effactor_interpreters.fibers.context.variables import (
    UNSET,
    Carried,
    PrivateContext,
    application_values,
    context_with,
    using_values,
)
from effactor_interpreters.fibers.fiber import Fiber, Owner_co
from effactor_interpreters.fibers.frames import SPAN, Entries, Frame
from effactor_interpreters.fibers.owner import FiberOwner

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

    def in_current_context[A](self, function: Callable[..., A]) -> Callable[..., A]:
        """Wrap *function* so that it runs in a copy of the current context."""
        return partial(copy_context().run, function) if self else function

    def for_timer[A](self, function: Callable[..., A]) -> Callable[..., A]:
        """Wrap a timer's callback so that it runs in a copy of the current context.

        If the current work was itself started by a timer, the callback starts a new trace.
        Without this rule, an actor that keeps scheduling its own next message would produce one
        endless trace.
        """
        if self.tracer is None:
            return self.in_current_context(function)
        current = self.tracer.variable.get()
        entries: dict[str, object] = {_CAUSED_BY_TIMER: True}
        # Continue the current trace, unless the current work was itself started by a timer. That
        # exception keeps a repeating timer from producing an endless trace.
        if _CAUSED_BY_TIMER not in current:
            entries = current | entries
        context_class = current.__class__  # OpenTelemetry's `Context`, an immutable dict
        with using_values({self.tracer.variable: context_class(entries)}):
            return self.in_current_context(function)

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

    def fiber[Owner: FiberOwner](
        self, table: dict[type[Any], Any], owner: Owner, *, is_of_run: bool, is_reply: bool
    ) -> Fiber[Owner]:
        """Create the root fiber of a run or a handler, with the current context variables.

        *is_reply* says that a handler has returned the program, whose span is then the message's.
        """
        fiber = CarryingFiber(table, owner)
        fiber.carrier = self
        fiber.is_in_span_of_message = is_reply
        if self.carries_all:
            fiber.variables = PrivateContext(copy_context())
        else:
            # Give a run its own `Context`. Otherwise the run would resume in a different context
            # after its first wait, and `ContextVar.reset` would reject tokens that were created
            # before the wait.
            context = copy_context() if is_of_run else None
            fiber.variables = _ListedValues(self, self.capture_listed(), context)
        return fiber

    def durable_fiber(
        self,
        table: dict[type[Any], Any],
        owner: FiberOwner,
        *,
        trace: Carried,
        is_replayed: Callable[[], bool],
    ) -> Fiber:
        """Create the root fiber of a durable run, whose spans become part of *trace*.

        The fiber has no `PrivateContext`, because the run's steps get a copy of the context in
        which the fiber runs.
        """
        fiber = CarryingFiber(table, owner)
        fiber.carrier = self
        fiber.variables = _ListedValues(self, self.capture_listed() | trace, None)
        fiber.is_replayed = is_replayed
        return fiber


def _listed_in(propagate: Propagate) -> tuple[ContextVar[Any], ...]:
    if isinstance(propagate, bool):
        return ()
    expected = "True or a list of ContextVar objects"
    check_type("ActorSystem", "propagate", propagate, Collection, expected)
    for variable in propagate:
        check_type("ActorSystem", "propagate", variable, ContextVar, expected)
    return tuple(propagate)


class _FiberVariables(Protocol):
    """One fiber's own values of the context variables."""

    def run[A](self, step: Callable[[], A], /) -> A:
        """Call *step* with the fiber's values set, and remember any changes that it makes."""
        ...

    def for_child(self) -> _FiberVariables:
        """Return a copy of the values for a child fiber."""
        ...


@final
class _ListedValues:
    """A fiber's own values of the variables in `propagate=[...]`.

    All other variables are shared with the actor or run that owns the fiber.
    """

    def __init__(self, carrier: Carrier, values: Carried, context: Context | None) -> None:
        self._carrier = carrier
        # The fiber's values are saved here while it is suspended. While it runs, they are in the
        # context variables themselves, and this attribute is None.
        self._values: Carried | None = values
        self._context = context  # None means that the fiber runs in its owner's context

    def for_child(self) -> _ListedValues:
        # If the parent fiber is running, read its values from the context variables. Otherwise use
        # the saved values. That happens when a `gather` starts another branch while the parent is
        # suspended.
        values = self._carrier.capture_listed() if self._values is None else self._values
        return _ListedValues(self._carrier, values, self._context)

    def run[A](self, step: Callable[[], A], /) -> A:
        values = self._values or {}

        def run_here() -> A:
            if self._carrier.has_variables_missing_from(values):
                # A variable is set that must be unset for this fiber. Python cannot unset it, so we
                # switch to a copy of the context without the variable.
                self._context = self._carrier.without()
                return self._context.run(run_here)
            with using_values(values):
                self._values = None
                try:
                    return step()
                finally:
                    self._values = self._carrier.capture_listed()

        return run_here() if self._context is None else self._context.run(run_here)


def _is_never_replayed() -> bool:
    return False


def _attempt(fiber: CarryingFiber, node: RetryAttempt[Any], frames: Frame) -> tuple[Any, Frame]:
    source, frames = Fiber.entries[RetryAttempt](fiber, node, frames)
    return source, fiber.in_span(frames, "attempt", attempt=node.number)


def _named(fiber: CarryingFiber, node: Named[Any], frames: Frame) -> tuple[Any, Frame]:
    return Fiber.entries[Named](fiber, node, fiber.in_span(frames, node.name))


_WITH_SPANS: Final[Entries] = {Named: _named, RetryAttempt: _attempt}


@final
class CarryingFiber(Fiber[Owner_co]):
    """A fiber with its own context variables and tracing spans.

    It creates a span for the whole program, for each `named` part, and for each `retry` attempt.
    """

    entries: ClassVar[Entries] = Fiber.entries | _WITH_SPANS

    # These attributes are set after construction, by `Carrier.fiber` or `child`.
    carrier: Carrier
    variables: _FiberVariables

    # Returns whether a durable run is replaying, in which case we create no spans. `staticmethod`
    # keeps Python from passing `self` to the default function.
    is_replayed: Callable[[], bool] = staticmethod(_is_never_replayed)
    is_in_span_of_message: bool = False
    _has_variables_set: bool = False
    _is_scheduled_root: bool = False  # true from `begin_with` until the span of the run is open
    span: CurrentSpan | None = None  # the span of the operation that the fiber is waiting for

    @override
    def child(self, program: AnyProgram, *labels: str) -> Fiber[Owner_co]:
        child = super().child(program, *labels)
        assert isinstance(child, CarryingFiber)
        child.carrier = self.carrier
        child.variables = self.variables.for_child()
        child.is_replayed = self.is_replayed
        return child

    def in_span(self, frames: Frame, name: str, **facts: object) -> Frame:
        """Start a span, and push a frame onto *frames* that ends the span when it is popped."""
        tracer = self.carrier.tracer
        if tracer is None or self.is_replayed():
            return frames
        return SPAN, CurrentSpan(tracer, name, "INTERNAL", None, **facts), frames

    @override
    def start(self, program: Any) -> Exit[Any, Any] | None:
        # `turn` sets the fiber's context variables before it calls this method, so do not set them
        # again.
        if self._has_variables_set:
            return super().start(program)
        return self._with_values(partial(self._first_turn, program))

    def _first_turn(self, program: AnyProgram) -> Exit[Any, Any] | None:
        name = name_of(program)
        # A durable run wraps each step's program in `exit()`, so look inside that wrapper.
        inner = program.source if type(program) is ExitOf else program
        has_own_span = isinstance(inner, Named | Operation)
        if not has_own_span and not self.is_in_span_of_message:
            run = None if self.signals is None else self.signals.run
            self.frames: Frame = self.in_span(None, f"run {name}", run=run)
        return super().start(program)

    @override
    def begin_with(self, program: AnyProgram) -> None:
        self._is_scheduled_root = True
        super().begin_with(program)

    @override
    def turn(self) -> Exit[Any, Any] | None:
        return self._with_values(self._later_turn)

    def _later_turn(self) -> Exit[Any, Any] | None:
        span = self._take_span()
        if span is not None:
            kind, value = self._resumption
            span.end(kind, value)
        if self._is_scheduled_root and not self.interrupted:
            self._is_scheduled_root = False
            _, program = self._resumption
            return self._first_turn(program)
        return super().turn()

    def _take_span(self) -> CurrentSpan | None:
        span = self.span
        self.span = None
        return span

    def _with_values[A](self, step: Callable[[], A]) -> A:
        self._has_variables_set = True
        try:
            return self.variables.run(step)
        finally:
            self._has_variables_set = False

    @override
    def cut_off(self) -> tuple[Frame, list[Fiber]]:
        span = self._take_span()
        if span is not None:
            span.end(outcome="abandoned")
        return super().cut_off()
