"""`DurableClient` on each engine, in threads and forks, and in a transaction of the user."""

import asyncio
import gc
import inspect
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from importlib import import_module
from pathlib import Path
from typing import Any, Final
from unittest.mock import Mock

import pytest
from durable.every_engine import ENGINES
from lives import SERVICE, outsider, ticking
from postgres_node import PostgresNode
from sqlalchemy import create_engine
from sqlalchemy.orm import scoped_session, sessionmaker
from waiting import TIMEOUT, block_until, until

from effactor import Do, Timeout, free_call, free_thread, free_wait_for_signal, program
from effactor.durable import Durable, DurableClient
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import simulate
from effactor.testing import crash_sweep
from effactor_interpreters.runtime.interface.blocking import CallerThread, LoopThread

BUGS: Final[list[Exception]] = []
OTHERS: Final = "SELECT count(*) FROM pg_stat_activity WHERE datname = '{}'"

on_each_engine = pytest.mark.parametrize(
    "kind",
    [
        "sqlite",
        pytest.param("postgres", marks=pytest.mark.process),
        pytest.param("temporal", marks=pytest.mark.process),
    ],
)


def raise_bug() -> None:
    if BUGS:
        raise BUGS.pop()


@program
def waiting(seconds: float = 600) -> Do[object, Timeout]:
    yield from free_call(raise_bug)
    return (yield from free_wait_for_signal("go").timeout(seconds))


def client_of(where: Any) -> closing[DurableClient]:
    return closing(DurableClient(where, [waiting], service=SERVICE))


@pytest.mark.thorough
@on_each_engine
def test_it_starts_signals_reads_and_repairs_runs(
    kind: str, request: pytest.FixtureRequest
) -> None:
    engine = ENGINES[kind](request)

    def calls() -> None:
        with client_of(engine.where) as client:
            client.start(waiting(), id="a")
            with pytest.raises(TimeoutError, match=r"'a' has not ended in 0.01 s, and continues"):
                client.run(waiting(), id="a", timeout=0.01)
            client.signal("a", "go", 5, key="event")
            assert client.result("a") == 5
            client.signal("a", "go", 6, key="event")
            assert client.status("a").state == "succeeded"
            block_until(lambda: [run.id for run in client.runs("succeeded")] == ["a"])
            with pytest.raises(Timeout):  # the run's own, which is a `TimeoutError`, too
                client.run(waiting(0), id="late", timeout=TIMEOUT)
            with pytest.raises(ValueError, match="belongs to waiting"):
                client.start(waiting(1), id="a")

            BUGS[:] = [KeyError("second"), KeyError("first")]
            with pytest.raises(RunStuck, match="first"):
                client.run(waiting(), id="b")
            client.resume("b")
            with pytest.raises(RunStuck, match="second"):
                client.result("b")
            client.fail("b")
            with pytest.raises(KeyError, match="second"):
                client.result("b")

            for end in (client.cancel, client.terminate):
                client.start(waiting(), id=end.__name__)
                assert end(end.__name__)
                with pytest.raises(RunCancelled):
                    client.result(end.__name__)
            assert client.status("cancel").reason == ""
            assert "terminated" in client.status("terminate").reason

            client.start(waiting(), id="open")
            block_until(lambda: len(client.runs()) == 6)  # the lists of Temporal lag behind
            block_until(lambda: [run.id for run in client.runs("running")] == ["open"])
            assert client.prune(3600) == 0
            assert client.prune(0) == 5
            assert client.status("open").state == "running"

    async def beside_a_worker() -> None:
        async with engine.process(waiting):
            await ticking(asyncio.to_thread(calls))

    asyncio.run(beside_a_worker())


@pytest.mark.parametrize("name", [name for name in vars(DurableClient) if name[0] != "_"])
def test_its_calls_have_the_parameters_of_durable(name: str) -> None:
    ours = set(inspect.signature(getattr(DurableClient, name)).parameters) - {"timeout"}
    assert name == "close" or ours == set(inspect.signature(getattr(Durable, name)).parameters)


def test_it_touches_nothing_before_its_first_call_and_runs_no_step(tmp_path: Path) -> None:
    threads = set(threading.enumerate())
    with client_of(tmp_path / "runs.db") as client:
        assert list(tmp_path.iterdir()) == []
        assert set(threading.enumerate()) <= threads
        client.start(waiting(), id="r")
        assert client.status("r").waits == ()
        assert "waiting()" in str(client.history("r"))


def test_its_thread_ends_when_it_is_collected(tmp_path: Path) -> None:
    threads = set(threading.enumerate())
    DurableClient(tmp_path / "runs.db", [waiting]).start(waiting(), id="r")
    gc.collect()
    block_until(lambda: set(threading.enumerate()) <= threads)


async def test_inside_of_an_event_loop_it_points_to_durable(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match=r"would block .*Durable\(system, url, programs\).start"):
        DurableClient(tmp_path / "runs.db", [waiting]).start(waiting(), id="r")


