"""Messages, errors, actors and helpers that many modules of tests use."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

import pytest
from provoked import warns_in_summary
from worlds import Simulated, World

from effactor import Actor, ActorSystem, Effect, Message, handler
from effactor.errors import CleanupFailed
from effactor.programs import Exit
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.system_messages import BetweenMessages
from effactor_interpreters.runtime.system.actor_system import system_of

log: list[Any] = []
"""What the actors and programs of a test have done; empty when a test begins."""


def pytest_runtest_setup() -> None:
    log.clear()


class Broken(Exception):
    pass


class Lost(Exception):
    pass


class NoStock(Exception):
    pass


class Refused(Exception):
    pass


class Point(NamedTuple):
    x: int
    y: int


@dataclass(frozen=True)
class Get(Message[int]):
    pass


@dataclass(frozen=True)
class Put(Message[None]):
    n: int


@dataclass(frozen=True)
class Add(Message[int]):
    n: int


@dataclass(frozen=True)
class Open(Message[None]):
    pass


@dataclass(frozen=True)
class Tick(Message[None]):
    n: int = 0


@dataclass(frozen=True)
class Run(Message[Any]):
    what: Any


@dataclass(frozen=True)
class Sql(Effect[list[str]]):
    query: str


@dataclass(frozen=True)
class Count(Effect[int]):
    of: str


@dataclass(frozen=True)
class Work(Message[str]):
    text: str
    seconds: float = 0


class Worker(Actor[Work]):
    @handler
    async def work(self, message: Work) -> str:
        log.append(f"begin {message.text}")
        await asyncio.sleep(message.seconds)
        log.append(f"end {message.text}")
        return message.text


class Slow(Actor[Any]):
    """Takes some seconds for each message."""

    def __init__(self, seconds: float = 1) -> None:
        self.seconds = seconds

    async def on_receive(self, message: Any) -> None:
        await asyncio.sleep(self.seconds)


def now() -> float:
    return asyncio.get_running_loop().time()


async def outcome(ask: Awaitable[Any]) -> Any:
    """Return the reply, or the error."""
    try:
        return await ask
    except Exception as error:
        return error


def cleanup_errors(defect: object) -> tuple[object, object]:
    """Expect a `CleanupFailed`. Return the error of its program, and that of its cleanup."""
    assert isinstance(defect, CleanupFailed)
    return defect.original, defect.error


def refused(*parts: str) -> Any:
    """Expect a `TypeError` whose message has these parts, in this order."""
    return pytest.raises(TypeError, match=".*".join(re.escape(part) for part in parts))


def run(world: World, value: Any) -> Any:
    """Run a program in a world."""

    async def body(system: ActorSystem) -> Any:
        return await system.run_free(value)

    return world.run(body)


def timed(world: World, value: Any) -> tuple[Exit[Any, Any], float]:
    """Run a program in a world; return how it ended, and the seconds that it took."""

    async def body(system: ActorSystem) -> Any:
        clock = asyncio.get_running_loop().time
        before = clock()
        outcome = await system.run_free(value.exit())
        return outcome, clock() - before

    measured: tuple[Exit[Any, Any], float] = world.run(body)
    return measured


@pytest.fixture
def unknown_recipient(world: World) -> Iterator[None]:
    """Expect the simulator's warning of an ask to a path that no actor has ever had."""
    with warns_in_summary("does not exist", when=isinstance(world, Simulated)):
        yield


async def between_messages(
    system: ActorSystem, path: str, function: Callable[[Any], object] = lambda _actor: None
) -> Any:
    """Call *function* with an actor, once the actor has handled the messages sent so far.

    `delete_state` waits in the same way. Unlike an ask, this takes no lease and loads no state.
    """
    inner = system_of(system)
    request = BetweenMessages("between_messages", lambda cell: cell.finish(function(cell.actor)))
    reply = inner.loop.create_future()
    inner.world.deliver(inner.cells[path], Question((request, reply)))
    return await reply
