"""`Quiescence`: calls back those who wait until a system has nothing left to do."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from effactor_interpreters.runtime.state.cell import is_busy

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable, Sequence

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.in_flight import EventsInFlight


class QuiescenceWait(NamedTuple):
    """A callback that waits for a system."""

    system: System
    callback: Callable[[], None]


class Quiescence:
    """A system is quiescent if no message is under way to it, and none of its handlers runs.

    Attributes:
        waits: The callbacks that have not been called yet.
    """

    def __init__(
        self, under_way: EventsInFlight, systems: Sequence[System], loop: asyncio.AbstractEventLoop
    ) -> None:
        self.waits: list[QuiescenceWait] = []
        self._under_way = under_way
        self._systems = systems
        self._loop = loop

    @property
    def is_awaited(self) -> bool:
        """Whether somebody waits for it, as a system that shuts down does."""
        return bool(self.waits) or any(system.closing for system in self._systems)

    def wait(self, system: System, callback: Callable[[], None]) -> None:
        """Call back as soon as the system is quiescent: this is checked now and after each step."""
        self.waits.append(QuiescenceWait(system, callback))
        self._loop.call_soon(self.check)

    def check(self) -> None:
        """Call those back whose system is quiescent."""
        for wait in self.waits[:]:
            if not self._is_busy(wait.system):
                self.waits.remove(wait)
                wait.callback()

    def _is_busy(self, system: System) -> bool:
        return self._under_way.is_any_to(system) or any(map(is_busy, system.cells.values()))
