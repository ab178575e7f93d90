"""The dashboard finds an actor, shows its timers and messages, and retries or discards those."""

import re
import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import hanging
import httpx
import pytest
from durable.database_work import WorkMeter
from lease_rows import query
from ui_clients import FAMILY, HOSTILE, PERSIAN, hidden_fields, links, mounted, text_of, viewing
from ui_troubles import Keep, Spread, Valve, confirm, read, set_aside, spread, submit
from waiting import until

from effactor import ActorSystem, virtual
from effactor.actors import VirtualId
from effactor.durable import Durable
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.runtime.outbox import track_delivery
from effactor_interpreters.storage import actor_queries
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

pytestmark = pytest.mark.process

VALVE = virtual(Valve, "main")


@pytest.fixture
async def service(where: str) -> AsyncIterator[ActorSystem]:
    """Its actor `device/pump` has a timer, and a message that was set aside."""
    async with ActorSystem(store=where) as system:
        await set_aside(system, where, 5)
        yield system


@pytest.fixture
async def web(service: ActorSystem, where: str) -> AsyncIterator[httpx.AsyncClient]:
    async with mounted(Durable(service, where, [])) as client:
        yield client


async def test_an_actor_shows_its_timer_and_its_message_that_was_set_aside(
    web: httpx.AsyncClient,
) -> None:
    [path] = links(await web.get("actors?name=device"), "actor?")
    text = await read(web, path)
    due = re.search(r"scheduled weekly · due (.{19}) UTC, in \S+ d.*? Water\(liters=1\)", text)
    assert due is not None
    days = (datetime.fromisoformat(f"{due[1]}Z") - datetime.now(UTC)) / timedelta(days=1)
    assert round(days) == 7
    sent = text.partition("messages from it")[2]
    assert "set aside device/pump → valve/main" in sent
    assert "Open(liters=5, pin=<hidden>)" in sent
    assert "OutOfOrderError" in sent
    assert "4242" not in sent


async def test_a_receiver_shows_the_messages_to_it(web: httpx.AsyncClient) -> None:
    [path] = links(await web.get("set-aside"), "actor?name=valve")
    assert "messages to it set aside device/pump" in await read(web, path)


async def test_the_front_page_leads_to_a_retry_that_delivers_the_message(
    service: ActorSystem, web: httpx.AsyncClient, caplog: pytest.LogCaptureFixture
) -> None:
    front_page = await web.get("./")
    assert "1 message of an actor was set aside" in text_of(front_page)
    [path] = links(await web.get(links(front_page, "set-aside")[0]), "retry?")
    await service.ask(VALVE, Keep("fixed"))
    form = hidden_fields(await web.get(path))
    assert "the request is stored for 1 message" in text_of(await submit(web, path, form))
    assert "This was a repetition" in text_of(await submit(web, path, form))

    async def is_delivered() -> bool:
        return "5 liters" in await read(web, "actor?name=valve&id=main")

    await until(is_delivered)
    assert "set aside" not in await read(web, "./")
    assert "There is nothing to retry" in await read(web, path)
    [logged] = [record.message for record in caplog.records if record.name == "effactor.ui"]
    assert logged.startswith("'ada' has asked to retry the message")


async def test_discard_all_deletes_only_the_messages_that_were_confirmed(
    service: ActorSystem, web: httpx.AsyncClient, where: str
) -> None:
    await set_aside(service, where, 6)
    form = hidden_fields(await web.get("discard"))
    await set_aside(service, where, 7)
    assert "done for 2 messages" in text_of(await submit(web, "discard", form))
    assert re.findall(r"liters=\d", await read(web, "set-aside")) == ["liters=7"]
    assert "weekly" in await read(web, "actor?name=device&id=pump")


