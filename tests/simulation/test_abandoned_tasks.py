"""What a task does after its run has ended is no error of the process."""

import asyncio
import gc
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import pytest

from effactor import Actor, ActorSystem, free_call, stream_agents
from effactor.durable import Durable
from effactor.errors import Livelock
from effactor.interpreters import Simulation, explore, simulate


def test_an_error_in_the_cleanup_of_an_abandoned_task_is_not_printed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    unraisable: list[object] = []
    monkeypatch.setattr(sys, "unraisablehook", unraisable.append)

    async def handle_request() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            try:
                await asyncio.sleep(0)
            finally:
                raise RuntimeError("the cleanup runs outside of its task")

    async def serve() -> None:
        await handle_request()

    async def never_ends() -> None:
        request = asyncio.create_task(serve())
        while not request.done():  # noqa: ASYNC110 - the run must reach its limit of steps
            await asyncio.sleep(1)

    run = simulate(never_ends, max_steps=20)
    assert isinstance(run.error, Livelock)
    assert unraisable == []


@asynccontextmanager
async def connection(log: list[str]) -> AsyncGenerator[None]:
    try:
        yield
    finally:
        await disconnect(log)


async def disconnect(log: list[str]) -> None:
    try:
        await asyncio.Event().wait()
    finally:
        try:
            await asyncio.Event().wait()
        finally:
            log.append("inner")


@asynccontextmanager
async def task_group(log: list[str]) -> AsyncGenerator[None]:
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.Event().wait())
        async with connection(log):
            yield


@asynccontextmanager
async def app(log: list[str]) -> AsyncGenerator[None]:
    shop = stream_agents.App("shop")

    @shop.agent(shop.topic("orders", value_type=int))
    async def count(stream: Any) -> None:
        async for _ in stream:
            pass

    async with shop.test_context(), connection(log):
        yield


@asynccontextmanager
async def system(log: list[str]) -> AsyncGenerator[None]:
    async with ActorSystem("inner"), connection(log):
        yield


@asynccontextmanager
async def durable(log: list[str]) -> AsyncGenerator[None]:
    async with (
        ActorSystem("inner", store="shop.db") as inner,
        Durable(inner, "runs.db", []),
        connection(log),
    ):
        yield


def deadlock(_sim: Simulation) -> None:
    """Nothing else happens, so the test waits for ever."""


def escape(_sim: Simulation) -> None:
    asyncio.get_running_loop().call_later(1, asyncio.get_running_loop().stop)


def violation(sim: Simulation) -> None:
    late: list[None] = []
    sim.always(lambda: not late)
    asyncio.get_running_loop().call_later(1, late.append, None)


def livelock(_sim: Simulation) -> None:
    asyncio.get_running_loop().call_later(1, livelock, _sim)


def abort(sim: Simulation) -> None:
    """Let the choice of the next event raise, as a strategy does when it gives a run up."""

    def choose(*_args: object, **_options: object) -> None:
        raise RuntimeError("aborted")

    loop = asyncio.get_running_loop()
    loop.call_later(1, setattr, sim._world.options, "choose", choose)
    loop.call_later(2, list)


@pytest.mark.parametrize("place", ["test", "handler", "generator"])
@pytest.mark.parametrize(
    ("block", "failure"),
    [
        (app, violation),
        (connection, deadlock),
        (task_group, livelock),
        (system, escape),
        (durable, deadlock),
        (durable, violation),
        (app, abort),
    ],
)
def test_a_failed_run_leaves_no_coroutine_to_the_collector(
    monkeypatch: pytest.MonkeyPatch, block: Any, failure: Callable[[Simulation], None], place: str
) -> None:
    unraisable: list[object] = []
    monkeypatch.setattr(sys, "unraisablehook", lambda each: unraisable.append(each.exc_value))
    log: list[str] = []

    async def work() -> None:
        try:
            async with block(log):
                await asyncio.Event().wait()
        finally:
            log.append("outer")

    async def items() -> AsyncGenerator[None]:
        yield await work()

    class Worker(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await work()

    async def scenario(sim: Simulation) -> None:
        failure(sim)
        if place == "handler":
            worker = await sim.system.spawn(Worker)
            await worker.ask("work")
        elif place == "generator":
            await anext(items(), None)
        else:
            await work()

    assert simulate(scenario, max_steps=100).error is not None
    assert log == ["inner", "outer"]
    gc.collect()
    assert unraisable == []


@dataclass
class Plan:
    shown: Awaitable[None] | None = None
    hidden: list[Awaitable[None]] = field(default_factory=list["Awaitable[None]"], repr=False)


async def waits_with_a_list() -> None:
    steps = [asyncio.sleep(5), asyncio.sleep(5)]
    for step in steps:
        await step


async def waits_with_a_field() -> None:
    plan = Plan()
    plan.shown = asyncio.sleep(5)
    await asyncio.sleep(5)
    await plan.shown


async def waits_with_a_hidden_field() -> None:
    plan = Plan(hidden=[asyncio.sleep(5), asyncio.sleep(5)])
    for step in plan.hidden:
        await step


async def waits_with_a_program() -> None:
    program = free_call(partial(asyncio.wait_for, asyncio.sleep(5), None))
    await asyncio.sleep(5)
    del program


@pytest.mark.parametrize(
    "work", [waits_with_a_hidden_field, waits_with_a_list, waits_with_a_field, waits_with_a_program]
)
def test_the_report_of_a_failure_keeps_no_coroutine_that_a_task_had_yet_to_await(
    monkeypatch: pytest.MonkeyPatch, work: Any
) -> None:
    """Otherwise Python warns when the report is collected, which can be in a later test."""
    unraisable: list[str] = []
    monkeypatch.setattr(sys, "unraisablehook", lambda each: unraisable.append(str(each.exc_value)))

    async def scenario(sim: Simulation) -> None:
        violation(sim)
        await asyncio.gather(work(), work())

    failure = explore(scenario, 1).failure
    assert failure is not None
    failure.explain()
    del failure
    gc.collect()
    assert unraisable == []
