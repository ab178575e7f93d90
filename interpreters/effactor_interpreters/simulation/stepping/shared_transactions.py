"""`SimulatedPostgres`: the runs are in memory, but `connection=` leads to a real Postgres.

What `start` or `signal` would store waits here for the user's commit. The server says which of them
have committed: each sends a notification in the user's transaction, and Postgres delivers these
exactly at the commit, without those of a savepoint that was rolled back.

Invariant: they are stored in the step of the commit, so no crash comes between the two.

Rejected: hooks in each driver, which would miss a COMMIT in SQL, and need our own savepoints.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor._internal.typevars import A
from effactor_interpreters.simulation.servers.connections import current_connections
from effactor_interpreters.simulation.servers.postgres import CHANNEL, PostgresWatchers
from effactor_interpreters.simulation.stepping.outside import SimulatedDatabase
from effactor_interpreters.storage.postgres import STATEMENT_TIMEOUT
from effactor_interpreters.storage.postgres_schema import DEFAULT_SCHEMA
from effactor_interpreters.storage.sqlite import run_transaction
from effactor_interpreters.storage.transactions import execute
from effactor_interpreters.storage.user_connections import OfAsyncpg

if TYPE_CHECKING:
    from collections.abc import Callable
    from sqlite3 import Connection

    from effactor_interpreters.simulation.servers.connections import OpenConnections
    from effactor_interpreters.storage.transactions import Row, Transaction
    from effactor_interpreters.storage.user_connections import UserConnection

# A local setting lists the writes of this transaction, and is undone with a savepoint, too.
_MARK: Final = """
    SELECT current_database(),
        set_config('effactor.marks', concat(current_setting('effactor.marks', true), ' {0}'), true),
        pg_notify('{1}', '{0}')
"""


class _Write(NamedTuple):
    """A transaction that waits for a commit of the user."""

    database: SimulatedPostgres
    make: Callable[[], Transaction[object]]

    def apply(self) -> None:
        # Live, the user's transaction would have kept others from deleting the run of a signal.
        with suppress(LookupError):
            self.database.apply(partial(run_transaction, self.make))


class _WaitingWrites:
    """Those of one run, by their numbers."""

    def __init__(self, connections: OpenConnections) -> None:
        self.writes: dict[str, _Write] = {}
        self.numbers = count(1)
        self.watchers = connections.state(PostgresWatchers).watchers
        for watcher in self.watchers:
            watcher.take_notifications()  # from now on it listens
        connections.after_transaction.append(self._store_committed)

    def _store_committed(self) -> None:
        for watcher in self.watchers if self.writes else ():
            for number in watcher.take_notifications():
                if write := self.writes.pop(number, None):
                    write.apply()
                    write.database.hints.wake_all()

    def end(self) -> None:
        self.writes.clear()


class SimulatedPostgres(SimulatedDatabase):
    """A database in memory whose writes can be a part of the user's transaction."""

    async def write_within(
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Return what a transaction would, and store it when that of *connection* commits.

        Raises:
            ValueError: If that has no open transaction in a database of `servers`.
        """
        connections = current_connections.get()
        assert connections is not None
        waiting = connections.state(_WaitingWrites)
        number = str(next(waiting.numbers))
        database, numbers, _ = await _fetch_row(connection, _MARK.format(number, CHANNEL))
        if all(watcher.database != database for watcher in waiting.watchers):
            raise ValueError(
                f"connection leads to the database {database}, whose commits the simulation cannot "
                "follow; add its URL to servers="
            )
        earlier = [waiting.writes[each] for each in numbers.split() if each in waiting.writes]

        def after_earlier(db: Connection) -> A:
            for write in earlier:
                if write.database is self:
                    write.apply()
            return run_transaction(make, db)

        result = self.try_out(after_earlier)
        waiting.writes[number] = _Write(self, make)
        return result


async def _fetch_row(connection: UserConnection, sql: str) -> Row:
    if isinstance(connection, OfAsyncpg):
        [row] = await connection.in_transaction().fetch(sql, timeout=STATEMENT_TIMEOUT)
    else:
        [row] = await connection.run(DEFAULT_SCHEMA, execute(sql))
    return row
