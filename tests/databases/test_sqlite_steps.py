"""aiosqlite in the simulator: each call is a step, and locks are waited for on virtual time."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import aiosqlite
import pytest
from databases.scenes import run_once, told, until_all_wait
from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine

from effactor.errors import EscapedEffect, NonDeterminism
from effactor.interpreters import explore, simulate


@pytest.fixture
def file(tmp_path: Path) -> Path:
    with closing(sqlite3.connect(tmp_path / "test.db")) as database:
        database.executescript("CREATE TABLE item (n UNIQUE); INSERT INTO item VALUES (0)")
    return tmp_path / "test.db"


def test_a_writer_waits_until_the_other_has_committed_and_loses_no_row(file: Path) -> None:
    async def scenario() -> object:
        async with aiosqlite.connect(file) as holder, aiosqlite.connect(file, timeout=60) as other:
            await holder.execute("INSERT INTO item VALUES (1)")
            rows = ((number,) for number in (2, 3))
            waiting = asyncio.ensure_future(other.executemany("INSERT INTO item VALUES (?)", rows))
            await until_all_wait()
            assert not waiting.done()
            await holder.commit()
            await waiting
            assert asyncio.get_running_loop().time() < 60
            return await other.execute_fetchall("SELECT count(*) FROM item")

    run = run_once(scenario)
    assert run.value == [(4,)]
    assert "waits for the lock of the test" in told(run)


@pytest.mark.parametrize(("first", "seconds"), [("SELECT 2", 3600), ("SELECT * FROM item", 0)])
def test_a_locked_database_fails_after_the_timeout_or_at_once_as_sqlite_does(
    file: Path, first: str, seconds: int
) -> None:
    async def scenario() -> float:
        async with aiosqlite.connect(file) as holder, aiosqlite.connect(file) as other:
            await other.execute("PRAGMA busy_timeout = 3600000")
            await other.execute("BEGIN")
            await other.execute_fetchall(first)
            await holder.execute("INSERT INTO item VALUES (1)")
            with pytest.raises(sqlite3.OperationalError, match="locked"):
                await other.execute("INSERT INTO item VALUES (2)")
            [(milliseconds,)] = await other.execute_fetchall("PRAGMA busy_timeout")
            assert milliseconds == 3_600_000
        return asyncio.get_running_loop().time()

    assert run_once(scenario).value == pytest.approx(seconds)


def test_a_script_that_would_have_to_wait_is_refused(file: Path) -> None:
    async def scenario() -> None:
        async with aiosqlite.connect(file) as holder, aiosqlite.connect(file) as other:
            await holder.execute("INSERT INTO item VALUES (1)")
            await other.executescript("INSERT INTO item VALUES (2)")

    assert isinstance(simulate(scenario).error, EscapedEffect)


def test_a_run_leaves_no_lock(file: Path) -> None:
    kept: list[aiosqlite.Connection] = []

    async def scenario() -> None:
        kept.append(await aiosqlite.connect(file, timeout=0))
        await kept[-1].execute("INSERT INTO item VALUES (1)")

    run_once(scenario)
    run_once(scenario)


def test_without_reset_runs_on_a_file_that_differ_say_so(file: Path) -> None:
    async def scenario() -> None:
        async with aiosqlite.connect(file, isolation_level=None) as database:
            await database.execute("INSERT INTO item VALUES (1)")

    failure = explore(scenario).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert "pass reset=" in failure.error.likely


def test_a_connection_from_a_fixture_works_and_keeps_no_transaction_of_a_run() -> None:
    async def connect() -> aiosqlite.Connection:
        database = await aiosqlite.connect(":memory:")
        await database.execute("CREATE TABLE item (n UNIQUE)")
        return database

    async def scenario() -> None:
        await database.execute("INSERT INTO item VALUES (1)")

    database = asyncio.run(connect())
    try:
        assert explore(scenario).ok
    finally:
        asyncio.run(database.close())


@pytest.mark.parametrize("has_fixture", [False, True])
def test_an_engine_in_memory_keeps_only_the_tables_of_a_fixture(*, has_fixture: bool) -> None:
    engine = create_async_engine("sqlite+aiosqlite://")

    async def create() -> None:
        async with engine.begin() as connection:
            await connection.execute(text("CREATE TABLE item (n)"))

    async def read() -> None:
        async with engine.connect() as connection:
            await connection.execute(text("SELECT * FROM item"))

    try:
        if has_fixture:
            asyncio.run(create())
        assert explore(read if has_fixture else create, 1, reset=lambda: None).ok
    finally:
        asyncio.run(engine.dispose())
