"""A server whose settings are not the defaults: its encoding, and `synchronous_commit`."""

from functools import partial
from typing import Any

import pytest
from kafka_servers import new_name
from lives import as_main, process
from overlaps import new_tables
from persistent_counter import Counter
from postgres_node import PostgresNode, new_postgres
from waiting import until

from effactor import ActorSystem, free_call, virtual
from effactor.errors import RunStuck, StoreFailed
from effactor.programs import checkpoint
from effactor_interpreters.storage.postgres.migrations import script_to_create
from effactor_interpreters.storage.transactions import execute

calls: list[None] = []


def database_in(server: PostgresNode, encoding: str) -> str:
    name = new_name().replace("-", "_")
    server.sql(f"CREATE DATABASE {name} ENCODING '{encoding}' TEMPLATE template0")
    return server.url_of(name)


@pytest.mark.parametrize("encoding", ["LATIN1", "SQL_ASCII"])
async def test_no_store_is_created_outside_of_utf8(
    postgres_server: PostgresNode, encoding: str
) -> None:
    url = database_in(postgres_server, encoding)
    with pytest.raises(StoreFailed, match=f"has the encoding {encoding}, and effactor needs UTF8"):
        async with ActorSystem(store=url):
            pass
    assert postgres_server.sql("SELECT to_regnamespace('effactor') IS NULL", url) == ["t"]


async def returns() -> str:
    calls.append(None)
    return "thanks 😀"


async def raises() -> str:
    raise RuntimeError(await returns())


async def has_checkpoint() -> None:
    await checkpoint("thanks", returns)


async def fits() -> str:
    return "café"


@pytest.mark.parametrize("step", [returns, raises, has_checkpoint])
async def test_a_value_that_an_existing_store_cannot_hold_makes_its_run_stuck_once(
    postgres_server: PostgresNode, step: Any, caplog: pytest.LogCaptureFixture
) -> None:
    url = database_in(postgres_server, "LATIN1")
    assert (
        postgres_server.run_script(script_to_create("effactor").replace("UTF8", "LATIN1"), url)
        == ""
    )
    calls.clear()
    main = as_main(free_call(step))
    async with process(main, path=url) as durable:
        with pytest.raises(RunStuck, match="encoding of the database lacks a character"):
            await durable.run(main(), id="r")
    epoch = partial(postgres_server.sql, "SELECT epoch FROM effactor_runs WHERE owner IS NULL", url)
    first_epoch = epoch()
    async with process(main, path=url) as durable:
        await until(lambda: epoch() not in ([], first_epoch))
        assert (await durable.status("r")).state == "stuck"
    assert len(calls) == 1
    assert "0xf0" not in caplog.text
    other = as_main(free_call(fits))
    async with process(other, path=url) as durable:
        assert await durable.run(other(), id="other") == "café"


@pytest.mark.parametrize("is_one_statement", [True, False])
@pytest.mark.parametrize(
    ("given", "used"),
    [("off", "on"), *((level, level) for level in ("local", "remote_write", "on", "remote_apply"))],
)
async def test_a_write_waits_for_the_disk_and_keeps_any_other_level(
    postgres_server: PostgresNode, given: str, used: str, is_one_statement: bool
) -> None:
    show = partial(execute, "SELECT current_setting('synchronous_commit')")
    url = f"{postgres_server.new_schema()}&synchronous_commit={given}"
    async with new_tables(url) as tables:
        [[level]] = await tables.database.write(show, is_one_statement=is_one_statement)
        assert level == used
        assert await tables.value("SHOW synchronous_commit") == given


async def test_a_new_connection_is_checked_before_its_first_lone_statement(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    show = partial(execute, "SELECT current_setting('synchronous_commit')")
    name = postgres_url.rpartition("/")[2]
    async with new_tables(postgres_url) as tables:
        tables.database.idle_timeout = 3600  # so no regular check is due
        postgres_server.sql(f"ALTER DATABASE {name} SET synchronous_commit = off")
        tables.database.replace_connections()
        [[level]] = await tables.database.write(show, is_one_statement=True)
    assert level == "on"


@pytest.mark.process
async def test_a_confirmed_change_survives_a_crash_without_synchronous_commit() -> None:
    async def add(url: str) -> Any:
        async with ActorSystem(store=url) as system:
            return await system.ask(virtual(Counter, "a"), 1)

    with new_postgres(settings=["--synchronous_commit=off", "--wal_writer_delay=10s"]) as server:
        assert await add(server.url) == 1
        server.stop()
        server.start()
        assert await add(server.url) == 2
