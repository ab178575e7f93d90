"""`PostgresDatabase`: runs transactions on a Postgres server that many processes can share.

Invariants:

* A process that is paused inside a transaction loses its locks after `idle_timeout`. The server
  enforces that between statements. It has no such timeout in the middle of a statement, which is
  where asyncpg waits whenever it prepares one. So each process also terminates the stalled
  transactions of other processes.
* A lock does not make us use more sessions than we have connections. We terminate a session that
  still waits before we replace its connection. sessions.py explains both terminations.
* A transaction is retried only if it has stored nothing, or if its caller allows that. This also
  holds for each member of a batch: see batches.py.
* A connection that was closed while it was idle costs the caller no error. Each transaction begins
  with a statement that we may repeat on a new connection, and a script directly follows a read.
* Notifications, the renewals of a `Durable`'s lease, and those of actors' leases each have a
  dedicated connection, in addition to `pool_size`.
* A frozen server delays a statement for at most `STATEMENT_TIMEOUT`, and hardly delays `close`.
  A member of a batch may wait twice, because it runs alone if a statement of the batch times out.
  Only the scripts that create or migrate the tables get more time, and a user's `connect_timeout`.
  Time in which our own event loop is blocked does not count.
* A confirmed write has waited for the disk. If we find `synchronous_commit` off, even a lone
  statement gets a transaction that turns it on. We look before a connection's first lone statement,
  and at each check of the server.
* No store is opened while commit 0cfd336ad has another for the same URL, and none is created unless
  we know that it has none: see earlier_address.py.
* No message shows the password: see url.py.
"""

from __future__ import annotations

import asyncio
import math
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast, final
from weakref import WeakSet

from effactor._internal.arguments import import_optional
from effactor_interpreters.storage.database import (
    LACKS_CHARACTER,
    POLL_INTERVAL,
    CommitUnknown,
    DataRejected,
    Hints,
    PermissionDenied,
    UnsupportedCharacter,
)
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.loop_time import Countdown, LoopTimeout
from effactor_interpreters.storage.postgres.batches import Batcher
from effactor_interpreters.storage.postgres.connector import Connector
from effactor_interpreters.storage.postgres.destination import destination_of
from effactor_interpreters.storage.postgres.earlier_address import earlier_destination
from effactor_interpreters.storage.postgres.hints import NotifyHints
from effactor_interpreters.storage.postgres.migrations import (
    FORMAT_TABLE,
    script_to_apply,
    script_to_create,
)
from effactor_interpreters.storage.postgres.pool import TOO_MANY_CONNECTIONS, ConnectionPool
from effactor_interpreters.storage.postgres.schema import in_schema, migrations_command
from effactor_interpreters.storage.postgres.server_clock import ServerClock
from effactor_interpreters.storage.postgres.sessions import (
    WAIT_FOR_DISK,
    AbandonedConnections,
    connection_mark,
    read_clock,
    stall_mark,
    terminate_sessions,
)
from effactor_interpreters.storage.postgres.url import DEFAULT_POOL_SIZE, PostgresUrl
from effactor_interpreters.storage.schema import (
    REQUIRED_COLUMN,
    check_format,
    missing_changes,
    not_migrated_message,
    too_old_message,
)
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from effactor_interpreters.storage.postgres.batches import Batch, Mode
    from effactor_interpreters.storage.postgres.destination import Destination
    from effactor_interpreters.storage.postgres.pool import AsyncpgConnection
    from effactor_interpreters.storage.transactions import Row, Statement, Transaction
    from effactor_interpreters.storage.user_connections import UserConnection

A = TypeVar("A")

