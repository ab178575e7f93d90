"""A later release migrates the tables, while this one keeps working on them."""

import asyncio
import re
import signal
import sqlite3
import subprocess
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from kafka_servers import new_name
from lives import outsider, process
from persistent_counter import Counter
from pgbouncer_node import behind_pgbouncer
from postgres_node import PASSWORD, USER, PostgresNode, with_search_path
from storage.later_migrations import later_release
from waiting import until

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program, virtual
from effactor._internal.arguments import import_optional
from effactor.cli._migrations import migrations
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor.programs import checkpoint, free_progress
from effactor_interpreters.storage import schema
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.postgres import migrations as postgres_migrations
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.sqlite.files import FileConnection
from effactor_interpreters.storage.transactions import execute, for_sqlite

asyncpg = import_optional("these tests", "asyncpg", "asyncpg", "postgres")

# None of these statements can be applied twice.
COLUMNS = """
    ALTER TABLE effactor_runs ADD COLUMN color text;  -- a comment; with a semicolon
    ALTER TABLE effactor_events ADD COLUMN weight bigint DEFAULT 0;
"""
TABLE = "CREATE TABLE effactor_notes (note text {BYTEWISE} PRIMARY KEY) {WITHOUT_ROWID};"
USES_ALL = "SELECT color, weight, note FROM effactor_runs, effactor_events, effactor_notes"
SLEEPERS = "FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"
PACKERS = Limit("packers", 2)


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "sqlite":
        return str(tmp_path / "shop.db")
    server: PostgresNode = request.getfixturevalue("postgres_server")
    return server.new_schema()


async def enter(store: str) -> None:
    async with ActorSystem(store=store):
        pass


async def rows_of(store: str, sql: str) -> list[tuple[object, ...]]:
    database: Database = (
        PostgresDatabase("test", store) if "://" in store else SqliteDatabase(store)
    )
    try:
        return [tuple(row) for row in await database.write(partial(execute, sql))]
    finally:
        await database.close()


@asynccontextmanager
async def holding_events(url: str) -> AsyncGenerator[Any]:
    connection = await asyncpg.connect(with_search_path(url))
    try:
        await connection.execute("BEGIN; SELECT FROM effactor_events")
        yield connection
    finally:
        await connection.close()


async def pack() -> None:
    await checkpoint("pack", asyncio.sleep, 0)


@program
def order() -> Do[str]:
    yield from PACKERS.with_permit(free_call(pack))
    yield from free_progress("packed")
    yield from free_wait_for_signal("paid")
    return "sent"


# ---------------------------------------------------------------- the rules for our own SQL


def test_the_migrations_are_numbered_without_gaps() -> None:
    names = sorted(file.name for file in Path(schema.__file__).with_name("migrations").iterdir())
    assert names == sorted(schema.migration_files())
    assert [int(name[:4]) for name in names] == list(range(1, len(names) + 1))


def reused_column_names() -> list[str]:
    query = "SELECT c.name FROM sqlite_master AS t, pragma_table_info(t.name) AS c"
    script = for_sqlite(schema.creation_script())
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(script)
        names = [name for [name] in connection.execute(query)]
    added: list[str] = re.findall(r"\bADD (?:COLUMN )?(\w+)", script)
    return [name for name in added if names.count(name) > 1]


def test_no_added_column_makes_a_join_of_an_earlier_release_ambiguous() -> None:
    assert reused_column_names() == []
    with later_release(COLUMNS, "ALTER TABLE effactor_events ADD COLUMN state text"):
        assert reused_column_names() == ["state"]


def test_no_statement_depends_on_the_number_of_columns() -> None:
    # A star in a subquery does no harm, because the outer query names its columns.
    fragile = re.compile(r'INTO effactor_\w+( AS \w+)?[\s"]+(VALUES|SELECT)|RETURNING \*')
    for file in Path(schema.__file__).parents[1].rglob("*.py"):
        assert not fragile.search(file.read_text(encoding="utf-8")), file


# ---------------------------------------------------------------- both databases


@pytest.mark.parametrize("exists", [False, True])
async def test_workers_that_start_at_once_apply_each_statement_once(
    store: str, exists: bool
) -> None:
    if exists:
        await enter(store)
    with later_release(COLUMNS, TABLE):
        await asyncio.gather(*(enter(store) for _ in range(3)))
        assert await rows_of(store, USES_ALL) == []


