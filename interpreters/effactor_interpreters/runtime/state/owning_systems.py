"""The systems to which the running code belongs, as its context says."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from typing_extensions import TypeVar, TypeVarTuple

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")

OWNING_SYSTEMS: Final[ContextVar[tuple[System, ...]]] = ContextVar("effactor_owners", default=())
"""A handler and a step have their own system only, whoever has started them. Each `async with` of
a system adds that system. Tasks inherit the value.

`enter_system`, `call_within` and the context of a new actor set it. `binding_here` reads it, to
find the system of a virtual actor.
"""

ENTERED_SYSTEM: Final[ContextVar[System | None]] = ContextVar("effactor_system", default=None)
"""The system of the actor, or of the innermost `async with`.

`enter_system` and the context of a new actor set it, and `current_system` reads it. Unlike
`OWNING_SYSTEMS`, it also has a default system, and a step does not change it.
"""


def call_within(system: System, function: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
    """Call a function that belongs to one system, as do the tasks that it creates."""
    if OWNING_SYSTEMS.get() == (system,):
        return function(*arguments)
    token = OWNING_SYSTEMS.set((system,))
    try:
        return function(*arguments)
    finally:
        OWNING_SYSTEMS.reset(token)
