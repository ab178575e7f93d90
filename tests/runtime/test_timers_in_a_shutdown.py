"""Heartbeats do not hold up a graceful shutdown, and work that waits for a tick still finishes."""

import asyncio
from collections.abc import Awaitable
from typing import Any

import pytest
from common import now

from effactor import Actor, ActorSystem, VirtualActorRegistry, pool
from effactor.actors import stash

ticks: list[float] = []


@pytest.fixture(autouse=True)
def _fresh() -> None:
    ticks.clear()


async def seconds_of_shutdown(system: ActorSystem, timeout: float | None = 10) -> float:
    began = now()
    await system.shutdown(timeout=timeout)
    return round(now() - began, 1)


class Gateway(Actor[Any], reentrant=True):
    async def on_receive(self, message: object) -> None:
        await asyncio.sleep(1)


class Session(Actor[Any]):
    """Its heartbeat alone keeps the gateway busy for ever."""

    def on_started(self) -> None:
        self.context.every(0.4, "ping")

    async def on_receive(self, message: object) -> None:
        await self.tell("/gateway", message)


class SessionWithSingleTimers(Session):
    def on_started(self) -> None:
        self.context.schedule_once(0.4, "ping")

    async def on_receive(self, message: object) -> None:
        self.context.schedule_once(0.4, "ping")
        await super().on_receive(message)


class SessionWithOverlappingTicks(Session, reentrant=True):
    async def on_receive(self, message: object) -> None:
        await asyncio.sleep(1)


@pytest.mark.parametrize("timeout", [10, None])
@pytest.mark.parametrize(
    "kind", [Session, SessionWithSingleTimers, SessionWithOverlappingTicks, pool(Session, 2)]
)
async def test_heartbeats_do_not_hold_up_a_shutdown(
    system: ActorSystem, kind: Any, timeout: float | None
) -> None:
    await system.spawn(Gateway, "gateway")
    await system.spawn(kind)
    await asyncio.sleep(2.1)
    assert await seconds_of_shutdown(system, timeout) <= 1
    assert not system.dead_letters


async def test_the_heartbeats_of_a_virtual_actor_pause_too(system: ActorSystem) -> None:
    await system.spawn(Gateway, "gateway")
    await VirtualActorRegistry(system).ask(Session, "ada", "ping")
    await asyncio.sleep(2.1)
    assert await seconds_of_shutdown(system) <= 1


class Ticking(Actor[Any]):
    """A write ends with the next tick."""

    def on_started(self) -> None:
        self.flushed = asyncio.Event()
        self.context.every(1, "flush")

    def flush(self) -> None:
        ticks.append(now())
        self.flushed.set()
        self.flushed = asyncio.Event()


class Batcher(Ticking, reentrant=True):
    async def on_receive(self, message: object) -> object:
        return self.flush() if message == "flush" else await self.flushed.wait()


class Stasher(Ticking):
    may_write = False

    def on_receive(self, message: object) -> object:
        if message == "flush":
            self.flush()
            self.may_write = self.context.unstash_all() > 0
            return None
        if not self.may_write:
            return stash()
        self.may_write = False
        return True


class StasherWithOneTimer(Stasher):
    def on_started(self) -> None:
        self.flushed = asyncio.Event()

    def on_receive(self, message: object) -> object:
        if message != "flush" and not self.may_write:
            self.context.schedule_once(1, "flush")
        return super().on_receive(message)


class Hidden(Ticking):
    """It hands out its event, so nothing shows that work waits for its timer."""

    def on_receive(self, message: object) -> object:
        return self.flush() if message == "flush" else self.flushed


class Writer(Actor[Any]):
    """Gets a list of seconds. It sleeps for each of them, and then writes once."""

    async def on_receive(self, message: list[float]) -> str:
        for seconds in message:
            await asyncio.sleep(seconds)
            reply = await self.ask("/batcher", "write")
            if reply is not True:
                await reply.wait()
        return "written"


async def begin_writes(system: ActorSystem, kind: Any, *sleeps: float) -> Awaitable[Any]:
    await system.spawn(kind, "batcher")
    writer = await system.spawn(Writer)
    written = writer.ask_nowait(list(sleeps))
    await asyncio.sleep(0.1)
    return written


