"""A cancelled timer delivers nothing, wherever in this process its message is waiting."""

import asyncio
import gc
import weakref
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

import pytest
from effort import SEED, scaled
from worlds import in_one_world

from effactor import Actor, ActorRef, ActorSystem, Program, VirtualActorRegistry, handler
from effactor.actors import (
    AfterMessage,
    Cancellable,
    MemoryMailbox,
    Middleware,
    MiddlewareContext,
    Next,
    StopMode,
    Timer,
    pool,
    schedule_once,
    stash,
)
from effactor.interpreters import Simulation, explore
from effactor.middleware import RetryMiddleware
from effactor.schedules import recurs

heard: list[str] = []
timers: list[Cancellable] = []


@pytest.fixture(autouse=True)
def _forget_what_was_heard() -> None:
    heard.clear()


@dataclass(frozen=True)
class Run:
    """Asks the actor to call a function with itself."""

    function: Callable[[Any], Any]


class Alarm(Actor[Any]):
    """Notes each text, or stashes it. Sleeps for each number."""

    is_stashing = False

    @handler
    def ring(self, message: str) -> Any:
        if self.is_stashing:
            return stash()
        heard.append(message)
        return None

    @handler
    async def rest(self, message: int) -> None:
        await asyncio.sleep(message)

    @handler
    def run(self, message: Run) -> Any:
        return message.function(self)


Start = Callable[[Alarm, ActorRef[Any]], Any]

TIMERS: dict[str, Start] = {
    "context.schedule_once": lambda actor, to: actor.context.schedule_once(10, "ring", to),
    "context.every": lambda actor, to: actor.context.every(10, "ring", to),
    "schedule_once": lambda _, to: schedule_once(10, "ring", to),
}
with_each_timer = pytest.mark.parametrize("start", TIMERS.values(), ids=TIMERS)

RECEIVERS: dict[str, Callable[[ActorSystem], Awaitable[ActorRef[Any]]]] = {
    "plain": lambda system: system.spawn(Alarm),
    "bounded": lambda system: system.spawn(Alarm, mailbox=MemoryMailbox(3)),
    "priorities": lambda system: system.spawn(Alarm, mailbox=MemoryMailbox(order="priority")),
    "concurrent": lambda system: system.spawn(Alarm, concurrency=2),
    "pool": lambda system: system.spawn(pool(Alarm, 2)),
}
with_each_receiver = pytest.mark.parametrize("kind", RECEIVERS)


async def set_timer(owner: ActorRef[Any], start: Start, to: ActorRef[Any]) -> Any:
    return await owner.ask(Run(lambda actor: start(actor, to)))


async def cancel(system: ActorSystem, timer: Any) -> bool:
    if isinstance(timer, Timer):
        return await system.run_free(timer.cancel())
    was_in_time: bool = timer.cancel()
    return was_in_time


async def busy(system: ActorSystem, kind: str) -> ActorRef[Any]:
    """Return an actor that takes no message for 50 seconds or more."""
    ref = await RECEIVERS[kind](system)
    await ref.tell(50)
    await ref.tell(50)
    return ref


def crash(_actor: Alarm) -> None:
    raise RuntimeError("planned")


@with_each_timer
@with_each_receiver
async def test_cancel_takes_back_a_waiting_message(
    system: ActorSystem, start: Start, kind: str
) -> None:
    owner = await system.spawn(Alarm)
    ref = await busy(system, kind)
    timer = await set_timer(owner, start, ref)
    await owner.ask(Run(lambda actor: actor.context.schedule_once(15, "other", ref)))
    await asyncio.sleep(45)
    assert await cancel(system, timer)
    assert not await cancel(system, timer)
    await asyncio.sleep(200)
    assert heard == ["other"]
    assert not system.dead_letters


@pytest.mark.parametrize("name", ["context.schedule_once", "schedule_once"])
@with_each_receiver
async def test_it_is_too_late_to_cancel_a_handled_message(
    system: ActorSystem, name: str, kind: str
) -> None:
    timer = await set_timer(await system.spawn(Alarm), TIMERS[name], await busy(system, kind))
    await asyncio.sleep(200)
    assert not await cancel(system, timer)
    assert heard == ["ring"]


