"""Let others run before each statement of `sqlite3` in a thread, and while its database is locked.

SQLite waits in C: it tries again after ever longer sleeps, until the `timeout` of the connection.
A suspended thread that holds the lock would never get its turn. So while a run has calls in
threads, statements run without that timeout, and the attempts and sleeps are made here.

In the body of a program, each statement is refused.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from effactor_interpreters.fibers.body_io import USES_CONNECTION
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.io_of_bodies import refuse_in_body
from effactor_interpreters.simulation.sandbox.sqlite_attempts import (
    PROBE_MILLISECONDS,
    DatabaseLocked,
    Statement,
    attempt,
    busy_timeout,
    unless_partly_done,
    waiting_for,
)
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.threads.scheduler import SimulatedThreads

_REAL_EXIT: Final[Callable[..., object]] = vars(sqlite3.Connection)["__exit__"]

_FIRST_SLEEP: Final = 0.01
"""Seconds until the second attempt. Each further sleep is twice as long."""


def _run(threads: SimulatedThreads, connection: sqlite3.Connection, statement: Statement) -> object:
    """Run a statement, and let others run while the database is locked."""
    seconds_left = busy_timeout(connection) / 1000
    pause = _FIRST_SLEEP
    while seconds_left > 0:
        with suppress(DatabaseLocked):
            return attempt(connection, statement)
        pause = min(pause, seconds_left)
        threads.wait(ThreadWait("the lock of an SQLite database", lambda: False, pause))
        seconds_left -= pause
        pause *= 2
    with waiting_for(connection, 0):
        return statement()


def _replacement(name: str, real: Callable[..., object]) -> Callable[..., object]:
    """Make what stands for a method of a cursor, or for `commit`."""

    def method(target: sqlite3.Connection | sqlite3.Cursor, *args: object) -> object:
        refuse_in_body(USES_CONNECTION)
        threads = current_threads.get()
        if threads is None or not threads.calls:
            return real(target, *args)
        connection = target.connection if isinstance(target, sqlite3.Cursor) else target
        if name == "commit" and not connection.in_transaction:
            return real(target, *args)
        if threads.running is None and busy_timeout(connection) <= PROBE_MILLISECONDS:
            return real(target, *args)  # It is an attempt of aiosqlite, which waits by itself.
        # A pool that outlives runs sets up its connections, by pragmas, in the first run alone.
        is_pragma = bool(args) and str(args[0]).lstrip().upper().startswith("PRAGMA")
        if not is_pragma:
            threads.let_others_run(f"sqlite3's {name}")
        if name == "executemany":
            args = tuple(map(_repeatable, args))
        statement: Statement = partial(real, target, *args)
        if name in {"executemany", "executescript"}:
            statement = unless_partly_done(connection, name, statement)
        return _run(threads, connection, statement)

    method.__name__ = name  # by which the driver for aiosqlite knows a statement
    return method


def _through_cursor(name: str) -> Callable[..., object]:
    """Make what stands for a shortcut of a connection. The real one may bypass the cursor's."""

    def method(connection: sqlite3.Connection, *args: object) -> object:
        return getattr(sqlite3.Connection.cursor(connection), name)(*args)

    method.__name__ = name  # by which the driver for aiosqlite knows a statement
    return method


def _repeatable(argument: object) -> object:
    if isinstance(argument, Iterable) and not isinstance(argument, str):
        return list[object](argument)  # pyright: ignore[reportUnknownArgumentType]
    return argument


def _exit(connection: sqlite3.Connection, kind: object, *details: object) -> object:
    """Stand for `__exit__`. The real one rolls back if it cannot commit, so it is not repeated."""
    if kind is None:
        try:
            sqlite3.Connection.commit(connection)
        except BaseException:
            sqlite3.Connection.rollback(connection)
            raise
    return _REAL_EXIT(connection, kind, *details)


def install(patches: Patches) -> None:
    """Replace the methods that may wait for a lock, also for connections that exist already."""
    for name in ("execute", "executemany", "executescript"):
        patches.put_in_c_class(sqlite3.Cursor, name, _replacement(name, vars(sqlite3.Cursor)[name]))
        patches.put_in_c_class(sqlite3.Connection, name, _through_cursor(name))
    commit = _replacement("commit", vars(sqlite3.Connection)["commit"])
    patches.put_in_c_class(sqlite3.Connection, "commit", commit)
    patches.put_in_c_class(sqlite3.Connection, "__exit__", _exit)
