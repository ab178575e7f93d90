"""`crash_sweep` and `kill_replica` with the user's databases, threads and servers."""

import asyncio
import signal
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, closing
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import httpx
import pytest
import uvicorn
from durable.own_database.banks import POSTGRES, SQLITE, Bank, add, reset
from lives import as_main
from redis_servers import RedisServer
from sqlalchemy import text
from sqlalchemy.orm import Session

from effactor import ActorSystem, Do, Program, free_call, free_thread, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.interpreters import Simulation, Verdict, simulate
from effactor.programs import step_key
from effactor.testing import crash_sweep

asyncpg: Any = import_module("asyncpg")
aiosqlite: Any = import_module("aiosqlite")

with_each_driver = pytest.mark.parametrize("url", [*POSTGRES, *SQLITE], indirect=True)
with_asyncpg = pytest.mark.parametrize("url", POSTGRES[2:3], indirect=True)
RUNS = "postgresql://db/runs"
TOTAL = "SELECT sum(cents) FROM account"


@pytest.fixture
def shop(url: str) -> Iterator[Bank]:
    """As at the top of a module, with a pool that a dead process could exhaust."""
    bank = Bank(url, pool_size=1, max_overflow=0)
    yield bank
    asyncio.run(bank.close())


def outside_of(bank: Bank) -> dict[str, Any]:
    servers = [] if bank.url.startswith("sqlite") else [bank.url]
    return {"servers": servers, "reset": partial(bank.commit, reset)}


def sweep(bank: Bank, step: Program[Any, Any], **options: Any) -> Verdict:
    async def added_once() -> None:
        assert await bank.value(TOTAL) == 1, "added twice"

    options = {"check": added_once, "max_downtime": 0, **outside_of(bank), **options}
    return crash_sweep(as_main(step)(), **options)


def passes(scenario: Callable[..., Any], **options: Any) -> None:
    error = simulate(scenario, jitter=0, **options).error
    if error is not None:
        raise error


# ---------------------------------------------------------------- the sweep


@pytest.mark.search
@with_each_driver
def test_a_transaction_passes_the_sweep(shop: Bank) -> None:
    verdict = sweep(shop, shop.transaction(add)())
    assert verdict.ok, str(verdict)
    assert "only the first run" not in str(verdict)


@pytest.mark.thorough
@with_each_driver
def test_the_same_sql_in_a_plain_call_fails_after_its_commit_and_replays(shop: Bank) -> None:
    async def plain() -> None:
        await shop.commit(add)

    failure = sweep(shop, free_call(plain)).failure
    assert failure is not None
    assert "added twice" in str(failure.error)
    assert failure.deviations[0].startswith("the process died after its `COMMIT` in ")
    replayed = sweep(shop, free_call(plain), token=failure.token).failure
    assert replayed is not None
    assert replayed.deviations == failure.deviations


@pytest.mark.thorough
@pytest.mark.parametrize("url", [POSTGRES[0], SQLITE[0]], indirect=True)
@pytest.mark.parametrize("call", [free_call, free_thread])
def test_a_blocking_step_dies_before_its_commit_and_the_check_may_block(
    shop: Bank, call: Callable[..., Program[Any]]
) -> None:
    done: list[str] = []

    def marks_too_early() -> None:
        if not done:
            with shop.sessions.begin() as session:
                add(session)
                done.append("added")

    def added_once() -> None:
        with shop.sessions() as session:
            assert session.scalar(text(TOTAL)) == 1, "never added"

    failure = sweep(shop, call(marks_too_early), check=added_once, setup=done.clear).failure
    assert failure is not None
    assert "never added" in str(failure.error)
    assert failure.deviations[0].startswith("the process died before its `COMMIT` in ")
    assert "The process dies" in failure.html()


