"""Search the programs with the default strategy, and make the rows of the table."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from benchmarks.bugs import actorbugs
from benchmarks.bugs.actorbugs import Bug, Scenario
from benchmarks.bugs.heartbeats.catalogue import BESIDE_HEARTBEATS, MODELS
from benchmarks.bugs.heartbeats.small_tests import SMALL_TESTS
from benchmarks.measuring import COUNT_MARGIN, Effort, Row, Target, at_least, at_most
from effactor.interpreters import explore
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

_EARLIER_RUNS: Final = 2324
"""The runs of all searches of `actorbugs`, before the search was changed for heartbeats."""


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


def found_row(what: str, outcomes: Sequence[Outcome], target: Target | None = None) -> Row:
    """Make the row with the percentage of the searches that have found a failure."""
    found = sum(each.is_found for each in outcomes)
    detail = f"{found} of {len(outcomes)} searches, {sum(each.runs for each in outcomes):,} runs"
    return Row(TOPIC, what, 100 * found / len(outcomes), "%", detail, target)


def _twins_row(outcomes: Sequence[Outcome]) -> Row:
    failed = sum(each.is_found for each in outcomes)
    detail = f"of {len(outcomes)} searches"
    return Row(TOPIC, "fixed twins that fail", failed, "", detail, at_most(0))


def _actorbugs_rows(outcomes: Sequence[Outcome]) -> list[Row]:
    """Check that the bugs without heartbeats are found as often, and almost as soon, as before."""
    found = sum(each.is_found for each in outcomes)
    runs = sum(each.runs for each in outcomes)
    detail = f"{runs:,} against {_EARLIER_RUNS:,}"
    return [
        Row(
            TOPIC,
            "actorbugs: searches that succeed",
            found,
            "",
            f"of {len(outcomes)}",
            at_least(244),
        ),
        Row(TOPIC, "actorbugs: runs", runs / _EARLIER_RUNS, "x", detail, at_most(1.25)),
    ]


def _small_test_row(test: Scenario, limit: int) -> Row:
    verdict = explore(test, limit)
    if not verdict.ok:
        raise AssertionError(str(verdict))
    what = f"{test.__name__}: runs for each order"
    detail = f"{verdict.runs:,} runs of {verdict.distinct} orders"
    return Row(TOPIC, what, verdict.runs / verdict.distinct, "", detail, at_most(1.5))


async def rows(effort: Effort) -> list[Row]:
    def searched(bugs: Sequence[Bug]) -> list[Outcome]:
        orders = effort.size(ORDERS, tiny=1)
        return search_each(effort.size(bugs, tiny=bugs[:1]), orders, SEEDS)

    return [
        found_row(
            f"models: bugs found in {ORDERS} orders",
            searched(MODELS),
            at_least(100 * 29 / 30, COUNT_MARGIN),
        ),
        found_row(
            "known bugs found beside heartbeats",
            searched(BESIDE_HEARTBEATS),
            at_least(100, COUNT_MARGIN),
        ),
        _twins_row(searched([twin_of(bug) for bug in (*MODELS, *BESIDE_HEARTBEATS)])),
        *_actorbugs_rows(searched(actorbugs.BUGS)),
        *(_small_test_row(test, effort.size(2000, tiny=2)) for test in SMALL_TESTS),
    ]
