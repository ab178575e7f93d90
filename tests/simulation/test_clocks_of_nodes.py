"""All that an actor owns reads the actor's clock."""

import asyncio
import threading
import time
from typing import Any

import pytest
from simulation.nodes import Node, inside

from effactor import Actor
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate


def ahead() -> int:
    """Return by how many seconds the time of day has been set forward."""
    return round(time.time() - time.monotonic()) - 946_684_800


def test_tasks_threads_callbacks_and_protocols_read_the_clock_of_their_node() -> None:
    seen: dict[str, int] = {}

    def read(place: str) -> None:
        seen[place] = ahead()

    class Server(asyncio.Protocol):
        def data_received(self, data: bytes) -> None:
            read(data.decode())

    async def start_all() -> None:
        loop = asyncio.get_running_loop()
        loop.call_later(0.1, read, "timer")
        threading.Thread(target=read, args=("thread",)).start()
        await asyncio.create_task(asyncio.to_thread(read, "job of a task"))
        await loop.create_server(Server, "127.0.0.1", 80)

    async def scenario(sim: Simulation) -> None:
        node = await sim.system.spawn(Node)
        sim.skew(node, 60)
        await inside(node, start_all)
        _, writer = await asyncio.open_connection("127.0.0.1", 80)
        writer.write(b"protocol")
        await asyncio.sleep(1)
        read("test")
        writer.close()

    assert simulate(scenario).ok
    assert seen == {"timer": 60, "thread": 60, "job of a task": 60, "protocol": 60, "test": 0}


def test_the_constructor_of_a_restarted_node_reads_its_clock() -> None:
    class Reader(Actor[Any]):
        def __init__(self) -> None:
            self.ahead = ahead()

    def scenario(sim: Simulation) -> object:
        node = sim.spawn(Reader)
        sim.skew(node, 60)
        sim.restart(node)
        sim.settle()
        return sim.actor(node).ahead

    assert simulate(scenario).value == 60


async def in_thread(seconds: float) -> None:
    await asyncio.to_thread(time.sleep, seconds)


async def blocks(seconds: float) -> None:
    time.sleep(seconds)  # noqa: ASYNC251


@pytest.mark.parametrize("sleep", [asyncio.sleep, in_thread, blocks])
@pytest.mark.parametrize(("drift", "seconds"), [(0.5, 15), (-0.5, 5)])
def test_a_sleep_of_a_task_follows_the_drift(sleep: Any, drift: float, seconds: int) -> None:
    async def sleeps() -> None:
        await sleep(10)
        # A timer that is due fires at once, although the clocks differ by now.
        await asyncio.wait([asyncio.get_running_loop().create_future()], timeout=0)

    async def scenario(sim: Simulation) -> float:
        node = await sim.system.spawn(Node)
        sim.skew(node, drift=drift)
        await inside(node, lambda: asyncio.create_task(sleeps()))
        return time.monotonic()

    assert simulate(scenario).value == pytest.approx(seconds)


def test_a_new_drift_moves_the_timers_that_a_task_has_set() -> None:
    async def scenario(sim: Simulation) -> float:
        node = await sim.system.spawn(Node)
        [task] = await inside(node, lambda: [asyncio.create_task(asyncio.sleep(10))])
        await asyncio.sleep(2)
        sim.skew(node, drift=1)
        await task
        return time.monotonic()

    assert simulate(scenario).value == pytest.approx(18)


@pytest.mark.thorough
def test_the_search_skews_a_node_whose_task_reads_the_clock() -> None:
    async def reads() -> int:
        return ahead()

    async def scenario(sim: Simulation) -> None:
        node = await sim.system.spawn(Node, "node")
        assert await inside(node, lambda: asyncio.create_task(reads())) == 0

    failure = explore(scenario, 20, faults=Faults(clock=["/node"])).failure
    assert failure is not None
    assert type(failure.error) is AssertionError
