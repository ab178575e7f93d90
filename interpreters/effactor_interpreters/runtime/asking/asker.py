"""`Asker`: computes an ask's effective timeout, and checks whether the ask would deadlock."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, final

from effactor._internal.arguments import Duration, checked_timeout
from effactor.actors._checks import check_options
from effactor_interpreters.runtime.asking import deadlocks
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import END_OF

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor.actors._errors import Deadlock
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.state.runs import ProgramRun
    from effactor_interpreters.runtime.state.system import System


def ask_seconds(system: System, timeout: Duration | None, where: str) -> float | None:
    """Validate *timeout*, and return it in seconds, or None for no limit.

    A missing timeout means the system's default. *where* is the calling function's name, for error
    messages.
    """
    if timeout is None:
        return system.ask_timeout
    if (type(timeout) is float or type(timeout) is int) and 0 <= timeout < math.inf:
        return timeout  # the usual case needs no further checks
    return None if timeout == math.inf else checked_timeout(where, timeout)


def time_to_wait(
    system: System, where: str, timeout: Duration | None, options: SendOptions | None
) -> float | None:
    """Validate the arguments of an ask, and return its effective timeout in seconds."""
    if options is not None:
        check_options(where, options)
    seconds = ask_seconds(system, timeout, where)
    handler = system.current_cell()
    if handler is None or handler.time_limit is None:
        return seconds
    return Asker(system).within(seconds)


def limit_of(sender: object) -> float | None:
    """Return the deadline of the message that *sender* is handling, in event loop time.

    Return None if there is no deadline or *sender* is not an actor.
    """
    return sender.time_limit if isinstance(sender, Cell) else None


@final
class Asker:
    """A uniform view of the code that waits for an actor: a handler, a program or a task.

    Attributes:
        fiber: The waiting program, or None for a coroutine.
        cell: The actor that the waiting code belongs to, or None.
        sender: The same as `cell`, or the `ProgramRun` if there is no actor.
    """

    __slots__ = ("cell", "fiber", "sender")

    def __init__(self, system: System, fiber: Fiber | None = None) -> None:
        owner: Cell | ProgramRun | None = system.current_cell() if fiber is None else fiber.owner
        self.fiber: Fiber | None = fiber
        self.cell: Cell | None = owner if isinstance(owner, Cell) else None
        self.sender: Cell | ProgramRun | None = owner or system.running

    @property
    def blocked(self) -> Cell | None:
        """The asking actor, or None if its wait cannot be part of a deadlock.

        A wait can deadlock only if nothing but the reply can end it. That rules out a wait with a
        deadline, and a program's concurrent branch, which other branches can interrupt.
        """
        fiber = self.fiber
        if fiber is not None and (fiber.parent is not None or fiber.deadline is not None):
            return None
        return None if self.cell is None or self.cell.has_timeout else self.cell

    def within(self, timeout: float | None) -> float | None:
        """Shorten *timeout*, in seconds, so that it does not exceed the asker's own deadline."""
        limits = [] if timeout is None else [timeout]
        fiber = self.fiber
        # Turn the program's deadline into a timeout for the ask. Skip this if the deadline will
        # interrupt the fiber anyway (`interrupts_fiber`), or if the fiber is uninterruptible
        # (`masked`).
        if (
            fiber is not None
            and fiber.deadline
            and not (fiber.deadline.interrupts_fiber or fiber.masked)
        ):
            limits.append(max(0.0, fiber.deadline.at - fiber.owner.clock()))
        if isinstance(self.sender, Cell) and self.sender.time_limit is not None:
            limits.append(max(0.0, self.sender.time_limit - self.sender.clock()))
        return min(limits, default=None)

    def deadlock(self, cell: Cell, about: object) -> Deadlock | None:
        """Return a `Deadlock` error if waiting for *cell* would never end, otherwise None.

        *about* is the asked message or a `WaitReason`.
        """
        blocked = self.blocked
        if blocked is None:
            return None
        deadlock = deadlocks.find_cycle(blocked, cell, about)
        if deadlock is None or cell.system.world.breaks_deadlock_later(blocked, cell, deadlock):
            return None
        return deadlock

    def check_join(self, cell: Cell) -> None:
        """Raise `Deadlock` if the actor that we want to join is itself waiting for us."""
        # Check for a deadlock only if *cell* is not stopping yet. A stop might be about to cancel
        # that actor's handler, and so break the cycle of waits.
        if self.cell is not None and self.cell.front is not cell and not cell.closed:
            deadlock = self.deadlock(cell, END_OF)
            if deadlock is not None:
                raise deadlock
