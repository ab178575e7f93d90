"""What blocking actors and plain threads do in production, the simulator tries."""

import logging
from collections.abc import Iterator
from typing import Final

import pytest
from effort import seeds
from simulation.interchange.blocking_families import FAMILIES, MORE_THAN_A_POOL, scenario_of
from simulation.interchange.blocking_oracle import (
    assert_live_run_is_simulated,
    goal_of,
    live_history,
)
from simulation.interchange.blocking_steps import (
    HANGS,
    AskChild,
    AskThreadsafe,
    Become,
    BlockingScenario,
    BlockOn,
    Role,
    SetTimer,
    TellItself,
    WatchActor,
)
from simulation.interchange.families import check_with_shrinking
from simulation.interchange.oracle import assert_reached, in_the_same_logs
from simulation.interchange.steps import Ask, Raise, Step, Stop, Tell, Work
from thread_runs import PATHS, force_runs

pytestmark = pytest.mark.search


@pytest.fixture(autouse=True)
def _no_log() -> Iterator[None]:
    """Thousands of handlers fail by design."""
    logging.disable(logging.CRITICAL)
    yield
    logging.disable(logging.NOTSET)


@pytest.mark.parametrize("count", [10, pytest.param(50, marks=pytest.mark.campaign)])
@pytest.mark.parametrize("family", FAMILIES)
def test_the_logs_of_each_live_run_are_those_of_a_simulated_order(family: str, count: int) -> None:
    for seed in seeds(count, gate=2):
        check_with_shrinking(assert_live_run_is_simulated, scenario_of(family, f"{count} {seed}"))


@pytest.mark.parametrize("count", [3, pytest.param(30, marks=pytest.mark.campaign)])
@pytest.mark.parametrize("family", FAMILIES)
def test_so_are_they_if_each_message_begins_a_run_of_its_thread(
    family: str, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    force_runs(monkeypatch)
    for seed in seeds(count, gate=2):
        scenario = scenario_of(family, f"runs {count} {seed}")
        check_with_shrinking(assert_live_run_is_simulated, scenario)


_MOST_SCENARIOS: Final = 300


def test_the_generator_reaches_each_path_of_a_run(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = force_runs(monkeypatch)
    for seed in range(_MOST_SCENARIOS):
        check_with_shrinking(assert_live_run_is_simulated, scenario_of("runs", f"paths {seed}"))
        if all(seen[path] for path in PATHS):
            return
    pytest.fail(f"some paths were not reached: { {path: seen[path] for path in PATHS} }")


def asks(to: str, *steps: Step) -> Step:
    return BlockOn(Ask(to, Work(steps)))


def asks_threadsafe(to: str, *steps: Step) -> Step:
    return AskThreadsafe(to, Work(steps))


def test_a_chain_may_have_more_blocking_actors_than_a_pool_has_threads() -> None:
    scenario = BlockingScenario(((asks("chain"),),), links=MORE_THAN_A_POOL)
    history = assert_live_run_is_simulated(scenario)
    assert "0.0: 0.0" in history


_SMALL: Final = Role(dispatcher="small")


def test_actors_that_starve_a_small_dispatcher_hang_in_both_worlds() -> None:
    scenario = BlockingScenario(((asks("a", asks_threadsafe("b")),),), a=_SMALL, b=_SMALL)
    assert assert_live_run_is_simulated(scenario)[-1] == HANGS


DIRECTED: Final = {
    "a cycle through block_on": (
        BlockingScenario(((asks("a", asks("b", asks("a"))),),)),
        "0.0.0.0: Deadlock",
    ),
    "a cycle through futures": (
        BlockingScenario(((asks("a", asks_threadsafe("b", asks_threadsafe("a"))),),)),
        ": Deadlock",
    ),
    "a cycle through an async actor": (
        BlockingScenario(((asks("a", asks_threadsafe("b", asks("a"))),),), b=Role(None)),
        ": Deadlock",
    ),
    "a restart keeps the thread, and undoes become": (
        BlockingScenario(((asks("a", Become()), asks("a", Raise()), asks("a")),)),
        "/a: handles 0.2 in its own thread",
    ),
    "the workers of a pool block at the same time": (
        BlockingScenario(((asks("a", asks_threadsafe("a")),),), a=Role(workers=2)),
        "0.0.0: 0.0.0",
    ),
    "a worker's tell to itself": (
        BlockingScenario(((asks("a", TellItself()),),), a=Role(workers=2)),
        "handles 0.0.0 in its own thread",
    ),
    "the same with shared threads": (
        BlockingScenario(((asks("a", TellItself()),),), a=Role("small", workers=2)),
        "handles 0.0.0 in a shared thread",
    ),
    "a worker watches": (
        BlockingScenario(((asks("a", WatchActor("b")), BlockOn(Stop("b"))),), a=Role(workers=2)),
        "sees the end of /b in its own thread",
    ),
    "a hook asks during the shutdown": (
        BlockingScenario((), b=Role(on_stopped=(asks_threadsafe("a"),))),
        "/a: handles /b-1.0 in its own thread",
    ),
    "a hook watches, and a handler sets a timer": (
        BlockingScenario(
            ((asks("b", SetTimer()), BlockOn(Stop("a"))),), b=Role(on_started=(WatchActor("a"),))
        ),
        "/b: sees the end of /a in its own thread",
    ),
    "a stop cancels a handler that waits for a future": (
        BlockingScenario(((asks("a", asks_threadsafe("b", Stop("a", "now"))),),)),
        "0.0: ActorStopped",
    ),
    "a child stops the parent that waits for it": (
        BlockingScenario(((asks("a", AskChild(Work((Stop("a", "now"),)))),),)),
        "0.0.0: cancelled",
    ),
}
"""Each scenario comes with the end of an entry that all its runs have."""


@pytest.mark.parametrize("name", DIRECTED)
def test_so_are_those_of_a_directed_scenario(name: str) -> None:
    scenario, expected = DIRECTED[name]
    history = assert_live_run_is_simulated(scenario)
    assert any(entry.endswith(expected) for entry in history), history


_TWO_MESSAGES: Final = BlockingScenario(((Tell("a"), asks("a")),))


def test_a_log_in_which_a_message_overtakes_another_is_refused() -> None:
    history = live_history(_TWO_MESSAGES)
    first = history.index("/a: handles 0.0 in its own thread")
    second = history.index("/a: handles 0.1 in its own thread")
    history.insert(first, history.pop(second))
    with pytest.raises(AssertionError, match="but not any order of the simulator"):
        assert_reached(goal_of(_TWO_MESSAGES, history))


def test_a_hang_that_the_simulator_does_not_report_is_refused() -> None:
    scenario = BlockingScenario(((asks("a"),),))
    history = live_history(scenario)
    before_the_reply = history[: history.index("0.0: 0.0")]
    with pytest.raises(AssertionError, match="but not any order of the simulator"):
        assert_reached(goal_of(scenario, [*before_the_reply, HANGS]))


def test_only_the_order_within_each_log_counts() -> None:
    wanted = ["a: 1", "a: 2", "b: 1"]
    assert in_the_same_logs(["b: 1", "a: 1", "a: 2"], wanted) == 3
    assert in_the_same_logs(["b: 1", "a: 2", "a: 1"], wanted) == 1
    assert in_the_same_logs(["b: 1", "b: 1"], wanted) == 1