def test_wrong_input_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(TypeError, match="DurableClient: programs must be functions with @program"):
        DurableClient("runs.db", [raise_bug])
    client = DurableClient(tmp_path / "runs.db", [waiting])
    with pytest.raises(ValueError, match="result: timeout must be"):
        client.result("r", timeout=-1)
    with pytest.raises(TypeError, match="or a connection of Django, psycopg, psycopg2 or asyncpg"):
        client.start(waiting(), id="r", connection=object())
    monkeypatch.setitem(sys.modules, "gevent.monkey", Mock())
    with pytest.raises(RuntimeError, match="gevent has replaced the threads"):
        client.runs()


def test_after_an_interrupt_nothing_runs_in_the_callers_thread() -> None:
    ran: list[str] = []
    has_ended = threading.Event()
    caller = CallerThread()

    def interrupt() -> None:
        raise KeyboardInterrupt

    async def work() -> None:
        try:
            caller.submit(interrupt)
            await asyncio.wrap_future(caller.submit(ran.append, "too late"))
        finally:
            has_ended.set()

    thread = LoopThread()
    with pytest.raises(KeyboardInterrupt):
        thread.call(work, caller)
    assert has_ended.wait(TIMEOUT)
    assert ran == []


# ---------------------------------------------------------------- in simulations


@pytest.mark.thorough
def test_in_a_simulation_it_reaches_the_simulated_runs() -> None:
    client = DurableClient("postgresql://db/runs", [waiting], service=SERVICE)

    async def scenario() -> object:
        async with outsider(waiting, path="postgresql://db/runs") as durable, durable:
            await asyncio.to_thread(client.start, waiting(), id="r")
            await asyncio.sleep(599)
            await asyncio.to_thread(client.signal, "r", "go", 7)
            return await asyncio.to_thread(client.result, "r")

    first = simulate(scenario, jitter=0)
    assert (first.error, first.value) == (None, 7)
    assert simulate(scenario, jitter=0).digest == first.digest


@pytest.mark.thorough
def test_in_a_sweep_it_reaches_the_swept_runs() -> None:
    @program
    def wakes_itself() -> Do[object]:
        yield from free_thread(go)
        return (yield from free_wait_for_signal("go"))

    client = DurableClient("postgresql://db/runs", [wakes_itself])

    def go() -> None:
        client.signal("r", "go", 7, key="once")

    async def view(_durable: Durable) -> None:
        await asyncio.to_thread(client.start, wakes_itself(), id="r")

    verdict = crash_sweep(
        view, lambda exits: exits["r"].value == 7, programs=[wakes_itself], orders=1
    )
    assert verdict.ok, str(verdict)


# ---------------------------------------------------------------- processes and servers

FORKING: Final = """
import os, sys, warnings
from effactor import free_wait_for_signal, program
from effactor.durable import DurableClient

warnings.filterwarnings("ignore", "This process .* is multi-threaded")

@program
def waiting():
    yield from free_wait_for_signal("go")

client = DurableClient(sys.argv[1], [waiting])
client.start(waiting(), id="before")
for child in "ab":
    if os.fork() == 0:
        client.start(waiting(), id=child)
        sys.exit(client.status("before").state != "running")  # an ordinary exit, with finalizers
    assert os.wait()[1] == 0
client.start(waiting(), id="after")
print(*(client.status(run).state for run in ("a", "b", "after")))
"""


