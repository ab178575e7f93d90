"""Close the coroutines that still wait in a system that can never go on.

Its event loop is closed, or its simulation is over.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from effactor_interpreters.runtime.messages.envelope import opened
from effactor_interpreters.runtime.messages.outcomes import COROUTINE
from effactor_interpreters.runtime.messages.replies import ProgramWait
from effactor_interpreters.runtime.messages.system_messages import Continue
from effactor_interpreters.runtime.scheduling.states import STOPPED

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor_interpreters.runtime.system.system import System


def abandon(system: System, parked: Iterable[Any] = ()) -> None:
    """Close whatever still waits; it performs no effects any more.

    *parked* are drivers of actors that crashed.
    """
    for run in list(system.runs):
        run.fiber.abandon()
    drivers = list(parked)
    for cell in system.cells.values():
        drivers += cell.drivers()
        cell.state = STOPPED  # what its handlers raise now concerns no supervisor
        router = cell.leads
        if router is not None:
            router.cut_off()
        if type(cell.mailbox) is deque:
            for item in cell.mailbox:
                _close_unbegun(item)
    for driver in drivers:
        if isinstance(driver.waiting, ProgramWait):
            driver.waiting.fiber.abandon()
        with suppress(Exception):  # a handler that is closed may raise anything, or go on waiting
            driver.close()


def _close_unbegun(item: Any) -> None:
    """Close a coroutine in the mailbox that never began: Python would warn about it."""
    message, _reply = opened(item)
    if type(message) is Continue and type(message.work) is COROUTINE:
        message.work.close()
