"""Real Postgres in the simulator: each request is a step, and the server decides what it means."""

import asyncio
import io
from collections.abc import Callable, Coroutine, Generator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from databases.scenes import asyncpg, connected, run_once, told, until_all_wait
from pgbouncer_node import behind_pgbouncer
from postgres_node import PASSWORD, PostgresNode, new_postgres

from effactor.errors import Deadlock, EscapedEffect, NonDeterminism
from effactor.faults import Faults
from effactor.interpreters import explore, replay, simulate
from effactor.testing import cancel_anywhere
from effactor_interpreters.simulation.servers import proxies

TABLE = "CREATE TABLE account (id int PRIMARY KEY, balance int)"
ROWS = "DELETE FROM account; INSERT INTO account VALUES (1, 100), (2, 100)"
LOCK = "SELECT balance FROM account WHERE id = $1 FOR UPDATE"
PROTOCOLS = pytest.mark.parametrize("arguments", [(), (0,)], ids=["simple", "extended"])


@pytest.fixture(scope="module")
def database(postgres_server: PostgresNode) -> str:
    url = postgres_server.new_database()
    name = url.rpartition("/")[2]
    postgres_server.sql(f"ALTER DATABASE {name} SET deadlock_timeout = '300ms'")
    postgres_server.sql(TABLE, url)
    return url


@pytest.fixture
def url(database: str) -> str:
    asyncio.run(reset(database))
    return database


async def reset(url: str) -> None:
    async with connected(url) as connection:
        await connection.execute(ROWS)


async def spend(pool: Any, select: str) -> bool:
    async with pool.acquire() as connection, connection.transaction():
        if await connection.fetchval(select, 1) < 100:
            return False
        await connection.execute("UPDATE account SET balance = $1 WHERE id = $2", 0, 1)
    return True


def two_payments(url: str, select: str) -> Callable[[], Coroutine[Any, Any, None]]:
    async def scenario() -> None:
        async with asyncpg.create_pool(url, min_size=2, max_size=2) as pool:
            paid = await asyncio.gather(spend(pool, select), spend(pool, select))
        assert sum(paid) == 1, "paid twice"

    return scenario


def test_a_double_spend_is_found_explained_and_replayed(url: str, tmp_path: Path) -> None:
    scenario = two_payments(url, "SELECT balance FROM account WHERE id = $1")
    failure = explore(scenario, 20, servers=[url], reset=partial(reset, url)).failure
    assert failure is not None
    assert failure._details.conflict == (
        "spend#2 ran `SELECT balance FROM account WHERE id = 1` before spend#1 committed "
        "`UPDATE account SET balance = 0 WHERE id = 1`; in the other order, nothing goes wrong"
    )
    report = failure.explain(width=200)
    assert report.count("<- cause") == 2
    for shown in ("* BEGIN", "* COMMIT", "* waits for the lock of spend#1", "real Postgres"):
        assert shown in report
    page = failure.html(tmp_path / "failure.html")
    port = url.rpartition(":")[2].partition("/")[0]
    for hidden in (PASSWORD, f":{port}", " bytes "):
        assert hidden not in report + page + repr(failure) + failure.trace._to_text()
    assert "(log in)" not in report
    assert "servers=..., reset=..." in page
    again = replay(scenario, failure.token, servers=[url], reset=partial(reset, url))
    assert "paid twice" in str(again.error)


def test_the_page_of_a_deadlock_in_postgres_says_who_waits_for_whom(url: str) -> None:
    async def transfer(source: int, target: int) -> None:
        async with connected(url) as connection, connection.transaction():
            await connection.execute(LOCK, source)
            await connection.execute(LOCK, target)

    async def scenario() -> None:
        await asyncio.gather(transfer(1, 2), transfer(2, 1))

    failure = explore(scenario, 1, servers=[url], reset=partial(reset, url)).failure
    assert failure is not None
    page = failure.html()
    assert page.count('class="arrow right wait"') == 1
    assert page.count('class="arrow left wait"') == 1
    assert "await connection.execute(<wbr>LOCK, source)" in page


def test_a_deadlock_of_three_is_not_drawn_as_one_of_two(url: str) -> None:
    async def lock_two(first: int) -> None:
        async with connected(url) as connection, connection.transaction():
            for number in (first, (first + 1) % 3):
                await connection.execute("SELECT pg_advisory_xact_lock($1)", number)

    async def scenario() -> None:
        await asyncio.gather(*map(lock_two, range(3)))

    # The time limit ends the shrinking, in which each deadlock takes real time.
    failure = explore(scenario, 1, time_limit=1, servers=[url], reset=partial(reset, url)).failure
    assert failure is not None
    assert "deadlock detected" in str(failure.error)
    assert "lock_two#3 waits for the lock of lock_two#2" not in failure.explain(width=200)


