"""An actor owns what it starts: a crash ends that work, and a pause holds it."""

import asyncio
import sqlite3
import threading
import time
from collections.abc import AsyncGenerator, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from contextvars import Context
from functools import partial
from pathlib import Path
from typing import Any, Never

import aiosqlite
import anyio
import pytest
from simulation.nodes import ORDERS, Node, Order, inside, passes

from effactor import Actor, ActorRef, VirtualActorRegistry, free_call, free_thread, virtual
from effactor.actors import Pool
from effactor.errors import Deadlock
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate

type Tick = Callable[[], None]


async def beat(tick: Tick) -> None:
    try:
        while True:
            await asyncio.sleep(1)
            tick()
    finally:
        tick()


def beat_in_thread(tick: Tick) -> None:
    try:
        while True:
            time.sleep(1)
            tick()
    finally:
        tick()


def ring(tick: Tick) -> None:
    tick()
    loop = asyncio.get_running_loop()
    loop.call_later(1, loop.call_soon, ring, tick)


async def in_task_group(tick: Tick) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(beat(tick))


async def in_anyio_group(tick: Tick) -> None:
    async with anyio.create_task_group() as group:
        group.start_soon(beat, tick)


def after_gather(tick: Tick) -> None:
    gathered = asyncio.gather(asyncio.sleep(0.1))
    gathered.add_done_callback(lambda _: ring(tick))


def from_thread(tick: Tick) -> None:
    loop = asyncio.get_running_loop()
    threading.Thread(target=lambda: asyncio.run_coroutine_threadsafe(beat(tick), loop)).start()


def callback_from_thread(tick: Tick) -> None:
    loop = asyncio.get_running_loop()
    threading.Thread(target=loop.call_soon_threadsafe, args=(ring, tick)).start()


WORK: dict[str, Callable[[Tick], object]] = {
    "task": lambda tick: asyncio.create_task(beat(tick)),
    "empty context": lambda tick: asyncio.create_task(beat(tick), context=Context()),
    "task of a callback": lambda tick: asyncio.get_running_loop().call_soon(
        asyncio.ensure_future, beat(tick)
    ),
    "task group": lambda tick: asyncio.create_task(in_task_group(tick)),
    "anyio": lambda tick: asyncio.create_task(in_anyio_group(tick)),
    "timer": ring,
    "done callback": after_gather,
    "thread": lambda tick: threading.Thread(target=beat_in_thread, args=(tick,)).start(),
    "executor": lambda tick: asyncio.create_task(asyncio.to_thread(beat_in_thread, tick)),
    "task of a thread": from_thread,
    "callback of a thread": callback_from_thread,
}


class Ticks:
    def __init__(self) -> None:
        self.count = 0

    def __call__(self) -> None:
        self.count += 1

    async def rate(self) -> int:
        """Return how many loops are at work, if each of them ticks once in a second."""
        before = self.count
        await asyncio.sleep(10)
        return round((self.count - before) / 10)

    async def stay_silent(self) -> bool:
        before = self.count
        await asyncio.sleep(3)
        return self.count == before


class InConstructor(Actor[Never]):
    def __init__(self, start: Callable[[], object]) -> None:
        self.work = start()


class InHook(Actor[Never]):
    def __init__(self, start: Callable[[], object]) -> None:
        self.begin = start

    async def on_started(self) -> None:
        self.work = self.begin()


@ORDERS
@pytest.mark.parametrize("actor", [InConstructor, InHook])
@pytest.mark.parametrize("kind", WORK)
def test_work_pauses_and_crashes_with_its_actor_and_a_restart_begins_anew(
    kind: str, actor: Any, order: Order
) -> None:
    async def scenario(sim: Simulation) -> None:
        own, other = Ticks(), Ticks()
        node = await sim.system.spawn(partial(actor, partial(WORK[kind], own)))
        await sim.system.spawn(partial(actor, partial(WORK[kind], other)))
        sim.pause(node)
        assert await own.stay_silent()
        assert await other.rate() == 1
        sim.resume(node)
        assert await own.rate() == 1
        sim.pause(node)
        assert await own.stay_silent()
        sim.resume(node)
        sim.crash(node)
        assert await own.stay_silent()
        for _ in range(2):
            sim.restart(node)
            assert await own.rate() == 1
        assert await other.rate() == 1

    passes(scenario, order, schedules=1)


