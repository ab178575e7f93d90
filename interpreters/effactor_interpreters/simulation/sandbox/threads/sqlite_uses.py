"""`SqliteUses`: the transactions and cursors of `sqlite3` that end with a killed replica.

The connections stay open. One may be a variable of a module, which the next process would have
opened anew.
"""

from __future__ import annotations

import sqlite3
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, NamedTuple
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.sandbox.threads.handover import LockstepThread


class SqliteUser(NamedTuple):
    """A replica, and its thread; None for that of the loop."""

    process: System
    thread: LockstepThread | None


class SqliteUses:
    """What the replicas of one run have open."""

    def __init__(self) -> None:
        self._transactions: dict[sqlite3.Connection, SqliteUser] = {}
        self._cursors = WeakKeyDictionary[sqlite3.Cursor, SqliteUser]()

    def record(self, target: sqlite3.Connection | sqlite3.Cursor, user: SqliteUser | None) -> None:
        """Learn that a statement has run; *user* is None for the test."""
        connection = target.connection if isinstance(target, sqlite3.Cursor) else target
        self._transactions.pop(connection, None)
        if user is None:
            return
        if isinstance(target, sqlite3.Cursor):
            self._cursors[target] = user  # with rows left to fetch, it has a lock for reading
        with suppress(sqlite3.ProgrammingError):  # it is closed
            if connection.in_transaction:
                self._transactions[connection] = user

    def kill(self, process: System) -> None:
        """Free the locks of a process, and roll back its transactions."""
        for cursor, user in list(self._cursors.items()):
            if user.process is process:
                _call_as(self._cursors.pop(cursor), cursor.close)
        for connection, user in list(self._transactions.items()):
            if user.process is process:
                _call_as(self._transactions.pop(connection), connection.rollback)

    def end(self) -> None:
        """Keep no connection alive."""
        self._transactions.clear()


def _call_as(user: SqliteUser, method: Callable[[], None]) -> None:
    """By default, a connection refuses each thread but the one that has made it."""
    if user.thread is None:
        _unless_closed(method)
    else:
        user.thread.interpose(partial(_unless_closed, method))


def _unless_closed(method: Callable[[], None]) -> None:
    with suppress(sqlite3.ProgrammingError):
        method()
