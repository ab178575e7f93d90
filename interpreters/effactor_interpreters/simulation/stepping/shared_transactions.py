"""`SimulatedPostgres`: keep durable runs in memory, while `connection=` uses a real Postgres.

The writes of `start` and `signal` wait here until the user's transaction commits. The server tells
us which writes have committed: each write sends a notification in the user's transaction. Postgres
delivers the notifications exactly at the commit, and drops those from a savepoint that was rolled
back.

Invariant: the writes are applied in the same step as the commit, so no crash can come in between.

Rejected: hooks in each driver. They would miss a COMMIT in raw SQL, and we would have to track
savepoints ourselves.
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

# The SQL that we run in the user's transaction for each pending write. It sends the write's number
# in a NOTIFY, which arrives at commit. It also appends the number to a transaction-local setting,
# which lists the writes so far. A rollback to a savepoint undoes both.
_MARK: Final = """
    SELECT current_database(),
        set_config('effactor.marks', concat(current_setting('effactor.marks', true), ' {0}'), true),
        pg_notify('{1}', '{0}')
"""


class _Write(NamedTuple):
    """A write to the in-memory store that waits until the user's real transaction commits."""

    database: SimulatedPostgres
    make: Callable[[], Transaction[object]]

    def apply(self) -> None:
        # If this write is a signal, its durable run may have been deleted while we waited for the
        # commit. Ignore that, since in production the user's open transaction would have blocked
        # the deletion.
        with suppress(LookupError):
            self.database.apply(partial(run_transaction, self.make))


class _WaitingWrites:
    """The writes in one simulated run that wait for a commit, keyed by serial number."""

    def __init__(self, connections: OpenConnections) -> None:
        self.writes: dict[str, _Write] = {}
        self.numbers = count(1)
        self.watchers = connections.state(PostgresWatchers).watchers
        for watcher in self.watchers:
            watcher.take_notifications()  # the first call makes the watcher start listening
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
    """An in-memory database that can defer a write until the user's real transaction commits."""

    async def write_within(
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Schedule the transaction `make()` to be applied when *connection* commits.

        Return its result immediately, from a trial execution.

        Raises:
            ValueError: If *connection* has no open transaction in one of the `servers` databases.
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

        result = self.run_and_roll_back(after_earlier)
        waiting.writes[number] = _Write(self, make)
        return result


async def _fetch_row(connection: UserConnection, sql: str) -> Row:
    if isinstance(connection, OfAsyncpg):
        [row] = await connection.in_transaction().fetch(sql, timeout=STATEMENT_TIMEOUT)
    else:
        [row] = await connection.run(DEFAULT_SCHEMA, execute(sql))
    return row
