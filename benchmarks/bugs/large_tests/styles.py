"""Write a planted test as programs, tasks, threads or durable runs.

In each style, the workflow with the index 7 has `order_7` in its name, so that a report shows it.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Final

from benchmarks.bugs.large_tests.planted import (
    SERVICES,
    Operation,
    PlantedTest,
    Request,
    Steps,
    Values,
    apply,
)
from effactor import Actor, ActorRef, Do, free_ask, program
from effactor.durable import Durable
from effactor.errors import AskFailed
from effactor.interpreters import Simulation

type Scenario = Callable[..., Any]


class Service(Actor[Operation]):
    def __init__(self) -> None:
        self.values: Values = {}

    def on_receive(self, message: Operation) -> str:
        return apply(self.values, message)


def _resume(steps: Steps, reply: str) -> Request | None:
    try:
        return steps.send(reply)
    except StopIteration:
        return None


def names_of(test: PlantedTest) -> dict[int, str]:
    return {index: f"order_{index}" for index in range(len(test.workflows))}


def _check(test: PlantedTest, stores: Iterable[Values]) -> None:
    merged = {key: value for store in stores for key, value in store.items()}
    assert not test.race.has_happened(merged), test.race.name


def check_actors(test: PlantedTest, sim: Simulation) -> None:
    _check(test, [sim.actor(ActorRef.at(f"/{name}")).values for name in SERVICES])


def _asking(steps: Steps) -> Do[None, AskFailed]:
    request: Request | None = next(steps)
    while request is not None:
        reply = yield from free_ask(ActorRef.at(f"/{request.service}"), request.operation)
        request = _resume(steps, reply)


async def _as_tasks(test: PlantedTest, send: Callable[[Request], Awaitable[str]]) -> None:
    async def order(steps: Steps) -> None:
        request: Request | None = next(steps)
        while request is not None:
            request = _resume(steps, await send(request))

    async with asyncio.TaskGroup() as group:
        for index, name in names_of(test).items():
            group.create_task(order(test.steps(index)), name=name)


def programs(test: PlantedTest) -> Scenario:
    """Programs ask actors."""

    @program
    def order(index: int) -> Do[None, AskFailed]:
        yield from _asking(test.steps(index))

    def scenario(sim: Simulation) -> None:
        for name in SERVICES:
            sim.spawn(Service, name)
        sim.run_all([order(index).named(name) for index, name in names_of(test).items()])
        check_actors(test, sim)

    return scenario


def tasks(test: PlantedTest) -> Scenario:
    """Tasks ask actors."""

    async def scenario(sim: Simulation) -> None:
        refs = {name: await sim.system.spawn(Service, name) for name in SERVICES}
        await _as_tasks(test, lambda request: refs[request.service].ask(request.operation))
        check_actors(test, sim)

    return scenario


def sleeping_tasks(test: PlantedTest) -> Scenario:
    """Tasks use a fake database, whose calls take 5 ms. Only one at a time may use `payments`."""

    async def scenario() -> None:
        stores: dict[str, Values] = {name: {} for name in SERVICES}
        lock = asyncio.Lock()

        async def send(request: Request) -> str:
            if request.service == "payments":
                async with lock:
                    await asyncio.sleep(0.001)
            else:
                await asyncio.sleep(0.005)
            return apply(stores[request.service], request.operation)

        await _as_tasks(test, send)
        _check(test, stores.values())

    return scenario


def threads(test: PlantedTest) -> Scenario:
    """Threads use a fake database, whose calls block for 1 ms."""

    def order(steps: Steps, stores: dict[str, Values]) -> None:
        request: Request | None = next(steps)
        while request is not None:
            time.sleep(0.001)
            request = _resume(steps, apply(stores[request.service], request.operation))

    async def scenario() -> None:
        stores: dict[str, Values] = {name: {} for name in SERVICES}
        async with asyncio.TaskGroup() as group:
            for index, name in names_of(test).items():
                group.create_task(asyncio.to_thread(order, test.steps(index), stores), name=name)
        _check(test, stores.values())

    return scenario


def durable_runs(test: PlantedTest) -> Scenario:
    """Durable runs on SQLite ask actors."""

    @program
    def order(index: int) -> Do[None, AskFailed]:
        yield from _asking(test.steps(index))

    async def scenario(sim: Simulation) -> None:
        for name in SERVICES:
            await sim.system.spawn(Service, name)
        async with Durable(sim.system, "shop.db", [order]) as durable:
            runs = [durable.run(order(index), id=name) for index, name in names_of(test).items()]
            await asyncio.gather(*runs)
        check_actors(test, sim)

    return scenario


STYLES: Final[dict[str, Callable[[PlantedTest], Scenario]]] = {
    "programs": programs,
    "tasks": tasks,
    "sleeping tasks": sleeping_tasks,
    "threads": threads,
    "durable runs": durable_runs,
}
