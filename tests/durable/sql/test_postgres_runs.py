"""What only runs in Postgres have: the caller's transaction, and a database that cannot be used."""

import asyncio
import time
import traceback
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from typing import Any

import postgres_node
import pytest
from faulty_network import FaultyNetwork
from kafka_servers import new_name
from lives import DAY, as_main, engine_of, let_fail, outsider, process
from postgres_node import PostgresNode
from waiting import until

from effactor import Do, free_call, free_wait_for_signal, program, pure
from effactor._internal.arguments import import_optional
from effactor.coordination import Limit
from effactor.errors import RunStuck, StoreFailed
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.storage.transactions import Transaction, execute

asyncpg = import_optional("these tests", "asyncpg", "asyncpg", "postgres")


@program
def double(number: int) -> Do[int]:
    return 2 * (yield from free_call(abs, number))


@asynccontextmanager
async def connected(url: str) -> AsyncGenerator[Any]:
    connection = await asyncpg.connect(postgres_node.with_search_path(url))
    try:
        yield connection
    finally:
        await connection.close()


async def refusal(url: str) -> str:
    """Return the text of the error of entering: one line, and no password near it."""
    with pytest.raises(StoreFailed) as caught:
        async with process(double, path=url):
            pass
    assert "sesame" not in "".join(traceback.format_exception(caught.value))
    [line] = str(caught.value).splitlines()
    return line


async def test_a_run_that_starts_in_a_transaction_exists_only_if_that_commits(
    postgres_url: str,
) -> None:
    async with process(double, path=postgres_url) as durable, connected(postgres_url) as connection:
        with suppress(KeyError):
            async with connection.transaction():
                await durable.start(double(1), id="undone", connection=connection)
                raise KeyError
        async with connection.transaction():
            await durable.start(double(2), id="kept", connection=connection)
            await durable.start(double(2), id="kept", connection=connection)
            with pytest.raises(ValueError, match="use another id"):
                await durable.start(double(3), id="kept", connection=connection)
            assert await durable.runs() == []
        assert await durable.result("kept") == 4
        assert [status.id for status in await durable.runs()] == ["kept"]


async def test_a_connection_to_other_tables_or_without_a_transaction_is_refused(
    postgres_server: PostgresNode,
) -> None:
    ours, with_tables, without_tables = (postgres_server.new_database() for _ in range(3))
    async with outsider(path=with_tables) as other:
        await other.runs()
    async with outsider(double, path=ours) as durable:
        for url in with_tables, without_tables:
            async with connected(url) as connection, connection.transaction():
                with pytest.raises(ValueError, match="does not lead to the tables of postgresql"):
                    await durable.start(double(1), id="r", connection=connection)
        async with asyncpg.create_pool(ours, min_size=0) as pool:
            with pytest.raises(TypeError, match="got Pool; if you have a pool, acquire"):
                await durable.start(double(1), id="r", connection=pool)
            async with pool.acquire() as connection:
                with pytest.raises(ValueError, match="connection has no open transaction"):
                    await durable.start(double(1), id="r", connection=connection)
                async with connection.transaction():
                    await durable.start(double(1), id="r", connection=connection)


