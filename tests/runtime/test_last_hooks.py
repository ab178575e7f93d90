"""The cancellation of a handler never reaches the hooks that end its instance."""

import asyncio
from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from effactor import Actor, ActorRef, ActorSystem, Middleware


class Session(Actor[Any]):
    def __init__(self, finished: list[str]) -> None:
        self._finished = finished

    async def on_receive(self, message: Any) -> None:
        await message()

    async def on_pre_restart(self, error: BaseException, message: object) -> None:
        await asyncio.sleep(1)
        self._finished.append("on_pre_restart")

    async def on_stopped(self) -> None:
        await asyncio.sleep(1)
        self._finished.append("on_stopped")


class Flushing(Middleware):
    def __init__(self, finished: list[str]) -> None:
        self._finished = finished

    async def on_stopped(self, actor_ref: ActorRef[Any]) -> None:
        await asyncio.sleep(1)
        self._finished.append("middleware")


@pytest.mark.parametrize("has_middleware", [False, True])
@pytest.mark.parametrize("stopper", ["itself", "asked actor"])
async def test_a_stop_during_a_running_handler_cancels_no_hook(
    system: ActorSystem, stopper: str, *, has_middleware: bool
) -> None:
    finished: list[str] = []
    middlewares = [Flushing(finished)] * has_middleware
    session = await system.spawn(partial(Session, finished), middlewares=middlewares)
    registry = await system.spawn(partial(Session, []))
    stop = partial(session.stop, "now")
    await session.tell(stop if stopper == "itself" else partial(registry.ask, stop))
    await session.join()
    assert finished == ["middleware"] * has_middleware + ["on_stopped"]


async def test_a_cancelled_handler_that_fails_cancels_no_hook_of_its_restart(
    system: ActorSystem,
) -> None:
    async def cancel_and_fail() -> None:
        task = asyncio.current_task()
        assert task is not None
        task.cancel()
        raise KeyError

    finished: list[str] = []
    session = await system.spawn(partial(Session, finished))
    for _ in range(2):
        with suppress(KeyError):
            await session.ask(cancel_and_fail)
    await session.ask(partial(asyncio.sleep, 0))
    assert finished == ["on_pre_restart", "on_stopped"] * 2
