"""`Quiescence`: calls back those who wait until a system has nothing left to do."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from effactor_interpreters.runtime.state.cell import is_busy

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.in_flight import EventsInFlight
    from effactor_interpreters.simulation.events.turns import Turns


@dataclass(eq=False)
class QuiescenceWait:
    """A callback that waits for a system, on behalf of a path."""

    system: System
    callback: Callable[[], None]
    path: str


class Quiescence:
    """A system is quiescent if no message is under way to it, and nothing of it runs or is ready.

    Live, that is noticed some turns of the loop later. So the callback has a turn of its own.

    Args:
        give_turn: Calls a function in a later step, for a wait.

    Attributes:
        waits: Those whose system was busy after the latest step.
    """

    def __init__(
        self,
        under_way: EventsInFlight,
        turns: Turns,
        give_turn: Callable[[Callable[[], None], object, str, System], object],
    ) -> None:
        self.waits: list[QuiescenceWait] = []
        self._under_way = under_way
        self._turns = turns
        self._give_turn = give_turn

    def check(self) -> None:
        """Give a turn to those whose system is quiescent. Call it before each step."""
        for wait in [wait for wait in self.waits if not self._is_busy(wait.system)]:
            self.waits.remove(wait)
            self._give_turn(partial(self._call_back, wait), wait, wait.path, wait.system)

    def _call_back(self, wait: QuiescenceWait) -> None:
        if self._is_busy(wait.system):
            self.waits.append(wait)
        else:
            wait.callback()

    def _is_busy(self, system: System) -> bool:
        if self._under_way.is_any_to(system) or any(map(is_busy, system.cells.values())):
            return True
        return any(
            line[0].system is system and type(owner) is not QuiescenceWait
            for owner, line in self._turns.lines.items()
        )
