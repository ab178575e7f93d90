"""Bugs of the runtime that exploring has found, each as a small run of its own."""

import asyncio
import math
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import pytest
from worlds import World

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox, free_sleep, handler, pool, pure
from effactor.actors import stash, unstash_all
from effactor.errors import ActorStopped, AskTimeout, Deadlock
from effactor.interpreters import Simulation, explore, simulate


class Plain(Actor[Any]):
    """Does nothing."""

    def on_receive(self, message: Any) -> None:
        pass


class StartsSlowly(Plain):
    """Takes a while to start."""

    async def on_started(self) -> None:
        await asyncio.sleep(5)


@pytest.mark.parametrize("how", ["shutdown", "stop"])
async def test_a_spawn_whose_actor_is_stopped_while_it_starts_fails_with_actor_stopped(
    system: ActorSystem, how: str
) -> None:
    spawning = asyncio.ensure_future(system.spawn(StartsSlowly, "slow"))
    await asyncio.sleep(1)
    if how == "shutdown":
        await system.shutdown("now")
    else:
        ref = await system.get_actor("/slow")
        await ref.stop("now")
    with pytest.raises(ActorStopped, match=r"slow was stopped \(asked to stop"):
        await spawning


async def _crashes_while_it_shuts_down(sim: Simulation) -> None:
    ref = await sim.system.spawn(Plain, "a")
    asyncio.get_running_loop().call_soon(sim.crash, ref)
    await sim.system.shutdown("after_current", timeout=None)


def test_a_shutdown_ends_when_the_last_actor_crashes_meanwhile() -> None:
    assert explore(_crashes_while_it_shuts_down, strategy="exhaustive").failure is None


class Waits(Actor[str]):
    """Waits in its handler, and writes down its end."""

    def __init__(self, log: list[str]) -> None:
        self.log = log

    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(5)

    def on_stopped(self) -> None:
        self.log.append("stopped")


def test_an_actor_with_a_mailbox_of_its_own_that_is_stopped_twice_ends_once(world: World) -> None:
    log: list[str] = []

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(partial(Waits, log), mailbox=MemoryMailbox(3))
        await ref.tell("wait")
        await asyncio.sleep(1)
        await ref.stop()  # waits behind the messages
        await ref.stop("now")
        await ref.join()

    log.clear()
    world.run(body)
    assert log == ["stopped"]


class FailsOrWaits(Actor[str]):
    """Raises, or waits in its handler."""

    async def on_receive(self, message: str) -> str:
        if message == "fail":
            raise ValueError(message)
        await asyncio.sleep(100)
        return message


async def _crashes_while_it_waits_for_a_restart(sim: Simulation) -> None:
    sim.allow(ValueError)
    ref = await sim.system.spawn(FailsOrWaits, "a", reentrant=True)
    await ref.tell("wait")
    await ref.tell("fail")
    await asyncio.sleep(50)
    asked = asyncio.ensure_future(ref.ask("handed out while it waits"))
    await asyncio.sleep(10)
    sim.crash(ref)
    with pytest.raises(ActorStopped) as error:
        await asked
    assert error.value.delivered


def test_asks_that_overlap_a_restart_end_when_their_actor_crashes() -> None:
    run = simulate(_crashes_while_it_waits_for_a_restart)
    assert run.error is None, run.error


class Keeps(Actor[str]):
    """Sets the first message aside, and takes it up again at the second."""

    def __init__(self, begun: list[str]) -> None:
        self.begun = begun
        self.open = False

    def on_receive(self, message: str) -> Any:
        if message == "open":
            self.open = True
            return unstash_all()
        if not self.open:
            return stash()
        self.begun.append(message)
        return free_sleep(1).then(pure(message))


async def _crashes_at_any_time(sim: Simulation) -> None:
    begun: list[str] = []
    ref = await sim.system.spawn(partial(Keeps, begun), "a")
    asked = asyncio.ensure_future(ref.ask("kept"))
    await asyncio.sleep(1)
    await ref.tell("open")
    await asyncio.create_task(asyncio.sleep(0.5))  # unlike a sleep of the test, it may overtake
    sim.crash(ref)
    try:
        await asked
    except ActorStopped as error:
        delivered = error.delivered
    else:
        return
    assert delivered == bool(begun)
    sim.sometimes(begun, "it crashes after the message was taken up again")
    sim.sometimes(not begun, "it crashes before")


