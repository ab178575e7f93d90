"""One budget of steps, or of time, limits all reruns that analyze a failure."""

import asyncio
import random
from collections.abc import Sequence
from dataclasses import replace
from typing import Any
from unittest.mock import Mock
from weakref import ref

import pytest
from racing_scenarios import count

from benchmarks.long_runs import in_every_order, with_a_slow_reply
from effactor.interpreters import Simulation, SimulationFailure, explore, replay
from effactor_interpreters.simulation.choices import script
from effactor_interpreters.simulation.events.events import Firing, SimulatedEvent
from effactor_interpreters.simulation.exploration import trials, watching
from effactor_interpreters.simulation.exploration.explore import failure_with_racers
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_test
from effactor_interpreters.simulation.shrinking import budget
from effactor_interpreters.simulation.stepping.simulated_world import current_world

CUT_SHORT = "the analysis was cut short"


def lost_update(sim: Simulation) -> None:
    assert count(sim, 3) == 3


async def overtaken() -> None:
    ended: list[int] = []

    async def work(number: int) -> None:
        await asyncio.sleep(0)
        ended.append(number)

    await asyncio.gather(work(1), work(2))
    assert ended == [1, 2]


def failure_of(scenario: Any, **options: Any) -> SimulationFailure:
    failure = explore(scenario, **options).failure
    assert failure is not None
    return failure


def allow_steps(monkeypatch: pytest.MonkeyPatch, steps: int) -> None:
    monkeypatch.setattr(budget, "MOST_STEPS", steps)
    monkeypatch.setattr(budget, "FEWEST_STEPS", steps)


@pytest.mark.thorough
def test_a_small_test_has_a_full_report_and_its_budget_reads_no_clock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delattr(budget, "perf_counter")
    failure = failure_of(lost_update)
    assert failure._details.race
    assert CUT_SHORT not in failure.explain()


