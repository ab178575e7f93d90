"""psycopg2 runs unchanged in a simulation, and what it cannot do there is refused."""

import asyncio
import io
import select
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from importlib import import_module
from typing import Any

import pytest
from postgres_node import PostgresNode

from effactor.errors import EscapedEffect
from effactor.interpreters import explore, simulate


@pytest.fixture(scope="module")
def url(postgres_server: PostgresNode) -> str:
    url = postgres_server.new_database()
    postgres_server.sql("CREATE TABLE counter (n int); INSERT INTO counter VALUES (0)", url)
    return url


@pytest.fixture
def psycopg2(url: str) -> Any:
    """Imported here, because `make test` collects this file without it."""
    return import_module("psycopg2")


def rows(connection: Any, sql: str, name: str | None = None) -> list[Any]:
    with connection.cursor(name) as cursor:
        cursor.execute(sql)
        return cursor.fetchall() if name or cursor.description else []


def value_of(scenario: Callable[[], Any], url: str) -> Any:
    run = simulate(scenario, servers=[url])
    if run.error is not None:
        raise run.error
    return run.value


def test_it_reaches_no_server_that_is_not_named(url: str, psycopg2: Any) -> None:
    run = simulate(lambda: psycopg2.connect(url))
    assert isinstance(run.error, psycopg2.OperationalError)
    assert len(run.refused) == 1


def test_a_named_cursor_fetches_more_than_the_buffers_hold(url: str, psycopg2: Any) -> None:
    def scenario() -> int:
        query = "SELECT repeat('x', 10000) FROM generate_series(1, 100)"
        return len(rows(psycopg2.connect(url), query, "large"))

    assert value_of(scenario, url) == 100


def test_a_statement_that_waits_for_a_lock_is_cancelled(url: str, psycopg2: Any) -> None:
    def scenario() -> object:
        holder = psycopg2.connect(url)
        other = psycopg2.connect(url)
        rows(holder, "LOCK counter")
        waiting = ThreadPoolExecutor().submit(rows, other, "SELECT * FROM counter")
        time.sleep(10)
        other.cancel()
        return waiting.exception()

    assert isinstance(value_of(scenario, url), psycopg2.extensions.QueryCanceledError)


def test_select_and_poll_receive_a_notification(url: str, psycopg2: Any) -> None:
    def notify() -> None:
        time.sleep(60)
        with closing(psycopg2.connect(url)) as connection, connection:
            rows(connection, "NOTIFY jobs, 'new'")

    def scenario() -> list[str]:
        listener = psycopg2.connect(url)
        listener.autocommit = True
        rows(listener, "LISTEN jobs")
        ThreadPoolExecutor().submit(notify)
        assert select.select([listener], [], [], 30)[0] == []
        assert select.select([listener], [], [], 60)[0] == [listener]
        listener.poll()
        return [each.payload for each in listener.notifies]

    assert value_of(scenario, url) == ["new"]


def test_threads_take_turns_in_a_connection_that_they_share(url: str, psycopg2: Any) -> None:
    def scenario() -> object:
        connection = psycopg2.connect(url)
        with ThreadPoolExecutor() as pool:
            return list(pool.map(rows, [connection] * 2, ["SELECT 2", "SELECT 3"]))

    assert value_of(scenario, url) == [[(2,)], [(3,)]]


def test_threads_reach_the_server_while_a_task_blocks_the_loop(url: str, psycopg2: Any) -> None:
    def add() -> int:
        with closing(psycopg2.connect(url)) as connection, connection:
            [(n,)] = rows(connection, "SELECT n FROM counter")
            rows(connection, f"UPDATE counter SET n = {n + 1}")  # noqa: S608 - a number
        return n

    async def scenario() -> None:
        with ThreadPoolExecutor() as pool:
            futures = [pool.submit(add), pool.submit(add)]
        assert futures[0].result() != futures[1].result(), "an update is lost"

    failure = explore(scenario, 5, servers=[url]).failure
    assert failure is not None
    assert "an update is lost" in str(failure.error)
    assert "add#1 ran `SELECT n FROM counter`" in str(failure)


def test_the_loop_waits_for_a_row_that_a_thread_has_locked(url: str, psycopg2: Any) -> None:
    def lock(seconds: float) -> None:
        with closing(psycopg2.connect(url)) as connection:
            rows(connection, "SELECT n FROM counter FOR UPDATE")
            time.sleep(seconds)

    async def scenario() -> float:
        ThreadPoolExecutor().submit(lock, 60)
        await asyncio.sleep(10)
        lock(0)
        return time.monotonic()

    assert value_of(scenario, url) == pytest.approx(60, abs=1)


def test_a_pool_from_before_outlives_runs(url: str, psycopg2: Any) -> None:
    pool = import_module("psycopg2.pool").ThreadedConnectionPool(1, 2, url)

    def use() -> object:
        connection = pool.getconn()
        try:
            return rows(connection, "SELECT 2")
        finally:
            pool.putconn(connection)

    assert [value_of(use, url), value_of(use, url), use()] == [[(2,)]] * 3
    pool.closeall()


def test_the_commit_of_a_connection_from_before_is_refused_unsent(url: str, psycopg2: Any) -> None:
    with closing(psycopg2.connect(url)) as connection:
        rows(connection, "UPDATE counter SET n = -1")
        run = simulate(lambda: connection.commit(), servers=[url])  # noqa: PLW0108 - no signature
        assert isinstance(run.error, EscapedEffect)
        connection.rollback()
        assert rows(connection, "SELECT n FROM counter") != [(-1,)]


def test_the_fetch_of_a_named_cursor_from_before_is_refused_unsent(url: str, psycopg2: Any) -> None:
    with closing(psycopg2.connect(url)) as connection:
        cursor = connection.cursor("numbers")
        cursor.execute("SELECT generate_series(1, 2)")
        run = simulate(lambda: cursor.fetchone(), servers=[url])  # noqa: PLW0108 - no signature
        assert isinstance(run.error, EscapedEffect)
        assert cursor.fetchone() == (1,)


def test_a_connection_of_an_earlier_run_is_refused_with_the_way_out(
    url: str, psycopg2: Any
) -> None:
    connection = value_of(lambda: psycopg2.connect(url), url)
    error = simulate(lambda: rows(connection, "SELECT 2"), servers=[url]).error
    assert isinstance(error, EscapedEffect)
    assert "inside of the test" in error.advice


def test_copy_is_refused_in_a_run_and_works_in_reset(url: str, psycopg2: Any) -> None:
    def copy() -> None:
        with closing(psycopg2.connect(url)) as connection:
            connection.cursor().copy_to(io.StringIO(), "counter")

    failure = explore(copy, servers=[url], reset=copy).failure
    assert failure is not None
    assert isinstance(failure.error, EscapedEffect)
    assert "psycopg 3" in failure.error.advice
