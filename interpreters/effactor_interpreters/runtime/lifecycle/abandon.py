"""End a system that cannot shut down: its event loop is closed or its simulation is over."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from effactor_interpreters.runtime.state.replies import ProgramWait
from effactor_interpreters.runtime.turns.turn import Driver

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


def abandon(
    system: System, crashed: Iterable[Driver] = (), unwind: Callable[[object], None] | None = None
) -> None:
    """Close all suspended handlers and programs, without running any further operations.

    *crashed* holds the handlers that earlier calls of `crash` left unfinished. *unwind* ends a
    handler more thoroughly than `close` does, if the caller can let all its cleanups run.
    """
    for run in list(system.runs):
        run.fiber.abandon()
    drivers = list(crashed)
    for cell in system.cells.values():
        drivers += cell.drivers()
        cell.halt()  # so that errors from closing the handlers do not trigger supervision
        router = cell.own_router
        if router is not None:
            router.cut_off()
    for driver in drivers:
        if isinstance(driver.waiting, ProgramWait):
            driver.waiting.fiber.abandon()
        if unwind is not None:
            unwind(driver.steps)
        with suppress(Exception):  # a handler may raise or await again while we close it
            driver.close()