@ORDERS
def test_a_done_callback_belongs_to_whoever_has_added_it(order: Order) -> None:
    async def scenario(sim: Simulation) -> None:
        called: list[str] = []
        of_test = asyncio.get_running_loop().create_future()
        of_node = asyncio.get_running_loop().create_future()
        of_node.add_done_callback(lambda _: called.append("test"))
        node = await sim.system.spawn(Node)

        async def work() -> None:
            of_test.add_done_callback(lambda _: called.append("node"))
            of_node.set_result(None)
            sim.pause(node)

        node.tell_nowait(work)
        await asyncio.sleep(1)
        assert called == ["test"]
        sim.resume(node)
        sim.restart(node)
        of_test.set_result(None)
        await asyncio.sleep(1)
        assert called == ["test"]

    passes(scenario, order)


def test_a_timer_that_calls_effactor_ends_with_its_actor() -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        node, other = await sim.system.spawn(Node), await sim.system.spawn(Node)
        loop = asyncio.get_running_loop()
        await inside(node, lambda: loop.call_later(1, other.tell_nowait, ticks) and None)
        sim.crash(node)
        assert await ticks.stay_silent()

    passes(scenario)


def test_a_crash_runs_no_finalizer() -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        shared: list[AsyncGenerator[None]] = []

        class Resource:
            def __del__(self) -> None:
                ticks()

        async def items() -> AsyncGenerator[None]:
            try:
                yield
            finally:
                ticks()

        async def work() -> None:
            asyncio.get_running_loop().call_later(9, print, Resource())
            shared.append(items())
            await anext(shared[0])

        node = await sim.system.spawn(Node)
        await inside(node, work)
        sim.crash(node)
        shared.clear()
        await asyncio.sleep(1)
        assert ticks.count == 0

    passes(scenario)


def test_a_handler_that_crashes_its_own_actor_starts_nothing_more() -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        node = await sim.system.spawn(Node)

        async def work() -> None:
            sim.crash(node)
            asyncio.get_running_loop().call_later(1, ticks)
            threading.Thread(target=ticks).start()

        await inside(node, lambda: asyncio.get_running_loop().call_later(1, start, work) and None)
        await asyncio.sleep(5)
        assert ticks.count == 0

    def start(work: Any) -> None:
        tasks.append(asyncio.create_task(work()))

    tasks: list[object] = []
    passes(scenario)


def test_a_child_owns_its_work_and_crashes_with_its_parent() -> None:
    class Parent(Actor[Any]):
        async def on_receive(self, message: Any) -> Any:
            return await self.spawn(partial(InConstructor, partial(WORK["task"], message)))

    async def scenario(sim: Simulation) -> None:
        first, second, stopped = Ticks(), Ticks(), Ticks()
        parent = await sim.system.spawn(Parent)
        children: list[ActorRef[Any]] = [await parent.ask(t) for t in (first, second, stopped)]
        await children[2].stop()
        sim.pause(parent)
        assert await first.rate() == 1
        sim.crash(children[0])
        assert await first.stay_silent()
        assert await second.rate() == 1
        sim.crash(parent)
        assert await second.stay_silent()
        assert await stopped.stay_silent()

    passes(scenario, schedules=1)


@pytest.mark.parametrize("kind", ["pool", "overlapping", "virtual", "thread"])
def test_each_kind_of_actor_owns_what_its_handlers_start(kind: str) -> None:
    class Virtual(Actor[Any]):
        async def on_receive(self, message: Any) -> None:
            message()

    class Blocking(Actor[Any]):
        def on_receive(self, message: Any) -> None:
            message()

    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        node: ActorRef[Any]
        if kind == "pool":
            node = await sim.system.spawn(Pool(Node, size=2))
        elif kind == "overlapping":
            node = await sim.system.spawn(Node, concurrency=2)
        elif kind == "virtual":
            VirtualActorRegistry(sim.system)
            node = virtual(Virtual, "a")
        else:
            node = await sim.system.spawn(Blocking, dispatcher="thread")
        start = partial(WORK["thread"], ticks)
        await asyncio.gather(node.ask(start), node.ask(start))
        sim.pause(node)
        assert await ticks.stay_silent()
        sim.resume(node)
        assert await ticks.rate() == 2
        sim.restart(node)
        assert await ticks.stay_silent()
        await node.ask(start)
        assert await ticks.rate() == 1

    passes(scenario, schedules=1)


def test_a_crash_spares_an_actor_whose_name_only_begins_alike() -> None:
    async def scenario(sim: Simulation) -> None:
        first = await sim.system.spawn(Node, "node1")
        tenth = await sim.system.spawn(Node, "node10")
        fired = asyncio.Event()
        await inside(tenth, partial(asyncio.get_running_loop().call_later, 5, fired.set))
        sim.crash(first)
        await fired.wait()

    passes(scenario)


def test_a_restart_by_the_supervisor_leaves_the_work_running() -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        sim.allow(ZeroDivisionError)
        node = await sim.system.spawn(partial(Node, partial(WORK["timer"], ticks)))
        node.tell_nowait(lambda: 1 / 0)
        assert await ticks.rate() == 2
        sim.crash(node)
        assert await ticks.stay_silent()

    passes(scenario, schedules=1)


