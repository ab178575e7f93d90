"""A worker on Postgres whose event loop is blocked. Each block lasts until a condition holds."""

import asyncio
import ctypes
import logging
import os
import threading
import warnings
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, override
from uuid import uuid4

import pytest
from lives import as_main, engine_of, process
from overlaps import new_tables
from postgres_node import PostgresNode
from waiting import TIMEOUT, block_until, until

from effactor import free_call, free_thread, gather
from effactor.durable import Durable
from effactor.errors import StoreFailed, Timeout
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.sql import loop_watch, run_ownership
from effactor_interpreters.durable.sql.replica_leases import Lease
from effactor_interpreters.storage import lease_thread
from effactor_interpreters.storage.postgres import database as postgres
from effactor_interpreters.storage.transactions import Transaction, execute

LEASE = 3  # seconds; a busy machine must be able to renew within them
HOUR = 3600
IS_BLOCKED = "so all its runs wait"
HANGS = "leaves its runs to other replicas"
STOOD_STILL = "C code held the GIL"
LOST_LEASE = "has lost its lease"
BLAME = "check the server"


class Store:
    """A schema, which a test reads without an event loop."""

    def __init__(self, server: PostgresNode, url: str) -> None:
        self.url = url
        self._server = server

    def sql(self, statement: str) -> list[str]:
        return self._server.sql(statement, self.url)

    def expiry(self) -> float:
        [expires] = self.sql("SELECT expires FROM effactor_replicas")
        return float(expires)

    def block_for_renewals(self, seconds: float = LEASE) -> None:
        """Block until the only lease has been extended by more than *seconds*."""
        before = self.expiry()
        block_until(lambda: self.expiry() > before + seconds)


@pytest.fixture
def store(postgres_server: PostgresNode) -> Store:
    return Store(postgres_server, postgres_server.new_schema())


@pytest.fixture(autouse=True)
def _no_blame(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    assert not [record for record in caplog.get_records("call") if BLAME in record.getMessage()]


def logged(caplog: pytest.LogCaptureFixture, text: str) -> list[logging.LogRecord]:
    return [record for record in caplog.records if text in record.getMessage()]


def lease_of(durable: Durable) -> Lease:
    replica = engine_of(durable).replica
    assert replica is not None
    return replica.lease


def lease_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == lease_thread.THREAD_NAME]


@contextmanager
def worker_in_thread(url: str, main: Callable[[], object]) -> Generator[None]:
    """Run a worker beside the main thread, as Django does."""
    may_leave = threading.Event()

    async def work() -> None:
        async with process(main, path=url, lease=LEASE):
            await until(may_leave.is_set)

    thread = threading.Thread(target=lambda: asyncio.run(work()))
    thread.start()
    try:
        yield
    finally:
        may_leave.set()
        thread.join()


# ---------------------------------------------------------------- a block


@pytest.mark.parametrize("url_fixture", ["postgres_url", "pgbouncer_url"])
def test_a_block_of_more_than_a_lease_repeats_no_step(
    postgres_server: PostgresNode,
    postgres_url: str,
    url_fixture: str,
    request: pytest.FixtureRequest,
    caplog: pytest.LogCaptureFixture,
) -> None:
    store = Store(postgres_server, f"{postgres_url}?schema=effactor")
    url = request.getfixturevalue(url_fixture)
    begun: list[str] = []
    block_is_over = threading.Event()

    def healthy() -> None:
        begun.append("healthy")
        block_is_over.wait(TIMEOUT)

    async def blocking() -> None:
        begun.append("blocking")
        with ThreadPoolExecutor() as threads:  # so the loop stays at one line
            threads.submit(store.block_for_renewals).result()
        block_is_over.set()

    async def work() -> None:
        main = as_main(gather([free_thread(healthy), free_call(blocking)]))
        async with process(main, path=url, lease=LEASE) as durable:
            await durable.run(main(), id="r")

    asyncio.run(work())
    assert sorted(begun) == ["blocking", "healthy"]
    assert not logged(caplog, LOST_LEASE)
    assert len([each for each in logged(caplog, IS_BLOCKED) if "in blocking" in each.message]) == 1


