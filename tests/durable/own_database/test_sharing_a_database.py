"""Runs in the user's database: SQLAlchemy's URLs and sessions, Alembic, and a pooler."""

import asyncio
import inspect
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import anyio.from_thread
import anyio.to_thread
import pytest
from durable.own_database.banks import (
    POSTGRES,
    SQLITE,
    Bank,
    Base,
    add,
    on_postgres,
    on_sqlite,
    opened,
)
from lives import as_main, life, outsider, process
from pgbouncer_node import behind_pgbouncer
from postgres_node import PostgresNode
from sqlalchemy import create_engine, event, make_url, text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import scoped_session
from waiting import until

from effactor import Do, free_wait_for_signal, program
from effactor.cli._run_databases import run_on_database
from effactor.sqlalchemy import transaction
from effactor_interpreters.storage.urls import plain_address


@program
def waiting() -> Do[object]:
    return (yield from free_wait_for_signal("go"))


async def done(result: Any) -> Any:
    """Use the sync and the async classes of SQLAlchemy alike."""
    return await result if inspect.isawaitable(result) else result


@pytest.mark.parametrize(
    ("given", "plain"),
    [
        ("postgresql+psycopg2://ada:a%40b@db/shop", "postgresql://ada:a%40b@db/shop"),
        (make_url("postgresql+asyncpg://ada:a%40b@db/shop"), "postgresql://ada:a%40b@db/shop"),
        ("postgresql+psycopg://db/a?passfile=b+c", "postgresql://db/a?passfile=b%20c"),
        ("sqlite:///runs.db", "runs.db"),
        ("sqlite+aiosqlite:////data/runs.db?timeout=5", "/data/runs.db"),
        ("sqlite://", ""),
        ("runs.db", "runs.db"),
    ],
)
def test_a_url_of_sqlalchemy_is_understood(given: object, plain: str) -> None:
    assert plain_address(given) == plain


@pytest.mark.parametrize("url", [POSTGRES[2], SQLITE[1]], indirect=True)
def test_durable_and_the_command_take_a_url_of_sqlalchemy(url: str) -> None:
    async def start() -> None:
        async with outsider(waiting, path=make_url(url)) as durable:
            await durable.start(waiting(), id="r")

    asyncio.run(start())
    [status] = run_on_database(url, lambda stored: stored.durable.runs())
    assert status.id == "r"


@on_postgres
@pytest.mark.parametrize("kind", ["session", "connection"])
async def test_a_start_and_a_signal_count_only_if_the_transaction_commits(
    bank: Bank, kind: str
) -> None:
    connection = bank.sessions() if kind == "session" else await done(bank.engine.connect())
    async with process(waiting, path=bank.url) as durable:
        await durable.start(waiting(), id="undone", connection=connection)
        await done(connection.rollback())

        await done(connection.execute(text("SET LOCAL search_path = pg_catalog")))
        await durable.start(waiting(), id="r", connection=connection)
        with pytest.raises(LookupError, match="has no run"):
            await durable.signal("undone", "go", connection=connection)
        assert await done(connection.scalar(text("SHOW search_path"))) == "pg_catalog"
        assert await durable.runs() == []
        await done(connection.commit())

        await durable.signal("r", "go", "undone", key="event", connection=connection)
        await done(connection.rollback())
        await durable.signal("r", "go", "100%: $1", key="event", connection=connection)
        await done(connection.commit())
        assert await durable.result("r") == "100%: $1"
    await done(connection.close())


@on_postgres
async def test_each_driver_starts_a_run_in_a_serializable_transaction(url: str) -> None:
    async with (
        opened(url, isolation_level="SERIALIZABLE") as bank,
        outsider(waiting, path=url) as durable,
    ):
        session = bank.sessions()
        await durable.start(waiting(), id="100%: $1", connection=session)
        await done(session.commit())
        await done(session.close())
        assert [status.id for status in await durable.runs()] == ["100%: $1"]


@pytest.mark.parametrize("url", POSTGRES[2:3], indirect=True)
async def test_a_signal_that_is_not_committed_delays_no_other_run(bank: Bank) -> None:
    async with process(waiting, path=bank.url) as durable:
        await durable.start(waiting(), id="locked")
        async with bank.sessions.begin() as session:
            await durable.signal("locked", "go", 1, connection=session)
            await durable.start(waiting(), id="other")
            await durable.signal("other", "go", 2)
            assert await durable.result("other") == 2
        assert await durable.result("locked") == 1


@pytest.mark.parametrize("url", POSTGRES[2:3], indirect=True)
async def test_a_signal_in_the_transaction_of_a_step_counts_once_even_for_its_own_run(
    bank: Bank,
) -> None:
    values = iter(["rolled back", "committed"])
    sessions: async_sessionmaker[AsyncSession] = bank.sessions

    @transaction(sessions)
    async def notify(session: AsyncSession) -> None:
        value = next(values)
        await durable.signal("r", "go", value, connection=session)
        if value == "rolled back":
            raise ConnectionError

    @program
    def notifying() -> Do[object]:
        try:
            yield from notify()
        except ConnectionError:
            yield from notify()
        return (yield from free_wait_for_signal("go"))

    async with process(notifying, path=bank.url) as durable:
        assert await durable.run(notifying(), id="r") == "committed"
        assert (await durable.status("r")).unread_signals == ()


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_a_scoped_session_is_that_of_the_caller(bank: Bank) -> None:
    session = scoped_session(bank.sessions)
    add(session())
    async with outsider(waiting, path=bank.url) as durable:
        await durable.start(waiting(), id="r", connection=session)
        session.commit()
        session.remove()
        assert len(await durable.runs()) == 1


