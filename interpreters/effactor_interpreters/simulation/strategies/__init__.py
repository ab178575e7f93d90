"""Strategies: which schedule an exploration tries next.

Every strategy proposes a chooser for each run and sees afterwards what the run did.
`STRATEGIES` lists them by the names that `explore` takes. In the default, `portfolio`, several take
turns, because none is best for all bugs.

Belongs here: ways to choose between events, random or systematic.
Does not belong here: which events are possible (that is in `events.in_flight`); the loop that runs
the proposals (that is in `exploration.search`); random faults (they are in `faults.events`).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor_interpreters.simulation.strategies.dpor import PartialOrderReduction
from effactor_interpreters.simulation.strategies.strategy import (
    Deviations,
    Exhaustive,
    PartialOrderSampling,
    ProbabilisticConcurrencyTesting,
    Random,
    Strategy,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.scenario.recording import RecordedChoices
    from effactor_interpreters.simulation.strategies.strategy import Proposal

_TURNS: Final = "dprpxcprpc"
"""Who proposes, over and over: deviations, partial order sampling, random walks, partial-order
reduction, chains."""


class Portfolio(Strategy):
    """Of ten runs, `pos` has 4, `random` and `pct` have 2 each, `deviations` and `dpor` 1 each."""

    samples = True

    def __init__(self, seed: int, *, reduces: bool = True) -> None:
        """Begin; *reduces* says whether `dpor` takes its turn, which knows nothing of faults."""
        super().__init__(seed)
        self._systematic = Deviations(seed)
        self._chains = ProbabilisticConcurrencyTesting(seed)
        self._members: dict[str, Strategy] = {"p": PartialOrderSampling(seed), "r": Random(seed)}
        self._members["c"] = self._chains
        for member in self._members.values():
            member.propose()  # the default order: the first of the deviations too
        self._members |= {"d": self._systematic, "x": PartialOrderReduction(seed)}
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
        who = _TURNS[self._turn % len(_TURNS)]
        if self._members[who].done or (who == "x" and not self._reduces):
            who = "p"
        self._member = self._members[who]
        proposal = self._member.propose()
        self.independent: bool = self._member.independent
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


STRATEGIES: Final[dict[str, Callable[[int], Strategy]]] = {
    "portfolio": Portfolio,
    "random": Random,
    "pos": PartialOrderSampling,
    "pct": ProbabilisticConcurrencyTesting,
    "deviations": Deviations,
    "exhaustive": Exhaustive,
    "dpor": PartialOrderReduction,
}

_WITH_NUMBER: Final[dict[str, Callable[[int, int], Strategy]]] = {
    "pct": ProbabilisticConcurrencyTesting,
    "deviations": Deviations,
}


def strategy_of(where: str, name: Any, seed: int, *, reduces: bool = True) -> Strategy:
    """Make a strategy.

    Args:
        name: One of `STRATEGIES`; `pct` and `deviations` may say their depth, as in `"pct(2)"`.
    """
    if isinstance(name, str):
        if name == "portfolio":
            return Portfolio(seed, reduces=reduces)
        if name in STRATEGIES:
            return STRATEGIES[name](seed)
        parts = re.fullmatch(r"(\w+)\(([1-9]\d?)\)", name)
        if parts is not None and parts[1] in _WITH_NUMBER:
            return _WITH_NUMBER[parts[1]](seed, int(parts[2]))
    known = ", ".join(STRATEGIES)
    raise ValueError(
        f"{where}: strategy must be one of {known}, or pct(depth) or deviations(most) with a "
        f"number, got {quoted(name)}"
    )