@pytest.mark.thorough
@pytest.mark.parametrize("call", [free_call, free_thread])
def test_no_finally_of_a_dead_process_writes_to_sqlite(
    tmp_path: Path, call: Callable[..., Program[Any]]
) -> None:
    def run(sql: str) -> list[Any]:
        with closing(sqlite3.connect(tmp_path / "shop.db")) as db, db:
            return db.execute(sql).fetchall()

    def step() -> None:
        try:
            run("INSERT INTO notes VALUES ('step')")
        finally:
            run("INSERT INTO notes VALUES ('finally')")

    def look_and_reset() -> None:
        notes = [note for (note,) in run("DELETE FROM notes RETURNING note")]
        assert notes.count("finally") <= notes.count("step")

    run("CREATE TABLE notes (note)")
    main = as_main(call(step))
    assert crash_sweep(main(), reset=look_and_reset, cancel=False, max_downtime=0).ok


@pytest.mark.thorough
def test_the_release_of_the_outermost_savepoint_of_sqlite_is_a_commit(tmp_path: Path) -> None:
    def run(*statements: str) -> list[Any]:
        with closing(sqlite3.connect(tmp_path / "shop.db", isolation_level=None)) as db:
            return [db.execute(sql).fetchall() for sql in statements]

    step = free_call(run, "SAVEPOINT a", "INSERT INTO t VALUES (1)", "RELEASE a")
    failure = crash_sweep(
        as_main(step)(),
        lambda: run("SELECT * FROM t") == [[(1,)]],
        reset=partial(run, "DROP TABLE IF EXISTS t", "CREATE TABLE t (n)"),
    ).failure
    assert failure is not None
    assert failure.deviations[0].startswith("the process died after its `RELEASE a`")


def test_the_check_sees_the_late_effect_of_a_thread_that_has_timed_out() -> None:
    charges: list[str] = []

    def charge() -> None:
        time.sleep(10)
        charges.append("late")

    main = as_main(free_thread(charge).timeout(1))
    failure = crash_sweep(main(), lambda: not charges, setup=charges.clear).failure
    assert failure is not None
    assert "it fails without a crash" in failure.deviations


@with_asyncpg
@pytest.mark.parametrize("arguments", [(), (1,)], ids=["simple", "extended"])
def test_a_statement_outside_of_a_transaction_is_a_commit(
    shop: Bank, arguments: tuple[int, ...]
) -> None:
    pools: list[Any] = []

    async def open_pool() -> None:
        pools[:] = [await asyncpg.create_pool(shop.url.replace("+asyncpg", ""), min_size=0)]

    async def plain() -> None:
        sql = "UPDATE account SET cents = cents + 1 WHERE id = $1"
        await pools[0].execute(sql if arguments else sql.replace("$", ""), *arguments)

    failure = sweep(shop, free_call(plain), setup=open_pool).failure
    assert failure is not None
    assert failure.deviations[0].startswith("the process died after its `UPDATE account")


def test_it_crashes_between_two_commands_of_redis(redis_server: RedisServer) -> None:
    redis_url = f"{redis_server.url}/9"
    client = import_module("redis.asyncio").Redis.from_url(redis_url)

    async def count_once() -> None:
        if await client.set(step_key(), 1, nx=True):
            await client.incr("count")

    async def counted() -> None:
        assert await client.get("count") == b"1"

    main = as_main(free_call(count_once))
    failure = crash_sweep(main(), counted, servers=[redis_url], reset=client.flushdb).failure
    assert failure is not None
    assert failure.deviations[0].startswith("the process died after its `SET ")


@pytest.mark.search
@pytest.mark.parametrize("is_blocking", [False, True])
def test_a_server_of_setup_and_the_pool_of_its_client_survive_the_crash(is_blocking: bool) -> None:
    keys: set[str] = set()
    kept: dict[str, Any] = {}

    async def provider(scope: Any, _receive: Any, send: Any) -> None:
        keys.add(scope["path"])
        await send({"type": "http.response.start", "status": 204})
        await send({"type": "http.response.body"})

    async def start_provider() -> None:
        keys.clear()
        server = uvicorn.Server(uvicorn.Config(provider, lifespan="off", log_config=None))
        kept["serving"] = asyncio.create_task(server.serve())
        kind = httpx.Client if is_blocking else httpx.AsyncClient
        kept["client"] = kind(base_url="http://127.0.0.1:8000", verify=False, trust_env=False)
        await asyncio.sleep(1)

    def post() -> None:
        kept["client"].post(f"/{step_key()}")

    async def post_async() -> None:
        await kept["client"].post(f"/{step_key()}")

    def charged_once(outcome: Any) -> None:
        assert outcome.value is None
        assert len(keys) == 1

    main = as_main(free_thread(post) if is_blocking else free_call(post_async))
    verdict = crash_sweep(main(), charged_once, setup=start_provider, max_downtime=0)
    assert verdict.ok, str(verdict)


