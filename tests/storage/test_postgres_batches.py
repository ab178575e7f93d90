"""Which callers share a transaction on Postgres, and each way back to running alone.

With a pool of one connection, the first of some concurrent callers runs alone, and the others form
a batch. A member's transaction runs in the batch's task, so a test can act at its very statements.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, Final

import pytest
from faulty_network import FaultyNetwork
from overlaps import asyncpg
from postgres_node import PostgresNode, new_postgres, with_search_path
from replicas.crashing_postgres import new_crashing_postgres
from waiting import eventually, until

from effactor.errors import StoreFailed
from effactor_interpreters.storage.database import CommitUnknown, DataRejected
from effactor_interpreters.storage.postgres import database as postgres
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres.batches import MAX_MEMBERS
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.shareable import Kind, Shareable
from effactor_interpreters.storage.transactions import Transaction, execute

pytestmark = pytest.mark.process

PING: Final = partial(execute, "SELECT 1")
ADD: Final = "INSERT INTO effactor_rests (limit_name) VALUES ($1) RETURNING txid_current()"
ADD_ONCE: Final = "INSERT INTO effactor_limits (name) VALUES ($1) RETURNING txid_current()"
FULL: Final = [f"{number:03}" for number in range(MAX_MEMBERS)]
SESSIONS: Final = """
    SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND application_name = 'effactor'
"""


def nothing() -> None:
    pass


class Ledger:
    """Adds rows with names. A write returns the id of its transaction on the server."""

    def __init__(self, database: PostgresDatabase) -> None:
        self.database = database
        self.attempts: Counter[str] = Counter()

    def member(
        self,
        name: str,
        then: Callable[[], object] = nothing,
        *,
        sql: str = ADD,
        value: object = None,
        kind: Kind = Kind.START_RUN,
    ) -> Shareable[int]:
        """Return a transaction that calls *then* at the end of its first attempt."""

        def add() -> Transaction[int]:
            self.attempts[name] += 1
            [[transaction_id]] = yield from execute(sql, name if value is None else value)
            if self.attempts[name] == 1:
                then()
            return int(transaction_id)

        return Shareable(kind, name, add)

    def write(self, name: str, then: Callable[[], object] = nothing) -> Coroutine[Any, Any, int]:
        return self.database.write(self.member(name, then))

    def start(self, *calls: Coroutine[Any, Any, Any]) -> list[asyncio.Task[Any]]:
        """Start *calls* behind a caller that takes the connection."""
        self._first = asyncio.create_task(self.database.read(PING))
        return [asyncio.create_task(call) for call in calls]

    async def together(self, *calls: Coroutine[Any, Any, Any]) -> list[Any]:
        return await outcomes(self.start(*calls))

    async def names(self) -> list[str]:
        read = partial(execute, "SELECT limit_name FROM effactor_rests ORDER BY limit_name")
        return [name for [name] in await self.database.read(read)]


async def outcomes(tasks: list[asyncio.Task[Any]]) -> list[Any]:
    return await asyncio.gather(*tasks, return_exceptions=True)


def kinds_of(results: list[Any]) -> list[type]:
    return [type(result) for result in results]


def batch_tasks() -> list[asyncio.Task[Any]]:
    return [task for task in asyncio.all_tasks() if task.get_name() == "batch of transactions"]


def soon(action: Callable[[], object]) -> Callable[[], object]:
    """At the end of a batch's last statement, this postpones *action* until COMMIT is sent."""
    return partial(asyncio.get_running_loop().call_soon, action)


@asynccontextmanager
async def ledger_at(url: str, pool_size: int = 1) -> AsyncGenerator[Ledger]:
    database = PostgresDatabase("test", f"{url}{'&' if '?' in url else '?'}pool_size={pool_size}")
    database.idle_timeout = 100  # for a busy machine
    try:
        await database.start()
        yield Ledger(database)
    finally:
        await database.close()


@asynccontextmanager
async def holding(url: str, statement: str) -> AsyncGenerator[None]:
    """Keep the locks of *statement* during the block, and then roll it back."""
    operator = await asyncpg.connect(with_search_path(url))
    try:
        await operator.execute(f"BEGIN; {statement}")
        yield
    finally:
        await operator.close()