async def test_a_message_that_somebody_has_retried_meanwhile_is_not_discarded(where: str) -> None:
    async with ActorSystem(store=where) as system:
        await set_aside(system, where, 5)
    async with viewing(where) as web:
        form = hidden_fields(await web.get("discard"))
        await confirm(web, "retry")
        for _ in "first", "reloaded":
            answer = text_of(await submit(web, "discard", form))
            assert "Discard: nothing was done" in answer
            assert "Not done for 1 message" in answer
            assert "stored" not in answer
        assert "waiting device/pump" in await read(web, "actor?name=device&id=pump")


async def test_messages_that_wait_after_a_retry_are_counted(
    where: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with ActorSystem(store=where) as system:
        await set_aside(system, where, 5, 6, 7)
    async with viewing(where) as web:
        assert "for delivery" not in await read(web, "./")  # the timer is not due
        assert "3 messages of actors wait for delivery" in text_of(await confirm(web, "retry"))
        for path in "./", "actors", "set-aside":
            assert "3 messages of actors wait for delivery" in await read(web, path)
        monkeypatch.setattr(actor_queries, "_SEARCHED_ENTRIES", 2)
        assert "More than 2 messages of actors wait" in await read(web, "./")


@pytest.mark.parametrize("verb", ["retry", "discard"])
@pytest.mark.parametrize("receivers", [["a", "b"], ["a", "a"]], ids=["two", "one"])
async def test_a_button_acts_on_its_own_row_among_those_of_one_id(
    where: str, verb: str, receivers: list[str]
) -> None:
    async with ActorSystem(store=where) as system:
        await spread(system, where, Spread(receivers, id="same"))
    async with viewing(where) as web:
        first, second = links(await web.get("set-aside"), f"{verb}?")
        assert "for 1 message" in text_of(await confirm(web, first))
        assert links(await web.get("set-aside"), f"{verb}?") == [second]
        # The other row does not depend on what has become of the first.
        assert "done for 1 message" in text_of(await confirm(web, second.replace(verb, "discard")))


@pytest.mark.parametrize("is_declared", [True, False])
async def test_a_link_leads_to_all_of_a_long_error(
    where: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, is_declared: bool
) -> None:
    monkeypatch.setattr(track_delivery, "MAX_ATTEMPTS", 1)
    error = f"{PERSIAN} {'x' * 9_000} the end"
    async with ActorSystem(store=where) as system:
        await spread(system, where, Spread(["a"], error=error, is_declared=is_declared))
    [logged] = [each.message for each in caplog.records if "sets it aside" in each.message]
    assert "the end" not in logged
    async with viewing(where) as web:
        page = await web.get("set-aside")
        assert "the end" not in page.text
        assert f"Error: {error}" in await read(web, links(page, "message?")[0])
        await confirm(web, "discard")
        assert (await web.get(links(page, "message?")[0])).status_code == 404


@pytest.mark.parametrize("has_row", [True, False])
async def test_an_actor_whose_first_message_was_set_aside_is_found(
    service: ActorSystem, web: httpx.AsyncClient, has_row: bool
) -> None:
    await service.ask(virtual(Valve, "main 2"), Keep(1))
    if not has_row:
        await query(service, "DELETE FROM effactor_actors WHERE name = 'valve/main'")
    for text in "main", "ma", "valve/main", "/virtual/valve/main":
        assert "valve/main No state yet" in await read(web, f"actors?id={text}")
    assert "valve/main" not in await read(web, "actors?id=main&name=device")


@pytest.mark.parametrize(
    "actor", ["a/b", "100%", PERSIAN, FAMILY, "x" * 3_000], ids=["/", "%", "fa", "emoji", "long"]
)
async def test_an_actor_is_found_by_the_name_that_a_page_shows(where: str, actor: str) -> None:
    async with ActorSystem(store=where) as system:
        await spread(system, where, Spread([actor]), sender=actor)
    async with viewing(where) as web:
        assert f"fan/{actor} " in await read(web, "actors")
        for name in f"fan/{actor}", VirtualId("fan", actor).path:
            assert f"<h1>fan/{actor}</h1>" in (await web.get("actors", params={"id": name})).text
        found = await web.get("actors", params={"id": f"valve/{actor}"})
        assert "messages to it set aside" in text_of(found)
        page = await web.get("set-aside")
        for path in links(page, "actor?"):
            assert "OutOfOrderError" in await read(web, path)
        assert len(actor) > 100 or f"fan/{actor} → valve/{actor}" in text_of(page)


async def test_a_spawned_actor_is_found_by_its_path(
    service: ActorSystem, web: httpx.AsyncClient
) -> None:
    await (await service.spawn(Valve, "garden")).ask(Keep(1))
    assert "<h1>valve/garden</h1>" in (await web.get("actors?id=/garden")).text


@pytest.mark.parametrize("address", ["name=valve&id=nobody", "name=nothing&id=main", ""])
async def test_the_address_of_an_unknown_actor_says_so(
    web: httpx.AsyncClient, address: str
) -> None:
    page = await web.get(f"actor?{address}")
    assert page.status_code == 404
    assert "is unknown" in text_of(page)


async def test_an_empty_form_retries_nothing(web: httpx.AsyncClient) -> None:
    assert "nothing was done" in text_of(await submit(web, "retry", {}))


@pytest.mark.parametrize("verb", ["retry", "discard"])
async def test_a_change_of_messages_needs_its_own_permission_and_the_own_origin(
    service: ActorSystem, web: httpx.AsyncClient, where: str, verb: str
) -> None:
    def all_but_this(_request: object, action: str) -> str | None:
        return None if action == verb else "bob"

    form = hidden_fields(await web.get(verb))
    assert (await web.post(verb, data=form)).status_code == 403
    async with mounted(Durable(service, where, []), allow=all_but_this) as limited:
        assert links(await limited.get("set-aside"), verb) == []
        assert (await submit(limited, verb, form)).status_code == 403


async def test_the_runs_are_shown_while_the_store_of_the_actors_fails(tmp_path: Path) -> None:
    store = tmp_path / "actors.db"
    async with ActorSystem(store=store) as system:
        await system.ask(VALVE, Keep(1))
    with closing(sqlite3.connect(store)) as connection:
        connection.execute("DROP TABLE outbox")
    runs = tmp_path / "runs.db"
    async with ActorSystem() as system, mounted(Durable(system, runs, [], store=store)) as web:
        assert "The messages of actors cannot be counted" in await read(web, "./")


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("pump", "device/pump"),
        ("main", "valve/main"),
        ("device/pump", "device/pump"),
        (" valve/main ", "valve/main"),
        ("/virtual/valve/main", "valve/main"),
    ],
)
async def test_an_actor_of_any_kind_is_found(
    service: ActorSystem, web: httpx.AsyncClient, text: str, title: str
) -> None:
    await service.ask(VALVE, Keep("open"))
    assert f"<h1>{title}</h1>" in (await web.get("actors", params={"id": text})).text


