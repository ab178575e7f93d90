"""What an actor sees of context variables: with `propagate=True`, and without `propagate`."""

import asyncio
import gc
import io
import logging
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Generator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

import pytest
import sniffio
from worlds import World, in_one_of_each

from effactor import (
    Actor,
    ActorRef,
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
from effactor.actors import AfterIdle, SendOptions
from effactor.brokers import MemoryBroker
from effactor.programs import step_key
from effactor.topics import Subscription, topic
from effactor_interpreters.runtime.system.actor_system import system_of

# They have no defaults, so they cannot be unset by setting them.
USER: ContextVar[str] = ContextVar("user")
ORDER: ContextVar[str] = ContextVar("order")
SESSION: ContextVar[object] = ContextVar("session")
INTERNAL: ContextVar[str] = ContextVar("effactor_of_a_new_feature", default="unset")
NEWS = topic("news", str)


def run(world: World, body: Callable[[ActorSystem], Awaitable[None]], **options: Any) -> None:
    async def whole(outer: ActorSystem) -> None:
        async with ActorSystem("shop", **options) as system:
            system_of(system).cells_are_tasks = system_of(outer).cells_are_tasks
            await body(system)

    world.run(whole)


def request(
    value: str, work: Callable[[], Awaitable[Any]], variable: ContextVar[Any] = USER
) -> asyncio.Task[Any]:
    async def serve() -> Any:
        variable.set(value)
        return await work()

    return asyncio.create_task(serve())


def user() -> str:
    return USER.get("nobody")


@contextmanager
def bound(variable: ContextVar[str], value: str) -> Generator[None]:
    token = variable.set(value)
    try:
        yield
    finally:
        variable.reset(token)


class Witness(Actor[Any]):
    """Notes the user in its constructor, in its hooks, and for each note."""

    def __init__(self) -> None:
        self.log = [user()]

    def on_started(self) -> None:
        self.log.append(user())

    @handler
    def at_once(self, message: str) -> Any:
        if message == "fail":
            raise ValueError(message)
        if message == "note":
            self.log.append(user())
        elif message == "later":
            self.context.schedule_once(1, "note")
        elif message == "often":
            self.context.every(1, "note")
        elif message == "log":
            return self.log
        return user()

    @handler
    async def slowly(self, seconds: int) -> str:
        await asyncio.sleep(seconds)
        return user()

    @handler
    def as_program(self, seconds: float) -> Any:
        return gather([free_sleep(seconds).then(free_call(user))]).map(lambda results: results[0])


class Runner(Actor[Any]):
    def on_receive(self, message: Callable[[], Any]) -> Any:
        return message()


async def spawn(system: ActorSystem, kind: str, actor: type[Actor[Any]]) -> ActorRef[Any]:
    if kind == "virtual":
        ref: ActorRef[Any] = virtual(actor, "a")
        return ref
    if kind == "pool":
        return await system.spawn(pool(actor, 1))
    if kind == "concurrent":
        return await system.spawn(actor, concurrency=2)
    return await system.spawn(actor)


each_kind = pytest.mark.parametrize("kind", ["plain", "pool", "concurrent", "virtual"])


# ------------------------------------------------------------ the start of the system


@each_kind
@pytest.mark.parametrize("propagate", [False, True])
@in_one_of_each
def test_an_actor_has_the_variables_of_the_start_and_not_of_its_spawner(
    world: World, kind: str, propagate: bool
) -> None:
    async def body(_: ActorSystem) -> None:
        system = ActorSystem(propagate=propagate)
        USER.set("start")
        async with system:
            USER.set("ada")
            ref = await spawn(system, kind, Witness)
            assert await system.ask(ref, "log") == ["start", "start"]
            with pytest.raises(ValueError, match="fail"):
                await system.ask(ref, "fail")
            await asyncio.sleep(5)
            assert await system.ask(ref, "log") == ["start", "start"]  # of the new instance
            assert await system.ask(ref, 1) == ("ada" if propagate else "start")

    world.run(body)


@in_one_of_each
def test_the_constructor_of_a_class_without_hooks_runs_in_its_actors_context(world: World) -> None:
    class Simple(Runner):
        def __init__(self) -> None:
            ORDER.set(f"of {user()}")

    async def body(system: ActorSystem) -> None:
        USER.set("ada")
        simple = await system.spawn(Simple)
        assert ORDER.get(None) is None
        assert await simple.ask(ORDER.get) == "of nobody"

    run(world, body)


@in_one_of_each
def test_a_system_without_a_block_has_the_variables_of_its_creation(world: World) -> None:
    async def body(_: ActorSystem) -> None:
        USER.set("creation")
        system = ActorSystem()
        USER.set("ada")
        ref = await system.spawn(Witness)
        assert await ref.ask("now") == "creation"
        await system.shutdown()

    world.run(body)


@in_one_of_each
def test_a_child_has_nothing_of_the_handler_that_spawns_it(world: World) -> None:
    class Parent(Actor[str]):
        async def on_receive(self, message: str) -> Any:
            USER.set(message)
            child = await self.context.spawn(Witness)
            ephemeral = await self.context.run_free(free_ask(Witness, "now"))
            return await child.ask("now"), ephemeral

    async def body(system: ActorSystem) -> None:
        parent = await system.spawn(Parent)
        assert await parent.ask("ada") == ("nobody", "nobody")

    run(world, body)


@in_one_of_each
def test_timers_and_threads_have_nothing_of_the_spawner(world: World) -> None:
    async def body(system: ActorSystem) -> None:
        USER.set("ada")
        in_thread = await system.spawn(Witness, dispatcher="thread")
        assert await in_thread.ask("now") == "nobody"
        ref = await system.spawn(Witness)
        await ref.ask("later")
        await asyncio.sleep(5)
        assert await ref.ask("log") == ["nobody"] * 3

    run(world, body)


# ------------------------------------------------------------ from the sender


@each_kind
@pytest.mark.parametrize("message", ["now", 1, 1.0])
@in_one_of_each
def test_a_handler_sees_all_variables_of_its_sender(
    world: World, kind: str, message: object
) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, kind, Witness)
        asks = [request(name, lambda: system.ask(ref, message)) for name in "abc"]
        assert await asyncio.gather(*asks, system.ask(ref, message)) == ["a", "b", "c", "nobody"]

    run(world, body, propagate=True)


