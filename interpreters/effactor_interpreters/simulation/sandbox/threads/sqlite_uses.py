"""`SqliteUses`: who holds locks of `sqlite3`, and what ends with a killed replica.

Its transactions and cursors end, and the connections stay open. One may be a variable of a module,
which the next process would have opened anew.
"""

from __future__ import annotations

import sqlite3
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.sandbox.threads.handover import LockstepThread


_REAL_ROLLBACK: Final = sqlite3.Connection.rollback


class SqliteUser(NamedTuple):
    """A replica, and its thread; None for that of the loop."""

    process: System
    thread: LockstepThread | None


class SqliteUses:
    """What one run has open.

    Attributes:
        holders: The path of who has a transaction, by the `id` of its connection. A connection has
            no weak references, and one that is kept alive would keep its lock.
        releases: How often a lock may have become free.
    """

    def __init__(self) -> None:
        self.holders: dict[int, str] = {}
        self.releases: int = 0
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

    def release(self, connection: sqlite3.Connection) -> None:
        """Learn that a connection has no transaction."""
        self.holders.pop(id(connection), None)
        self.releases += 1

    def kill(self, process: System) -> None:
        """Free the locks of a process, and roll back its transactions."""
        for cursor, user in list(self._cursors.items()):
            if user.process is process:
                _call_as(self._cursors.pop(cursor), cursor.close)
        for connection, user in list(self._transactions.items()):
            if user.process is process:
                _call_as(self._transactions.pop(connection), partial(_REAL_ROLLBACK, connection))
                self.release(connection)
        self.releases += 1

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
