"""The rules of crash isolation. The tests set the crash counts, and kill no process."""

import asyncio
from functools import partial

from lives import DAY, engine_of, outsider, process, simulated

from effactor import Do, free_call, program
from effactor.durable import Durable
from effactor.programs import every
from effactor_interpreters.durable.sql.crash_isolation import (
    MAX_ATTRIBUTED_CRASHES,
    SUSPECT_CRASHES,
)
from effactor_interpreters.storage.transactions import execute

BEGUN: list[None] = []  # one item for each call of `work`


async def work() -> None:
    BEGUN.append(None)
    await asyncio.sleep(DAY)


@program
def working(has_ticker: bool) -> Do[None]:
    if has_ticker:
        yield from every(0.1, free_call(abs, 1)).fork()
    yield from free_call(work)


async def create_suspects(count: int, *, strikes: int = 0, has_ticker: bool = False) -> None:
    BEGUN.clear()
    async with outsider(working) as web:
        for number in range(count):
            await web.start(working(has_ticker), id=str(number))
        suspect_all = "UPDATE effactor_runs SET crashes = $1, strikes = $2"
        await engine_of(web).database.write(partial(execute, suspect_all, SUSPECT_CRASHES, strikes))


async def strikes_of_runs(durable: Durable) -> list[int]:
    read = partial(execute, "SELECT strikes FROM effactor_runs ORDER BY id")
    return [strikes for [strikes] in await engine_of(durable).database.read(read)]


@simulated
async def test_only_the_suspect_whose_turn_it_is_resumes_and_gets_a_strike() -> None:
    await create_suspects(2)
    async with process(working) as durable:
        await asyncio.sleep(0.5)
        assert len(BEGUN) == 1
        assert await strikes_of_runs(durable) == [1, 0]


@simulated
async def test_a_suspect_loses_all_its_strikes_if_the_process_lives_to_the_next_turn() -> None:
    await create_suspects(2, strikes=2)
    async with process(working) as durable:
        await asyncio.sleep(1.5)
        assert await strikes_of_runs(durable) == [0, 3]


@simulated
async def test_many_suspects_with_equal_strikes_all_resume_within_seconds() -> None:
    await create_suspects(12)
    async with process(working):
        await asyncio.sleep(5)
        assert len(BEGUN) == 12


@simulated
async def test_a_ticker_beside_the_suspected_step_is_no_progress() -> None:
    await create_suspects(1, has_ticker=True)
    async with process(working) as durable:
        await asyncio.sleep(0.5)
        assert await strikes_of_runs(durable) == [1]


@simulated
async def test_a_run_with_the_most_strikes_is_set_aside_and_begins_no_step() -> None:
    await create_suspects(1, strikes=MAX_ATTRIBUTED_CRASHES)
    async with process(working) as durable:
        await asyncio.sleep(1)
        assert (await durable.status("0")).state == "stuck"
    assert BEGUN == []