@pytest.mark.thorough
def test_a_simulated_day_with_uvicorn_is_no_livelock() -> None:
    async def app(_scope: Any, _receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 204})
        await send({"type": "http.response.body"})

    async def scenario() -> None:
        server = uvicorn.Server(uvicorn.Config(app, lifespan="off", log_config=None))
        serving = asyncio.create_task(server.serve())
        await asyncio.sleep(86_400)
        async with httpx.AsyncClient(verify=False, trust_env=False) as client:  # noqa: S501
            response = await client.get("http://127.0.0.1:8000")
        assert "02 Jan 2000" in response.headers["date"]
        server.should_exit = True
        await serving

    passes(scenario)


@pytest.mark.thorough
@pytest.mark.parametrize("url", SQLITE[1:], indirect=True)
def test_a_durable_transaction_outwaits_the_timeout_of_a_busy_pool(shop: Bank) -> None:
    main = as_main(shop.transaction(add)())

    async def scenario(sim: Simulation) -> None:
        async with Durable(sim.system, RUNS, [main]) as durable:
            async with shop.engine.connect():
                await durable.start(main(), id="r")
                await asyncio.sleep(45)  # the pool's timeout is 30 seconds
            assert await durable.result("r") == 1

    passes(scenario, **outside_of(shop))


def test_ctrl_c_ends_a_sweep_in_which_uvicorn_runs() -> None:
    kept: list[object] = []
    handlers: list[object] = []

    async def app(_scope: Any, _receive: Any, _send: Any) -> None: ...

    async def start_provider() -> None:
        server = uvicorn.Server(uvicorn.Config(app, lifespan="off", log_config=None))
        kept.append(asyncio.create_task(server.serve()))
        await asyncio.sleep(1)

    async def step() -> None:
        handlers.append(signal.getsignal(signal.SIGTERM))
        signal.pthread_kill(threading.get_ident(), signal.SIGINT)
        await asyncio.sleep(1)

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            crash_sweep(as_main(free_call(step))(), setup=start_provider)
    finally:
        signal.signal(signal.SIGINT, before)
    assert handlers == [signal.getsignal(signal.SIGTERM)]


@pytest.mark.thorough
def test_a_client_that_dies_before_its_start_is_told_of_connection() -> None:
    main = as_main(free_call(int))
    rows: list[str] = []

    async def client(durable: Durable) -> None:
        if not rows:
            rows.append("r")
            await durable.start(main(), id="r")

    verdict = crash_sweep(client, programs=[main], setup=rows.clear, orders=1)
    assert "pass its session as connection=" in str(verdict)


@pytest.mark.thorough
def test_the_verdict_names_points_that_only_the_first_run_has_passed() -> None:
    cache: list[None] = []

    async def step() -> None:
        if not cache:
            cache.append(None)
            await asyncio.sleep(1)

    verdict = crash_sweep(as_main(free_call(step))(), cancel=False, max_downtime=0)
    assert "points that only the first run has passed" in str(verdict)
    cache.clear()
    verdict = crash_sweep(as_main(free_call(step))(), cancel=False, max_downtime=0, reset=int)
    assert "only the first run" not in str(verdict), "with reset, the first run warms up"


# ---------------------------------------------------------------- kill_replica


async def kill_the_first_attempt(sim: Simulation, step: Program[Any, Any]) -> None:
    """Kill a replica one second into a step, and let another perform it again."""
    main = as_main(step)
    async with (
        ActorSystem("a") as first,
        ActorSystem("b") as second,
        Durable(first, RUNS, [main]) as durable,
        Durable(second, RUNS, [main]),
    ):
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        sim.kill_replica(first)
        await durable.result("r")


