"""The current system: that of the running handler, or of the innermost `async with`."""

from __future__ import annotations

import asyncio
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

_ENTERED: Final[ContextVar[System | None]] = ContextVar("effactor_system", default=None)


@dataclass
class _Entered(Part):
    """Remembers which system was the current one before this one was entered."""

    outer: System | None


def current_system(where: str) -> System:
    """Return the current system; *where* is the function that needs it, for the error."""
    task: object = asyncio.current_task()
    system = task.system if isinstance(task, Cell) else _ENTERED.get()
    if system is None:
        raise RuntimeError(
            f'{where}: there is no current actor system; write the loop inside of "async with '
            'ActorSystem()", or write "async for item in system.items(stream)"'
        )
    return system


def enter_system(system: System) -> None:
    """Attach a system to the running loop, and make it the current one."""
    # Its parts are started afterwards, where a failure shuts the system down.
    system.bind(tells_parts=False)
    system.parts.attach(_Entered(_ENTERED.get()))
    _ENTERED.set(system)


def leave_system(system: System) -> None:
    """Restore the system that was the current one before `enter_system`."""
    entered = system.parts.find(_Entered)
    _ENTERED.set(None if entered is None else entered.outer)
