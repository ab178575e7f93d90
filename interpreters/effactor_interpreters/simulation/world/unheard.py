"""`Unheard`: errors that no caller received, and which of them are allowed.

In a live system, an exception after a `tell`, or in a task that is never awaited, is only logged. A
test could pass although the program is wrong.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.errors import MessageChanged, Unhandled, is_one_of
from effactor.traces._wording import brief
from effactor_interpreters.fibers.notes import note
from effactor_interpreters.runtime.lifecycle.supervision import names_error

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.events.events import Delivery
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class Unheard:
    """Collects the errors of a run that no caller received.

    Attributes:
        permitted: Classes of the exceptions that the scenario allows.
        allowed: How often one was allowed, by the name of its class and by what.
        is_timeout_early: Whether asyncio's latest timeout fired before other pending events.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        self.permitted: tuple[type[BaseException], ...] = ()
        self.allowed: dict[str, int] = {}
        self.is_timeout_early: bool = False
        self._world = world
        self._found: list[tuple[BaseException, str, str]] = []

    def raised(self, cell: Cell, message: Any, error: BaseException) -> None:
        """Record an exception of a handler that no sender waits for."""
        by = " (supervised)" if names_error(cell, message, error) else self._after_fault
        if cell.system.closing:
            by = " (in a shutdown)"  # whom it has asked may have stopped before it
        story = (
            f"no sender received this error of {cell.full_path}: catch it in the handler, name it "
            "in the supervisor strategy"
        )
        self._found.append((error, story, by))

    def unhandled(self, target: str, path: str, message: Any) -> None:
        """Record a message sent with `tell` for which the actor has no handler."""
        cell = self._world.cell_at(path)
        error = Unhandled(target, message, () if cell is None else cell.behavior.names)
        story = (
            f"{brief(message)} was sent with tell, so no sender received this error: add a handler"
        )
        self._found.append((error, story, self._after_fault))

    def changed(self, event: Delivery) -> None:
        """Learn of a message that is not as it was sent."""
        error = MessageChanged(event.target, event.subject, event.source)
        self._found.append((error, "send a copy, or a frozen message", ""))

    @property
    def _after_fault(self) -> str:
        """What allows an error that a fault may have caused."""
        injector = self._world.injector
        return " (after a fault)" if injector is not None and injector.injected else ""

    def excuses(self, error: BaseException) -> bool:
        """Tell whether an error that ends the run says only that a timeout came early.

        Tests guard themselves with `wait_for` and `timeout`. In bounded time one timeout may beat
        what it limits, so each of these would fail.
        """
        inner: Any = error
        while len(getattr(inner, "exceptions", ())) == 1:  # of a task group
            inner = inner.exceptions[0]
        early = self.is_timeout_early and self._world.time_mode == "bounded"
        if early and type(inner) is TimeoutError:
            self.allowed["TimeoutError (came early)"] = 1
            return True
        return False

    def check(self) -> None:
        """Raise the first error that nothing allows; a note says how to allow it."""
        for name, error in self._world.loop().died():
            story = f"the task {name} raised this error, and was never awaited: await it"
            self._found.append((error, story, self._after_fault))
        for error, story, by in self._found:
            name = type(error).__name__
            allowed = name if is_one_of(error, self.permitted) else by and name + by
            if not allowed:
                note(error, f"{story}, or allow it with sim.allow({name})")
                raise error
            self.allowed[allowed] = self.allowed.get(allowed, 0) + 1
