"""Any awaitable that a handler or hook returns is awaited inside the actor."""

import asyncio
import types
from collections.abc import Awaitable, Callable, Generator
from dataclasses import make_dataclass
from typing import Any, Final

import pytest
from returns.future import future_safe
from returns.io import IOSuccess
from worlds import in_one_of_each, in_one_world

from effactor import Actor, ActorSystem, Middleware, pure
from effactor.actors._message import PLAIN_REPLY_TYPES
from effactor_interpreters.runtime.state import handler_outcomes


class Lazy:
    """Calls its function when it is awaited, like the query of an ORM."""

    def __init__(self, function: Callable[[], Awaitable[Any]]) -> None:
        self.function = function

    def __await__(self) -> Generator[Any, Any, Any]:
        return self.function().__await__()


@types.coroutine
def generator_based(function: Callable[[], Any]) -> Generator[Any, Any, Any]:
    return (yield from function())


async def returning_lazy(function: Callable[[], Any]) -> Lazy:
    return Lazy(function)


WRAPPERS: Final[dict[str, Callable[[Callable[[], Any]], object]]] = {
    "future_safe": lambda function: future_safe(function)(),
    "own class": Lazy,
    "types.coroutine": generator_based,
    "result of async def": returning_lazy,
}
SPAWN_OPTIONS: Final[list[dict[str, Any]]] = [
    {},
    {"middlewares": [Middleware()]},
    {"concurrency": 2},
    {"dispatcher": "thread"},
]


@pytest.mark.parametrize("wrapper", WRAPPERS)
async def test_handlers_and_hooks_run_to_their_ends(system: ActorSystem, wrapper: str) -> None:
    def noting(text: str) -> object:
        async def add_note() -> str:
            await asyncio.sleep(0)
            notes.append(text)
            return text

        return WRAPPERS[wrapper](add_note)

    def noted() -> list[str]:
        return sorted(notes)

    class Noter(Actor):
        def on_started(self) -> Any:
            return noting("started")

        def on_receive(self, message: str) -> object:
            return noting(message)

        def on_stopped(self) -> Any:
            return noting("stopped")

    for options in SPAWN_OPTIONS:
        notes: list[str] = []
        ref = await system.spawn(Noter, **options)
        await ref.tell("told")
        for _ in range(2):  # live, the second ask is a direct call
            assert await ref.ask("asked") == (
                IOSuccess("asked") if wrapper == "future_safe" else "asked"
            )
        await ref.stop()
        await ref.join()
        assert noted() == ["asked", "asked", "started", "stopped", "told"]


class Caller(Actor):
    def on_receive(self, message: Callable[[], object]) -> object:
        return message()


@in_one_of_each
async def test_an_awaitable_whose_result_is_itself_is_the_reply(system: ActorSystem) -> None:
    async def connect() -> Lazy:
        return client

    client = Lazy(connect)
    ref = await system.spawn(Caller)
    assert await ref.ask(lambda: client) is client


@in_one_of_each
async def test_pure_replies_with_an_awaitable(system: ActorSystem) -> None:
    query = Lazy(pytest.fail)
    ref = await system.spawn(Caller)
    assert await ref.ask(lambda: pure(query)) is query


@in_one_of_each
async def test_a_plain_generator_does_not_hide_one_that_is_awaitable(system: ActorSystem) -> None:
    ref = await system.spawn(Caller)
    assert list(await ref.ask(lambda: (n for n in range(2)))) == [0, 1]
    assert await ref.ask(lambda: generator_based(lambda: asyncio.sleep(0, "slept"))) == "slept"


@in_one_world
async def test_the_known_classes_of_replies_are_bounded(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(handler_outcomes, "_MAX_REPLY_TYPES", 3)
    ref = await system.spawn(Caller)
    for _ in range(5):
        cls = make_dataclass("Row", [])
        assert type(await ref.ask(cls)) is cls
    assert cls in PLAIN_REPLY_TYPES
    assert len(PLAIN_REPLY_TYPES) <= 3
