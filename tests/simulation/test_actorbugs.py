"""The bug benchmark: each bug is one, is found, and is not in its twin."""

from collections.abc import Iterable
from typing import get_args

import pytest
from effort import SEED, scaled, seeds
from simulation.shrunk_failures import Shrunk, by_result, share

from benchmarks.bugs.actorbugs import BUGS, Bug, Kind
from benchmarks.bugs.actorbugs.__main__ import main
from benchmarks.bugs.actorbugs.searching import Search
from benchmarks.bugs.actorbugs.tables import by_program, by_strategy
from benchmarks.bugs.actorbugs.timeouts import Outdated
from effactor.errors import ActorStopped
from effactor.interpreters import explore, replay, simulate


def each_of(bugs: Iterable[Bug]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("bug", list(bugs), ids=lambda bug: bug.name)


each = each_of(BUGS)


@pytest.mark.search
@each
def test_the_portfolio_finds_the_bug_and_its_token_replays_it(bug: Bug) -> None:
    failure = explore(bug.scenario, 2000, **bug.conditions).failure
    assert failure is not None
    # No schedule with fewer deviations fails, so no shrunk one has fewer.
    assert len(failure.deviations) >= bug.depth
    first, second = (replay(bug.scenario, failure.token) for _ in range(2))
    assert first.digest == second.digest
    assert type(first.error) is type(failure.error)
    assert str(first.error) == str(failure.error)


@pytest.mark.campaign
@each
def test_the_depth_is_the_least_number_of_deviations(bug: Bug) -> None:
    # Level by level, from the default order: the first failure has the fewest deviations.
    schedules = scaled(120)
    verdict = explore(bug.scenario, schedules, strategy="deviations", **bug.conditions)
    if verdict.failure is None:
        assert verdict.bound is not None
        assert verdict.bound < bug.depth
    else:
        assert verdict.runs > 1, "it fails in the default order, so it is no matter of order"
        assert len(verdict.failure.deviations) == bug.depth


@pytest.mark.search
@each
def test_the_twin_passes(bug: Bug) -> None:
    verdict = explore(bug.fixed, scaled(10), SEED, **bug.twin_conditions)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@each_of(bug for bug in BUGS if bug.max_delay > 1)
def test_a_bug_that_has_a_larger_max_delay_needs_it(bug: Bug) -> None:
    verdict = explore(bug.scenario, scaled(10), faults=bug.faults, delivery=bug.delivery)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@each_of(bug for bug in BUGS if bug.faults)
def test_a_bug_that_has_faults_needs_them(bug: Bug) -> None:
    verdict = explore(bug.scenario, scaled(60), **bug.twin_conditions | {"faults": None})
    assert verdict.ok, str(verdict)


@pytest.mark.search
@each
def test_no_handler_fails_in_the_twin_unnoticed(bug: Bug) -> None:
    # Supervision would restart the actor, and a twin that does nothing would pass.
    for seed in seeds(1):
        run = simulate(bug.fixed, seed, **bug.twin_conditions | {"faults": None})
        failed = [record.subject for record in run.trace.records if record.kind == "failure"]
        assert [error for error in failed if not isinstance(error, ActorStopped | Outdated)] == []


@each
def test_what_is_known_about_it_is_complete(bug: Bug) -> None:
    assert bug.name == bug.scenario.__name__
    assert bug.fixed.__name__ == f"{bug.name}_fixed"
    assert bug.title
    assert bug.source
    assert bug.kind in get_args(Kind)


def test_there_are_enough_of_all_kinds_and_faults() -> None:
    assert len({bug.name for bug in BUGS}) == len(BUGS) >= 28
    assert {bug.kind for bug in BUGS} == set(get_args(Kind))
    kinds = {kind for bug in BUGS for kind in bug.kinds}
    assert kinds == {"crash", "restart", "drop", "duplicate", "reorder", "partition"}


@pytest.mark.campaign
def test_the_runner_prints_both_tables(capsys: pytest.CaptureFixture[str]) -> None:
    programs = ["--only", "lost_update", "--only", "write_behind"]
    arguments = ["--seeds", "2", "--jobs", "2", "--strategies", "random,deviations"]
    assert main([*arguments, *programs]) == 0
    lines = capsys.readouterr().out.splitlines()
    head = "| program | class | faults | max_delay | depth | random | deviations | schedules/s |"
    assert head in lines
    rows = {line.split(" | ")[0]: line for line in lines if line.startswith("| ")}
    assert "| atomicity violation | none | 1 | 1 |" in rows["| lost_update"]
    # The same for every seed, as it enumerates.
    assert "| 3.0 / 3 / 3 |" in rows["| lost_update"]
    assert "| lost state | restart | 1 | 1 |" in rows["| write_behind"]
    assert rows["| deviations"].startswith("| deviations | 2 of 2 | 0 |")


@pytest.mark.search
def test_the_runner_says_what_is_missed(capsys: pytest.CaptureFixture[str]) -> None:
    arguments = ["--seeds", "2", "--limit", "2", "--only", "lost_update"]
    assert main([*arguments, "--strategies", "deviations"]) == 1
    text = capsys.readouterr().out
    assert "| ≥ 2.0 / 2 / 2, 2 missed |" in text
    assert "| deviations | 0 of 1 | 2 |" in text


def test_the_runner_refuses_an_unknown_strategy(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--strategies", "luck"])
    assert "got 'luck'" in capsys.readouterr().err


def test_figures_are_those_of_the_seeds() -> None:
    bugs = [bug for bug in BUGS if bug.name == "last_seat"]
    one = Search("last_seat", "random", (2, 4, None), 9, 4000.0)
    two = Search("last_seat", "portfolio", (1, 2, 3), 9, 6000.0)
    table = by_program(bugs, [one, two], ["random", "portfolio"])
    assert table.splitlines()[-1] == (
        "| last_seat | atomicity violation | none | 1 | 1 | ≥ 5.0 / 4 / 9, 1 missed | 2.0 / 2 / 3 "
        "| 5,000 |"
    )
    assert by_strategy([one, two], ["random", "portfolio"]).splitlines()[2:] == [
        "| random | 0 of 1 | 1 | 5.0 | ≥ 5.0 (last_seat) | 4,000 |",
        "| portfolio | 1 of 1 | 0 | 2.0 | 2.0 (last_seat) | 6,000 |",
    ]


def test_the_share_of_failures_with_the_fewest_deviations_is_counted() -> None:
    missed = Shrunk("figure_8", 3, (3, 5, 4, 3), 300)
    assert by_result([missed]).splitlines()[2] == ("| figure_8 | 3 | 2 of 4 | 4, 5 | 300 |")
    assert share([missed]) == 0.5


@pytest.mark.campaign
def test_pos_gets_most_runs_when_the_pauses_of_a_small_test_have_been_tried() -> None:
    (bug,) = (each for each in BUGS if each.name == "figure_8")
    assert not explore(bug.scenario, 1000, seed=1, **bug.conditions).ok
