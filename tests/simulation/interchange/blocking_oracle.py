"""Run a scenario with real threads, and look for its logs among all orders of the simulator.

Only the clock can tell that real threads hang. But no verdict depends on the speed of the machine:
a run that has not ended soon is accepted if the simulator reports a deadlock after the same logs.
Otherwise it gets all the time that a test may take.
"""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from functools import partial
from random import Random
from typing import Final

import pytest
from simulation.interchange.blocking_steps import HANGS, WRONG_THREAD, BlockingScenario
from simulation.interchange.oracle import Goal, assert_reached, in_the_same_logs, search_for
from waiting import TIMEOUT

from effactor import Deadlock
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.scenario.simulation import Simulation

_PAUSES: Final = (0, 0, 0.0001, 0.001)
"""Seconds before a live step. Without them, the threads would nearly always take the same order."""

_SOON: Final = 0.5
"""Seconds after which we ask the simulator whether a live run hangs."""

_RUNS_FOR_A_SUSPICION: Final = 500


def _simulate(scenario: BlockingScenario, history: list[str], sim: Simulation) -> None:
    stage = scenario.make_stage(history, lambda: 0)
    try:
        sim._run_coroutine(asyncio.to_thread(scenario.play, stage))
    except Deadlock:
        stage.end_as_hanging()
    finally:
        stage.has_ended = True  # the simulator now unwinds the threads


def goal_of(scenario: BlockingScenario, wanted: list[str]) -> Goal:
    """Return the search for these logs, under the default conditions of `explore`."""
    return Goal(partial(_simulate, scenario), wanted, in_the_same_logs, Conditions())


def _start_daemon(function: Callable[[], object]) -> Future[object]:
    """Call *function* in a thread that cannot keep pytest from exiting."""
    future = Future[object]()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def _is_known_to_hang(scenario: BlockingScenario, history: list[str]) -> bool:
    goal = goal_of(scenario, [*history, HANGS])
    return goal.is_reached_by(search_for(goal, _RUNS_FOR_A_SUSPICION).nearest)


def live_history(scenario: BlockingScenario) -> list[str]:
    """Run a scenario with real threads. Its last entry is `END` or `HANGS`."""
    history: list[str] = []
    stage = scenario.make_stage(history, partial(Random(repr(scenario)).choice, _PAUSES))
    playing = _start_daemon(partial(scenario.play, stage))
    so_far: list[str] = []
    for _ in range(round(TIMEOUT / _SOON)):
        if wait([playing], _SOON).done:
            break
        if history != so_far:
            so_far = history.copy()
            if _is_known_to_hang(scenario, so_far):
                break
    if playing.done():
        playing.result()
        return history
    # Cancel the handlers, so that their threads and the clients end.
    system = stage.system
    _start_daemon(lambda: system.block_on(system.shutdown("now"))).result(TIMEOUT)
    playing.result(TIMEOUT)
    return [*so_far, HANGS]


def assert_live_run_is_simulated(scenario: BlockingScenario) -> list[str]:
    """Fail unless a live run has the logs of some simulated order; return its history."""
    history = live_history(scenario)
    assert not any(entry.endswith(WRONG_THREAD) for entry in history), history
    if history[-1] == HANGS and not scenario.may_starve:
        pytest.fail(f"{scenario} hangs after {history}")  # too slow to shrink
    assert_reached(goal_of(scenario, history))
    return history
