"""The strategy `portfolio`, the default: several strategies take turns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor_interpreters.simulation.events.wake_ups import CROWDED
from effactor_interpreters.simulation.strategies.deviations import Deviations
from effactor_interpreters.simulation.strategies.dpor import PartialOrderReduction
from effactor_interpreters.simulation.strategies.holding import HoldingBack
from effactor_interpreters.simulation.strategies.pct import ProbabilisticConcurrencyTesting
from effactor_interpreters.simulation.strategies.pos import PartialOrderSampling
from effactor_interpreters.simulation.strategies.sampling import RandomWalk
from effactor_interpreters.simulation.strategies.strategy import Strategy

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices
    from effactor_interpreters.simulation.strategies.strategy import Proposal

_TURNS: Final = "dprpxcprpc"
"""Who proposes, over and over: deviations, partial order sampling, random walks, partial-order
reduction, chains."""

_TURNS_WITH_TASKS: Final = "dprhxchphpch"
"""The same with holding back, where tasks compete. For messages of actors, the chains do that."""


class Portfolio(Strategy):
    """Of ten runs, `pos` has 4, `random` and `pct` have 2 each, `deviations` and `dpor` 1 each.

    If tasks of asyncio compete, every third run holds one of them back, or one of their requests.
    """

    def __init__(self, seed: int, *, reduces: bool = True) -> None:
        """Begin; *reduces* says whether `dpor` takes its turn, which knows nothing of faults."""
        super().__init__(seed)
        self._systematic = Deviations(seed)
        self._chains = ProbabilisticConcurrencyTesting(seed)
        self._members: dict[str, Strategy] = {
            "p": PartialOrderSampling(seed),
            "r": RandomWalk(seed),
        }
        self._members["c"] = self._chains
        self._members["h"] = HoldingBack(seed)
        for member in self._members.values():
            member.propose()  # the default order: the first of the deviations too
        self._members |= {"d": self._systematic, "x": PartialOrderReduction(seed)}
        self._turns = _TURNS
        self._turn = -1
        self._reduces = reduces
        self._member: Strategy = self._systematic
        self._drew = False

    @override
    def floors(self) -> dict[int, float]:
        """Return what the chains promise."""
        return self._chains.floors()

    @override
    def propose(self) -> Proposal:
        """Propose what the next member proposes."""
        self._turn += 1
        who = self._turns[self._turn % len(self._turns)]
        if self._members[who].done or (who == "x" and not self._reduces):
            who = "p"
        self._member = self._members[who]
        proposal = self._member.propose()
        if proposal.draw and self._turns == _TURNS_WITH_TASKS:
            # Each member counts its own draws, so with more members, more runs would have the
            # same faults and random numbers.
            return proposal._replace(draw=self._turn)
        return proposal

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Tell the member that proposed."""
        self._drew = self._drew or run.drew
        self._member.observe(run)
        self.exhausted: bool = self._systematic.exhausted and not self._drew
        self.bound: int | None = self._systematic.bound
        if self._turn == 0:
            self._chains.observe(run)  # measured by the default order
            # Each step of `dpor` looks at all that is pending, and it could not finish anyway.
            self._reduces = self._reduces and CROWDED not in run.left_out
            if run.has_competing_tasks:
                self._turns = _TURNS_WITH_TASKS
