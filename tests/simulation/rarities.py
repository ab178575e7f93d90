"""Programs made at random that fail rarely, and how far their failures are shrunk.

    python tests/support/run_module.py simulation.rarities 200

finds the least number of deviations of each by trying all schedules with fewer, lets a
strategy find failures of it with several seeds, and prints how many are shrunk to that.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from simulation.generated import MAX_DELAY, generated
from simulation.shrunk_failures import AIM, Shrunk, by_result, share, shrunk

from effactor.errors import Violation
from effactor.interpreters import explore

if TYPE_CHECKING:
    from effactor.interpreters import Simulation


def rare(seed: int) -> Callable[[Simulation], None] | None:
    """Make a program that fails where it comes to what it comes to most rarely.

    Args:
        seed: Which one.

    Returns:
        The program; None if that is what the default order comes to.
    """
    outcomes: set[Any] = set()
    scenario = generated(seed, outcomes, rich=False)
    seen: list[Any] = []

    def noted(sim: Simulation) -> None:
        outcomes.clear()
        scenario(sim)
        seen.extend(outcomes)

    explore(noted, 120, strategy="random", seed=seed, max_delay=MAX_DELAY)
    target, _ = Counter(seen).most_common()[-1]
    if target == seen[0]:
        return None

    def failing(sim: Simulation) -> None:
        outcomes.clear()
        scenario(sim)
        if target in outcomes:
            raise Violation("always", "it comes to something else", 0)

    return failing


def measured(programs: Iterable[int], seeds: int, limit: int, strategy: str) -> list[Shrunk]:
    """Shrink failures of programs whose least number of deviations is known.

    Args:
        programs: Which ones.
        seeds: How many seeds for each.
        limit: Schedules in which that number must be found, and a failure with a seed.
        strategy: Finds the failures.

    Returns:
        What became of the failures, program by program.
    """
    results: list[Shrunk] = []
    for seed in programs:
        scenario = rare(seed)
        if scenario is None:
            continue
        # Level by level, from the default order: the first failure has the fewest deviations.
        least = explore(scenario, limit, strategy="deviations", max_delay=MAX_DELAY).failure
        if least is not None:
            fewest = len(least.deviations)
            results.append(
                shrunk(
                    f"program {seed}", scenario, fewest, seeds, limit, strategy, max_delay=MAX_DELAY
                )
            )
    return results


def by_depth(results: list[Shrunk]) -> list[Shrunk]:
    """Put together the programs that fail with equally many deviations."""
    together: list[Shrunk] = []
    for depth in sorted({result.fewest for result in results}):
        mine = [result for result in results if result.fewest == depth]
        numbers = tuple(number for result in mine for number in result.deviations)
        most = max(result.reruns for result in mine)
        together.append(Shrunk(f"{len(mine)} programs", depth, numbers, most))
    return together


def main() -> int:
    """Measure; the status is 1 if fewer than 95 % of the failures have the fewest deviations."""
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", type=int)
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--limit", type=int, default=10_000)
    parser.add_argument("--strategy", default="portfolio")
    options = parser.parse_args()
    results = measured(range(options.programs), options.seeds, options.limit, options.strategy)
    sys.stdout.write(f"{by_result(by_depth(results))}\n")
    return int(share(results) < AIM)


if __name__ == "__main__":
    sys.exit(main())