@pytest.mark.thorough
@with_each_driver
def test_a_kill_rolls_back_and_frees_the_locks_of_the_database(shop: Bank) -> None:
    def slowly(session: Session) -> None:
        add(session)
        time.sleep(60)  # longer than the lease, and than SQLite waits for a lock

    async def step() -> None:
        if not shop.is_async:
            await shop.commit(slowly)
            return
        async with shop.sessions.begin() as session:
            await session.run_sync(add)
            await asyncio.sleep(2)

    async def scenario(sim: Simulation) -> None:
        await kill_the_first_attempt(sim, free_call(step))
        assert await shop.value(TOTAL) == 1

    passes(scenario, **outside_of(shop))


@with_asyncpg
def test_a_kill_ends_a_statement_that_waits_for_a_lock(shop: Bank) -> None:
    async def scenario(sim: Simulation) -> None:
        async def step() -> None:
            await shop.commit(add)

        async with shop.sessions() as session:
            await session.run_sync(add, 10)
            running = asyncio.create_task(kill_the_first_attempt(sim, free_call(step)))
            await asyncio.sleep(5)
            await session.commit()
        await running
        assert await shop.value(TOTAL) == 11

    passes(scenario, **outside_of(shop))


@pytest.mark.parametrize("is_async", [False, True])
def test_a_kill_frees_the_lock_of_a_cursor_of_sqlite(tmp_path: Path, is_async: bool) -> None:
    path = tmp_path / "shop.db"
    with closing(sqlite3.connect(path)) as db:
        db.executescript("CREATE TABLE t (n); INSERT INTO t VALUES (1), (2), (3)")

    def step() -> None:
        with closing(sqlite3.connect(path, isolation_level=None)) as db:
            rows = db.execute("SELECT n FROM t")
            time.sleep(60)
            rows.fetchall()
            db.execute("DELETE FROM t")

    async def async_step() -> None:
        async with aiosqlite.connect(path, isolation_level=None) as db:
            rows = await db.execute("SELECT n FROM t")
            await asyncio.sleep(2)
            await rows.fetchall()
            await db.execute("DELETE FROM t")

    async def scenario(sim: Simulation) -> None:
        await kill_the_first_attempt(sim, free_call(async_step) if is_async else free_thread(step))

    passes(scenario)


@pytest.mark.parametrize("new_lock", [threading.Lock, threading.RLock])
def test_a_killed_thread_stops_and_frees_its_lock_and_its_pool(new_lock: Any) -> None:
    lock = new_lock()
    seen: list[str] = []

    def work() -> None:
        with lock:
            seen.append("begins")
            time.sleep(2)
            seen.append("ends")

    async def scenario(sim: Simulation) -> None:
        async def step() -> None:
            await asyncio.wrap_future(pool.submit(work))

        with ThreadPoolExecutor(1) as pool:
            await kill_the_first_attempt(sim, free_call(step))

    threads = threading.active_count()
    passes(scenario)
    assert seen == ["begins", "begins", "ends"]
    assert threading.active_count() == threads


def test_a_kill_ends_a_system_that_the_replica_has_made() -> None:
    seen: list[str] = []

    async def work() -> None:
        seen.append("begins")
        await asyncio.sleep(2)
        seen.append("ends")

    async def step() -> None:
        async with ActorSystem() as inner:
            await inner.run_free(free_call(work))

    async def scenario(sim: Simulation) -> None:
        await kill_the_first_attempt(sim, free_call(step))

    passes(scenario)
    assert seen == ["begins", "begins", "ends"]


@pytest.mark.thorough
def test_an_error_that_a_killed_replica_was_yet_to_await_is_no_failure() -> None:
    async def refuse() -> None:
        raise ConnectionError

    async def step() -> None:
        request = asyncio.create_task(refuse())
        await asyncio.sleep(1)
        await asyncio.sleep(1)  # the process dies here, when the task has ended
        with pytest.raises(ConnectionError):
            await request

    verdict = crash_sweep(as_main(free_call(step))(), cancel=False, max_downtime=0)
    assert verdict.ok, str(verdict)


