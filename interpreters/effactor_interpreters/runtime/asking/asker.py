"""`Asker`: the sender of an ask: a handler, a program, or a task outside of actors."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast, final

from effactor_interpreters.runtime.asking.deadlines import limit_of
from effactor_interpreters.runtime.asking.deadlocks import find_cycle
from effactor_interpreters.runtime.lifecycle.termination import joins_itself, when_stopped
from effactor_interpreters.runtime.messages.replies import END_OF, new_reply, outcome
from effactor_interpreters.runtime.scheduling.states import STOPPED
from effactor_interpreters.runtime.scheduling.task_protocol import TaskProtocol

if TYPE_CHECKING:
    from effactor.errors import Deadlock
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.scheduling.scheduler import Scheduler


@final
class Asker:
    """Knows how long somebody can wait, and whether the wait could never end.

    So each wait is written once, for handlers, programs and tasks.
    """

    __slots__ = ("cell", "fiber", "sender")

    def __init__(self, system: Scheduler, fiber: Fiber | None = None) -> None:
        """Find out who waits for an actor of *system*: a program, or else the running coroutine."""
        self.fiber: Fiber | None = fiber
        owner: Any = system.current_cell() if fiber is None else fiber.owner
        # The actor whose handler or program it is.
        self.cell: Cell | None = cast("Cell", owner) if isinstance(owner, TaskProtocol) else None
        self.sender: Any = owner or system.running  # the same, or the run of the program

    @property
    def blocked(self) -> Cell | None:
        """The actor, if it does nothing else until it has the reply.

        Only then a circle of those who wait is a deadlock. A branch of a program may be interrupted
        by the others, and what has a deadline ends by itself.
        """
        cell, fiber = self.cell, self.fiber
        if fiber is not None and (fiber.parent is not None or fiber.deadline is not None):
            return None
        return None if cell is None or cell.guarded else cell

    def within(self, timeout: float | None) -> float | None:
        """Limit a timeout in seconds to the time in which the sender's own reply is wanted."""
        ends: list[float] = []
        fiber = self.fiber
        deadline = None if fiber is None else fiber.deadline
        # The deadline of a program counts here if it cannot interrupt the ask.
        if fiber is not None and deadline is not None and not (deadline.reaches or fiber.masked):
            ends.append(deadline.at - fiber.owner.clock())
        limit = limit_of(self.sender)
        if limit is not None:
            ends.append(limit - self.sender.system.loop.time())
        if not ends:
            return timeout
        left = max(0.0, min(ends))
        return left if timeout is None else min(timeout, left)

    def deadlock(self, cell: Cell, about: Any) -> Deadlock | None:
        """Return why a reply about a message or a `Phase` would never come, if that is certain."""
        waiting = self.blocked
        return None if waiting is None else find_cycle(waiting, cell, about)

    def end_of(self, cell: Cell) -> Any:
        """Return a reply that is settled when an actor has stopped; None if it has.

        Raises:
            Deadlock: If it is the sender's own actor.
        """
        if cell.state == STOPPED:
            cell.system.world.found_closed(cell)
            return None
        if self.cell is not None and self.cell.front is cell:
            raise joins_itself(cell)
        reply = new_reply(cell, END_OF, self.fiber)
        when_stopped(cell, reply)
        return reply


async def join(cell: Cell) -> None:
    """Wait until an actor has stopped."""
    reply = Asker(cell.system).end_of(cell)
    if reply is not None:
        await outcome(reply)
