"""Hosts whose work does not end. The rules are tested in the simulator, and the kill on engines."""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from hosts.host_engines import connection_of
from waiting import until

from effactor import Actor, ActorRef, ActorSystem
from effactor.actors import CancellationToken, SendOptions
from effactor.errors import ActorStopped, AskLost
from effactor.hosts import ProcessHosts, RayHosts
from effactor.interpreters import Simulation, simulate
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of

ENGINES = [
    pytest.param(ProcessHosts, marks=pytest.mark.process, id="process"),
    pytest.param(RayHosts, marks=[pytest.mark.campaign, pytest.mark.ray], id="ray"),
]


async def ignore_cancellation(seconds: float) -> None:
    """Be a `def` handler, which the simulator cannot let take time."""
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds
    while loop.time() < end:
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(end - loop.time())


class Worker(Actor[object]):
    handled = 0

    async def on_receive(self, message: object) -> object:
        self.handled += 1
        if message == "hold the GIL":
            return sum(range(10**15))
        if message == "pid":
            return os.getpid()
        if isinstance(message, int):
            await ignore_cancellation(message)
        if isinstance(message, Path):  # a named pipe
            return message.read_text()
        if message == "count to two":
            await asyncio.sleep(1)
            await asyncio.sleep(1)
        return self.handled


class Parent(Actor[Path]):
    """Its child holds the GIL, once the file exists, and removes the file before."""

    async def on_receive(self, message: Path) -> None:
        child = await self.context.spawn(Child)
        await child.tell(message)


class Child(Actor[Path]):
    async def on_receive(self, message: Path) -> int:
        await until(message.exists)
        os.remove(message)  # noqa: PTH107
        return sum(range(10**15))


class Streamer(Actor[list[int]]):
    async def on_receive(self, message: list[int]) -> AsyncIterator[int]:
        for seconds in message:
            await asyncio.sleep(seconds)
            yield seconds


class SlowStart(Worker):
    async def on_started(self) -> None:
        await ignore_cancellation(1000)


class SlowStop(Worker):
    async def on_stopped(self) -> None:
        await ignore_cancellation(1000)


class HungConstructor(Worker):
    def __init__(self) -> None:
        time.sleep(1000)


class HungStop(Worker):
    def on_stopped(self) -> None:
        time.sleep(1000)


def simulated(
    body: Callable[[ActorSystem], Awaitable[None]],
    size: int = 1,
    handler_timeout: float | None = None,
) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(BaseException)
        hosts = ProcessHosts(size, grace_period=5, handler_timeout=handler_timeout)
        async with ActorSystem(dispatchers={"process": hosts}) as system:
            await body(system)

    run = simulate(scenario, jitter=0)
    if run.error is not None:
        raise run.error


async def spawn(system: ActorSystem, kind: Any = Worker, name: str | None = None) -> ActorRef[Any]:
    return await system.spawn(kind, name, dispatcher="process")


async def seconds_of(work: Awaitable[object]) -> int:
    loop = asyncio.get_running_loop()
    begin = loop.time()
    await work
    return round(loop.time() - begin)


@pytest.mark.parametrize("reentrant", [False, True])
@pytest.mark.parametrize(("work", "stop_takes", "handled"), [(1000, 5, 1), (4, 3, 2)])
def test_a_host_is_killed_if_a_handler_outlasts_the_grace_period_of_stop_now(
    work: int, stop_takes: int, handled: int, reentrant: bool
) -> None:
    async def body(system: ActorSystem) -> None:
        hung = await system.spawn(Worker, dispatcher="process", reentrant=reentrant)
        neighbor = await spawn(system)
        await neighbor.ask(0)
        await hung.tell(work)
        await asyncio.sleep(1)
        await hung.stop("now")
        assert await seconds_of(hung.join()) == stop_takes
        await asyncio.sleep(100)
        assert await neighbor.ask(0) == handled

    simulated(body)


