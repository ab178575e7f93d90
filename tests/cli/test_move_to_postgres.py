"""`effactor move` loses nothing, and does no harm."""

import asyncio
import io
import json
import os
import shlex
import shutil
import sqlite3
import subprocess
import sys
from contextlib import chdir, closing, redirect_stderr
from pathlib import Path
from typing import Any, Final
from unittest import mock
from uuid import uuid4

import psycopg
import pytest
from fragments import blocks
from lives import Book, Note, ticking
from postgres_node import PASSWORD, PostgresNode
from sessions import ENVIRONMENT
from waiting import TIMEOUT

from effactor import ActorSystem, virtual
from effactor.cli._main import main
from effactor.errors import StoreFailed
from effactor_interpreters.storage.postgres.migrations import script_for_any_store
from effactor_interpreters.storage.schema import table_names

pytestmark = pytest.mark.process

PAGE: Final = "storage/move-to-postgres.md"
TABLES: Final = [name.removeprefix("effactor_") for name in table_names()]
CREATE_OWN_TABLE: Final = "CREATE TABLE reservations (item text)"


def run_shop(folder: Path, life: str, store: str, own_database: str) -> dict[str, Any]:
    shop = Path(__file__).with_name("moving_shop.py")
    printed = subprocess.check_output(
        [sys.executable, shop, life, store, own_database],
        cwd=folder,
        env={**os.environ, **ENVIRONMENT, "PYTHONPATH": os.pathsep.join(sys.path)},
        timeout=TIMEOUT,
    )
    return dict(json.loads(printed))


