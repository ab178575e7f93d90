"""A step does not get dearer with the number of tasks, and the verdict says what is left out."""

import asyncio
import cProfile
import sys
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

import pytest

from effactor import Actor, free_sleep, recurs
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.simulation.events.timers import MAX_OFFERED

type Clients = Callable[[int], Coroutine[Any, Any, None]]


async def sleeping(clients: int) -> None:
    async def client() -> None:
        async with asyncio.timeout(30):
            await asyncio.sleep(0.01)

    await asyncio.gather(*(client() for _ in range(clients)))


async def ready(clients: int) -> None:
    await asyncio.gather(*(asyncio.sleep(0) for _ in range(clients)))


def calls_for_each_client(scenario: Clients, clients: int) -> float:
    profile = cProfile.Profile()
    with profile:
        run = simulate(partial(scenario, clients), max_delay=1)
    assert run.ok
    return sum(entry.callcount for entry in profile.getstats()) / clients


@pytest.mark.search
@pytest.mark.parametrize("scenario", [sleeping, ready])
def test_a_task_among_240_takes_hardly_more_calls_than_among_60(
    scenario: Clients,
) -> None:
    assert simulate(partial(scenario, 1)).ok  # the first run imports modules
    assert calls_for_each_client(scenario, 240) < 1.5 * calls_for_each_client(scenario, 60)


def lines_run(action: Callable[[], object]) -> int:
    lines = 0

    def trace(*_: object) -> Any:
        nonlocal lines
        lines += 1
        return trace

    outer = sys.gettrace()
    sys.settrace(trace)
    try:
        action()
    finally:
        sys.settrace(outer)
    return lines


class Ticker(Actor[str]):
    def __init__(self, seconds: int) -> None:
        self.seconds = seconds

    def on_started(self) -> None:
        self.context.every(self.seconds, "tick")

    def on_receive(self, message: str) -> None:
        pass


def cost_of_sleeps_in_a_retry(sim: Simulation, _tickers: int) -> float:
    def lines_of(sleeps: int) -> int:
        attempts = free_sleep(0.1).repeat(recurs(sleeps)).timeout(30).retry(recurs(1))
        return lines_run(partial(sim.run, attempts))

    lines_of(1)  # the first step looks at each new timer
    return lines_of(25) - lines_of(5)


def cost_of_settling_a_ticker(sim: Simulation, tickers: int) -> float:
    return lines_run(sim.settle) / tickers


@pytest.mark.thorough
@pytest.mark.parametrize("measure", [cost_of_sleeps_in_a_retry, cost_of_settling_a_ticker])
def test_a_step_does_not_look_at_distant_timers(
    measure: Callable[[Simulation, int], float],
) -> None:
    def cost_beside(tickers: int) -> float:
        costs: list[float] = []

        def scenario(sim: Simulation) -> None:
            for number in range(tickers):
                sim.spawn(partial(Ticker, 1000 + 2 * number))
            costs.append(measure(sim, tickers))

        assert explore(scenario, 1, strategy="deviations").ok  # in the default order
        return costs[0]

    cost_beside(1)  # the first run fills caches
    assert cost_beside(100) < 1.05 * cost_beside(MAX_OFFERED + 2)


@pytest.mark.parametrize("scenario", [sleeping, ready])
def test_the_verdict_says_when_not_all_tasks_were_among_the_options(
    scenario: Clients,
) -> None:
    assert explore(partial(scenario, MAX_OFFERED // 2), 1).left_out == ()
    verdict = explore(partial(scenario, MAX_OFFERED + 1), 1)
    assert "not tried: orders in which a task or timer overtakes 32 others" in str(verdict)


def test_the_verdict_says_when_not_all_timers_were_among_the_options() -> None:
    async def test() -> None:
        sleeps: list[asyncio.Task[None]] = []
        for _ in range(MAX_OFFERED + 1):
            sleeps.append(asyncio.create_task(asyncio.sleep(1)))
            await asyncio.sleep(0)
        await asyncio.wait(sleeps)

    assert "overtakes 32 others" in str(explore(test, 1))
