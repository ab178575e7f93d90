"""End the transactions that the steps of a lost replica have left open on Postgres.

Postgres does not notice for hours that a machine is gone. Until then, an open `@transaction` or
`@atomic` keeps its row locks, and soon all threads of the other workers wait for those rows.

Each such transaction holds a shared advisory lock that is named after its replica. Each renewal of
a lease returns the names of all replicas. When a name disappears, we end the connections that hold
its lock. All survivors do so, because the one that has removed the replica may be lost next.

Invariants:

* We end only a connection that holds the lock of a replica which we have seen, and which is gone.
  A name is never used again, and the lock ends with its transaction. So a connection that a pooler
  has given to another client is safe.
* This needs no thread, and no connection of the user's pool.
* A missing permission never fails a takeover, and each such connection is logged once.

Rejected:

* Leaving this to the step that repeats the lost one. That step waits for a thread.
* Doing it inside the takeover's transaction. A missing permission would roll that back.
* Storing the pid of each transaction. That costs each step another commit.
"""

from functools import partial
from typing import Final, final

from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.sql.run_ownership import replica_names
from effactor_interpreters.durable.transactions.records import HOLDS_LOCK, LOCK_OF_WORKER
from effactor_interpreters.storage.database import Database, PermissionDenied
from effactor_interpreters.storage.postgres.sessions import TERMINATE_SESSION
from effactor_interpreters.storage.transactions import execute

_IS_OF_REPLICA: Final = HOLDS_LOCK.format(LOCK_OF_WORKER.format("$1"))
_LIST_CONNECTIONS: Final = f"SELECT pid FROM pg_locks WHERE {_IS_OF_REPLICA}"  # noqa: S608 - of constants
# This checks the lock again, because the transaction may have ended since we listed it.
_END_CONNECTION: Final = f"""
    SELECT {TERMINATE_SESSION} FROM pg_locks JOIN pg_stat_get_activity($2) USING (pid)
    WHERE {_IS_OF_REPLICA}
"""  # noqa: S608 - of constants


@final
class LostTransactions:
    """Remembers the replicas that this process has seen, under its earlier leases too."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._seen: set[str] = set()

    def remember(self, replicas: frozenset[str]) -> None:
        self._seen |= replicas

    def has_seen_others_than(self, replicas: frozenset[str]) -> bool:
        return not self._seen <= replicas

    async def end(self) -> None:
        """End the transactions of the replicas that are gone. After `StoreFailed`, call again."""
        # Take a copy first. A replica that joins during the query could be missing from its result.
        seen = self._seen.copy()
        for replica in sorted(seen - await self._database.read(replica_names)):
            for pid in await self._connections_of(replica):
                await self._end_connection(replica, pid)
            self._seen.discard(replica)

    async def _connections_of(self, replica: str) -> list[int]:
        try:
            rows = await self._database.read(partial(execute, _LIST_CONNECTIONS, replica))
        except PermissionDenied:
            LOG.warning(
                "cannot see whether the worker %s has left a transaction open; grant our database "
                "role SELECT on pg_locks and pg_database",
                replica,
            )
            return []
        return [pid for [pid] in rows]

    async def _end_connection(self, replica: str, pid: int) -> None:
        try:
            rows = await self._database.read(partial(execute, _END_CONNECTION, replica, pid))
        except PermissionDenied:
            LOG.error(
                "the lost worker %s keeps its row locks, because our database role may not end its "
                "connection %d; run `SELECT pg_terminate_backend(%d)` as a superuser; to prevent "
                "this, use one role for all runs and steps, and let it execute "
                "pg_terminate_backend",
                replica,
                pid,
                pid,
            )
            return
        if rows:
            text = "ended the connection %d, in which the worker %s had left a transaction open"
            LOG.warning(text, pid, replica)