def test_a_shared_executor_outlives_the_actor_that_has_used_it_first() -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        executor = ThreadPoolExecutor(1)
        first, second = await sim.system.spawn(Node), await sim.system.spawn(Node)
        await inside(first, lambda: executor.submit(beat_in_thread, ticks) and None)
        queued = await inside(second, lambda: [executor.submit(sum, [1, 2])])
        await asyncio.sleep(1.5)
        sim.crash(first)
        assert await asyncio.wrap_future(queued[0]) == 3
        assert await ticks.stay_silent()

    passes(scenario)


@pytest.mark.parametrize(("step", "survives"), [("free_thread", True), ("free_call", False)])
def test_of_the_steps_of_a_handler_only_a_thread_survives(step: str, *, survives: bool) -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()

        class Caller(Actor[str]):
            def on_receive(self, message: str) -> Any:
                if message == "free_call":
                    return free_call(beat, ticks)
                return free_thread(beat_in_thread, ticks)

        node = await sim.system.spawn(Caller)
        node.tell_nowait(step)
        await asyncio.sleep(1.5)
        sim.crash(node)
        assert await ticks.rate() == survives

    passes(scenario, schedules=1)


def test_a_queue_of_the_test_serves_the_restarted_actor() -> None:
    async def scenario(sim: Simulation) -> None:
        queue = asyncio.Queue[int]()

        async def consume() -> None:
            await queue.get()
            queue.task_done()

        node = await sim.system.spawn(partial(InHook, lambda: asyncio.create_task(consume())))
        await asyncio.sleep(1)
        sim.restart(node)
        await asyncio.sleep(1)
        queue.put_nowait(1)
        await queue.join()

    passes(scenario)


@pytest.mark.parametrize("driver", ["loop", "thread", "ended thread", "aiosqlite"])
def test_a_crash_rolls_back_the_transactions_of_sqlite(driver: str, tmp_path: Path) -> None:
    path = tmp_path / "node.db"
    opened: list[sqlite3.Connection] = []

    def insert() -> None:
        opened.append(sqlite3.connect(path, check_same_thread=False))
        opened[-1].execute("insert into t values (1)")

    async def begin() -> object:
        if driver == "aiosqlite":
            connection = await aiosqlite.connect(path)
            return await connection.execute("insert into t values (1)")
        if driver == "ended thread":
            return threading.Thread(target=insert).start()
        return insert() if driver == "loop" else await asyncio.to_thread(insert)

    async def scenario(sim: Simulation) -> None:
        with closing(sqlite3.connect(path, timeout=0, isolation_level=None)) as own:
            own.executescript("drop table if exists t; create table t (n)")
            node = await sim.system.spawn(Node)
            await inside(node, begin)
            await asyncio.sleep(1)
            with pytest.raises(sqlite3.OperationalError, match="locked"):
                own.execute("insert into t values (2)")
            sim.crash(node)
            own.execute("insert into t values (2)")
            assert own.execute("select n from t").fetchall() == [(2,)]

    passes(scenario, schedules=1)
    for connection in opened:
        connection.close()


def test_the_report_of_a_hang_names_the_work_that_a_crash_has_ended() -> None:
    async def scenario(sim: Simulation) -> None:
        requests = asyncio.Queue[None]()

        async def flush_requests() -> None:
            while True:
                await requests.get()
                requests.task_done()

        node = await sim.system.spawn(Node, "first")
        await inside(node, lambda: [asyncio.create_task(flush_requests())])
        await asyncio.sleep(1)
        sim.crash(node)
        requests.put_nowait(None)
        await requests.join()

    verdict = explore(scenario, schedules=1)
    assert verdict.failure is not None
    assert isinstance(verdict.failure.error, Deadlock)
    report = " ".join(str(verdict).split())
    assert "the crash of /first has ended the task flush_requests at test_ownership.py:" in report
    assert "start it in the test" in report


@pytest.mark.thorough
@ORDERS
@pytest.mark.parametrize("kind", ["crash", "pause"])
def test_a_search_stops_the_heartbeat_of_a_task_and_its_token_replays(
    kind: str, order: Order
) -> None:
    async def scenario(sim: Simulation) -> None:
        ticks = Ticks()
        await sim.system.spawn(partial(InHook, partial(WORK["task"], ticks)))
        assert await ticks.rate() == 1

    options: dict[str, Any] = {kind: True}
    assert simulate(scenario).ok
    failure = explore(scenario, faults=Faults(**options), order=order, max_delay=0).failure
    assert failure is not None
    assert isinstance(replay(scenario, failure.token).error, AssertionError)