def test_the_page_of_a_timeout_draws_the_wait_for_a_lock_and_no_excused_run(url: str) -> None:
    async def holder() -> None:
        async with connected(url) as connection, connection.transaction():
            await connection.execute(LOCK, 1)
            await asyncio.sleep(10)

    async def waiter() -> None:
        await asyncio.sleep(1)
        async with asyncio.timeout(2), connected(url) as connection, connection.transaction():
            await connection.execute(LOCK, 1)

    async def scenario() -> None:
        await asyncio.gather(holder(), waiter())

    failure = explore(scenario, 1, servers=[url], reset=partial(reset, url)).failure
    assert failure is not None
    assert 'class="arrow left wait"' in failure.html()
    if failure._details.passing_token:
        passing = replay(
            scenario, failure._details.passing_token, servers=[url], reset=partial(reset, url)
        )
        assert not passing.allowed


def test_with_a_row_lock_it_passes_and_the_verdict_says_what_it_covers(url: str) -> None:
    verdict = explore(two_payments(url, LOCK), 8, servers=[url], reset=partial(reset, url))
    assert verdict.ok
    assert verdict.left_out == ("two statements that Postgres executes at the same time",)
    assert PASSWORD not in repr(verdict)


def test_a_slow_statement_is_one_step_and_takes_no_virtual_time(url: str) -> None:
    async def scenario() -> None:
        async with connected(url) as connection, asyncio.timeout(0.001):
            await connection.execute("SELECT pg_sleep(0.05)")

    run_once(scenario, url)


def test_a_run_begins_at_the_time_of_the_server(url: str) -> None:
    async def scenario() -> None:
        async with connected(url) as connection:
            sql = "SELECT now() BETWEEN $1 AND $1 + interval '1 minute'"
            assert await connection.fetchval(sql, datetime.now(UTC))

    verdict = explore(scenario, 3, servers=[url])
    assert verdict.ok
    assert verdict.warnings == ()


@pytest.mark.parametrize("passes", [True, False])
def test_a_statement_after_a_sleep_is_named_first(url: str, *, passes: bool) -> None:
    async def scenario() -> None:
        await asyncio.sleep(2)
        await reset(url)
        assert passes

    lines = str(explore(scenario, 1, servers=[url])).splitlines()
    assert "Postgres's clock did not follow the sleeps" in lines[1]


@PROTOCOLS
def test_a_race_inside_of_one_statement_is_found(url: str, arguments: tuple[int, ...]) -> None:
    async def add(number: int) -> object:
        sql = (
            f"INSERT INTO account SELECT {number}, {'$1' if arguments else 0} "  # noqa: S608
            "WHERE NOT EXISTS (SELECT FROM account WHERE id > 2)"
        )
        async with connected(url) as connection:
            return await connection.execute(sql, *arguments)

    async def scenario() -> None:
        assert "INSERT 0 0" in await asyncio.gather(add(3), add(4)), "inserted twice"

    failure = explore(scenario, 3, servers=[url], reset=partial(reset, url)).failure
    assert failure is not None
    assert "inserted twice" in str(failure.error)
    assert " committed `INSERT INTO account" in failure._details.conflict
    assert "COMMIT (implicit)" in failure.explain(width=200)
    assert " committed " in failure._details.race


@PROTOCOLS
def test_a_statement_whose_commit_is_kept_back_ends_as_on_the_server(
    url: str, arguments: tuple[int, ...]
) -> None:
    zero = "$1::int" if arguments else "0"

    async def scenario() -> None:
        async with connected(url) as connection:
            await connection.execute("CREATE TEMP TABLE t (n int UNIQUE INITIALLY DEFERRED)")
            insert = f"INSERT INTO t VALUES ({zero})"  # noqa: S608
            assert await connection.execute(insert, *arguments) == "INSERT 0 1"
            assert not connection.is_in_transaction()
            with pytest.raises(asyncpg.UniqueViolationError):  # in the commit
                await connection.execute(insert, *arguments)
            with pytest.raises(asyncpg.DivisionByZeroError):
                await connection.execute(f"UPDATE t SET n = 1 / {zero}", *arguments)  # noqa: S608
            assert not connection.is_in_transaction()
            await connection.execute("VACUUM t")  # which no transaction may hold
            await connection.execute("DELETE FROM t; BEGIN")
            assert connection.is_in_transaction()
            assert await connection.execute("ROLLBACK") == "ROLLBACK"
            assert await connection.fetchval("SELECT count(*) FROM t") == 1

    run_once(scenario, url)


