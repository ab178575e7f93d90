"""`SqliteDatabase`: one file, with durable runs and the states and replies of persistent actors.

Transactions that wait at the same time share one commit, and so one sync of the disk. Their
statements run on the event loop, because they only touch the page cache. Only the commit, which
waits for the disk, runs in a thread.

Invariants:

* A transaction returns only when its changes are synced to a file that the next process will find.
  The exception is `write_unflushed`, whose changes a power cut may undo.
* A transaction that raises has changed nothing, even if others in its commit succeed. An error of
  SQLite fails all transactions of the commit.
* Transactions run in the order of their calls.
* SQLite never blocks on another process's lock. This module waits for it asynchronously.
* The file is not open before the first transaction, so a process may fork until then.
* At most one object owns the runs of a file, and ownership ends with the process.

Rejected: running the statements in the thread, too. Each of them would wait for the GIL, for up to
5 ms on a busy loop.
"""

import asyncio
import json
import os
import re
import sqlite3
import time
import weakref
from collections.abc import Callable
from contextlib import closing, suppress
from contextvars import Context
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from threading import Thread
from typing import Any, Final, NamedTuple, final

from effactor_interpreters.storage.database import POLL_INTERVAL, Hints
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.schema import (
    REQUIRED_COLUMN,
    check_format,
    creation_script,
    history_insert,
    latest_format,
    missing_changes,
    not_migrated_message,
    too_old_message,
)
from effactor_interpreters.storage.sqlite.files import (
    IN_MEMORY,
    FileConnection,
    connect,
    error_code,
    is_inherited,
    is_locked,
    refuse_if_inherited,
    retry_while_locked,
)
from effactor_interpreters.storage.transactions import Transaction, execute, for_sqlite

LOCK_TIMEOUT: Final = 30.0
"""Seconds to wait for a process that has locked the file."""
_APPLICATION_ID: Final = 0x45464143  # the SQLite `application_id` that marks the file as ours
_ADVICE: Final = {
    sqlite3.SQLITE_BUSY: "another process has locked it for too long; end its transaction",
    sqlite3.SQLITE_FULL: "its disk is full; free some space, which even pruning needs",
    sqlite3.SQLITE_IOERR: "it cannot be read or written; its disk may be full, or over a quota",
    sqlite3.SQLITE_READONLY: "it is read-only; allow writing to it, its folder and its -owner file",
    sqlite3.SQLITE_NOTADB: (
        "it is not a file of effactor; check the path, and whether the store has moved, because a "
        "new path would begin with an empty store"
    ),
    sqlite3.SQLITE_CANTOPEN: "it cannot be opened; check that its folder exists and can be written",
}
_MISSING_NAME: Final = re.compile(r"no such (table|column)|has no column named")
_READ_HEADER: Final = """
SELECT application_id, user_version, (SELECT count(*) FROM sqlite_master)
FROM pragma_application_id, pragma_user_version
"""


@dataclass(slots=True)
class _WaitingCall[A]:
    """A queued `transact` call. Its outcome is held here until its batch has been committed."""

    function: Callable[[sqlite3.Connection], A]
    writes: bool
    flushes: bool
    future: asyncio.Future[A]
    result: A = field(init=False)  # set when the function has returned
    error: Exception | None = None

    def settle(self) -> None:
        if self.future.done():  # the caller was cancelled
            return
        if self.error is None:
            self.future.set_result(self.result)
        else:
            self.future.set_exception(self.error)


