"""The owners of running programs (fibers): an actor, or a `ProgramRun` outside of any actor."""

import asyncio
from asyncio import CancelledError
from collections.abc import Callable, Generator
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any, Final, override

from effactor._internal.anyio_shield import AnyioShield
from effactor._internal.context_managers import contextmanager
from effactor.actors._ref import ActorRef, Unbound
from effactor.programs._errors import CleanupFailed
from effactor.programs._exits import Exit, Interrupted, Succeeded
from effactor.programs._names import name_of
from effactor.programs._program import Program
from effactor_interpreters.fibers.coordination import Contents
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.synchronous import VirtualOwner, answer_of, error_of
from effactor_interpreters.fibers.timeouts import TimeoutWait
from effactor_interpreters.fibers.timer_handle import TimerHandle

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System

type Sender = Cell | ProgramRun
"""The sender of a message: an actor or a running program. Plain asyncio tasks are not included."""

_RELEASED: Final[Fiber[Any]] = Fiber({}, VirtualOwner(), Context(), Interrupted())
"""Takes the place of a released run's fiber, which would form a reference cycle with the run."""


class OwnerInSystem:
    """The base class of `Cell` and `ProgramRun`. With their `run_fiber`, it is a `FiberOwner`."""

    __slots__ = ()

    if TYPE_CHECKING:
        system: System

        @property
        def full_path(self) -> str:
            """The path including the system's name, for errors and logs."""
            ...

    @property
    def description(self) -> str:
        """How error messages refer to the system that runs the program."""
        return f"the actor system {self.system.name!r}"

    @property
    def coordination(self) -> Contents:
        """The state of the system's queues and other coordination primitives."""
        return self.system.coordination

    def wake(self, fiber: Fiber) -> None:
        """Resume the fiber soon."""
        self.system.make_ready(fiber)

    def clock(self) -> float:
        """Return the event loop's time in seconds."""
        now: float = self.system.loop.time()
        return now

    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> TimerHandle:
        """Call *callback* after *seconds*."""
        return self.system.world.call_later(seconds, callback, what)

    def out_of_fuel(self, fiber: Fiber) -> bool:
        """Requeue a program that has run for long without waiting, so that other code can run."""
        self.system.world.observer.on_out_of_fuel(self.full_path)
        self.wake(fiber)
        return True

    def time_for_dump(self) -> float:
        return self.system.world.clock()

    def on_cleanup_failed(self, error: CleanupFailed) -> None:
        self.system.world.observer.on_cleanup_failed(self.system, error)


