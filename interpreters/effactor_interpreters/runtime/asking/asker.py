"""`Asker`: computes an ask's effective timeout, and checks whether the ask would deadlock."""

import math
from typing import TYPE_CHECKING, final

from effactor._internal.arguments import Duration, checked_timeout
from effactor.actors._checks import check_options
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import Deadlock
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.asking import deadlocks
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.replies import END_OF
from effactor_interpreters.runtime.state.runs import Sender

if TYPE_CHECKING:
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
    return ask_seconds(system, timeout, where)


@final
class Asker:
    """A uniform view of the code that waits for an actor: a handler, a program or a task.

    Attributes:
        fiber: The waiting program, or None for a coroutine.
        cell: The actor that the waiting code belongs to, or None.
    """

    __slots__ = ("cell", "fiber")

    def __init__(self, system: System, fiber: Fiber[Sender] | None = None) -> None:
        owner = system.current_cell() if fiber is None else fiber.owner
        self.fiber: Fiber[Sender] | None = fiber
        self.cell: Cell | None = owner if isinstance(owner, Cell) else None

    @property
    def blocked(self) -> Cell | None:
        """The asking actor, or None if its wait cannot be part of a deadlock.

        A wait can deadlock only if nothing but the reply can end it. That rules out a wait with a
        timeout, and a program's concurrent branch, which other branches can interrupt.
        """
        fiber = self.fiber
        if fiber is not None and fiber.parent is not None:
            return None
        return None if self.cell is None or self.cell.has_timeout else self.cell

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
        if self.cell is None or self.cell.front is cell:
            return
        if deadlocks.is_stop_about_to_break_chain(self.cell, cell):
            return
        deadlock = self.deadlock(cell, END_OF)
        if deadlock is not None:
            raise deadlock
