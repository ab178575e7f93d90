"""A start or a signal with `connection=` leaves a request, which counts from its commit."""

import asyncio
import json
import logging
import re
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from faulty_network import FaultyNetwork
from lives import engine_of, outsider, process
from overlaps import asyncpg
from postgres_node import with_search_path
from ui_clients import anyone
from waiting import eventually, until

from effactor import Do, free_wait_for_signal, program, pure
from effactor.cli._main import main
from effactor.cli._run_databases import run_on_database
from effactor.coordination import Limit
from effactor.durable import Durable, RunStatus, ui
from effactor.errors import RunStuck
from effactor.programs import free_start
from effactor_interpreters.durable.interpreter import listed_status
from effactor_interpreters.durable.sql import admission, admitter
from effactor_interpreters.durable.sql.admitter import Admitter
from effactor_interpreters.durable.sql.run_ownership import DUE
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres import database as postgres

LEVELS = ["read_committed", "repeatable_read", "serializable"]
each_level = pytest.mark.parametrize("level", LEVELS)
SECRET = "sesame"  # noqa: S105
SINGLE = Limit("single", 1)


@program
def echo(label: str = "") -> Do[list[object]]:
    return [label, (yield from free_wait_for_signal("go"))]


@program
def collect(count: int) -> Do[list[object]]:
    values: list[object] = []
    for _ in range(count):
        values.append((yield from free_wait_for_signal("go")))  # noqa: PERF401 - it cannot yield there
    return values


@program
def impatient(seconds: float) -> Do[object]:
    return (yield from free_wait_for_signal("go").timeout(seconds).or_else(pure("late")))


@program
def limited() -> Do[object]:
    return (yield from SINGLE.with_permit(free_wait_for_signal("go")))


@program
def starter() -> Do[None]:
    yield from free_wait_for_signal("go")
    yield from free_start(echo("of the workflow"), id="r")


PROGRAMS = (echo, collect, impatient, limited, starter)


class Service(NamedTuple):
    """A database, and a process that is no worker of it."""

    url: str
    web: Durable

    def worker(self) -> Any:
        return process(*PROGRAMS, path=self.url)

    @asynccontextmanager
    async def transaction(self, level: str = "read_committed") -> AsyncGenerator[Any]:
        connection = await asyncpg.connect(with_search_path(self.url))
        try:
            async with connection.transaction(isolation=level):
                yield connection
        finally:
            await connection.close()

    async def sql(self, statement: str) -> list[Any]:
        """Commit a statement, which admits nothing, and return its first column."""
        async with self.transaction() as connection:
            return [row[0] for row in await connection.fetch(statement)]

    async def errors(self) -> list[str | None]:
        return await self.sql("SELECT error FROM effactor_requests ORDER BY n")

    async def result(self, run: str = "r") -> Any:
        async with self.worker() as durable:
            return await durable.result(run)

    async def until_waiting(self, run: str, text: str) -> None:
        async def is_waiting() -> bool:
            return any(text in wait for wait in (await self.web.status(run)).waits)

        await until(is_waiting)


@pytest.fixture
async def service(postgres_url: str) -> AsyncGenerator[Service]:
    async with outsider(*PROGRAMS, path=postgres_url) as web:
        await web.runs()  # creates the tables
        yield Service(postgres_url, web)


