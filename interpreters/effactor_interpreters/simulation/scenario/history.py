"""`sim.history`: the operations of one run on virtual time, for checks such as linearizability."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.consistency._history import History

if TYPE_CHECKING:
    from effactor.consistency._outcomes import Outcome
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class RecordedHistory(History):
    """Records operations, and notes a write in the footprints: the check depends on their order."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__(clock=world.clock)
        self._world = world

    def _touch(self) -> None:
        if self._world.footprints is not None:
            self._world.footprints.write(("history",))

    @override
    def invoke(self, operation: Any, *, client: str = "", at: float | None = None) -> int:
        self._touch()
        client = self._world.clients.named(self._world.sender(), client, operation)
        return super().invoke(operation, client=client, at=at)

    @override
    def end(self, outcome: Outcome, number: int, result: Any, *, at: float | None = None) -> None:
        self._touch()
        super().end(outcome, number, result, at=at)
