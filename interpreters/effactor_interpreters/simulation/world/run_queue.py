"""The run queue of a simulated system, which tells the world whose turn it is."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor_interpreters.fibers.fiber import Fiber

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class RunQueue(deque[Any]):
    """Cells and fibers that are ready; tells the world of the fiber that it hands out."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__()
        self._world = world

    @override
    def append(self, item: Any, /) -> None:
        """Put in one that is ready; after the tasks that are, if it has run for too long."""
        world = self._world
        if world.is_out_of_fuel:
            world.is_out_of_fuel = False
            world.loop().call_soon(item.owner.system.make_ready, item)
        else:
            super().append(item)

    @override
    def popleft(self) -> Any:
        """Take the next one."""
        world = self._world
        item = super().popleft()
        world.fiber = item if isinstance(item, Fiber) else None
        if world.footprints is not None:
            world.footprints.ran(item)
        return item


class BusyMailbox(deque[Any]):
    """The mailbox of a busy actor: it holds only items of the runtime, and sends what is appended.

    Messages travel through the world, which decides when each arrives: one that went
    straight in here would overtake those that its sender has sent before.
    """

    def __init__(self, cell: Cell) -> None:
        super().__init__()
        self._cell = cell

    @override
    def append(self, item: Any, /) -> None:
        """Send *item*."""
        self._cell.system.world.deliver(self._cell, item)