def logged_errors(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [each.getMessage() for each in caplog.records if each.levelno >= logging.ERROR]


# ---------------------------------------------------------------- what waits


@each_level
async def test_an_open_transaction_holds_up_no_worker_no_limit_and_no_verb(
    service: Service, level: str
) -> None:
    web = service.web
    await web.start(limited(), id="holder")
    async with service.worker():
        await service.until_waiting("holder", "signal")
        await web.signal("round", "other", start=limited())
        await service.until_waiting("round", "permit")
    async with service.transaction(level) as connection:
        await web.signal("holder", "go", "late", key="k", connection=connection)
        await web.signal("round", "other", start=limited(), connection=connection)
        await web.start(echo(), id="new", connection=connection)
        async with service.worker() as durable:
            await web.signal("holder", "go", "direct", key="k")
            assert await durable.result("holder") == "direct"
            await service.until_waiting("round", "signal")
            await web.terminate("round")
            await web.start(echo(), id="new")
            await web.signal("new", "go", 1)
            assert await durable.result("new") == ["", 1]
    assert (await web.status("holder")).unread_signals == ()
    assert len(await web.runs("running")) == 1
    assert await service.errors() == []


@each_level
async def test_overlapping_transactions_neither_wait_nor_fail(service: Service, level: str) -> None:
    web = service.web
    for run in "ab":
        await web.start(collect(2), id=run)
    # Postgres now knows that the table is tiny, and would read all of it to find one id.
    await service.sql("ANALYZE effactor_requests")
    async with service.transaction(level) as one, service.transaction(level) as two:
        for connection, run in (one, "a"), (two, "b"), (one, "b"), (two, "a"):
            await web.signal(run, "go", 0, connection=connection)
        for connection, run in (one, "c"), (two, "d"), (one, "e"), (two, "f"):
            await web.start(echo(), id=run, connection=connection)
    async with service.transaction(level) as one, service.transaction(level) as two:
        for connection, run in (one, "g"), (two, "h"), (one, "h"), (two, "g"):
            await web.signal(run, "go", 0, start=collect(2), connection=connection)
    async with service.worker() as durable:
        assert [await durable.result(run) for run in "abgh"] == [[0, 0]] * 4
    assert len(await web.runs()) == 8


async def test_a_second_start_of_an_id_waits_and_learns_the_first_call(service: Service) -> None:
    async with service.transaction() as second:
        async with service.transaction() as first:
            await service.web.start(echo("first"), id="r", connection=first)
            waiting = asyncio.create_task(service.web.start(echo(), id="r", connection=second))
            await until(partial(service.sql, "SELECT 1 FROM pg_locks WHERE NOT granted"))
        with pytest.raises(ValueError, match="belongs to echo, not to"):
            await waiting
    assert await service.errors() == [None]


@each_level
async def test_repeated_starts_of_an_existing_run_do_not_wait(service: Service, level: str) -> None:
    await service.web.start(echo(), id="r")
    async with service.transaction(level) as one, service.transaction(level) as two:
        for connection in one, two:
            await connection.execute("SET LOCAL lock_timeout = 1")
            await service.web.start(echo(), id="r", connection=connection)
    assert await service.errors() == []


# ---------------------------------------------------------------- the answers of a call


@each_level
async def test_a_call_gets_the_usual_answers(service: Service, level: str) -> None:
    web = service.web
    await web.start(echo(), id="ended")
    await web.signal("ended", "go", key="old")
    await web.signal("paused", "go", key="old", start=echo())
    for run in "ended", "paused":
        await service.result(run)
    async with service.transaction(level) as connection:
        start = partial(web.start, connection=connection)
        signal = partial(web.signal, name="go", connection=connection)
        with pytest.raises(LookupError, match="has no run with the id 'unknown'"):
            await signal("unknown")
        await signal("ended", key="old")
        await signal("paused", key="old", start=echo("repeated"))
        for run in "ended", "paused":
            with pytest.raises(LookupError, match="has ended"):
                await signal(run, key="new")
        await start(echo(), id="new")
        await start(echo(), id="new")
        await signal("new", value=1)
        for run in "ended", "new":
            with pytest.raises(ValueError, match=f"'{run}' belongs to echo.*runs only once"):
                await signal(run, start=echo())
        for run in "paused", "round":
            await signal(run, value=1, start=collect(2))
            await signal(run, value=2)
            with pytest.raises(ValueError, match="use another id"):
                await start(echo("different"), id=run)
            await start(collect(2), id=run)
        for run in "ended", "new":
            with pytest.raises(ValueError, match="use another id"):
                await start(echo("different"), id=run)
    async with service.worker() as durable:
        results = [await durable.result(run) for run in ("new", "paused", "round")]
    assert results == [["", 1], [1, 2], [1, 2]]
    assert await service.errors() == []


@pytest.mark.parametrize(
    ("level", "error"),
    [
        ("read_committed", ValueError),
        ("repeatable_read", ValueError),
        ("serializable", asyncpg.SerializationError),
    ],
)
async def test_a_start_notices_an_earlier_commit_that_is_admitted_after_its_snapshot(
    service: Service, level: str, error: type[Exception]
) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo("first"), id="r", connection=connection)
    async with service.transaction(level) as connection:
        await connection.execute("SELECT")  # takes the snapshot
        await service.web.status("r")
        with pytest.raises(error):
            await service.web.start(echo("second"), id="r", connection=connection)
    assert await service.errors() == []


@each_level
async def test_a_savepoint_that_is_rolled_back_takes_its_requests_along(
    service: Service, level: str
) -> None:
    web = service.web
    async with service.transaction(level) as connection:
        await web.start(collect(2), id="r", connection=connection)
        await web.signal("r", "go", 1, connection=connection)
        await connection.execute("SAVEPOINT mine")
        await web.signal("r", "go", "undone", key="k", connection=connection)
        await web.start(echo("undone"), id="other", connection=connection)
        await connection.execute("ROLLBACK TO mine")
        with pytest.raises(LookupError, match="has no run"):
            await web.signal("other", "go", connection=connection)
        await web.signal("other", "go", 3, start=echo(), connection=connection)
        await web.signal("r", "go", 2, key="k", connection=connection)
        with pytest.raises(LookupError, match="has no run"):
            await web.cancel("r")  # it takes no connection, and so comes before the commit
    async with service.worker() as durable:
        assert await durable.result("r") == [1, 2]
        assert await durable.result("other") == ["", 3]
    assert await service.errors() == []


