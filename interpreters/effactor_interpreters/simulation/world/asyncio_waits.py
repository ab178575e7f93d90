"""`AsyncioWait`: what of asyncio a task or handler awaits, such as a lock or another task."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.events.wake_ups import frames_of
from effactor_interpreters.simulation.sandbox.guard import is_users, line_of
from effactor_interpreters.simulation.sandbox.loop import SimulatedTask

if TYPE_CHECKING:
    from collections.abc import Iterable

_IN_WORDS: Final[tuple[tuple[type[Any], str], ...]] = (
    (asyncio.Lock, "a Lock"),
    (asyncio.Event, "an Event that is never set"),
    (asyncio.Condition, "a Condition that is never notified"),
    (asyncio.Semaphore, "a Semaphore without free permits"),
    (asyncio.Queue, "a Queue"),
    (asyncio.Barrier, "a Barrier that other tasks have not reached"),
)


class AsyncioWait:
    """What somebody awaits.

    Attributes:
        holder: Path of the task or handler that holds the lock it waits for; empty if it is
            something else.
        tasks: The tasks that it waits for.
    """

    __slots__ = ("_place", "_thing", "holder", "tasks")

    def __init__(self, suspended: Any, future: Any) -> None:
        self._place: str = ""
        self._thing: str = ""
        self.holder: str = ""
        self.tasks: list[SimulatedTask[Any]] = _tasks_in(
            [future, getattr(future, "_children", ()), _shielded_by(future)]
        )
        for frame in frames_of(suspended):
            if is_users(frame.f_code.co_filename):
                self._place = f" at {line_of(frame)}"
                continue
            owner = frame.f_locals.get("self")
            self.tasks += _tasks_in([*frame.f_locals.values(), getattr(owner, "_tasks", ())])
            for kind, words in _IN_WORDS:
                # A barrier has a condition, and that a lock: only the lock is held by somebody.
                if isinstance(owner, kind) and (kind is asyncio.Lock or not self._thing):
                    self._thing = words
                    self.holder = getattr(owner, "effactor_holder", "")
            holder = getattr(owner, "_owner_task", None)
            if isinstance(holder, SimulatedTask):  # of a Lock of anyio
                self._thing, self.holder = f"a {type(owner).__name__}", holder.path
        self.tasks = [task for task in self.tasks if task.get_coro() is not suspended]

    def describe(self) -> str:
        """Say it in words, with the line of the user's code."""
        tasks = ", ".join(short(task.path) for task in dict.fromkeys(self.tasks))
        return f"{self._thing or tasks or 'a future that never completes'}{self._place}"


def _shielded_by(future: Any) -> list[Any]:
    """Find what `asyncio.shield` lets somebody wait for: only its callback knows."""
    callbacks = [callback for callback, _ in getattr(future, "_callbacks", None) or ()]
    cells = [cell for each in callbacks for cell in getattr(each, "__closure__", None) or ()]
    return [cell.cell_contents for cell in cells]


def _tasks_in(values: Iterable[Any]) -> list[SimulatedTask[Any]]:
    """Find the tasks that have not ended, also in collections."""
    found: list[SimulatedTask[Any]] = []
    for value in values:
        several: Any = value if type(value) in {set, list, tuple} else (value,)
        for each in several:
            task: Any = each
            if isinstance(each, SimulatedTask) and not task.done():
                found.append(task)
    return found
