"""How far failures are shrunk, against the least number of deviations that a program needs."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from benchmarks.bugs.actorbugs.bug import Scenario
from benchmarks.bugs.actorbugs.tables import table
from effactor.interpreters import explore

AIM = 0.95
"""Share of the failures that are to have the fewest deviations there are."""


@dataclass(frozen=True, slots=True)
class Shrunk:
    """What became of the failures of one program.

    Attributes:
        program: Its name.
        fewest: The least number of deviations with which it fails.
        deviations: How many each shrunk failure has; a seed that found none has none here.
        reruns: The most runs that shrinking one of them took.
    """

    program: str
    fewest: int
    deviations: tuple[int, ...]
    reruns: int

    @property
    def least(self) -> int:
        """How many of the failures have the fewest deviations."""
        return sum(number <= self.fewest for number in self.deviations)


def shrunk(
    program: str,
    scenario: Scenario,
    fewest: int,
    seeds: int,
    limit: int,
    strategy: str,
    *,
    max_delay: float,
    delivery: Literal["local", "network"] = "local",
) -> Shrunk:
    """Let a strategy find failures of a program, and see how far they are shrunk.

    Args:
        program: Its name.
        scenario: The program.
        fewest: The least number of deviations with which it fails.
        seeds: How many seeds, from 0.
        limit: Schedules to try with each.
        strategy: Name of the strategy.
        max_delay: See `explore`.
        delivery: See `explore`.

    Returns:
        What became of them.
    """
    found = [
        explore(scenario, limit, seed, strategy, max_delay=max_delay, delivery=delivery).failure
        for seed in range(seeds)
    ]
    failures = [failure for failure in found if failure is not None]
    return Shrunk(
        program,
        fewest,
        tuple(len(failure.deviations) for failure in failures),
        max((failure._details.reruns for failure in failures), default=0),
    )


def share(results: Sequence[Shrunk]) -> float:
    """Tell which share of all failures has the fewest deviations."""
    failures = sum(len(result.deviations) for result in results)
    return sum(result.least for result in results) / max(1, failures)


def by_result(results: Sequence[Shrunk]) -> str:
    """Write one line for each program, and one for all."""
    rows: list[list[str]] = []
    for result in results:
        above = sorted({number for number in result.deviations if number > result.fewest})
        at_least = f"{result.least} of {len(result.deviations)}"
        others = ", ".join(map(str, above)) or "none"
        rows.append([result.program, str(result.fewest), at_least, others, str(result.reruns)])
    least = sum(result.least for result in results)
    failures = sum(len(result.deviations) for result in results)
    most = max(result.reruns for result in results)
    total = f"{least} of {failures} ({100 * share(results):.1f} %)"
    rows.append(["all", "", total, "", str(most)])
    head = ["program", "depth", "shrunk to the depth", "deviations of others", "most re-runs"]
    return table(head, rows)