@pytest.mark.parametrize("state", ["running", "stuck"])
async def test_a_signal_finds_a_run_that_is_admitted_between_its_statements(
    service: Service, state: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)

    async def admit() -> None:
        await service.web.status("r")
        await service.sql(f"UPDATE effactor_runs SET state = '{state}'")  # noqa: S608

    after_next_insert(monkeypatch, admit)
    async with service.transaction() as connection:
        await service.web.signal("r", "go", connection=connection)
    assert await service.errors() == [None]


async def test_a_start_stays_ahead_of_a_round_that_is_requested_between_its_statements(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def request_round() -> None:
        async with service.transaction() as other:
            await service.web.signal("r", "go", start=echo("round"), connection=other)

    after_next_insert(monkeypatch, request_round)
    async with service.transaction() as connection:
        await service.web.start(echo("start"), id="r", connection=connection)
    assert (await service.web.status("r")).program == "echo('start')"


def after_next_insert(monkeypatch: pytest.MonkeyPatch, act: Callable[[], Awaitable[None]]) -> None:
    fetch = asyncpg.Connection.fetch

    async def fetch_and_act(connection: Any, sql: str, *values: Any) -> Any:
        rows = await fetch(connection, sql, *values)
        if "INSERT" in sql:
            monkeypatch.setattr(asyncpg.Connection, "fetch", fetch)
            await act()
        return rows

    monkeypatch.setattr(asyncpg.Connection, "fetch", fetch_and_act)


async def test_a_key_counts_while_its_request_waits_even_if_the_run_has_ended(
    service: Service,
) -> None:
    web = service.web
    await web.start(echo(), id="r")
    async with service.transaction() as connection:
        await web.signal("r", "first", key="k", connection=connection)
        await web.terminate("r")
        await web.signal("r", "first", "repeated", key="k", connection=connection)
        with pytest.raises(LookupError, match="has ended"):
            await web.signal("r", "without a key", connection=connection)
    assert (await web.status("r")).unread_signals == ("first",)


async def test_a_start_of_a_failed_run_is_logged(
    service: Service, caplog: pytest.LogCaptureFixture
) -> None:
    for run in "failed", "running":
        await service.web.start(echo(), id=run)
    await service.sql("UPDATE effactor_runs SET state = id")
    async with service.transaction() as connection:
        for run in "failed", "running":
            await service.web.start(echo(), id=run, connection=connection)
    [line] = caplog.messages
    assert "'failed' has failed before" in line


async def test_each_requested_round_has_its_own_secret_and_keeps_its_key(service: Service) -> None:
    async with service.transaction() as connection:
        for run in "aab":
            await service.web.signal(run, "go", key="k", start=echo(), connection=connection)
        await service.web.signal("b", "go", key="k", connection=connection)
    assert [status.waiting_signals for status in await service.web.runs()] == [1, 1]
    assert len(await service.sql("SELECT DISTINCT body FROM effactor_events WHERE at > 0")) == 2


async def test_a_call_costs_the_transaction_few_statements(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    web = service.web
    async with service.worker():  # it stores the name of the service, which a caller checks once
        await web.start(echo(), id="old")
    statements = record_statements(monkeypatch)
    async with service.transaction() as connection:
        await web.start(echo(), id="r", connection=connection)
        assert len(statements) == 3
        await web.signal("old", "go", key="k", connection=connection)
        assert len(statements) == 3 + 2


def record_statements(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    statements: list[str] = []
    fetch = asyncpg.Connection.fetch

    def recording(connection: Any, sql: str, *values: Any, **options: Any) -> Any:
        statements.append(sql)
        return fetch(connection, sql, *values, **options)

    monkeypatch.setattr(asyncpg.Connection, "fetch", recording)
    return statements


# ---------------------------------------------------------------- who admits


async def open_page(web: Durable, address: str) -> None:
    transport = httpx.ASGITransport(ui(web, allow=anyone))
    async with httpx.AsyncClient(transport=transport, base_url="http://test") as client:
        (await client.get(address)).raise_for_status()


async def read_no_progress(web: Durable) -> None:
    await anext(web.read_progress("r"))


async def try_to_resume(web: Durable) -> None:
    with pytest.raises(ValueError, match="running"):
        await web.resume("r")


CALLS: dict[str, Callable[[Durable], Awaitable[object]]] = {
    "status": lambda web: web.status("r"),
    "history": lambda web: web.history("r"),
    "result": lambda web: web.result("r"),
    "read_progress": read_no_progress,
    "runs": lambda web: web.runs(),
    "check": lambda web: web.check(),
    "prune": lambda web: web.prune(older_than=0),
    "start": lambda web: web.start(echo(), id="r"),
    "signal": lambda web: web.signal("r", "go"),
    "cancel": lambda web: web.cancel("r"),
    "terminate": lambda web: web.terminate("r"),
    "resume": try_to_resume,
    "list of the dashboard": lambda web: open_page(web, "/"),
    "run of the dashboard": lambda web: open_page(web, "/run?id=r"),
}


@pytest.mark.parametrize("call", CALLS)
async def test_a_caller_admits_without_a_worker(service: Service, call: str) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
    calling = asyncio.ensure_future(CALLS[call](service.web))
    if call in {"result", "read_progress"}:  # these wait for a worker

        async def has_failed_or_admitted() -> bool:
            return calling.done() or not await service.errors()

        await until(has_failed_or_admitted)
        assert calling.cancel()
        await asyncio.wait([calling])
    else:
        await calling
    assert await service.sql("SELECT id FROM effactor_runs") == ["r"]


async def test_the_command_sees_a_commit_without_a_worker(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
    status = await asyncio.to_thread(
        run_on_database, service.url, lambda stored: listed_status(stored.durable, "r")
    )
    assert status.state == "running"


async def test_a_worker_admits_by_itself_also_a_lower_number_that_commits_later(
    service: Service,
) -> None:
    ids = partial(service.sql, "SELECT id FROM effactor_runs ORDER BY id")
    async with service.worker():
        async with service.transaction() as slow:
            await service.web.start(echo(), id="a", connection=slow)
            async with service.transaction() as quick:
                await service.web.signal("b", "go", start=echo(), connection=quick)
            await eventually(ids, ["b"])
        await eventually(ids, ["a", "b"])


async def test_a_caller_that_has_admitted_a_request_wakes_the_workers(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    send = Mock()
    monkeypatch.setattr(engine_of(service.web).database.hints, "send", send)
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
    await service.web.status("r")
    send.assert_called_once_with(DUE)


async def test_a_caller_reads_nothing_if_no_request_can_wait() -> None:
    on_postgres = Mock(spec=postgres.PostgresDatabase)
    await Admitter(on_postgres).admit()
    on_postgres.read.assert_not_called()
    elsewhere = Mock()
    await Admitter(elsewhere).admit("r")
    await Admitter(elsewhere).admit_all()
    elsewhere.read.assert_not_called()


async def test_a_worker_looks_once_for_each_poll_and_pauses_after_a_failure() -> None:
    answers: deque[object] = deque([[], [], StoreFailed("shop", "it is full"), []])

    async def read(_make: object) -> object:
        answer = answers.popleft()
        if isinstance(answer, StoreFailed):
            raise answer
        return answer

    worker = Admitter(Mock(read=read))
    serving = asyncio.create_task(worker.serve(retry_pause=3600))
    answers_left: list[int] = []
    for _ in range(5):
        for _ in range(10):
            await asyncio.sleep(0)
        answers_left.append(len(answers))
        worker.on_requests_found()
    assert serving.cancel()
    await asyncio.wait([serving])
    assert answers_left == [4, 3, 2, 1, 1]


async def test_a_worker_logs_each_series_of_failures_once(caplog: pytest.LogCaptureFixture) -> None:
    answers: list[object] = [
        StoreFailed("shop", "one"),
        StoreFailed("shop", "two"),
        [],
        StoreFailed("shop", "3"),
    ]
    read = AsyncMock(side_effect=answers)
    worker = Admitter(Mock(read=read))
    serving = asyncio.create_task(worker.serve(retry_pause=0))
    for count in range(1, len(answers) + 1):
        worker.on_requests_found()
        await eventually(lambda: read.await_count, count)
    assert serving.cancel()
    await asyncio.wait([serving])
    assert [line.rpartition(": ")[2] for line in logged_errors(caplog)] == ["one", "3"]


async def test_a_worker_admits_also_for_a_workflow_that_it_lacks(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
        await service.web.signal("r", "go", 1, connection=connection)
        await service.web.signal("round", "go", 2, start=echo(), connection=connection)
    async with process(collect, path=service.url):
        await eventually(service.errors, [])
    async with service.worker() as durable:
        assert await durable.result("r") == ["", 1]
        assert await durable.result("round") == ["", 2]


async def test_signals_keep_their_order_beyond_one_batch_with_several_admitters(
    service: Service,
) -> None:
    web = service.web
    count = admission.BATCH_SIZE * 2 + 1
    async with service.transaction() as connection:
        await web.start(collect(count + 1), id="r", connection=connection)
        for number in range(count):
            await web.signal("r", "go", number, connection=connection)
    await asyncio.gather(web.runs(), web.status("r"), web.signal("r", "go", count))
    assert await service.result() == list(range(count + 1))


async def test_an_import_is_admitted_in_batches(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    count = admission.BATCH_SIZE * 2 + 1
    async with service.transaction() as connection:
        for number in range(count):
            await service.web.start(echo(), id=str(number), connection=connection)
    statements = record_statements(monkeypatch)
    await engine_of(service.web).admitter.admit_all()
    assert len(statements) < 20
    assert await service.sql("SELECT count(*) FROM effactor_events") == [count]


@pytest.fixture
def only_callers_admit(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep the workers from admitting what their polls find."""
    monkeypatch.setattr(Admitter, "on_requests_found", Mock())


@pytest.mark.usefixtures("only_callers_admit")
async def test_a_committed_start_goes_before_that_of_a_workflow(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo("committed"), id="r", connection=connection)
    await service.web.signal("parent", "go", start=starter())
    with pytest.raises(RunStuck, match="the id 'r' belongs to another workflow"):
        await service.result("parent")
    assert (await service.web.status("r")).program == "echo('committed')"


@pytest.mark.usefixtures("only_callers_admit")
async def test_result_admits_also_for_a_round_that_is_in_memory(service: Service) -> None:
    async with service.worker() as durable:
        await durable.signal("r", "go", 0, start=collect(2))
        await service.until_waiting("r", "signal")
        async with service.transaction() as connection:
            await durable.signal("r", "go", 1, connection=connection)
        assert await durable.result("r") == [0, 1]


@pytest.mark.parametrize("kind", ["read-only session", "role without rights"])
async def test_a_reader_that_may_not_write_sees_what_others_have_admitted(
    service: Service, kind: str
) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
    option = "default_transaction_read_only=on"
    if kind == "role without rights":
        option = "role=pg_read_all_data"
    separator = "&" if "?" in service.url else "?"
    async with outsider(*PROGRAMS, path=service.url + separator + option) as reader:
        assert await reader.runs() == []
        with pytest.raises(LookupError, match="has no run"):
            await reader.status("r")
        await service.web.status("r")
        assert (await reader.status("r")).state == "running"


# ---------------------------------------------------------------- before the commit


@pytest.mark.usefixtures("only_callers_admit")
async def test_a_signal_that_was_committed_in_time_beats_the_timeout(service: Service) -> None:
    await service.web.start(impatient(3600), id="r")
    async with service.worker():
        await service.until_waiting("r", "signal")
    async with service.transaction() as connection:
        await service.web.signal("r", "go", "in time", connection=connection)
    await service.sql("UPDATE effactor_requests SET at = at - 7200")
    await service.sql("UPDATE effactor_events SET at = at - 7200")
    await service.sql("UPDATE effactor_runs SET wake = 0")
    async with service.worker():
        await eventually(partial(service.sql, "SELECT state FROM effactor_runs"), ["succeeded"])
    assert await service.web.result("r") == "in time"


async def test_a_timer_learns_of_a_signal_that_another_process_has_admitted(
    service: Service,
) -> None:
    has_news = partial(engine_of(service.web).admitter.admit_before_timer, "r")
    await service.web.start(echo(), id="r")
    assert not await has_news(inbox_read=0)
    async with service.transaction() as connection:
        await service.web.signal("r", "go", connection=connection)
    assert await has_news(inbox_read=0)  # this call admits it
    assert await service.errors() == []
    assert await has_news(inbox_read=0)
    assert not await has_news(inbox_read=1)


async def test_a_timeout_that_falls_before_the_commit_wins(service: Service) -> None:
    await service.web.start(impatient(0.01), id="r")
    async with service.transaction() as connection:
        await service.web.signal("r", "go", "too late", connection=connection)
        assert await service.result() == "late"
    assert (await service.web.status("r")).unread_signals == ("go",)


@pytest.mark.parametrize("verb", ["succeed", "cancel", "terminate"])
async def test_the_signal_of_a_run_that_has_ended_is_unread_and_its_key_counts(
    service: Service, verb: str
) -> None:
    web = service.web
    await web.start(echo(), id="r")
    await web.signal("r", "earlier")
    async with service.transaction() as connection:
        for name in "first", "second":
            await web.signal("r", name, key=f"{name}\0", connection=connection)
        await web.signal("r", "first", "repeated", key="first\0", connection=connection)
        async with service.worker():
            await service.until_waiting("r", "signal")
            await end(service, verb)
        before = await web.status("r")
    await service.sql("UPDATE effactor_requests SET link = 'span of ' || name")
    unread = (*before.unread_signals, "first", "second")
    assert await web.status("r") == replace(before, unread_signals=unread)
    await web.signal("r", "second", "repeated", key="second\0")
    events = (await engine_of(web).events("r")).events
    assert [event.key for event in events[-3:-1]] == ["first", "second"]
    assert [event.number for event in events] == list(range(len(events)))
    assert events[-2].kind == "signal"
    assert events[-2].at == events[-1].at
    assert events[-2].body == "null"
    assert events[-2].detail == "span of second"
    assert events[-1].kind == "end"


@pytest.mark.parametrize("has_ended", [False, True], ids=["running", "ended"])
@pytest.mark.parametrize("has_rounds", [False, True], ids=["single", "rounds"])
async def test_a_key_gets_the_next_number_and_the_time_of_its_call(
    service: Service, has_rounds: bool, has_ended: bool
) -> None:
    web = service.web
    start = echo() if has_rounds else None
    if not has_rounds:
        await web.start(echo(), id="r")
    await web.signal("r", "earlier", start=start)
    async with service.transaction() as connection:
        await web.signal("r", "go", key="k", start=start, connection=connection)
        if has_ended:
            await web.terminate("r")
    await service.sql("UPDATE effactor_requests SET at = 1000")
    await web.status("r")
    assert await service.sql("SELECT (n, at) FROM effactor_signal_keys") == [(2, 1000)]


async def end(service: Service, verb: str) -> None:
    """End the run "r", while a worker is alive."""
    if verb == "succeed":
        await service.web.signal("r", "go", "direct")
    else:
        await getattr(service.web, verb)("r")
    states = "SELECT 1 FROM effactor_runs WHERE id = 'r' AND state <> 'running'"
    await until(partial(service.sql, states))


@pytest.mark.parametrize("has_start", [False, True], ids=["plain", "with start"])
@pytest.mark.parametrize("verb", ["succeed", "cancel", "terminate"])
async def test_the_signal_of_a_round_that_has_ended_goes_to_the_next_round(
    service: Service, verb: str, has_start: bool, caplog: pytest.LogCaptureFixture
) -> None:
    web = service.web
    await web.signal("r", "go", 0, start=collect(2))
    start = collect(2) if has_start else None
    async with service.transaction() as connection:
        for value in 1, 2:
            await web.signal("r", "go", value, key=str(value), start=start, connection=connection)
        async with service.worker():
            await service.until_waiting("r", "signal")
            await end(service, verb)
    secret, _ = await service.sql("SELECT seed FROM effactor_requests ORDER BY n")
    status = await web.status("r")
    [body] = await service.sql("SELECT body FROM effactor_events WHERE n = 0")
    assert (secret in body) == (status.state == "running")
    assert status.state == ("running" if has_start or verb == "succeed" else "cancelled")
    assert status.waiting_signals == 2
    has_no_round = status.state == "cancelled"
    assert caplog.text.count("waiting signals: 2, until a signal") == has_no_round
    counts = await engine_of(web).signals_without_round()
    assert counts["collect"] == (2 if has_no_round else 0)
    for key in "12":
        await web.signal("r", "go", "repeated", key=key, start=collect(2))
    await web.signal("r", "other", start=collect(2))
    async with service.worker():
        await until(partial(service.sql, "SELECT 1 FROM effactor_rounds WHERE ended = 2"))
    assert (await web.status("r")).waiting_signals == 1


async def test_a_cancellation_that_came_too_late_for_its_round_still_prevents_the_next(
    service: Service,
) -> None:
    web = service.web
    await web.signal("r", "other", start=echo())
    async with service.transaction() as connection:
        await web.signal("r", "go", connection=connection)
        await web.cancel("r")
        # As if the round's last commit had overtaken the cancellation.
        await service.sql("UPDATE effactor_runs SET state = 'succeeded'")
    status = await web.status("r")
    assert status.state == "succeeded"
    assert status.waiting_signals == 2


# ---------------------------------------------------------------- requests that are set aside


async def overtake_a_start(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(SECRET), id="r", connection=connection)
        await service.web.start(echo(SECRET * 2), id="r")


async def overtake_a_round(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.signal("r", "go", SECRET, start=echo(SECRET), connection=connection)
        await service.web.start(echo(SECRET), id="r")


async def prune_a_receiver(service: Service) -> None:
    await service.web.start(echo(), id="r")
    async with service.transaction() as connection:
        await service.web.signal("r", "go", SECRET, key=SECRET, connection=connection)
        await service.web.terminate("r")
        assert await service.web.prune(older_than=0) == 1


async def damage_a_start(change: str, service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(SECRET), id="r", connection=connection)
    await service.sql(f"UPDATE effactor_requests SET {change}")  # noqa: S608


async def damage_a_signal(change: str, service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.signal("r", "go", SECRET, start=echo(SECRET), connection=connection)
    await service.sql(f"UPDATE effactor_requests SET {change}")  # noqa: S608


async def damage_an_inbox(service: Service) -> None:
    await service.web.signal("r", "other", start=echo())
    async with service.transaction() as connection:
        await service.web.signal("r", "go", SECRET, connection=connection)
    await service.sql("UPDATE effactor_runs SET inbox_count = 0")


async def end_in_a_later_format(service: Service) -> None:
    await service.web.start(echo(), id="r")
    async with service.transaction() as connection:
        await service.web.signal("r", "go", SECRET, connection=connection)
        await service.web.terminate("r")
        await service.sql("UPDATE effactor_runs SET format = 99")


MISHAPS: dict[str, Callable[[Service], Awaitable[None]]] = {
    "started with a different call": overtake_a_start,
    "started without start=": overtake_a_round,
    "was pruned": prune_a_receiver,
    "damaged: call": partial(damage_a_start, "digest = NULL"),
    "damaged: at": partial(damage_a_start, "at = 'NaN'"),
    "damaged: kind": partial(damage_a_start, "kind = NULL"),
    "damaged: key": partial(damage_a_signal, "key = '{'"),
    "damaged: body": partial(damage_a_signal, "body = NULL"),
    "damaged: start": partial(damage_a_signal, "program = NULL"),
    "rows of its run are damaged": damage_an_inbox,
    "cannot read its journal": end_in_a_later_format,
}


@pytest.mark.parametrize("reason", MISHAPS)
async def test_a_request_that_cannot_be_admitted_is_kept_and_blocks_nothing(
    service: Service, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    web = service.web
    await MISHAPS[reason](service)
    async with service.transaction() as connection:
        await web.start(echo(), id="other", connection=connection)
    await asyncio.gather(web.runs(), web.runs())
    [error] = await service.errors()
    assert reason in str(error)

    await service.sql("UPDATE effactor_runs SET format = 6")
    for status in await web.runs("running"):
        await web.terminate(status.id)
    await service.sql("DELETE FROM effactor_inbox")
    await web.prune(older_than=0)
    async with service.transaction() as connection:
        await web.start(echo("new"), id="r", connection=connection)
        await web.signal("r", "go", 1, key=SECRET, connection=connection)
    assert await service.result() == ["new", 1]
    assert await service.errors() == [error]
    [line] = logged_errors(caplog)
    assert f"'r' was committed, but has no effect: {error}; it is kept" in line
    assert SECRET not in line


async def test_a_start_loses_to_an_earlier_round_in_the_same_batch(service: Service) -> None:
    web = service.web
    async with service.transaction() as one, service.transaction() as two:
        await web.signal("r", "go", 1, start=echo("round"), connection=one)
        await web.start(echo("start"), id="r", connection=two)
    assert (await web.status("r")).program == "echo('round')"
    assert await service.errors() == ["the id was started with a different call in the meantime"]


async def test_each_damaged_request_of_a_batch_is_logged(
    service: Service, caplog: pytest.LogCaptureFixture
) -> None:
    async with service.transaction() as connection:
        for run in "abc":
            await service.web.start(echo(), id=run, connection=connection)
        await service.web.start(echo("overtakes"), id="c")
    await service.sql("UPDATE effactor_requests SET digest = NULL WHERE run <> 'c'")
    await service.web.runs()
    assert len(logged_errors(caplog)) == 3


async def test_a_request_is_set_aside_only_once(service: Service) -> None:
    await overtake_a_start(service)
    await service.web.runs()
    again = partial(admission.set_aside, 1, "another reason")
    assert await engine_of(service.web).database.write(again) == []


async def test_a_refused_request_does_not_hold_up_the_rest_of_its_batch(service: Service) -> None:
    web = service.web
    async with service.transaction() as connection:
        await web.start(echo("overtaken"), id="r", connection=connection)
        await web.signal("r", "go", 1, connection=connection)
        await web.start(echo("direct"), id="r")
    assert await service.result() == ["direct", 1]


async def test_a_start_that_follows_a_refused_signal_keeps_its_time(service: Service) -> None:
    await prune_a_receiver(service)
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
    await service.sql("UPDATE effactor_requests SET at = 1000 + n")
    await service.web.status("r")
    assert await service.sql("SELECT at FROM effactor_events") == [1002]


async def status_after_a_lost_commit(service: Service) -> RunStatus:
    """Ask for the run "r" from a process that loses the answer to its first COMMIT."""
    network = FaultyNetwork(service.url)
    async with network.open() as url, outsider(*PROGRAMS, path=url) as web:
        commit = network.hold_answer("COMMIT\0")
        commit.lose()
        status = await web.status("r")
        assert commit.is_held.is_set()
    return status


async def test_an_admission_whose_answer_is_lost_counts_once_and_fails_no_caller(
    service: Service,
) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
        await service.web.signal("r", "go", connection=connection)
    assert (await status_after_a_lost_commit(service)).state == "running"
    assert await service.sql("SELECT key FROM effactor_inbox WHERE n > 0") == ["go"]
    assert await service.errors() == []


async def test_a_refusal_whose_answer_is_lost_fails_no_caller(service: Service) -> None:
    await damage_an_inbox(service)
    assert (await status_after_a_lost_commit(service)).state == "running"
    assert await service.errors() == ["the rows of its run are damaged"]


async def make_admission_fail(service: Service, runs: str) -> None:
    """Let the server refuse the requests of *runs*, with an error that does not blame the data."""
    await service.sql(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'no'; END$$"
    )
    await service.sql(
        "CREATE TRIGGER refuse BEFORE DELETE ON effactor_requests FOR EACH ROW "
        f"WHEN (OLD.run ~ '{runs}') EXECUTE FUNCTION refuse()"
    )


async def test_a_request_that_the_server_fails_waits_and_holds_up_no_other_run(
    service: Service, caplog: pytest.LogCaptureFixture
) -> None:
    web = service.web
    await make_admission_fail(service, "bad")
    async with service.transaction() as connection:
        for run in "bad round", "good round":
            await web.signal(run, "go", 1, start=collect(2), connection=connection)
            await web.signal(run, "go", 2, connection=connection)
        for run in "bad start", "good start":
            await web.start(collect(0), id=run, connection=connection)
    ended = partial(service.sql, "SELECT id FROM effactor_runs WHERE state <> 'running' ORDER BY 1")
    async with service.worker() as durable:
        await eventually(ended, ["good round", "good start"])
        with pytest.raises(StoreFailed):
            await web.status("bad round")
        assert await service.errors() == [None] * 3
        await service.sql("DROP TRIGGER refuse ON effactor_requests")
        await eventually(ended, ["bad round", "bad start", "good round", "good start"])
        assert await durable.result("bad round") == [1, 2]
    [line] = logged_errors(caplog)
    assert "cannot admit some starts and signals" in line


async def test_the_server_itself_ends_a_wait_for_a_run_that_is_locked_by_hand(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    await service.web.start(echo(), id="r")
    async with service.transaction() as connection:
        await service.web.signal("r", "go", 1, connection=connection)
    async with service.transaction() as operator:
        await operator.execute("SELECT FROM effactor_runs FOR UPDATE")
        with monkeypatch.context() as patch:
            patch.setattr(postgres, "_LOCK_TIMEOUT", 0.01)
            with pytest.raises(StoreFailed, match="lock timeout"):
                await service.web.status("r")
    assert await service.result() == ["", 1]


async def test_a_pass_ends_early_if_the_server_fails_all_requests(
    service: Service, monkeypatch: pytest.MonkeyPatch
) -> None:
    await make_admission_fail(service, ".")
    async with service.transaction() as connection:
        for number in range(admitter.MAX_FAILED_RUNS * 2):
            await service.web.start(echo(), id=str(number), connection=connection)
    statements = record_statements(monkeypatch)
    with pytest.raises(StoreFailed):
        await service.web.runs()
    attempts = [sql for sql in statements if "DELETE FROM" in sql]
    assert len(attempts) == 1 + admitter.MAX_FAILED_RUNS


async def test_a_signal_goes_to_the_run_that_has_its_id_at_the_commit(service: Service) -> None:
    web = service.web
    await web.start(echo("pruned"), id="r")
    async with service.transaction() as connection:
        await web.signal("r", "go", 1, connection=connection)
        await web.terminate("r")
        await web.prune(older_than=0)
        await web.start(echo("new"), id="r")
    assert await service.result() == ["new", 1]


async def test_a_request_that_will_be_refused_does_not_count_as_begun(service: Service) -> None:
    web = service.web
    async with service.transaction() as connection:
        await web.start(echo("overtaken"), id="r", connection=connection)
        await web.signal("r", "go", start=echo())
        await service.result()
    async with service.transaction() as connection:
        await web.start(echo(), id="r", connection=connection)
        with pytest.raises(ValueError, match="use another id"):
            await web.start(echo("overtaken"), id="r", connection=connection)
        with pytest.raises(LookupError, match="has ended"):
            await web.signal("r", "go", connection=connection)
        await web.signal("r", "go", start=echo(), connection=connection)


async def test_a_start_behind_an_overtaken_request_learns_the_call_of_the_ended_run(
    service: Service,
) -> None:
    web = service.web
    async with service.transaction() as connection:
        await web.start(echo("overtaken"), id="r", connection=connection)
        await web.start(echo("direct"), id="r")
        await web.terminate("r")
    async with service.transaction() as connection:
        with pytest.raises(ValueError, match="belongs to echo with other arguments"):
            await web.start(echo("third"), id="r", connection=connection)


async def test_the_command_lists_retries_and_discards(
    service: Service, capsys: pytest.CaptureFixture[str]
) -> None:
    async def requests(*options: str) -> int:
        return await asyncio.to_thread(main, ["runs", "requests", service.url, *options])

    await prune_a_receiver(service)
    await service.web.runs()
    [error] = await service.errors()
    assert await requests() == 0
    assert re.fullmatch(
        rf" +1  \S+ \S+  r +signal 'go'\n +{re.escape(str(error))}\n", capsys.readouterr().out
    )
    await service.web.start(echo(), id="r")
    assert await requests("--retry", "2") == 1
    assert await requests("--retry", "1") == 0
    assert await requests("--discard", "1") == 1  # it waits, and is no longer set aside
    assert await service.result() == ["", SECRET]

    await service.web.prune(older_than=0)
    await overtake_a_start(service)
    await service.web.runs()
    capsys.readouterr()
    assert await requests("--json") == 0
    [start] = json.loads(capsys.readouterr().out)
    assert (start["run"], start["kind"]) == ("r", "start")
    number = str(start["number"])
    await service.sql("INSERT INTO effactor_requests (run, kind) VALUES ('r', 'start')")
    assert await requests("--retry", number) == 1
    assert await requests("--discard", number) == 0
    assert await service.errors() == [None]


# ---------------------------------------------------------------- migrations


async def test_a_migration_waits_to_alter_a_table_but_not_to_add_one(service: Service) -> None:
    async with service.transaction() as connection:
        await service.web.start(echo(), id="r", connection=connection)
        await service.sql("CREATE TABLE effactor_later (run text)")
        with pytest.raises(asyncpg.LockNotAvailableError):
            async with service.transaction() as migration:
                await migration.execute(
                    "SET lock_timeout = 1; ALTER TABLE effactor_runs ADD x text"
                )