class SqliteDatabase:
    """A `Database` in a SQLite file, which is created if needed.

    All SQLite errors are raised as `StoreFailed`.

    Attributes:
        is_file: False for a simulation's database, which is in memory.
        is_server: True if a simulation uses this database in place of a Postgres server.
        path: The real path of the file.
        hints: Change notifications. They do not reach other processes.
        is_owned: Whether this object holds the exclusive lock for executing the file's runs.
    """

    is_file = True
    is_server = False
    holds_unicode: bool = True
    poll_interval: float = POLL_INTERVAL

    def __init__(self, path: str) -> None:
        self.path: str = os.path.realpath(path) if self.is_file else path
        self.hints: Hints = Hints()
        self.is_owned: bool = False
        self._location = self.path if self.is_file else IN_MEMORY
        self._connection: FileConnection | None = None
        self._owner_lock: FileConnection | None = None
        self._waiting: list[_WaitingCall[Any]] = []
        self._writer: asyncio.Task[None] | None = None
        self._commit_thread: CommitThread | None = None
        # Whether the file's schema needs migrating. We check this each time we open the file.
        self._lacks_migrations = False
        try:
            retry_while_locked(self._ensure_connection, LOCK_TIMEOUT)
        except sqlite3.Error as error:
            raise self._translate_error(error) from None
        if self.is_file:
            # Keep the file closed until its first use, because a service may create its system at
            # import time and then fork.
            self.disconnect()

    # ------------------------------------------------------------ the connection

    async def start(self) -> None:
        """Check that the file was not inherited through a fork.

        The constructor has already checked its contents.
        """
        refuse_if_inherited(self._location)

    async def migrate(self) -> None:
        """Apply the missing migration statements, all in one transaction."""
        if self._lacks_migrations:
            await self.write(_apply_missing_changes)
            self._lacks_migrations = False

    async def close(self) -> None:
        """Wait for the transactions, and close the file. A later transaction opens it again."""
        if is_inherited(self._location):
            return  # we are a forked child; the writer task and thread belong to the parent
        while self._writer is not None and not self._writer.done():
            await asyncio.wait([self._writer])
        self.disconnect()

    def disconnect(self) -> None:
        """Close the file without waiting for queued transactions."""
        if self._commit_thread is not None:
            self._commit_thread.close()
            self._commit_thread = None
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _ensure_connection(self) -> FileConnection:
        """Return the connection, and open it if need be."""
        if self._connection is None:
            connection = connect(self._location)
            try:
                self._prepare(connection)
            except BaseException:
                connection.close()
                raise
            self._connection = connection
        return self._connection

    def _prepare(self, connection: FileConnection) -> None:
        """Configure a new connection, and create the tables if the file is empty.

        A file of another application, or one that is too old, is rejected before anything is
        written to it.
        """
        application, version, tables = connection.execute(_READ_HEADER).fetchone()
        is_new = not application and not tables
        if not is_new and application != _APPLICATION_ID:
            raise StoreFailed(self.path, _ADVICE[sqlite3.SQLITE_NOTADB])
        if not is_new:
            check_format(self.path, version)
            if not _has_column(connection, *REQUIRED_COLUMN):
                raise StoreFailed(self.path, too_old_message())
        connection.use_write_ahead_log()
        connection.set_flushing(flushes=True)
        # Without this, macOS leaves commits in the drive's write cache.
        connection.execute("PRAGMA fullfsync = ON")
        if tables:
            self._lacks_migrations = bool(run_transaction(missing_changes, connection))
        elif not _create_tables(connection):
            # Another process created the tables first. Check them, because it may run a different
            # release.
            self._prepare(connection)

    def _translate_error(self, error: Exception) -> Exception:
        """Convert a SQLite error to a `StoreFailed` that says how to fix the problem."""
        if not isinstance(error, sqlite3.Error):
            return error
        if self._lacks_migrations and _MISSING_NAME.search(str(error)):
            return StoreFailed(self.path, not_migrated_message())
        return StoreFailed(self.path, _ADVICE.get(error_code(error), f"SQLite reports: {error}"))

    # ------------------------------------------------------------ exclusive ownership of runs

    def own(self) -> bool:
        """Try to take the exclusive right to execute this file's runs. Return True on success."""
        refuse_if_inherited(self._location)
        if self.is_owned:
            return False
        if self.is_file and not self._take_owner_lock():
            return False
        self.is_owned = True
        return True

    def disown(self) -> None:
        """Release the lock that `own` took, so that another process can execute the runs."""
        self.is_owned = False
        if self._owner_lock is not None:
            self._owner_lock.close()
            self._owner_lock = None

    def has_owner(self) -> bool:
        """Return whether any process holds the lock for executing the runs.

        We test the lock itself, because a killed process leaves its row in the database.
        """
        if self.is_owned or not self.is_file:
            return self.is_owned
        address = f"{Path(f'{self.path}-owner').as_uri()}?mode=ro"
        try:
            with closing(sqlite3.connect(address, uri=True, timeout=0)) as connection:
                connection.execute("PRAGMA user_version")
        except sqlite3.Error as error:
            return is_locked(error)
        return False

    def _take_owner_lock(self) -> bool:
        """Try to take an exclusive SQLite lock on the separate `-owner` file.

        SQLite's locks are portable, and are released when the process dies.
        """
        try:
            self._owner_lock = connect(f"{self.path}-owner", like=self.path)
            self._owner_lock.executescript("PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE")
            # Force a write, which raises if the file is read-only. On a read-only database, BEGIN
            # EXCLUSIVE succeeds without taking the exclusive lock (observed in SQLite 3.54). This
            # write can be removed if SQLite starts to report an error in that case. See
            # `sqlite3BeginTransaction` in:
            # https://github.com/sqlite/sqlite/blob/005a5862a5544331fa44bb75d43d5992e8a4049b/src/build.c
            self._owner_lock.execute("PRAGMA user_version = 0")
        except sqlite3.Error as error:
            self.disown()
            if is_locked(error):
                return False
            raise self._translate_error(error) from None
        return True

    # ------------------------------------------------------------ transactions

    async def identity(self) -> str:
        """Return a random id that is stored in the file.

        The path would not do as an id, because it can differ between containers.
        """
        return await self.write(_identity)

    def now(self, process_time: float) -> float:
        """Return *process_time*, because the processes that share a file also share a clock."""
        return process_time

    async def read[A](self, make: Callable[[], Transaction[A]]) -> A:
        """Run read-only statements."""
        return await self.transact(partial(run_transaction, make), writes=False)

    async def write[A](
        self,
        make: Callable[[], Transaction[A]],
        *,
        is_one_statement: bool = False,
        is_repeatable: bool = False,
    ) -> A:
        """Run a transaction. The options of `Database.write` make no difference for a file."""
        return await self.transact(partial(run_transaction, make))

    async def write_unflushed[A](
        self, make: Callable[[], Transaction[A]], *, is_urgent: bool = False
    ) -> A:
        """Run a transaction without waiting for the disk."""
        function = partial(run_transaction, make)
        if not self.is_file:
            # A crash sweep crashes at each write, but these changes do not outlive a process.
            return await self.transact(function, writes=False)
        return await self._enqueue(function, writes=True, flushes=False)

    async def transact[A](
        self, function: Callable[[sqlite3.Connection], A], *, writes: bool = True
    ) -> A:
        """Run *function* as a transaction, and return its result once its changes are on disk.

        Transactions run in the order of the calls. A cancelled transaction may still have been
        committed.
        """
        return await self._enqueue(function, writes=writes, flushes=writes)

    def _enqueue[A](
        self, function: Callable[[sqlite3.Connection], A], *, writes: bool, flushes: bool
    ) -> asyncio.Future[A]:
        refuse_if_inherited(self._location)
        future: asyncio.Future[A] = asyncio.get_running_loop().create_future()
        self._waiting.append(_WaitingCall(function, writes, flushes, future))
        if self._writer is None or self._writer.done():
            self._writer = asyncio.create_task(self._write_batches(), context=Context())
        return future

    def apply[A](self, function: Callable[[sqlite3.Connection], A]) -> A:
        """Call *function* immediately, inside a savepoint that is rolled back if it raises."""
        refuse_if_inherited(self._location)
        connection = self._ensure_connection()
        connection.execute("SAVEPOINT one")
        try:
            return function(connection)
        except BaseException:
            if connection.in_transaction:  # after a full disk, SQLite may have rolled back already
                connection.execute("ROLLBACK TO one")
            raise
        finally:
            if connection.in_transaction:
                connection.execute("RELEASE one")

    async def _write_batches(self) -> None:
        """Commit all waiting transactions together, until none is left."""
        while self._waiting:
            batch = self._waiting
            self._waiting = []
            try:
                await self._commit(batch)
            except Exception as error:
                self._roll_back()
                for transaction in batch:
                    transaction.error = self._translate_error(error)
            for transaction in batch:
                transaction.settle()

    async def _commit(self, batch: list[_WaitingCall[Any]]) -> None:
        writes = any(transaction.writes for transaction in batch)
        connection = await self._begin(batch, writes=writes)
        for transaction in batch:
            if transaction.future.done():
                continue
            try:
                transaction.result = self.apply(transaction.function)
            except sqlite3.Error:
                raise  # fail the whole batch, because SQLite may have rolled all of it back
            except Exception as error:
                transaction.error = error
        if writes and self._commit_thread is None:
            # If no thread can start, it is better to block the event loop than to lose the changes.
            with suppress(RuntimeError):
                self._commit_thread = CommitThread()
        if writes and self._commit_thread is not None:
            await self._commit_thread.commit(connection)
        else:
            connection.commit()
        # Check that the database file was not deleted or replaced. Do so even if we only read,
        # because the caller would otherwise rely on data that will be gone after a restart.
        connection.check_files()

    async def _begin(self, batch: list[_WaitingCall[Any]], *, writes: bool) -> FileConnection:
        """Begin a SQLite transaction.

        If the file is locked, retry until `LOCK_TIMEOUT` has passed or all callers were cancelled.
        """
        deadline = time.monotonic() + LOCK_TIMEOUT
        while True:
            try:
                connection = self._ensure_connection()
                if writes:
                    connection.set_flushing(flushes=any(each.flushes for each in batch))
                # Begin a transaction, unless a cancelled writer task has left one open.
                if not connection.in_transaction:
                    connection.execute("BEGIN IMMEDIATE" if writes else "BEGIN")
            except sqlite3.Error as error:
                is_awaited = not all(transaction.future.done() for transaction in batch)
                if not is_locked(error) or not is_awaited or time.monotonic() > deadline:
                    raise
            else:
                return connection
            await asyncio.sleep(0.001)

    def _roll_back(self) -> None:
        if self._connection is not None:
            with suppress(sqlite3.Error):
                self._connection.rollback()


