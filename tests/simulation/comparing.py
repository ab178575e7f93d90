"""Compare `dpor` with the exhaustive search on many generated programs.

    PYTHONPATH=tests:tests/support python -m simulation.comparing 5000 --limit 2500 --kind programs

tries programs until so many have been compared, half of them rich in operations. `--kind tasks`
takes tasks of asyncio, and `--kind sharing` actors that share its locks and the like. Those with
more schedules than the limit are left out. So are those that can come to a deadlock, which
ends a search: there `dpor` only has to find one too.
"""

from __future__ import annotations

import argparse
import math
import sys
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from simulation.generated import MAX_DELAY, generated
from simulation.generated_sharing import sharing
from simulation.generated_tasks import tasks

from effactor.interpreters import explore, simulate
from effactor_interpreters.simulation.events.in_flight import DELIVERIES

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.interpreters import Simulation, Verdict
    from effactor_interpreters.simulation.events.in_flight import Delivery

PROBES = 3
KINDS: dict[str, Any] = {"programs": generated, "tasks": tasks, "sharing": sharing}
DELAYS = {"programs": MAX_DELAY, "tasks": 2, "sharing": 2}
"""Each reaches the longest timeout of its kind."""


def is_complete(verdict: Verdict, strategy: str) -> bool:
    """Tell whether a search has tried all that its strategy knows of."""
    return verdict.all_conflicts_tried if strategy == "dpor" else verdict.exhausted


@dataclass
class Count:
    """Programs of about one size.

    Attributes:
        programs: How many.
        full: Runs that the exhaustive search took for them.
        reduced: Runs that `dpor` took.
    """

    programs: int = 0
    full: int = 0
    reduced: int = 0

    def row(self, name: str) -> str:
        """Write a line of the table."""
        fewer = self.full / max(1, self.reduced)
        return f"{name:<20}{self.programs:>10,}{self.full:>14,}{self.reduced:>10,}{fewer:>14.1f}\n"


@dataclass
class Comparison:
    """What has been compared so far.

    Attributes:
        limit: Most schedules that a program may have.
        clients: How many clients it has, at most.
        kind: What it is made of: one of `KINDS`.
        delivery: Which messages may overtake each other.
        sizes: Counts by the number of digits of the exhaustive search's runs.
        too_large: How many programs were left out because they have more schedules.
        deadlocking: How many were because they can come to a deadlock.
        wrong: The programs for which `dpor` was wrong.
    """

    limit: int
    clients: int = 3
    kind: str = "programs"
    delivery: Delivery = "local"
    sizes: dict[int, Count] = field(default_factory=dict[int, Count])
    too_large: int = 0
    deadlocking: int = 0
    wrong: list[int] = field(default_factory=list[int])

    def compare(self, seed: int) -> None:
        """Compare one program, or leave it out."""
        expected: set[str] = set()
        found: set[str] = set()
        if self._estimated(seed) > self.limit:
            self.too_large += 1
            return
        full = explore(
            self._scenario(seed, expected),
            self.limit,
            strategy="exhaustive",
            max_delay=DELAYS[self.kind],
            delivery=self.delivery,
        )
        if full.ok and not full.exhausted:
            self.too_large += 1
            return
        # Of its runs some show nothing new, so a small program may take more of them.
        reduced = explore(
            self._scenario(seed, found),
            2 * self.limit,
            strategy="dpor",
            max_delay=DELAYS[self.kind],
            delivery=self.delivery,
        )
        if not full.ok:
            self.deadlocking += 1
            if reduced.ok:
                self._miss(seed, f"no failure, but: {full}")
            return
        if found != expected or not reduced.all_conflicts_tried:
            self._miss(seed, f"{len(found)} of {len(expected)} outcomes")
        count = self.sizes.setdefault(len(str(full.runs)), Count())
        count.programs += 1
        count.full += full.runs
        count.reduced += reduced.runs

    def _scenario(self, seed: int, outcomes: set[str]) -> Callable[[Simulation], Any]:
        if self.kind != "programs":
            make: Callable[[int, set[str]], Callable[[Simulation], Any]] = KINDS[self.kind]
            return make(seed, outcomes)
        return generated(seed, outcomes, rich=bool(seed % 2), clients=self.clients)

    def _estimated(self, seed: int) -> float:
        """Estimate how many schedules a program has, from a few of them.

        Knuth, "Estimating the Efficiency of Backtrack Programs", Mathematics of Computation, 1975.
        """
        scenario = self._scenario(seed, set())
        probes = (
            simulate(scenario, probe, max_delay=DELAYS[self.kind], delivery=self.delivery)
            for probe in range(PROBES)
        )
        return sum(math.prod(run.recorded.widths) for run in probes) / PROBES

    def _miss(self, seed: int, what: str) -> None:
        self.wrong.append(seed)
        sys.stdout.write(f"program {seed}: {what}\n")
        sys.stdout.flush()

    @property
    def programs(self) -> int:
        """How many have been compared."""
        return sum(count.programs for count in self.sizes.values())

    @property
    def total(self) -> Count:
        """The counts of all sizes together."""
        every = self.sizes.values()
        return Count(
            self.programs, sum(each.full for each in every), sum(each.reduced for each in every)
        )

    def table(self) -> str:
        """Write the counts, by size and together."""
        text = f"{'schedules':<20}{'programs':>10}{'exhaustive':>14}"
        text += f"{'dpor':>10}{'times fewer':>14}\n"
        for digits, count in sorted(self.sizes.items()):
            text += count.row(f"{10 ** (digits - 1):,} to {10**digits - 1:,}")
        return text + self.total.row("all")


def main() -> int:
    """Compare; the status is 1 if `dpor` was wrong about a program."""
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", type=int)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--limit", type=int, default=2500)
    parser.add_argument("--kind", choices=KINDS, default="programs")
    parser.add_argument("--delivery", choices=DELIVERIES, default="local")
    options = parser.parse_args()
    comparison = Comparison(options.limit, kind=options.kind, delivery=options.delivery)
    seed: int = options.first
    while comparison.programs < options.programs:
        comparison.compare(seed)
        seed += 1
    sys.stdout.write(
        f"{comparison.table()}{len(comparison.wrong)} mismatches; programs {options.first:,} to "
        f"{seed - 1:,}, of which {comparison.too_large:,} are larger and "
        f"{comparison.deadlocking:,} can deadlock\n"
    )
    return bool(comparison.wrong)


if __name__ == "__main__":
    sys.exit(main())