async def test_the_pages_of_a_search_have_each_actor_of_each_kind_once(
    service: ActorSystem, web: httpx.AsyncClient
) -> None:
    ids = ["pump", *(f"pump {n:02}/%" for n in range(30))]
    for each in ids:
        await service.ask(virtual(Valve, each), Keep(HOSTILE))
    first = await web.get("actors?id=pump")
    second = await web.get(links(first, "actors?")[0])
    names = re.findall(r'<a class="id"[^>]*>([^<]*)', first.text + second.text)
    assert names == ["device/pump", *(f"valve/{each}" for each in ids)]
    last = await web.get(links(second, "actor?")[-1])
    assert repr(HOSTILE) in text_of(last)
    assert "<script" not in last.text


async def test_links_lead_to_all_of_a_long_state(
    service: ActorSystem, web: httpx.AsyncClient
) -> None:
    state = f"{'x' * 9_000} the end"
    await service.ask(VALVE, Keep({"log": state}))
    page = await web.get(links(await web.get("actors?name=valve"), "actor?")[0])
    assert state not in page.text
    [path] = [link for link in links(page, "actor?") if "open=" in link]
    assert state in await read(web, path)


_NUMBERS = """
    WITH RECURSIVE numbers (i) AS (
        SELECT CAST($1 AS integer) UNION ALL SELECT i + 1 FROM numbers WHERE i < $2
    )
"""
# Each further actor has a state, a timer and a message that waits.
_FURTHER_ROWS = (
    """effactor_actors (name, version, state, kind, id)
    SELECT 'device/d' || i, 1, '1', 'device', 'd' || i""",
    """effactor_outbox (sender, receiver, version, n, id, at, needs, body)
    SELECT 'device/d' || i, 'timer t', 1, 0, 'timer-' || i, 4e9, 'none', ''""",
    """effactor_outbox (sender, receiver, version, n, id, at, needs, body)
    SELECT 'device/d' || i, '/down', 1, 1, 'message ' || i, i, 'none', ''""",
    """effactor_channels (sender, receiver, needs, holder, expires, length)
    SELECT 'device/d' || i, 'timer t', 'none', '', 4e9, 1""",
)
_VIEWS = (
    *("./", "actors", "actors?id=d5", "actors?id=device/pump", "actors?id=nobody"),
    *("actors?after_name=device&after=d9", "actor?name=device&id=pump", "set-aside", "discard"),
    *("actors?id=main", "actors?id=/nobody", "message?message=message+7"),
)
_SEARCH_FOR_RECEIVER = "WHERE receiver {IN"


