"""One SQLite file: the journals of durable runs, and the states and replies of persistent actors.

Transactions that wait at the same time share one commit, and so one sync of the disk. Their
statements run on the event loop, because they only touch the page cache; only the commit, which
waits for the disk, runs in a thread. (With all statements in the thread, each of them waits for the
interpreter's lock, up to 5 ms on a busy loop.) SQLite never waits for another process: we do, with
the loop running.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any, Final, TypeVar

from effactor.errors import StoreFailed

if TYPE_CHECKING:
    from collections.abc import Callable

A = TypeVar("A")

PATIENCE: Final = 30.0
"""Seconds to wait for a process that has locked the file."""
_APPLICATION: Final = 0x45464143  # marks the file as ours
_FORMAT: Final = 1
_SCHEMA: Final = f"""
CREATE TABLE IF NOT EXISTS runs (id TEXT PRIMARY KEY, call TEXT, digest TEXT, state TEXT,
    started REAL, changed REAL, resumes INTEGER, waits TEXT, note TEXT);
CREATE TABLE IF NOT EXISTS events (run TEXT, n INTEGER, at REAL, kind TEXT, key TEXT, what TEXT,
    body TEXT, PRIMARY KEY (run, n));
CREATE TABLE IF NOT EXISTS inbox (n INTEGER PRIMARY KEY AUTOINCREMENT, run TEXT, at REAL, kind TEXT,
    key TEXT, what TEXT, body TEXT);
CREATE INDEX IF NOT EXISTS inbox_of_run ON inbox (run);
CREATE TABLE IF NOT EXISTS actors (name TEXT PRIMARY KEY, version INTEGER, state TEXT);
CREATE TABLE IF NOT EXISTS replies (name TEXT, id TEXT, at REAL, message TEXT, body TEXT,
    PRIMARY KEY (name, id));
