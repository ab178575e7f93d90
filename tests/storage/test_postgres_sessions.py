"""A lock never makes us use more sessions than we have connections, as the server counts them."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, Final
from uuid import uuid4

import pytest
from lease_rows import store_of
from overlaps import Tables, asyncpg, new_tables
from persistent_counter import Counter
from postgres_node import PostgresNode, new_postgres, with_search_path
from waiting import eventually, until

from effactor import ActorSystem, virtual
from effactor.errors import StoreFailed
from effactor_interpreters.storage.postgres import database as postgres
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres import hints as postgres_hints
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.transactions import execute

POOL_SIZE: Final = 2
ADD_ROW: Final = partial(execute, "INSERT INTO effactor_rests (limit_name) VALUES ('door')")
LOCK_ROW: Final = "SELECT 1 FROM effactor_rests FOR UPDATE"
UPDATE: Final = partial(execute, "UPDATE effactor_rests SET limit_name = limit_name")
CALLS: Final[dict[str, Callable[[PostgresDatabase], Awaitable[object]]]] = {
    "read": lambda database: database.read(partial(execute, LOCK_ROW)),
    "transaction": lambda database: database.write(UPDATE),
    "one statement": lambda database: database.write(UPDATE, is_one_statement=True),
    "unflushed": lambda database: database.write_unflushed(UPDATE),
}
SESSIONS: Final = """
    FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'effactor'
