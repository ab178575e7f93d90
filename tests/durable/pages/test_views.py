"""What the views of `effactor ui` show of `sample_runs`, on both databases."""

import asyncio
import re
import shutil
import sqlite3
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import httpx
import pytest
import sample_runs
from postgres_node import PostgresNode
from ui_clients import (
    OWN_ORIGIN,
    approval,
    hidden_fields,
    links,
    mounted,
    text_of,
    until_it_waits,
    viewing,
)

from effactor import ActorSystem, Do, free_call, program
from effactor.durable import Durable
from effactor.programs import free_progress, step_progress
from effactor_interpreters.durable.pages import schedules
from effactor_interpreters.storage.postgres import driver

pytestmark = pytest.mark.process

VIEWS = ("./", "run?id=t-101", "terminate?id=t-105", "actors", "limits", "replicas")


@pytest.fixture
async def web(sample: str) -> AsyncIterator[httpx.AsyncClient]:
    async with viewing(sample) as client:
        yield client


async def read(web: httpx.AsyncClient, path: str) -> str:
    page = await web.get(path)
    assert page.status_code == 200, text_of(page)
    return text_of(page)


async def listed(web: httpx.AsyncClient, path: str) -> list[str]:
    """Follow the pages of a list, and return the state and id of each run."""
    runs: list[str] = []
    for _ in range(10):
        page = await web.get(path)
        rows = page.text.partition('class="list runs"')[2]
        runs += map(" ".join, re.findall(r'"pill (\w+)">\w+</span><a [^>]*>([^<]*)', rows))
        following = [link for link in links(page, "./?") if "after=" in link]
        if not following:
            return runs
        [path] = following
    raise AssertionError("the pages do not end")


async def test_causes_are_stuck_runs_first_and_declared_failures_last(
    web: httpx.AsyncClient,
) -> None:
    causes = (await read(web, "./")).partition("By cause")[2].partition("All runs")[0]
    causes = re.sub(r"\d{4}-\d\d-\d\d/\w+", "DAY/NAME", causes)
    assert re.findall(r"(\d+ (?:stuck|failed|retrying) .*?) newest", causes) == [
        (
            "5 stuck collect its step `Gateway.charge` has raised HTTPStatusError: Client error "
            "'400 Bad Request' for url 'https://gateway.example/charges/invoice/DAY/NAME/1' "
            "(and 4 other messages)"
        ),
        "3 stuck collect The code has changed at Gateway.charge",
        "1 retrying buy Payments.charge has failed with NoAnswer",
        (
            "2 failed buy Payments.charge has failed with Declined: the card was declined · a "
            "declared failure"
        ),
        (
            "1 failed buy Seat.sell has failed with Taken: another order has the seat · a "
            "declared failure"
        ),
    ]


async def test_the_pages_have_each_run_once_and_stuck_ones_first(web: httpx.AsyncClient) -> None:
    counts = re.findall(r"<b>(\d+)</b> (\w+)", (await web.get("./")).text)
    runs = await listed(web, "./")
    assert len(set(runs)) > 25
    assert len(set(runs)) == len(runs)
    assert [run.split()[0] for run in runs] == [
        state for count, state in counts for _ in range(int(count))
    ]


async def test_the_list_is_filtered_by_state_program_and_id(web: httpx.AsyncClient) -> None:
    failed_orders = ["failed t-104", "failed t-103", "failed t-101"]
    assert await listed(web, "./?state=failed&program=buy") == failed_orders
    assert await listed(web, "./?state=failed&id=t-") == sorted(failed_orders)
    assert await listed(web, "./?program=export&id=t-") == []
    invoices = [run.split()[1] for run in await listed(web, "./?id=invoice/")]
    assert invoices == sorted(set(invoices))
    assert len(invoices) == 5 * len(sample_runs.CUSTOMERS)


async def test_a_stuck_run_has_the_stored_step_above_that_of_the_code(
    web: httpx.AsyncClient,
) -> None:
    [run] = [each for each in await listed(web, "./?state=stuck") if each.endswith("gus")][-1:]
    page = await web.get("run", params={"id": run.split()[1]})
    assert re.findall("<mark>(.*?)</mark>", page.text) == ["attempt=1,", "attempt=0,"]
    text = text_of(page)
    assert "the code differs here" in text
    assert "signal 'card changed' was stored" in text
    assert " by day/" in text
    assert "timeout no signal 'outcome 1' came 1 h" in text


