"""`FiberOwner`: what the program engine needs from an interpreter.

An interpreter gives the engine two things, as in `Fiber(table, owner)`:

* A *table* says what each operation means. It maps the class of an operation to a function
  `(operation, fiber)`. That function returns the result, raises `OperationFailed`, or returns
  `fiber.wait(pending)` and calls `fiber.resume` later. Begin with `ENGINE` of `synchronous.py`,
  which has the nodes that mean the same everywhere, such as `gather`, `fork` and `timeout`.
* An *owner* says when fibers run and what time it is. It implements the protocol below.

Then the interpreter calls `fiber.start(program)`, and runs woken fibers and timers until the fiber
has an `outcome`. `run_free` of `synchronous.py` is the smallest complete example.

The engine uses nothing else of an owner. A function of your own table may need more: it then takes
a `Fiber[YourOwner]`, as the runtime's functions take a `Fiber[Sender]`.

There are two families of owners. `VirtualOwner` runs a program on its caller's stack and on a
virtual clock; the dry run, durable runs and `step` extend it. `OwnerInSystem` runs it in an actor
system, live or simulated.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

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
        """Call `fiber.turn()` now, in whatever context the owner's programs run."""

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
        """The contents of queues, semaphores and limits. Owners that share it can cooperate."""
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