async def test_it_is_too_late_to_cancel_a_dead_letter(system: ActorSystem) -> None:
    ref = await system.spawn(Alarm)
    timer = await set_timer(await system.spawn(Alarm), TIMERS["schedule_once"], ref)
    await ref.stop()
    await asyncio.sleep(20)
    assert not await cancel(system, timer)
    assert len(system.dead_letters) == 1


@with_each_timer
@pytest.mark.parametrize("kind", ["plain", "bounded", "concurrent"])
async def test_cancel_takes_back_stashed_messages(
    system: ActorSystem, start: Start, kind: str
) -> None:
    ref = await RECEIVERS[kind](system)
    await ref.ask(Run(lambda actor: setattr(actor, "is_stashing", True)))
    timer = await set_timer(ref, start, ref)
    await ref.tell("other")
    await asyncio.sleep(35)
    assert await cancel(system, timer)
    await ref.ask(Run(lambda actor: setattr(actor, "is_stashing", False)))
    assert await ref.ask(Run(lambda actor: actor.context.unstash_all())) == 1
    await asyncio.sleep(100)
    assert heard == ["other"]


@with_each_timer
@with_each_receiver
async def test_a_restart_takes_back_the_messages_to_the_actor_itself(
    system: ActorSystem, start: Start, kind: str
) -> None:
    async def set_timer_and_crash(actor: Alarm) -> None:
        started = start(actor, actor.context.self_ref)
        if isinstance(started, Program):
            await actor.context.run_free(started)  # pyright: ignore[reportUnknownArgumentType]
        await asyncio.sleep(15)
        crash(actor)

    ref = await RECEIVERS[kind](system)
    if kind == "concurrent":
        await ref.tell(20)  # occupies the other handler
    for _ in range(2):
        with pytest.raises(RuntimeError, match="planned"):
            await ref.ask(Run(set_timer_and_crash))
        await asyncio.sleep(100)
        if kind == "concurrent":
            await ref.tell(20)
    await ref.ask(Run(lambda actor: actor.context.schedule_once(1, "new")))
    await asyncio.sleep(100)
    assert heard == ["new"]
    assert not system.dead_letters


@with_each_timer
async def test_a_restart_takes_back_stashed_messages(system: ActorSystem, start: Start) -> None:
    ref = await system.spawn(Alarm)
    await ref.ask(Run(lambda actor: setattr(actor, "is_stashing", True)))
    await set_timer(ref, start, ref)
    await ref.tell("other")
    await asyncio.sleep(35)
    with pytest.raises(RuntimeError, match="planned"):
        await ref.ask(Run(crash))
    await asyncio.sleep(100)
    assert heard == ["other"]


@with_each_timer
@pytest.mark.parametrize("restarted", ["owner", "receiver"])
async def test_a_restart_keeps_the_messages_between_two_actors(
    system: ActorSystem, start: Start, restarted: str
) -> None:
    owner = await system.spawn(Alarm)
    ref = await busy(system, "plain")
    await set_timer(owner, start, ref)
    await asyncio.sleep(5 if restarted == "receiver" else 15)
    with pytest.raises(RuntimeError, match="planned"):
        await (owner if restarted == "owner" else ref).ask(Run(crash))
    await asyncio.sleep(2 if restarted == "receiver" else 100)
    assert heard == ["ring"]


@with_each_timer
async def test_a_cancelled_message_is_no_dead_letter_when_its_receiver_stops(
    system: ActorSystem, start: Start
) -> None:
    ref = await system.spawn(Alarm)
    await ref.tell(50)
    timer = await set_timer(await system.spawn(Alarm), start, ref)
    await asyncio.sleep(15)
    await cancel(system, timer)
    await ref.stop("now")
    assert not system.dead_letters


@pytest.mark.parametrize("overflow", ["block", "reject", "drop_newest"])
async def test_a_cancelled_message_leaves_its_room_in_a_bounded_mailbox(
    system: ActorSystem, overflow: Any
) -> None:
    ref = await system.spawn(Alarm, mailbox=MemoryMailbox(1, overflow=overflow))
    timer = await set_timer(ref, TIMERS["schedule_once"], ref)
    await ref.tell(50)
    await asyncio.sleep(15)
    await cancel(system, timer)
    ref.tell_nowait("other")
    await asyncio.sleep(100)
    assert heard == ["other"]


