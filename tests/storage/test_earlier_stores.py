"""The second migration completes the earliest stores, and still older ones are left alone."""

import asyncio
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest
from click.testing import CliRunner
from lives import outsider, process
from postgres_node import PostgresNode
from releases.layouts import postgres_layout
from releases.released_runs import JOURNALS, load
from releases.versions import OLDEST

from effactor import ActorSystem, Do, free_sleep, program
from effactor.cli._migrations import migrations
from effactor.durable import DurableClient
from effactor.errors import StoreFailed

REFUSAL: Final = "an early form of format 6, from before version 0.1"
# Commit d7365f3b3 had the same number of statements as d51329ad0, but not these columns.
LATER_COLUMNS: Final = ("holder", "expires", "wanted", "backend")


@program
def nap() -> Do[None]:
    yield from free_sleep(0)


async def enter(store: str) -> None:
    async with ActorSystem(store=store):
        pass


def printed_sql() -> str:
    return CliRunner().invoke(migrations, catch_exceptions=False).stdout


def load_on_postgres(server: PostgresNode, url: str, samples: str) -> None:
    sql = (JOURNALS / samples / "postgres.sql").read_text(encoding="utf-8")
    assert server.run_script(sql, url) == ""


# ---------------------------------------------------------------- a store that is too old


def check_that_all_refuse(store: str) -> None:
    async def work() -> None:
        async with process(nap, path=store):
            pass

    async def check() -> None:
        async with outsider(nap, path=store) as durable:
            await durable.check()

    for use in lambda: enter(store), work, check:
        with pytest.raises(StoreFailed, match=f"{REFUSAL}.*use a new one"):
            asyncio.run(use())
    with pytest.raises(StoreFailed, match=REFUSAL):
        DurableClient(store, [nap]).start(nap(), id="new")
    for words in ["runs", "list"], ["outbox", "retry"]:
        command = [sys.executable, "-m", "effactor", *words, store]
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
        assert ended.returncode != 0
        assert REFUSAL in " ".join(ended.stderr.split())


@pytest.mark.process
def test_a_file_that_is_too_old_is_refused_and_left_unchanged(tmp_path: Path) -> None:
    file = tmp_path / "shop.db"
    load((JOURNALS / OLDEST / "sqlite.sql").read_text(encoding="utf-8"), file)
    with closing(sqlite3.connect(file)) as connection:
        for column in LATER_COLUMNS:
            connection.execute(f"ALTER TABLE actors DROP COLUMN {column}")
    before = file.read_bytes()
    check_that_all_refuse(str(file))
    assert file.read_bytes() == before
    assert [each.name for each in tmp_path.iterdir()] == [file.name]


def test_tables_that_are_too_old_are_refused_and_left_unchanged(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    load_on_postgres(postgres_server, postgres_url, OLDEST)
    for column in LATER_COLUMNS:
        postgres_server.sql(f"ALTER TABLE effactor_actors DROP COLUMN {column}", postgres_url)
    before = postgres_server.dump(postgres_url)
    check_that_all_refuse(postgres_url)
    assert REFUSAL in postgres_server.run_script(printed_sql(), postgres_url)
    assert postgres_server.dump(postgres_url) == before


# ---------------------------------------------------------------- the second migration


@pytest.mark.parametrize("by", ["worker", "script"])
@pytest.mark.parametrize("samples", [OLDEST, "0.1.0", "none"])
def test_a_store_is_migrated_under_a_publication_of_all_tables(
    samples: str, by: str, postgres_server: PostgresNode, postgres_url: str
) -> None:
    url = postgres_url
    if samples != "none":
        load_on_postgres(postgres_server, url, samples)
    postgres_server.sql("CREATE PUBLICATION everything FOR ALL TABLES", url)
    if by == "worker":
        asyncio.run(enter(url))
    else:
        assert postgres_server.run_script(printed_sql(), url) == ""
    new_layout = postgres_layout(postgres_server, postgres_server.new_database())
    assert postgres_layout(postgres_server, url) == new_layout
    # Postgres refuses this for a table without a primary key, even if no row matches.
    tables = postgres_server.sql("SELECT tablename FROM pg_publication_tables", url)
    assert "effactor_format" in tables
    postgres_server.sql("".join(f"DELETE FROM {table} WHERE false;" for table in tables), url)  # noqa: S608


@pytest.mark.parametrize(
    "change",
    [
        # A worker of 0cfd336ad has applied the last statements of the first file once more.
        "INSERT INTO effactor_migrations VALUES (1, 48)",
        # An administrator has added a key, so that the publication works.
        "ALTER TABLE effactor_format ADD PRIMARY KEY (identity)",
    ],
)
def test_a_store_that_was_changed_meanwhile_is_migrated(
    change: str, postgres_server: PostgresNode, postgres_url: str
) -> None:
    load_on_postgres(postgres_server, postgres_url, OLDEST)
    postgres_server.sql(change, postgres_url)
    asyncio.run(enter(postgres_url))
    new_layout = postgres_layout(postgres_server, postgres_server.new_database())
    assert postgres_layout(postgres_server, postgres_url) == new_layout
