"""Drivers run unchanged, also with pools that outlive a run; or they are refused."""

import asyncio
import gc
from collections.abc import Awaitable, Callable, Iterator
from contextlib import closing
from functools import partial
from importlib import import_module
from typing import Any

import pytest
from databases.scenes import asyncpg, run_once, told, until_all_wait
from postgres_node import PostgresNode
from redis.asyncio import BlockingConnectionPool, Redis
from redis_servers import RedisServer
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from effactor import ActorSystem, Do, free_call, free_sleep, free_thread, program
from effactor.durable import Durable
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, explore, simulate

type Use = Callable[[], Awaitable[object]]


@pytest.fixture(scope="module")
def url(postgres_server: PostgresNode) -> str:
    url = postgres_server.new_database()
    postgres_server.sql("CREATE TABLE counter (n int); INSERT INTO counter VALUES (0)", url)
    return url


@pytest.fixture
def psycopg(url: str) -> Any:
    """Imported here, because `make test` collects this file without it."""
    return import_module("psycopg")


@pytest.fixture
def runner() -> Iterator[asyncio.Runner]:
    """A real loop, as that of a shared fixture."""
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        yield runner


def check_that_runs_are_alike(use: Use, server: str, runner: asyncio.Runner) -> None:
    """Use a pool in runs, on a real loop between them, and in `reset`."""

    async def scenario() -> None:
        await asyncio.gather(use(), use())

    async def outside() -> None:
        await use()

    run_once(scenario, server)  # in the first, SQLAlchemy asks the server for its version
    digests = [run_once(scenario, server).digest, run_once(scenario, server).digest]
    runner.run(outside())
    digests.append(simulate(scenario, servers=[server], reset=outside).digest)
    runner.run(outside())
    assert len(set(digests)) == 1


@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
@pytest.mark.parametrize("is_lazy", [False, True], ids=["at import", "in the first run"])
def test_an_engine_outlives_runs(
    url: str, runner: asyncio.Runner, driver: str, *, is_lazy: bool
) -> None:
    make = partial(create_async_engine, url.replace("postgresql", f"postgresql+{driver}"))
    engines = [] if is_lazy else [make()]

    async def use() -> None:
        if not engines:
            engines.append(make())
        async with engines[0].connect() as connection:
            assert await connection.scalar(text("SELECT count(*) FROM counter")) == 1

    check_that_runs_are_alike(use, url, runner)
    runner.run(engines[0].dispose())


def test_a_pool_of_asyncpg_from_a_fixture_outlives_runs(url: str, runner: asyncio.Runner) -> None:
    async def make() -> Any:
        return await asyncpg.create_pool(url, min_size=1, max_size=2)

    pool = runner.run(make())
    check_that_runs_are_alike(partial(pool.fetchval, "SELECT 2"), url, runner)
    run_once(pool.close, url)
    assert runner.run(pool.fetchval("SELECT 2")) == 2
    runner.run(pool.close())


def test_a_pool_of_asyncpg_starts_no_task_that_outlives_reset(
    url: str, runner: asyncio.Runner
) -> None:
    async def make() -> Any:
        return await asyncpg.create_pool(url, min_size=2, max_size=2)

    async def reset() -> None:
        async with pool.acquire() as connection:
            await asyncio.sleep(0)  # connecting may leave a task of asyncpg that ends at once
            connection.terminate()
        assert len(asyncio.all_tasks()) == 1

    pool = runner.run(make())
    simulate(until_all_wait, servers=[url], reset=reset)
    runner.run(pool.close())


@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_a_run_that_ends_in_the_middle_of_a_statement_neither_logs_nor_warns(
    url: str, driver: str, caplog: pytest.LogCaptureFixture
) -> None:
    engine = create_async_engine(url.replace("postgresql", f"postgresql+{driver}"))

    async def in_session() -> None:
        async with AsyncSession(engine) as session:
            await session.execute(text("SELECT pg_advisory_xact_lock(1)"))
            await asyncio.sleep(3600)

    async def in_connection() -> None:
        async with engine.begin() as connection:
            await connection.execute(text("SELECT pg_advisory_xact_lock(1)"))

    async def scenario() -> None:
        tasks = [asyncio.create_task(in_session())]
        await until_all_wait()
        tasks.append(asyncio.create_task(in_connection()))
        await until_all_wait()

    run_once(scenario, url)
    gc.collect()
    assert not caplog.records