PRAGMA application_id = {_APPLICATION}; PRAGMA user_version = {_FORMAT};
"""
_ADVICE: Final = {
    sqlite3.SQLITE_BUSY: "another process has locked it for too long; end its transaction",
    sqlite3.SQLITE_FULL: "its disk is full; free some space, or prune ended runs",
    sqlite3.SQLITE_IOERR: "it cannot be read or written; its disk may be full, or over a quota",
    sqlite3.SQLITE_READONLY: "it is read-only; allow writing to it, its folder and its -owner file",
    sqlite3.SQLITE_NOTADB: "it is not a file of effactor; choose another path",
    sqlite3.SQLITE_CANTOPEN: "it cannot be opened; check that its folder exists and can be written",
}


class Database:
    """An open file, which is created if need be. All errors of SQLite are `StoreFailed`."""

    is_file = True

    def __init__(self, path: str) -> None:
        self.path: str = os.path.realpath(path) if self.is_file else path
        self.owner: Callable[[str], None] | None = None  # is told which run has new signals
        self._lock: sqlite3.Connection | None = None
        self._waiting: list[tuple[Callable[[Any], Any], bool, asyncio.Future[Any]]] = []
        self._writer: asyncio.Task[None] | None = None
        self._thread: ThreadPoolExecutor | None = None
        self._connection: sqlite3.Connection | None = self._open()

    def _open(self) -> sqlite3.Connection:
        path, deadline = self.path if self.is_file else ":memory:", time.monotonic() + PATIENCE
        while True:  # SQLite does not wait by itself when several processes make the same file
            db = None
            try:
                db = sqlite3.connect(path, timeout=0, isolation_level=None, check_same_thread=False)
                self._prepare(db)
            except (sqlite3.Error, StoreFailed) as error:
                if db is not None:
                    db.close()
                if not is_locked(error) or time.monotonic() > deadline:
                    raise self._explained(error) from None
                time.sleep(0.01)
            else:
                return db

    def _prepare(self, db: sqlite3.Connection) -> None:
        application, version, tables = db.execute(
            "SELECT application_id, user_version, (SELECT count(*) FROM sqlite_master)"
            " FROM pragma_application_id, pragma_user_version"
        ).fetchone()
        if application != _APPLICATION and (application or tables):
            raise StoreFailed(self.path, _ADVICE[sqlite3.SQLITE_NOTADB])
        if application and version > _FORMAT:
            newer = f"it has format {version}, and this release reads {_FORMAT}; upgrade effactor"
            raise StoreFailed(self.path, newer)
        # Without fullfsync, macOS leaves a commit in the cache of the drive.
        db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA fullfsync=ON")
        if not tables:
            db.executescript(f"BEGIN IMMEDIATE; {_SCHEMA} COMMIT")

    def _explained(self, error: Exception) -> Exception:
        if not isinstance(error, sqlite3.Error):
            return error
        return StoreFailed(self.path, _ADVICE.get(_code(error), f"SQLite reports: {error}"))

    def own(self, owner: Callable[[str], None]) -> bool:
        """Try to become the one owner of the file's runs; return whether that has worked."""
        if self.owner is not None:
            return False
        if self.is_file:
            # SQLite's lock on a second file: it works on every platform, ends with the process,
            # and is not inherited by a fork.
            try:
                self._lock = sqlite3.connect(f"{self.path}-owner", timeout=0, isolation_level=None)
                self._lock.executescript("PRAGMA journal_mode=OFF; BEGIN EXCLUSIVE")
                # On a file that it cannot write, SQLite takes no exclusive lock, and says nothing.
                self._lock.execute("PRAGMA user_version = 0")
            except sqlite3.Error as error:
                self.disown()
                if is_locked(error):
                    return False
                raise self._explained(error) from None
        self.owner = owner
        return True

    def disown(self) -> None:
        """Let another owner have the runs."""
        if self._lock is not None:
            self._lock.close()
        self.owner = self._lock = None

    def apply(self, function: Callable[[sqlite3.Connection], A]) -> A:
        """Call *function* with the connection at once. If it raises, it has changed nothing."""
        db = self._connection
        assert db is not None
        db.execute("SAVEPOINT one")
        try:
            return function(db)
        except BaseException:
            if db.in_transaction:  # a full disk may have ended it
                db.execute("ROLLBACK TO one")
            raise
        finally:
            if db.in_transaction:
                db.execute("RELEASE one")

    async def transact(
        self, function: Callable[[sqlite3.Connection], A], *, writes: bool = True
    ) -> A:
        """Run *function* as a transaction, and return its result once its changes are on disk.

        Transactions run in the order of the calls. One that is cancelled may have been committed.
        """
        future: asyncio.Future[A] = asyncio.get_running_loop().create_future()
        self._waiting.append((function, writes, future))
        if self._writer is None or self._writer.done():
            self._writer = asyncio.create_task(self._write(), context=Context())
        return await future

    async def start(self) -> None:
        """Do nothing: the constructor has opened the file."""

    async def load(self, name: str, id_: str) -> tuple[int, str | None, str | None, str | None]:
        """Return an actor's version and state, and the message and reply that this id had."""
        sql = """SELECT version, state, message, body FROM actors LEFT JOIN replies
            ON replies.name = actors.name AND id = ? WHERE actors.name = ?"""
        row = await self.transact(lambda db: db.execute(sql, (id_, name)).fetchone(), writes=False)
        return row or (0, None, None, None)

    async def save(self, name: str, version: int, state: str, reply: tuple[Any, ...]) -> bool:
        """Store a state and a reply, unless *version* is not the latest any more."""
        change = """INSERT INTO actors VALUES (?, ?, ?) ON CONFLICT (name) DO UPDATE
            SET version = excluded.version, state = excluded.state WHERE version = ?"""

        def save(db: sqlite3.Connection) -> bool:
            if has_won := db.execute(change, (name, version + 1, state, version)).rowcount == 1:
                db.execute("INSERT INTO replies VALUES (?, ?, ?, ?, ?)", (name, *reply))
            return has_won

        return await self.transact(save)

    async def prune(self, until: float) -> bool:
        """Delete some of the replies up to this time; return whether there were any."""
        sql = "DELETE FROM replies WHERE oid IN (SELECT oid FROM replies WHERE at <= ? LIMIT 5000)"
        return await self.transact(lambda db: db.execute(sql, [until]).rowcount > 0)

    async def _write(self) -> None:
        while self._waiting:
            batch, self._waiting = self._waiting, []
            try:
                settled = await self._commit(batch)
            except (sqlite3.Error, StoreFailed) as error:
                if self._connection is not None:
                    with suppress(sqlite3.Error):
                        self._connection.rollback()
                settled = [(each, each.set_exception, self._explained(error)) for *_, each in batch]
            for future, settle, result in settled:
                if not future.done():
                    settle(result)

    async def _commit(self, batch: list[Any]) -> list[Any]:
        db = self._connection = self._connection or self._open()
        writes, deadline = any(each[1] for each in batch), time.monotonic() + PATIENCE
        while not db.in_transaction:
            try:
                db.execute("BEGIN IMMEDIATE" if writes else "BEGIN")
            except sqlite3.Error as error:
                if all(each[2].done() for each in batch):
                    return []
                if not is_locked(error) or time.monotonic() > deadline:
                    raise
                await asyncio.sleep(0.001)
        settled: list[Any] = []
        for function, _, future in batch:
            try:
                if not future.done():
                    settled.append((future, future.set_result, self.apply(function)))
            except sqlite3.Error:
                raise
            except Exception as error:
                settled.append((future, future.set_exception, error))
        if writes:
            self._thread = self._thread or ThreadPoolExecutor(1, "effactor-store")
            await asyncio.get_running_loop().run_in_executor(self._thread, db.commit)
        else:
            db.commit()
        return settled

    async def close(self) -> None:
        """Wait for the transactions, and close the file. A later transaction opens it again."""
        while self._writer is not None and not self._writer.done():
            await asyncio.wait([self._writer])
        self.disconnect()

    def disconnect(self) -> None:
        """Close the file at once."""
        if self._thread is not None:
            self._thread.shutdown()
        if self._connection is not None:
            self._connection.close()
        self._thread = self._connection = None


def _code(error: Exception) -> int:
    code: int = getattr(error, "sqlite_errorcode", 0)  # the module raises some without
    return code & 0xFF  # the upper bits say why


def is_locked(error: Exception) -> bool:
    """Tell whether an error means that another connection has the lock."""
    return _code(error) == sqlite3.SQLITE_BUSY