@pytest.mark.search
@pytest.mark.parametrize("scenario", [lost_update, overtaken])
def test_wherever_the_budget_ends_the_report_is_complete_or_says_that_it_is_not(
    scenario: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    complete = failure_of(scenario, strategy="random")
    for steps in range(0, 2000, 130):
        allow_steps(monkeypatch, steps)
        failure = failure_of(scenario, strategy="random")
        assert isinstance(replay(scenario, failure.token).error, AssertionError)
        if CUT_SHORT not in failure.explain(200):
            assert failure.token == complete.token
            assert failure._details.race == complete._details.race


def test_without_any_rerun_the_report_does_not_call_a_failure_weak(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    allow_steps(monkeypatch, 0)
    failure = failure_of(overtaken)
    assert failure._details.reruns == 0
    assert "weak:" not in failure.explain()
    assert "whether asyncio's own order fails too" in failure.explain()
    assert CUT_SHORT in failure.html()


@pytest.mark.thorough
def test_a_failure_is_weak_only_after_a_whole_search_in_the_order_of_asyncio(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def overtaken_after_sleeps() -> None:
        await asyncio.gather(*(asyncio.sleep(0.001) for _ in range(6)))
        await overtaken()

    assert failure_of(overtaken_after_sleeps)._details.runs_in_asyncio_order >= 200
    allow_steps(monkeypatch, 10_000)
    failure = failure_of(overtaken_after_sleeps)
    assert "weak:" not in failure.explain()
    assert "whether asyncio's own order fails too" in failure.explain()


@pytest.mark.parametrize("hours", [1, 5, 12])
def test_no_rerun_begins_after_the_time_limit(hours: int, monkeypatch: pytest.MonkeyPatch) -> None:
    hour = 3600
    runs: list[None] = []

    def scenario(sim: Simulation) -> None:
        runs.append(None)
        lost_update(sim)

    monkeypatch.setattr(budget, "perf_counter", lambda: hour * len(runs))
    failure = failure_of(scenario, time_limit=hour * hours)
    assert failure.is_cut_short
    assert len(runs) <= failure._details.schedule + 1 + hours  # the first schedule runs twice


@pytest.mark.thorough
def test_a_time_limit_replaces_the_budget_of_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    allow_steps(monkeypatch, 0)
    assert not failure_of(lost_update, time_limit=3600).is_cut_short


def test_a_stage_spends_only_its_share_and_leaves_the_rest() -> None:
    shared = budget.RerunBudget(10_000)
    with shared.share(0.5):
        with shared.share(0.5):
            shared.charge(3_000)
            assert shared.is_spent
        assert not shared.can_pay(3_000)
    assert shared.can_pay(6_000)


def test_a_stage_gets_only_its_share_of_the_time(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = Mock(return_value=0)
    monkeypatch.setattr(budget, "perf_counter", clock)
    shared = budget.RerunBudget(seconds=10)
    with shared.share(0.5):
        clock.return_value = 6
        assert shared.is_spent
    assert not shared.is_spent


@pytest.mark.thorough
@pytest.mark.parametrize("stage", ["find_racers", "statement_cause"])
def test_a_saved_token_has_a_report_if_the_budget_ends_in_a_stage(
    stage: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = replay(lost_update, failure_of(lost_update).token)
    allowed = trials.Trials(as_test("explore", lost_update), 0, 10_000).with_step_budget(run)
    monkeypatch.setattr(trials, stage, lambda *_: allowed.budget.check(budget.MOST_STEPS + 1))
    failure = failure_with_racers(run, allowed)
    assert CUT_SHORT in failure.explain()
    assert bool(failure._details.race) == (stage == "statement_cause")


@pytest.mark.search
def test_a_run_of_ten_thousand_steps_is_repeated_only_three_times() -> None:
    runs: list[None] = []

    def scenario(sim: Simulation) -> bool:
        runs.append(None)
        return in_every_order(sim, 10_000)

    assert failure_of(scenario).is_cut_short
    assert len(runs) == 1 + 3


@pytest.mark.thorough
def test_only_the_beginning_of_a_long_run_is_traced(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watching, "_LONGEST_FULL_TRACE", 250)
    allow_steps(monkeypatch, 0)
    failure = failure_of(lambda sim: in_every_order(sim, 300))
    assert failure._observe is not None
    assert not failure._observe(failure.token).observer.is_complete


def test_long_runs_are_freed_during_a_search(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trials, "_FEWEST_STEPS_TO_FREE", 1)
    monkeypatch.setattr(trials, "_MOST_UNCOLLECTED_OBJECTS", 1)
    worlds: list[ref[Any]] = []

    def scenario(sim: Simulation) -> None:
        worlds.append(ref(current_world.get()))
        count(sim, 3)

    with trials.without_gc():
        assert explore(scenario, 4, strategy="random").ok
        assert worlds[0]() is None


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(3))
def test_three_reruns_remove_the_random_choices_around_one_slow_reply(seed: int) -> None:
    chance = random.Random(seed)

    def choose(_position: int, options: Sequence[SimulatedEvent]) -> int:
        others = [each for each in options if each.kind != "reply"]
        on_time = [each for each in others if not (isinstance(each, Firing) and each.delay)]
        return options.index(chance.choice(on_time or others[:1] or options))

    scenario = as_test("explore", lambda sim: with_a_slow_reply(sim, 500))
    unlimited = trials.Trials(scenario, 0, 10_000).with_conditions(max_delay=0.3)
    with guarded():
        failing = unlimited.run_once(choose, 0)
    assert failing.error is not None
    assert len(failing.deviations) > 200
    limited = replace(unlimited, budget=budget.RerunBudget(3 * failing.steps))
    assert len(limited.shrink_failure(failing, 0).run.deviations) == 1


def test_a_rerun_takes_the_recorded_option_if_two_events_have_the_same_hash(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(script, "identity", lambda _: 7)
    deviation = script.Deviation(position=0, index=2, event=7, default=7, at=0)
    chooser = script.ScriptChooser(script.Script((deviation,)), "places")
    assert chooser(0, [Mock(), Mock(), Mock()]) == 2