def _has_column(connection: sqlite3.Connection, table: str, column: str) -> bool:
    query = "SELECT 1 FROM pragma_table_info(?) WHERE name = ?"
    return bool(connection.execute(query, (for_sqlite(table), column)).fetchall())


def _create_tables(connection: sqlite3.Connection) -> bool:
    """Give a new file its tables; return False if another process has done that meanwhile."""
    header = f"PRAGMA application_id = {_APPLICATION_ID}; PRAGMA user_version = {latest_format()};"
    script = f"BEGIN IMMEDIATE; {for_sqlite(creation_script())} {header} COMMIT"
    try:
        connection.executescript(script)
    except sqlite3.OperationalError:
        connection.rollback()
        _application, _version, tables = connection.execute(_READ_HEADER).fetchone()
        if not tables:
            raise
        return False
    return True


def _apply_missing_changes() -> Transaction[None]:
    for change in (yield from missing_changes()):
        yield from execute(change.sql)
        yield from execute(history_insert(change))
        yield from execute(f"PRAGMA user_version = {change.format}")


def _identity() -> Transaction[str]:
    # Create the table that holds the store's id on first use, because only a running `Durable`
    # needs that id.
    yield from execute(
        "CREATE TABLE IF NOT EXISTS effactor_identity AS SELECT hex(randomblob(16)) AS identity"
    )
    [[identity]] = yield from execute("SELECT identity FROM effactor_identity")
    return str(identity)


