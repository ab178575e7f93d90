"""Handlers and calls that swallow their cancellation are ended all the same, in every world."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import pytest
from common import log
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    SendOptions,
    free_ask,
    free_call,
    handler,
    program,
)
from effactor.actors import CancellationToken
from effactor.errors import ActorStopped, AskCancelled


@dataclass(frozen=True)
class Work(Message[str]):
    how: str


async def stubborn(naps: int) -> str:
    """Keep sleeping, even when cancelled."""
    for _ in range(naps):
        try:
            await asyncio.sleep(100)
        except asyncio.CancelledError:
            log.append("swallowed")
    return "woke up"


class Worker(Actor[Work]):
    def on_stopped(self) -> None:
        log.append("stopped")

    @handler
    async def work(self, message: Work) -> str:
        match message.how:
            case "swallow":
                return await stubborn(50)
            case "swallow and return":
                return await stubborn(1)
            case "clean up":
                try:
                    await asyncio.sleep(100)
                finally:
                    await asyncio.sleep(5)
                    log.append("cleaned up")
            case _:
                return "done"
        return "never"


def errors(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [r.getMessage() for r in caplog.records if r.levelno >= logging.ERROR]


def test_a_handler_that_swallows_its_cancellation_is_ended_and_logged(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Worker, "stubborn")
        asking = asyncio.ensure_future(ref.ask(Work("swallow")))
        await asyncio.sleep(1)
        await ref.stop("now")
        await ref.join()
        with pytest.raises(ActorStopped, match="was stopped"):
            await asking

    world.run(body)
    assert log == ["swallowed", "stopped"]
    [error] = errors(caplog)
    assert "/sim/stubborn" in error
    assert "the handler is closed" in error


def test_a_handler_that_swallows_and_then_returns_ends_by_itself(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> str:
        ref = await system.spawn(Worker)
        asking = asyncio.ensure_future(ref.ask(Work("swallow and return")))
        await asyncio.sleep(1)
        await ref.stop("now")
        await ref.join()
        return await asking

    assert world.run(body) == "woke up"
    assert log == ["swallowed", "stopped"]
    assert errors(caplog) == []


def test_a_handler_that_cleans_up_has_its_time(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Worker)
        asking = asyncio.ensure_future(ref.ask(Work("clean up")))
        await asyncio.sleep(1)
        await ref.stop("now")
        await ref.join()
        with pytest.raises(ActorStopped):
            await asking

    world.run(body)
    assert log == ["cleaned up", "stopped"]
    assert errors(caplog) == []


def test_a_token_ends_a_handler_that_swallows_and_the_actor_continues(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> str:
        ref = await system.spawn(Worker)
        token = CancellationToken()
        options = SendOptions(cancellation=token)
        asking = asyncio.ensure_future(ref.ask(Work("swallow"), options=options))
        await asyncio.sleep(1)
        token.cancel("enough")
        with pytest.raises(AskCancelled, match="enough"):
            await asking
        return await ref.ask(Work("another"))

    assert world.run(body) == "done"
    assert log[0] == "swallowed"
    logged = errors(caplog)
    assert "still runs 10 s after it was cancelled" in logged[0]
    # A real task raises when it is ended: that is a failure, which nobody hears of otherwise.
    assert len(logged) == (2 if world.name == "tasks" else 1)


def test_a_free_call_that_swallows_its_cancellation_is_waited_for_and_logged(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    @program
    def calling() -> Do[str]:
        return (yield from free_call(stubborn, 50))

    async def body(system: ActorSystem) -> Any:
        began = asyncio.get_running_loop().time()
        outcome = await system.run_free(calling().timeout(1).exit())
        assert asyncio.get_running_loop().time() - began > 4_900
        return outcome

    assert "Timeout(1, 'calling')" in str(world.run(body))
    assert log == ["swallowed"]
    [error] = errors(caplog)
    assert "still runs 10 s after it was cancelled, and its program waits for it" in error


class Sleeper(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await asyncio.sleep(50)


WAITS: Final[dict[str, Callable[[Actor[Any], ActorRef[str]], Awaitable[object]]]] = {
    "an ask": lambda _, other: other.ask("nap"),
    "an ask with a timeout": lambda _, other: other.ask("nap", timeout=500),
    "a join": lambda _, other: other.join(),
    "a program": lambda actor, other: actor.context.run_free(free_ask(other, "nap")),
}


@pytest.mark.parametrize("wait", WAITS)
def test_a_handler_that_swallows_while_it_waits_for_an_actor_is_ended_after_the_grace_period(
    world: World, caplog: pytest.LogCaptureFixture, wait: str
) -> None:
    class Stubborn(Actor[ActorRef[str]]):
        async def on_receive(self, message: ActorRef[str]) -> None:
            with suppress(asyncio.CancelledError):
                await WAITS[wait](self, message)
            await asyncio.sleep(100)

    async def body(system: ActorSystem) -> float:
        ref = await system.spawn(Stubborn)
        await ref.tell(await system.spawn(Sleeper))
        await asyncio.sleep(1)
        stopped_at = asyncio.get_running_loop().time()
        await ref.stop("now")
        await ref.join()
        took = asyncio.get_running_loop().time() - stopped_at
        await asyncio.sleep(60)  # the other actor finishes
        return took

    assert world.run(body) == pytest.approx(10, abs=1.5)
    assert "the handler is closed" in errors(caplog)[0]


def test_a_handler_that_was_stopped_before_its_ask_is_ended_after_the_grace_period(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    class Stubborn(Actor[ActorRef[str]]):
        async def on_receive(self, message: ActorRef[str]) -> None:
            with suppress(asyncio.CancelledError):
                await self.context.self_ref.stop("now")
                await message.ask("nap")
            await asyncio.sleep(100)

    async def body(system: ActorSystem) -> float:
        ref = await system.spawn(Stubborn)
        await ref.tell(await system.spawn(Sleeper))
        told_at = asyncio.get_running_loop().time()
        await ref.join()
        took = asyncio.get_running_loop().time() - told_at
        await asyncio.sleep(60)  # the other actor finishes
        return took

    assert world.run(body) == pytest.approx(10, abs=1.5)
    assert "the handler is closed" in errors(caplog)[0]
