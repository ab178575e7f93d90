"""When `await ref.tell(...)` lets other tasks run: never early, and often enough."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from itertools import cycle
from typing import Any, Final

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    MemoryMailbox,
    SendOptions,
    free_ask,
    free_call,
    gather,
    pool,
    virtual,
)
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, explore
from effactor.topics import free_subscribe, topic

type Send = Callable[[], Awaitable[object]]

NEWS: Final = topic("news", int)
TARGETS: Final = ("plain", "options", "bounded", "pool", "virtual", "missing", "stopped", "topic")
SENDERS: Final = ("tasks", "one task", "steps", "told", "asked", "overlapping", "other system")


class Sink(Actor[int]):
    def on_receive(self, message: int) -> None:
        pass


class Caller(Actor[Any]):
    async def on_receive(self, message: Any) -> None:
        await message()


async def send_to(target: str, system: ActorSystem) -> Send:
    ref = await system.spawn(Sink)
    match target:
        case "mixed":
            sends = cycle([await send_to(each, system) for each in TARGETS])
            return lambda: next(sends)()  # noqa: PLW0108 - each call takes the next target
        case "many":
            # Each tell needs an idle actor. A tell to an actor that still has a message counts for
            # that mailbox instead, and whether it has one would depend on the machine's speed.
            refs = cycle([await system.spawn(Sink) for _ in range(800)])
            return lambda: next(refs).tell(1)
        case "options":
            return partial(ref.tell, 1, options=SendOptions(headers={"a": 1}))
        case "topic":
            for subscriber in (ref, await system.spawn(Sink)):
                await system.run_free(free_subscribe(NEWS, subscriber))
            return partial(system.publish, NEWS, 1)
        case "virtual":
            return partial(system.tell, virtual(Sink, "one"), 1)
        case "missing":
            return partial(system.tell, ActorRef[int].at("/nobody"), 1)
        case "bounded":
            ref = await system.spawn(Sink, mailbox=MemoryMailbox(100_000))
        case "pool":
            ref = await system.spawn(pool(Sink, 2))
        case "stopped":
            await ref.stop()
        case _:
            pass
    return partial(ref.tell, 1)


class Meter:
    """Sends series of messages, and notices the turns of the event loop."""

    def __init__(self, send: Send) -> None:
        self.were_interrupted: list[bool] = []
        self.most_in_a_turn = 0
        self._in_this_turn = 0
        self._send = send
        loop: Any = asyncio.get_running_loop()
        self._run_turn = loop._run_once
        self._turns = 0
        loop._run_once = self._on_turn

    def _on_turn(self) -> None:
        self._turns += 1
        self._in_this_turn = 0
        self._run_turn()

    async def send_series(self, length: int) -> None:
        first_turn = self._turns
        for _ in range(length):
            await self._send()
            self._in_this_turn += 1
            self.most_in_a_turn = max(self.most_in_a_turn, self._in_this_turn)
        self.were_interrupted.append(self._turns != first_turn)


async def measure(sender: str, target: str, lengths: list[int]) -> Meter:
    async with ActorSystem("one") as system, ActorSystem("other") as other:
        meter = Meter(await send_to(target, system))
        all_series = [partial(meter.send_series, length) for length in lengths]
        home = other if sender == "other system" else system
        options: dict[str, Any] = {"concurrency": 2} if sender == "overlapping" else {}
        caller = await home.spawn(Caller, **options)
        match sender:
            case "tasks":
                await asyncio.gather(*(series() for series in all_series))
            case "steps":
                await system.run_free(gather([free_call(series) for series in all_series]))
            case "one task":
                for series in all_series:
                    await series()
                    await asyncio.sleep(0)
            case "asked":
                for series in all_series:
                    await caller.ask(series)
            case _:
                for series in all_series:
                    caller.tell_nowait(series)
        await caller.stop()
        await caller.join()
    return meter


@pytest.mark.parametrize("target", [*TARGETS, "mixed", "many"])
@pytest.mark.parametrize("sender", SENDERS)
async def test_no_series_of_up_to_128_tells_waits(sender: str, target: str) -> None:
    lengths = [128, 127, 1, 1, 128, 128, 100, 128]
    meter = await measure(sender, target, lengths)
    assert meter.were_interrupted == [False] * len(lengths)


@pytest.mark.parametrize("target", ["plain", "bounded"])
async def test_the_tells_of_an_asked_actor_do_not_count_for_the_asker(target: str) -> None:
    async with ActorSystem() as system:
        meter = Meter(await send_to(target, system))
        caller = await system.spawn(Caller)
        await caller.ask(partial(meter.send_series, 0))
        for _ in range(6):
            await meter.send_series(1)
            await caller.ask(partial(meter.send_series, 127))
    assert not any(meter.were_interrupted)


@pytest.mark.parametrize("target", [*TARGETS, "many"])
@pytest.mark.parametrize(
    ("sender", "length", "count"),
    [
        ("one task", 800, 1),
        ("told", 800, 1),
        ("told", 100, 8),
        ("told", 3, 250),
        ("asked", 100, 8),
        ("overlapping", 100, 8),
    ],
)
async def test_one_sender_tells_at_most_256_messages_in_a_turn_of_the_loop(
    sender: str, length: int, count: int, target: str
) -> None:
    meter = await measure(sender, target, [length] * count)
    assert meter.most_in_a_turn <= 256


async def test_a_flood_of_tells_does_not_starve_the_asks_of_new_actors() -> None:
    async with ActorSystem() as system:
        asks = gather([free_ask(Sink, 1), free_ask(Sink, 2)])
        meter = Meter(await send_to("bounded", system))
        caller = await system.spawn(Caller)
        for _ in range(40):
            caller.tell_nowait(partial(meter.send_series, 100))
        await system.run_free(asks)
        assert len(meter.were_interrupted) < 40


@pytest.mark.search
@pytest.mark.parametrize("length", [128, 129])
@pytest.mark.parametrize("target", [*TARGETS, "mixed"])
def test_the_simulator_reports_only_a_series_that_may_wait(target: str, length: int) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(ActorStopped)  # one of the targets is missing
        send = await send_to(target, sim.system)
        for each in (5, length):
            for _ in range(each):
                await send()
            await asyncio.sleep(1)

    verdict = explore(scenario, 1)
    assert ("series of more than 128 tells" in str(verdict)) == (length > 128)