@pytest.mark.parametrize("kind", ["pool", "blocking pool", "one connection"])
def test_a_client_of_redis_outlives_runs(
    redis_server: RedisServer, runner: asyncio.Runner, kind: str
) -> None:
    cls: Any = Redis
    pools: Any = BlockingConnectionPool
    if kind == "blocking pool":
        client = cls.from_pool(pools.from_url(redis_server.url, max_connections=1))
    else:
        client = cls.from_url(redis_server.url, single_connection_client=kind != "pool")
    check_that_runs_are_alike(partial(client.get, "nothing"), redis_server.url, runner)
    runner.run(client.aclose())


def test_psycopg_waits_is_cancelled_and_releases_its_locks(url: str, psycopg: Any) -> None:
    async def scenario() -> None:
        holder = await psycopg.AsyncConnection.connect(url)
        await holder.execute("LOCK counter")
        async with await psycopg.AsyncConnection.connect(url, autocommit=True) as other:
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(other.execute("SELECT * FROM counter"), 3600)
            waiting = asyncio.create_task(other.execute("SELECT * FROM counter"))
            await until_all_wait()
            other.cancel()
            with pytest.raises(psycopg.errors.QueryCanceled):
                await waiting
            waiting = asyncio.create_task(other.execute("SELECT * FROM counter"))
            await until_all_wait()
            assert not waiting.done()
            holder.pgconn.finish()
            await waiting

    assert "the test ran `LOCK counter`" in told(run_once(scenario, url))


def test_psycopg_has_pipelines_copy_and_notifications(url: str, psycopg: Any) -> None:
    async def scenario() -> None:
        async with await psycopg.AsyncConnection.connect(url, autocommit=True) as connection:
            await connection.execute("CREATE TEMP TABLE items (n int, name text); LISTEN news")
            cursor = connection.cursor()
            await cursor.executemany("INSERT INTO items VALUES (%s)", [(1,), (2,), (3,)])
            async with cursor.copy("COPY items FROM STDIN") as copy:
                for number in range(400):
                    await copy.write_row((number, "x" * 10_000))
            await cursor.execute("SELECT * FROM items")
            assert len(await cursor.fetchall()) == 403
            await connection.execute("NOTIFY news, 'hello'")
            heard = [each.payload async for each in connection.notifies(timeout=5)]
            assert heard == ["hello"]

    run_once(scenario, url)


