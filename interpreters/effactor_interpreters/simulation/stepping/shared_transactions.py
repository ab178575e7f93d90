"""`SimulatedPostgres`: keep durable runs in memory, while `connection=` uses a real Postgres.

As in production, `start` and `signal` only insert a request, which is admitted after the commit.
Here the request's row waits outside of the table until the user's transaction commits. The server
tells us which calls have committed: each call sends a notification in the user's transaction.
Postgres delivers the notifications exactly at the commit, and drops those from a savepoint that was
rolled back.

Invariants:

* The rows are inserted and admitted in the same step as the commit, so no crash can come in
  between.
* A second transaction that starts the same id waits for the first. In production it waits at a
  unique index; here it waits for an advisory lock on the real server.

A call always reads the latest state of the runs, even if its transaction has an older snapshot.
Only a second `start` of one id fails to serialize.

Rejected: hooks in each driver. They would miss a COMMIT in raw SQL, and we would have to track
savepoints ourselves.
"""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)
from effactor_interpreters.simulation.servers.postgres import CHANNEL, PostgresWatchers
from effactor_interpreters.simulation.stepping.outside import SimulatedDatabase
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA
from effactor_interpreters.storage.schema import REQUEST_COLUMNS
from effactor_interpreters.storage.sqlite.database import run_transaction
from effactor_interpreters.storage.transactions import Row, Transaction, execute, lock

if TYPE_CHECKING:
    from effactor_interpreters.storage.user_connections import UserConnection

# The SQL that we run in the user's transaction for each call. It sends the call's number in a
# NOTIFY, which arrives at commit. It also appends the number to a transaction-local setting, which
# lists the calls so far. A rollback to a savepoint undoes both.
_MARK: Final = """
    SELECT current_database(), current_setting('transaction_isolation'),
        set_config('effactor.marks', concat(current_setting('effactor.marks', true), ' {0}'), true),
        pg_notify('{1}', '{0}')
"""
_WITH_SNAPSHOT: Final = frozenset({"repeatable read", "serializable"})
_FAIL_TO_SERIALIZE: Final = """
    DO $$ BEGIN
        RAISE serialization_failure
        USING MESSAGE = 'could not serialize access due to concurrent update';
    END $$
"""


class _Request(NamedTuple):
    """A row of `effactor_requests`. *columns* has the values of `REQUEST_COLUMNS`."""

    run: str
    kind: str
    columns: Row


class _Call(NamedTuple):
    """A call of `start` or `signal` that waits until the user's real transaction commits."""

    database: SimulatedPostgres
    requests: Sequence[_Request]


class _WaitingCalls:
    """The calls in one simulated run that wait for a commit, keyed by serial number."""

    def __init__(self, connections: OpenConnections) -> None:
        self.calls: dict[str, _Call] = {}
        self.numbers = count(1)
        self.watchers = connections.state(PostgresWatchers).watchers
        for watcher in self.watchers:
            watcher.take_notifications()  # the first call makes the watcher start listening
        connections.after_transaction.append(self._store_committed)

    def _store_committed(self) -> None:
        for watcher in self.watchers if self.calls else ():
            for number in watcher.take_notifications():
                if call := self.calls.pop(number, None):
                    call.database.write_now(partial(_insert, call.requests))
                    call.database.after_commit()
                    call.database.hints.wake_all()

    def end(self) -> None:
        self.calls.clear()


class SimulatedPostgres(SimulatedDatabase):
    """An in-memory database whose requests appear when the user's real transaction commits.

    It implements `TakesConnections` and `FollowsCommits`.
    """

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.after_commit: Callable[[], None] = lambda: None

    def write_now[A](self, make: Callable[[], Transaction[A]]) -> A:
        return self.apply(partial(run_transaction, make))

    async def write_within[A](
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Return the result of `make()`, and insert its requests when *connection* commits.

        The transaction must change no other table than `effactor_requests`.

        Raises:
            ValueError: If *connection* has no open transaction in one of the `servers` databases.
        """
        connections = current_connections.require()
        waiting = connections.state(_WaitingCalls)
        number = str(next(waiting.numbers))
        on_server = partial(connection.run, DEFAULT_SCHEMA)
        mark = execute(_MARK.format(number, CHANNEL))
        [[database, isolation, numbers, _]] = await on_server(mark)
        if all(watcher.database != database for watcher in waiting.watchers):
            raise ValueError(
                f"connection leads to the database {database}, whose commits the simulation cannot "
                "follow; add its URL to servers="
            )
        calls = [waiting.calls[each] for each in numbers.split() if each in waiting.calls]
        earlier = [request for call in calls if call.database is self for request in call.requests]
        attempt = partial(run_transaction, partial(_with_new_requests, earlier, make))
        result, requests = self.run_and_roll_back(attempt)
        for run in [request.run for request in requests if request.kind == "start"]:
            await on_server(lock(f"start {run}"))
            try:
                result, requests = self.run_and_roll_back(attempt)
            except Exception:
                # Another transaction has taken the id meanwhile, which a snapshot would not show.
                if isolation in _WITH_SNAPSHOT:
                    await on_server(execute(_FAIL_TO_SERIALIZE))
                raise
        waiting.calls[number] = _Call(self, requests)
        return result


def _insert(requests: Sequence[_Request]) -> Transaction[None]:
    for request in requests:
        parameters = ", ".join(f"${n}" for n in range(1, len(request.columns) + 1))
        sql = f"INSERT INTO effactor_requests ({REQUEST_COLUMNS}) VALUES ({parameters})"  # noqa: S608 - of constants
        yield from execute(sql, *request.columns)


def _with_new_requests[A](
    earlier: Sequence[_Request], make: Callable[[], Transaction[A]]
) -> Transaction[tuple[A, list[_Request]]]:
    """Run `make()` after its transaction's *earlier* requests; also return those that it adds."""
    yield from _insert(earlier)
    [[last]] = yield from execute("SELECT coalesce(max(n), 0) FROM effactor_requests")
    result = yield from make()
    sql = f"SELECT run, kind, {REQUEST_COLUMNS} FROM effactor_requests WHERE n > $1"  # noqa: S608 - of constants
    rows = yield from execute(sql, last)
    return result, [_Request(run, kind, columns) for run, kind, *columns in rows]