async def test_a_failed_restart_makes_no_dead_letter_of_a_cancelled_message(
    system: ActorSystem,
) -> None:
    class Fragile(Alarm):
        def on_restart(self, error: BaseException) -> None:
            raise ConnectionError

    async def set_timer_and_crash(actor: Alarm) -> None:
        actor.context.schedule_once(10, "ring")
        await asyncio.sleep(15)
        crash(actor)

    ref = await system.spawn(Fragile)
    await ref.tell(Run(set_timer_and_crash))
    await asyncio.sleep(100)
    assert not system.dead_letters


async def test_a_cancelled_message_does_not_start_a_virtual_actor_again(
    system: ActorSystem,
) -> None:
    class Visitor(Alarm):
        def on_started(self) -> None:
            heard.append("started")

        def stop_policy(self) -> StopMode:
            return StopMode.ONE_TIME

    async def cancel_late(actor: Alarm) -> None:
        timer = actor.context.schedule_once(10, "ring")
        await asyncio.sleep(15)
        timer.cancel()

    await VirtualActorRegistry(system).tell(Visitor, "ada", Run(cancel_late))
    await asyncio.sleep(100)
    assert heard == ["started"]


class Delay(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        await asyncio.sleep(50)
        return await next_fn(ctx, message)


class LastRing(Alarm):
    def stop_policy(self) -> AfterMessage:
        return AfterMessage("ring")


@with_each_timer
async def test_cancel_takes_back_a_message_that_waits_in_a_middleware(
    system: ActorSystem, start: Start
) -> None:
    ref = await system.spawn(LastRing, middlewares=[Delay()])
    timer = await set_timer(await system.spawn(Alarm), start, ref)
    await asyncio.sleep(35)
    assert await cancel(system, timer)
    await asyncio.sleep(200)
    assert heard == []
    assert ref.is_alive
    assert not system.dead_letters


async def test_a_handler_that_cancels_its_own_timer_can_be_retried(system: ActorSystem) -> None:
    class Flaky(Actor[str]):
        def on_started(self) -> None:
            self.timer = self.context.every(10, "ring")

        def on_receive(self, message: str) -> None:
            self.timer.cancel()
            heard.append(message)
            if len(heard) == 1:
                raise ConnectionError

    await system.spawn(Flaky, middlewares=[RetryMiddleware(recurs(1), on=ConnectionError)])
    await asyncio.sleep(100)
    assert heard == ["ring", "ring"]


@in_one_world  # the simulator keeps the timers that have fired
async def test_the_runtime_forgets_a_timer_that_nobody_holds(system: ActorSystem) -> None:
    ref = await system.spawn(Alarm)
    held: list[weakref.ref[object]] = []
    await ref.ask(Run(lambda actor: held.append(weakref.ref(actor.context.every(10, "ring")))))
    await asyncio.sleep(15)
    with pytest.raises(RuntimeError, match="planned"):
        await ref.ask(Run(crash))
    await asyncio.sleep(15)
    gc.collect()
    assert held[0]() is None


@pytest.mark.search
@with_each_receiver
@pytest.mark.parametrize("method", ["schedule_once", "every"])
def test_no_order_delivers_a_message_after_its_timer_was_cancelled(kind: str, method: str) -> None:
    def cancel_and_note(timer: Any, actor: Alarm) -> None:
        timer.cancel()
        heard.append("cancelled")

    async def scenario(sim: Simulation) -> None:
        heard.clear()
        ref = await RECEIVERS[kind](sim.system)
        timer = await ref.ask(Run(lambda actor: getattr(actor.context, method)(1, "ring", ref)))
        await ref.tell(1)
        await ref.ask(Run(partial(cancel_and_note, timer)))
        await asyncio.sleep(10)
        assert heard[-1] == "cancelled"

    verdict = explore(scenario, scaled(30), seed=SEED)
    assert verdict.ok, verdict
