"""An ask whose message or reply is lost waits for its timeout. Without one, it raises `AskLost`."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

import pytest

from effactor import Actor, ActorRef, ActorSystem, SendOptions, free_ask
from effactor.actors import CancellationToken
from effactor.errors import AskLost, AskTimeout
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore

pytestmark = pytest.mark.search


class Node(Actor[str]):
    def on_receive(self, message: str) -> bool:
        return True


def with_token() -> SendOptions:
    return SendOptions(cancellation=CancellationToken())


async def stream(_system: ActorSystem, node: ActorRef[str], timeout: float | None) -> object:
    return [item async for item in node.ask_stream("write", timeout=timeout)]


WAYS: Final[dict[str, Callable[[ActorSystem, ActorRef[str], float | None], Awaitable[Any]]]] = {
    "ask": lambda _, node, timeout: node.ask("write", timeout=timeout),
    "ask_nowait": lambda _, node, timeout: node.ask_nowait("write", timeout=timeout),
    "a token": lambda _, node, timeout: node.ask("write", timeout=timeout, options=with_token()),
    "a program with a token": lambda system, node, timeout: system.run_free(
        free_ask(node, "write", timeout=timeout, options=with_token())
    ),
    "a thread": lambda system, node, timeout: asyncio.to_thread(
        lambda: system.block_on(node.ask("write", timeout=timeout))
    ),
    "a stream": stream,
}


class Streaming(Actor[str]):
    async def on_receive(self, message: str) -> Any:
        yield True


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize(("timeout", "expected"), [(5, (AskTimeout, 5)), (None, (AskLost, 0))])
def test_a_lost_ask_ends_with_its_timeout_if_it_has_one(
    way: str, timeout: float | None, expected: tuple[type[Exception], int]
) -> None:
    ends: set[tuple[type[Exception], int]] = set()

    async def scenario(sim: Simulation) -> None:
        node = await sim.system.spawn(Streaming if way == "a stream" else Node)
        try:
            await WAYS[way](sim.system, node, timeout)
        except (AskTimeout, AskLost) as error:
            ends.add((type(error), round(asyncio.get_running_loop().time())))
            assert error.message == "write"  # noqa: PT017 - most runs raise nothing

    verdict = explore(scenario, 15, faults=Faults(drop=True), max_delay=0)
    assert verdict.ok, verdict
    assert ends == {expected}


def test_the_timeout_of_another_ask_does_not_count() -> None:
    async def scenario(sim: Simulation) -> None:
        node = await sim.system.spawn(Node)
        asks = [node.ask_nowait("write", timeout=5), node.ask_nowait("write")]
        await asyncio.gather(*asks, return_exceptions=True)

    verdict = explore(scenario, 30, faults=Faults(drop=True), max_delay=0)
    assert verdict.ok, verdict
