"""A step does not get dearer with the number of tasks, and the verdict says what is left out."""

from __future__ import annotations

import asyncio
import cProfile
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from effactor.interpreters import explore, simulate
from effactor_interpreters.simulation.events.timers import MAX_OFFERED

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    Clients = Callable[[int], Coroutine[Any, Any, None]]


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
