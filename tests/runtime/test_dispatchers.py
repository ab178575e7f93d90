"""Blocking handlers in threads: `dispatcher="thread"` and named pools."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any, Never, override

import pytest
from common import Refused
from worlds import World, in_one_of_each, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    SendOptions,
    free_ask,
    free_sleep,
    handler,
    pool,
    pure,
)
from effactor.actors import stash, unstash_all
from effactor.errors import HandlerFailed, Unhandled
from effactor.events import Started
from effactor_interpreters.runtime.system.actor_system import system_of


@dataclass(frozen=True)
class Work(Message[Any, Refused]):
    """Do `what`."""

    what: Any


@dataclass(frozen=True)
class Items(Message[list[int]]):
    """Ask for a stream."""


@dataclass(frozen=True)
class Guarded(Message[str]):
    """Handled if it is fine."""

    fine: bool


class Blocking(Actor[Any]):
    """Its handlers must never overlap."""

    def __init__(self) -> None:
        self.busy = False
        self.seen: list[Any] = []
        self.open = False

    @handler
    def work(self, message: Work) -> Any:
        assert not self.busy
        self.busy = True
        try:
            what: Any = message.what
            self.seen.append(what)
            return what(self) if callable(what) else what
        finally:
            self.busy = False

    @handler
    async def items(self, message: Items) -> AsyncIterator[int]:
        assert asyncio.get_running_loop() is system_of(self.context.system).loop
        for n in range(3):
            await asyncio.sleep(1.0)
            yield n

    @handler(when=lambda _self, message: message.fine)
    def guarded(self, message: Guarded) -> str:
        return "fine"


def everything(actor: Blocking) -> list[Any]:
    return list(actor.seen)


def how_many(actor: Blocking) -> int:
    return len(actor.seen)


def test_one_message_at_a_time_in_the_order_they_were_sent(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref = await system.spawn(Blocking, dispatcher="thread")
        replies = await asyncio.gather(*[ref.ask(Work(n)) for n in range(50)])
        return replies, await ref.ask(Work(everything))

    replies, seen = world.run(body)
    assert sorted(replies) == list(range(50))
    assert sorted(seen[:50]) == list(range(50))
    if world.name in {"live", "queued", "tasks"}:
        assert seen[:50] == list(range(50))


async def test_a_program_or_coroutine_that_it_returns_runs_on_the_loop(system: ActorSystem) -> None:
    ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")

    def sleeping(_actor: Blocking) -> Any:
        return free_sleep(1.0).then(pure("slept"))

    async def awaiting(_actor: Blocking) -> Any:
        await asyncio.sleep(1.0)
        return asyncio.get_running_loop() is system_of(system).loop

    program = await ref.ask(Work(sleeping))
    assert program == "slept"
    assert await ref.ask(Work(awaiting)) is True


def test_what_it_raises_is_dealt_with_as_anywhere(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")

        def refuse(_actor: Blocking) -> Never:
            raise Refused

        def fail(_actor: Blocking) -> Never:
            raise KeyError("boom")

        await ref.ask(Work("before"))
        with pytest.raises(Refused):
            await ref.ask(Work(refuse))
        before = await ref.ask(Work(how_many))
        with pytest.raises(KeyError):
            await ref.ask(Work(fail))
        after = await ref.ask(Work(how_many))
        with pytest.raises(Unhandled):
            await ref.ask(Guarded(False))
        error = (await system.run_free(ref.free_ask(Work(fail)).attempt())).failure()
        return before, after, await ref.ask(Guarded(True)), error

    before, after, fine, error = world.run(body)
    assert before == 3
    assert after == 1
    assert fine == "fine"
    assert isinstance(error, HandlerFailed)


async def test_it_reads_its_envelope_and_no_other_s(system: ActorSystem) -> None:
    ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")
    other = Blocking()
    plain: ActorRef[Any] = await system.spawn(lambda: other)
    await plain.ask(Work(1))

    def look(actor: Blocking) -> Any:
        with pytest.raises(RuntimeError, match=r"context\.message: /sim/Blocking"):
            other.context.message  # noqa: B018 - it raises
        return actor.context.message.headers["n"]

    assert await ref.ask(Work(look), options=SendOptions(headers={"n": 7})) == 7


async def test_streams_and_stash_work_beside_threads(system: ActorSystem) -> None:
    class Shop(Blocking):
        def on_receive(self, message: Any) -> Any:
            if message == "open":
                self.open = True
                return unstash_all()
            return pure(message) if self.open else stash()

    ref: ActorRef[Any] = await system.spawn(Shop, dispatcher="thread")
    items = [item async for item in ref.ask_stream(Items())]
    early = asyncio.ensure_future(ref.ask("early"))
    await ref.ask(Work("x"))
    await ref.ask("open")
    assert items == [0, 1, 2]
    assert await early == "early"


async def test_a_catch_all_runs_in_a_thread_too(system: ActorSystem) -> None:
    class All(Actor[Any]):
        def on_receive(self, message: Any) -> Any:
            return message + 1

    ref: ActorRef[Any] = await system.spawn(All, dispatcher="thread")
    assert await ref.ask(1) == 2


async def test_threads_of_one_actor_overlap_if_that_is_declared(system: ActorSystem) -> None:
    class Wide(Actor[Any], concurrency=2):
        def on_receive(self, message: Any) -> Any:
            return message

    ref: ActorRef[Any] = await system.spawn(Wide, dispatcher="thread")
    assert await asyncio.gather(*[ref.ask(n) for n in range(20)]) == list(range(20))


@in_one_world
async def test_an_actor_without_handlers_is_told_to_mark_its_methods(system: ActorSystem) -> None:
    class Unmarked(Actor[Any], dispatcher="thread"):
        @override
        def on_started(self) -> None: ...

        def take(self) -> None: ...

        def add(self) -> None: ...

        def _count(self) -> None: ...

    with pytest.raises(TypeError, match=r"Unmarked has no handler; put @actormethod .* add, take$"):
        await system.spawn(Unmarked)


@in_one_world
async def test_a_def_hook_is_reason_enough_for_an_own_thread(system: ActorSystem) -> None:
    on_loop: list[bool] = []
    loop_thread = threading.get_ident()

    class Server(Actor[Never], dispatcher="thread"):
        @override
        def on_started(self) -> None:
            on_loop.append(threading.get_ident() == loop_thread)

    await system.spawn(Server)
    await system.spawn(pool(Server, 1))
    assert on_loop == [False, False]
    with pytest.raises(TypeError, match="Server has no handler"):
        await system.spawn(Server, concurrency=2)  # its hooks would run on the event loop


@in_one_world
async def test_an_actor_of_coroutines_alone_is_refused(system: ActorSystem) -> None:
    class Loopy(Actor[Work]):
        @handler
        async def work(self, message: Work) -> None: ...

    with pytest.raises(TypeError, match="Loopy has only `async def` handlers, which run on"):
        await system.spawn(Loopy, dispatcher="thread")
    with pytest.raises(ValueError, match="dispatcher must be one of 'thread', 'process', got 'io'"):
        await system.spawn(Blocking, dispatcher="io")
    assert not system_of(system).cells


async def test_asynchronous_handlers_of_a_threaded_actor_stay_on_the_loop(
    system: ActorSystem,
) -> None:
    class Mixed(Blocking):
        @handler
        async def asks(self, message: Guarded) -> Any:
            child: ActorRef[Any] = await self.context.spawn(Blocking)
            return await child.ask(Work("child")), child.is_alive

    ref: ActorRef[Any] = await system.spawn(Mixed, dispatcher="thread")
    reply: object = await ref.ask(Guarded(False))
    assert reply == ("child", True)
    assert await ref.ask(Work(2)) == 2


def _never(message: Any) -> Any: ...


# What a handler can do without awaiting. The rest needs a loop, and there is none in a thread.
OF_THE_LOOP: dict[str, Callable[[Any, ActorRef[Any]], Any]] = {
    "self_ref.tell_nowait": lambda actor, _other: actor.context.self_ref.tell_nowait("x"),
    "self_ref.ask_nowait": lambda actor, _other: actor.context.self_ref.ask_nowait("x"),
    "ref.tell_nowait": lambda _actor, other: other.tell_nowait("x"),
    "ref.ask_nowait": lambda _actor, other: other.ask_nowait("x"),
    "events.subscribe": lambda actor, _other: actor.context.system.events.subscribe(_never),
    "events.stream": lambda actor, _other: actor.context.system.events.stream(),
}


@in_one_of_each
@pytest.mark.parametrize("what", OF_THE_LOOP)
async def test_what_belongs_to_the_loop_is_refused_in_a_thread(
    system: ActorSystem, what: str
) -> None:
    ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")
    seen = Blocking()
    other: ActorRef[Any] = await system.spawn(lambda: seen)

    def misuse(actor: Blocking) -> Any:
        with pytest.raises(RuntimeError, match=r"tell_threadsafe.*return a program"):
            OF_THE_LOOP[what](actor, other)

    await ref.ask(Work(misuse))
    await asyncio.sleep(10.0)
    await other.stop()
    await other.join()
    # The calls had no effect either: nothing was sent.
    assert await ref.ask(Work(how_many)) == 2
    assert [message for message in seen.seen if message == "x"] == []


async def test_a_subscription_is_not_cancelled_from_a_thread(
    system: ActorSystem,
) -> None:
    heard: list[Any] = []
    ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")
    with system.events.subscribe(heard.append, Started) as subscription:

        def misuse(_actor: Blocking) -> Any:
            with pytest.raises(RuntimeError, match=r"cancel: .*runs on another event loop"):
                subscription.cancel()

        await ref.ask(Work(misuse))
        await system.spawn(Blocking, "heard")
    assert len(heard) == 1


async def test_a_thread_tells_its_own_actor_and_others(system: ActorSystem) -> None:
    ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")
    other: ActorRef[Any] = await system.spawn(Blocking)

    def tell(actor: Blocking) -> Any:
        for to in (actor.context.self_ref, other):
            to.tell_threadsafe(Work("told"))
            to.tell_threadsafe(Work("twice"))

    await ref.ask(Work(tell))
    await asyncio.sleep(1.0)
    assert (await ref.ask(Work(everything)))[1:3] == ["told", "twice"]
    assert (await other.ask(Work(everything)))[:2] == ["told", "twice"]


def test_what_it_returns_does_on_the_loop_what_it_may_not(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        ref: ActorRef[Any] = await system.spawn(Blocking, dispatcher="thread")
        other: ActorRef[Any] = await system.spawn(Blocking)

        def coroutine(actor: Blocking) -> Any:
            return actor.context.ask(other, Work(1))

        def program(_actor: Blocking) -> Any:
            return free_ask(other, Work(2))

        def child(actor: Blocking) -> Any:
            return actor.context.spawn(Blocking, "child")

        return (
            await ref.ask(Work(coroutine)),
            await ref.ask(Work(program)),
            (await ref.ask(Work(child))).name,
        )

    assert world.run(body) == (1, 2, "child")
