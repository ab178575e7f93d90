"""What only runs in Postgres have: the caller's transaction, and a database that cannot be used."""

from __future__ import annotations

import asyncio
import traceback
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Any

import postgres_node
import pytest
from kafka_servers import new_name
from lives import as_main, outsider, process

from effactor import Do, free_call, free_signal, program
from effactor._arguments import imported
from effactor.errors import StoreFailed

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from postgres_node import PostgresNode

asyncpg = imported("these tests", "asyncpg", "asyncpg", "postgres")


@program
def double(number: int) -> Do[int]:
    return 2 * (yield from free_call(abs, number))


@asynccontextmanager
async def connected(url: str) -> AsyncGenerator[Any]:
    connection = await asyncpg.connect(url)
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


async def test_a_connection_to_other_tables_is_refused(postgres_server: PostgresNode) -> None:
    ours, with_tables, without_tables = (postgres_server.new_schema() for _ in range(3))
    async with outsider(path=with_tables) as other:
        await other.runs()
    async with outsider(double, path=ours) as durable:
        for url in with_tables, without_tables:
            async with connected(url) as connection:
                with pytest.raises(ValueError, match="does not lead to the tables of postgresql"):
                    await durable.start(double(1), id="r", connection=connection)
        async with asyncpg.create_pool(ours, min_size=0) as pool:
            with pytest.raises(TypeError, match="got Pool; of a pool, acquire one"):
                await durable.start(double(1), id="r", connection=pool)
            async with pool.acquire() as connection:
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
    sql(f"GRANT SELECT ON ALL TABLES IN SCHEMA public TO {user}")
    limited = postgres_url.replace(postgres_node.USER, user)
    assert "all rights on the tables effactor_*" in await refusal(limited)
    sql(f"GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {user}")
    async with process(double, path=limited) as durable:
        assert await durable.result("r") == 4
        assert await durable.prune(0) == 1


def fail_with(text: str) -> None:
    raise ValueError(text)


async def test_any_text_can_be_in_a_signal_and_in_a_failure(postgres_server: PostgresNode) -> None:
    text = "a\0\udc80"
    main = as_main(free_signal("go").bind(lambda value: free_call(fail_with, value)))
    async with process(main, path=postgres_server.new_schema()) as durable, asyncio.timeout(60):
        await durable.start(main(), id="r")
        await durable.signal("r", "go", text, key=text)
        with pytest.raises(ValueError, match="a") as caught:
            await durable.result("r")
    assert caught.value.args == (text,)
