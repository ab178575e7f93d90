"""Connections to Postgres: lost answers, closes while idle, a silent server, sessions and hints."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from typing import cast

import pytest
from faulty_network import FaultyNetwork
from lives import simulated
from overlaps import Tables, new_tables
from postgres_node import PostgresNode
from waiting import block_until, until

from effactor.errors import StoreFailed
from effactor_interpreters.storage.database import CommitUnknown, Database
from effactor_interpreters.storage.postgres import database as postgres
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres.hints import NotifyHints
from effactor_interpreters.storage.postgres.pool import ConnectionPool
from effactor_interpreters.storage.transactions import execute, lock

SESSION = "SELECT pg_backend_pid()"


@pytest.fixture
def network(postgres_server: PostgresNode) -> FaultyNetwork:
    return FaultyNetwork(postgres_server.new_schema())


@pytest.fixture
async def tables(network: FaultyNetwork) -> AsyncIterator[Tables]:
    """They are behind the network, and their pool has one connection."""
    async with network.open() as url, new_tables(url) as made:
        yield made


async def test_a_connection_goes_back_to_the_pool_without_a_further_statement(
    tables: Tables, postgres_server: PostgresNode
) -> None:
    pid = await tables.value(SESSION)
    [last] = postgres_server.sql(f"SELECT query FROM pg_stat_activity WHERE pid = {pid}")  # noqa: S608
    assert "RESET" not in last


# ---------------------------------------------------------------- lost answers


@pytest.mark.parametrize("is_one_statement", [False, True], ids=["transaction", "one statement"])
async def test_a_write_whose_answer_is_lost_is_not_repeated_unless_its_caller_allows_that(
    tables: Tables, network: FaultyNetwork, is_one_statement: bool
) -> None:
    insert = partial(execute, "INSERT INTO effactor_rests (limit_name) VALUES ('door')")
    network.hold_answer("INSERT 0 1" if is_one_statement else "COMMIT\0").lose()
    with pytest.raises(CommitUnknown):
        await tables.database.write(insert, is_one_statement=is_one_statement)
    assert await tables.value("SELECT count(*) FROM effactor_rests") == 1


# ---------------------------------------------------------------- closed while idle

ADD_ROW = partial(execute, "INSERT INTO effactor_rests (limit_name) VALUES (gen_random_uuid())")
CLIENTS = """FROM pg_stat_activity WHERE datname = current_database()
    AND backend_type = 'client backend' AND application_name <> 'psql'"""


async def check_each_kind_of_call(tables: Tables, close_idle: Callable[[], object]) -> None:
    """Let *close_idle* end several idle connections before each call. No call fails or repeats."""
    database = tables.database
    database.idle_timeout = 3600  # or the check for stalled sessions may find the close for us
    reserved = database.new_reserved_pool()
    calls: list[Callable[[], Awaitable[object]]] = [
        partial(database.write, ADD_ROW, is_one_statement=True),
        partial(database.write_on, reserved, ADD_ROW, is_one_statement=True, waits_for_room=False),
        partial(database.write, ADD_ROW, is_one_statement=True, is_repeatable=True),
        partial(database.write, ADD_ROW),
        partial(tables.value, SESSION),
    ]
    for call in calls:
        await call()  # it opens the reserved connection, if it uses that
        await asyncio.gather(*(tables.value(SESSION) for _ in range(3)))
        close_idle()
        await call()
    reserved.close()
    assert await tables.value("SELECT count(*) FROM effactor_rests") == 8


async def test_sessions_that_were_terminated_unnoticed_cost_no_error(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    def terminate() -> None:
        """Block the loop until the sessions have ended, so that it cannot notice that."""
        assert postgres_server.sql(f"SELECT pg_terminate_backend(pid) {CLIENTS}", postgres_url)
        block_until(lambda: not postgres_server.sql(f"SELECT pid {CLIENTS}", postgres_url))

    async with new_tables(postgres_url) as tables:
        await check_each_kind_of_call(tables, terminate)


@pytest.mark.parametrize("is_noticed", [False, True])
async def test_the_idle_session_timeout_of_the_server_costs_no_error(
    postgres_server: PostgresNode, postgres_url: str, is_noticed: bool
) -> None:
    def have_ended() -> bool:
        return not postgres_server.sql(f"SELECT pid {CLIENTS}", postgres_url)

    async with new_tables(postgres_url) as tables:
        for _ in range(2):
            await tables.value("SELECT set_config('idle_session_timeout', '1ms', false)")
            block_until(have_ended)
            if is_noticed:
                async with new_tables(postgres_url):  # the loop reads all sockets meanwhile
                    pass
            await tables.database.write(ADD_ROW, is_one_statement=True)
        assert await tables.value("SELECT count(*) FROM effactor_rests") == 2


@pytest.mark.parametrize("close", [FaultyNetwork.cut, FaultyNetwork.reset, FaultyNetwork.forget])
async def test_idle_connections_that_a_proxy_has_closed_cost_no_error(
    tables: Tables, network: FaultyNetwork, close: Callable[[FaultyNetwork], None]
) -> None:
    await check_each_kind_of_call(tables, partial(close, network))


async def test_idle_connections_to_pgbouncer_and_behind_it_can_be_closed_without_an_error(
    postgres_server: PostgresNode, postgres_url: str, pgbouncer_url: str
) -> None:
    network = FaultyNetwork(pgbouncer_url)

    def close_both() -> None:
        network.forget()
        assert postgres_server.sql(f"SELECT pg_terminate_backend(pid) {CLIENTS}", postgres_url)
        block_until(lambda: not postgres_server.sql(f"SELECT pid {CLIENTS}", postgres_url))

    async with network.open() as url, new_tables(url) as tables:
        await check_each_kind_of_call(tables, close_both)


async def test_a_connection_that_was_closed_before_the_tables_were_checked_costs_no_error(
    network: FaultyNetwork,
) -> None:
    async with network.open() as url:
        database = postgres.PostgresDatabase("test", url)
        try:
            assert not await database.has_tables()
            network.forget()
            await database.start()
        finally:
            await database.close()


# ---------------------------------------------------------------- a silent server


@pytest.mark.parametrize("request_text", ["BEGIN", "SELECT 7", "COMMIT"])
async def test_each_request_of_a_transaction_has_a_timeout(
    tables: Tables, network: FaultyNetwork, monkeypatch: pytest.MonkeyPatch, request_text: str
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.2)
    network.hold_answer(f"{request_text}\0")
    with pytest.raises(StoreFailed, match="no answer"):
        await tables.write(execute("SELECT 7"))


async def test_closing_does_not_wait_until_a_silent_server_has_taken_the_last_hint(
    tables: Tables, network: FaultyNetwork, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 600)
    network.split()
    tables.database.hints.send("news")
    async with asyncio.timeout(5):
        await tables.database.close()


async def test_a_cancelled_statement_does_not_wait_for_a_silent_server(
    tables: Tables, network: FaultyNetwork
) -> None:
    answer = network.hold_answer("SELECT 7")
    reading = asyncio.create_task(tables.value("SELECT 7"))
    await answer.is_held.wait()
    reading.cancel()
    await asyncio.wait([reading], timeout=5)
    assert reading.cancelled()


# ---------------------------------------------------------------- sessions


async def test_a_connection_on_which_a_statement_has_failed_is_not_used_again(
    tables: Tables,
) -> None:
    session = await tables.value(SESSION)
    with pytest.raises(StoreFailed, match="division by zero"):
        await tables.value("SELECT 1 / 0")
    assert await tables.value(SESSION) != session


async def test_a_transaction_leaves_no_setting_and_no_lock_in_its_session(tables: Tables) -> None:
    settings = "SELECT count(*) FROM pg_settings WHERE source = 'session'"
    locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()"
    session = await tables.value(SESSION)
    await tables.write(lock("door"))
    assert await tables.value(SESSION) == session
    assert await tables.value(settings) == 0
    assert await tables.value(locks) == 0


# ---------------------------------------------------------------- hints


async def test_a_hint_reaches_the_listeners_of_another_connection(tables: Tables) -> None:
    is_heard = asyncio.Event()

    def send_again() -> bool:
        """The listener connects in the background, and misses the hints before that."""
        tables.database.hints.send("news")
        return is_heard.is_set()

    async with new_tables(tables.url) as other:
        other.database.hints.listen("news", is_heard.set)
        await until(send_again)


class CountingServer:
    """What `NotifyHints` uses of a `Database`."""

    def __init__(self) -> None:
        self.statements = 0

    async def write(self, _make: object, **_options: bool) -> None:
        self.statements += 1


@simulated
async def test_hints_in_quick_succession_share_a_notify() -> None:
    server = CountingServer()
    no_pool = cast("ConnectionPool", None)  # only listeners use it
    hints = NotifyHints(cast("Database", server), no_pool, check=lambda _: asyncio.sleep(0))
    for _ in range(5):
        hints.send("news")
        await asyncio.sleep(0.001)
    await hints.close()
    assert server.statements == 2  # the first hint at once, and the others after the pause
