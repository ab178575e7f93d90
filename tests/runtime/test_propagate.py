"""`ActorSystem(propagate=...)`: context variables follow messages and programs."""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import Context, ContextVar
from typing import Any

import pytest
from worlds import World

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_sleep,
    gather,
    handler,
    pool,
    program,
    virtual,
)
from effactor.actors import stash, unstash_all
from effactor.topics import Subscription, topic
from effactor_interpreters.runtime.system.actor_system import system_of

REQUEST: ContextVar[str] = ContextVar("request")
OTHER: ContextVar[str] = ContextVar("other", default="")
NEWS = topic("news", str)


def run(world: World, body: Callable[[ActorSystem], Awaitable[None]]) -> None:
    async def whole(outer: ActorSystem) -> None:
        async with ActorSystem("shop", propagate=[REQUEST]) as system:
            system_of(system).cells_are_tasks = system_of(outer).cells_are_tasks
            await body(system)

    world.run(whole)


def request(name: str, work: Callable[[], Awaitable[Any]]) -> asyncio.Task[Any]:
    async def serve() -> Any:
        REQUEST.set(name)
        return await work()

    return asyncio.create_task(serve())


def seen() -> str:
    return REQUEST.get("unset")


class Witness(Actor[Any]):
    async def on_started(self) -> None:
        await asyncio.sleep(0.1)
        self.log = [seen()]

    @handler
    def at_once(self, message: str) -> Any:
        if message == "set":
            REQUEST.set("its own")
            OTHER.set("kept")
        elif message == "later":
            self.context.schedule_once(1, "note")
        elif message == "note":
            self.log.append(seen())
        return {"log": self.log, "other": OTHER.get()}.get(message, seen())

    @handler
    async def slowly(self, seconds: int) -> str:
        await asyncio.sleep(seconds)
        return seen()

    @handler
    def as_program(self, seconds: float) -> Any:
        return gather([free_sleep(seconds).then(free_call(seen))]).map(lambda results: results[0])


@pytest.mark.parametrize("message", ["now", 1, 1.0])
@pytest.mark.parametrize("kind", ["plain", "pool", "concurrent"])
def test_a_handler_sees_the_value_of_its_sender(world: World, kind: str, message: object) -> None:
    async def body(system: ActorSystem) -> None:
        how: Any = {"concurrency": 2} if kind == "concurrent" else {}
        factory = pool(Witness, 2) if kind == "pool" else Witness
        ref = await request("spawner", lambda: system.spawn(factory, **how))
        asks = [request(name, lambda: ref.ask(message)) for name in "abc"]
        assert await asyncio.gather(*asks, ref.ask(message)) == ["a", "b", "c", "unset"]
        assert await ref.ask("log") == ["unset"]

    run(world, body)


def test_what_a_handler_sets_does_not_reach_the_next_message(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Witness)
        assert [await ref.ask(message) for message in ("set", "now", "other")] == [
            "its own",
            "unset",
            "kept",
        ]
        asks = [ref.ask_nowait(message) for message in (1, "set", "now")]  # in one turn
        assert await asyncio.gather(*asks) == ["unset", "its own", "unset"]

    run(world, body)


@pytest.mark.parametrize("at_once", [1, 2])
def test_values_follow_programs_to_virtual_and_ephemeral_actors(world: World, at_once: int) -> None:
    @program
    def branch(name: str) -> Do[Any, Any]:
        if name:
            REQUEST.set(name)
        yield from free_sleep(1)
        return (yield from free_ask(virtual(Witness, "w"), 1)), (yield from free_ask(Witness, 1))

    async def body(system: ActorSystem) -> None:
        both = gather([branch("own"), branch("")], concurrency=at_once)
        result = await request("a", lambda: system.run_free(both))
        assert result == [("own", "own"), ("a", "a")]
        assert await system.run_free(both) == [("own", "own"), ("unset", "unset")]
        assert seen() == "unset"

    run(world, body)


@pytest.mark.parametrize("group", [None, "readers"])
def test_values_follow_tells_timers_and_topics(world: World, group: str | None) -> None:
    class Reader(Witness):
        def subscriptions(self) -> Any:
            return [Subscription(NEWS, group=group)]

    async def body(system: ActorSystem) -> None:
        ref = await request("spawner", lambda: system.spawn(Reader))
        await request("told", lambda: ref.tell("note"))
        await asyncio.sleep(1)
        await request("published", lambda: system.publish(NEWS, "note"))
        await asyncio.sleep(1)
        await request("timer", lambda: ref.tell("later"))
        await request("between", lambda: ref.tell(3))
        await asyncio.sleep(9)
        assert await ref.ask("log") == ["unset", "told", "published", "timer"]

    run(world, body)


class Later(Actor[str]):
    is_open = False

    @handler
    def receive(self, message: str) -> Any:
        if message == "open":
            self.is_open = True
            return unstash_all()
        return seen() if self.is_open else stash()


def test_a_stashed_message_keeps_its_values(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Later)
        early = request("early", lambda: ref.ask("early"))
        await asyncio.sleep(1)
        await request("opener", lambda: ref.ask("open"))
        assert await early == "early"

    run(world, body)


async def test_values_follow_into_threads_and_out_of_them() -> None:
    async with ActorSystem(propagate=[REQUEST]) as system:
        ref = await request("spawner", lambda: system.spawn(Witness, dispatcher="thread"))

        def in_thread() -> Any:
            REQUEST.set("thread")
            ref.tell_threadsafe("note")
            return ref.ask_threadsafe("now").result()

        assert await request("a", lambda: ref.ask("now")) == "a"
        assert (
            await request("b", lambda: system.run_free(free_call(asyncio.to_thread, seen))) == "b"
        )
        assert await asyncio.to_thread(Context().run, in_thread) == "thread"
        assert await ref.ask("log") == ["unset", "thread"]


@pytest.mark.parametrize("given", [REQUEST, ["request"], "request", None])
def test_only_context_variables_can_be_propagated(given: Any) -> None:
    with pytest.raises(
        TypeError, match="propagate must be True or a list of ContextVar objects, got"
    ):
        ActorSystem(propagate=given)


@pytest.mark.parametrize("size", [0, 2])
def test_a_recurring_timer_carries_no_values(world: World, size: int) -> None:
    log: list[str] = []

    class Clock(Actor[str]):
        @handler
        def receive(self, message: str) -> None:
            if message == "start":
                self.context.every(1, "tick", ref[0])
            log.append(seen())

    ref: list[Any] = []

    async def body(system: ActorSystem) -> None:
        ref.append(await system.spawn(pool(Clock, size) if size else Clock))
        await request("a", lambda: ref[0].ask("start"))
        await asyncio.sleep(2.9)

    run(world, body)
    assert log[:2] == ["a", "unset"]
