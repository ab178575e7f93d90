"""`FiberOwner`: what the program engine needs from an interpreter.

An interpreter gives the engine a table and an owner, as in `Fiber(table, owner)`, and runs a loop.

**The table** maps the class of each operation to a function `(operation, fiber)`. An operation that
it lacks ends the program with `NoInterpreter`. A function does one of three things:

* It returns the operation's result.
* It raises `OperationFailed` of `outcomes.py` for a declared failure. Other exceptions are defects.
* It returns `fiber.wait(pending)`, with a `Pending` as below. Later, and never before `wait`, it
  calls `resume`, `resume_failed` or `resume_died` of the fiber. `sleep` of `timeouts.py` is the
  smallest example.

Begin with `ENGINE` of `synchronous.py`, which has the nodes that mean the same everywhere, such as
`gather`, `fork` and `.timeout()`. It has no operation on actors, clocks or functions. So add
`Sleep: sleep` yourself, and let your function for `Ask` enforce the ask's own `time_limit`.
`dry_run/operations.py` has a complete table.

**The owner** says when fibers run and what time it is. It implements `FiberOwner`.

**The loop** calls `fiber.start(program)` in `fiber.context`, and then runs woken fibers and timers
until the fiber has an `outcome`, which is an `Exit`. If nothing is left to run before that, the
program is deadlocked. It then calls `fiber.abandon()`, which closes what is still open.
`VirtualOwner.run` of `synchronous.py` is such a loop. `run_free` beside it shows how to turn the
outcome into a result, and how to begin the next round of a program that returns `Again`.

The engine uses nothing else of an owner. A function of your own table may need more: it then takes
a `Fiber[YourOwner]`, as the runtime's functions take a `Fiber[Sender]`.

There are two families of owners. `VirtualOwner` runs a program on its caller's stack and on a
virtual clock; the dry run, durable runs and `step` extend it. `OwnerInSystem` runs it in an actor
system, live or simulated.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from effactor.programs._errors import CleanupFailed
    from effactor_interpreters.fibers.coordination import Contents
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.timer_handle import TimerHandle


class FiberOwner(Protocol):
    """Schedules the fibers of a program, and gives them a clock. Branches and forks inherit it."""

    # ------------------------------------------------------------ scheduling

    def wake(self, fiber: Fiber, /) -> None:
        """Queue *fiber*, which is new or has got its result, and call `run_fiber` for it later.

        Do not run the fiber here, because the caller may be in the middle of another fiber's step.
        """

    def run_fiber(self, fiber: Fiber, /) -> None:
        """Call `fiber.turn()` now, in `fiber.context`."""

    def out_of_fuel(self, fiber: Fiber, /) -> bool:
        """Decide about a fiber that has evaluated `FUEL` nodes without waiting.

        Returns:
            True if the owner has queued the fiber, so that others can run. False lets it continue.
        """
        ...

    # ------------------------------------------------------------ time

    def clock(self) -> float:
        """Return the seconds of a monotonic clock. Timeouts and schedules depend on it."""
        ...

    def call_later(self, seconds: float, callback: Callable[[], None], what: str, /) -> TimerHandle:
        """Call *callback* after *seconds* on that clock. *what* labels the timer in reports."""
        ...

    # ------------------------------------------------------------ state

    @property
    def coordination(self) -> Contents:
        """The contents of queues, semaphores and limits. A new `Contents()` will do."""
        ...

    # ------------------------------------------------------------ errors and reports

    @property
    def description(self) -> str:
        """The interpreter, for the error about an operation that its table lacks."""
        ...

    @property
    def full_path(self) -> str:
        """Who runs the program, for log lines and the notes of exceptions, such as `/shop/till`."""
        ...

    def time_for_dump(self) -> float | None:
        """Return the time from which a dump counts a wait that begins now, or None without dumps.

        This is not `clock`, because the simulator notices when a program depends on that.
        """
        ...

    def on_cleanup_failed(self, error: CleanupFailed, /) -> None:
        """Take note of a finalizer's error. The engine has logged it, and will also raise it."""


class Pending(Protocol):
    """Something that a suspended fiber is waiting for, such as a reply or a timer.

    A wait for other fibers also has a method `branches`, which returns the unfinished fibers.
    `_cancel_wait` has an underscore, because the public class `Request` implements it.
    """

    def _cancel_wait(self) -> bool:
        """Cancel the wait, because the fiber was interrupted and no longer needs the result.

        Returns:
            True if the fiber may continue immediately. This wait must then never resume it, because
            the result would go to the fiber's next wait. False if this wait will resume the fiber
            later, when the awaited work has ended.
        """
        ...

    def describe(self) -> str:
        """Describe the awaited thing for reports, for example `/b (Ping)`."""
        ...