@in_one_of_each
def test_a_handler_keeps_what_its_hooks_have_set_unless_the_sender_has_a_value(
    world: World,
) -> None:
    class Named(Witness):
        def on_started(self) -> None:
            USER.set("hook")

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Named)
        assert await request("ada", lambda: ref.ask("now")) == "ada"
        assert await ref.ask("now") == "hook"

    run(world, body, propagate=True)


@each_kind
@in_one_of_each
def test_what_a_handler_sets_ends_with_its_message(world: World, kind: str) -> None:
    def set_at_once() -> str:
        USER.set("handler")
        return user()

    async def set_and_wait() -> str:
        USER.set("handler")
        await asyncio.sleep(1)
        return user()

    async def body(system: ActorSystem) -> None:
        ref = await spawn(system, kind, Runner)
        works = [set_at_once, user, set_and_wait, user]
        asks = [system.ask(ref, work) for work in works]
        assert await asyncio.gather(*asks) == ["handler", "nobody", "handler", "nobody"]
        assert user() == "nobody"

    run(world, body, propagate=True)


@pytest.mark.parametrize("is_in_handler", [False, True])
@in_one_of_each
def test_branches_have_their_own_values_and_valid_tokens(world: World, is_in_handler: bool) -> None:
    @program
    def branch(name: str, seconds: int) -> Do[Any, Any]:
        with bound(ORDER, name):
            with bound(USER, name):
                inner = yield from free_ask(Witness, seconds)
            yield from free_sleep(seconds)
            outer = yield from free_ask(Witness, seconds)
            return inner, outer, ORDER.get()

    def make_both() -> Any:
        return gather([branch("a", 1), branch("b", 2)])

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Runner)
        result = await (ref.ask(make_both) if is_in_handler else system.run_free(make_both()))
        assert result == [("a", "nobody", "a"), ("b", "nobody", "b")]

    run(world, body, propagate=True)


@pytest.mark.parametrize("group", [None, "readers"])
@in_one_of_each
def test_all_variables_follow_tells_timers_and_topics(world: World, group: str | None) -> None:
    class Reader(Witness):
        def subscriptions(self) -> Any:
            return [Subscription(NEWS, group=group)]

    async def body(system: ActorSystem) -> None:
        ref = await request("spawner", lambda: system.spawn(Reader))
        await request("told", lambda: ref.tell("note"))
        await asyncio.sleep(2)
        await request("published", lambda: system.publish(NEWS, "note"))
        await asyncio.sleep(2)
        await request("timer", lambda: ref.tell("later"))
        await asyncio.sleep(4)
        await request("recurring", lambda: ref.tell("often"))
        await asyncio.sleep(4)
        log = await ref.ask("log")
        assert log[2:6] == ["told", "published", "timer", "nobody"]

    run(world, body, propagate=True)


@in_one_of_each
def test_a_publication_that_has_waited_has_nothing_of_who_lets_it_in(world: World) -> None:
    broker = MemoryBroker()

    class Reader(Witness):
        def subscriptions(self) -> Any:
            return [Subscription(NEWS)]

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Reader)
        publication = broker._backend.prepare(NEWS, "note", None)
        with bound(USER, "ada"):
            broker._backend.accept(*publication)
        await asyncio.sleep(2)
        assert await ref.ask("log") == ["nobody", "nobody", "nobody"]

    run(world, body, propagate=True, broker=broker)


