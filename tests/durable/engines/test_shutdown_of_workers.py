"""Leaving `Durable`, and the shutdown of its system: steps in flight finish, and none starts."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import pytest
from lives import DAY, Book, Note, as_main, events_of, life, process, simulated

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_ask,
    free_call,
    free_sleep,
    program,
    race,
    virtual,
    zip_,
)
from effactor.durable import Durable
from effactor.errors import RunStuck, RunSuspended


class Steps:
    def __init__(self) -> None:
        self.started: list[str] = []

    async def take(self, name: str, seconds: float) -> str:
        self.started.append(name)
        await asyncio.sleep(seconds)
        return name

    def two(self, seconds: float) -> Program[str]:
        return free_call(self.take, "first", seconds).then(free_call(self.take, "second", 0))


async def seconds_to_end(
    body: Program[Any, Any], end: Callable[[ActorSystem], Awaitable[object]] | None = None
) -> float:
    """Start the run, and after one second shut down by *end*, or else only leave."""
    main = as_main(body)
    async with ActorSystem() as system:
        async with Durable(system, "shop.db", [main], actors=[Book]) as durable:
            running = asyncio.ensure_future(durable.run(main(), id="r"))
            await asyncio.sleep(1)
            began = time.time()
            if end is not None:
                await end(system)
        with pytest.raises(RunSuspended):
            await running
        return round(time.time() - began, 1)


ENDS = pytest.mark.parametrize("end", [None, ActorSystem.shutdown], ids=["leaving", "shutdown"])


@pytest.mark.search
@ENDS
@simulated
async def test_a_step_in_flight_is_finished_and_stored_and_no_other_starts(
    end: Any,
) -> None:
    steps = Steps()
    assert await seconds_to_end(steps.two(4), end) == 3
    assert steps.started == ["first"]
    await life(steps.two(4))
    assert steps.started == ["first", "second"]


@pytest.mark.search
@ENDS
@simulated
async def test_a_step_is_cancelled_after_five_seconds(end: Any) -> None:
    steps = Steps()
    assert await seconds_to_end(steps.two(60), end) == 5
    await life(steps.two(60))
    assert steps.started == ["first", "first", "second"]


@pytest.mark.search
@ENDS
@simulated
async def test_a_run_that_only_waits_delays_nothing(end: Any) -> None:
    assert await seconds_to_end(free_sleep(DAY), end) == 0


@pytest.mark.search
@ENDS
@simulated
async def test_a_step_in_flight_can_still_reach_actors(end: Any) -> None:
    async def ask_late() -> int:
        await asyncio.sleep(2)
        return await systems[0].ask(virtual(Book, "b"), Note("a"))

    async def ending(system: ActorSystem) -> None:
        systems.append(system)
        if end is not None:
            await end(system)

    systems: list[ActorSystem] = []
    body = free_call(ask_late).then(free_ask(virtual(Book, "b"), Note("b")))
    await seconds_to_end(body, ending)
    assert await life(body) == 2


@simulated
async def test_no_timer_fires_meanwhile() -> None:
    steps = Steps()
    body = free_call(steps.take, "first", 4).timeout(2).then(free_sleep(1))
    await seconds_to_end(body)
    assert await life(body) is None


async def now_after_a_second(system: ActorSystem) -> None:
    draining = asyncio.ensure_future(system.shutdown())
    await asyncio.sleep(1)
    await system.shutdown("now")
    await draining


@pytest.mark.parametrize(
    ("end", "seconds"),
    [
        (partial(ActorSystem.shutdown, mode="now"), 0),
        (partial(ActorSystem.shutdown, timeout=4), 2),
        (now_after_a_second, 1),
    ],
)
@simulated
async def test_an_urgent_shutdown_shortens_the_wait(end: Any, seconds: float) -> None:
    assert await seconds_to_end(Steps().two(60), end) == seconds


async def slow_to_cancel() -> None:
    try:
        await asyncio.sleep(DAY)
    finally:
        await asyncio.sleep(3)


@simulated
async def test_a_step_that_waits_for_a_cancelled_one_does_not_start_meanwhile() -> None:
    steps = Steps()
    await seconds_to_end(race(free_call(slow_to_cancel), free_sleep(0.5)).then(steps.two(0)))
    assert steps.started == []


@simulated
async def test_the_last_outcome_is_stored_while_the_run_waits_for_its_losers() -> None:
    body = race(free_call(slow_to_cancel), free_call(Steps().take, "winner", 1))
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(2)
        assert [event.kind for event in await events_of(durable)] == ["start", "step"]
    assert await life(body) == "winner"


@pytest.mark.search
@ENDS
@simulated
async def test_a_step_that_runs_another_run_is_repeated_and_does_not_fail(end: Any) -> None:
    opened: list[Durable] = []

    @program
    def child() -> Do[str]:
        yield from free_sleep(60)
        return "delivered"

    async def run_child() -> str:
        await asyncio.sleep(2)  # until the grace period
        return await opened[-1].run(child(), id="child")

    steps = Steps()
    main = as_main(zip_(free_call(run_child), free_call(steps.take, "sibling", 4)))
    async with ActorSystem() as system, Durable(system, "shop.db", [main, child]) as durable:
        opened.append(durable)
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        if end is not None:
            await end(system)
    async with process(main, child) as durable:
        opened.append(durable)
        assert await durable.result("r") == ("delivered", "sibling")
    assert steps.started == ["sibling"]


@simulated
async def test_a_step_that_meets_the_suspension_of_another_durable_is_stuck() -> None:
    def suspended() -> None:
        raise RunSuspended("other")

    with pytest.raises(RunStuck, match="has got no outcome: RunSuspended"):
        await life(free_call(suspended))
