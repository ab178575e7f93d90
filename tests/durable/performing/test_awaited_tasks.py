"""On a real event loop, we can see what a step waits for, and whether it has other tasks.

That needs private names of asyncio, so the gate also runs this file on the newest Python.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any

import pytest
from waiting import TIMEOUT

from effactor import Actor, ActorSystem, Do, free_call, free_sleep, program
from effactor._steps.executions import ScopeExecution
from effactor._steps.scopes import KeyScope
from effactor._steps.work import KeyedWork
from effactor.durable import Durable
from effactor_interpreters.durable.performing.awaited_tasks import (
    has_concurrent_tasks,
    waits_only_for,
)

type Call = Coroutine[Any, Any, bool]
type Way = Callable[[Call], Awaitable[object]]


async def directly(call: Call) -> object:
    return await call


async def in_a_task(call: Call) -> object:
    return await asyncio.create_task(call)


async def in_a_chain(call: Call) -> object:
    [result] = await asyncio.gather(in_a_task(call))
    return result


async def beside_another_task(call: Call) -> object:
    result, _ = await asyncio.gather(call, asyncio.sleep(0))
    return result


async def through_wait(call: Call) -> object:
    task = asyncio.create_task(call)
    await asyncio.wait([task])
    return task.result()


async def is_the_only_wait(way: Way) -> object:
    waiter = asyncio.current_task()

    async def call() -> bool:
        return waits_only_for(waiter, asyncio.current_task())

    return await way(call())


class Asker(Actor[Any]):
    async def on_receive(self, message: Way) -> object:
        return await is_the_only_wait(message)


@pytest.mark.parametrize("way", [directly, in_a_task, in_a_chain])
async def test_a_task_or_an_actor_is_seen_to_wait_for_one_call(way: Way) -> None:
    assert await is_the_only_wait(way) is True
    async with ActorSystem() as system:
        asker = await system.spawn(Asker, "asker")
        assert await asker.ask(way) is True


@pytest.mark.parametrize("way", [beside_another_task, through_wait])
async def test_any_other_wait_may_be_for_several_calls(way: Way) -> None:
    assert await is_the_only_wait(way) is False


async def test_only_a_task_that_the_step_has_started_and_does_not_await_is_concurrent() -> None:
    execution = ScopeExecution(asyncio.current_task())
    scope = KeyScope(KeyedWork("key", str, None), execution=execution)
    release = asyncio.Event()

    async def call() -> bool:
        return has_concurrent_tasks(execution, None)

    unrelated = asyncio.create_task(release.wait())
    with scope.entered():
        assert await in_a_chain(call()) is False
        with scope.inner("nested").entered():
            own = asyncio.create_task(release.wait())
        assert await in_a_chain(call()) is True
    release.set()
    await asyncio.gather(unrelated, own)


async def one() -> int:
    return 1


@program
def two_steps_with_a_nap() -> Do[int]:
    first = yield from free_call(one)
    yield from free_sleep(0.02)
    return first + (yield from free_call(one))


def test_a_timer_fires_after_a_step_whose_task_has_started_eagerly(tmp_path: Path) -> None:
    async def main() -> int:
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
        store = f"sqlite:///{tmp_path / 'runs.db'}"
        async with (
            asyncio.timeout(TIMEOUT),
            ActorSystem() as system,
            Durable(system, store, [two_steps_with_a_nap]) as durable,
        ):
            return await durable.run(two_steps_with_a_nap(), id="nap")

    assert asyncio.run(main()) == 2
