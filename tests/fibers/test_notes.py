"""An error tells the path it took: blocks, operations, programs and actors."""

import asyncio
import logging
import pickle
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from traceback import extract_tb
from typing import Any

import pytest
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Program,
    fail,
    free_ask,
    free_call,
    free_sleep,
    handler,
    program,
    pure,
)
from effactor.errors import AskFailed


@dataclass(frozen=True)
class Price(Message[int, KeyError]):
    text: str


@program
def parse(text: str) -> Do[int]:
    yield from free_sleep(1)
    return (yield from free_call(int, text))


async def parse_later(text: str) -> int:
    return int(text)


class Till(Actor[Price]):
    """Dies of what it cannot parse."""

    @handler
    def price(self, message: Price) -> Program[int]:
        if message.text == "declared":
            raise KeyError(message.text)
        return parse(message.text).named("pricing")


@program
def shop(till: ActorRef[Price], text: str) -> Do[int, AskFailed | KeyError]:
    yield from free_sleep(1)
    return (yield from free_ask(till, Price(text)))


@program
def mall(till: ActorRef[Price], text: str) -> Do[int, AskFailed | KeyError]:
    return (yield from shop(till, text))


def notes_of(
    world: World, make: Callable[[ActorSystem, ActorRef[Price]], Awaitable[Any]]
) -> list[str]:
    async def body(system: ActorSystem) -> BaseException:
        till = await system.spawn(Till, "till")
        with pytest.raises((ValueError, KeyError)) as caught:
            await make(system, till)
        return caught.value

    return getattr(world.run(body), "__notes__", [])


def test_a_handlers_exception_names_operation_program_actor_and_who_asked(world: World) -> None:
    notes = notes_of(world, lambda system, till: system.run_free(mall(till, "x")))
    assert notes[:3] == [
        "in /sim/till: call int(<str>)",
        "in 'pricing'",
        "in /sim/till: handling Price(<str>)",
    ]
    assert notes[3].startswith("the ask was sent in\n")
    assert [line.rpartition(" in ")[2] for line in notes[3].splitlines()[1:]] == ["mall", "shop"]
    assert notes[4:] == []


def test_a_plain_ask_gets_the_handlers_notes(world: World) -> None:
    notes = notes_of(world, lambda _, till: till.ask(Price("x")))
    assert notes[-1] == "in /sim/till: handling Price(<str>)"


def test_a_declared_failure_is_left_as_it_is(world: World) -> None:
    assert notes_of(world, lambda system, till: system.run_free(mall(till, "declared"))) == []


def test_an_awaited_call_names_itself(world: World) -> None:
    notes = notes_of(world, lambda system, _: system.run_free(free_call(parse_later, "x")))
    assert notes == ["in /sim/call#1: call parse_later(<str>)"]


class Sharing(Actor[int]):
    """Raises the same object each time, as a module may have constants for its errors."""

    def __init__(self, error: Exception) -> None:
        self.error = error

    @handler
    def share(self, message: int) -> Program[None]:
        return free_call(self.raises, message).named("sharing")

    def raises(self, message: int) -> None:
        raise self.error


@pytest.fixture
def no_log(caplog: pytest.LogCaptureFixture) -> None:
    """Each raise adds to the traceback of a shared exception, so a hundred logs take seconds."""
    caplog.set_level(logging.CRITICAL, "effactor")


@pytest.mark.usefixtures("no_log")
def test_an_exception_that_is_raised_again_has_the_notes_of_the_last_time(world: World) -> None:
    shared = ValueError("shared")

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(lambda: Sharing(shared), "one")
        for number in range(100):
            with pytest.raises(ValueError, match="shared"):
                await ref.ask(number)

    world.run(body)
    assert shared.__notes__ == [
        "in 'sharing'",
        "in /sim/one: call Sharing.raises(99)",
        "in /sim/one: handling 99",
    ]


def test_an_awaited_call_replaces_the_note_of_a_plain_call(world: World) -> None:
    shared = ValueError("shared")

    def at_once() -> None:
        raise shared

    async def later() -> None:
        raise shared

    @program
    def both() -> Do[None]:
        with pytest.raises(ValueError, match="shared"):
            yield from free_call(at_once)
        yield from free_call(later)

    [note] = notes_of(world, lambda system, _: system.run_free(both()))
    assert note.endswith("later()")


@pytest.mark.usefixtures("no_log")
def test_an_exception_that_many_actors_raise_keeps_the_latest_notes(world: World) -> None:
    shared = ValueError("shared")

    async def body(system: ActorSystem) -> None:
        for number in range(100):
            ref = await system.spawn(lambda: Sharing(shared))
            with pytest.raises(ValueError, match="shared"):
                await ref.ask(number)

    world.run(body)
    assert len(shared.__notes__) == 20
    assert shared.__notes__[-1] == "in /sim/Sharing#100: handling 99"


def test_what_was_reported_of_an_exception_is_not_reported_again(world: World) -> None:
    """Python adds to the traceback of an exception whenever it is raised."""
    shared = ValueError("shared")
    lengths: list[int] = []

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(lambda: Sharing(shared))
        for number in range(5):
            await ref.tell(number)
            await asyncio.sleep(1)
            lengths.append(len(extract_tb(shared.__traceback__)))

    world.run(body)
    assert len(set(lengths)) == 1
    assert pickle.loads(pickle.dumps(shared)).args == shared.args


@dataclass(frozen=True)
class FrozenError(Exception):
    text: str


def test_a_frozen_exception_does_without_notes(world: World) -> None:
    def broken() -> None:
        raise FrozenError("x")

    async def body(system: ActorSystem) -> Any:
        with pytest.raises(FrozenError) as caught:
            await system.run_free(free_call(broken).named("n"))
        return caught.value

    assert not hasattr(world.run(body), "__notes__")


def test_a_function_that_raises_after_an_operation_is_not_blamed_on_it(world: World) -> None:
    notes = notes_of(world, lambda system, _: system.run_free(free_call(str, "x").map(int)))
    assert notes == []


@pytest.mark.parametrize("source", [pure(1), free_sleep(0)])
@pytest.mark.parametrize("how", ["bind", "map", "lash"])
def test_a_program_where_a_function_belongs_is_told_of_then(
    world: World, source: Any, how: str
) -> None:
    value = source.then(fail("x")) if how == "lash" else source
    broken = getattr(value, how)(pure(2))

    async def body(system: ActorSystem) -> BaseException:
        with pytest.raises(TypeError, match="not callable") as caught:
            await system.run_free(broken)
        return caught.value

    notes = getattr(world.run(body), "__notes__", [])
    assert [note for note in notes if "write then(program)" in note]