class ProgramRun(OwnerInSystem):
    """One call of `run_free`, or one run of `system.runs`. It owns the fiber of its program.

    While a live run is on the stack, it *serves* its own ready fibers, so that a branch or a
    timeout needs no iteration of the event loop. The simulator takes each of these turns as an
    event, and tries the same order as for a direct call.

    Invariants:

    * No fiber overtakes the run queue: a run serves only those that became ready while it was
      empty. So an actor handles a tell before the program's next branch or timeout begins.
    * A run serves only within the `TimeSlice`, and never a fiber that has run out of fuel.
    * When a run leaves the stack, its ready fibers are in the run queue, and each of its timeouts
      has a timer.

    Attributes:
        id: The id of a run of `system.runs` or `free_start`; None for a call of `run_free`.
        is_serving: Whether a fiber that becomes ready now may get its turn on this stack.
        after_turn: A check for deadlocks, for each handler that waits for the run.
    """

    __slots__ = (
        "__weakref__",
        "_path",
        "_ready",
        "_timeouts",
        "after_turn",
        "fiber",
        "id",
        "is_serving",
        "program",
        "system",
    )

    def __init__(self, system: System, program: Program[Any, Any, Any]) -> None:
        self.system: System = system
        self.program: Program[Any, Any, Any] = program
        self.id: str | None = None
        self.after_turn: tuple[Callable[[], None], ...] = ()
        self.fiber: Fiber[Sender] = system.new_fiber(system.table, self)
        self._path: str | None = None
        self.is_serving: bool = False
        self._ready: list[Fiber] = []  # the fibers to serve, oldest first
        self._timeouts: dict[TimeoutWait, float] = {}  # those without a timer, and their deadlines

    @property
    def path(self) -> str:
        """A path that identifies this run, such as `/checkout#1`, or `/run order-7` for an id."""
        if self._path is None:
            self._path = f"/{self.system.number(name_of(self.program))}"
        return self._path

    @property
    @override
    def full_path(self) -> str:
        return f"/{self.system.name}{self.path}"

    @property
    def ref(self) -> ActorRef[Any]:
        """A ref that names the run; a run receives no messages."""
        return ActorRef(self.path, 0, Unbound(self.path))

    def begin(self) -> Exit[Any, Any] | None:
        """Start the program. Return its outcome, or None if it has to wait."""
        system = self.system
        previous = system.running
        system.running = self
        self.is_serving = system.time_slice.has_time()
        fiber = self.fiber
        try:
            if fiber.context.run(fiber.start, self.program) is None and self._ready:
                self._serve()
            return fiber.outcome
        finally:
            self.stop_serving()
            system.running = previous

    def begin_in_background(self, run_id: str) -> None:
        """Give the run an id, and schedule its program. The caller sets `fiber.on_end`."""
        self.id = run_id
        self._path = path_of_run(run_id)
        self.system.runs[self] = None
        self.fiber.begin_with(self.program)

    def release(self) -> None:
        """Unregister a run whose outcome nobody will read from it any more."""
        self.system.forget_run(self)
        self.fiber.on_end = None
        self.fiber = _RELEASED

    def force_stop(self) -> None:
        """Abandon the program without further cleanup, and report it as interrupted."""
        fiber = self.fiber
        fiber.abandon()
        if fiber.on_end is not None:
            fiber.on_end(Interrupted())

    # ------------------------------------------------------------ owner of the fiber

    # Code that takes a `Sender` reads this `Cell` field. For a run it is always None.
    extras_if_made: None = None

    def run_fiber(self, fiber: Fiber) -> None:
        """Resume the fiber now."""
        system = self.system
        previous = system.running
        system.running = self
        self.is_serving = not system.ready and system.time_slice.has_time()
        try:
            fiber.context.run(fiber.turn)
            if self._ready:
                self._serve()
        finally:
            self.stop_serving()
            system.running = previous
        for check in self.after_turn:
            check()

    @override
    def wake(self, fiber: Fiber) -> None:
        if self.is_serving and not self.system.ready:
            self._ready.append(fiber)
        else:
            self.system.make_ready(fiber)

    @override
    def out_of_fuel(self, fiber: Fiber) -> bool:
        self.stop_serving()
        return super().out_of_fuel(fiber)

    @override
    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> TimerHandle:
        # Some loops fire the timers of one instant in the order in which they were set.
        self._set_timers()
        return self.system.world.call_later(seconds, callback, what)

    def set_timer_later(self, timeout: TimeoutWait) -> None:
        """Start the time of *timeout*, but set a timer only if its program outlasts the serving."""
        self._timeouts[timeout] = self.system.time() + timeout.seconds

    def _serve(self) -> None:
        time_slice = self.system.time_slice
        ready = self._ready
        while ready:
            fiber = ready.pop(0)
            fiber.context.run(fiber.turn)
            if not time_slice.has_time_left():
                return

    def stop_serving(self) -> None:
        """Leave the ready fibers to the run queue, and set the timers."""
        self.is_serving = False
        if self._ready:
            for fiber in self._ready:
                self.system.make_ready(fiber)
            self.system.ready.rotate(len(self._ready))  # they are older than all other entries
            self._ready.clear()
        if self._timeouts:
            self._set_timers()

    def _set_timers(self) -> None:
        for timeout, deadline in self._timeouts.items():
            if timeout.is_before_deadline:
                timeout.timer = self.system.loop.call_at(deadline, timeout.on_deadline)
        self._timeouts.clear()


def path_of_run(run_id: str) -> str:
    return f"/run {run_id}"


@contextmanager
def acting_as(owner: Sender) -> Generator[None]:
    """Attribute the messages and timers created within the `with` block to *owner*."""
    system = owner.system
    previous = system.running
    system.running = owner
    try:
        yield
    finally:
        system.running = previous


def result_for_caller(system: System, outcome: Exit[Any, Any]) -> Any:
    """Return a program's result, or raise its error in the code that has run the program."""
    if type(outcome) is Succeeded:
        return outcome.value
    system.world.observer.on_error_escaped(error_of(outcome))
    try:
        return answer_of(outcome)
    finally:
        del outcome  # see `answer_of`


async def end_of(fiber: Fiber[Sender]) -> Exit[Any, Any]:
    """Wait for a running program to finish. Cancelling this call interrupts the program.

    Raises:
        CancelledError: After a cancellation, once the finalizers have run.
    """
    try:
        return await _future_of_end(fiber)
    except CancelledError:
        fiber.interrupt()
        while fiber.outcome is None:
            # Keep waiting for the cleanup, even if we are cancelled again.
            with suppress(CancelledError), AnyioShield():
                await _future_of_end(fiber)
        raise


def _future_of_end(fiber: Fiber[Sender]) -> asyncio.Future[Exit[Any, Any]]:
    future: asyncio.Future[Exit[Any, Any]] = fiber.owner.system.loop.create_future()

    def ended(outcome: Exit[Any, Any]) -> None:
        if not future.done():
            future.set_result(outcome)

    fiber.on_end = ended
    return future


def actor_of(fiber: Fiber[Sender], operation: str, instead: str) -> Cell:
    """Return the actor that runs a fiber, for an operation that only actors may perform.

    Raises:
        RuntimeError: If the fiber runs outside of an actor. The error message ends with *instead*,
            which should suggest an alternative.
    """
    owner = fiber.owner
    if isinstance(owner, ProgramRun):
        raise RuntimeError(f"{operation}: {owner.full_path} is not an actor and {instead}")  # noqa: TRY004 - no argument is wrong
    return owner.front
