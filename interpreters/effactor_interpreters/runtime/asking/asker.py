"""`Asker`: how long the sender of an ask can wait, and whether its wait could never end."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, final

from effactor._internal.arguments import Duration, waiting_time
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
    """Check a timeout; return for how many seconds the ask waits, or None for no limit.

    *where* is the function that has received the timeout, for the error.
    """
    if timeout is None:
        return system.ask_timeout
    if (type(timeout) is float or type(timeout) is int) and 0 <= timeout < math.inf:
        return timeout  # the usual case needs no further checks
    return None if timeout == math.inf else waiting_time(where, timeout)


def time_to_wait(
    system: System, where: str, timeout: Duration | None, options: SendOptions | None
) -> float | None:
    """Check the arguments of a coroutine's ask; return for how many seconds it waits."""
    if options is not None:
        check_options(where, options)
    seconds = ask_seconds(system, timeout, where)
    handler = system.current_cell()
    if handler is None or handler.time_limit is None:
        return seconds
    return Asker(system).within(seconds)


def limit_of(sender: object) -> float | None:
    """Return when the reply of an actor's running handler is wanted no more, or None for never.

    That is a time on the loop's clock. For a *sender* that is no actor it is None.
    """
    return sender.time_limit if isinstance(sender, Cell) else None


@final
class Asker:
    """Whoever waits for an actor: a handler, a program or a task. So each wait is written once.

    Attributes:
        fiber: The program that waits; None for a coroutine.
        cell: The actor whose handler or program it is, or None.
        sender: The same, or else the run of the program.
    """

    __slots__ = ("cell", "fiber", "sender")

    def __init__(self, system: System, fiber: Fiber | None = None) -> None:
        owner: Cell | ProgramRun | None = system.current_cell() if fiber is None else fiber.owner
        self.fiber: Fiber | None = fiber
        self.cell: Cell | None = owner if isinstance(owner, Cell) else None
        self.sender: Cell | ProgramRun | None = owner or system.running

    @property
    def blocked(self) -> Cell | None:
        """The actor, if it does nothing else until it has the reply.

        Only then is a circle of waits a deadlock. A branch of a program may be interrupted by the
        others, and what has a deadline ends by itself.
        """
        fiber = self.fiber
        if fiber is not None and (fiber.parent is not None or fiber.deadline is not None):
            return None
        return None if self.cell is None or self.cell.guarded else self.cell

    def within(self, timeout: float | None) -> float | None:
        """Limit a timeout in seconds to the time in which the sender's own reply is wanted."""
        limits = [] if timeout is None else [timeout]
        fiber = self.fiber
        # The deadline of a program counts here only if it cannot interrupt the ask.
        if fiber is not None and fiber.deadline and not (fiber.deadline.reaches or fiber.masked):
            limits.append(max(0.0, fiber.deadline.at - fiber.owner.clock()))
        if isinstance(self.sender, Cell) and self.sender.time_limit is not None:
            limits.append(max(0.0, self.sender.time_limit - self.sender.clock()))
        return min(limits, default=None)

    def deadlock(self, cell: Cell, about: object) -> Deadlock | None:
        """Return why a reply about a message or a `WaitReason` can never come, or None."""
        blocked = self.blocked
        if blocked is None:
            return None
        deadlock = deadlocks.find_cycle(blocked, cell, about)
        if deadlock is None or cell.system.world.breaks_circle_later(blocked, cell, deadlock):
            return None
        return deadlock

    def check_join(self, cell: Cell) -> None:
        """Raise `Deadlock` if another actor, for whose end it is about to wait, waits for it."""
        # An urgent stop may be about to end the wait of that actor.
        if self.cell is not None and self.cell.front is not cell and not cell.closed:
            deadlock = self.deadlock(cell, END_OF)
            if deadlock is not None:
                raise deadlock