@pytest.mark.parametrize("actors", [20_000, pytest.param(1_000_000, marks=pytest.mark.campaign)])
@pytest.mark.timeout(1200)
async def test_no_page_does_more_work_beside_more_actors(
    where: str, monkeypatch: pytest.MonkeyPatch, actors: int
) -> None:
    monkeypatch.setattr(hanging, "CPU_TIMEOUT", 600.0)  # SQLite inserts the rows in this process
    async with ActorSystem(store=where) as system:
        await set_aside(system, where, 5, 6)
    async with ActorSystem() as system:
        durable = Durable(system, where, [])
        database = sql_engine_of("", durable).database
        meter = WorkMeter(database)

        async def add_actors(first: int, last: int) -> None:
            if isinstance(database, SqliteDatabase):  # the meter would slow the inserts down
                await database.transact(lambda db: db.set_progress_handler(None, 1))
            for lowest in range(first, last, 5_000):
                highest = min(lowest + 5_000, last) - 1
                for rows in _FURTHER_ROWS:
                    sql = f"{_NUMBERS} INSERT INTO {rows} FROM numbers"
                    await database.write(partial(execute, sql, lowest, highest))
            if "://" in where:
                for table in "actors", "outbox", "channels":
                    await database.write(partial(execute, f"ANALYZE effactor_{table}"))

        write = database.write

        async def measured(make: Callable[[], Transaction[Any]]) -> Any:
            # Only `write` has a transaction, outside of which Postgres may reset its counters.
            return await write(lambda: meter.measure(make()))

        async def work_of_pages(verb: str) -> dict[str, int]:
            await meter.start()
            work: dict[str, int] = {}
            with monkeypatch.context() as patch:
                patch.setattr(database, "read", measured)
                patch.setattr(database, "write", measured)
                async with mounted(durable) as web:
                    for path in (*_VIEWS, "a change"):
                        meter.statements.clear()
                        if path in _VIEWS:
                            await read(web, path)
                        else:
                            await confirm(web, links(await web.get("set-aside"), f"{verb}?")[0])
                        counted = [s for s in meter.statements if _SEARCH_FOR_RECEIVER not in s.sql]
                        work[path] = sum(statement.work for statement in counted)
            return work

        await database.start()
        await add_actors(0, 1_000)
        few = await work_of_pages("discard")
        await add_actors(1_000, actors)
        many = await work_of_pages("retry")
    assert min(few.values()) > 0
    # An index of more rows has more levels.
    assert {path: (few[path], work) for path, work in many.items() if work > 2 * few[path]} == {}