def test_the_server_ends_a_deadlock_within_the_step_that_closes_it(url: str) -> None:
    async def scenario() -> list[object]:
        async with connected(url) as one, connected(url) as other:
            for connection, row in ((one, 1), (other, 2)):
                await connection.execute("BEGIN")
                await connection.execute(LOCK, row)
            first = asyncio.create_task(one.fetchval(LOCK, 2))
            await until_all_wait()
            second = asyncio.create_task(other.fetchval(LOCK, 1))
            await asyncio.wait([first, second])
            return [each.exception() or each.result() for each in (first, second)]

    run = run_once(scenario, url)
    assert {type(each) for each in run.value or ()} == {int, asyncpg.DeadlockDetectedError}
    assert "failed: deadlock detected" in told(run)
    assert "other victims of a deadlock" in run.recorded.left_out


@pytest.mark.parametrize("how", ["COMMIT", "close", "terminate"])
def test_a_statement_waits_for_a_lock_until_its_holder_has_ended(url: str, how: str) -> None:
    async def scenario() -> None:
        async with connected(url) as holder, connected(url) as other:
            await holder.execute("BEGIN; UPDATE account SET balance = 7")
            waiting = asyncio.create_task(other.fetchval(LOCK, 1))
            await until_all_wait()
            assert not waiting.done()
            if how == "terminate":
                holder.terminate()
            else:
                await (holder.close() if how == "close" else holder.execute(how))
            assert await waiting == (7 if how == "COMMIT" else 100)

    run_once(scenario, url)


def test_a_wait_that_nobody_ends_is_a_deadlock_and_the_next_run_finds_no_lock(url: str) -> None:
    async def scenario() -> None:
        holder = await asyncpg.connect(url)
        await holder.execute("BEGIN; LOCK account")
        other = await asyncpg.connect(url)
        await other.execute("UPDATE account SET balance = 1")

    assert isinstance(simulate(scenario, servers=[url]).error, Deadlock)

    async def look() -> object:
        async with connected(url) as connection:
            await connection.execute("BEGIN; LOCK account NOWAIT")
            return await connection.fetchval("SELECT sum(balance) FROM account")

    assert asyncio.run(look()) == 200, "the statement that waited was not cancelled"


def test_a_timeout_cancels_a_waiting_statement_in_the_server(url: str) -> None:
    async def scenario() -> object:
        async with connected(url) as holder, connected(url) as other:
            await holder.execute("BEGIN; LOCK account")
            with pytest.raises(TimeoutError):
                await other.execute("UPDATE account SET balance = 1", timeout=3600)
            await other.execute("SELECT 2")
            await holder.execute("COMMIT")
            return await other.fetchval("SELECT sum(balance) FROM account")

    assert run_once(scenario, url).value == 200


def test_a_cancellation_hits_no_other_statement_that_waits(url: str) -> None:
    async def scenario() -> object:
        async with connected(url) as holder, connected(url) as one, connected(url) as other:
            await holder.execute("BEGIN; LOCK account")
            counting = asyncio.create_task(other.fetchval("SELECT count(*) FROM account"))
            with pytest.raises(TimeoutError):
                await one.execute("UPDATE account SET balance = 1", timeout=3600)
            await until_all_wait()
            await holder.execute("COMMIT")
            return await counting

    assert run_once(scenario, url).value == 2


def test_the_step_that_closes_a_connection_lasts_until_its_locks_are_free(url: str) -> None:
    async def scenario() -> object:
        async with connected(url) as holder, connected(url) as other:
            await holder.execute("SELECT pg_advisory_lock(1)")
            # The server drops these before it releases the lock, which takes a while.
            await holder.execute(";".join(f"CREATE TEMP TABLE t{n} (a text)" for n in range(40)))
            holder.terminate()
            await until_all_wait()
            return await other.fetchval("SELECT pg_try_advisory_lock(1)")

    assert run_once(scenario, url).value is True