"""


@pytest.fixture(params=["postgres_url", "pgbouncer_url"])
def url(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(postgres_hints, "_CHECK_TIMEOUT", 100)  # for a busy machine
    plain: str = request.getfixturevalue(request.param)
    return f"{plain}{'&' if '?' in plain else '?'}pool_size={POOL_SIZE}"


class Operator:
    """Holds a lock in one session, and watches the server in another."""

    def __init__(self, watcher: Any) -> None:
        self.most_sessions = 0
        self.most_waiters = 0
        self.all_waiters: set[int] = set()
        self._watcher = watcher

    async def waiters(self) -> set[int]:
        rows = await self._watcher.fetch(f"SELECT pid, wait_event_type = 'Lock' {SESSIONS}")
        pids = {pid for pid, is_waiting in rows if is_waiting}
        self.most_sessions = max(self.most_sessions, len(rows))
        self.most_waiters = max(self.most_waiters, len(pids))
        self.all_waiters |= pids
        return pids

    async def until_seen(self, count: int) -> None:
        """Watch closely, until *count* different sessions have waited."""

        async def has_seen_enough() -> bool:
            await self.waiters()
            return len(self.all_waiters) >= count

        await until(has_seen_enough, interval=0.002)


@asynccontextmanager
async def locked(url: str, statement: str) -> AsyncGenerator[Operator]:
    holder = await asyncpg.connect(with_search_path(url))
    watcher = await asyncpg.connect(with_search_path(url))
    try:
        await holder.execute(f"BEGIN; {statement}")
        yield Operator(watcher)
    finally:
        await holder.close()
        await watcher.close()


@asynccontextmanager
async def tables_with_a_row(url: str, *, listens: bool = True) -> AsyncGenerator[Tables]:
    async with new_tables(url) as tables:
        await tables.database.write(ADD_ROW)
        if listens:
            await listen(tables.database)
        yield tables


async def listen(database: Any) -> None:
    database.hints.listen("news", lambda: None)
    await until(lambda: vars(database.hints)["_next_check"])


async def cancel_all(tasks: Sequence[asyncio.Future[Any]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


@pytest.mark.process
@pytest.mark.parametrize("kind", CALLS)
async def test_a_cancelled_statement_leaves_no_session_beside_that_of_its_successor(
    url: str, postgres_url: str, kind: str
) -> None:
    async with tables_with_a_row(url) as tables, locked(postgres_url, LOCK_ROW) as operator:
        call = partial(CALLS[kind], tables.database)
        for wave in range(1, 4):
            tasks = [asyncio.ensure_future(call()) for _ in range(2 * POOL_SIZE)]
            await operator.until_seen(wave * POOL_SIZE)
            await cancel_all(tasks)
    assert operator.most_waiters == POOL_SIZE
    assert operator.most_sessions <= POOL_SIZE + 1  # with the connection for notifications


@pytest.mark.process
async def test_an_actor_whose_row_stays_locked_does_not_fill_the_server(
    url: str, postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with ActorSystem(store=url) as system:

        async def keep_asking() -> None:
            while True:
                with suppress(StoreFailed):
                    await system.ask(virtual(Counter, "a"), 1, timeout=None)

        await system.ask(virtual(Counter, "a"), 1)
        await listen(store_of(system).database)
        async with locked(postgres_url, "SELECT 1 FROM effactor_actors FOR UPDATE") as operator:
            with monkeypatch.context() as patch:
                patch.setattr(driver, "STATEMENT_TIMEOUT", 1)
                asking = asyncio.ensure_future(keep_asking())
                await operator.until_seen(2 * POOL_SIZE + 1)
                await cancel_all([asking])
        await system.shutdown("now")
    assert operator.most_waiters <= POOL_SIZE


@pytest.mark.process
@pytest.mark.parametrize("lock", [LOCK_ROW, "LOCK effactor_rests"], ids=["row", "table"])
async def test_without_a_listener_the_next_connection_ends_only_the_abandoned_session(
    url: str, postgres_url: str, lock: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A pid proves nothing: after a failover, a new session can have that of an abandoned session.
    monkeypatch.setattr(asyncpg.Connection, "get_server_pid", lambda _: 57)
    async with (
        tables_with_a_row(url, listens=False) as tables,
        new_tables(url) as other_process,
    ):
        async with locked(postgres_url, lock) as operator:
            patient = [
                asyncio.ensure_future(each.database.write(UPDATE, is_one_statement=True))
                for each in (tables, other_process)
            ]
            await operator.until_seen(2)
            patient_sessions = await operator.waiters()
            impatient = asyncio.ensure_future(tables.database.write(UPDATE))
            await operator.until_seen(3)
            await cancel_all([impatient])
            await tables.value("SELECT 1")
            await eventually(operator.waiters, patient_sessions)
        await asyncio.gather(*patient)


@pytest.mark.process
async def test_an_abandoned_session_is_ended_although_the_url_switches_to_another_role(
    postgres_server: PostgresNode,
) -> None:
    owner = f"owner_{uuid4().hex}"
    login = f"login_{uuid4().hex}"
    postgres_server.sql(
        f"CREATE ROLE {owner}; CREATE SCHEMA AUTHORIZATION {owner};"
        f"CREATE ROLE {login} LOGIN NOINHERIT PASSWORD 'p' IN ROLE {owner}"
    )
    url = f"{postgres_server.url_of('postgres', login, 'p')}?role={owner}&schema={owner}"
    operator_url = f"{postgres_server.url}?schema={owner}"
    async with tables_with_a_row(url) as tables, locked(operator_url, LOCK_ROW) as operator:
        task = asyncio.ensure_future(tables.database.write(UPDATE, is_one_statement=True))
        await operator.until_seen(1)
        await cancel_all([task])
        assert await tables.value("SELECT current_user") == owner
        await eventually(operator.waiters, set[int]())


@pytest.mark.process
async def test_a_statement_that_reaches_its_lock_only_after_its_cancellation_is_ended_too(
    url: str, postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres, "_MAX_CHECKS_IN_A_ROW", 10_000)
    late = partial(execute, "DO $$ BEGIN PERFORM pg_sleep(0.5); DELETE FROM effactor_rests; END $$")
    running = f"SELECT count(*) {SESSIONS} AND state = 'active' AND query LIKE '%*/DO %'"
    async with tables_with_a_row(url) as tables, locked(postgres_url, LOCK_ROW):
        task = asyncio.ensure_future(tables.database.write(late, is_one_statement=True))
        count = partial(tables.value, f"{running} AND pid <> pg_backend_pid()")
        await eventually(count, 1)
        await cancel_all([task])
        assert await count() == 0


@pytest.mark.process
async def test_an_abandoned_commit_stays_invisible_until_the_standby_has_confirmed_it() -> None:
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    with new_postgres() as server:
        async with new_tables(server.url) as tables:
            server.sql("ALTER SYSTEM SET synchronous_standby_names = 'away'")
            server.stop()
            server.start()
            adding = asyncio.ensure_future(tables.database.write(ADD_ROW, is_one_statement=True))
            await eventually(partial(server.sql, waiting), ["1"])
            await cancel_all([adding])
            assert await tables.value("SELECT count(*) FROM effactor_rests") == 0
            assert await tables.value(waiting) == 1
