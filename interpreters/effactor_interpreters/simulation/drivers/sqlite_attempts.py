"""Run a `sqlite3` statement without blocking, and detect whether it would wait for a lock.

SQLite waits in C, which would block the whole simulation. So the caller retries the statement, and
waits on virtual time between the attempts. This module can go when `sqlite3` lets Python code
install a busy handler:
https://www.sqlite.org/c3ref/busy_handler.html
"""

import sqlite3
from collections.abc import Callable, Generator
from contextlib import closing
from functools import partial
from time import perf_counter
from typing import Final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.simulation.sandbox.escapes import escape

type Statement = Callable[[], object]

_REAL_EXECUTE: Final = sqlite3.Cursor.execute

_real_clock: Final = partial(perf_counter)
"""The real `perf_counter`, wrapped in a `partial` to hide it from freezegun.

We need the wrapper as long as freezegun replaces every module global that refers to a clock:
https://github.com/spulec/freezegun/blob/001dd8cd67fe25df7a7108fc63ae8ccc1289ae12/freezegun/api.py
"""

_PROBE_MILLISECONDS: Final = 1
"""The real busy timeout with which we try a statement, to see whether SQLite waits."""

_PROBES: Final = 3
"""How many attempts must use up the busy timeout before we conclude that SQLite is waiting for a
lock. A single slow attempt could be due to a busy machine.
"""


class DatabaseLocked(Exception):
    """The statement would have to wait for a lock."""


def busy_timeout(connection: sqlite3.Connection, assignment: str = "") -> int:
    """Return the busy timeout in milliseconds, after applying an *assignment* such as "= 5"."""
    with closing(sqlite3.Cursor(connection)) as cursor:
        (milliseconds,) = _REAL_EXECUTE(cursor, f"PRAGMA busy_timeout {assignment}").fetchone()
    return int(milliseconds)


def has_file(connection: sqlite3.Connection) -> bool:
    """Return whether the connection's database is stored in a file, and not in memory."""
    with closing(sqlite3.Cursor(connection)) as cursor:
        _, _, file = _REAL_EXECUTE(cursor, "PRAGMA database_list").fetchone()
    return bool(file)


@contextmanager
def temporary_busy_timeout(connection: sqlite3.Connection, milliseconds: int) -> Generator[None]:
    """Set the connection's busy timeout to *milliseconds* for the duration of the block."""
    before = busy_timeout(connection)
    busy_timeout(connection, f"= {milliseconds}")
    try:
        yield
    finally:
        # Restore the old timeout, unless a statement in the block has set a new one.
        if busy_timeout(connection) == milliseconds:
            busy_timeout(connection, f"= {before}")


def _is_busy(error: sqlite3.OperationalError) -> bool:
    return getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_BUSY


def attempt(connection: sqlite3.Connection, statement: Statement) -> object:
    """Run *statement*, and raise `DatabaseLocked` if SQLite would wait for a lock.

    SQLite raises the same error after its busy timeout as when it refuses to wait because of a
    deadlock. We can distinguish the two cases only by how long the call took.
    """
    with temporary_busy_timeout(connection, _PROBE_MILLISECONDS):
        probes_left = _PROBES
        while True:
            began = _real_clock()
            try:
                return statement()
            except sqlite3.OperationalError as error:
                has_slept = _real_clock() - began >= _PROBE_MILLISECONDS / 1000
                if not (_is_busy(error) and has_slept):
                    raise
                probes_left -= 1
                if not probes_left:
                    raise DatabaseLocked from error


def with_commit_check(connection: sqlite3.Connection, statement: Statement) -> Statement:
    """Wrap a write with RETURNING so that it first checks whether it could commit.

    Outside of a transaction, the write commits only when its last row is fetched. The simulator
    does not control that fetch, so it would wait in real time for a suspended reader, and then
    fail.
    """

    def guarded() -> object:
        with closing(sqlite3.Cursor(connection)) as cursor:
            try:
                _REAL_EXECUTE(cursor, "SAVEPOINT effactor")
            except sqlite3.OperationalError:
                # SAVEPOINT fails if an earlier write on this connection is unfinished. The empty
                # transaction below, which checks for locks, would then fail too. So skip that
                # check.
                return statement()
            for sql in "RELEASE effactor", "BEGIN EXCLUSIVE", "COMMIT":
                _REAL_EXECUTE(cursor, sql)
        return statement()

    return guarded


def without_partial_retry(
    connection: sqlite3.Connection, name: str, statements: Statement
) -> Statement:
    """Wrap `executemany` or `executescript` so that a partly applied call is never retried.

    If it finds the database locked when some statements may have run, raise `EscapedEffect`.
    """
    changes = connection.total_changes

    def guarded() -> object:
        try:
            return statements()
        except sqlite3.OperationalError as error:
            may_be_partly_done = name == "executescript" or connection.total_changes != changes
            if _is_busy(error) and may_be_partly_done:
                advice = "its wait cannot be simulated; call execute for each statement"
                raise escape(f"sqlite3's {name} on a locked database", advice) from error
            raise

    return guarded
