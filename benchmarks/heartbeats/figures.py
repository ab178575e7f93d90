"""Search the programs with the default strategy, and make the rows of the table."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from benchmarks.actorbugs import Bug
from benchmarks.measuring import Row
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.exploration.explore import AUDITED_SHARE
from effactor_interpreters.simulation.exploration.search_loop import search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_test
from effactor_interpreters.simulation.scenario.run import MAX_STEPS

TOPIC: Final = "heartbeats"

ORDERS: Final = 500
SEEDS: Final = (0, 1, 2)


class Outcome(NamedTuple):
    """One search: how many runs it made, and the error of its last run if that failed."""

    runs: int
    error: BaseException | None

    @property
    def is_found(self) -> bool:
        return self.error is not None


def first_failure(bug: Bug, orders: int, seed: int) -> Outcome:
    """Search as `explore` does, but do not shrink or explain the failure, which takes longer."""
    conditions = Conditions(**bug.conditions).checked(TOPIC)
    trials = Trials(as_test(TOPIC, bug.scenario), seed, MAX_STEPS, conditions, AUDITED_SHARE)
    with guarded():
        found = search(trials.plan("portfolio"), trials, orders, None)
    if found.unstable is not None:
        raise found.unstable
    return Outcome(found.runs, None if found.failing is None else found.failing.error)


def twin_of(bug: Bug) -> Bug:
    return replace(bug, name=bug.fixed.__name__, scenario=bug.fixed)


def search_each(bugs: Sequence[Bug], orders: int, seeds: Sequence[int]) -> list[Outcome]:
    """Search each program with each seed. That takes minutes, so it prints its progress."""
    outcomes: list[Outcome] = []
    for bug in bugs:
        searched = [first_failure(bug, orders, seed) for seed in seeds]
        runs = "".join(f"{each.runs if each.is_found else '-':>6}" for each in searched)
        errors = dict.fromkeys(repr(each.error) for each in searched if each.is_found)
        print(f"{bug.name:42}{runs}  {', '.join(errors):.100}", file=sys.stderr)
        outcomes += searched
    return outcomes


def found_row(what: str, outcomes: Sequence[Outcome], target: float | None = None) -> Row:
    """Make the row with the percentage of the searches that have found a failure."""
    found = sum(each.is_found for each in outcomes)
    detail = f"{found} of {len(outcomes)} searches, {sum(each.runs for each in outcomes):,} runs"
    return Row(TOPIC, what, 100 * found / len(outcomes), "%", detail, target)
