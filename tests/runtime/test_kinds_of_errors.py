"""A handler's error reaches its asker on every path, whatever its class does with attributes."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Final

import pytest
from every_interpreter import Interpreter, dry, durable, live, simulation
from ordinary_classes import ERRORS, FalseError
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    HandlerFailed,
    MemoryMailbox,
    Message,
    Middleware,
    Program,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_thread,
    gather,
    handler,
    pool,
    program,
    pure,
    virtual,
)
from effactor.interpreters import Simulation
from effactor.programs import checkpoint

each_kind = pytest.mark.parametrize("kind", ERRORS)


@dataclass(frozen=True)
class Refuse(Message[None, Exception]):
    """Its error is declared."""

    kind: str
    style: str = "def"


@dataclass(frozen=True)
class Crash(Message[None]):
    kind: str
    style: str = "def"


@dataclass(frozen=True)
class Stream:
    kind: str


def raise_error(kind: str) -> None:
    raise ERRORS[kind]("no")


async def raise_later(kind: str) -> None:
    await asyncio.sleep(0)
    raise_error(kind)


async def raise_in_checkpoint(kind: str) -> None:
    await checkpoint("raise", raise_later, kind)


STYLES: Final = {
    "def": raise_error,
    "async": raise_later,
    "checkpoint": raise_in_checkpoint,
    "call": lambda kind: free_call(raise_later, kind),
    "thread": lambda kind: free_thread(raise_error, kind),
    "failure": lambda kind: fail(ERRORS[kind]("no")),
}


class Refuser(Actor):
    @handler
    def refuse(self, message: Refuse | Crash) -> Any:
        return STYLES[message.style](message.kind)

    @handler
    async def stream(self, message: Stream) -> AsyncIterator[int]:
        yield 1
        raise_error(message.kind)


class PersistentRefuser(Refuser):
    persistent = True


SPAWN_OPTIONS: Final[list[dict[str, Any]]] = [
    {},
    {"middlewares": [Middleware()]},
    {"mailbox": MemoryMailbox(5)},
    {"concurrency": 2},
    {"dispatcher": "thread"},
]


def assert_is_planted(error: Any, kind: str) -> None:
    assert type(error) is ERRORS[kind]
    assert error.text == "no"


async def assert_errors_arrive(system: ActorSystem, ref: Any, kind: str, style: str) -> None:
    for options in (None, SendOptions(id=f"{kind} {style}")):
        with pytest.raises(ERRORS[kind]) as raised:
            await ref.ask(Refuse(kind, style), options=options)
        assert_is_planted(raised.value, kind)
    refused = await system.run_free(free_ask(ref, Refuse(kind, style)).attempt())
    assert_is_planted(refused.failure(), kind)
    crashed = await system.run_free(free_ask(ref, Crash(kind, style)).attempt())
    assert isinstance(crashed.failure(), HandlerFailed)
    assert_is_planted(crashed.failure().cause, kind)


@each_kind
async def test_the_error_of_each_style_of_handler_arrives(system: ActorSystem, kind: str) -> None:
    for style in STYLES:
        await assert_errors_arrive(system, await system.spawn(Refuser), kind, style)


@each_kind
async def test_the_error_of_each_kind_of_actor_arrives(system: ActorSystem, kind: str) -> None:
    refs = [await system.spawn(Refuser, **options) for options in SPAWN_OPTIONS]
    refs += [await system.spawn(pool(Refuser, 2)), virtual(Refuser, "ada")]
    for ref in refs:
        await assert_errors_arrive(system, ref, kind, "def")


@each_kind
async def test_the_error_of_a_stream_arrives(system: ActorSystem, kind: str) -> None:
    ref = await system.spawn(Refuser)
    with pytest.raises(ERRORS[kind]):
        _ = [item async for item in ref.ask_stream(Stream(kind))]


@each_kind
async def test_the_error_of_a_hook_arrives(system: ActorSystem, kind: str) -> None:
    class Unready(Refuser):
        def on_started(self) -> None:
            raise_error(kind)

    with pytest.raises(ERRORS[kind]):
        await system.spawn(Unready)


@each_kind
async def test_an_error_arrives_in_a_thread(system: ActorSystem, kind: str) -> None:
    ref = await system.spawn(Refuser, dispatcher="thread")
    with pytest.raises(ERRORS[kind]):
        await asyncio.to_thread(lambda: system.block_on(ref.ask(Refuse(kind))))
    with pytest.raises(ERRORS[kind]):
        await asyncio.to_thread(lambda: ref.ask_threadsafe(Refuse(kind)).result())


@each_kind
def test_an_error_passes_the_variables_of_its_sender(world: World, kind: str) -> None:
    request = ContextVar[str]("request")

    async def body(_: ActorSystem) -> None:
        async with ActorSystem("propagating", propagate=[request]) as system:
            request.set("first")
            await assert_errors_arrive(system, await system.spawn(Refuser), kind, "async")

    world.run(body)


@each_kind
def test_the_error_of_a_persistent_actor_arrives(kind: str) -> None:
    async def scenario(sim: Simulation) -> None:
        sim.allow(ERRORS[kind])
        async with ActorSystem(store="refusers.db") as system:
            await assert_errors_arrive(system, virtual(PersistentRefuser, "ada"), kind, "def")

    simulation(scenario)


@program
def texts_of_errors(kind: str) -> Any:
    cls = ERRORS[kind]
    programs: list[Program[Any, Any]] = [
        free_ask(Refuser, Refuse(kind)),
        free_ask(virtual(Refuser, "ada"), Refuse(kind, "checkpoint")).retry(1),
        free_call(raise_in_checkpoint, kind).retry(1, on=cls).refine(cls),
        free_thread(raise_error, kind).timeout(60).refine(cls),
        gather([pure(1), fail(cls("no"))]).ensure(pure(None)),
    ]
    texts = []
    for each in programs:
        try:
            yield from each
        except cls as error:
            texts.append(error.text)
    return texts


@each_kind
@pytest.mark.parametrize("interpreter", [live, simulation, durable])
def test_a_workflow_catches_the_error(interpreter: Interpreter, kind: str) -> None:
    assert interpreter(texts_of_errors(kind)) == ["no"] * 5


@program
def raising(kind: str, is_failure: bool) -> Any:
    yield from fail(ERRORS[kind]("no")) if is_failure else pure(None)
    raise_error(kind)


@each_kind
@pytest.mark.parametrize("interpreter", [live, simulation, dry, durable])
def test_the_error_of_a_workflow_reaches_its_caller(interpreter: Interpreter, kind: str) -> None:
    for is_failure in (True, False):
        with pytest.raises(ERRORS[kind]):
            interpreter(raising(kind, is_failure))


async def test_the_log_has_the_traceback_of_an_error_that_is_false(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with ActorSystem() as system:
        ref: ActorRef[Any] = await system.spawn(Refuser)
        await ref.tell(Crash("false"))
    [record] = [each for each in caplog.records if each.levelno == logging.ERROR]
    assert record.exc_info
    assert record.exc_info[0] is FalseError
