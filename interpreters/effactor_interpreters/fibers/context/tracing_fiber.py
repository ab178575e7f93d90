"""`TracingFiber`: the spans of a program, of its `named` parts, and of the attempts of a `retry`.

Invariants:

* A system without a tracer creates no `TracingFiber`.
* A span does not add an evaluation step to a fiber. So a durable run replays identically with and
  without spans.
"""

from collections.abc import Callable
from typing import Any, ClassVar, Final, final, override

from effactor.programs._exits import Exit
from effactor.programs._names import name_of
from effactor.programs._operation import Operation
from effactor.programs._program import AnyProgram, ExitOf, Named
from effactor.programs._retries import RetryAttempt
from effactor_interpreters.fibers.context.propagation import Carrier
from effactor_interpreters.fibers.context.spans import CurrentSpan
from effactor_interpreters.fibers.context.variables import Carried, using_values
from effactor_interpreters.fibers.fiber import Fiber, Owner_co
from effactor_interpreters.fibers.frames import SPAN, Entries, Frame
from effactor_interpreters.fibers.owner import FiberOwner


def traced_root[Owner: FiberOwner](
    table: dict[type[Any], Any], owner: Owner, carrier: Carrier, *, needs_span: bool = True
) -> TracingFiber[Owner]:
    """Create the root fiber of a run, or of the program that a handler has returned.

    A handler's program needs no span for the whole, because its message has one.
    """
    fiber = TracingFiber(table, owner)
    fiber.carrier = carrier
    fiber.needs_span = needs_span
    return fiber


def traced_durable_root(
    table: dict[type[Any], Any],
    owner: FiberOwner,
    *,
    carrier: Carrier,
    trace: Carried,
    is_replayed: Callable[[], bool],
) -> Fiber:
    """Create the root fiber of a durable run, whose spans become part of *trace*."""
    with using_values(trace):
        fiber = traced_root(table, owner, carrier)
    fiber.is_replayed = is_replayed
    return fiber


def _is_never_replayed() -> bool:
    return False


def _attempt(fiber: TracingFiber, node: RetryAttempt[Any], frames: Frame) -> tuple[Any, Frame]:
    source, frames = Fiber.entries[RetryAttempt](fiber, node, frames)
    return source, fiber.in_span(frames, "attempt", attempt=node.number)


def _named(fiber: TracingFiber, node: Named[Any], frames: Frame) -> tuple[Any, Frame]:
    return Fiber.entries[Named](fiber, node, fiber.in_span(frames, node.name))


_WITH_SPANS: Final[Entries] = {Named: _named, RetryAttempt: _attempt}


@final
class TracingFiber(Fiber[Owner_co]):
    """A fiber that creates spans. The current span is a variable in its context."""

    entries: ClassVar[Entries] = Fiber.entries | _WITH_SPANS

    carrier: Carrier  # set after construction, by `traced_root` or `child`

    # Returns whether a durable run is replaying, in which case we create no spans. `staticmethod`
    # keeps Python from passing `self` to the default function.
    is_replayed: Callable[[], bool] = staticmethod(_is_never_replayed)
    needs_span: bool = False  # whether the span of the whole program has yet to begin
    span: CurrentSpan | None = None  # the span of the operation that the fiber is waiting for

    @override
    def child(self, program: AnyProgram, *labels: str) -> Fiber[Owner_co]:
        child = super().child(program, *labels)
        assert isinstance(child, TracingFiber)
        child.carrier = self.carrier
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
        if self.needs_span:
            self.needs_span = False
            self._begin_span_of_run(program)
        return super().start(program)

    def _begin_span_of_run(self, program: AnyProgram) -> None:
        # A durable run wraps each step's program in `exit()`, so look inside that wrapper.
        inner = program.source if type(program) is ExitOf else program
        if not isinstance(inner, Named | Operation):  # those have a span of their own
            run = None if self.signals is None else self.signals.run
            self.frames: Frame = self.in_span(None, f"run {name_of(program)}", run=run)

    @override
    def turn(self) -> Exit[Any, Any] | None:
        span = self._take_span()
        if span is not None:
            kind, value = self._resumption
            span.end(kind, value)
        return super().turn()

    def _take_span(self) -> CurrentSpan | None:
        span = self.span
        self.span = None
        return span

    @override
    def cut_off(self) -> tuple[Frame, list[Fiber]]:
        span = self._take_span()
        if span is not None:
            self.call_in_context(lambda: span.end(outcome="abandoned"))
        return super().cut_off()
