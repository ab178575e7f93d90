"""The strategy `exhaustive`: a depth-first search of all schedules."""

from typing import TYPE_CHECKING, override

from effactor_interpreters.simulation.choices.script import (
    FollowingChoices,
)
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


class Exhaustive(Strategy):
    """Tries all schedules, depth first."""

    _prefix: tuple[int, ...] = ()

    @override
    def propose(self) -> Proposal:
        """Propose the next sequence of choices in lexicographic order."""
        return Proposal(FollowingChoices(dict(enumerate(self._prefix)), strict=True), 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Backtrack to the run's last choice that still has an untried option."""
        choices = run.choices
        widths = run.widths
        for position in range(len(choices) - 1, -1, -1):
            if choices[position] + 1 < widths[position]:
                self._prefix = (*choices[:position], choices[position] + 1)
                return
        self.exhausted = True
