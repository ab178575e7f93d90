"""A call of a `Durable` never waits beyond the end of its block, or of its system."""

import asyncio
from collections.abc import AsyncGenerator
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, engine_of, ticking
from rides import ride
from waiting import until

from effactor import Do, Durable, free_wait_for_signal, program
from effactor.errors import RunSuspended
from effactor.programs import free_progress

on_sql = on_engines("simulated", "sqlite", "postgres")


class Delay:
    """Holds back the answers of one method, as a slow database would."""

    def __init__(self, owner: object, name: str) -> None:
        self.has_caller = asyncio.Event()
        self.is_over = asyncio.Event()
        self._method = getattr(owner, name)
        setattr(owner, name, self._call)

    async def _call(self, *args: Any) -> Any:
        answer = await self._method(*args)
        self.has_caller.set()
        await self.is_over.wait()
        return answer


@on_every_engine
async def test_run_is_suspended_if_the_block_ends_while_its_start_is_saved(engine: Engine) -> None:
    async with engine.outsider(ride) as durable:
        for run in "first", "second":
            async with durable:
                delay = Delay(durable._engine, "start")
                running = asyncio.create_task(durable.run(ride("ada"), id=run))
                await delay.has_caller.wait()
            delay.is_over.set()
            with pytest.raises(RunSuspended, match=run):
                await ticking(running)


@on_every_engine
async def test_such_a_run_still_gets_a_result_that_is_stored(engine: Engine) -> None:
    async with engine.outsider(ride) as durable:
        async with durable:
            await durable.run(ride("ada", 0), id=engine.id)
            delay = Delay(durable._engine, "start")
            running = asyncio.create_task(durable.run(ride("ada", 0), id=engine.id))
            await delay.has_caller.wait()
        delay.is_over.set()
        assert await running == ["ada"]


@on_every_engine
async def test_a_call_outside_of_the_block_ends_with_its_system(engine: Engine) -> None:
    async with engine.outsider(ride) as durable:
        await durable.start(ride("ada"), id=engine.id)
        waiting = asyncio.create_task(durable.result(engine.id))
        await durable.status(engine.id)
        await asyncio.sleep(0)
    with pytest.raises(RunSuspended):
        await ticking(waiting)


@on_sql
async def test_a_suspended_run_is_stored_even_if_its_commit_had_not_begun(engine: Engine) -> None:
    async with engine.outsider(ride) as durable:
        async with durable:
            replica: Any = engine_of(durable).replica
            has_caller = asyncio.Event()

            async def create(*_args: object) -> None:
                has_caller.set()
                await asyncio.Event().wait()

            replica.create = create
            running = asyncio.create_task(durable.run(ride("ada"), id=engine.id))
            await has_caller.wait()
        with pytest.raises(RunSuspended):
            await running
        assert (await durable.status(engine.id)).state == "running"


@on_sql
async def test_result_is_suspended_if_the_block_ends_while_it_reads(engine: Engine) -> None:
    async with engine.outsider(ride) as durable:
        async with durable:
            await durable.start(ride("ada"), id=engine.id)
        async with durable:
            await until(lambda: not engine_of(durable).has_runs)
            delay = Delay(engine_of(durable), "_outcome")
            waiting = asyncio.create_task(durable.result(engine.id))
            await delay.has_caller.wait()
        delay.is_over.set()
        with pytest.raises(RunSuspended):
            await ticking(waiting)


@program
def reporting() -> Do[None]:
    yield from free_progress("first")
    yield from free_wait_for_signal("more")
    yield from free_progress("second")
    yield from free_wait_for_signal("go")


async def values_of(durable: Durable, run: str) -> AsyncGenerator[object]:
    async for entry in durable.read_progress(run):
        yield entry.value


@on_sql
async def test_a_reader_that_is_busy_when_the_block_ends_gets_only_what_is_stored(
    engine: Engine,
) -> None:
    async with engine.outsider(reporting) as durable:
        async with durable:
            await durable.start(reporting(), id=engine.id)
            values = values_of(durable, engine.id)
            assert await anext(values) == "first"
            await durable.signal(engine.id, "more")
            await engine.waits(durable, "signal 'go'")
        assert await anext(values) == "second"
        with pytest.raises(RunSuspended):
            await ticking(anext(values))