STATEMENT_TIMEOUT: Final = 10.0
"""The time limit in seconds for one statement, and also for retrying a transaction."""
# The seconds after which the server ends a transaction's wait for a lock. This only matters if
# we have not terminated the session, because our process has died or our role may not do that.
_LOCK_TIMEOUT: Final = 2 * STATEMENT_TIMEOUT
# A batch gives up much sooner, so that one locked row does not hold up all members. This is below
# the server's default `deadlock_timeout`, so it also ends the deadlocks that a batch takes part in.
_BATCH_LOCK_TIMEOUT: Final = 0.2
# The time limit for an SQL script, in seconds. It exceeds the time that a migration may spend
# waiting for a table lock.
_SCRIPT_TIMEOUT: Final = 120.0
_RETRY_PAUSE: Final = 0.1  # how many seconds we wait before retrying
_PREPARED_STATEMENTS: Final = 200  # the size of each connection's statement cache
# The seconds after which we prepare a statement again, to get a new query plan. A plan that was
# made for a small table scans the whole table. A new plan accounts for the table's growth, even
# before the next ANALYZE.
_PLAN_LIFETIME: Final = 10

# Query the catalog directly. `to_regclass()` may answer from a cache that was filled before we
# acquired a lock. This statement runs before a migration, perhaps with the rights of an
# administrator, so it leaves no name to `search_path`.
_FIND_TABLE: Final = """
    SELECT 1 FROM pg_catalog.pg_tables
    WHERE schemaname OPERATOR(pg_catalog.=) $1 AND tablename OPERATOR(pg_catalog.=) $2
"""
_FIND_COLUMN: Final = """
    SELECT 1 FROM pg_catalog.pg_attribute
    JOIN pg_catalog.pg_class AS class ON class.oid OPERATOR(pg_catalog.=) attrelid
    JOIN pg_catalog.pg_namespace AS space ON space.oid OPERATOR(pg_catalog.=) relnamespace
    WHERE nspname OPERATOR(pg_catalog.=) $1 AND relname OPERATOR(pg_catalog.=) $2
        AND attname OPERATOR(pg_catalog.=) $3
"""
_READ_FORMAT: Final = (
    "SELECT format, identity, pg_catalog.current_setting('server_encoding') FROM effactor_format"
)

_CHECKS_PER_IDLE_TIMEOUT: Final = 2
_MAX_CHECKS_IN_A_ROW: Final = 50
_CHECK_PAUSE: Final = 0.01  # the seconds between two checks in a row
# The share of the idle timeout after which a transaction may end before a COMMIT reaches it.
_OLD_TRANSACTION: Final = 0.8

NO_TABLE: Final = "42P01"
"""The SQLSTATE error code for "undefined table"."""
READ_ONLY: Final = "25006"
"""The SQLSTATE error code with which a standby refuses to write or to listen."""
_NO_COLUMN: Final = "42703"
_NO_PRIVILEGE: Final = "42501"
_NO_DATABASE: Final = "3D000"
_UNSUPPORTED_CHARACTER: Final = "22P05"
_NO_SQLSTATE: Final = ""  # a network error has no SQLSTATE
_POOLER_ADVICE: Final = "; behind a pooler, add prepared_statements=off to the options in the URL"
_ADVICE: Final = {
    _NO_SQLSTATE: "; check the server, and the host, port and options in the URL",
    READ_ONLY: "; name the primary in the URL, or all hosts and target_session_attrs=read-write",
    "26000": _POOLER_ADVICE,
    "28P01": (
        "; check the user and the password, which comes from the first of these that has one: "
        "the URL, its service, PGPASSWORD, a password file (chmod 600)"
    ),
    _NO_DATABASE: "; create it, or name another in the URL",
    _NO_PRIVILEGE: "; grant the user USAGE on the schema, and all rights on the tables effactor_*",
    "42704": "; if that is an option of the URL, correct its name or remove it",
    "42P05": _POOLER_ADVICE,
    "53100": "; free some space on the disk of the server",
    TOO_MANY_CONNECTIONS: (
        f"; a replica opens up to 4 connections beside its pool ({DEFAULT_POOL_SIZE} by default), "
        "so allow more, or set pool_size= in the URL of each process"
    ),
}
# SQLSTATE prefixes which mean that the connection is gone: network error, shutdown, idle timeout.
_CONNECTION_ENDED: Final = ("08", "57P", "25P03")
# SQLSTATE prefixes that are worth a retry: conflict or deadlock, lack of resources, cancellation.
_TRANSIENT: Final = ("40", "53", "57")
# SQLSTATE prefixes which blame the data: a bad value, a violated constraint, an exceeded size.
_BAD_DATA: Final = ("22", "23", "54")