async def test_a_database_that_cannot_be_used_gives_one_error_and_loses_nothing(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    def sql(statement: str) -> None:
        postgres_server.sql(statement, postgres_url)

    async with outsider(double, path=postgres_url) as durable:
        await durable.start(double(2), id="r")

    read_only = f"{postgres_url}?default_transaction_read_only=on"
    assert "read-only transaction; name the primary" in await refusal(read_only)
    async with outsider(path=read_only) as reader:
        assert (await reader.status("r")).state == "running"

    sql("UPDATE effactor_format SET format = format + 1")
    assert "upgrade effactor" in await refusal(postgres_url)
    sql("UPDATE effactor_format SET format = format - 1")

    user = new_name().replace("-", "_")
    sql(f"CREATE USER {user} PASSWORD '{postgres_node.PASSWORD}'")
    sql(f"GRANT SELECT ON ALL TABLES IN SCHEMA effactor TO {user}")
    sql(f"GRANT USAGE ON SCHEMA effactor TO {user}")
    sql("REVOKE EXECUTE ON FUNCTION pg_terminate_backend FROM PUBLIC")
    limited = postgres_url.replace(postgres_node.USER, user)
    assert "all rights on the tables effactor_*" in await refusal(limited)
    sql(f"GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA effactor TO {user}")
    async with process(double, path=limited) as durable:
        assert await durable.result("r") == 4
        assert await durable.prune(0) == 1


def fail_with(text: str) -> None:
    raise ValueError(text)


async def test_any_text_can_be_in_a_signal_and_in_a_failure(
    postgres_server: PostgresNode, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("CRITICAL")  # pytest-xdist cannot send a report that has this text
    text = "a\0\udc80"
    main = as_main(free_wait_for_signal("go").bind(lambda value: free_call(fail_with, value)))
    async with process(main, path=postgres_server.new_schema()) as durable, asyncio.timeout(60):
        await durable.start(main(), id="r")
        await durable.signal("r", "go", text, key=text)
        with pytest.raises(ValueError, match="a") as caught:
            await let_fail(durable, main())
    assert caught.value.args == (text,)


async def test_what_a_process_sends_does_not_wait_until_others_reach_the_time_of_its_clock(
    postgres_server: PostgresNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = postgres_server.new_schema()
    main = as_main(free_wait_for_signal("go").then(free_call(fail_with, "broken")))
    async with outsider(main, path=url) as ahead, asyncio.timeout(60):
        monkeypatch.setattr(engine_of(ahead), "now", lambda: time.time() + DAY)

        def is_due() -> bool:
            [wake] = postgres_server.sql("SELECT wake FROM effactor_runs", url)
            return float(wake) <= time.time()

        await ahead.start(main(), id="r")
        assert is_due()
        postgres_server.sql("UPDATE effactor_runs SET wake = NULL", url)
        await ahead.start(main(), id="r")
        assert is_due()
        postgres_server.sql("UPDATE effactor_runs SET wake = NULL", url)
        await ahead.signal("r", "go")
        assert is_due()
        async with process(main, path=url) as durable:
            with pytest.raises(RunStuck, match="broken"):
                await durable.result("r")
        await ahead.resume("r")
        assert is_due()


async def test_a_run_continues_if_the_answer_to_its_start_is_lost(
    postgres_server: PostgresNode,
) -> None:
    network = FaultyNetwork(postgres_server.new_schema())
    async with network.open() as url, process(double, path=url) as durable, asyncio.timeout(60):
        commit = network.hold_answer("COMMIT\0")
        commit.lose()
        assert await durable.run(double(2), id="r") == 4
        assert commit.is_held.is_set()


async def test_a_run_whose_step_waits_for_its_limit_keeps_its_owner_and_gets_signals(
    postgres_server: PostgresNode,
) -> None:
    url = postgres_server.new_schema()
    main = as_main(Limit("door", 1).with_permit(pure("inside")))
    waiters = "SELECT 1 FROM pg_locks WHERE NOT granted"
    async with process(main, path=url, lease=600) as durable, connected(url) as connection:
        with suppress(KeyError):
            async with connection.transaction():
                await connection.execute("INSERT INTO effactor_limits (name) VALUES ('door')")
                await durable.start(main(), id="r")
                await until(lambda: connection.fetch(waiters))
                claimable = "SELECT 1 FROM effactor_runs FOR UPDATE SKIP LOCKED"
                assert await connection.fetch(claimable) == []
                await durable.signal("r", "other")
                raise KeyError
        assert await durable.result("r") == "inside"


async def test_an_idle_replica_reads_few_rows_however_many_runs_wait(
    postgres_server: PostgresNode,
) -> None:
    rows_read = """
        SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables
        WHERE relname = 'effactor_runs' AND schemaname = $1
    """

    def poll() -> Transaction[int]:
        yield from run_ownership.join("idle", 10.0, is_alone=False)
        [[before]] = yield from execute(rows_read, url.partition("?schema=")[2])
        for _ in range(8):  # from the sixth use of a statement on, Postgres may keep one plan
            yield from run_ownership.renew("idle", 10.0)
            yield from run_ownership.poll("idle")
            yield from run_ownership.claim("idle", 1.0, 100)
            yield from run_ownership.claim("idle", 1.0, 100, are_new=True)
        [[after]] = yield from execute(rows_read, url.partition("?schema=")[2])
        return int(after - before)

    url = postgres_server.new_schema()
    async with outsider(path=url) as durable:
        database = engine_of(durable).database
        await database.write(poll)  # which makes plans for empty tables
        fill = """
            INSERT INTO effactor_runs (id, state, wake, epoch)
            SELECT n, 'running', 1e9 + n, n % 2 FROM generate_series(1, 5000) AS n;
            ANALYZE effactor_runs
        """
        postgres_server.sql(fill, url)
        assert await database.write(poll) < 100