def test_no_other_stop_or_cancellation_kills_a_host() -> None:
    async def body(system: ActorSystem) -> None:
        worker = await spawn(system)
        neighbor = await spawn(system)
        await neighbor.ask(0)
        token = CancellationToken()
        await worker.tell(8, options=SendOptions(cancellation=token))
        await worker.tell(100)
        await asyncio.sleep(1)
        token.cancel()
        await worker.stop()
        await worker.join()
        assert await neighbor.ask(0) == 2

    simulated(body)


@pytest.mark.parametrize("first_mode", ["now", "graceful"])
def test_stop_now_limits_on_stopped(first_mode: Any) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, SlowStop)
        await ref.stop(first_mode)
        await asyncio.sleep(1)
        await ref.stop("now")
        assert await seconds_of(ref.join()) == (4 if first_mode == "now" else 5)

    simulated(body)


def test_stop_now_limits_on_stopped_while_another_actor_has_work() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, SlowStop)
        await (await spawn(system)).tell(100)
        await asyncio.sleep(1)
        await ref.stop("now")
        assert await seconds_of(ref.join()) == 5

    simulated(body)


def test_stop_now_limits_a_start() -> None:
    async def body(system: ActorSystem) -> None:
        spawning = asyncio.ensure_future(spawn(system, SlowStart, "slow"))
        await asyncio.sleep(1)
        await system.actors()["/slow"].stop("now")
        assert await seconds_of(asyncio.wait([spawning])) == 5
        assert isinstance(spawning.exception(), ActorStopped)

    simulated(body)


def test_handler_timeout_limits_handlers_and_hooks() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, SlowStop, "a")
        assert [await ref.ask(2) for _ in range(3)] == [1, 2, 3]
        with pytest.raises(AskLost, match="a handler of /a took more than handler_timeout=3 s"):
            await ref.ask(4)
        assert await ref.ask(0) == 1
        await ref.stop()
        assert await seconds_of(ref.join()) == 3
        with pytest.raises(ConnectionError, match="on_started of /b took more"):
            await spawn(system, SlowStart, "b")

    simulated(body, handler_timeout=3)


def test_handler_timeout_limits_each_item_of_a_stream_and_not_its_consumer() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, Streamer)
        assert [item async for item in ref.ask_stream([2, 2, 2])] == [2, 2, 2]
        async for _ in ref.ask_stream([2, 2, 2], credits=1):
            await asyncio.sleep(10)
        with pytest.raises(AskLost):
            _ = [item async for item in ref.ask_stream([2, 4])]

    simulated(body, handler_timeout=3)


@pytest.mark.parametrize("seconds", [2, 100])
def test_a_host_is_not_blamed_for_the_time_in_which_its_home_was_blocked(seconds: int) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system)
        asking = ref.ask_nowait("count to two")
        await asyncio.sleep(0.5)
        world: Any = system_of(system).world
        world.virtual_clock.skip(
            seconds
        )  # the handler waits meanwhile, as one does that needs its home
        assert await asking == 1

    simulated(body, handler_timeout=3)


def test_a_home_that_was_blocked_at_the_end_of_a_limit_first_reads_the_reply() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system)
        asking = ref.ask_nowait(3)
        await asyncio.sleep(2.9)
        world: Any = system_of(system).world
        world.virtual_clock.skip(100)
        assert await asking == 1

    simulated(body, handler_timeout=2.95)


def test_a_spawn_avoids_a_host_in_its_grace_period() -> None:
    async def body(system: ActorSystem) -> None:
        hung = await spawn(system)
        healthy = await spawn(system)
        await hung.tell(1000)
        await asyncio.sleep(1)
        await hung.stop("now")
        await asyncio.sleep(1)
        new = await spawn(system)
        assert connection_of(system, new.path) is connection_of(system, healthy.path)

    simulated(body, size=2)


