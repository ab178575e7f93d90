"""Detect when a live system is quiescent: no message is on its way, and no handler runs.

Nothing is counted while messages flow. Instead each busy actor gets a probe, which it handles
after the messages before it; when all probes are back, all actors are checked again. Most systems
need a few such checks. In a chain of actors that each wait for the outside world before they
send on, each link needs one more.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor_interpreters.runtime.lifecycle.termination import when_stopped
from effactor_interpreters.runtime.messages.envelope import Question
from effactor_interpreters.runtime.messages.system_messages import PROBE
from effactor_interpreters.runtime.scheduling.states import IDLE, STOPPED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System

_AT_REST: Final = frozenset({IDLE, STOPPED})


class Rest:
    """Checks until the system is at rest. It is also the reply object of its probes."""

    def __init__(self, system: System, callback: Callable[[], None]) -> None:
        self._system = system
        self._callback = callback
        self._left = 0
        # Who was busy before is busy again most probably.
        self._known: dict[Cell, None] = {}
        system.loop.call_soon(self._look)

    def _look(self) -> None:
        cells = self._system.cells
        busy = _busy(self._known) or _busy(cells.values())
        self._known.update(dict.fromkeys(busy))
        self._left = len(busy)
        for cell in busy:
            router = cell.leads
            if router is not None and router.busy:
                router.when_quiet(self)
            elif cell.closed:
                when_stopped(cell, self)
            else:
                cell.accept(Question((PROBE, self)))
        if not busy:
            self._callback()

    def done(self) -> bool:
        """Tell whether it is settled: never, it waits for many."""
        return False

    def set_result(self, _value: object) -> None:
        """Learn that one actor has met its probe, or has stopped."""
        self._left -= 1
        if not self._left:
            # Soon: the turn that met the probe is not over yet. And not sooner than the turn after
            # it, or an actor whose turns are tasks would meet nothing but probes.
            loop = self._system.loop
            loop.call_soon(loop.call_soon, self._look)

    def set_exception(self, _error: BaseException) -> None:
        """Learn that one actor refuses its probe, because it stops."""
        self.set_result(None)


def is_busy(cell: Cell) -> bool:
    """Tell whether a cell handles a message, or has some to handle."""
    router = cell.leads
    return (
        cell.state not in _AT_REST
        or bool(cell.mailbox)
        or (router is not None and bool(router.busy))
    )


def _busy(cells: Iterable[Cell]) -> list[Cell]:
    return [cell for cell in cells if is_busy(cell)]
