"""Start an actor again that a simulated power cut has ended, under its old ref.

This is not a restart by a supervisor: there is no strategy, no hook of the old instance runs, and
the children are gone too. Only worlds that can cut the power use it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.actors._ref import forget_methods
from effactor.actors._spawn_options import DEFAULT
from effactor_interpreters.runtime.lifecycle.termination import watches_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.lifecycle.termination import DeathNotice


class Bystanders:
    """Those who wait for an actor's end, taken from it; they wait on if it is started again."""

    def __init__(self, cell: Cell) -> None:
        cold_state = cell.cold_state
        self._joiners, cold_state.joiners = cold_state.joiners, []
        self._notices: dict[Cell, DeathNotice] = {}
        if cold_state.watches is not None:
            self._notices, cold_state.watches.by = cold_state.watches.by, {}

    def give(self, cell: Cell) -> None:
        """Let them wait for *cell*."""
        if self._joiners:
            cell.cold_state.joiners = self._joiners
        if self._notices:
            watches_of(cell).by = self._notices
            for notice in self._notices.values():
                notice.watched = cell


def can_revive(cell: Cell) -> bool:
    """Tell whether an actor, which may have stopped, is one that may come back by itself.

    Parts of a pool or router and ephemeral children cannot come back. An actor cannot come back
    either if the actor that would start it has stopped. A virtual one does with its next message.
    """
    cold_state = cell.cold_state_made
    if cell.front is not cell or cell.system.closing:
        return False
    if cold_state is not None and cold_state.ephemeral:
        return False
    return cell.parent is None or cell.parent.is_alive


def revive(cell: Cell) -> Cell:
    """Restart a crashed actor, if its name is still free.

    Its ref means the new cell from now on. That one's `on_started` has yet to run, if it has one.
    """
    configuration = cell.configuration
    factory = cell.cold_state.factory or type(cell.actor)
    props = DEFAULT if configuration is None else configuration.props
    ref = cell.ref
    made = cell.system.create(cell.parent, factory, ref.name, props)
    made.ref = ref
    ref._binding = made  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    forget_methods(ref)
    return made
