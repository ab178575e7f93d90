"""Context variables that follow messages and programs, and the spans of programs.

The variables are those of `ActorSystem(propagate=...)`, and that of OpenTelemetry. An envelope has
the values of its sender, and a fiber has its own. They are set while the handler or the fiber runs.

Invariants:

* A system that carries nothing makes no `CarryingFiber`, and its envelopes have no values.
* Values are set in the context in which the code would run anyway, so all other variables behave
  as they do without this module.
* Python cannot unset a variable without the token of its first `set`. So where a variable must be
  unset and is not, the code continues in a copy of the context that lacks it.
* A span takes no step of a fiber. So a durable run replays alike with and without spans.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeAlias, TypeVar, final

from typing_extensions import override

from effactor._arguments import check_type
from effactor.programs._names import name_of
from effactor.programs._operation import Operation
from effactor.programs._program import AnyProgram, ExitOf, Named
from effactor.programs._retries_and_timeouts import RetryAttempt
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import SPAN
from effactor_interpreters.fibers.spans import CurrentSpan

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping

    from effactor.programs._exits import Exit
    from effactor_interpreters.fibers.frames import Entries, Frame
    from effactor_interpreters.fibers.spans import Tracer

A = TypeVar("A")
Carried: TypeAlias = dict[ContextVar[Any], Any]
"""The values of those carried variables that are set."""

_UNSET: Final = object()
_CAUSED_BY_TIMER: Final = "effactor.timer"  # a key in the context of OpenTelemetry


@final
class Carrier:
    """The variables that one system carries."""

    def __init__(self, variables: Collection[ContextVar[Any]]) -> None:
        expected = "a list of ContextVar objects"
        check_type("ActorSystem", "propagate", variables, Collection, expected)
        for variable in variables:
            check_type("ActorSystem", "propagate", variable, ContextVar, expected)
        self.named: Final[tuple[ContextVar[Any], ...]] = tuple(variables)  # in `propagate=`
        self.tracer: Tracer | None = None

    def __bool__(self) -> bool:
        """Whether it carries anything."""
        return bool(self.named) or self.tracer is not None

    def capture(self) -> Carried:
        """Return the current values."""
        values: Carried = {}
        for variable in self.named:
            value = variable.get(_UNSET)
            if value is not _UNSET:
                values[variable] = value
        if self.tracer is not None:
            values[self.tracer.variable] = self.tracer.variable.get()
        return values

    def has_other_than(self, values: Carried) -> bool:
        """Tell whether a variable is set now that is unset in *values*."""
        return any(
            variable not in values and variable.get(_UNSET) is not _UNSET for variable in self.named
        )

    def _carries(self, variable: ContextVar[Any]) -> bool:
        if self.tracer is not None and variable is self.tracer.variable:
            return True
        return variable in self.named

    def without(self, context: Context | None = None) -> Context:
        """Copy a context, or the current one, without the carried variables."""
        if context is None:
            context = copy_context()
        copy = Context()
        for variable, value in context.items():
            if not self._carries(variable):
                copy.run(variable.set, value)
        return copy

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

    def fiber(
        self,
        table: dict[type[Any], Any],
        owner: object,
        *,
        values: Carried | None = None,
        context: Context | None = None,
        is_replayed: Callable[[], bool] = lambda: False,
    ) -> Fiber:
        """Make the first fiber of a program, with *values* or else with the current ones."""
        fiber = CarryingFiber(table, owner)
        fiber.carrier = self
        fiber.values = self.capture() if values is None else values
        fiber.context = context
        fiber.is_replayed = is_replayed
        return fiber


@contextmanager
def using(values: Carried) -> Generator[None, None, None]:
    """Set variables within the `with` block."""
    tokens = [variable.set(value) for variable, value in values.items()]
    try:
        yield
    finally:
        for token in tokens:
            with suppress(ValueError):  # a coroutine may be closed in any context
                token.var.reset(token)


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
    values: Carried | None  # None while it runs, because then the variables hold them
    context: Context | None  # in which it runs; None for that of its owner
    is_replayed: Callable[[], bool]  # a durable run makes no spans while it replays

    span: CurrentSpan | None = None  # of the operation that it waits for

    @override
    def child(self, program: AnyProgram, *labels: str, attached: bool = True) -> Fiber:
        child = super().child(program, *labels, attached=attached)
        assert isinstance(child, CarryingFiber)
        child.carrier = self.carrier
        # The current values are this fiber's only while it runs. A branch that ends may start the
        # next one while this fiber waits.
        child.values = self.carrier.capture() if self.values is None else self.values
        child.context = self.context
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
        if self.values is None:  # `turn` has set the variables already
            return super().start(program)
        return self._with_values(partial(self._first_turn, program))

    def _first_turn(self, program: AnyProgram) -> Exit[Any, Any] | None:
        name = name_of(program)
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
        """Take a step with the fiber's values, and store the values that it leaves."""
        values = self.values or {}

        def run() -> A:
            if self.carrier.has_other_than(values):
                self.context = self.carrier.without()
                return self.context.run(run)
            with using(values):
                self.values = None
                try:
                    return step()
                finally:
                    self.values = self.carrier.capture()

        return run() if self.context is None else self.context.run(run)

    @override
    def cut_off(self) -> tuple[Frame, list[Fiber]]:
        span = self._take_span()
        if span is not None:
            span.end(outcome="abandoned")
        return super().cut_off()