@on_postgres
async def test_a_session_that_cannot_commit_with_the_run_is_refused(
    bank: Bank, postgres_server: PostgresNode
) -> None:
    async with (
        outsider(waiting, path=bank.url) as durable,
        opened(bank.url, isolation_level="AUTOCOMMIT") as careless,
        opened(bank.url.replace("/bank", "/postgres")) as elsewhere,
        opened("sqlite+aiosqlite://") as on_file,
    ):
        for other, words in (
            (careless, "AUTOCOMMIT"),
            (elsewhere, "does not lead to the tables"),
            (on_file, "leads to sqlite"),
        ):
            session = other.sessions()
            with pytest.raises(ValueError, match=words):
                await durable.start(waiting(), id="r", connection=session)
            await done(session.close())
        with pytest.raises(TypeError, match=r"got \w*Engine"):
            await durable.start(waiting(), id="r", connection=bank.engine)
        assert await durable.runs() == []


def proposals_of_alembic(session: Any, **options: object) -> list[Any]:
    context = import_module("alembic.migration").MigrationContext
    compare = import_module("alembic.autogenerate").compare_metadata
    return list(compare(context.configure(session.connection(), opts=options), Base.metadata))


@pytest.mark.parametrize("url", POSTGRES[1:3], indirect=True)
async def test_alembic_proposes_nothing_on_postgres(bank: Bank) -> None:
    await life(bank.transaction(add)(), path=bank.url)
    assert await bank.commit(proposals_of_alembic) == []


@pytest.mark.process
@on_sqlite
async def test_alembic_needs_the_filter_of_the_guide_on_sqlite(bank: Bank, journal: Path) -> None:
    def include_name(name: str, kind: str, _parents: object) -> bool:
        return not (kind == "table" and name.startswith("effactor_"))

    await life(bank.transaction(add)(), path=journal)
    assert len(await bank.commit(proposals_of_alembic)) == 1
    assert (
        await bank.commit(lambda each: proposals_of_alembic(each, include_name=include_name)) == []
    )


@pytest.mark.parametrize("url", POSTGRES[1:2], indirect=True)
async def test_all_works_behind_pgbouncer(
    bank: Bank, postgres_server: PostgresNode, tmp_path: Path
) -> None:
    with behind_pgbouncer(postgres_server, bank.url, tmp_path) as pooled:
        async with opened(pooled.partition("?")[0]) as remote:
            main = as_main(free_wait_for_signal("go").then(remote.transaction(add)()))
            async with process(main, path=f"{pooled}&schema=pooled") as durable:
                with remote.sessions.begin() as session:
                    await durable.start(main(), id="r", connection=session)
                    await durable.signal("r", "go", connection=session)
                assert await durable.result("r") == 1
    assert await bank.value("SELECT count(*) FROM pooled.effactor_transactions") == 1


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_def_endpoints_that_wait_for_the_pool_block_neither_the_loop_nor_each_other(
    url: str,
) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
    threads: set[threading.Thread] = set()
    has_the_connection = threading.Event()
    another_waits = threading.Event()

    def endpoint(run: str) -> None:
        with bank.sessions.begin() as session:
            if run == "first":
                session.connection()
                has_the_connection.set()
                assert another_waits.wait(60)
            anyio.from_thread.run(partial(durable.start, waiting(), id=run, connection=session))

    def note_thread(*_: object) -> None:
        threads.add(threading.current_thread())

    async with (
        opened(url, pool_size=1, max_overflow=0, pool_timeout=10) as bank,
        outsider(waiting, path=url) as durable,
    ):
        event.listen(bank.engine, "before_cursor_execute", note_thread)
        first = asyncio.create_task(anyio.to_thread.run_sync(endpoint, "first"))
        await until(has_the_connection.is_set)
        connect = bank.engine.connect
        bank.engine.connect = lambda: another_waits.set() or connect()
        others = [anyio.to_thread.run_sync(endpoint, str(number)) for number in range(5)]
        await asyncio.gather(first, *others)
        assert len(await durable.runs()) == 6
        assert threading.current_thread() not in threads
        with pytest.raises(ValueError, match="has no session in the thread of the event loop"):
            await durable.start(waiting(), id="r", connection=scoped_session(bank.sessions))


async def test_an_engine_and_a_hidden_password_are_refused_with_the_way_out() -> None:
    hidden = str(make_url("postgresql+asyncpg://ada:sesame@db/shop"))
    with pytest.raises(ValueError, match=r"the password in where is \*\*\*, .* pass engine.url"):
        async with outsider(waiting, path=hidden):
            pass
    with pytest.raises(TypeError, match=r"or a URL, got an engine of SQLAlchemy; pass engine\.url"):
        async with outsider(waiting, path=create_engine("sqlite://")):
            pass


async def test_the_error_for_an_unknown_run_does_not_name_the_database(journal: Path) -> None:
    async with process(waiting, path=journal) as durable:
        with pytest.raises(LookupError, match=r"^the database has no run with the id 'x'"):
            await durable.signal("x", "go")
        with pytest.raises(LookupError, match=r"^the database has no run with the id 'x'"):
            await durable.history("x")