def sqlstate_of(error: BaseException | None) -> str | None:
    """Return the SQLSTATE code of an asyncpg, psycopg, psycopg2 or pg8000 error, if it has one."""
    if error is not None and type(error).__module__.startswith("pg8000."):
        # Its first argument has the fields of the server's message, by their letters:
        # https://www.postgresql.org/docs/current/protocol-error-fields.html
        fields = error.args[0] if error.args else None
        return cast("dict[str, str]", fields).get("C") if isinstance(fields, dict) else None
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)


class ServerIsFull(Exception):
    """The server has refused a connection to a caller of `write_on` that does not wait for room."""


class _DriverError(Exception):
    """A summary of an asyncpg error. It omits the traceback, whose frames hold the password.

    Attributes:
        reason: A one-line description, with advice on how to fix the problem.
        may_be_committed: Whether the server may have received the commit.
    """

    def __init__(
        self, error: Exception, *, is_commit: bool = False, timeout: float | None = None
    ) -> None:
        super().__init__()
        sqlstate = sqlstate_of(error) or _NO_SQLSTATE
        self.sqlstate: str = sqlstate
        is_bad_value = isinstance(error, UnicodeError)
        is_of_network = sqlstate == _NO_SQLSTATE and not is_bad_value
        has_ended = is_of_network or sqlstate.startswith(_CONNECTION_ENDED)
        self.is_transient: bool = has_ended or sqlstate.startswith(_TRANSIENT)
        # Whether the pool's other connections are probably unusable too. A server may be
        # read-only after a failover.
        self.invalidates_pool: bool = has_ended or sqlstate == READ_ONLY
        self.has_no_connection: bool = sqlstate == TOO_MANY_CONNECTIONS
        self.may_be_committed: bool = is_commit and has_ended
        self.is_timeout: bool = isinstance(error, TimeoutError)
        if self.is_timeout:
            seconds = timeout or STATEMENT_TIMEOUT
            text = str(error) or f"no answer in {seconds:g} seconds"
            self.reason: str = f"{text}; check the server and the network"
        elif sqlstate == _UNSUPPORTED_CHARACTER:
            self.reason = LACKS_CHARACTER
        else:
            text = str(error) or repr(error)
            self.reason = text.splitlines()[0] + _ADVICE.get(sqlstate, "")

    def allows_retry(self, *, is_repeatable: bool) -> bool:
        if self.is_timeout:
            return False  # the caller has already waited for as long as retries may take
        return self.is_transient and (is_repeatable or not self.may_be_committed)


def reason_of(error: Exception, timeout: float | None = None) -> str:
    """Describe an asyncpg error in one line, with advice on how to fix the problem.

    *timeout* is the time limit that the caller has set, if it is not `STATEMENT_TIMEOUT`.
    """
    return _DriverError(error, timeout=timeout).reason