@pytest.mark.search
def test_a_crash_knows_whether_a_message_was_taken_up_again() -> None:
    verdict = explore(_crashes_at_any_time, strategy="exhaustive", max_delay=2)
    assert verdict.failure is None, verdict.failure


class Asks(Actor[str]):
    """Asks an actor that takes long to reply."""

    def __init__(self, asked: ActorRef[Any]) -> None:
        self.asked = asked

    async def on_receive(self, message: str) -> None:
        await self.asked.ask("wait", timeout=1000)


def _timers(sim: Simulation) -> list[str]:
    world: Any = vars(sim)["_world"]
    return [timer.what for timer in world.timers.queue if not timer.cancelled]


async def _leaves_one_behind(sim: Simulation) -> None:
    sim.allow(AskTimeout)
    slow = await sim.system.spawn(partial(Waits, []), "slow")
    ref = await sim.system.spawn(partial(Asks, slow), "asks")
    await ref.tell("go")
    await asyncio.sleep(1)
    # Two of its timers may fire before a message arrives: then it leaves actors behind.
    await sim.system.shutdown("graceful", timeout=1)
    assert not _timers(sim)


@pytest.mark.search
def test_the_ask_of_an_actor_that_is_left_behind_leaves_no_timer() -> None:
    verdict = explore(_leaves_one_behind, 500, max_delay=math.inf)
    assert verdict.failure is None, verdict.failure


class IgnoresCancellation(Actor[str]):
    """Continues although it was cancelled."""

    async def on_receive(self, message: str) -> None:
        try:
            await _for_ever()
        except asyncio.CancelledError:
            await _for_ever()


async def _for_ever() -> None:
    """Wait for what never comes."""
    await asyncio.get_running_loop().create_future()


async def _crashes_while_it_ignores_cancellation(sim: Simulation) -> None:
    ref = await sim.system.spawn(IgnoresCancellation, "a", reentrant=True)
    await ref.tell("go")
    await asyncio.sleep(1)
    await ref.stop("now")
    await asyncio.sleep(1)
    assert _timers(sim)  # its grace period
    sim.crash(ref)
    assert not _timers(sim)


def test_a_crash_ends_the_grace_period_of_handlers_that_overlap() -> None:
    run = simulate(_crashes_while_it_ignores_cancellation)
    assert run.error is None, run.error


class Producer(Actor[str | bytes]):
    """Yields items, and is asked something else in between."""

    @handler
    async def items(self, message: str) -> AsyncIterator[int]:
        for number in range(9):
            yield number

    @handler
    def count(self, message: bytes) -> int:
        return len(message)


async def _a_task_in_a_circle(sim: Simulation) -> None:
    producer = await sim.system.spawn(Producer, "producer")

    class Between(Actor[bytes]):
        async def on_receive(self, message: bytes) -> Any:
            return await producer.ask(message)

    between = await sim.system.spawn(Between, "between")

    async def takes() -> None:
        async for _ in producer.ask_stream("", credits=1):
            await between.ask(b"x")

    with pytest.raises(Deadlock):
        await takes()


@pytest.mark.thorough
def test_a_search_sees_a_circle_through_a_task() -> None:
    assert explore(_a_task_in_a_circle, 20, strategy="deviations").failure is None


class CleansUp(Actor[str]):
    """Waits while it is cancelled."""

    @handler
    async def work(self, message: str) -> None:
        try:
            await asyncio.sleep(5)
        finally:
            await asyncio.sleep(0)


@pytest.mark.search
def test_a_worker_that_cleans_up_in_a_shutdown_has_not_failed() -> None:
    """The end of its pool's own work made it forget why its handler was cancelled."""

    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(pool(CleansUp, 2), "pool")
        asked = [ref.ask_nowait("work") for _ in range(2)]
        await asyncio.sleep(1)
        await sim.system.shutdown("now")
        for each in asked:
            with pytest.raises(ActorStopped):
                await each

    verdict = explore(scenario, 500, max_delay=0)
    assert verdict.ok, verdict
