"""The generated scenarios reach each shortcut of a live run, and the simulator has their orders."""

import asyncio
from collections import Counter
from typing import Any

import pytest
from simulation.interchange.families import check_with_shrinking, scenario_of
from simulation.interchange.test_generated import CONDITIONS, assert_live_histories_are_simulated

from effactor_interpreters.runtime.handling import task_calls
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.state.system import System

pytestmark = pytest.mark.search

PATHS = {
    "all ready fibers are served",
    "the time slice ends the serving",
    "a timeout needs no timer",
    "a timeout gets its timer late",
    "an eager task ends at once",
    "an eager task waits",
    "the time slice refuses an eager task",
    "the run queue refuses an eager task",
}


@pytest.fixture
def paths(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Count how often production takes each path."""
    counts = Counter[str]()
    serve = ProgramRun._serve
    set_timers = ProgramRun._set_timers
    start_now = task_calls._start_now
    has_room = task_calls._has_room_for_task

    def counted_serve(run: ProgramRun) -> None:
        serve(run)
        counts[
            "the time slice ends the serving" if run._ready else "all ready fibers are served"
        ] += 1

    def counted_set_timers(run: ProgramRun) -> None:
        for timeout in run._timeouts:
            is_needed = timeout.is_before_deadline
            counts[
                "a timeout gets its timer late" if is_needed else "a timeout needs no timer"
            ] += 1
        set_timers(run)

    def counted_start(*arguments: Any) -> asyncio.Task[Any]:
        task = start_now(*arguments)
        counts["an eager task ends at once" if task.done() else "an eager task waits"] += 1
        return task

    def counted_has_room(system: System) -> bool:
        is_allowed = has_room(system)
        if not is_allowed and not system.world.is_simulated:
            counts[
                f"the {'run queue' if system.ready else 'time slice'} refuses an eager task"
            ] += 1
        return is_allowed

    monkeypatch.setattr(ProgramRun, "_serve", counted_serve)
    monkeypatch.setattr(ProgramRun, "_set_timers", counted_set_timers)
    monkeypatch.setattr(task_calls, "_start_now", counted_start)
    monkeypatch.setattr(task_calls, "_has_room_for_task", counted_has_room)
    return counts


@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_the_compared_scenarios_take_each_path(order: str, paths: Counter[str]) -> None:
    for seed in range(14):
        check_with_shrinking(
            lambda scenario: assert_live_histories_are_simulated(CONDITIONS[order], scenario),
            scenario_of("shortcuts of runs", f"{order} {seed}"),
        )
    assert {path for path, count in paths.items() if count >= 3} == PATHS, paths