@pytest.mark.thorough
def test_a_kill_closes_the_sockets_of_the_replica() -> None:
    ends: list[float] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        ends.append(asyncio.get_running_loop().time())
        writer.close()

    async def step() -> None:
        _, writer = await asyncio.open_connection("bank", 9000)
        await asyncio.sleep(2)
        writer.close()

    async def scenario(sim: Simulation) -> None:
        async with await asyncio.start_server(serve, "bank", 9000):
            await kill_the_first_attempt(sim, free_call(step))

    passes(scenario)
    assert ends[0] == 1


# ---------------------------------------------------------------- connection=


@program
def waiting() -> Do[object]:
    return (yield from free_wait_for_signal("go"))


async def done(result: Any) -> Any:
    return await result if hasattr(result, "__await__") else result


@pytest.mark.parametrize("url", POSTGRES, indirect=True)
@pytest.mark.parametrize("kind", ["session", "connection"])
def test_a_simulated_start_and_signal_count_from_the_commit(shop: Bank, kind: str) -> None:
    async def scenario(sim: Simulation) -> None:
        connection = shop.sessions() if kind == "session" else await done(shop.engine.connect())
        async with Durable(sim.system, shop.url, [waiting]) as durable:
            await durable.start(waiting(), id="undone", connection=connection)
            await done(connection.rollback())

            await durable.start(waiting(), id="r", connection=connection)
            savepoint = await done(connection.begin_nested())
            await durable.start(waiting(), id="partly undone", connection=connection)
            await durable.signal("r", "go", "undone", connection=connection)
            await done(savepoint.rollback())
            with pytest.raises(LookupError, match="has no run"):
                await durable.signal("partly undone", "go", connection=connection)
            await asyncio.sleep(1)
            assert await durable.runs() == []
            await done(connection.commit())
            assert [status.id for status in await durable.runs()] == ["r"]

            await asyncio.sleep(1)
            await durable.signal("r", "go", "kept", connection=connection)
            await done(connection.commit())
            await asyncio.sleep(1)
            assert (await durable.status("r")).state == "succeeded"
            assert await durable.result("r") == "kept"
        await done(connection.close())

    passes(scenario, **outside_of(shop))


@with_asyncpg
def test_a_simulation_follows_asyncpg_and_refuses_what_it_cannot(shop: Bank) -> None:
    url = shop.url.replace("+asyncpg", "")

    async def scenario(sim: Simulation) -> None:
        async with Durable(sim.system, url, [waiting]) as durable, AsyncExitStack() as stack:
            start = partial(durable.start, waiting(), id="r")
            own = await asyncpg.connect(url)
            other = await asyncpg.connect(url.replace("/bank", "/postgres"))
            stack.push_async_callback(own.close)
            stack.push_async_callback(other.close)
            with pytest.raises(TypeError, match="connection must be"):
                await start(connection=object())
            with pytest.raises(ValueError, match="no open transaction"):
                await start(connection=own)
            await other.execute("BEGIN")
            with pytest.raises(ValueError, match="add its URL to servers="):
                await start(connection=other)
            await own.execute("BEGIN")
            await start(connection=own)
            await own.execute("COMMIT")
            assert [status.id for status in await durable.runs()] == ["r"]

    passes(scenario, servers=[url])


@with_asyncpg
@pytest.mark.parametrize("is_atomic", [True, False])
def test_a_crash_never_parts_a_row_from_the_run_of_its_transaction(
    shop: Bank, is_atomic: bool
) -> None:
    main = as_main(free_call(int))

    async def client(durable: Durable) -> None:
        async with shop.sessions.begin() as session:
            is_new = await session.scalar(text(TOTAL)) == 0
            assert is_new == (await durable.runs() == []), "parted"
            if is_new:
                await session.run_sync(add)
                await durable.start(main(), id="r", connection=session if is_atomic else None)

    verdict = crash_sweep(client, programs=[main], orders=1, **outside_of(shop))
    assert ("parted" in str(verdict)) is not is_atomic
    assert verdict.ok is is_atomic, str(verdict)
