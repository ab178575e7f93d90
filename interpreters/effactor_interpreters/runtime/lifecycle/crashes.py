"""Simulated crashes: an actor ends without running any cleanup, and may be started again.

This is not a restart by a supervisor: there is no strategy, no hook of the old instance runs, and
the children are gone too.
"""

from effactor_interpreters.runtime.lifecycle import start_and_stop
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.turns.turn import Driver


def crash(cell: Cell) -> list[Driver]:
    """Crash an actor and its children. No `finally` block or hook runs, and no reply is sent.

    Returns:
        The drivers of the unfinished handlers. The caller keeps them alive until the simulation
        ends, and closes them then.
    """
    drivers: list[Driver] = []
    for child in list(cell.children.values()):
        drivers += crash(child)
    driver = cell.cut_off()
    if driver is not None:
        drivers.append(driver)
    if cell.own_router is not None:
        drivers += [driver for _routee, driver in cell.own_router.cut_off()]
    start_and_stop.end_back_off(cell)  # cancel the timer of any pending restart
    start_and_stop.close(cell, "crashed")
    start_and_stop.mark_stopped(cell)
    cell.system.coordination.forget_waiters_of(cell)
    return drivers


class EndObservers:
    """Detaches and saves an actor's watchers, and the callers waiting for it to stop.

    This keeps them from being notified of a simulated crash. `attach_to` restores them afterwards.
    """

    def __init__(self, cell: Cell) -> None:
        extras = cell.extras
        self._joiners = extras.joiners
        self._notices = extras.watchers
        extras.joiners = {}
        extras.watchers = {}

    def attach_to(self, cell: Cell) -> None:
        """Attach the saved joiners and watchers to *cell*."""
        if self._joiners:
            cell.extras.joiners = self._joiners
        for watcher, notice in self._notices.items():
            cell.extras.watchers[watcher] = notice
            notice.watched = cell


def can_revive(cell: Cell) -> bool:
    """Return whether the simulator may start this actor again after a crash.

    Return False for an ephemeral actor, for a cell that only runs one of an actor's concurrent
    handlers, and if the parent or the system is stopping. A virtual actor need not be revived,
    because its next message starts it.
    """
    if cell.front is not cell or cell.system.closing or cell.extras.ephemeral:
        return False
    return cell.parent is None or cell.parent.is_alive
