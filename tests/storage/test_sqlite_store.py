"""The invariants of the store in SQLite, and of the files under it."""

import asyncio
import gc
import os
import shutil
import sqlite3
import stat
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from lease_rows import take

from effactor.errors import StoreFailed
from effactor_interpreters.storage.sqlite import database as database_module
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.sqlite.files import FileConnection
from effactor_interpreters.storage.store import (
    ActorCommit,
    Store,
    StoredName,
    StoredReply,
)
from effactor_interpreters.storage.transactions import execute

REPLY = StoredReply("first", 100.0, "Deposit 00", "5")
ADA = StoredName("card", "ada", "card/ada")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "shop.db"


@pytest.fixture
async def database(file: Path) -> AsyncIterator[SqliteDatabase]:
    opened = SqliteDatabase(str(file))
    yield opened
    opened.disown()
    await opened.close()


@pytest.fixture
def _usual_umask() -> Iterator[None]:
    before = os.umask(0o022)
    yield
    os.umask(before)


def insert(name: str, error: Exception | None = None) -> Callable[[sqlite3.Connection], None]:
    """Return a transaction that adds a row, and then raises the error if there is one."""

    def write(connection: sqlite3.Connection) -> None:
        connection.execute("INSERT INTO actors (name, version, state) VALUES (?, 1, '')", [name])
        if error is not None:
            raise error

    return write


def names_in(file: Path) -> list[str]:
    """List the committed rows, as another connection sees them."""
    with closing(sqlite3.connect(file)) as other:
        return [name for (name,) in other.execute("SELECT name FROM actors ORDER BY rowid")]


def modes_beside(file: Path) -> dict[str, int]:
    return {path.name: stat.S_IMODE(path.stat().st_mode) for path in file.parent.iterdir()}


# ---------------------------------------------------------------- transactions


@pytest.mark.parametrize(
    ("pragma", "expected"), [("journal_mode", "wal"), ("synchronous", 2), ("fullfsync", 1)]
)
async def test_each_commit_is_synced_to_the_disk(
    database: SqliteDatabase, pragma: str, expected: object
) -> None:
    # Only a cut of the power could show more. SQLite calls the level 2 FULL.
    row = await database.transact(lambda db: db.execute(f"PRAGMA {pragma}").fetchone())
    assert row == (expected,)