def test_blocking_psycopg_in_threads_takes_turns_at_each_statement(url: str, psycopg: Any) -> None:
    def add() -> None:
        with psycopg.connect(url) as connection:
            [n] = connection.execute("SELECT n FROM counter").fetchone()
            connection.execute("UPDATE counter SET n = %s", [n + 1])
            written.append(n + 1)

    async def scenario() -> None:
        written.clear()
        await asyncio.gather(asyncio.to_thread(add), asyncio.to_thread(add))
        assert written[0] != written[1], "an update is lost"

    written: list[int] = []
    report = str(explore(scenario, 20, servers=[url]))
    assert "an update is lost" in report
    assert "socket." not in report.partition("raised:")[0]


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_a_race_inside_of_one_statement_is_found_with_a_blocking_driver(
    url: str, driver: str
) -> None:
    def run(sql: str, *parameters: object) -> int:
        with closing(import_module(driver).connect(url)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(sql, parameters)
            return int(cursor.rowcount)

    async def scenario() -> None:
        sql = "INSERT INTO tag SELECT %s WHERE NOT EXISTS (SELECT FROM tag)"
        counts = await asyncio.gather(*(asyncio.to_thread(run, sql, name) for name in "ab"))
        assert sum(counts) == 1, "inserted twice"

    reset = partial(run, "CREATE TABLE IF NOT EXISTS tag (name text); DELETE FROM tag")
    assert "inserted twice" in str(explore(scenario, 20, servers=[url], reset=reset))


def test_a_blocking_statement_on_the_loop_gets_the_lock_of_an_implicit_commit(
    url: str, psycopg: Any
) -> None:
    update = "UPDATE counter SET n = n"

    async def scenario() -> None:
        async with await psycopg.AsyncConnection.connect(url, autocommit=True) as other:
            with psycopg.connect(url, autocommit=True) as blocking:
                task = asyncio.create_task(other.execute(update))
                for _ in range(3):
                    await asyncio.sleep(0)
                blocking.execute(update)
                await task

    runs = [simulate(scenario, seed, servers=[url]) for seed in range(12)]
    assert [run.error for run in runs if not run.ok] == []
    assert any("waits for the lock" in line for run in runs for line in told(run))


def test_a_client_gets_no_row_before_the_implicit_commit(url: str, psycopg: Any) -> None:
    async def scenario() -> None:
        with psycopg.connect(url, autocommit=True) as writer, psycopg.connect(url) as reader:
            for row in writer.cursor().stream("UPDATE counter SET n = n + 1 RETURNING n"):
                assert reader.execute("SELECT n FROM counter").fetchone() == row

    run_once(scenario, url)


@pytest.mark.parametrize("how", ["blocking call", "late rollback", "lock", "neither"])
def test_the_verdict_says_if_two_requests_never_interleaved(
    url: str, psycopg: Any, how: str
) -> None:
    async def request(lock: asyncio.Lock) -> None:
        if how == "blocking call":
            with psycopg.connect(url) as blocking:
                blocking.execute("SELECT n FROM counter")
            return
        if how == "late rollback":  # as by the dependency of FastAPI that closes the session
            with closing(psycopg.connect(url)) as blocking:
                blocking.execute("SELECT n FROM counter")
                await asyncio.to_thread(blocking.rollback)
            return
        async with lock, await psycopg.AsyncConnection.connect(url) as connection:
            await connection.execute("SELECT n FROM counter")

    async def scenario() -> None:
        lock = asyncio.Lock()
        await request(lock)  # as a test prepares its data, and checks it
        await asyncio.gather(request(lock), request(lock if how == "lock" else asyncio.Lock()))
        await request(lock)

    text = str(explore(scenario, 3, servers=[url]))
    assert text.splitlines()[0].endswith("no failure")
    assert ("two workers may still race" in text) == (how != "neither")


def test_psycopg_reaches_no_server_that_is_not_named(url: str, psycopg: Any) -> None:
    async def connects() -> None:
        await psycopg.AsyncConnection.connect(url)

    run = simulate(connects)
    assert isinstance(run.error, psycopg.OperationalError)
    assert len(run.refused) == 1

    async def demands_tls() -> None:
        await psycopg.AsyncConnection.connect(url, sslmode="require")

    assert isinstance(simulate(demands_tls, servers=[url]).error, EscapedEffect)


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_a_connection_in_c_from_before_the_run_is_refused(url: str, driver: str) -> None:
    with closing(import_module(driver).connect(url)) as connection:
        cursor = connection.cursor()
        run = simulate(lambda: cursor.execute("UPDATE counter SET n = -1"), servers=[url])
        assert isinstance(run.error, EscapedEffect)
        cursor.execute("SELECT n FROM counter")
        assert cursor.fetchone() != (-1,)


def test_a_statement_in_the_body_of_a_program_is_refused(url: str, psycopg: Any) -> None:
    @program
    def book(connection: Any) -> Do[None]:
        connection.execute("SELECT 1")
        yield from free_sleep(1)

    def scenario(sim: Simulation) -> None:
        with closing(sim.run(free_thread(psycopg.connect, url))) as connection:
            sim.run(book(connection))

    assert "book uses a connection" in str(simulate(scenario, servers=[url]).error)


def test_two_replicas_that_share_a_new_engine_each_initialize_its_dialect(url: str) -> None:
    async def scenario() -> None:
        engine = create_async_engine(url.replace("postgresql", "postgresql+asyncpg", 1))

        async def connect() -> object:
            async with engine.connect() as connection:
                return connection.default_isolation_level

        async with (
            ActorSystem() as first,
            ActorSystem() as second,
            Durable(first, url, [], service="shop"),
            Durable(second, url, [], service="shop"),
        ):
            runs = (each.run_free(free_call(connect)) for each in (first, second))
            assert await asyncio.gather(*runs) == ["READ COMMITTED"] * 2

    verdict = explore(scenario, 5, servers=[url])
    assert verdict.ok, str(verdict)
