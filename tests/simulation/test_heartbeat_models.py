"""The benchmark with heartbeats: each bug is a matter of order, and is not in its twin."""

import pytest
from effort import SEED, scaled

from benchmarks.bugs.actorbugs import BUGS, Bug, Scenario
from benchmarks.bugs.heartbeats.catalogue import BESIDE_HEARTBEATS, MODELS
from benchmarks.bugs.heartbeats.figures import first_failure, twin_of
from benchmarks.bugs.heartbeats.small_tests import SMALL_TESTS
from effactor.interpreters import explore

each = pytest.mark.parametrize("bug", [*MODELS, *BESIDE_HEARTBEATS], ids=lambda bug: bug.name)


def test_there_are_ten_models_and_ten_bugs_beside_heartbeats() -> None:
    assert len({bug.name for bug in MODELS}) == 10
    assert len({bug.name for bug in BESIDE_HEARTBEATS}) == 10


@each
def test_the_bug_does_not_show_in_the_default_order(bug: Bug) -> None:
    verdict = explore(bug.scenario, 1, strategy="deviations", **bug.conditions)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@each
def test_the_default_search_finds_the_bug(bug: Bug) -> None:
    assert isinstance(first_failure(bug, 1000, 0).error, AssertionError)


@pytest.mark.search
@each
def test_the_twin_passes(bug: Bug) -> None:
    verdict = explore(bug.fixed, scaled(10), SEED, **bug.conditions)
    assert verdict.ok, str(verdict)


@pytest.mark.campaign
@pytest.mark.parametrize("bug", MODELS, ids=lambda bug: bug.name)
def test_the_twin_of_a_model_passes_with_any_delay(bug: Bug) -> None:
    verdict = explore(bug.fixed, scaled(30), SEED, **bug.twin_conditions)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@pytest.mark.parametrize("scenario", SMALL_TESTS)
def test_a_small_test_has_40_to_200_orders(scenario: Scenario) -> None:
    verdict = explore(scenario, 200, strategy="exhaustive")
    assert verdict.ok, str(verdict)
    assert verdict.exhausted
    assert verdict.distinct >= 40


@pytest.mark.search
def test_the_benchmark_counts_the_same_runs_as_explore() -> None:
    (bug,) = (bug for bug in BUGS if bug.name == "espresso_machine")
    verdict = explore(bug.scenario, 500, 1, **bug.conditions)
    outcome = first_failure(bug, 500, 1)
    assert not verdict.ok
    assert outcome.is_found
    assert outcome.runs == verdict.runs
    assert not first_failure(twin_of(bug), outcome.runs, 1).is_found