@pytest.mark.process
@on_each_engine
def test_it_works_before_and_after_a_fork_and_delays_no_exit(
    kind: str, request: pytest.FixtureRequest
) -> None:
    command = [sys.executable, "-Werror", "-c", FORKING, os.fspath(ENGINES[kind](request).where)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert not done.stderr, done.stderr
    assert done.stdout == "running running running\n"


def test_many_threads_share_few_connections_and_survive_a_restart(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    others = OTHERS.format(postgres_url.rpartition("/")[2])
    with client_of(postgres_url) as client, ThreadPoolExecutor(30) as pool:
        list(pool.map(lambda run: client.start(waiting(), id=str(run)), range(120)))
        assert 1 <= int(*postgres_server.sql(others)) <= 3
        postgres_server.stop()
        postgres_server.start()
        client.signal("0", "go")
        assert len(client.runs()) == 120
        client.close()
        block_until(lambda: postgres_server.sql(others) == ["0"])
        assert client.status("0").state == "running"


# ---------------------------------------------------------------- connection=


@pytest.fixture(params=["psycopg", "psycopg2"])
def connect(request: pytest.FixtureRequest, postgres_url: str) -> Iterator[Callable[[], Any]]:
    """Makes connections whose rows are dicts."""
    driver = import_module(request.param)
    if request.param == "psycopg":
        options = {"row_factory": driver.rows.dict_row, "cursor_factory": driver.RawCursor}
    else:
        options = {"cursor_factory": import_module("psycopg2.extras").RealDictCursor}
    made: list[Any] = []

    def connect() -> Any:
        made.append(driver.connect(postgres_url, **options))
        return made[-1]

    yield connect
    for connection in made:
        connection.close()


def execute(connection: Any, sql: str) -> None:
    with connection.cursor() as cursor:
        cursor.execute(sql)


def test_a_start_and_a_signal_exist_exactly_if_the_transaction_commits(
    connect: Callable[[], Any], postgres_server: PostgresNode, postgres_url: str
) -> None:
    connection = connect()
    with client_of(postgres_url) as client:
        client.start(waiting(), id="undone", connection=connection)  # the first statement
        connection.rollback()

        client.start(waiting(), id="100%", connection=connection)
        execute(connection, "SAVEPOINT effactor")
        client.start(waiting(), id="in a savepoint", connection=connection)
        client.signal("100%", "go", "undone", connection=connection)
        with pytest.raises(LookupError, match="has no run"):
            client.signal("undone", "go", connection=connection)
        execute(connection, "ROLLBACK TO SAVEPOINT effactor")
        client.signal("100%", "go", "%s $1", key="event", connection=connection)
        assert client.runs() == []
        connection.commit()
        assert [run.id for run in client.runs()] == ["100%"]
    signals = "SELECT body FROM effactor_inbox WHERE kind = 'signal'"
    assert postgres_server.sql(signals, postgres_url) == ['"%s $1"']


def test_a_signal_begins_a_round_with_or_without_a_connection(
    connect: Callable[[], Any], postgres_url: str
) -> None:
    connection = connect()
    with client_of(postgres_url) as client:
        client.signal("r", "go", start=waiting(1))
        client.terminate("r")
        client.signal("r", "go", start=waiting(2), connection=connection)
        connection.rollback()
        client.signal("r", "go", start=waiting(3), connection=connection)
        connection.commit()
        status = client.status("r")
    assert (status.program, status.rounds, status.waiting_signals) == ("waiting(3)", 2, 2)


def test_an_error_of_our_statements_leaves_the_transaction_usable(
    connect: Callable[[], Any], postgres_server: PostgresNode, postgres_url: str
) -> None:
    holder = connect()
    connection = connect()
    with client_of(postgres_url) as client:
        client.start(waiting(), id="r", connection=holder)
        execute(connection, "CREATE TABLE public.orders (); SET LOCAL lock_timeout = 1")
        with pytest.raises(connection.OperationalError, match="lock timeout"):
            client.start(waiting(), id="r", connection=connection)
        connection.commit()
    assert postgres_server.sql("SELECT count(*) FROM public.orders", postgres_url) == ["0"]


def test_with_autocommit_it_needs_a_transaction(
    connect: Callable[[], Any], postgres_url: str
) -> None:
    connection = connect()
    connection.autocommit = True
    with client_of(postgres_url) as client:
        with pytest.raises(ValueError, match="no open transaction, because it has autocommit"):
            client.start(waiting(), id="r", connection=connection)
        execute(connection, "BEGIN")
        client.start(waiting(), id="r", connection=connection)
        execute(connection, "ROLLBACK")
        assert client.runs() == []


async def test_durable_takes_these_connections_too(
    connect: Callable[[], Any], postgres_url: str
) -> None:
    connection = connect()
    async with outsider(waiting, path=postgres_url) as durable:
        await durable.start(waiting(), id="r", connection=connection)
        assert await durable.runs() == []
        connection.commit()
        await until(durable.runs)


async def test_an_async_connection_of_psycopg_is_for_durable_alone(postgres_url: str) -> None:
    connection = await import_module("psycopg").AsyncConnection.connect(postgres_url)
    async with connection, outsider(waiting, path=postgres_url) as durable:
        await durable.start(waiting(), id="undone", connection=connection)
        await connection.rollback()
        await durable.start(waiting(), id="r", connection=connection)
        with pytest.raises(LookupError):
            await durable.signal("undone", "go", connection=connection)
        await connection.commit()
        assert [run.id for run in await durable.runs()] == ["r"]
        with pytest.raises(TypeError, match=r"is asynchronous .* pass it to a Durable"):
            DurableClient(postgres_url, [waiting]).signal("r", "go", connection=connection)


def test_a_scoped_session_is_that_of_the_calling_thread_and_is_used_there(
    postgres_url: str,
) -> None:
    threads: set[threading.Thread] = set()
    engine = create_engine(postgres_url.replace("postgresql", "postgresql+psycopg"))
    import_module("sqlalchemy.event").listen(
        engine, "before_cursor_execute", lambda *_: threads.add(threading.current_thread())
    )
    session = scoped_session(sessionmaker(engine))
    with client_of(postgres_url) as client:
        client.start(waiting(), id="r", connection=session)
        assert client.runs() == []
        session.commit()
        assert len(client.runs()) == 1
    session.remove()
    engine.dispose()
    assert threads == {threading.current_thread()}


def test_the_thread_of_a_client_may_be_collected_during_a_simulation() -> None:
    async def current_thread() -> threading.Thread:
        return threading.current_thread()

    loop_threads = [LoopThread()]
    thread = loop_threads[0].call(current_thread)
    assert simulate(free_call(loop_threads.clear)).error is None
    thread.join(TIMEOUT)
    assert not thread.is_alive()
