"""`run_free` without an actor system: run a program synchronously, on a virtual clock.

`ENGINE` has the nodes that mean the same in every interpreter, such as `gather` and `fork`.

Ready fibers run in the order in which they were woken. When none is ready, the clock jumps to the
next timer. So a program runs to its end on the caller's stack.
"""

import heapq
from asyncio import CancelledError
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, Never, overload

from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._errors import Deadlock, HandlerFailed
from effactor.programs._again import Again, rounds_after
from effactor.programs._effects import Perform, is_effect_class
from effactor.programs._errors import CleanupFailed, Failed
from effactor.programs._exits import Died, Exit, FailedWith, Succeeded
from effactor.programs._operation import Operation
from effactor.programs._program import AnyProgram, Handle, Program
from effactor.programs._structure import require_program
from effactor_interpreters.fibers.coordination import COORDINATION, Contents
from effactor_interpreters.fibers.diagnosis.discarded_programs import check_result
from effactor_interpreters.fibers.diagnosis.exception_notes import note_ask_location
from effactor_interpreters.fibers.effects import perform_effect
from effactor_interpreters.fibers.fiber import Fiber, describe_without_text
from effactor_interpreters.fibers.fork_and_join import FORKS
from effactor_interpreters.fibers.in_place import IN_PLACE
from effactor_interpreters.fibers.outcomes import FUEL
from effactor_interpreters.fibers.parallel import PARALLEL
from effactor_interpreters.fibers.timeouts import TIMEOUTS
from effactor_interpreters.fibers.timer_handle import TimerHandle

ENGINE: dict[type[Any], Callable[[Any, Fiber], Any]] = {
    **PARALLEL,
    **TIMEOUTS,
    **FORKS,
    **COORDINATION,
    **IN_PLACE,
    Perform: perform_effect,
}
"""The implementations of the operations that all interpreters share."""


SECOND: Final = 1_000_000_000
"""A second in nanoseconds. Sums of integers are exact, while sums of floats are not."""

EPOCH: Final = datetime(2000, 1, 1, tzinfo=UTC)
"""The date and time at which virtual clocks start."""


@dataclass(slots=True, eq=False)
class SynchronousTimer:
    """A timer on a virtual clock."""

    callback: Callable[[], None] | None

    def cancel(self) -> None:
        self.callback = None


class VirtualOwner:
    """Schedules the fibers of one program synchronously, on a virtual clock.

    `FiberOwner` documents the methods that fibers call.
    """

    description = "run_free(program, handlers)"

    def __init__(self) -> None:
        self.nanoseconds: int = 0  # virtual time since the start of the run
        self._ready: deque[Fiber] = deque()
        # How often each ready fiber has been overtaken while it has waited for its turn.
        self._overtaken: dict[Fiber, int] = {}
        # A heap, ordered by due time and then by order of creation.
        self._timers: list[tuple[int, int, SynchronousTimer]] = []
        self._timers_made = 0

    def run(self, fiber: Fiber, program: AnyProgram) -> Exit[Any, Any]:
        """Run *program* to completion in the new *fiber*.

        Raises:
            Deadlock: If the program waits for something that can never happen.
        """
        try:
            self.run_first(fiber, program)
            self.run_ready()
            while fiber.outcome is None:
                if self._fire_next_timer():
                    self.run_ready()
                else:
                    pending = fiber.pending
                    what = "nothing" if pending is None else describe_without_text(pending)
                    self.on_deadlock(Deadlock((f"the program waits for {what}",), cycle=False))
            return fiber.outcome
        except BaseException:
            # After a deadlock or a fatal exception, do-block generators are still open. Close them.
            fiber.abandon()
            raise

    def run_ready(self) -> None:
        """Run fibers until none is ready."""
        while self._ready:
            fiber = self._ready.popleft()
            self._overtaken.pop(fiber, None)
            self.run_fiber(fiber)

    def _fire_next_timer(self) -> bool:
        """Advance the clock to the next timer, and fire it. Return False if there is none."""
        while self._timers:
            when, _, timer = heapq.heappop(self._timers)
            if timer.callback is not None:
                self.nanoseconds = max(self.nanoseconds, when)
                timer.callback()
                return True
        return False

    def run_first(self, fiber: Fiber, program: AnyProgram) -> None:
        """Start *program* in *fiber*, and run it until it first waits."""
        fiber.context.run(fiber.start, program)

    def on_deadlock(self, deadlock: Deadlock) -> Never:
        """End the run, because its program can never continue."""
        raise deadlock

    def move_to_front(self, fiber: Fiber) -> None:
        """If *fiber* has just been woken, let it continue before the other ready fibers.

        The first of those still gets a turn after `FUEL` such moves, so that it does not starve.
        Durable runs and dry runs use this.
        """
        if not self._ready or self._ready[-1] is not fiber or self._ready[0] is fiber:
            return
        first = self._ready[0]
        self._overtaken[first] = self._overtaken.get(first, 0) + 1
        if self._overtaken[first] < FUEL:
            self._ready.rotate()

    # ------------------------------------------------------------ `FiberOwner`

    @property
    def full_path(self) -> str:
        """The description, because only actors and the runs of an actor system have paths."""
        return self.description

    _coordination: Contents | None = None

    @property
    def coordination(self) -> Contents:
        """Created on first use, because that takes longer than a small program."""
        if self._coordination is None:
            self._coordination = Contents()
        return self._coordination

    def wake(self, fiber: Fiber) -> None:
        self._ready.append(fiber)

    def run_fiber(self, fiber: Fiber) -> None:
        fiber.context.run(fiber.turn)

    def out_of_fuel(self, fiber: Fiber) -> bool:
        """If other fibers are ready, queue the long-running *fiber* behind them and return True."""
        if self._ready:
            self._ready.append(fiber)
            return True
        return False

    def clock(self) -> float:
        """Return virtual time, in seconds."""
        return self.nanoseconds / SECOND

    def call_later(self, seconds: float, callback: Callable[[], None], _what: str) -> TimerHandle:
        """Call *callback* after *seconds* of virtual time.

        *_what* is the timer's label for reports, and only other interpreters use it.
        """
        self._timers_made += 1
        # The whole seconds are multiplied as an integer, because a float would lose nanoseconds.
        whole = int(seconds)
        when = self.nanoseconds + whole * SECOND + round((seconds - whole) * SECOND)
        timer = SynchronousTimer(callback)
        heapq.heappush(self._timers, (when, self._timers_made, timer))
        return timer

    def time_for_dump(self) -> None:
        """Return None, because only an actor system has a dump."""

    def on_cleanup_failed(self, error: CleanupFailed) -> None:
        """Do nothing beyond the engine's log line."""


