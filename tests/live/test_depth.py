"""Asks within asks run on one stack, and never so deeply that Python's recursion ends."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import Any, Final

import pytest

from effactor import Actor, ActorRef, ActorSystem, Message, Middleware, free_ask, handler
from effactor.agents import AgentActor, AgentSystem, Task

pytestmark = pytest.mark.search

DEPTH = 200


@pytest.fixture(autouse=True)
def _endless_slice(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let nothing but the depth itself send work through the run queue, as on a fast machine."""
    monkeypatch.setattr("effactor_interpreters.runtime.turns.run_queue.SLICE", 60.0)
    monkeypatch.setattr("effactor_interpreters.runtime.turns.time_slice.SECONDS", 60.0)


class Down(Message[list[int]]):
    """Go down to the last one."""


class Relay(Actor[Down]):
    """Hands on what the next one streams."""

    def __init__(self, following: ActorRef[Any] | None) -> None:
        self.following = following

    @handler
    async def down(self, message: Down) -> AsyncIterator[int]:
        yield 1
        if self.following is not None:
            async for number in self.following.ask_stream(message):
                yield number + 1


class Below(AgentActor[int, int]):
    """Asks an agent below itself."""

    async def execute(self, input: int) -> int:
        return input and 1 + (await self.context.ask(Below, Task(input - 1))).output


HELPERS: Final = 40

Asking = Callable[["Link"], Awaitable[int]]

WAYS_TO_ASK: Final[dict[str, Asking]] = {
    "ref.ask": lambda link: link.following.ask("down"),
    "with a timeout": lambda link: link.following.ask("down", timeout=600),
    "context.ask": lambda link: link.context.ask(link.following, "down"),
    "run_free": lambda link: link.context.system.run_free(free_ask(link.following, "down")),
}


class End(Actor[str]):
    def on_receive(self, message: str) -> int:
        return 0


class Link(Actor[str]):
    """Asks the next actor through nested helpers, and counts the hops."""

    def __init__(self, following: ActorRef[str], ask: Asking) -> None:
        self.following = following
        self.ask_following = ask

    async def on_receive(self, message: str) -> int:
        return 1 + await self.helper(HELPERS)

    async def helper(self, levels: int) -> int:
        return await (self.helper(levels - 1) if levels else self.ask_following(self))


@pytest.mark.parametrize("has_envelopes", [False, True])
@pytest.mark.parametrize("way", WAYS_TO_ASK)
async def test_a_chain_of_asks_through_nested_helpers(way: str, *, has_envelopes: bool) -> None:
    async with ActorSystem(propagate=has_envelopes) as system:
        middlewares = [Middleware()] if has_envelopes else []
        ref: ActorRef[str] = await system.spawn(End)
        for _ in range(DEPTH):
            ref = await system.spawn(partial(Link, ref, WAYS_TO_ASK[way]), middlewares=middlewares)
        assert await ref.ask("down") == DEPTH


async def test_a_chain_of_asks_through_many_systems() -> None:
    async with AsyncExitStack() as stack:
        systems = [await stack.enter_async_context(ActorSystem()) for _ in range(DEPTH)]
        ref: ActorRef[str] = await systems[0].spawn(End)
        for system in systems:
            ref = await system.spawn(partial(Link, ref, WAYS_TO_ASK["ref.ask"]))
        assert await ref.ask("down") == DEPTH


async def test_streams_of_streams() -> None:
    async with ActorSystem() as system:
        ref: ActorRef[Any] | None = None
        for _ in range(DEPTH):
            ref = await system.spawn(partial(Relay, ref))
        assert ref is not None
        await asyncio.sleep(0)
        assert [number async for number in ref.ask_stream(Down())] == list(range(1, DEPTH + 1))


@pytest.mark.parametrize("followed", [False, True])
async def test_agents_below_agents(*, followed: bool) -> None:
    async with AgentSystem() as system:
        await asyncio.sleep(0)
        run = system.run(Below, DEPTH)
        if followed:
            assert len([event async for event in run]) == 2 * (DEPTH + 1)
        else:
            await run
        assert run.result.output == DEPTH