async def test_of_many_attempts_the_first_and_the_last_are_in_sight(web: httpx.AsyncClient) -> None:
    text = await read(web, "run?id=t-105")
    assert "payments.charge has failed 5 times" in text
    assert "2 more repetitions" in text
    assert "Arguments order 't-105' card 'unanswered' cents 4500" in text


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("run?id=export/09", "Waits for signal 'approved'"),
        ("run?id=export/09", "Unread signals aproved"),
        ("run?id=export/09", "Progress {'pages': 3, 'approved': False}"),
        ("run?id=export/09", "Checkpoints write 'page-0.csv' write 'page-1.csv'"),
        ("run?id=export/09", "Permits holds one of exports"),
        ("run?id=export/11", "Permits waits for one of exports"),
        ("run?id=t-101", "A declared failure in sell, event 3"),
        ("run?id=t-101", "Traceback Traceback (most recent call last):"),
        ("run?id=nightly", "Children 5 running"),
        ("resume?id=t-101", "Resume is not possible: the run 't-101' has ended as failed"),
        ("actors?name=seat&id=A1", "seat/A1 Stored state Claim(order='t-102', until=None)"),
        ("limits", "exports 2 of 2 held export/09 running export/10 running 1 waiting; export/11"),
        ("limits", "nightly running 0 3 * * * Europe/Berlin next 20"),
    ],
)
async def test_a_view_says(web: httpx.AsyncClient, path: str, expected: str) -> None:
    assert expected in await read(web, path)


@pytest.mark.parametrize("few_jobs", [2, 2_000])
async def test_a_schedule_has_its_last_run(
    web: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch, few_jobs: int
) -> None:
    monkeypatch.setattr(schedules, "_FEW_JOBS", few_jobs)
    last_day = max(await listed(web, "./?id=day/")).split()[1]
    assert (await read(web, "limits")).endswith(f"{last_day} running")


async def test_actors_are_read_from_their_own_store(sample: str, tmp_path: Path) -> None:
    async with ActorSystem() as system:
        durable = Durable(system, tmp_path / "runs.db", [], store=sample)
        async with mounted(durable) as web:
            assert "seat/C2 Claim(order='t-106'" in await read(web, "actors")
            assert "No run matches" in await read(web, "./")


async def test_each_view_warns_if_no_replica_lives(web: httpx.AsyncClient) -> None:
    for path in VIEWS:
        assert "No worker is running" in await read(web, path)


async def test_a_living_replica_is_listed(durable: Durable, where: str) -> None:
    async with viewing(where) as web:
        text = await read(web, "replicas")
    assert "1 replica ·" in text
    assert " alive " in text
    assert "No process performs" not in text


def copy_of_sample(folder: Path, change: str) -> str:
    file = str(folder / "changed.db")
    sample_runs.fill(file)
    with closing(sqlite3.connect(file)) as connection, connection:
        connection.execute(change)
    return file


@pytest.fixture
def killed(tmp_path: Path) -> str:
    file = copy_of_sample(tmp_path, "INSERT INTO replicas (name, expires) VALUES ('killed', 9e999)")
    shutil.copy(file, f"{file}-owner")
    return file


async def test_the_killed_owner_of_a_file_is_dead_although_its_row_stays(killed: str) -> None:
    async with viewing(killed) as web:
        text = await read(web, "replicas")
    assert "dead killed" in text
    assert "No worker is running" in text


@pytest.fixture
def with_stuck_holder(tmp_path: Path) -> str:
    return copy_of_sample(tmp_path, "UPDATE runs SET state = 'stuck' WHERE id = 'export/10'")


async def test_stuck_holders_of_permits_are_marked(with_stuck_holder: str) -> None:
    async with viewing(with_stuck_holder) as web:
        assert "Stuck runs hold 1 of 2 permits. export/10 stuck" in await read(web, "limits")


@pytest.fixture
def damaged(tmp_path: Path) -> str:
    return copy_of_sample(tmp_path, "UPDATE events SET body = '{', reaction = '['")