def test_a_task_can_be_cancelled_after_its_commit_and_before_the_reply(url: str) -> None:
    async def scenario() -> None:
        async with connected(url) as connection:
            task = asyncio.create_task(connection.execute("UPDATE account SET balance = 0"))
            cancel_anywhere(task)
            await asyncio.wait([task])
            balance = await connection.fetchval("SELECT max(balance) FROM account")
        assert not (task.cancelled() and balance == 0), "cancelled, and yet committed"

    verdict = explore(scenario, 60, servers=[url], reset=partial(reset, url), time_limit=60)
    assert "cancelled, and yet committed" in str(verdict)


def test_a_broken_connection_can_lose_the_reply_of_a_commit(url: str) -> None:
    async def deposit() -> None:
        async with connected(url) as connection:
            await connection.execute("UPDATE account SET balance = balance + 1 WHERE id = 1")

    async def scenario() -> None:
        try:
            await deposit()
        except OSError, asyncpg.PostgresError, asyncpg.InterfaceError:
            await deposit()

    async def note_and_reset() -> None:
        async with connected(url) as connection:
            balances.append(await connection.fetchval("SELECT max(balance) FROM account"))
            await connection.execute(ROWS)

    balances: list[object] = []
    faults = Faults(reset=True)
    explore(scenario, 30, strategy="deviations", faults=faults, servers=[url], reset=note_and_reset)
    assert 102 in balances


def test_a_notification_arrives_in_the_step_of_its_commit(url: str) -> None:
    async def scenario() -> None:
        def hear(_connection: object, _pid: int, _channel: str, payload: str) -> None:
            heard.append(payload)

        heard: list[str] = []
        async with connected(url) as listener, connected(url) as sender:
            await listener.add_listener("news", hear)
            for number in range(20):
                await sender.execute(f"BEGIN; NOTIFY news, '{number}'")
                await until_all_wait()
                assert len(heard) == number
                await sender.execute("COMMIT")
                await until_all_wait()
                assert heard[number:] == [str(number)]
            assert await listener.fetchval("SELECT 3") == 3

    run_once(scenario, url)


def test_copy_cursors_errors_and_large_values_work(url: str) -> None:
    async def scenario() -> None:
        async with connected(url) as connection:
            rows = [(number, 1) for number in range(3, 3000)]
            await connection.copy_records_to_table("account", records=rows)
            with pytest.raises(asyncpg.UniqueViolationError):
                await connection.copy_records_to_table("account", records=rows)
            with pytest.raises(asyncpg.UndefinedTableError):
                await connection.fetch("SELECT * FROM nowhere")
            with pytest.raises(asyncpg.UniqueViolationError):
                await connection.executemany("INSERT INTO account VALUES ($1, 0)", [(0,), (1,)])
            text = io.BytesIO()
            await connection.copy_from_table("account", output=text)
            assert text.getvalue().count(b"\n") == 2999
            async with connection.transaction():
                cursor = connection.cursor("SELECT id FROM account", prefetch=1000)
                assert len([row async for row in cursor]) == 2999
            large = "x" * 6_000_000
            assert await connection.fetchval("SELECT $1::text", large) == large

    run_once(scenario, url)


def test_no_other_address_is_reached(url: str) -> None:
    run = simulate(partial(reset, url))
    assert isinstance(run.error, ConnectionRefusedError)
    assert "servers=[url]" in run.error.__notes__[0]


def test_a_name_of_the_server_leads_to_it(url: str) -> None:
    by_name = url.replace("127.0.0.1", "localhost")
    run_once(partial(reset, by_name), by_name, url)
    run_once(partial(reset, url), by_name)


def test_without_reset_runs_that_differ_say_so(url: str) -> None:
    async def scenario() -> None:
        async with connected(url) as connection:
            await connection.execute("INSERT INTO account VALUES (3, 0)")

    failure = explore(scenario, 2, servers=[url]).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert "pass reset=" in failure.error.likely


@pytest.mark.parametrize("differs", ["before", "after"])
def test_runs_may_differ_once_the_server_has_chosen_between_waiters(url: str, differs: str) -> None:
    runs = count(1)

    async def sleep_often(times: int) -> None:
        for _ in range(times):
            await asyncio.sleep(1)

    async def scenario() -> None:
        number = next(runs)
        await sleep_often(number if differs == "before" else 0)
        async with connected(url) as holder, connected(url) as one, connected(url) as other:
            await holder.execute("BEGIN; UPDATE account SET balance = 0")
            both = asyncio.gather(
                *(each.execute("UPDATE account SET balance = 1") for each in (one, other))
            )
            await until_all_wait()
            await holder.execute("COMMIT")
            await both
        await sleep_often(number)

    verdict = explore(scenario, 1, servers=[url], max_delay=0)
    assert verdict.ok == (differs == "after")
    if verdict.ok:
        assert "other orders of statements that one commit wakes" in str(verdict)


