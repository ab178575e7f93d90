"""Many runs of a scenario: several workloads, several schedules of each.

    python tests/support/run_module.py simulation.runtime.campaign 10000 pools timers

explores each of the scenarios named (all, if none is) under that many schedules, on all cores.
"""

import logging
import sys
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from simulation.runtime import (
    contexts,
    lives,
    mailboxes,
    overlap,
    stream_agents,
    streamed_replies,
    together,
    topics,
    virtuals,
)
from simulation.runtime.play import Play

from effactor.interpreters import Simulation, SimulationFailure, explore

Scenario = Callable[[Play], Coroutine[Any, Any, None]]

SCENARIOS: tuple[Scenario, ...] = (
    *lives.SCENARIOS,
    *mailboxes.SCENARIOS,
    *overlap.SCENARIOS,
    *streamed_replies.SCENARIOS,
    *contexts.SCENARIOS,
    *virtuals.SCENARIOS,
    *together.SCENARIOS,
    *topics.SCENARIOS,
    *stream_agents.SCENARIOS,
)

CONDITIONS = streamed_replies.CONDITIONS | topics.CONDITIONS

MAX_DELAY = 100
"""Reaches the timeouts and leases of all scenarios."""

SCHEDULES_A_WORKLOAD = 10

PART = 100
"""How many schedules a worker explores at a time."""


@dataclass(slots=True)
class Report:
    """What exploring a scenario found.

    Attributes:
        scenario: Its name.
        schedules: How many ran.
        distinct: How many were different from all others of their workload.
        failure: The first failure, or None.
        seen: What happened, and how often.
    """

    scenario: str
    schedules: int = 0
    distinct: int = 0
    failure: SimulationFailure | None = None
    seen: Counter[str] = field(default_factory=Counter[str])

    def explain(self) -> str:
        """Tell the failure, with all that is known of it."""
        if self.failure is None:
            return f"{self.scenario}: {self.schedules} schedules, no failure"
        notes = "\n".join(getattr(self.failure.error, "__notes__", ()))
        return f"{self.failure.explain()}\n{notes}"


def with_workload(scenario: Scenario, workload: int, seen: Counter[str]) -> Any:
    """Make a scenario of the simulator: a token names the workload, too."""

    async def run(sim: Simulation) -> None:
        sim.allow(Exception)  # actors that fail are part of the workload
        play = Play(sim, workload)
        try:
            await scenario(play)
        finally:
            seen.update(play.seen)

    run.__name__ = f"{scenario.__name__}, workload {workload}"
    return run


def campaign(
    scenario: Scenario, schedules: int, first: int = 0, until: Sequence[str] = ()
) -> Report:
    """Explore one scenario.

    Args:
        scenario: The scenario.
        schedules: How many.
        first: Number of the first workload.
        until: What is to be seen. While some of it is not, up to 30 times as many schedules run.
    """
    report = Report(scenario.__name__)
    workload = first
    while report.failure is None:
        # Some outcomes are possible in less than a third of the workloads, so ten are too few.
        limit = schedules if all(report.seen[name] for name in until) else 30 * schedules
        left = min(SCHEDULES_A_WORKLOAD, limit - report.schedules)
        if left <= 0:
            break
        conditions: dict[str, Any] = {"max_delay": MAX_DELAY}
        conditions |= CONDITIONS.get(scenario.__name__, {})
        run = with_workload(scenario, workload, report.seen)
        verdict = explore(run, left, seed=workload, **conditions)
        report.schedules += verdict.runs
        report.distinct += verdict.distinct
        report.failure = verdict.failure
        workload += 1
        if workload - first > 10 * schedules:
            break
    return report


def explore_part(name: str, schedules: int, first: int) -> tuple[int, int, str]:
    """Explore in a worker; return the numbers of schedules and distinct ones, and a failure."""
    logging.disable()  # the faults are meant
    scenario = next(each for each in SCENARIOS if each.__name__ == name)
    report = campaign(scenario, schedules, first)
    return report.schedules, report.distinct, "" if report.failure is None else report.explain()


def main(schedules: int, names: list[str]) -> int:
    """Explore by hand, print a line for each scenario, and return 1 after a failure."""
    known = [scenario.__name__ for scenario in SCENARIOS]
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"unknown scenarios: {', '.join(unknown)}; there are {', '.join(known)}")
    firsts = range(0, schedules, PART)  # of the workloads: a part needs fewer than it has schedules
    sizes = [min(PART, schedules - first) for first in firsts]
    status = 0
    with ProcessPoolExecutor() as workers:
        for name in names or known:
            began, ran, distinct, failure = time.perf_counter(), 0, 0, ""
            for runs, different, failure in workers.map(partial(explore_part, name), sizes, firsts):
                ran, distinct = ran + runs, distinct + different
                if failure:
                    status = 1
                    break
            sys.stdout.write(
                f"{name:28} {ran:9,} schedules {distinct:9,} distinct "
                f"{time.perf_counter() - began:7.1f} s  {failure or 'no failure'}\n"
            )
            sys.stdout.flush()
    return status


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2:]))