@final
class PostgresDatabase:
    """A `Database` on a server.

    Attributes:
        schema: The Postgres schema that contains our tables.
        idle_timeout: Seconds for which the server lets a transaction wait for its next statement.
    """

    poll_interval: float = POLL_INTERVAL

    def __init__(self, where: str, url: str, argument: str = "store") -> None:
        parsed = PostgresUrl.parse(where, url, argument)
        self.path: str = parsed.name
        self.holds_unicode: bool = True
        self.idle_timeout: float = 5.0
        asyncpg = import_optional(f"{where}: a store in Postgres", "asyncpg", "asyncpg", "postgres")
        self.schema: str = parsed.schema
        cache_size = _PREPARED_STATEMENTS if parsed.prepares else 0
        self._connect_with_asyncpg = partial(
            asyncpg.connect,
            statement_cache_size=cache_size,
            max_cached_statement_lifetime=_PLAN_LIFETIME,
        )
        self._where = where
        self._destination = destination_of(where, parsed)
        self._earlier_destination = earlier_destination(parsed, self._destination)
        self._connector = Connector(self._connect_with_asyncpg, self._destination)
        self._abandoned = AbandonedConnections()
        self._pool = ConnectionPool(self._connect_after_check, parsed.pool_size)
        self._pool_size = parsed.pool_size
        self._batcher: Batcher | None = None
        self._hint_pool = self.new_reserved_pool()
        self._urgent_pool = self.new_reserved_pool()
        self._notify_hints = NotifyHints(self, self._hint_pool, self._check_server)
        self.hints: Hints = self._notify_hints
        self._has_reached_server = False
        # The store's unique id; None until the tables are checked.
        self._identity: str | None = None
        # Whether the last call of `_check_tables` found migrations that were not yet applied.
        self._lacks_migrations = False
        self._clock = ServerClock()
        self._server_checked = -math.inf  # when `_check_server` last sent its statement (monotonic)
        self._checked_connections: WeakSet[AsyncpgConnection] = WeakSet()
        # Whether any of our sessions has ever had `synchronous_commit` off.
        self._commits_skip_disk = False

    async def start(self) -> None:
        """Connect, create the tables if they are missing, and check their format."""
        self._pool.open()
        self._hint_pool.open()
        self._urgent_pool.open()
        await self._check_tables()

    async def open_listening_connection(self) -> None:
        """Open the connection for notifications, before steps can use up the server's limit."""
        if not self._hint_pool.is_in_use:
            ping = partial(execute, "SELECT 1")
            await self._transact(ping, is_repeatable=True, pool=self._hint_pool)

    def new_reserved_pool(self) -> ConnectionPool:
        """Return a pool of one further connection, which stays open until the pool is closed."""
        return ConnectionPool(self._connect, 1, is_reserved=True)

    def replace_connections(self) -> None:
        """Close the connections of the general pool. It opens new ones when it needs them."""
        self._pool.expire()

    async def close(self) -> None:
        """Close the connections. Any later transaction uses a temporary connection."""
        try:
            await self._notify_hints.close()
            await self._current_batcher().wait_for_abandoned_batches()
        finally:
            self._pool.close()
            self._hint_pool.close()
            self._urgent_pool.close()

    # ------------------------------------------------------------ checking and migrating the schema

    async def has_tables(self) -> bool:
        """Return whether effactor's tables exist, without creating them."""
        exists = await self._transact(partial(_store_exists, self.schema), is_repeatable=True)
        self._has_reached_server = True
        if self._earlier_destination is not None:
            await self._refuse_earlier_store(self._earlier_destination, has_tables=exists)
        return exists

    async def _refuse_earlier_store(self, earlier: Destination, *, has_tables: bool) -> None:
        """Raise `ValueError` if the service may have its data in the *earlier* database."""
        change = (
            f"{self._where}: this URL leads to {self._destination.name}, as it does in psql, but "
            f"effactor of commit 0cfd336ad has used {earlier.name}"
        )
        way_out = (
            "write the one that you mean as postgresql://user@host:port/database, without host=, "
            "port= and dbname=; in Django, set HOST, PORT and NAME"
        )
        try:
            identity = await self._identity_at(earlier)
        except _DriverError as error:
            if has_tables or error.sqlstate == _NO_DATABASE:
                return
            reason = error.reason
        else:
            if identity is None:
                return
            if has_tables and identity == await self._transact(_read_identity, is_repeatable=True):
                return  # two addresses of one database
            raise ValueError(f"{change}, which has a store; {way_out}")
        raise ValueError(f"{change}, which may have a store ({reason}); {way_out}")

    async def _identity_at(self, destination: Destination) -> str | None:
        """Return the id of the store in another database, or None if that has no store."""
        connector = Connector(self._connect_with_asyncpg, destination)
        try:
            connection = await connector.connect(STATEMENT_TIMEOUT)
        except Exception as error:
            raise _DriverError(error) from None
        try:
            if not await _run(connection, self.schema, _store_exists(self.schema)):
                return None
            return await _run(connection, self.schema, _read_identity())
        finally:
            connection.terminate()

    async def migrate(self) -> None:
        """Apply the missing migration statements, each in its own transaction."""
        if self._identity is None:
            await self._check_tables()
        if self._lacks_migrations:
            for change in await self.read(missing_changes):
                await self._run_script(script_to_apply(self.schema, change))
            self._lacks_migrations = False

    async def _check_tables(self) -> None:
        if not await self.has_tables():
            await self._run_script(script_to_create(self.schema))
        read = partial(execute, _READ_FORMAT)
        [[stored_format, identity, encoding]] = await self._transact(read, is_repeatable=True)
        self.holds_unicode = encoding == "UTF8"
        check_format(self.path, stored_format)
        self._lacks_migrations = bool(await self._transact(missing_changes, is_repeatable=True))
        if self._lacks_migrations:
            find_column = partial(execute, _FIND_COLUMN, self.schema, *REQUIRED_COLUMN)
            if not await self._transact(find_column, is_repeatable=True):
                raise StoreFailed(self.path, too_old_message())
        self._identity = identity

    async def _run_script(self, script: str) -> None:
        """Run an SQL script that contains its own BEGIN and COMMIT."""
        timeout = self._connector.time_limit(STATEMENT_TIMEOUT)
        try:
            connection = await self._pool.acquire(timeout)
            timeout = _SCRIPT_TIMEOUT
            try:
                with LoopTimeout(timeout):
                    await connection.execute(script)
            except BaseException:
                self._pool.abort(connection)
                raise
            self._pool.release(connection)
        except Exception as error:
            reason = _DriverError(error, timeout=timeout).reason
        else:
            return
        # Raise outside of `except` so that asyncpg's error is not chained: its frames hold the
        # password.
        raise StoreFailed(self.path, reason)

    def _needs_migration(self, sqlstate: str | None) -> bool:
        return self._lacks_migrations and sqlstate in {NO_TABLE, _NO_COLUMN}

    def _migration_advice(self) -> str:
        return (
            f"{not_migrated_message()}, or apply the SQL from `{migrations_command(self.schema)}`"
        )

    # ------------------------------------------------------------ transactions

    async def identity(self) -> str:
        """Return the random id that was stored when the tables were created."""
        return await self.read(_read_identity)

    def now(self, process_time: float) -> float:
        """Return the Unix time on the server's clock; see `Database.now`."""
        server_time = self._clock.now()
        return process_time if server_time is None else server_time

    async def read(self, make: Callable[[], Transaction[A]]) -> A:
        """Run read-only statements."""
        if self._identity is None:
            await self._check_tables()
        return await self._transact(make, is_repeatable=True)

    async def write(
        self,
        make: Callable[[], Transaction[A]],
        *,
        is_one_statement: bool = False,
        is_repeatable: bool = False,
    ) -> A:
        """Run a transaction; see `Database.write`."""
        if self._identity is None:
            await self._check_tables()
        mode: Mode = "statement" if is_one_statement else "transaction"
        return await self._transact(make, mode, is_repeatable=is_repeatable)

    async def write_unflushed(
        self, make: Callable[[], Transaction[A]], *, is_urgent: bool = False
    ) -> A:
        """Run statements that commit one by one; see `Database.write_unflushed`."""
        if self._identity is None:
            await self._check_tables()
        transact = partial(self._transact, make, "unflushed", is_repeatable=True)
        if is_urgent:
            with suppress(ServerIsFull):
                return await transact(pool=self._urgent_pool, waits_for_room=False)
        return await transact()

    async def write_on(
        self,
        pool: ConnectionPool,
        make: Callable[[], Transaction[A]],
        *,
        is_one_statement: bool,
        waits_for_room: bool,
    ) -> A:
        """Run a repeatable transaction on a reserved pool. Another thread may call this.

        Raises:
            ServerIsFull: If the server refuses the connection, unless *waits_for_room* is true.
        """
        return await self._transact(
            make,
            "statement" if is_one_statement else "transaction",
            is_repeatable=True,
            pool=pool,
            waits_for_room=waits_for_room,
        )

    async def write_within(
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Run our statements inside the transaction that is open on a user's connection.

        Raises:
            ValueError: If the connection leads to a different database, because no worker would see
                our changes there. Also if the connection has no open transaction, because the user
                could then not roll our changes back.
        """
        if self._identity is None:
            await self._check_tables()
        try:
            return await connection.run(self.schema, self._in_these_tables(make()))
        except Exception as error:
            # Detect missing tables from the error. Checking the catalog beforehand would cost about
            # a third of the call's time.
            sqlstate = sqlstate_of(error) or sqlstate_of(error.__cause__)
            if sqlstate != NO_TABLE and not self._needs_migration(sqlstate):
                raise
        if self._needs_migration(sqlstate):
            raise StoreFailed(self.path, self._migration_advice())
        raise self._other_tables()

    def _in_these_tables(self, transaction: Transaction[A]) -> Transaction[A]:
        rows = yield from execute("SELECT identity FROM effactor_format")
        if [identity for [identity] in rows] != [self._identity]:
            raise self._other_tables()
        return (yield from transaction)

    def _other_tables(self) -> ValueError:
        return ValueError(
            f"connection does not lead to the tables of {self.path}; connect it to that database"
        )

    async def _transact(
        self,
        make: Callable[[], Transaction[A]],
        mode: Mode = "read",
        *,
        is_repeatable: bool,
        pool: ConnectionPool | None = None,
        waits_for_room: bool = True,
    ) -> A:
        """Run a transaction, retrying transient errors for up to `STATEMENT_TIMEOUT`.

        Nothing is retried until we have used the server successfully once.
        """
        pool = pool or self._pool
        attempt = partial(self._attempt, pool, make, mode, is_repeatable=is_repeatable)
        if pool is self._pool:
            attempt = partial(self._current_batcher().run, make, mode, attempt)
        retry_time: Countdown | None = None  # it begins at the first failure
        may_be_committed = False
        try:
            while True:
                try:
                    return await attempt()
                except _DriverError as error:
                    if error.has_no_connection and not waits_for_room:
                        raise ServerIsFull from None
                    reason = error.reason
                    sqlstate = error.sqlstate
                    if self._needs_migration(error.sqlstate):
                        reason = self._migration_advice()
                    may_repeat = error.allows_retry(is_repeatable=is_repeatable)
                    may_be_committed = may_be_committed or error.may_be_committed
                    if error.invalidates_pool:
                        pool.expire()
                    if sqlstate == READ_ONLY:
                        self._connector.restore_order()
                retry_time = retry_time or Countdown(STATEMENT_TIMEOUT)
                if not may_repeat or not self._has_reached_server or retry_time.has_ended:
                    break
                await asyncio.sleep(_RETRY_PAUSE)
        finally:
            if retry_time is not None:
                retry_time.cancel()
        # Raise outside of `except` so that asyncpg's error is not chained: its frames hold the
        # password.
        if may_be_committed and mode in {"statement", "transaction"}:
            raise CommitUnknown(self.path, f"{reason}; the change may have been stored")
        if sqlstate == _NO_PRIVILEGE:
            raise PermissionDenied(self.path, reason)
        if sqlstate == _UNSUPPORTED_CHARACTER:
            raise UnsupportedCharacter(self.path, reason)
        if sqlstate.startswith(_BAD_DATA):
            raise DataRejected(self.path, reason)
        raise StoreFailed(self.path, reason)

    def _current_batcher(self) -> Batcher:
        """Return the batcher of this event loop. After a fork, the old loop's callers are gone."""
        if self._batcher is None or self._batcher.loop is not asyncio.get_running_loop():
            self._batcher = Batcher(self._pool_size, self._attempt_batch)
        return self._batcher

    async def _attempt_batch(self, batch: Batch) -> None:
        """Run a batch once. Its members run alone unless we give them results or an error."""
        mode: Mode = "read" if batch.mode == "read" else "transaction"
        try:
            results = await self._attempt(
                self._pool, batch.transaction, mode, is_repeatable=True, batch=batch
            )
        except _DriverError as error:
            if error.invalidates_pool:
                self._pool.expire()
            may_be_stored = batch.is_committing and error.may_be_committed
            is_server_silent = error.is_timeout and not batch.has_begun
            if may_be_stored or is_server_silent:
                batch.fail(error)  # `_transact` decides for each member whether it is repeated
            elif error.is_timeout:
                self._current_batcher().pause()  # the server may only be slow to move the values
        except BaseException:
            if batch.is_committing:  # and somebody has cancelled all tasks, for example
                lost = ConnectionAbortedError("the wait for the commit was interrupted")
                batch.fail(_DriverError(lost, is_commit=True))
            raise
        else:
            batch.succeed(results)

    async def _attempt(
        self,
        pool: ConnectionPool,
        make: Callable[[], Transaction[A]],
        mode: Mode,
        *,
        is_repeatable: bool,
        batch: Batch | None = None,
    ) -> A:
        connection = await self._acquire(pool)
        connection_id = self._abandoned.id_of(connection)
        is_clean = False  # whether the connection can serve another transaction
        try:
            is_lone_write = mode == "statement"
            is_unchecked = is_lone_write and connection not in self._checked_connections
            if is_unchecked or self._is_check_due():
                await self._check_server(connection)
            begins = mode == "transaction" or (is_lone_write and self._commits_skip_disk)
            milliseconds = self.idle_timeout * 1000
            mark = connection_mark(connection_id)
            # The statement that takes a lease keeps its lock while the server sends a large state.
            if begins or mode == "unflushed":
                mark = stall_mark(self.idle_timeout) + mark
            alive_at = 0.0  # when we sent a request that the transaction has since answered
            if begins:
                alive_at = time.monotonic()
                lock_timeout = _LOCK_TIMEOUT if batch is None else _BATCH_LOCK_TIMEOUT
                begin = (
                    f"BEGIN ISOLATION LEVEL READ COMMITTED {connection_mark(connection_id)}; "
                    f"SET LOCAL idle_in_transaction_session_timeout = {milliseconds:.0f}; "
                    f"SET LOCAL lock_timeout = '{lock_timeout:g}s'; "
                    f"SELECT {WAIT_FOR_DISK}"
                )
                await _command(connection, begin)
            elif not is_repeatable:
                # If the statement itself found the connection closed, we could not tell whether it
                # was stored. Only a round trip finds out: a proxy may tell us of the close only
                # when we send something.
                await _command(connection, "SELECT 1")
            try:
                work = _run(connection, self.schema, make(), mark=mark, commits_each=not begins)
                result = await (work if batch is None else _in_time_of_batch(work))
                if begins:
                    await self._confirm_transaction(connection, alive_at)
                    if batch is not None:
                        batch.before_commit()
            except _DriverError:
                raise
            except Exception:
                if begins:
                    await _command(connection, "ROLLBACK")
                is_clean = True
                raise
            if begins:
                await _command(connection, "COMMIT", is_commit=True)
            is_clean = True
            return result
        finally:
            if is_clean:
                pool.release(connection)
            else:
                self._abandoned.add(connection_id)
                pool.abort(connection)

    async def _confirm_transaction(self, connection: AsyncpgConnection, alive_at: float) -> None:
        """Make sure that a transaction which was open at the time *alive_at* is still open.

        If our loop was blocked, the server may have ended the idle transaction. After a COMMIT, we
        could not tell that nothing was stored. So ask first. Ask again only after a whole idle
        timeout, or a loop that is always slow would ask for ever, and so keep its locks.
        """
        old_age = self.idle_timeout * _OLD_TRANSACTION
        while (now := time.monotonic()) - alive_at >= old_age:
            alive_at = now
            old_age = self.idle_timeout
            await _command(connection, "SELECT 1")

    # ------------------------------------------------------------ connections and their sessions

    async def _connect(self) -> AsyncpgConnection:
        return await self._connector.connect(STATEMENT_TIMEOUT)

    async def _connect_after_check(self) -> AsyncpgConnection:
        """Open a connection for the pool, once the sessions of its aborted connections have ended.

        Without a connection for notifications, the first statement of the new connection ends them.
        """
        if self._abandoned.needs_check:
            await self._notify_hints.request_check()
        return await self._connect()

    async def _acquire(self, pool: ConnectionPool) -> AsyncpgConnection:
        timeout = self._connector.time_limit(STATEMENT_TIMEOUT)
        try:
            return await pool.acquire(timeout)
        except Exception as error:
            raise _DriverError(error, timeout=timeout) from None

    def _is_check_due(self) -> bool:
        age = time.monotonic() - self._server_checked
        is_recent = age < self.idle_timeout / _CHECKS_PER_IDLE_TIMEOUT
        return not is_recent or self._abandoned.needs_check or self._clock.now() is None

    async def _check_server(self, connection: AsyncpgConnection) -> None:
        """Read the server's clock, and terminate the sessions that were stalled or abandoned."""
        abandoned = self._abandoned.ids()
        # A session takes a moment to reach its lock, and to end. So look again until none is left.
        for _ in range(_MAX_CHECKS_IN_A_ROW):
            asked_at = time.monotonic()
            self._server_checked = asked_at
            try:
                check = await _run(connection, self.schema, terminate_sessions(abandoned))
            except _DriverError as error:
                if error.is_transient:
                    raise
                # This role may lack permission to terminate sessions, and we can work without that.
                check = await _run(connection, self.schema, read_clock())
            self._clock.on_reading(check.server_time, asked_at)
            self._checked_connections.add(connection)
            if check.synchronous_commit == "off":
                self._commits_skip_disk = True
            if not check.remaining or not self._abandoned.needs_check:
                break
            await asyncio.sleep(_CHECK_PAUSE)
        self._abandoned.on_checked(abandoned)


async def _command(connection: AsyncpgConnection, sql: str, *, is_commit: bool = False) -> None:
    try:
        with LoopTimeout(STATEMENT_TIMEOUT):
            await connection.execute(sql)
    except Exception as error:
        raise _DriverError(error, is_commit=is_commit) from None


async def _run(
    connection: AsyncpgConnection,
    schema: str,
    transaction: Transaction[A],
    *,
    mark: str = "",
    commits_each: bool = False,
) -> A:
    """Run a transaction's statements, each prefixed with *mark*, and return its result."""
    try:
        statement = next(transaction)
        while True:
            try:
                rows = await _fetch(connection, mark + in_schema(schema, statement.sql), statement)
            except Exception as error:
                raise _DriverError(error, is_commit=commits_each) from None
            statement = transaction.send(rows)
    except StopIteration as end:
        result: A = end.value
        return result


async def _in_time_of_batch(statements: Awaitable[A]) -> A:
    """Await all statements of a batch, but only for half of the time limit of one statement.

    If no connection is released for a whole time limit, the callers that queue for one conclude
    that the server is dead. So a slow batch must give up its connection well before that.
    """
    seconds = STATEMENT_TIMEOUT / 2
    try:
        with LoopTimeout(seconds):
            return await statements
    except TimeoutError as error:
        raise _DriverError(error, timeout=seconds) from None


async def _fetch(connection: AsyncpgConnection, sql: str, statement: Statement) -> Sequence[Row]:
    with LoopTimeout(STATEMENT_TIMEOUT):
        if statement.more_values:
            return await connection.fetchmany(sql, [statement.values, *statement.more_values])
        return await connection.fetch(sql, *statement.values)


def _store_exists(schema: str) -> Transaction[bool]:
    """Return whether our tables exist. They are created together, so we check only one."""
    return bool((yield from execute(_FIND_TABLE, schema, FORMAT_TABLE)))


def _read_identity() -> Transaction[str]:
    [[identity]] = yield from execute("SELECT identity FROM effactor_format")
    return str(identity)
