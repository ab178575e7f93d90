"""`Quiescence`: call a function when a simulated actor system has nothing left to do."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from effactor_interpreters.runtime.state.cell import is_busy

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.in_flight import EventsInFlight
    from effactor_interpreters.simulation.events.turns import Turns


@dataclass(eq=False)
class QuiescenceWait:
    """A callback to call when *system* is idle. *path* identifies the waiter in traces."""

    system: System
    callback: Callable[[], None]
    path: str


class Quiescence:
    """Detects when an actor system has no undelivered messages, and no running or ready work.

    Each waiting callback then runs as a separate event. This imitates production, where it takes a
    few loop iterations to notice that the system is idle.

    Args:
        give_turn: Schedules a function to run in a later step.

    Attributes:
        waits: The callbacks whose system was still busy after the latest step.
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
        """Schedule the callbacks of all idle systems. Call this before each step."""
        for wait in [wait for wait in self.waits if not self._is_busy(wait.system)]:
            self.waits.remove(wait)
            self._give_turn(partial(self._call_back, wait), wait, wait.path, wait.system)

    def _call_back(self, wait: QuiescenceWait) -> None:
        if self._is_busy(wait.system):
            self.waits.append(wait)
        else:
            wait.callback()

    def _is_busy(self, system: System) -> bool:
        if self._under_way.has_messages_for_system(system) or any(
            map(is_busy, system.cells.values())
        ):
            return True
        return any(
            line[0].system is system and type(owner) is not QuiescenceWait
            for owner, line in self._turns.lines.items()
        )