def ignoring_fiber_argument(
    table: Mapping[type[Any], Callable[[Any], Any]],
) -> dict[type[Any], Callable[[Any, Fiber], Any]]:
    """Build an interpreter's table from functions that take only the operation, not the fiber."""

    def adapted(answer: Callable[[Any], Any]) -> Callable[[Any, Fiber], Any]:
        return lambda operation, _fiber: answer(operation)

    return ENGINE | {cls: adapted(answer) for cls, answer in table.items()}


def error_of(outcome: Exit[Any, Any]) -> Any:
    """Return the error in *outcome*, or None if it succeeded or was interrupted."""
    if isinstance(outcome, FailedWith):
        return outcome.error
    if isinstance(outcome, Died):
        return outcome.defect
    return None


def answer_of[A](outcome: Exit[A, Any]) -> A:
    """Return a program's result, or raise its failure or defect.

    An error is wrapped in `Failed` if it is not an exception, or if it is a `CancelledError`. So a
    `CancelledError` from this function always means that the program was interrupted.
    """
    if isinstance(outcome, Succeeded):
        return outcome.value
    try:
        if isinstance(outcome, FailedWith):
            raise as_exception(outcome.error)
        if isinstance(outcome, Died):
            raise _without_cancellation(outcome.defect)
        raise CancelledError
    finally:
        del outcome  # the error's traceback has this frame, so they would form a cycle


def as_exception(failure: object) -> BaseException:
    """Return the exception that `run_free` raises for a declared failure.

    A `HandlerFailed` is unwrapped to the handler's own exception. Other exceptions are returned
    unchanged, and all other values are wrapped in `Failed`.
    """
    if isinstance(failure, HandlerFailed) and not isinstance(failure.cause, CancelledError):
        note_ask_location(failure.cause, failure)
        return failure.cause
    if isinstance(failure, BaseException):
        return _without_cancellation(failure)
    return Failed(failure)


def _without_cancellation(error: BaseException) -> BaseException:
    """Wrap a `CancelledError` in `Failed`, and return any other error unchanged.

    A bare `CancelledError` would look as if the caller had been cancelled, so a task group would
    ignore it.
    """
    if not isinstance(error, CancelledError):
        return error
    failed = Failed(error)
    failed.__cause__ = error
    return failed


@overload
def run_free[A](
    program: Program[A, Any], handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None
) -> A: ...
@overload
def run_free[A](
    program: Program[A, Any, Any], handlers: Mapping[type[Any], Callable[[Any], Any]]
) -> A: ...
def run_free[A](
    program: Program[A, Any, Any], handlers: Mapping[type[Any], Callable[[Any], Any]] | None = None
) -> A:
    """Run a program synchronously, without an actor system or event loop.

    Args:
        program: The program.
        handlers: A function for each effect or operation of the program, by class. It gets the
            effect and returns the result, or a program that computes the result.

    Returns:
        The program's result.

    Raises:
        Failed: If the program failed with a value that is not an exception. Failures that are
            exceptions, and defects, are raised directly.
        NoInterpreter: If the program performs an operation without a function.
        UnhandledEffect: If the program performs an effect without a function.
        TypeError: If the result is a program, which would never run.
    """
    program = require_program("run_free", "program", program)
    table = ENGINE
    if handlers:
        program, table = _with_handlers(program, handlers)
    owner = VirtualOwner()
    fiber: Fiber = Fiber(table, owner)
    result: A = answer_of(owner.run(fiber, program))
    if type(result) is Again:
        result = fiber.context.run(run_free, rounds_after(program, result), handlers)
    check_result(result, program)
    return result


def _with_handlers(
    program: AnyProgram, handlers: Mapping[type[Any], Callable[[Any], Any]]
) -> tuple[AnyProgram, dict[type[Any], Callable[[Any, Fiber], Any]]]:
    """Return *program* inside the handlers of effects, and a table with those of operations."""
    effects: dict[type[Any], Callable[[Any], Any]] = {}
    operations: dict[type[Any], Callable[[Any], Any]] = {}
    for key, function in handlers.items():
        cls = unaliased(key)
        if not is_effect_class(cls):
            what = "run_free: handlers maps classes of effects to functions"
            raise TypeError(f"{what}, got the key {quoted(cls)}")
        if issubclass(cls, Operation):
            operations[cls] = function
        else:
            effects[cls] = function
    if effects:
        program = Handle(program, tuple(effects.items()))
    return program, ignoring_fiber_argument(operations)
