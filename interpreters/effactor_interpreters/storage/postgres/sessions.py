"""Finds and terminates the sessions that keep or await locks although their client has left them.

We put comments before our statements, by which `pg_stat_activity` shows two kinds of such sessions:

* A *stalled* session belongs to a process that was paused in the middle of a statement. While
  asyncpg prepares a statement, Postgres considers the session active, so its idle timeout does not
  apply. Any process terminates it, for as long as that is the case:
  https://github.com/MagicStack/asyncpg/issues/1276
* An *abandoned* session waits for a lock, and does not notice that we have closed its connection
  after a timeout or a cancellation. Each retry would use up another session, so we terminate it
  before we replace its connection. Its comment has a random id of that connection. A pid would not
  do: a pooler makes it up, and a restarted or promoted server gives it to another session.

We never use an abandoned connection again, and nobody waits for its result. So we terminate no
session that does other work. A commit that waits for a standby is left alone, because its change
would become visible before the standby has it.

The price is that a pooler cannot share our prepared statements between our connections.

Rejected:

* `lock_timeout` alone. A cancelled caller leaves long before it ends, and behind a pooler a lone
  statement could not have it without a transaction.
* Keeping the connection until the server answers. The callers who give up on one locked row would
  soon hold the whole pool, and a lock could not be told from a primary that has gone silent.
* `client_connection_check_interval`. It is a setting of the session, which a pooler does not keep.
* A cancel request. It also ends a commit's wait for a synchronous standby, so a retry could confirm
  a change that the next failover loses. And it can crash PgBouncer 1.18:
  https://github.com/pgbouncer/pgbouncer/pull/846
"""

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple, final
from uuid import uuid4
from weakref import WeakKeyDictionary

from effactor_interpreters.storage.transactions import Transaction, execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres.pool import AsyncpgConnection

# For how many seconds we look for an abandoned session. Its statement may still have been on the
# way when we first looked.
_REMEMBERED_FOR: Final = 60.0

# These statements also run before a migration, perhaps with the rights of an administrator, so they
# leave no name to `search_path`.
_READ_CLOCK: Final = """
    SELECT pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()),
        pg_catalog.current_setting('synchronous_commit')
"""
_IS_STALLED: Final = r"""
    state OPERATOR(pg_catalog.=) 'active'
    AND wait_event OPERATOR(pg_catalog.=) ANY ('{ClientRead,ClientWrite}')
    AND (pg_catalog.clock_timestamp() OPERATOR(pg_catalog.-) state_change) OPERATOR(pg_catalog.>)
        pg_catalog.substring(query, '^/\* effactor (\d+ ms) \*/')::pg_catalog.interval
"""
# Such a session will soon end by itself, or wait for a lock. An idle session may be a pooler's.
_IS_ABANDONED: Final = r"""
    pg_catalog.substring(query, '/\* connection (\S+) \*/')
        OPERATOR(pg_catalog.=) ANY ($1::pg_catalog.text[])
    AND state OPERATOR(pg_catalog.<>) 'idle'
    AND (wait_event OPERATOR(pg_catalog.=) 'SyncRep') IS NOT TRUE
"""
# A session belongs to the role that has logged in, so a role to which `?role=` has switched can
# neither see nor terminate it. This condition switches back, for its statement only. It uses no
# column, so Postgres evaluates it before it reads the sessions.
AS_LOGIN_ROLE: Final = "(SELECT pg_catalog.set_config('role', 'none', true)) IS NOT NULL"
TERMINATE_SESSION: Final = """pg_terminate_backend(CASE
    WHEN pg_has_role(usesysid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE') THEN pid
    WHEN set_config('role', 'none', true) IS NOT NULL THEN pid
END)"""
"""Terminates the session in a row of `pg_stat_activity`, which may be that of another login.

If the current role may not do that, it switches to the login role until the transaction ends:
https://www.postgresql.org/docs/current/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
"""
WAIT_FOR_DISK: Final = """CASE
    WHEN pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.<>) 'off' THEN true
    ELSE pg_catalog.set_config('synchronous_commit', 'on', true) IS NOT NULL
END"""
"""A condition that is true, and makes the commit of its transaction wait for the disk.

Each other level already does, and stays as it is. A setting of the session would not survive a
pooler: https://www.postgresql.org/docs/current/runtime-config-wal.html#GUC-SYNCHRONOUS-COMMIT
"""
_READ_CLOCK_AND_TERMINATE: Final = f"""
    {_READ_CLOCK}, pg_catalog.count(*), pg_catalog.count(
        CASE WHEN wait_event_type OPERATOR(pg_catalog.=) 'Lock' OR {_IS_STALLED}
        THEN pg_catalog.pg_terminate_backend(pid) END
    )
    FROM pg_catalog.pg_stat_activity
    WHERE {AS_LOGIN_ROLE}
        AND usename OPERATOR(pg_catalog.=) session_user
        AND datname OPERATOR(pg_catalog.=) pg_catalog.current_database()
        AND ({_IS_STALLED} OR {_IS_ABANDONED})
"""


class ServerCheck(NamedTuple):
    """What we regularly ask the server.

    Attributes:
        server_time: Its Unix time.
        synchronous_commit: That setting in the session that has asked.
        remaining: How many stalled or abandoned sessions have yet to end.
    """

    server_time: float
    synchronous_commit: str
    remaining: int


def stall_mark(idle_timeout: float) -> str:
    """Return the comment that lets any process terminate a statement that stalls for this long."""
    return f"/* effactor {idle_timeout * 1000:.0f} ms */"


def connection_mark(connection_id: str) -> str:
    """Return the comment by which we find a statement after we have abandoned its connection."""
    return f"/* connection {connection_id} */"


def terminate_sessions(abandoned: Sequence[str]) -> Transaction[ServerCheck]:
    """Terminate the stalled sessions, and those of the *abandoned* connections that await locks."""
    [[server_time, level, remaining, _]] = yield from execute(_READ_CLOCK_AND_TERMINATE, abandoned)
    return ServerCheck(server_time, level, remaining)


def read_clock() -> Transaction[ServerCheck]:
    """Check the server for a role that may not terminate sessions."""
    [[server_time, level]] = yield from execute(_READ_CLOCK)
    return ServerCheck(server_time, level, 0)


@final
class AbandonedConnections:
    """The connections that one `PostgresDatabase` has aborted. Several threads may use this."""

    def __init__(self) -> None:
        self._ids: WeakKeyDictionary[AsyncpgConnection, str] = WeakKeyDictionary()
        self._aborted_at: dict[str, float] = {}  # monotonic times, by the id of the connection
        self._unchecked: set[str] = set()

    @property
    def needs_check(self) -> bool:
        """Whether we have aborted a connection since we last looked for their sessions."""
        return bool(self._unchecked)

    def id_of(self, connection: AsyncpgConnection) -> str:
        """Return the id of a connection, which no other connection of any process ever has."""
        if connection not in self._ids:
            self._ids[connection] = uuid4().hex
        return self._ids[connection]

    def add(self, connection_id: str) -> None:
        self._aborted_at[connection_id] = time.monotonic()
        self._unchecked.add(connection_id)

    def ids(self) -> list[str]:
        return list(self._aborted_at)

    def on_checked(self, ids: Sequence[str]) -> None:
        """Record that no session of these connections waits now, and forget the old ones."""
        self._unchecked.difference_update(ids)
        oldest = time.monotonic() - _REMEMBERED_FOR
        for connection_id in ids:
            if self._aborted_at.get(connection_id, oldest) < oldest:
                self._aborted_at.pop(connection_id, None)
