"""A task factory that reports each exception of a task sees no failure that is handled."""

import asyncio
import gc
from collections.abc import AsyncGenerator, Coroutine
from pathlib import Path
from typing import Any

import pytest

from effactor import ActorSystem, Do, Durable, Timeout, free_call, free_thread, program
from effactor.streams import stream_of
from effactor_interpreters.runtime.handling.task_outcomes import returning_errors


class Declined(Exception):
    pass


class Monitor:
    """Installs a task factory on the running loop."""

    def __init__(self) -> None:
        self.errors: list[Exception] = []
        self.names: list[str] = []
        asyncio.get_running_loop().set_task_factory(self._create_task)

    def _create_task(self, loop: Any, work: Coroutine[Any, Any, Any], **options: Any) -> Any:
        self.names.append(getattr(work, "__qualname__", ""))
        task = asyncio.Task(self._watch(work), loop=loop, **options)
        task.add_done_callback(lambda _: work.close())  # it may be cancelled before its start
        return task

    async def _watch(self, work: Coroutine[Any, Any, Any]) -> object:
        try:
            return await work
        except Exception as error:
            self.errors.append(error)
            raise


async def decline() -> None:
    await asyncio.sleep(0)
    raise Declined


def decline_in_thread() -> None:
    raise Declined


async def pair() -> tuple[int, int]:
    return 1, 2


@program
def checkout() -> Do[object]:
    declined = 0
    for step in free_call(decline), free_thread(decline_in_thread):
        try:
            yield from step.retry(2, on=Declined).refine(Declined)
        except Declined:
            declined += 1
    return declined, (yield from free_call(pair))


async def test_a_handled_failure_leaves_no_task() -> None:
    monitor = Monitor()
    async with ActorSystem() as system:
        assert await system.run_free(checkout()) == (2, (1, 2))
    assert monitor.errors == []
    assert "decline" in monitor.names


@pytest.mark.thorough
async def test_a_handled_failure_of_a_durable_step_leaves_no_task(tmp_path: Path) -> None:
    monitor = Monitor()
    async with ActorSystem() as system, Durable(system, tmp_path / "a.db", [checkout]) as durable:
        assert await durable.run(checkout(), id="order") == (2, (1, 2))
    assert monitor.errors == []


async def test_an_unhandled_error_is_reported_once() -> None:
    monitor = Monitor()
    async with ActorSystem() as system:
        with pytest.raises(Declined) as raised:
            await asyncio.create_task(system.run_free(free_call(decline)))
    assert monitor.errors == [raised.value]
    assert raised.traceback[-1].name == "decline"


async def test_the_handled_error_of_a_stream_leaves_no_task() -> None:
    async def source() -> AsyncGenerator[int]:
        yield 1
        await decline()

    monitor = Monitor()
    async with ActorSystem() as system:
        with pytest.raises(Declined):
            _ = [item async for item in system.items(stream_of(source()))]
    assert monitor.errors == []


async def test_a_timeout_still_cancels_the_call_and_shows_where_it_waits() -> None:
    ends: list[str] = []

    async def hang() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            ends.append("cancelled")

    Monitor()
    async with ActorSystem() as system:
        with pytest.raises(Timeout) as raised:
            await system.run_free(free_call(hang).timeout(0.01))
    assert ends == ["cancelled"]
    assert "hang" in [entry.name for entry in raised.traceback]


async def test_asyncio_still_reports_an_error_that_nobody_retrieves() -> None:
    reported: list[object] = []
    Monitor()
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(lambda _, context: reported.append(type(context["exception"])))
    await asyncio.wait([loop.create_task(returning_errors(loop, decline()))])
    await asyncio.sleep(0)
    gc.collect()
    assert reported == [Declined]
