"""`signal(..., start=, connection=)` with each driver, live and in the simulator."""

import asyncio
import inspect
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any

import pytest
from durable.own_database.banks import on_postgres, opened
from lives import outsider, process
from sqlalchemy import text

from effactor import Do, free_wait_for_signal, program
from effactor.interpreters import simulate


@program
def read_one(label: str) -> Do[list[object]]:
    return [label, (yield from free_wait_for_signal("wanted"))]


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def send_in_transactions(url: str, connection: object, execute: Callable[[str], Any]) -> None:
    """Signal a new id, a running round and an ended id. Each signal is first rolled back twice."""

    async def send(value: int) -> None:
        start = read_one(f"{value}%: $1")
        signal = partial(web.signal, "r", "wanted", value, key=str(value), start=start)
        before = await web.runs()
        await signal(connection=connection)
        await done(execute("ROLLBACK AND CHAIN"))
        await done(execute("SAVEPOINT own"))
        await signal(connection=connection)
        await done(execute("ROLLBACK TO own"))
        await done(execute("COMMIT AND CHAIN"))
        await signal(connection=connection)
        await signal(connection=connection)
        with pytest.raises(ValueError, match="runs only once"):
            await web.signal("order", "wanted", start=start, connection=connection)
        assert await web.runs() == before
        await done(execute("COMMIT AND CHAIN"))

    async with outsider(read_one, path=url) as web:
        await web.start(read_one("order"), id="order")
        for last in 2, 4:
            await send(last - 1)
            await send(last)
            assert (await web.status("r")).waiting_signals == 2
            async with process(read_one, path=url) as durable:
                assert await durable.result("r") == [f"{last}%: $1", last]
            assert (await web.status("r")).rounds == last


@on_postgres
@pytest.mark.parametrize("is_simulated", [False, True], ids=["live", "simulated"])
def test_a_round_counts_from_the_commit_of_sqlalchemy(url: str, is_simulated: bool) -> None:
    async def scenario() -> None:
        async with opened(url) as bank:
            session = bank.sessions()

            def execute(sql: str) -> Any:
                ends = {"COMMIT AND CHAIN": session.commit, "ROLLBACK AND CHAIN": session.rollback}
                return ends[sql]() if sql in ends else session.execute(text(sql))

            try:
                await send_in_transactions(url, session, execute)
            finally:
                await done(session.close())

    if not is_simulated:
        asyncio.run(scenario())
    elif error := simulate(scenario, jitter=0, servers=[url]).error:
        raise error


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "async psycopg", "asyncpg"])
async def test_a_round_counts_from_the_commit_of_a_driver(postgres_url: str, driver: str) -> None:
    module = import_module(driver.removeprefix("async "))
    connect = module.AsyncConnection.connect if driver == "async psycopg" else module.connect
    connection = await done(connect(postgres_url))
    try:
        if driver == "asyncpg":
            await connection.transaction().start()
        execute = connection.cursor().execute if driver == "psycopg2" else connection.execute
        await send_in_transactions(postgres_url, connection, execute)
    finally:
        await done(connection.close())


async def test_an_uncommitted_signal_holds_up_no_other_signal_and_no_round(
    postgres_url: str,
) -> None:
    connect = partial(import_module("psycopg").connect, postgres_url)
    async with process(read_one, path=postgres_url) as durable:
        signal = partial(durable.signal, "r", "wanted", start=read_one("round"))
        with connect() as slow_view:
            await signal("slow", connection=slow_view)
            with connect() as quick_view:
                await signal("quick", connection=quick_view)
            assert await durable.result("r") == ["round", "quick"]
            await signal("plain")
            assert await durable.result("r") == ["round", "plain"]
        assert await durable.result("r") == ["round", "slow"]
