"""Context variables that follow messages and programs, and the spans of programs.

The variables are those of `ActorSystem(propagate=...)`, and that of OpenTelemetry. An envelope has
the values of its sender, and a fiber has its own. They are set while the handler or the fiber runs.

Invariants:

* A system that carries nothing makes no `CarryingFiber`, and its envelopes have no values.
* With `propagate=True`, each handler and each fiber has a `PrivateContext`.
* Listed variables are set in the context in which the code would run anyway, so all other variables
  behave as they do without this module. Python cannot unset a variable without the token of its
  first `set`. So where a listed variable must be unset and is not, the code continues in a copy of
  the context that lacks it.
* A span takes no step of a fiber. So a durable run replays alike with and without spans.
"""

from __future__ import annotations

from collections.abc import Collection
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, Protocol, TypeAlias, TypeVar, final

from typing_extensions import override

from effactor._internal.arguments import check_type
from effactor.programs._names import name_of
from effactor.programs._operation import Operation
from effactor.programs._program import AnyProgram, ExitOf, Named
from effactor.programs._retries import RetryAttempt
from effactor_interpreters.fibers.context_variables import (
    UNSET,
    Carried,
    PrivateContext,
    application_values,
    context_with,
    using,
)
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import SPAN
from effactor_interpreters.fibers.spans import CurrentSpan

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from effactor.programs._exits import Exit
    from effactor_interpreters.fibers.frames import Entries, Frame
    from effactor_interpreters.fibers.spans import Tracer

A = TypeVar("A")
Propagate: TypeAlias = bool | Collection[ContextVar[Any]]
"""Which context variables follow messages: all, none, or those of a list."""

_CAUSED_BY_TIMER: Final = "effactor.timer"  # a key in the context of OpenTelemetry