async def test_clients_and_check_do_not_migrate_but_a_worker_does(store: str) -> None:
    await enter(store)
    with later_release(COLUMNS, TABLE):
        async with outsider(order, path=store) as client:
            await client.start(order(), id="r")
            assert not await client.check()
        for sql in (USES_ALL, "INSERT INTO effactor_runs (id, color) VALUES ('a', 'red')"):
            with pytest.raises(
                StoreFailed, match=r"lack a migration of effactor \d.*start a worker"
            ):
                await rows_of(store, sql)
        async with process(order, path=store):
            assert await rows_of(store, USES_ALL) == []


async def test_a_system_that_was_not_entered_migrates_for_its_first_actor(store: str) -> None:
    await enter(store)
    with later_release(COLUMNS, TABLE):
        system = ActorSystem(store=store)
        try:
            await system.ask(virtual(Counter, "a"), 1, timeout=100)
        finally:
            await system.shutdown()
        assert await rows_of(store, USES_ALL) == []


@pytest.mark.thorough
async def test_a_busy_worker_survives_a_new_column_in_every_table(store: str) -> None:
    async def use(durable: Durable) -> None:
        for run in ("paid", "terminated"):
            await durable.start(order(), id=run)
        await durable.signal("paid", "paid", key="once")
        assert await durable.result("paid") == "sent"
        await durable.terminate("terminated")
        assert len(await durable.runs()) == 2
        assert await durable.prune(0) == 2

    tables = [*schema.table_names(), "effactor_migrations"]
    wider = [f"ALTER TABLE {table} ADD COLUMN new_{n} text;" for n, table in enumerate(tables)]
    async with process(order, path=store) as durable, ActorSystem(store=store) as system:
        await use(durable)  # which prepares the statements
        assert await system.ask(virtual(Counter, "a"), 1, timeout=100) == 1
        with later_release("".join(wider), TABLE):
            await asyncio.gather(enter(store), use(durable))
        await use(durable)
        assert await system.ask(virtual(Counter, "a"), 1, timeout=100) == 2
    async with process(order, path=store) as after_rollback:
        await use(after_rollback)


@pytest.mark.parametrize("exists", [False, True])
async def test_a_migration_that_raises_the_format_keeps_this_release_out(
    store: str, exists: bool
) -> None:
    if exists:
        await enter(store)
    with later_release(f"-- format: 70\n{COLUMNS}", TABLE):
        await enter(store)
        await enter(store)
    with pytest.raises(StoreFailed, match=r"format 70, and effactor \d.*upgrade effactor"):
        await enter(store)


async def test_a_store_from_before_the_migrations_is_refused(
    store: str, request: pytest.FixtureRequest
) -> None:
    await enter(store)
    if "://" in store:
        server: PostgresNode = request.getfixturevalue("postgres_server")
        server.sql("DROP TABLE effactor_migrations; UPDATE effactor_format SET format = 5", store)
        errors = server.run_script(printed_sql("--schema", store.split("=")[1]), server.url)
        assert "format 5, from before" in errors
    else:
        with closing(sqlite3.connect(store)) as connection:
            connection.executescript("DROP TABLE migrations; PRAGMA user_version = 5")
    with pytest.raises(StoreFailed, match=r"format 5, from before .* effactor \d.*use a new one"):
        await enter(store)


# ---------------------------------------------------------------- SQLite

KILLED_IN_THE_MIDDLE = """
import asyncio, os, signal, sys
from effactor_interpreters.storage.sqlite import database as sqlite
from effactor_interpreters.storage import schema

files = schema.migration_files()
files[f"{len(files) + 1:04}_later.sql"] = sys.argv[2]
schema.migration_files = lambda: files
database = sqlite.SqliteDatabase(sys.argv[1])

def kill_at_second_statement(sql):
    if "weight" in sql:
        os.kill(os.getpid(), signal.SIGKILL)

database.apply(lambda connection: connection.set_trace_callback(kill_at_second_statement))
asyncio.run(database.migrate())
"""


@pytest.mark.process
async def test_the_migration_of_a_file_is_repeated_after_a_kill(tmp_path: Path) -> None:
    file = str(tmp_path / "shop.db")
    await enter(file)
    command = [sys.executable, "-c", KILLED_IN_THE_MIDDLE, file, COLUMNS]
    assert await asyncio.to_thread(subprocess.call, command, timeout=100) == -signal.SIGKILL
    with later_release(COLUMNS, TABLE):
        await enter(file)
        assert await rows_of(file, USES_ALL) == []


async def test_a_file_that_another_process_creates_meanwhile_is_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def let_the_other_win(connection: FileConnection) -> None:
        monkeypatch.undo()
        SqliteDatabase(file)
        connection.use_write_ahead_log()

    file = str(tmp_path / "shop.db")
    with later_release(COLUMNS, TABLE):
        monkeypatch.setattr(FileConnection, "use_write_ahead_log", let_the_other_win)
        await enter(file)
        assert await rows_of(file, USES_ALL) == []