def test_a_host_gets_spawns_again_when_its_work_has_ended_within_the_grace_period() -> None:
    async def body(system: ActorSystem) -> None:
        slow = await spawn(system)
        await spawn(system)
        connection = connection_of(system, slow.path)
        await slow.tell(3)
        await asyncio.sleep(1)
        await slow.stop("now")
        await slow.join()
        new = await spawn(system)
        assert connection_of(system, new.path) is connection

    simulated(body, size=2)


def test_the_connections_of_replaced_hosts_are_forgotten() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system)
        for _ in range(5):
            with pytest.raises(AskLost):
                await ref.ask(1000)
            await asyncio.sleep(100)
        assert len(dispatchers_of(system_of(system)).placements["process"].connections) <= 2

    simulated(body, handler_timeout=3)


@pytest.mark.parametrize("engine", ENGINES)
async def test_a_host_that_holds_its_gil_is_replaced_after_stop_now(engine: Any) -> None:
    async with ActorSystem(dispatchers={"process": engine(1, grace_period=0.5)}) as system:
        hung = await spawn(system, name="hung")
        neighbor = await spawn(system)
        pid = await neighbor.ask("pid")
        await hung.tell("hold the GIL")
        await until(lambda: connection_of(system, "/hung").watchdog.work)
        waiting = neighbor.ask_nowait("pid")
        spawning = asyncio.ensure_future(spawn(system))
        await hung.stop("now")
        with pytest.raises(AskLost, match=r"/hung did not end within grace_period=0\.5 s"):
            await waiting
        await hung.join()
        assert await neighbor.ask("pid") != pid
        assert await (await spawning).ask(0) == 1
        await until(lambda: not os.path.exists(f"/proc/{pid}"))  # noqa: PTH110


@pytest.mark.process
async def test_a_blocked_host_gets_no_spawn_and_is_not_killed_for_the_stop_of_an_idle_actor(
    tmp_path: Path,
) -> None:
    os.mkfifo(tmp_path / "gate")
    system = ActorSystem(dispatchers={"process": ProcessHosts(2, grace_period=0.2)})
    try:
        busy, healthy, idle, _ = [await spawn(system) for _ in range(4)]
        connection = connection_of(system, busy.path)
        await busy.tell(tmp_path / "gate")
        await until(lambda: connection.watchdog.work)
        await busy.tell(0)
        new = await spawn(system)
        assert connection_of(system, new.path) is connection_of(system, healthy.path)
        await idle.stop("now")
        await until(lambda: idle.path in connection.watchdog.work)
        assert connection.watchdog.in_grace_period == 0
        (tmp_path / "gate").write_text("open")
        await idle.join()
        later = await spawn(system)
        assert connection_of(system, later.path) is connection
    finally:
        await system.shutdown(timeout=0)


@pytest.mark.process
async def test_stop_now_ends_an_actor_whose_child_blocks_its_host(tmp_path: Path) -> None:
    system = ActorSystem(dispatchers={"process": ProcessHosts(1, grace_period=0.2)})
    try:
        parent = await spawn(system, Parent)
        await parent.ask(tmp_path / "go")
        (tmp_path / "go").touch()
        await until(lambda: not (tmp_path / "go").exists())
        await parent.stop("now")
        await asyncio.wait_for(parent.join(), 20)
    finally:
        await system.shutdown(timeout=0)


@pytest.mark.parametrize("engine", ENGINES)
async def test_stop_now_ends_a_constructor_and_an_on_stopped_that_block_their_hosts(
    engine: Any,
) -> None:
    async with ActorSystem(dispatchers={"process": engine(2, grace_period=0.2)}) as system:
        spawning = asyncio.ensure_future(spawn(system, HungConstructor, "new"))
        old = await spawn(system, HungStop)
        await until(lambda: connection_of(system, "/new").watchdog.work)
        await system.actors()["/new"].stop("now")
        await old.stop("now")
        await asyncio.wait_for(old.join(), 20)
        with pytest.raises(ActorStopped):
            await spawning