@pytest.fixture(params=["postgres_url", "pgbouncer_url"])
async def ledger(request: pytest.FixtureRequest) -> AsyncIterator[Ledger]:
    async with ledger_at(request.getfixturevalue(request.param)) as opened:
        yield opened


# ---------------------------------------------------------------- who shares a transaction


async def test_only_the_callers_beyond_the_connections_share_one(postgres_url: str) -> None:
    async with ledger_at(postgres_url, pool_size=3) as ledger:
        for _ in range(2):
            assert len(set(await asyncio.gather(*map(ledger.write, "abc")))) == 3
            ids = await asyncio.gather(*map(ledger.write, "abcde"))
            assert len(set(ids[:4])) == 4
            assert ids[3] == ids[4]


async def test_a_batch_has_at_most_so_many_members(ledger: Ledger) -> None:
    ids = await ledger.together(*map(ledger.write, [*FULL, "x", "y"]))
    assert list(Counter(ids).values()) == [MAX_MEMBERS, 2]
    assert await ledger.names() == [*FULL, "x", "y"]
    assert set(ledger.attempts.values()) == {1}


async def test_another_kind_or_mode_an_equal_key_and_a_plain_transaction_share_nothing(
    ledger: Ledger,
) -> None:
    write = ledger.database.write
    ids = await ledger.together(
        ledger.write("a"),
        write(ledger.member("b", kind=Kind.END_RUN)),
        write(ledger.member("c").make),
        write(ledger.member("d"), is_repeatable=True),
        write(ledger.member("e"), is_one_statement=True),
        ledger.write("a"),
    )
    assert kinds_of(ids) == [int] * 6
    assert ids[0] == ids[3]
    assert len(set(ids)) == 5


@pytest.mark.parametrize("method", ["write", "write_unflushed"])
async def test_single_statements_share_only_if_over_three_wait_for_each_connection(
    postgres_url: str, method: str
) -> None:
    options = {"is_one_statement": True} if method == "write" else {}
    async with ledger_at(postgres_url, pool_size=2) as ledger:
        write = partial(getattr(ledger.database, method), **options)
        assert len(set(await asyncio.gather(*map(write, map(ledger.member, "abcdef"))))) == 6
        assert len(set(await asyncio.gather(*map(write, map(ledger.member, "abcdefg"))))) == 3


async def test_a_batch_stops_waiting_for_a_lock_before_the_server_looks_for_deadlocks(
    ledger: Ledger,
) -> None:
    sql = """
        SELECT (current_setting('lock_timeout')::interval BETWEEN '0.1s' AND
            current_setting('deadlock_timeout')::interval / 2)::int WHERE $1 <> ''
    """
    assert await ledger.together(ledger.database.write(ledger.member("a", sql=sql))) == [1]


@pytest.mark.parametrize("keys", ["ab", "aab"], ids=["one batch", "two batches"])
async def test_nothing_of_a_batch_stays_in_memory(ledger: Ledger, keys: str) -> None:
    await ledger.together(*map(ledger.write, keys))
    batcher = ledger.database._current_batcher()
    assert not batcher._batches
    assert not batcher._latest


async def test_members_run_in_the_order_of_their_keys(ledger: Ledger) -> None:
    await ledger.together(*map(ledger.write, "cab"))
    assert list(ledger.attempts) == ["a", "b", "c"]


async def test_reads_share_a_round_trip_without_a_transaction_block(postgres_url: str) -> None:
    sql = "SELECT $1::text, txid_current(), current_setting('lock_timeout')"
    reads = [Shareable(Kind.READ_JOURNAL, name, partial(execute, sql, name)) for name in "ab"]
    async with ledger_at(postgres_url) as ledger:
        [[first], [second]] = await ledger.together(*map(ledger.database.read, reads))
    assert first == ["a", second[1], "0"]
    assert second[0] == "b"


