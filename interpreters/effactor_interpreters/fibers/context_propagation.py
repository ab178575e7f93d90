"""Context variables that follow messages and programs, and the spans of programs.

The variables are those of `ActorSystem(propagate=...)`, and that of OpenTelemetry. An envelope has
the values of its sender, and a fiber has its own. They are set while the handler or the fiber runs.

Invariants:

* A system that carries nothing makes no `CarryingFiber`, and its envelopes have no values.
* Values are set in the context in which the code would run anyway, so all other variables behave
  as they do without this module.
* Python cannot unset a variable without the token of its first `set`. So where a variable must be
  unset and is not, the code goes on in a copy of the context that lacks it.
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
from effactor.programs._program import ExitOf, Named
from effactor.programs._retries_and_timeouts import RetryAttempt
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.frames import SPAN
from effactor_interpreters.fibers.spans import CurrentSpan

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.programs._exits import Exit
    from effactor.programs._program import Program
    from effactor_interpreters.fibers.frames import Entries, Frame
    from effactor_interpreters.fibers.spans import Tracer

A = TypeVar("A")
Carried: TypeAlias = dict[ContextVar[Any], Any]
"""The values of those carried variables that are set."""

_UNSET: Final = object()


@final
class Carrier:
    """The variables that one system carries."""

    def __init__(self, named: Collection[ContextVar[Any]]) -> None:
        expected = "a list of ContextVar objects"
        check_type("ActorSystem", "propagate", named, Collection, expected)
        for each in named:
            check_type("ActorSystem", "propagate", each, ContextVar, expected)
        self.named: Final[tuple[ContextVar[Any], ...]] = tuple(named)
        self.tracer: Tracer | None = None

    def __bool__(self) -> bool:
        """Whether it carries anything."""
        return bool(self.named or self.tracer)

    def capture(self) -> Carried:
        """Return the current values."""
        found = {each: it for each in self.named if (it := each.get(_UNSET)) is not _UNSET}
        if self.tracer is not None:
            found[self.tracer.variable] = self.tracer.variable.get()
        return found

    def has_other_than(self, values: Carried) -> bool:
        """Tell whether a variable is set now that is unset in *values*."""
        return any(it not in values and it.get(_UNSET) is not _UNSET for it in self.named)

    def without(self, context: Context | None = None) -> Context:
        """Copy a context, or the current one, without the carried variables."""
        made = Context()
        for each, value in (copy_context() if context is None else context).items():
            if each not in self.named and each is not (self.tracer and self.tracer.variable):
                made.run(each.set, value)
        return made

    def bound(self, function: Callable[..., A]) -> Callable[..., A]:
        """Return a function that runs later with the current values."""
        return partial(copy_context().run, function) if self else function

    def for_timer(self, function: Callable[..., A]) -> Callable[..., A]:
        """Do the same. A timer that a timer has caused begins a new trace.

        Otherwise, an actor that schedules its own next message would have one trace without end.
        """
        if self.tracer is None:
            return self.bound(function)
        now, mark = self.tracer.variable.get(), {"effactor.timer": True}
        with using({self.tracer.variable: type(now)(mark if mark.keys() & now else now | mark)}):
            return self.bound(function)

    def headers(self, values: Carried | None = None) -> dict[str, str]:
        """Return the headers that continue the trace of *values*, or the current one."""
        found: dict[str, str] = {}
        if (tracer := self.tracer) is not None:
            tracer.propagate.inject(found, values and values.get(tracer.variable))
        return found

    def continued(self, headers: Any, values: Carried | None = None) -> Carried:
        """Return *values* with the trace of the headers, if these have one."""
        if (tracer := self.tracer) is None:
            return values or {}
        values = {tracer.variable: tracer.blank} | (values or {})
        texts = {k: it.decode(errors="replace") for k, it in headers.items() if type(it) is bytes}
        texts |= {k: it for k, it in headers.items() if isinstance(it, str)}
        return values | {tracer.variable: tracer.propagate.extract(texts, values[tracer.variable])}

    def fiber(self, table: Any, owner: Any, **fields: Any) -> Fiber:
        """Make the first fiber of a program, with the current values unless *fields* has some."""
        made = CarryingFiber(table, owner)
        vars(made).update({"carrier": self, "values": self.capture()} | fields)
        return made


@contextmanager
def using(values: Carried) -> Generator[None, None, None]:
    """Set variables within the `with` block."""
    tokens = [each.set(value) for each, value in values.items()]
    try:
        yield
    finally:
        for token in tokens:
            with suppress(ValueError):  # a coroutine may be closed in any context
                token.var.reset(token)


def _attempt(fiber: Any, node: Any, frames: Frame) -> tuple[Any, Frame]:
    source, frames = Fiber.entries[RetryAttempt](fiber, node, frames)
    return source, fiber.in_span(frames, "attempt", attempt=node.number)


def _named(fiber: Any, node: Any, frames: Frame) -> tuple[Any, Frame]:
    return Fiber.entries[Named](fiber, node, fiber.in_span(frames, node.name))


_WITH_SPANS: Final[Entries] = {Named: _named, RetryAttempt: _attempt}


@final
class CarryingFiber(Fiber):
    """A fiber with its own values. It has spans for its program, named parts and attempts."""

    entries: ClassVar[Entries] = Fiber.entries | _WITH_SPANS

    carrier: Carrier
    values: Carried | None  # None while it runs, and they are set
    context: Context | None = None  # in which it runs; None for that of its owner
    is_replayed: Callable[[], bool] = bool
    span: CurrentSpan | None = None  # of the operation that it waits for

    @override
    def child(self, program: Program[Any, Any, Any], *labels: str, attached: bool = True) -> Fiber:
        made = super().child(program, *labels, attached=attached)
        # Not always the current ones: a branch may start the next, while this fiber waits.
        values = self.carrier.capture() if self.values is None else self.values
        vars(made).update(vars(self), values=values, span=None)
        return made

    def in_span(self, frames: Frame, name: str, **facts: Any) -> Frame:
        """Begin a span, which ends with the frame that this adds."""
        if (tracer := self.carrier.tracer) is None or self.is_replayed():
            return frames
        return SPAN, CurrentSpan(tracer, name, **facts), frames

    @override
    def start(self, program: Any) -> Exit[Any, Any] | None:
        return super().start(program) if self.values is None else self._carry(self._first, program)

    def _first(self, program: Program[Any, Any, Any]) -> Exit[Any, Any] | None:
        inner = program.source if type(program) is ExitOf else program
        # These have a span of their own, and a handler's program has that of its message.
        if not isinstance(inner, Named | Operation) and not getattr(self.owner, "is_replying", 0):
            self.frames: Frame = self.in_span(None, f"run {name_of(program)}")
        return super().start(program)

    @override
    def turn(self) -> Exit[Any, Any] | None:
        return self._carry(self._next)

    def _next(self) -> Exit[Any, Any] | None:
        if span := vars(self).pop("span", None):
            span.end(*self._resumption)
        return super().turn()

    def _carry(self, step: Callable[..., A], *arguments: Any) -> A:
        """Take a step with the fiber's values, and keep what has become of them."""
        values, carrier = self.values or {}, self.carrier

        def with_values() -> A:
            if carrier.has_other_than(values):
                self.context = carrier.without()
                return self.context.run(with_values)
            with using(values):
                self.values = None
                try:
                    return step(*arguments)
                finally:
                    self.values = carrier.capture()

        return with_values() if self.context is None else self.context.run(with_values)

    @override
    def cut_off(self) -> tuple[Frame, list[Fiber]]:
        if span := vars(self).pop("span", None):
            span.end(outcome="abandoned")
        return super().cut_off()