def run_transaction[A](make: Callable[[], Transaction[A]], connection: sqlite3.Connection) -> A:
    """Run the statements of a transaction, and return its result."""
    transaction = make()
    try:
        statement = next(transaction)
        while True:
            rows: list[Any] = []
            for values in (statement.values, *statement.more_values):
                rows += connection.execute(for_sqlite(statement.sql), _by_name(values)).fetchall()
            statement = transaction.send(rows)
    except StopIteration as end:
        result: A = end.value
        return result


def _by_name(values: tuple[object, ...]) -> dict[str, object]:
    """Convert positional values to named parameters, since SQLite treats `$1` as the name "1".

    Lists are passed as JSON.
    """
    return {
        str(number): json.dumps(value) if type(value) is list else value
        for number, value in enumerate(values, start=1)
    }


# ------------------------------------------------------------ commit thread
#
# `CommitThread`: commits SQLite transactions in a thread, so the event loop is not blocked.
#
# Rejected: `run_in_executor`. Its second future and its locks cost a seventh of the processor time
# of a durable step.


class _Commit(NamedTuple):
    connection: sqlite3.Connection
    done: asyncio.Future[None]


@final
class CommitThread:
    """A thread that performs commits, one at a time."""

    def __init__(self) -> None:
        self._commits: SimpleQueue[_Commit | None] = SimpleQueue()
        # Use a daemon thread, so that a store that is never closed does not keep the process alive.
        self._thread = Thread(
            target=_serve, name="effactor-store", args=[self._commits], daemon=True
        )
        self._stop = weakref.finalize(self, self._commits.put, None)
        self._thread.start()

    def commit(self, connection: sqlite3.Connection) -> asyncio.Future[None]:
        """Start a commit. Cancelling the returned future does not cancel the commit."""
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._commits.put(_Commit(connection, done))
        return done

    def close(self) -> None:
        """Wait for the commits, and end the thread."""
        self._stop()
        self._thread.join()


def _serve(commits: SimpleQueue[_Commit | None]) -> None:
    while (commit := commits.get()) is not None:
        _perform(commit)
        del commit  # do not keep the connection alive while waiting for the next commit


def _perform(commit: _Commit) -> None:
    failure: Exception | None = None
    try:
        commit.connection.commit()
    except Exception as error:
        failure = error
    with suppress(RuntimeError):  # the loop has closed
        commit.done.get_loop().call_soon_threadsafe(_settle, commit.done, failure)


def _settle(done: asyncio.Future[None], failure: Exception | None) -> None:
    if done.cancelled():
        return
    if failure is None:
        done.set_result(None)
    else:
        done.set_exception(failure)
