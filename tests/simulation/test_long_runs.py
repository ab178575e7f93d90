"""A run whose time passes gets more steps, but only during its first minute."""

import asyncio
from functools import partial
from typing import Any

import pytest

from effactor import Actor, ActorRef
from effactor.errors import Livelock
from effactor.interpreters import Simulation, simulate


async def beats(interval: float) -> None:
    while True:  # noqa: ASYNC110
        await asyncio.sleep(interval)


def beside_heartbeats(sleeps: list[float], interval: float = 0.1) -> Any:
    async def scenario() -> None:
        heart = asyncio.create_task(beats(interval))
        for seconds in sleeps:
            await asyncio.sleep(seconds)
        heart.cancel()

    return simulate(scenario, max_steps=100)


@pytest.mark.parametrize("sleeps", [[30], [1] * 30])
def test_a_test_that_sleeps_beside_heartbeats_is_no_livelock(sleeps: list[float]) -> None:
    run = beside_heartbeats(sleeps)
    assert run.ok, run.error
    assert run.steps > 200


@pytest.mark.thorough
@pytest.mark.parametrize("max_steps", [600, 601, 602])
def test_a_heartbeat_that_waits_for_its_reply_at_the_limit_is_no_deadlock(max_steps: int) -> None:
    class Follower(Actor[str]):
        def on_receive(self, message: str) -> None:
            pass

    class Leader(Actor[str]):
        def __init__(self, follower: ActorRef[str]) -> None:
            self.follower = follower

        def on_started(self) -> None:
            self.context.every(0.1, "beat")

        async def on_receive(self, message: str) -> None:
            await self.follower.ask(message, timeout=None)

    def scenario(sim: Simulation) -> None:
        sim.spawn(partial(Leader, sim.spawn(Follower)))
        sim.advance(25)

    run = simulate(scenario, max_steps=max_steps)
    assert run.ok, run.error


@pytest.mark.parametrize("sleeps", [[1e9], [1] * 10_000])
def test_a_test_that_does_not_end_fails_although_its_time_passes(sleeps: list[float]) -> None:
    assert isinstance(beside_heartbeats(sleeps).error, Livelock)


def test_a_run_whose_time_hardly_passes_gets_no_further_steps() -> None:
    run = beside_heartbeats([30], interval=0.001)
    assert isinstance(run.error, Livelock)
    assert run.steps == 200


def test_time_that_has_passed_before_a_busy_loop_gives_no_further_steps() -> None:
    async def scenario() -> None:
        await asyncio.sleep(2)
        while True:
            await asyncio.create_task(asyncio.sleep(0))

    run = simulate(scenario, max_steps=100)
    assert isinstance(run.error, Livelock)
    assert run.steps == 200