@pytest.mark.parametrize("kind", [Batcher, Stasher, StasherWithOneTimer])
async def test_a_timer_does_not_pause_while_work_waits_for_it(
    system: ActorSystem, kind: Any
) -> None:
    await system.spawn(Gateway, "gateway")
    await system.spawn(Session)
    written = await begin_writes(system, kind, 0, 0.1)
    assert await seconds_of_shutdown(system) <= 2
    assert await written == "written"


@pytest.mark.parametrize("kind", [Batcher, Stasher])
async def test_a_paused_timer_fires_as_soon_as_work_waits_for_it(
    system: ActorSystem, kind: Any
) -> None:
    began = now()
    written = await begin_writes(system, kind, 1.3, 2.1)
    await system.shutdown()
    assert await written == "written"
    assert [round(tick - began, 1) for tick in ticks] == [1.3, 3.4]


@pytest.mark.parametrize(("timeout", "seconds"), [(10, 5), (60, 30), (None, 5)])
async def test_timers_resume_at_half_of_the_timeout(
    system: ActorSystem, timeout: float | None, seconds: float
) -> None:
    written = await begin_writes(system, Hidden, 0)
    assert await seconds_of_shutdown(system, timeout) == seconds
    assert await written == "written"


async def test_without_a_timeout_the_timers_pause_and_run_in_turns(system: ActorSystem) -> None:
    await system.spawn(Gateway, "gateway")
    await system.spawn(Session)
    written = await begin_writes(system, Hidden, 0, 6)
    # The second write begins in the second pause, and the heartbeats last until the third pause.
    assert 30 <= await asyncio.wait_for(seconds_of_shutdown(system, None), 100) <= 31
    assert await written == "written"
    assert round(ticks[0] + 15, 1) in [round(tick, 1) for tick in ticks]


@pytest.mark.parametrize(
    ("mode", "timeout", "seconds"), [("graceful", 2, 1), ("after_current", 60, 0.5)]
)
@pytest.mark.parametrize("first_timeout", [60, None])
async def test_a_more_urgent_shutdown_shortens_the_pause(
    system: ActorSystem, first_timeout: float | None, mode: Any, timeout: float, seconds: float
) -> None:
    written = await begin_writes(system, Hidden, 0)
    first = asyncio.ensure_future(system.shutdown(timeout=first_timeout))
    await asyncio.sleep(2)
    began = now()
    await system.shutdown(mode, timeout=timeout)
    await first
    assert round(now() - began, 1) == seconds
    assert await written == "written"


async def test_on_stopped_can_wait_for_the_timer_of_another_actor(system: ActorSystem) -> None:
    class LastWriter(Writer):
        async def on_stopped(self) -> None:
            await self.on_receive([0])

    await system.spawn(Hidden, "batcher")
    await system.spawn(LastWriter)
    assert await seconds_of_shutdown(system) == 1


async def test_a_timer_that_is_cancelled_while_it_pauses_stays_cancelled(
    system: ActorSystem,
) -> None:
    class Cancelling(Actor[Any], reentrant=True):
        def on_started(self) -> None:
            self.context.schedule_once(1, "tick", name="timer")

        async def on_receive(self, message: object) -> object:
            if message == "tick":
                ticks.append(now())
                return None
            self.context.cancel_timer("timer")
            return await asyncio.sleep(6, True)

    written = await begin_writes(system, Cancelling, 2)
    await system.shutdown()
    assert await written == "written"
    assert not ticks


async def test_a_timer_that_has_resumed_keeps_its_schedule(system: ActorSystem) -> None:
    class SlowBatcher(Batcher):
        async def on_receive(self, message: object) -> object:
            return self.flush() if message == "flush" else await asyncio.sleep(1, True)

    began = now()
    written = await begin_writes(system, SlowBatcher, 6.5)
    await system.shutdown()
    assert await written == "written"
    assert [round(tick - began, 1) for tick in ticks] == [5.1, 6, 7]
