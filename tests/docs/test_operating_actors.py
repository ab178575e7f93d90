"""What the pages tell those who operate a service: schemas, URLs, pruning, long transactions."""

import asyncio
import json
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Final
from uuid import uuid4

import asyncpg
import pytest
from fragments import blocks, define
from lease_rows import query
from lives import Book, Note, Read, as_main, engine_of, outsider, process
from postgres_node import PASSWORD, PostgresNode
from waiting import until

from effactor import Actor, ActorSystem, SendOptions, free_sleep, virtual
from effactor.cli._main import main
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor_interpreters.durable.sql import run_ownership
from effactor_interpreters.storage.transactions import Transaction, execute

pytestmark = pytest.mark.process

BOOK: Final = virtual(Book, "b")


class BookOfAnotherService(Actor[None], persistent="book"):
    def __init__(self) -> None:
        self.notes: list[str] = []

    def on_receive(self, _: None) -> list[str]:
        return self.notes

    def save_state(self) -> list[str]:
        return self.notes

    def load_state(self, state: list[str]) -> None:
        self.notes = state


async def note(store: str, message_id: str | None = None) -> int:
    """Add a note in a new system, and return how many notes the book has."""
    async with ActorSystem("shop", store=store):
        return await BOOK.ask(Note("tea"), options=SendOptions(id=message_id))


async def notes_of_another_service(store: str) -> list[str]:
    async with ActorSystem("newsletter", store=store):
        return list(await virtual(BookOfAnotherService, "b").ask(None))


async def test_a_second_service_needs_a_schema_of_its_own(postgres_url: str) -> None:
    await note(postgres_url)
    with pytest.raises(ValueError, match="give each service its own file, or its own schema"):
        await notes_of_another_service(postgres_url)

    await note(f"{postgres_url}?schema=shop")
    assert await notes_of_another_service(f"{postgres_url}?schema=newsletter") == []


async def test_another_schema_begins_with_empty_actors_and_the_old_one_keeps_its_states(
    postgres_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    assert await note(f"{postgres_url}?schema=shop") == 1
    assert await note(postgres_url) == 1
    assert await note(f"{postgres_url}?schema=shop") == 2
    assert not caplog.text


async def test_a_relative_path_begins_with_empty_actors_in_another_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for folder in (tmp_path / "first", tmp_path / "second"):
        folder.mkdir()
        monkeypatch.chdir(folder)
        assert await note("wallets.db") == 1


async def test_a_role_that_owns_only_its_schema_cannot_start_on_another(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    role = f"shop_{uuid4().hex}"
    postgres_server.sql(f"CREATE ROLE {role} LOGIN PASSWORD '{PASSWORD}'")
    [statement] = blocks("actors/persistent.md", "sql")
    postgres_server.sql(statement.replace("shop;", f"{role};"), postgres_url)
    url = postgres_server.url_of(postgres_url.rpartition("/")[2], role)

    assert await note(f"{url}?schema=wallets") == 1
    for wrong in (url, f"{url}?schema=walets"):
        with pytest.raises(StoreFailed, match="may not create the schema"):
            await note(wrong)


@pytest.fixture(params=["sqlite", "postgres"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "postgres":
        return str(request.getfixturevalue("postgres_server").new_schema())
    return str(tmp_path / "wallets.db")


def prune_by_command(store: str, days: int) -> None:
    assert main(["runs", "prune", store, "--older-than", f"{days}d"]) == 0


def prune_in_python(store: str, days: int) -> None:
    page = blocks("storage/retention.md", "python")
    [code] = [block for block in page if "async def prune(" in block]
    names = define(code, ActorSystem=ActorSystem, Durable=Durable, timedelta=timedelta)

    async def prune() -> None:
        async with ActorSystem(store=store) as system:
            await names["prune"](system, store, timedelta(days=days))
            assert await BOOK.ask(Read()) == ["tea"]  # the system's store is still open

    asyncio.run(prune())


@pytest.mark.parametrize("prune", [prune_by_command, prune_in_python])
def test_pruning_a_service_with_only_actors_deletes_old_replies_and_no_state(
    store: str, prune: Callable[[str, int], None]
) -> None:
    async def age_the_replies() -> None:
        async with ActorSystem(store=store) as system:
            await query(system, "UPDATE effactor_replies SET at = at - 20 * 86400")

    assert asyncio.run(note(store, "payment-7")) == 1
    asyncio.run(age_the_replies())
    prune(store, 30)
    assert asyncio.run(note(store, "payment-7")) == 1
    prune(store, 10)
    assert asyncio.run(note(store, "payment-7")) == 2


def pages_that_a_poll_reads() -> Transaction[int]:
    poll = next(run_ownership.poll("worker"))
    # A real table is so large that Postgres takes these plans by itself.
    yield from execute("SET LOCAL enable_seqscan = off")
    yield from execute("SET LOCAL enable_bitmapscan = off")
    explain = f"EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) {poll.sql}"
    yield from execute(explain, *poll.values)  # it marks the rows that later polls may skip
    [[text]] = yield from execute(explain, *poll.values)
    plan = json.loads(text)[0]["Plan"]
    return int(plan["Shared Hit Blocks"] + plan["Shared Read Blocks"])


async def test_a_long_transaction_makes_the_polls_read_more_until_it_ends(
    postgres_url: str,
) -> None:
    [find_transactions] = blocks("storage/postgres.md", "sql")
    workflow = as_main(free_sleep(0))
    async with outsider(workflow, path=postgres_url) as client:
        pages = partial(engine_of(client).database.write, pages_that_a_poll_reads)
        await client.runs()
        report = await asyncpg.connect(postgres_url)
        operator = await asyncpg.connect(postgres_url)
        try:
            await report.execute("CREATE TABLE orders (id int)")
            await report.execute("BEGIN; INSERT INTO orders VALUES (1)")
            runs = [f"run-{number}" for number in range(700)]
            for run in runs:
                await client.start(workflow(), id=run)
            async with process(workflow, path=postgres_url) as durable:
                for run in runs:
                    await durable.result(run)
            during = await pages()

            [oldest, *_] = await operator.fetch(find_transactions)
            assert oldest["pid"] == report.get_server_pid()
            await operator.execute("SELECT pg_terminate_backend($1)", oldest["pid"])

            async def reads_little() -> bool:
                return await pages() * 2 < during

            await until(reads_little)
        finally:
            report.terminate()
            await operator.close()