@pytest.fixture(scope="module")
def killed_shop(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files that the service has left, and what it has observed."""
    folder = tmp_path_factory.mktemp("killed")
    on_file(folder / "own.db", CREATE_OWN_TABLE)
    observed = run_shop(folder, "before", "shop.db", "sqlite:///own.db")
    (folder / "observed.json").write_text(json.dumps(observed), encoding="utf-8")
    return folder


@pytest.fixture
def shop(killed_shop: Path, tmp_path: Path) -> Path:
    """A copy of those files."""
    return Path(shutil.copytree(killed_shop, tmp_path / "shop"))


def move(folder: Path, url: str) -> str:
    """Run the command of the page, and return its error, which is empty if it has succeeded."""
    [command] = blocks(PAGE, "sh")
    _effactor, *arguments, _url = shlex.split(command)
    with chdir(folder), redirect_stderr(io.StringIO()) as printed:
        status = main([*arguments, url])
    error = printed.getvalue()
    assert (status, error.count("\n")) in {(0, 0), (2, 1)}, error
    return error


def move_until_its_commit(folder: Path, url: str) -> None:
    with mock.patch.object(Path, "rename", side_effect=PermissionError("denied")):
        assert "run the command again" in move(folder, url)


def on_file(file: Path, sql: str) -> list[Any]:
    with closing(sqlite3.connect(file)) as connection, connection:
        return connection.execute(sql).fetchall()


def on_server(url: str, sql: Any, *values: object) -> list[Any]:
    with psycopg.connect(url) as connection:
        cursor = connection.execute(sql, values or None)
        return cursor.fetchall() if cursor.description else []


def rows_of_file(file: Path) -> dict[str, set[Any]]:
    return {name: set(on_file(file, f"SELECT * FROM {name}")) for name in TABLES}  # noqa: S608


def rows_of_server(url: str) -> dict[str, set[Any]]:
    query = "SELECT * FROM effactor.effactor_{}"
    return {name: set(on_server(url, query.format(name))) for name in TABLES}


def create_tables(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(script_for_any_store("effactor").encode())


def note(store: str | Path, text: str, service: str | None = None) -> int:
    """Add a note to a persistent actor, and return how many notes it has."""

    async def ask() -> int:
        async with ActorSystem(store=store, service=service):
            return await virtual(Book, "b").ask(Note(text))

    return asyncio.run(ask())


def test_each_row_arrives_but_that_of_the_dead_worker(shop: Path, postgres_url: str) -> None:
    before = rows_of_file(shop / "shop.db")
    # Files of commit d51329ad0 have this column, which the tables on the server lack.
    on_file(shop / "shop.db", "ALTER TABLE rounds ADD COLUMN items_at_end bigint DEFAULT 0")
    assert move(shop, postgres_url) == ""
    assert {name for name in TABLES if not before[name]} <= {"marks", "requests", "terminations"}
    assert rows_of_server(postgres_url) == before | {"replicas": set()}


@pytest.mark.parametrize("moves_own_tables", [False, True])
def test_a_killed_service_continues_on_postgres_and_does_all_its_work_once(
    shop: Path, postgres_url: str, *, moves_own_tables: bool
) -> None:
    before = json.loads((shop / "observed.json").read_text(encoding="utf-8"))
    assert before["is_charged"]
    assert move(shop, postgres_url) == ""
    own_database = "sqlite:///own.db"
    if moves_own_tables:
        own_database = postgres_url.replace("postgresql", "postgresql+psycopg", 1)
        on_server(postgres_url, CREATE_OWN_TABLE)
        [record] = on_file(shop / "own.db", "SELECT * FROM effactor_transactions")
        insert = "INSERT INTO effactor.effactor_transactions VALUES (%s, %s, %s, %s, %s, %s)"
        on_server(postgres_url, insert, *record)

    assert run_shop(shop, "after", postgres_url, own_database) == {
        "key": before["key"],
        "results": ["Oslo", "first", "sent", "sent", "sent"],
        "repeated deposit": 100,
        "balances": [90, 10, 5],
    }
    assert on_file(shop / "own.db", "SELECT * FROM reservations") == [("tea",)]
    if moves_own_tables:
        assert on_server(postgres_url, "SELECT * FROM reservations") == []


def test_new_rows_are_numbered_after_the_copied_rows(shop: Path, postgres_url: str) -> None:
    assert move(shop, postgres_url) == ""
    serial_columns = on_server(
        postgres_url,
        "SELECT table_name, column_name FROM information_schema.columns WHERE is_identity = 'YES'",
    )
    assert serial_columns
    for table, column in serial_columns:
        is_after = f"nextval(pg_get_serial_sequence(%s, %s)) > coalesce(max({column}), 0)"
        query = f"SELECT {is_after} FROM effactor.{table}"  # noqa: S608
        assert on_server(postgres_url, query, f"effactor.{table}", column) == [(True,)], table


def test_actors_alone_move_into_a_schema_and_the_old_setting_then_fails(
    tmp_path: Path, postgres_url: str
) -> None:
    file = tmp_path / "shop.db"
    options = "sslmode=prefer&schema=my-shop&pool_size=3&prepared_statements=off&connect_timeout=30"
    url = f"{postgres_url}?{options}".replace("postgresql:", "postgresql+asyncpg:")
    note(file, "first")
    assert move(tmp_path, url) == ""
    assert note(url, "second") == 2
    with pytest.raises(StoreFailed, match=r"not a file of effactor;.*the store has moved"):
        note(file, "with the old setting")
    assert "was moved before" in move(tmp_path, f"{postgres_url}?schema=again")

    (tmp_path / "shop.db.moved").replace(file)
    assert note(file, "after going back") == 2


def test_a_role_that_owns_only_its_schema_can_move_the_file(
    tmp_path: Path, postgres_server: PostgresNode, postgres_url: str
) -> None:
    role = f"shop_{uuid4().hex}"
    postgres_server.sql(f"CREATE ROLE {role} LOGIN PASSWORD '{PASSWORD}'")
    postgres_server.sql(f"CREATE SCHEMA wallets AUTHORIZATION {role}", postgres_url)
    url = postgres_server.url_of(postgres_url.rpartition("/")[2], role) + "?schema=wallets"
    note(tmp_path / "shop.db", "first")
    assert move(tmp_path, url) == ""
    assert note(url, "second") == 2


def test_it_refuses_while_a_process_has_the_file_open(tmp_path: Path, postgres_url: str) -> None:
    async def serve() -> None:
        async with ActorSystem(store=tmp_path / "shop.db"):
            await virtual(Book, "b").ask(Note("first"))
            refusal = await ticking(asyncio.to_thread(move, tmp_path, postgres_url))
            assert "stop all processes" in refusal
            assert await virtual(Book, "b").ask(Note("second")) == 2

    asyncio.run(serve())
    assert move(tmp_path, postgres_url) == ""
    assert note(postgres_url, "third") == 3


def test_it_refuses_tables_that_a_service_has_used(shop: Path, postgres_url: str) -> None:
    note(postgres_url, "too early")
    on_postgres = rows_of_server(postgres_url)
    in_file = rows_of_file(shop / "shop.db")
    assert "already has rows" in move(shop, postgres_url)
    assert rows_of_server(postgres_url) == on_postgres
    assert rows_of_file(shop / "shop.db") == in_file


def test_a_row_that_postgres_rejects_leaves_no_other_row_there(
    shop: Path, postgres_url: str
) -> None:
    on_file(shop / "shop.db", "UPDATE channels SET crashes = 'damaged'")
    assert "the table channels" in move(shop, postgres_url)
    assert not any(rows_of_server(postgres_url).values())

    assert note(shop / "shop.db", "the service continues on the file", "moving_shop") == 1
    on_file(shop / "shop.db", "UPDATE channels SET crashes = 0")
    assert move(shop, postgres_url) == ""


def test_it_refuses_a_file_of_another_release(shop: Path, postgres_url: str) -> None:
    on_file(shop / "shop.db", "INSERT INTO migrations VALUES (9999, 1)")
    assert "different releases" in move(shop, postgres_url)
    assert on_server(postgres_url, "SELECT FROM pg_namespace WHERE nspname = 'effactor'") == []


def test_it_refuses_tables_of_another_release(shop: Path, postgres_url: str) -> None:
    create_tables(postgres_url)
    on_server(postgres_url, "INSERT INTO effactor.effactor_migrations VALUES (9999, 1)")
    assert "different releases" in move(shop, postgres_url)
    assert not any(rows_of_server(postgres_url).values())


def test_it_commits_nothing_if_a_table_gets_fewer_rows_than_the_file_has(
    shop: Path, postgres_url: str
) -> None:
    create_tables(postgres_url)
    on_server(
        postgres_url,
        "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
        "CREATE TRIGGER skip BEFORE INSERT ON effactor.effactor_channels "
        "FOR EACH ROW EXECUTE FUNCTION skip()",
    )
    assert "got 0 of" in move(shop, postgres_url)
    assert not any(rows_of_server(postgres_url).values())
    assert not (shop / "shop.db.moved").exists()


def test_a_move_that_was_cut_off_after_its_commit_only_renames_the_file(
    tmp_path: Path, postgres_url: str
) -> None:
    file = tmp_path / "shop.db"
    note(file, "first")
    move_until_its_commit(tmp_path, postgres_url)
    assert note(postgres_url, "second") == 2
    assert move(tmp_path, postgres_url) == ""
    assert note(postgres_url, "third") == 3
    with pytest.raises(StoreFailed, match="the store has moved"):
        note(file, "with the old setting")


def test_no_service_starts_on_an_empty_store_if_a_move_was_cut_off_between_its_renames(
    tmp_path: Path, postgres_url: str
) -> None:
    file = tmp_path / "shop.db"
    note(file, "first")
    with mock.patch.object(Path, "replace", side_effect=PermissionError("denied")):
        assert "run the command again" in move(tmp_path, postgres_url)
    with pytest.raises(StoreFailed, match="has moved to Postgres"):
        note(file, "with the old setting")
    assert not file.exists()
    assert note(postgres_url, "second") == 2

    assert "was moved before" in move(tmp_path, postgres_url)
    assert "has moved to Postgres" in file.read_text(encoding="utf-8")


def test_it_does_not_finish_a_move_if_the_service_has_used_the_file_since(
    tmp_path: Path, postgres_url: str
) -> None:
    file = tmp_path / "shop.db"
    note(file, "first")
    move_until_its_commit(tmp_path, postgres_url)
    note(file, "second")
    assert "has changed since" in move(tmp_path, postgres_url)
    assert note(file, "third") == 3


def test_no_process_can_open_the_file_between_the_commit_and_the_rename(
    tmp_path: Path, postgres_url: str
) -> None:
    note(tmp_path / "shop.db", "first")
    read = "import sqlite3; sqlite3.connect('shop.db', timeout=0).execute('SELECT 1 FROM actors')"
    errors: list[bytes] = []
    rename = Path.rename

    def read_and_rename(old: Path, new: Path) -> Path:
        command = [sys.executable, "-c", read]
        ended = subprocess.run(command, capture_output=True, timeout=TIMEOUT, check=False)
        errors.append(ended.stderr)
        return rename(old, new)

    with mock.patch.object(Path, "rename", read_and_rename):
        assert move(tmp_path, postgres_url) == ""
    assert b"database is locked" in errors[0]


def test_it_refuses_another_schema_for_unfinished_runs(shop: Path, postgres_url: str) -> None:
    assert "unfinished runs" in move(shop, f"{postgres_url}?schema=shop")
    assert on_server(postgres_url, "SELECT FROM pg_namespace WHERE nspname = 'shop'") == []


def test_it_creates_no_missing_file_and_changes_no_foreign_file(
    tmp_path: Path, postgres_url: str
) -> None:
    file = tmp_path / "shop.db"
    assert "is missing" in move(tmp_path, postgres_url)
    assert not file.exists()

    on_file(file, "PRAGMA journal_mode = WAL")
    on_file(file, CREATE_OWN_TABLE)
    content = file.read_bytes()
    assert "not a file of effactor" in move(tmp_path, postgres_url)
    assert file.read_bytes() == content


def test_a_wrong_url_gets_one_line_and_leaves_the_file(shop: Path, postgres_url: str) -> None:
    before = rows_of_file(shop / "shop.db")
    assert "pol_size" in move(shop, f"{postgres_url}?pol_size=3")
    assert "does not exist" in move(shop, f"{postgres_url}_missing")
    assert "then a postgresql:// URL" in move(shop, "shop")
    assert rows_of_file(shop / "shop.db") == before