@final
class Carrier:
    """The variables that one system carries."""

    def __init__(self, propagate: Propagate) -> None:
        self.carries_all: Final[bool] = propagate is True
        self.named: Final[tuple[ContextVar[Any], ...]] = _listed_in(propagate)
        self.tracer: Tracer | None = None

    def __bool__(self) -> bool:
        """Whether it carries anything."""
        return self.carries_all or bool(self.named) or self.tracer is not None

    def capture(self) -> Carried:
        """Return the current values."""
        if self.carries_all:
            return application_values() | self.capture_listed()
        return self.capture_listed()

    def capture_listed(self) -> Carried:
        """Return the current values of the listed variables, and the trace."""
        values: Carried = {}
        for variable in self.named:
            value = variable.get(UNSET)
            if value is not UNSET:
                values[variable] = value
        if self.tracer is not None:
            values[self.tracer.variable] = self.tracer.variable.get()
        return values

    def has_other_than(self, values: Carried) -> bool:
        """Tell whether a listed variable is set now that is unset in *values*."""
        return any(
            variable not in values and variable.get(UNSET) is not UNSET for variable in self.named
        )

    def _is_listed(self, variable: ContextVar[Any]) -> bool:
        if self.tracer is not None and variable is self.tracer.variable:
            return True
        return variable in self.named

    def without(self, context: Context | None = None) -> Context:
        """Copy a context, or the current one, without the listed variables and the trace."""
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
        """Copy the current context so that a message that is sent in it has just these values."""
        current = self.capture()
        kept = {
            variable: value for variable, value in copy_context().items() if variable not in current
        }
        return context_with(kept | values)

    def bound(self, function: Callable[..., A]) -> Callable[..., A]:
        """Return a function that runs later with the current values."""
        return partial(copy_context().run, function) if self else function

    def for_timer(self, function: Callable[..., A]) -> Callable[..., A]:
        """Do the same as `bound`, but a timer that another timer has caused begins a new trace.

        Otherwise, an actor that schedules its own next message would have one trace without end.
        """
        if self.tracer is None:
            return self.bound(function)
        current = self.tracer.variable.get()
        entries: dict[str, object] = {_CAUSED_BY_TIMER: True}
        # Within a timer, the current entries are dropped, and with them the parent span.
        if _CAUSED_BY_TIMER not in current:
            entries = current | entries
        context_class = current.__class__  # the immutable dict of OpenTelemetry
        with using({self.tracer.variable: context_class(entries)}):
            return self.bound(function)

    def headers(self, values: Carried | None = None) -> dict[str, str]:
        """Return the headers that continue the trace of *values*, or the current one."""
        headers: dict[str, str] = {}
        if self.tracer is not None:
            trace_context = values and values.get(self.tracer.variable)
            self.tracer.propagate.inject(headers, trace_context)
        return headers

    def continued(self, headers: Mapping[str, object], values: Carried | None = None) -> Carried:
        """Return *values* with the trace of the headers, if these have one."""
        values = values or {}
        tracer = self.tracer
        if tracer is None:
            return values
        texts: dict[str, str] = {}
        for name, header in headers.items():
            if isinstance(header, bytes):
                texts[name] = header.decode(errors="replace")
            elif isinstance(header, str):
                texts[name] = header
        trace_context = values.get(tracer.variable, tracer.empty_context)
        return values | {tracer.variable: tracer.propagate.extract(texts, trace_context)}

    def fiber(self, table: dict[type[Any], Any], owner: object, *, is_of_run: bool) -> Fiber:
        """Make the first fiber of a handler's program or of a run, with the current values."""
        fiber = CarryingFiber(table, owner)
        fiber.carrier = self
        if self.carries_all:
            fiber.variables = PrivateContext(copy_context())
        else:
            # A run would change its context at its first wait, and break the tokens of its blocks.
            context = copy_context() if is_of_run else None
            fiber.variables = _ListedValues(self, self.capture_listed(), context)
        return fiber

    def durable_fiber(
        self,
        table: dict[type[Any], Any],
        owner: object,
        *,
        trace: Carried,
        is_replayed: Callable[[], bool],
    ) -> Fiber:
        """Make the first fiber of a durable run, which continues a *trace*.

        It has no `PrivateContext`, because the steps get a copy of the context that it runs in.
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
    """The values that one fiber has for itself."""

    def run(self, step: Callable[[], A], /) -> A:
        """Take a step with these values, and keep those that it leaves."""
        ...

    def for_child(self) -> _FiberVariables:
        """Return a copy."""
        ...


@final
class _ListedValues:
    """A fiber's values of the listed variables. It shares all others with its owner."""

    def __init__(self, carrier: Carrier, values: Carried, context: Context | None) -> None:
        self._carrier = carrier
        self._values: Carried | None = values  # None during a step, when the variables hold them
        self._context = context  # in which the fiber runs; None for that of its owner

    def for_child(self) -> _ListedValues:
        # A branch that ends may start the next one while this fiber waits.
        values = self._carrier.capture_listed() if self._values is None else self._values
        return _ListedValues(self._carrier, values, self._context)

    def run(self, step: Callable[[], A], /) -> A:
        values = self._values or {}

        def run_here() -> A:
            if self._carrier.has_other_than(values):
                # Python cannot unset a variable, so the fiber continues in a copy without it.
                self._context = self._carrier.without()
                return self._context.run(run_here)
            with using(values):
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
class CarryingFiber(Fiber):
    """A fiber with its own values. It has spans for its program, named parts and attempts."""

    entries: ClassVar[Entries] = Fiber.entries | _WITH_SPANS

    # `Carrier.fiber` and `child` set these.
    carrier: Carrier
    variables: _FiberVariables

    # A durable run makes no spans while it replays.
    # Without `staticmethod`, the default would be called as a method, with the fiber.
    is_replayed: Callable[[], bool] = staticmethod(_is_never_replayed)
    _has_variables_set: bool = False
    span: CurrentSpan | None = None  # of the operation that it waits for

    @override
    def child(self, program: AnyProgram, *labels: str, attached: bool = True) -> Fiber:
        child = super().child(program, *labels, attached=attached)
        assert isinstance(child, CarryingFiber)
        child.carrier = self.carrier
        child.variables = self.variables.for_child()
        child.is_replayed = self.is_replayed
        return child

    def in_span(self, frames: Frame, name: str, attempt: int | None = None) -> Frame:
        """Begin a span, which ends with the frame that this adds."""
        tracer = self.carrier.tracer
        if tracer is None or self.is_replayed():
            return frames
        return SPAN, CurrentSpan(tracer, name, attempt=attempt), frames

    @override
    def start(self, program: Any) -> Exit[Any, Any] | None:
        if self._has_variables_set:  # by `turn`
            return super().start(program)
        return self._with_values(partial(self._first_turn, program))

    def _first_turn(self, program: AnyProgram) -> Exit[Any, Any] | None:
        name = name_of(program)
        # A durable run wraps the program of each step in `exit()`. The program inside decides.
        inner = program.source if type(program) is ExitOf else program
        has_own_span = isinstance(inner, Named | Operation)
        is_in_span_of_message = getattr(self.owner, "is_replying", False)
        if not has_own_span and not is_in_span_of_message:
            self.frames: Frame = self.in_span(None, f"run {name}")
        return super().start(program)

    @override
    def turn(self) -> Exit[Any, Any] | None:
        return self._with_values(self._later_turn)

    def _later_turn(self) -> Exit[Any, Any] | None:
        span = self._take_span()
        if span is not None:
            kind, value = self._resumption
            span.end(kind, value)
        return super().turn()

    def _take_span(self) -> CurrentSpan | None:
        span = self.span
        self.span = None
        return span

    def _with_values(self, step: Callable[[], A]) -> A:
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