async def test_each_block_is_reported_while_it_lasts_with_its_line_and_the_cure(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    def is_named(marker: str) -> bool:
        return any(marker in record.getMessage() for record in logged(caplog, IS_BLOCKED))

    async with process(path=store.url, lease=LEASE):
        block_until(partial(is_named, "# one"))  # one
        await asyncio.to_thread(store.block_for_renewals, LEASE / 10)  # the loop turns meanwhile
        block_until(partial(is_named, "# two"))  # two
    warning = logged(caplog, IS_BLOCKED)[-1]
    assert warning.levelname == "WARNING"
    assert "blocked for 0.9 s" in warning.getMessage()
    assert "up to 90 s" in warning.getMessage()
    assert "with free_thread" in warning.getMessage()


async def test_a_worker_that_is_blocked_from_entering_until_leaving_keeps_its_lease_and_leaves(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    async with process(path=store.url, lease=LEASE) as durable:
        store.block_for_renewals()
        assert lease_of(durable).is_valid()
    assert store.sql("SELECT name FROM effactor_replicas") == []
    assert not logged(caplog, LOST_LEASE)


async def test_a_log_handler_that_blocks_delays_no_renewal(store: Store) -> None:
    class SlowHandler(logging.Handler):
        """While it emits one record, each other thread that logs waits for its lock."""

        @override
        def emit(self, record: logging.LogRecord) -> None:
            if record.msg == "mail this":
                store.block_for_renewals()

    handler = SlowHandler()
    LOG.addHandler(handler)
    try:
        async with process(path=store.url, lease=LEASE) as durable:
            LOG.error("mail this")
            assert lease_of(durable).is_valid()
    finally:
        LOG.removeHandler(handler)


async def test_a_timeout_of_the_user_counts_the_time_of_a_block(store: Store) -> None:
    async def blocking() -> None:
        store.block_for_renewals(1)
        await asyncio.sleep(0.2)

    main = as_main(free_call(blocking).timeout(0.5))
    async with process(main, path=store.url, lease=LEASE) as durable:
        with pytest.raises(Timeout):
            await durable.run(main(), id="r")


async def test_the_grace_period_counts_the_time_of_a_block(store: Store) -> None:
    events: list[str] = []

    async def blocking() -> None:
        events.append("begun")
        await until(lambda: performer.is_suspending)
        store.block_for_renewals(2)
        await asyncio.sleep(0.2)
        events.append("ended")

    main = as_main(free_call(blocking))
    async with process(main, path=store.url, lease=LEASE, grace_period=1) as durable:
        replica = engine_of(durable).replica
        assert replica is not None
        performer = replica.environment.performer
        await durable.start(main(), id="r")
        await until(lambda: events)
    assert events == ["begun"]


async def test_a_restart_of_the_server_ends_the_lease_during_the_block(
    postgres_server: PostgresNode, store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    main = as_main(free_call(abs, -1))
    async with process(main, path=store.url, lease=20) as durable:
        lease: Any = lease_of(durable)  # `is_valid` would also be false once the lease has expired
        postgres_server.stop()
        postgres_server.start()
        block_until(lambda: lease._is_over)
        assert not lease.is_valid()
        await until(lambda: logged(caplog, LOST_LEASE))
        assert await durable.run(main(), id="r") == 1


# ---------------------------------------------------------------- what no thread can mend


async def test_c_code_that_holds_the_gil_costs_the_lease_and_the_log_says_why(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    async with process(path=store.url, lease=1) as durable:
        await until(lambda: engine_of(durable).replica)
        lease = lease_of(durable)
        ctypes.PyDLL(None).usleep(1_100_000)  # unlike `CDLL`, it keeps the GIL
        assert not lease.is_valid()
        await until(lambda: logged(caplog, STOOD_STILL))


async def test_a_step_that_hangs_goes_to_the_next_worker_and_both_logs_name_it(
    store: Store, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop_watch, "_LEASES_BEFORE_HANG", 1)
    workers: list[int] = []
    may_return = threading.Event()

    async def hanging() -> None:
        workers.append(threading.get_ident())
        may_return.wait(TIMEOUT)

    def errors() -> list[logging.LogRecord]:
        return [record for record in logged(caplog, HANGS) if "in hanging" in record.getMessage()]

    main = as_main(free_call(hanging))
    async with process(main, path=store.url) as durable:
        await engine_of(durable).suspend(0)
        await durable.start(main(), id="r")
    with worker_in_thread(store.url, main), worker_in_thread(store.url, main):
        try:
            await until(lambda: len(errors()) == 2)
            assert int(store.sql("SELECT crashes FROM effactor_runs")[0]) >= 1
        finally:
            may_return.set()
    assert workers[0] != workers[1]
    assert [error.levelname for error in errors()] == ["ERROR", "ERROR"]


# ---------------------------------------------------------------- statements during a block

ADD_ROW = "INSERT INTO effactor_rests (limit_name) VALUES (gen_random_uuid())"


async def test_blocks_do_not_time_out_a_statement_a_queue_a_new_connection_or_a_retry(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop = asyncio.get_running_loop()
    real_time = loop.time
    skipped = 0

    async with new_tables(f"{store.url}&pool_size=1") as tables:
        tables.database.replace_connections()
        monkeypatch.setattr(loop, "time", lambda: real_time() + skipped)
        # It fails at its first two attempts.
        store.sql(
            "CREATE SEQUENCE effactor_attempts;"
            "CREATE FUNCTION conflict() RETURNS int LANGUAGE plpgsql "
            "SET search_path FROM CURRENT AS $$ BEGIN "
            "IF nextval('effactor_attempts') < 3 THEN RAISE serialization_failure; END IF; "
            "RETURN 7; END $$"
        )
        query = f"SELECT {tables.database.schema}.conflict()"
        values = asyncio.gather(tables.value(query), tables.value(query))
        for _ in range(60):  # for the loop, each of these iterations takes an hour
            skipped += HOUR
            await asyncio.sleep(0)
        assert await values == [7, 7]


@pytest.mark.parametrize("moment", ["before the last statement", "before the commit", "twice"])
async def test_a_transaction_that_the_server_ended_during_a_block_is_repeated(
    store: Store, monkeypatch: pytest.MonkeyPatch, moment: str
) -> None:
    sessions: list[object] = []

    def block_until_ended() -> None:
        if len(sessions) == 1:
            query = f"SELECT 1 FROM pg_stat_activity WHERE pid = {sessions[0]}"  # noqa: S608
            block_until(lambda: not store.sql(query))

    def add_row() -> Transaction[None]:
        [[session]] = yield from execute("SELECT pg_backend_pid()")
        sessions.append(session)
        if moment == "before the last statement":
            block_until_ended()
        yield from execute(ADD_ROW)
        if moment == "before the commit":
            block_until_ended()
        elif moment == "twice" and len(sessions) == 1:
            store.sql("SELECT pg_sleep(0.8)")  # the transaction gets old, but usually survives

    command: Any = vars(postgres)["run_command"]

    async def block_after_question(connection: object, sql: str, **options: bool) -> None:
        await command(connection, sql, **options)
        if sql == "SELECT 1":
            block_until_ended()

    monkeypatch.setattr(postgres, "run_command", block_after_question)
    async with new_tables(store.url) as tables:
        tables.database.idle_timeout = 1
        await tables.database.write(add_row)
    assert len(sessions) > 1
    assert store.sql("SELECT count(*) FROM effactor_rests") == ["1"]


async def test_a_transaction_commits_although_each_answer_takes_most_of_the_idle_timeout(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Questions without end would keep the transaction alive, with all its locks."""
    command: Any = vars(postgres)["run_command"]
    sent: list[str] = []

    async def note(connection: object, sql: str, **options: bool) -> None:
        sent.append(sql)
        assert sent.count("SELECT 1") <= 1
        await command(connection, sql, **options)

    async with new_tables(store.url) as tables:
        tables.database.idle_timeout = HOUR
        clock = SimpleNamespace(monotonic=lambda: len(sent) * 0.9 * HOUR)
        monkeypatch.setattr(postgres, "time", clock)
        monkeypatch.setattr(postgres, "run_command", note)
        await tables.database.write(partial(execute, ADD_ROW))
    assert sent[-2:] == ["SELECT 1", "COMMIT"]


# ---------------------------------------------------------------- a full server


class LimitedRole:
    """A user of Postgres with a schema, whose limit of connections a test changes."""

    def __init__(self, server: PostgresNode, connections: int) -> None:
        self._server = server
        self._name = f"role_{uuid4().hex[:12]}"
        server.sql(f"CREATE ROLE {self._name} LOGIN PASSWORD 'p'")
        server.sql(f"CREATE SCHEMA AUTHORIZATION {self._name}")
        self.allow(connections)
        self.url = server.url_of("postgres", self._name, "p") + f"?schema={self._name}"
        self.store = Store(server, f"{server.url}?schema={self._name}")

    def allow(self, connections: int) -> None:
        self._server.sql(f"ALTER ROLE {self._name} CONNECTION LIMIT {connections}")

    def sessions(self) -> list[str]:
        query = f"SELECT pid FROM pg_stat_activity WHERE usename = '{self._name}'"  # noqa: S608
        return self._server.sql(query)


async def break_connection_of_lease(role: LimitedRole, durable: Durable) -> None:
    lease: Any = lease_of(durable)
    thread: lease_thread.LeaseThread = lease._thread
    [[session]] = await thread.run(thread.write(partial(execute, "SELECT pg_backend_pid()")))
    role.store.sql(f"SELECT pg_terminate_backend({session})")
    await until(lambda: str(session) not in role.sessions())


async def test_renewals_borrow_from_the_pool_while_the_server_refuses_their_connection(
    postgres_server: PostgresNode,
) -> None:
    role = LimitedRole(postgres_server, 3)
    async with process(path=f"{role.url}&pool_size=1", lease=2 * LEASE) as durable:
        lease = lease_of(durable)
        await until(lambda: len(role.sessions()) == 3)
        role.allow(2)
        await break_connection_of_lease(role, durable)
        before = role.store.expiry()
        await until(lambda: role.store.expiry() > before + 1, interval=0.2)
        assert len(role.sessions()) == 2
        role.allow(3)
        await until(lambda: len(role.sessions()) == 3)
        assert lease.is_valid()


async def test_a_worker_joins_again_although_its_own_pool_has_filled_the_server(
    postgres_server: PostgresNode,
) -> None:
    role = LimitedRole(postgres_server, 4)
    async with process(path=f"{role.url}&pool_size=3", lease=HOUR) as durable:
        lease = lease_of(durable)
        await break_connection_of_lease(role, durable)
        read = partial(engine_of(durable).database.read, partial(execute, "SELECT pg_sleep(0.1)"))

        async def is_full() -> bool:
            await asyncio.gather(read(), read(), read())
            return len(role.sessions()) == 4

        await until(is_full)
        lease.end()
        await until(lambda: engine_of(durable).replica and lease_of(durable) is not lease)


# ---------------------------------------------------------------- the life of the thread


async def test_each_lease_takes_its_thread_and_its_connection_with_it(
    postgres_server: PostgresNode,
) -> None:
    role = LimitedRole(postgres_server, 10)
    async with process(path=role.url, lease=HOUR) as durable:
        for _ in range(2):
            lease = lease_of(durable)
            lease.end()
            await until(lambda old=lease: engine_of(durable).replica and lease_of(durable) != old)
            await until(lambda: len(lease_threads()) == 1)
    await until(lambda: not lease_threads())
    await until(lambda: not role.sessions())


async def test_a_join_that_fails_leaves_no_thread(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    def join(*_arguments: object, **_options: object) -> Transaction[object]:
        return execute("SELECT 1 / 0")

    monkeypatch.setattr(run_ownership, "join", join)
    with pytest.raises(StoreFailed, match="division by zero"):
        async with process(path=store.url, lease=HOUR):
            pass
    await until(lambda: not lease_threads())


def test_the_thread_ends_if_the_loop_of_its_worker_is_closed(store: Store) -> None:
    async def start() -> None:
        thread = lease_thread.LeaseThread(postgres.PostgresDatabase("test", store.url), LOG)
        thread.start(partial(loop_watch.watch_worker_loop, thread, LEASE, lambda: None))
        await thread.reserve_connection()

    asyncio.run(start())
    block_until(lambda: not lease_threads())


async def test_a_forked_child_that_stops_the_lease_does_not_harm_its_parent(store: Store) -> None:
    async with process(path=store.url, lease=LEASE) as durable:
        lease = lease_of(durable)
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            child = os.fork()  # since Python 3.12, it warns in a process with threads
        if not child:
            try:
                lease.end()
                lease.release()
            finally:
                os._exit(0)
        await asyncio.to_thread(os.waitpid, child, 0)
        store.block_for_renewals(LEASE / 10)
        assert lease.is_valid()


async def test_sqlite_gets_no_thread(tmp_path: Path) -> None:
    before = set(lease_threads())
    async with process(path=tmp_path / "shop.db"):
        assert set(lease_threads()) <= before