@in_one_of_each
def test_all_variables_follow_into_a_thread_and_a_streamed_reply(world: World) -> None:
    class Streamer(Actor[str]):
        async def on_receive(self, message: str) -> AsyncIterator[str]:
            for _ in range(2):
                await asyncio.sleep(1)
                yield user()

    async def body(system: ActorSystem) -> None:
        in_thread = await system.spawn(Witness, dispatcher="thread")
        streamer = await system.spawn(Streamer)
        USER.set("ada")
        assert await in_thread.ask("now") == "ada"
        assert [item async for item in streamer.ask_stream("go")] == ["ada", "ada"]

    run(world, body, propagate=True)


# ------------------------------------------------------------ what does not follow


@pytest.mark.parametrize("variable", [INTERNAL, sniffio.current_async_library_cvar])
@in_one_of_each
def test_internal_and_task_bound_variables_reach_no_actor(
    world: World, variable: ContextVar[Any]
) -> None:
    async def body(_: ActorSystem) -> None:
        token = variable.set("of the sender")
        async with ActorSystem(propagate=True) as system:
            ref = await system.spawn(Runner)
            assert await ref.ask(variable.get) != "of the sender"
            variable.reset(token)  # the shutdown asks anyio, which reads the variable of sniffio

    world.run(body)


@in_one_of_each
def test_the_key_of_a_message_is_in_its_program_and_not_in_what_that_asks(world: World) -> None:
    def key() -> str:
        try:
            return step_key()
        except RuntimeError:
            return "none"

    @program
    def keys() -> Do[Any, Any]:
        yield from free_sleep(1)
        return key(), (yield from free_ask(Runner, key))

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Runner)
        own, of_other = await ref.ask(keys, options=SendOptions(id="m-1"))
        assert own == "m-1"
        assert of_other != "m-1"
        assert await ref.ask(key) != "m-1"

    run(world, body, propagate=True)


# ------------------------------------------------------------ operating


async def test_the_failure_of_a_tell_is_logged_with_the_variables_of_its_sender() -> None:
    users: list[str] = []

    def note(_record: logging.LogRecord) -> bool:
        users.append(user())
        return False

    log = logging.getLogger("effactor.actor")
    log.addFilter(note)
    try:
        async with ActorSystem(propagate=True) as system:
            ref = await system.spawn(Witness)
            await request("ada", lambda: ref.tell("fail"))
            await ref.ask("now")
    finally:
        log.removeFilter(note)
    assert users[0] == "ada"


class Session:
    """What a request has in a variable."""


class Ticking(Actor[str]):
    def on_receive(self, message: str) -> None:
        self.context.every(1000, "tick")


class Idling(Actor[str]):
    def on_receive(self, message: str) -> None:
        pass

    def stop_policy(self) -> AfterIdle:
        return AfterIdle(1000)


class Consuming(Actor[str]):
    def on_receive(self, message: str) -> None:
        pass

    def subscriptions(self) -> list[Subscription[str]]:
        return [Subscription(NEWS, group="readers")]


@pytest.mark.parametrize("kind", [Ticking, Idling, Consuming])
async def test_an_actor_keeps_no_request_alive(kind: type[Actor[str]]) -> None:
    async def serve() -> weakref.ref[Session]:
        session = Session()
        SESSION.set(session)
        ref = await system.spawn(kind)
        await ref.ask("begin")
        return weakref.ref(session)

    async with ActorSystem(propagate=True) as system:
        session = await asyncio.create_task(serve())
        await asyncio.sleep(0)  # the loop lets go of that task
        gc.collect()
        assert session() is None


async def test_a_dump_shows_where_a_handler_waits() -> None:
    async with ActorSystem(propagate=True) as system:
        ref = await system.spawn(Runner)
        opened = asyncio.Event()

        async def wait() -> None:
            await opened.wait()

        reply = ref.ask_nowait(wait)
        await asyncio.sleep(0)
        text = io.StringIO()
        system.dump(text)
        opened.set()
        await reply
    assert "test_all_context_variables.py" in text.getvalue()


@pytest.mark.parametrize("propagate", [True, [USER]])
async def test_a_long_chain_of_asks_fits_on_the_stack(propagate: Any) -> None:
    class Link(Actor[int]):
        def on_receive(self, message: int) -> Any:
            return free_ask(Link, message - 1) if message else user()

    async with ActorSystem(propagate=propagate) as system:
        assert await request("ada", lambda: system.run_free(free_ask(Link, 60))) == "ada"