def test_the_random_numbers_of_the_server_are_named(
    url: str, postgres_server: PostgresNode
) -> None:
    postgres_server.sql("CREATE TABLE log (id uuid DEFAULT gen_random_uuid())", url)

    async def scenario() -> object:
        async with connected(url) as connection:
            await connection.execute("INSERT INTO log DEFAULT VALUES")
            return await connection.fetchval("SELECT random()")

    text = str(explore(scenario, 2, servers=[url]))
    assert "random numbers of Postgres (gen_random_uuid in a default of log)" in text
    assert "random numbers of Postgres (random in a statement)" in text


def test_a_client_that_demands_tls_is_told_why_it_fails(url: str) -> None:
    async def scenario(**options: object) -> None:
        await asyncpg.connect(url, ssl="require", **options)

    error = simulate(scenario, servers=[url]).error
    assert error is not None
    assert "asked Postgres for TLS" in error.__notes__[0]
    error = simulate(partial(scenario, direct_tls=True), servers=[url]).error
    assert isinstance(error, EscapedEffect)


def test_a_user_with_few_rights_is_enough(url: str, postgres_server: PostgresNode) -> None:
    postgres_server.sql("CREATE ROLE clerk LOGIN PASSWORD 'p@ss'", url)
    postgres_server.sql("GRANT SELECT, UPDATE ON account TO clerk", url)
    own = postgres_server.url_of(url.rpartition("/")[2], "clerk", "p%40ss")
    run_once(two_payments(own, LOCK), own)


def test_pgbouncer_is_refused(url: str, postgres_server: PostgresNode, tmp_path: Path) -> None:
    with (
        behind_pgbouncer(postgres_server, url, tmp_path) as pooled,
        pytest.raises(ConnectionError, match="connect to Postgres itself"),
    ):
        simulate(partial(reset, pooled), servers=[pooled])


def test_a_wrong_password_is_an_error_and_no_finding(url: str) -> None:
    wrong = url.replace(PASSWORD, "wrong-secret")
    with pytest.raises(ConnectionError, match=r"cannot use Postgres at 127.*password") as raised:
        explore(partial(reset, url), servers=[wrong])
    assert "wrong-secret" not in str(raised.value)


def test_a_second_search_is_refused(url: str, postgres_server: PostgresNode) -> None:
    claimed: list[str] = []

    def claim() -> None:
        key = int.from_bytes(b"effactor")
        claimed.extend(postgres_server.sql(f"SELECT pg_try_advisory_lock({key})", url))

    simulate(partial(reset, url), servers=[url], reset=claim)
    assert set(claimed) == {"f"}
    with (
        in_another_session(url, f"SELECT pg_advisory_lock({int.from_bytes(b'effactor')})"),
        pytest.raises(ConnectionError, match="another search is using this database"),
    ):
        simulate(partial(reset, url), servers=[url])


@contextmanager
def in_another_session(url: str, sql: str) -> Generator[None]:
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        connection = runner.run(asyncpg.connect(url))
        try:
            runner.run(connection.execute(sql))
            yield
        finally:
            runner.run(connection.close())


def test_a_lock_from_outside_ends_the_search_and_is_named(
    url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario() -> None:
        async with connected(url) as connection:
            monkeypatch.setattr(proxies, "REPLY_TIMEOUT", 0.5)
            await connection.execute("DELETE FROM account")

    with (
        in_another_session(url, "BEGIN; LOCK account"),
        pytest.raises(ConnectionError, match=r"`DELETE FROM account`.*not part of the test"),
    ):
        explore(scenario, servers=[url])


@pytest.mark.process
def test_a_server_that_has_gone_ends_the_search_and_is_no_finding() -> None:
    with new_postgres() as server:

        async def scenario() -> None:
            async with connected(server.url) as connection:
                await connection.execute("SELECT 2")

        def stop_after_one_run(_runs: int, _steps: int) -> None:
            server.stop()

        with pytest.raises(ConnectionError, match="cannot continue with Postgres"):
            explore(scenario, servers=[server.url], progress=stop_after_one_run)