async def test_a_damaged_journal_is_shown(damaged: str) -> None:
    async with viewing(damaged) as web:
        for path in (*VIEWS, "run?id=t-105", "run?id=export/09"):
            await read(web, path)


async def test_a_long_run_has_pages_whose_first_row_has_its_beginning(durable: Durable) -> None:
    await durable.start(approval("x", 210), id="long")
    await until_it_waits(durable, "long")
    async with mounted(durable) as web:
        last = await web.get("run?id=long")
        first = await web.get(links(last, "run?id=long&last=")[0])
    assert "11 earlier events" in text_of(last)
    assert "11 call echo 'x' 'x'" in text_of(last)
    assert "200 later events" in text_of(first)
    numbers = [int(n) for page in (first, last) for n in re.findall(r'id="e(\d+)"', page.text)]
    assert numbers == list(range(1, 211))


async def test_a_long_value_is_read_when_its_row_is_asked_for(durable: Durable) -> None:
    await durable.start(approval(["a" * 3000, "the end"]), id="large")
    await until_it_waits(durable, "large")
    async with mounted(durable) as web:
        page = await web.get("run?id=large")
        opened = await web.get(links(page, "run?id=large&last=")[0])
    assert "1 'the end'" not in text_of(page).partition("Timeline")[2]
    assert "1 'the end'" in text_of(opened).partition("Timeline")[2]


async def test_an_unknown_id_gets_one_clear_message(web: httpx.AsyncClient) -> None:
    for path in ("run", "signal", "resume", "fail", "cancel", "terminate"):
        page = await web.get(f"{path}?id=order-0")
        assert page.status_code == 404
        assert "has no run with the id 'order-0'; it was never started, or was" in text_of(page)


async def test_an_address_that_cannot_be_read_is_refused(web: httpx.AsyncClient) -> None:
    for path in ("./?after=1", "./?after=odd+1+a", "./?state=odd", "run?id=%00", "run?last=x"):
        assert (await web.get(path)).status_code == 400


@pytest.fixture
def read_only_url(postgres_server: PostgresNode) -> str:
    url = postgres_server.new_database()
    sample_runs.fill(url)
    role = "CREATE ROLE viewer LOGIN PASSWORD 'eyes'"
    postgres_server.sql(f"{role}; GRANT pg_read_all_data TO viewer", url)
    return postgres_server.url_of(url.rpartition("/")[2], "viewer", "eyes")


async def test_a_role_that_may_only_select_can_view_but_not_act(read_only_url: str) -> None:
    async with viewing(read_only_url) as web:
        for path in VIEWS:
            assert "eyes" not in await read(web, path)
        form = hidden_fields(await web.get("cancel?id=t-105"))
        answer = await web.post("cancel?id=t-105", data=form, headers=OWN_ORIGIN)
    assert answer.status_code == 503
    assert "permission denied" in text_of(answer)


async def test_a_database_that_is_away_gets_one_clear_message(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.05)
    system = ActorSystem()
    async with mounted(Durable(system, "postgresql://ada:secret@127.0.0.1:1/shop", [])) as web:
        page = await web.get("./")
    await system.shutdown()
    assert page.status_code == 503
    assert "postgresql://127.0.0.1:1/shop" in text_of(page)
    assert "check the server" in text_of(page)
    assert "secret" not in page.text


async def test_the_page_of_a_run_shows_the_latest_progress_of_its_step(tmp_path: Path) -> None:
    pages = asyncio.Queue[int]()

    async def scan() -> None:
        while page := await pages.get():
            step_progress({"page": page})

    @program
    def archive() -> Do[None]:
        yield from free_progress("begun")
        yield from free_call(scan)

    where = str(tmp_path / "runs.db")
    async with ActorSystem() as system, Durable(system, where, [archive]) as durable:
        await durable.start(archive(), id="r")
        entries = durable.read_progress("r")
        await anext(entries)
        async with viewing(where) as web:
            for page in (1, 2):
                pages.put_nowait(page)
                await anext(entries)
                assert f"Progress {{'page': {page}}}" in await read(web, "run?id=r")
        pages.put_nowait(0)
        assert [entry async for entry in entries] == []