async def test_a_transaction_returns_only_after_its_commit_and_the_loop_runs_meanwhile(
    database: SqliteDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop = asyncio.get_running_loop()
    has_begun = asyncio.Event()
    may_end = threading.Event()

    def slow_commit(connection: FileConnection) -> None:
        loop.call_soon_threadsafe(has_begun.set)
        assert may_end.wait(5), "the commit has blocked the event loop"
        sqlite3.Connection.commit(connection)

    monkeypatch.setattr(FileConnection, "commit", slow_commit)
    writing = asyncio.create_task(database.transact(insert("a")))
    await has_begun.wait()
    has_returned_early = writing.done()
    may_end.set()
    await writing
    assert not has_returned_early


async def test_transactions_that_wait_share_one_commit_in_the_order_of_their_calls(
    database: SqliteDatabase, file: Path
) -> None:
    statements: list[str] = []
    await database.transact(lambda db: db.set_trace_callback(statements.append))
    statements.clear()
    await asyncio.gather(*(database.transact(insert(name)) for name in "cab"))
    assert statements.count("COMMIT") == 1
    assert names_in(file) == ["c", "a", "b"]


async def test_a_transaction_that_raises_is_rolled_back_and_its_neighbors_are_not(
    database: SqliteDatabase, file: Path
) -> None:
    error = LookupError("no such run")
    functions = [insert("a"), insert("b", error), insert("c")]
    outcomes = await asyncio.gather(*map(database.transact, functions), return_exceptions=True)
    assert outcomes == [None, error, None]
    assert names_in(file) == ["a", "c"]


async def test_an_error_of_sqlite_fails_and_undoes_all_transactions_of_its_commit(
    database: SqliteDatabase, file: Path
) -> None:
    functions = [insert("a"), insert("b", sqlite3.OperationalError("the disk is gone"))]
    outcomes = await asyncio.gather(*map(database.transact, functions), return_exceptions=True)
    await database.transact(insert("c"))
    assert [type(outcome) for outcome in outcomes] == [StoreFailed, StoreFailed]
    assert names_in(file) == ["c"]


async def test_the_loop_runs_while_another_connection_has_the_lock(
    database: SqliteDatabase, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database_module, "LOCK_TIMEOUT", 3.0)  # for which a blocked loop would wait
    with closing(sqlite3.connect(file, isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        writing = asyncio.create_task(database.transact(insert("a")))
        for _ in range(10):
            await asyncio.sleep(0)
        assert not writing.done()
    await writing
    assert names_in(file) == ["a"]


async def test_a_transaction_that_is_cancelled_while_it_waits_does_not_run(
    database: SqliteDatabase, file: Path
) -> None:
    cancelled = asyncio.create_task(database.transact(insert("a")))
    following = asyncio.create_task(database.transact(insert("b")))
    await asyncio.sleep(0)
    cancelled.cancel()
    await following
    assert names_in(file) == ["b"]


async def test_closing_waits_for_transactions_and_a_later_one_opens_the_file_again(
    database: SqliteDatabase, file: Path
) -> None:
    writing = asyncio.create_task(database.transact(insert("a")))
    await asyncio.sleep(0)
    await database.close()
    assert names_in(file) == ["a"]
    await writing
    await database.transact(insert("b"))
    assert names_in(file) == ["a", "b"]


async def test_a_save_with_an_outdated_version_stores_neither_state_nor_reply(
    database: SqliteDatabase,
) -> None:
    store = Store(database)
    loaded = await take(store, ADA)
    assert await store.save(ADA, loaded, ActorCommit("5", [REPLY], keeps_lease=True)) is not None
    assert await store.save(ADA, loaded, ActorCommit("7", [REPLY._replace(id="second")])) is None
    assert await store.state(ADA) == "5"
    assert await store.replies(ADA, ["first", "second"]) == {"first": REPLY}


async def test_only_one_database_owns_the_runs_of_a_file(
    database: SqliteDatabase, file: Path
) -> None:
    other = SqliteDatabase(str(file))
    assert database.own()
    assert not database.own()
    assert not other.own()
    database.disown()
    assert other.own()
    other.disown()


# ---------------------------------------------------------------- the files


def delete(file: Path) -> None:
    file.unlink()


def replace_by_a_backup(file: Path) -> None:
    backup = file.with_name("backup")
    shutil.copy(file, backup)
    backup.replace(file)


def create_for_the_group(file: Path) -> None:
    file.touch()
    file.chmod(0o660)


def delete_the_log(file: Path) -> None:
    file.with_name(f"{file.name}-wal").unlink()


@pytest.mark.parametrize("damage", [delete, replace_by_a_backup, delete_the_log])
async def test_nothing_is_confirmed_after_a_file_was_deleted_or_replaced(
    database: SqliteDatabase, file: Path, damage: Callable[[Path], None]
) -> None:
    loaded = await take(Store(database), ADA)
    damage(file)
    with pytest.raises(StoreFailed, match="was deleted or replaced while it was open; stop all"):
        await Store(database).save(ADA, loaded, ActorCommit("5", [REPLY]))
    with pytest.raises(StoreFailed, match="was deleted or replaced"):
        await take(Store(database), ADA)  # a retry must not find its reply


async def test_a_new_file_may_be_locked_by_another_process_that_makes_it(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(sqlite3.connect(file, isolation_level=None)) as other:
        other.execute("BEGIN EXCLUSIVE")

        def release(_seconds: float) -> None:
            other.rollback()

        monkeypatch.setattr(time, "sleep", release)
        database = SqliteDatabase(str(file))
    await database.transact(insert("a"))
    await database.close()
    assert names_in(file) == ["a"]


@pytest.mark.usefixtures("_usual_umask")
async def test_new_files_are_private(file: Path) -> None:
    database = SqliteDatabase(str(file))
    database.own()
    await database.transact(insert("a"))
    modes = modes_beside(file)
    database.disown()
    await database.close()
    assert len(modes) == 4  # the database, -wal, -shm and -owner
    assert set(modes.values()) == {0o600}


@pytest.mark.usefixtures("_usual_umask")
async def test_an_existing_file_keeps_its_mode_and_passes_it_on(file: Path) -> None:
    create_for_the_group(file)
    database = SqliteDatabase(str(file))
    database.own()
    await database.transact(insert("a"))
    modes = modes_beside(file)
    database.disown()
    await database.close()
    assert modes == {f"shop.db{end}": 0o660 for end in ("", "-wal", "-shm", "-owner")}


async def test_a_commit_waits_for_the_disk_unless_all_its_transactions_are_unflushed(
    database: SqliteDatabase,
) -> None:
    level = partial(execute, "PRAGMA synchronous")
    normal = [(1,)]
    full = [(2,)]
    for _ in range(2):
        assert await database.write_unflushed(level) == normal
        assert await database.write(level) == full
    together = await asyncio.gather(database.write_unflushed(level), database.write(level))
    assert list(together) == [full, full]


def test_a_file_that_was_opened_on_demand_is_closed_without_a_warning(
    file: Path, recwarn: pytest.WarningsRecorder
) -> None:
    database = SqliteDatabase(str(file))
    database.apply(lambda connection: connection.execute("PRAGMA user_version").fetchall())
    assert file.with_name(f"{file.name}-wal").exists()
    del database
    gc.collect()
    assert not file.with_name(f"{file.name}-wal").exists()
    assert not recwarn.list