async def test_a_batch_waits_for_no_other_batch_and_takes_no_member_once_it_has_begun(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(postgres, "_BATCH_LOCK_TIMEOUT", 100)
    async with ledger_at(postgres_url, pool_size=2) as ledger:
        async with holding(postgres_url, "INSERT INTO effactor_limits (name) VALUES ('a')"):
            locked = ledger.database.write(ledger.member("a", sql=ADD_ONCE))
            first_batch = ledger.start(ledger.database.read(PING), locked, ledger.write("b"))
            await until(lambda: ledger.attempts["a"])
            assert len(set(await asyncio.gather(*map(ledger.write, "cd")))) == 1
        _, first, second = await outcomes(first_batch)
        assert first == second


async def test_a_batch_keeps_no_variable_of_its_first_caller(ledger: Ledger) -> None:
    request = ContextVar("request", default="none")
    request.set("first")
    seen: list[str] = []
    await ledger.together(ledger.write("a", lambda: seen.append(request.get())))
    assert seen == ["none"]


def test_a_database_forms_batches_on_each_new_event_loop(postgres_url: str) -> None:
    ledger = Ledger(PostgresDatabase("test", f"{postgres_url}?pool_size=1"))

    async def count_commits() -> int:
        await ledger.database.start()
        ids = await asyncio.gather(*map(ledger.write, "abc"))
        await ledger.database.close()
        return len(set(ids))

    assert [asyncio.run(count_commits()) for _ in range(2)] == [2, 2]


# ---------------------------------------------------------------- back to running alone


async def test_a_member_that_raises_fails_alone(ledger: Ledger) -> None:
    def add_and_raise() -> Transaction[None]:
        yield from execute(ADD, "b")
        raise LookupError

    raising = ledger.database.write(Shareable(Kind.START_RUN, "b", add_and_raise))
    results = await ledger.together(ledger.write("a"), raising, ledger.write("c"))
    assert kinds_of(results) == [int, LookupError, int]
    assert results[1].__context__ is None
    assert await ledger.names() == ["a", "c"]
    assert ledger.attempts == {"a": 2, "c": 2}


@pytest.mark.parametrize("value", ["nul\0", 7, "\udc80"], ids=["server", "driver", "encoding"])
async def test_a_rejected_value_fails_only_its_member(ledger: Ledger, value: object) -> None:
    bad = ledger.database.write(ledger.member("b", value=value))
    results = await ledger.together(ledger.write("a"), bad, ledger.write("c"))
    assert kinds_of(results) == [int, DataRejected, int]
    assert await ledger.names() == ["a", "c"]


async def test_a_rejected_value_fails_only_its_read(ledger: Ledger) -> None:
    reads = [
        Shareable(Kind.READ_JOURNAL, f"{n}", partial(execute, "SELECT 6 / $1", n)) for n in range(3)
    ]
    bad, *others = await ledger.together(*map(ledger.database.read, reads))
    assert isinstance(bad, DataRejected)
    assert [value for [[value]] in others] == [6, 3]


async def test_a_commit_that_the_server_refuses_fails_only_its_cause(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    async with ledger_at(postgres_url) as ledger:
        await ledger.write("b")
        checked_at_commit = "UNIQUE (limit_name) DEFERRABLE INITIALLY DEFERRED"
        postgres_server.sql(f"ALTER TABLE effactor_rests ADD {checked_at_commit}", postgres_url)
        results = await ledger.together(*map(ledger.write, "abc"))
        assert kinds_of(results) == [int, DataRejected, int]
        assert await ledger.names() == ["a", "b", "c"]


@pytest.mark.parametrize("url_fixture", ["postgres_url", "pgbouncer_url"])
async def test_a_locked_row_holds_up_only_its_member(
    request: pytest.FixtureRequest, postgres_url: str, url_fixture: str
) -> None:
    async with ledger_at(request.getfixturevalue(url_fixture), pool_size=2) as ledger:
        async with holding(postgres_url, "INSERT INTO effactor_limits (name) VALUES ('b')"):
            locked = ledger.database.write(ledger.member("b", sql=ADD_ONCE))
            calls = ledger.database.read(PING), ledger.write("a"), locked, ledger.write("c")
            _, first, waiting, last = ledger.start(*calls)
            assert await first != await last
            assert not waiting.done()
        await waiting
        assert await ledger.names() == ["a", "c"]
        assert ledger.attempts == {"a": 2, "b": 2, "c": 2}


async def test_a_connection_that_is_cut_before_the_commit_costs_no_member_an_error(
    postgres_url: str,
) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, ledger_at(url) as ledger:
        network.hold_answer("effactor_rests").lose()
        assert kinds_of(await ledger.together(*map(ledger.write, "ab"))) == [int, int]
        assert await ledger.names() == ["a", "b"]
        assert ledger.attempts == {"a": 2, "b": 2}


# ---------------------------------------------------------------- cancellations


async def test_a_caller_that_is_cancelled_while_its_batch_waits_is_left_out(ledger: Ledger) -> None:
    tasks = ledger.start(*map(ledger.write, "abc"))
    await asyncio.sleep(0)
    tasks[0].cancel()
    _, second, third = await outcomes(tasks)
    assert second == third
    assert ledger.attempts == {"b": 1, "c": 1}


async def test_a_caller_finds_a_new_batch_if_all_before_it_were_cancelled(ledger: Ledger) -> None:
    async def write_after_the_cancellation() -> int:
        await asyncio.sleep(0)
        return await ledger.write("b")

    [cancelled] = ledger.start(ledger.write("a"))
    await asyncio.sleep(0)
    cancelled.cancel()
    first, second = await asyncio.gather(ledger.write("c"), write_after_the_cancellation())
    assert first == second
    assert await ledger.names() == ["b", "c"]


@pytest.mark.parametrize("moment", ["at the last statement", "while we ask whether it is open"])
async def test_a_cancellation_before_the_commit_stores_only_the_other_members(
    ledger: Ledger, monkeypatch: pytest.MonkeyPatch, moment: str
) -> None:
    def cancel() -> None:
        tasks[0].cancel()

    then = cancel
    if moment != "at the last statement":
        monkeypatch.setattr(postgres, "_OLD_TRANSACTION", 0)
        then = soon(cancel)
    tasks = ledger.start(ledger.write("a"), ledger.write("b"), ledger.write("c", then))
    assert kinds_of(await outcomes(tasks)) == [asyncio.CancelledError, int, int]
    assert await ledger.names() == ["b", "c"]
    assert ledger.attempts == {"a": 1, "b": 2, "c": 2}


@pytest.mark.parametrize("names", ["ab", "abc"])
@pytest.mark.parametrize("cancelled", [0, 1])
async def test_a_cancellation_after_the_commit_was_sent_makes_nobody_run_again(
    ledger: Ledger, cancelled: int, names: str
) -> None:
    def cancel() -> None:
        tasks[cancelled].cancel()

    *others, last = list(names)
    tasks = ledger.start(*map(ledger.write, others), ledger.write(last, soon(cancel)))
    results = await outcomes(tasks)
    assert isinstance(results.pop(cancelled), asyncio.CancelledError)
    assert kinds_of(results) == [int] * len(others)
    assert await ledger.names() == list(names)
    assert set(ledger.attempts.values()) == {1}


async def test_a_caller_that_is_closed_counts_as_cancelled(ledger: Ledger) -> None:
    """A killed actor closes the coroutine of its handler."""
    [other] = ledger.start(ledger.write("a"))
    await asyncio.sleep(0)
    closed = ledger.write("b")
    closed.send(None)
    closed.close()
    await other
    assert await ledger.names() == ["a"]


async def test_members_run_alone_if_the_task_of_their_batch_is_cancelled(ledger: Ledger) -> None:
    tasks = ledger.start(*map(ledger.write, "ab"))
    await asyncio.sleep(0)
    [batch] = batch_tasks()
    batch.cancel()
    assert len(set(await asyncio.gather(*tasks))) == 2


async def test_members_do_not_run_again_if_that_task_is_cancelled_after_the_commit_was_sent(
    ledger: Ledger,
) -> None:
    def cancel() -> None:
        [batch] = batch_tasks()
        batch.cancel()

    results = await ledger.together(ledger.write("a"), ledger.write("b", soon(cancel)))
    assert kinds_of(results) == [CommitUnknown, CommitUnknown]
    assert set(ledger.attempts.values()) == {1}


# ---------------------------------------------------------------- a server that fails


async def test_after_a_lost_answer_only_the_members_that_may_be_repeated_run_again(
    postgres_url: str,
) -> None:
    upsert = """
        INSERT INTO effactor_limits (name) VALUES ($1) ON CONFLICT (name) DO UPDATE SET size = 1
        RETURNING txid_current()
    """
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, ledger_at(url) as ledger:
        write = ledger.database.write

        def lose_answer() -> None:
            network.hold_answer("COMMIT").lose()

        results = await ledger.together(
            ledger.write("a"),
            write(ledger.member("b", sql=upsert), is_repeatable=True),
            ledger.write("c", lose_answer),
        )
        assert kinds_of(results) == [CommitUnknown, int, CommitUnknown]
        assert await ledger.names() == ["a", "c"]
        assert ledger.attempts == {"a": 1, "b": 2, "c": 1}


async def test_commit_unknown_survives_a_second_attempt_that_fails(postgres_url: str) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, ledger_at(url) as ledger:

        def lose_answer() -> None:
            network.hold_answer("COMMIT").lose()

        # The server rejects the second attempts, because the first have stored their rows.
        members = [ledger.member(name, lose_answer, sql=ADD_ONCE) for name in "abc"]
        writes = [ledger.database.write(member, is_repeatable=True) for member in members]
        results = await ledger.together(*writes)
    assert kinds_of(results) == [CommitUnknown] * 3
    assert "duplicate key" in results[0].reason


async def test_a_write_that_must_wait_for_the_disk_shares_no_commit_that_does_not() -> None:
    unflushed = "INSERT INTO effactor_rests (limit_name) SELECT $1 WHERE {NO_FLUSH} RETURNING 1"
    with new_crashing_postgres() as server:
        async with ledger_at(server.node.url) as ledger:
            server.flush()
            database = ledger.database
            await ledger.together(
                database.write(ledger.member("a"), is_one_statement=True),
                database.write_unflushed(ledger.member("b", sql=unflushed)),
                database.write(ledger.member("c"), is_one_statement=True),
                database.write_unflushed(ledger.member("d", sql=unflushed)),
            )
            await asyncio.to_thread(server.crash)
            assert await ledger.names() == ["a", "c"]


async def test_a_silent_connection_fails_its_whole_batch(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def ping_and_fall_silent() -> Transaction[None]:
        yield from PING()
        network.drop_silently()
        monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.2)

    network = FaultyNetwork(postgres_url)
    async with network.open() as url, ledger_at(url) as ledger:
        calls = ledger.database.read(ping_and_fall_silent), *map(ledger.write, "ab")
        _, *results = await asyncio.gather(*calls, return_exceptions=True)
        assert kinds_of(results) == [StoreFailed, StoreFailed]
        assert "no answer in 0.2 seconds" in str(results[1])
        monkeypatch.undo()
        assert len(set(await ledger.together(*map(ledger.write, "cd")))) == 1


async def test_after_a_statement_that_takes_too_long_callers_run_alone_for_a_while(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def add_slowly_at_first(name: str) -> Transaction[None]:
        yield from ledger.member(name)()
        if ledger.attempts[name] == 1:
            monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.2)
            asyncio.get_running_loop().call_soon(monkeypatch.undo)
            yield from execute("SELECT pg_sleep(100)::text")

    async with ledger_at(postgres_url) as ledger:
        slow = [Shareable(Kind.START_RUN, n, partial(add_slowly_at_first, n)) for n in "ab"]
        assert await ledger.together(*map(ledger.database.write, slow)) == [None, None]
        assert len(set(await ledger.together(*map(ledger.write, "cd")))) == 2

        loop = asyncio.get_running_loop()
        clock = loop.time
        monkeypatch.setattr(loop, "time", lambda: clock() + 60)
        assert len(set(await ledger.together(*map(ledger.write, "ef")))) == 1
        assert await ledger.names() == list("abcdef")


async def test_a_slow_batch_fails_none_of_the_callers_that_queue_behind_it(
    postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def add_slowly_at_first(name: str) -> Transaction[None]:
        yield from ledger.member(name)()
        # Each statement is answered in time, but the batch would keep its connection for long.
        for _ in range(1000 if ledger.attempts[name] == 1 else 0):
            yield from execute("SELECT pg_sleep(0.05)::text")

    async with ledger_at(postgres_url) as ledger:
        monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 4)
        slow = [Shareable(Kind.START_RUN, n, partial(add_slowly_at_first, n)) for n in "ab"]
        slow_batch = ledger.start(*map(ledger.database.write, slow))
        await until(lambda: ledger.attempts["a"])
        unshared = ledger.database.write(ledger.member("e").make)
        ids = await ledger.together(ledger.write("c"), ledger.write("d"), unshared)
        assert kinds_of(ids) == [int] * 3
        assert len(set(ids)) == 3  # the queued batch might have been as slow
        assert await outcomes(slow_batch) == [None, None]
        assert await ledger.names() == list("abcde")


async def test_a_paused_process_holds_the_rows_of_its_batch_only_until_its_timeout(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    def wait_for_the_row() -> None:
        """Block the event loop until another session has got the row of the first member."""
        postgres_server.sql("INSERT INTO effactor_limits VALUES ('a'); ROLLBACK", postgres_url)

    async with ledger_at(postgres_url) as ledger:
        ledger.database.idle_timeout = 0.5
        first = ledger.database.write(ledger.member("a", sql=ADD_ONCE))
        last = ledger.database.write(ledger.member("b", wait_for_the_row, sql=ADD_ONCE))
        assert kinds_of(await ledger.together(first, last)) == [int, int]
        assert min(ledger.attempts.values()) >= 2


async def test_a_full_batch_follows_a_failover() -> None:
    def fail_over() -> None:
        primary.stop()
        standby.sql("SELECT pg_promote()")

    def add_and_wait(name: str) -> Transaction[None]:
        yield from ledger.member(name, fail_over if name == FULL[0] else nothing)()
        yield from PING()

    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        address = primary.url.removesuffix("/postgres")
        url = f"{address},127.0.0.1:{standby.port}/postgres?target_session_attrs=read-write"
        async with ledger_at(url) as ledger:
            [written] = primary.sql("SELECT pg_current_wal_lsn()")
            has_all = f"SELECT pg_last_wal_replay_lsn() >= '{written}'"
            await eventually(partial(standby.sql, has_all), ["t"])
            members = [Shareable(Kind.START_RUN, n, partial(add_and_wait, n)) for n in FULL]
            await asyncio.gather(*ledger.start(*map(ledger.database.write, members)))
            assert await ledger.names() == FULL
            assert set(ledger.attempts.values()) == {2}


# ---------------------------------------------------------------- closing


async def test_a_full_batch_finishes_although_the_database_is_closed_meanwhile(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    async with ledger_at(postgres_url) as ledger:
        tasks = ledger.start(*map(ledger.write, [*FULL, "x"]))
        await until(lambda: ledger.attempts, interval=0)
    assert len(set(await asyncio.gather(*tasks))) == 2
    await eventually(partial(postgres_server.sql, SESSIONS, postgres_url), [])
    assert await ledger.names() == [*FULL, "x"]


async def test_a_batch_whose_callers_have_left_does_not_outlast_the_close_of_a_silent_server(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    network = FaultyNetwork(postgres_url)

    def add_and_fall_silent(name: str) -> Transaction[None]:
        yield from ledger.member(name, network.split)()
        has_added.set()
        yield from PING()

    async def write_and_close(member: Shareable[None]) -> None:
        try:
            await ledger.database.write(member)
        finally:
            await ledger.database.close()
            left.append(batch_tasks())

    has_added = asyncio.Event()
    left: list[list[asyncio.Task[Any]]] = []
    async with network.open() as url, ledger_at(url) as ledger:
        *members, last = (
            Shareable(Kind.START_RUN, n, partial(add_and_fall_silent, n)) for n in FULL
        )
        tasks = ledger.start(*map(ledger.database.write, members), write_and_close(last))
        await has_added.wait()
        for task in tasks:
            task.cancel()
        await outcomes(tasks)
        assert left == [[]]
        network.heal()
        await eventually(partial(postgres_server.sql, SESSIONS, postgres_url), [])
        assert await ledger.names() == []