# ---------------------------------------------------------------- Postgres


async def test_a_migration_lets_others_pass_while_it_waits_for_a_table(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    await enter(postgres_url)
    with later_release(COLUMNS, TABLE):
        async with holding_events(postgres_url) as holder:
            impatient = f"{postgres_url}?statement_timeout=1000&lock_timeout=50"
            migrating = asyncio.gather(enter(impatient), enter(impatient))
            sleeps = f"SELECT 1 {SLEEPERS} AND now() - xact_start > '1.1 s'"
            await until(lambda: bool(postgres_server.sql(sleeps, postgres_url)))
            assert await rows_of(postgres_url, "SELECT n FROM effactor_events") == []
            # This would be a deadlock if the migration had kept its first table.
            await holder.execute("UPDATE effactor_runs SET color = 'red'", timeout=30)
            assert not migrating.done()
        await migrating
        assert await rows_of(postgres_url, USES_ALL) == []


async def test_a_migration_continues_after_a_kill(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    await enter(postgres_url)
    with later_release(COLUMNS, TABLE):
        async with holding_events(postgres_url):
            migrating = asyncio.create_task(enter(postgres_url))
            kill = f"SELECT pg_terminate_backend(pid) {SLEEPERS}"
            await until(lambda: bool(postgres_server.sql(kill, postgres_url)))
            with pytest.raises(StoreFailed):
                await migrating
        assert await rows_of(postgres_url, "SELECT color FROM effactor_runs") == []
        await enter(postgres_url)
        assert await rows_of(postgres_url, USES_ALL) == []


async def test_a_table_that_stays_locked_ends_the_migration_at_that_statement(
    postgres_server: PostgresNode, postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres_migrations, "TABLE_LOCK_TIMEOUT", 0.1)
    await enter(postgres_url)
    with later_release(COLUMNS, TABLE):
        async with holding_events(postgres_url):
            with pytest.raises(StoreFailed, match=r"could not lock its table.*and try again$"):
                await enter(postgres_url)
            errors = postgres_server.run_script(printed_sql(), postgres_url)
            assert "needs the statements before it" in errors
        await enter(postgres_url)
        assert await rows_of(postgres_url, USES_ALL) == []


async def test_workers_migrate_behind_pgbouncer(
    postgres_server: PostgresNode, postgres_url: str, tmp_path: Path
) -> None:
    with behind_pgbouncer(postgres_server, postgres_url, tmp_path) as pooled:
        await asyncio.gather(enter(pooled), enter(pooled))
        with later_release(COLUMNS, TABLE):
            await asyncio.gather(enter(pooled), enter(pooled))
            assert await rows_of(pooled, USES_ALL) == []


async def test_a_store_that_lacks_a_migration_can_be_opened_read_only(
    postgres_server: PostgresNode,
) -> None:
    url = postgres_server.new_schema()
    await enter(url)
    with later_release(COLUMNS):
        async with outsider(path=f"{url}&default_transaction_read_only=on") as reader:
            assert not await reader.runs()


def printed_sql(*options: str) -> str:
    result = CliRunner().invoke(migrations, options, catch_exceptions=False)
    return result.stdout


async def test_a_role_that_may_not_change_tables_gets_the_sql_from_the_command(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    user = new_name().replace("-", "_")
    postgres_server.sql(f"CREATE USER {user} PASSWORD '{PASSWORD}'")
    limited = f"{postgres_url.replace(USER, user)}?schema=Billing-2"

    async def deploy(run: str) -> None:
        with pytest.raises(StoreFailed, match="`effactor migrations --schema Billing-2`"):
            await enter(limited)
        script = printed_sql("--schema", "Billing-2")
        grants = "".join(re.findall(r"--   (GRANT .*)", script)).replace("my_role", user)
        assert postgres_server.run_script(script + script + grants, postgres_url) == ""
        async with process(order, path=limited) as durable:
            await durable.start(order(), id=run)
            await durable.signal(run, "paid")
            assert await durable.result(run) == "sent"

    await deploy("first")
    assert await rows_of(limited, 'SELECT key FROM "Billing-2".effactor_transactions') == []
    with later_release(COLUMNS, TABLE):
        await deploy("second")
        assert await rows_of(limited, USES_ALL) == []
        assert postgres_server.run_script(printed_sql(), postgres_url) == ""  # a new store
        assert await rows_of(postgres_url, USES_ALL) == []
