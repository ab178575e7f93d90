"""Hosts in a simulation: the real link and pickling, on the simulated loop."""

from __future__ import annotations

from asyncio import Queue
from typing import TYPE_CHECKING, Any

from effactor_interpreters.hosts.host import HostSystem
from effactor_interpreters.runtime.lifecycle.instance import crash

if TYPE_CHECKING:
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class LoopPipe:
    """One end of a pipe; the home's end starts the host."""

    def __init__(self, world: SimulatedWorld, home: LoopPipe | None = None) -> None:
        self._world = world
        self._arrived: Queue[bytes | None] = Queue()
        # A copy of a class would change the original, because both are in one process.
        self.classes: dict[int, Any] = {} if home is None else home.classes
        self._other: LoopPipe = home or LoopPipe(world, self)
        if home is None:
            self._host = HostSystem()
            self._task = world.loop().create_task(self._host.serve(self._other), name="host")

    def send(self, data: bytes | None) -> None:
        """Send to the other end."""
        self._other._arrived.put_nowait(data)  # noqa: SLF001 - of its own class

    async def receive(self) -> bytes | None:
        """Wait for what the other end sends."""
        return await self._arrived.get()

    def kill(self) -> None:
        """End the host as a power cut would."""
        self._host.link.is_lost = True
        self.send(None)
        self._other.send(None)
        for cell in [cell for cell in self._host.cells.values() if cell.parent is None]:
            self._world.crashes.parked += crash(cell)
