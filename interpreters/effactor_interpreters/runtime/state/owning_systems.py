"""Context variables that record which actor systems the running code belongs to."""

from collections.abc import Callable
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


OWNING_SYSTEMS: Final[ContextVar[tuple[System, ...]]] = ContextVar("effactor_owners", default=())
"""The systems that the running code belongs to.

In a handler or a step, this is only its own system, regardless of the caller. Each
`async with system` adds a system, and tasks inherit the value.

`enter_system`, `call_within` and a new actor's context set it. `resolve_in_current_system` reads it
to find the system for a virtual actor.
"""

ENTERED_SYSTEM: Final[ContextVar[System | None]] = ContextVar("effactor_system", default=None)
"""The current actor's system, or the system of the innermost `async with` block.

`enter_system` and a new actor's context set it, and `current_system` reads it. Unlike
`OWNING_SYSTEMS`, it can hold a system that the user did not create, such as a simulation's, and
running a step does not change it.
"""


def call_within[*Arguments, T](
    system: System, function: Callable[[*Arguments], T], *arguments: *Arguments
) -> T:
    """Call *function* so that it, and any tasks that it creates, belong only to *system*."""
    if OWNING_SYSTEMS.get() == (system,):
        return function(*arguments)
    token = OWNING_SYSTEMS.set((system,))
    try:
        return function(*arguments)
    finally:
        OWNING_SYSTEMS.reset(token)
