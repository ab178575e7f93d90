"""Simulated power cuts: an actor ends without running anything, and may be started again.

That is no restart by a supervisor: there is no strategy, no hook of the old instance runs, and the
children are gone too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor_interpreters.runtime.lifecycle import start_and_stop

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.turns.turn import Driver


def crash(cell: Cell) -> list[Driver]:
    """End a cell as a power cut would: no `finally` runs, no hook, no reply of its own.

    Its children crash with it.

    Returns:
        The drivers that were cut off. The caller keeps them until the world ends, and then closes
        them.
    """
    drivers: list[Driver] = []
    for child in list(cell.children.values()):
        drivers += crash(child)
    driver = cell.cut_off()
    if driver is not None:
        drivers.append(driver)
    if cell.own_router is not None:
        drivers += [driver for _routee, driver in cell.own_router.cut_off()]
    start_and_stop.end_back_off(cell)  # there is no driver to wake, but this removes the timer
    start_and_stop.close(cell, "crashed")
    start_and_stop.stopped(cell)
    cell.system.coordination.forget_waiters_of(cell)
    return drivers


class EndObservers:
    """The joiners and watchers of an actor, taken from it so that they do not notice its crash."""

    def __init__(self, cell: Cell) -> None:
        extras = cell.extras
        self._joiners = extras.joiners
        self._notices = extras.watchers
        extras.joiners = {}
        extras.watchers = {}

    def give(self, cell: Cell) -> None:
        """Let them wait for *cell*."""
        if self._joiners:
            cell.extras.joiners = self._joiners
        for watcher, notice in self._notices.items():
            cell.extras.watchers[watcher] = notice
            notice.watched = cell


def can_revive(cell: Cell) -> bool:
    """Tell whether an actor, which may have stopped, is one that may come back by itself.

    Parts of a pool or router and ephemeral children cannot come back. An actor cannot come back
    either if the actor that would start it has stopped. A virtual actor needs no help: its next
    message starts it.
    """
    if cell.front is not cell or cell.system.closing or cell.extras.ephemeral:
        return False
    return cell.parent is None or cell.parent.is_alive
