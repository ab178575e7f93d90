"""Strategies: which schedule an exploration tries next.

Every strategy proposes a chooser for each run and sees afterwards what the run did.
`STRATEGIES` lists them by the names that `explore` takes. In the default, `portfolio`, several take
turns, because none is best for all bugs.

Belongs here: ways to choose between events, random or systematic.
Does not belong here: which events are possible (that is in `events.in_flight`); the loop that runs
the proposals (that is in `exploration.search_loop`); random faults (they are in `faults.events`).
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted
from effactor_interpreters.simulation.strategies.deviations import Deviations
from effactor_interpreters.simulation.strategies.dpor import PartialOrderReduction
from effactor_interpreters.simulation.strategies.exhaustive import Exhaustive
from effactor_interpreters.simulation.strategies.pct import ProbabilisticConcurrencyTesting
from effactor_interpreters.simulation.strategies.portfolio import Portfolio
from effactor_interpreters.simulation.strategies.pos import PartialOrderSampling
from effactor_interpreters.simulation.strategies.sampling import RandomWalk

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.strategies.strategy import Strategy

STRATEGIES: Final[dict[str, Callable[[int], Strategy]]] = {
    "portfolio": Portfolio,
    "random": RandomWalk,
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
