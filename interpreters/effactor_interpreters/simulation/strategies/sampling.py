"""`Sampling`, the base class of the random strategies, and the strategy `random`."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, override

from effactor_interpreters.simulation.choices.script import (
    Chooser,
    UniformRandom,
    default,
)
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


class Sampling(Strategy):
    """A strategy that tries the default order first, and then a new random schedule in each run."""

    _runs = -1

    def sample(self, number: int) -> Chooser:
        """Return the random chooser for the *number*-th run, counting from 1."""
        raise NotImplementedError

    @override
    def propose(self) -> Proposal:
        self._runs += 1
        if self._runs == 0:
            return Proposal(default, 0)
        return Proposal(self.sample(self._runs), self._runs)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """End the search if the first run had no choices and no randomness."""
        if self._runs <= 0:
            self.exhausted: bool = not run.widths and not run.drew

    @override
    def split(self, seeds: Sequence[int]) -> list[Strategy]:
        return [type(self)(seed) for seed in seeds]


class RandomWalk(Sampling):
    """The strategy `random`, which chooses each option with equal probability."""

    @override
    def sample(self, number: int) -> Chooser:
        return UniformRandom(f"{self._seed}:{number}:schedule")
