"""`PostgresDatabase`: runs transactions on a Postgres server that many processes can share.

A running process notices within 3 seconds that a reload of the server's configuration has turned
`synchronous_commit` off.

An existing store whose encoding is not UTF8 still opens. If that encoding cannot hold a value, the
value's run is stuck, and its reason says what to do.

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
* No message shows the password: see url.py.
"""

import asyncio
import math
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, final
from weakref import WeakSet

from effactor._internal.arguments import import_optional
from effactor_interpreters.storage.database import (
    POLL_INTERVAL,
    CommitUnknown,
    DataRejected,
    Hints,
    PermissionDenied,
    UnsupportedCharacter,
)
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.loop_time import Countdown, LoopTimeout
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres.batches import Batch, Batcher, Mode
from effactor_interpreters.storage.postgres.connector import Connector
from effactor_interpreters.storage.postgres.destination import destination_of
from effactor_interpreters.storage.postgres.driver import (
    DriverError,
    in_time_of_batch,
    run_command,
    run_statements,
)
from effactor_interpreters.storage.postgres.hints import NotifyHints
from effactor_interpreters.storage.postgres.pool import AsyncpgConnection, ConnectionPool
from effactor_interpreters.storage.postgres.sessions import (
    WAIT_FOR_DISK,
    AbandonedConnections,
    connection_mark,
    read_clock,
    stall_mark,
    terminate_sessions,
)
from effactor_interpreters.storage.postgres.sqlstates import (
    BAD_DATA,
    NO_PRIVILEGE,
    NO_TABLE,
    READ_ONLY,
    UNSUPPORTED_CHARACTER,
    sqlstate_of,
)
from effactor_interpreters.storage.postgres.tables import Tables, read_identity
from effactor_interpreters.storage.postgres.url import PostgresUrl
from effactor_interpreters.storage.transactions import Transaction, execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.user_connections import UserConnection


# The seconds after which the server ends a transaction's wait for a lock. This only matters if
# we have not terminated the session, because our process has died or our role may not do that.
_LOCK_TIMEOUT: Final = 2 * driver.STATEMENT_TIMEOUT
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

_CHECKS_PER_IDLE_TIMEOUT: Final = 2
_MAX_CHECKS_IN_A_ROW: Final = 50
_CHECK_PAUSE: Final = 0.01  # the seconds between two checks in a row
# The share of the idle timeout after which a transaction may end before a COMMIT reaches it.
_OLD_TRANSACTION: Final = 0.8


class ServerIsFull(Exception):
    """The server has refused a connection to a caller of `write_on` that does not wait for room."""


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
        self.idle_timeout: float = 5.0
        asyncpg = import_optional(f"{where}: a store in Postgres", "asyncpg", "asyncpg", "postgres")
        self.schema: str = parsed.schema
        cache_size = _PREPARED_STATEMENTS if parsed.prepares else 0
        connect = partial(
            asyncpg.connect,
            statement_cache_size=cache_size,
            max_cached_statement_lifetime=_PLAN_LIFETIME,
        )
        destination = destination_of(where, parsed)
        self._tables = Tables(
            where,
            parsed,
            destination,
            connect=connect,
            read=self._read_unchecked,
            run_script=self._run_script,
        )
        self._connector = Connector(connect, destination)
        self._abandoned = AbandonedConnections()
        self._pool = ConnectionPool(self._connect_after_check, parsed.pool_size)
        self._pool_size = parsed.pool_size
        self._batcher: Batcher | None = None
        self._hint_pool = self.new_reserved_pool()
        self._urgent_pool = self.new_reserved_pool()
        self._notify_hints = NotifyHints(self, self._hint_pool, self._check_server)
        self.hints: Hints = self._notify_hints
        self._has_reached_server = False
        self._clock = ServerClock()
        self._server_checked = -math.inf  # when `_check_server` last sent its statement (monotonic)
        self._checked_connections: WeakSet[AsyncpgConnection] = WeakSet()
        # Whether any of our sessions has ever had `synchronous_commit` off.
        self._commits_skip_disk = False

    @property
    def holds_unicode(self) -> bool:
        return self._tables.holds_unicode

    async def start(self) -> None:
        """Connect, create the tables if they are missing, and check their format."""
        self._pool.open()
        self._hint_pool.open()
        self._urgent_pool.open()
        await self._tables.check()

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
        return await self._tables.exist()

    async def migrate(self) -> None:
        """Apply the missing migration statements, each in its own transaction."""
        await self._tables.migrate()

    async def _read_unchecked[A](self, make: Callable[[], Transaction[A]]) -> A:
        result = await self._transact(make, is_repeatable=True)
        self._has_reached_server = True
        return result

    async def _run_script(self, script: str) -> None:
        """Run an SQL script that contains its own BEGIN and COMMIT."""
        timeout = self._connector.time_limit(driver.STATEMENT_TIMEOUT)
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
            reason = DriverError(error, timeout=timeout).reason
        else:
            return
        # Raise outside of `except` so that asyncpg's error is not chained: its frames hold the
        # password.
        raise StoreFailed(self.path, reason)

    # ------------------------------------------------------------ transactions

    async def identity(self) -> str:
        """Return the random id that was stored when the tables were created."""
        return await self.read(read_identity)

    def now(self, process_time: float) -> float:
        """Return the Unix time on the server's clock; see `Database.now`."""
        server_time = self._clock.now()
        return process_time if server_time is None else server_time

    async def read[A](self, make: Callable[[], Transaction[A]]) -> A:
        """Run read-only statements."""
        if self._tables.identity is None:
            await self._tables.check()
        return await self._transact(make, is_repeatable=True)

    async def write[A](
        self,
        make: Callable[[], Transaction[A]],
        *,
        is_one_statement: bool = False,
        is_repeatable: bool = False,
    ) -> A:
        """Run a transaction; see `Database.write`."""
        if self._tables.identity is None:
            await self._tables.check()
        mode: Mode = "statement" if is_one_statement else "transaction"
        return await self._transact(make, mode, is_repeatable=is_repeatable)

    async def write_unflushed[A](
        self, make: Callable[[], Transaction[A]], *, is_urgent: bool = False
    ) -> A:
        """Run statements that commit one by one; see `Database.write_unflushed`."""
        if self._tables.identity is None:
            await self._tables.check()
        transact = partial(self._transact, make, "unflushed", is_repeatable=True)
        if is_urgent:
            with suppress(ServerIsFull):
                return await transact(pool=self._urgent_pool, waits_for_room=False)
        return await transact()

    async def write_on[A](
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

    async def write_within[A](
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Run our statements inside the transaction that is open on a user's connection.

        Raises:
            ValueError: If the connection leads to a different database, because no worker would see
                our changes there. Also if the connection has no open transaction, because the user
                could then not roll our changes back.
        """
        if self._tables.identity is None:
            await self._tables.check()
        try:
            return await connection.run(self.schema, self._in_these_tables(make()))
        except Exception as error:
            # Detect missing tables from the error. Checking the catalog beforehand would cost about
            # a third of the call's time.
            sqlstate = sqlstate_of(error) or sqlstate_of(error.__cause__)
            if sqlstate != NO_TABLE and not self._tables.needs_migration(sqlstate):
                raise
        if self._tables.needs_migration(sqlstate):
            raise StoreFailed(self.path, self._tables.migration_advice())
        raise self._other_tables()

    def _in_these_tables[A](self, transaction: Transaction[A]) -> Transaction[A]:
        rows = yield from execute("SELECT identity FROM effactor_format")
        if [identity for [identity] in rows] != [self._tables.identity]:
            raise self._other_tables()
        return (yield from transaction)

    def _other_tables(self) -> ValueError:
        return ValueError(
            f"connection does not lead to the tables of {self.path}; connect it to that database"
        )

    async def _transact[A](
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
                except DriverError as error:
                    if error.has_no_connection and not waits_for_room:
                        raise ServerIsFull from None
                    reason = error.reason
                    sqlstate = error.sqlstate
                    if self._tables.needs_migration(error.sqlstate):
                        reason = self._tables.migration_advice()
                    may_repeat = error.allows_retry(is_repeatable=is_repeatable)
                    may_be_committed = may_be_committed or error.may_be_committed
                    if error.invalidates_pool:
                        pool.expire()
                    if sqlstate == READ_ONLY:
                        self._connector.restore_order()
                retry_time = retry_time or Countdown(driver.STATEMENT_TIMEOUT)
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
        if sqlstate == NO_PRIVILEGE:
            raise PermissionDenied(self.path, reason)
        if sqlstate == UNSUPPORTED_CHARACTER:
            raise UnsupportedCharacter(self.path, reason)
        if sqlstate.startswith(BAD_DATA):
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
        except DriverError as error:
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
                batch.fail(DriverError(lost, is_commit=True))
            raise
        else:
            batch.succeed(results)

    async def _attempt[A](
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
                await run_command(connection, begin)
            elif not is_repeatable:
                # If the statement itself found the connection closed, we could not tell whether it
                # was stored. Only a round trip finds out: a proxy may tell us of the close only
                # when we send something.
                await run_command(connection, "SELECT 1")
            try:
                work = run_statements(
                    connection, self.schema, make(), mark=mark, commits_each=not begins
                )
                result = await (work if batch is None else in_time_of_batch(work))
                if begins:
                    await self._confirm_transaction(connection, alive_at)
                    if batch is not None:
                        batch.before_commit()
            except DriverError:
                raise
            except Exception:
                if begins:
                    await run_command(connection, "ROLLBACK")
                is_clean = True
                raise
            if begins:
                await run_command(connection, "COMMIT", is_commit=True)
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
            await run_command(connection, "SELECT 1")

    # ------------------------------------------------------------ connections and their sessions

    async def _connect(self) -> AsyncpgConnection:
        return await self._connector.connect(driver.STATEMENT_TIMEOUT)

    async def _connect_after_check(self) -> AsyncpgConnection:
        """Open a connection for the pool, once the sessions of its aborted connections have ended.

        Without a connection for notifications, the first statement of the new connection ends them.
        """
        if self._abandoned.needs_check:
            await self._notify_hints.request_check()
        return await self._connect()

    async def _acquire(self, pool: ConnectionPool) -> AsyncpgConnection:
        timeout = self._connector.time_limit(driver.STATEMENT_TIMEOUT)
        try:
            return await pool.acquire(timeout)
        except Exception as error:
            raise DriverError(error, timeout=timeout) from None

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
                check = await run_statements(connection, self.schema, terminate_sessions(abandoned))
            except DriverError as error:
                if error.is_transient:
                    raise
                # This role may lack permission to terminate sessions, and we can work without that.
                check = await run_statements(connection, self.schema, read_clock())
            self._clock.on_reading(check.server_time, asked_at)
            self._checked_connections.add(connection)
            if check.synchronous_commit == "off":
                self._commits_skip_disk = True
            if not check.remaining or not self._abandoned.needs_check:
                break
            await asyncio.sleep(_CHECK_PAUSE)
        self._abandoned.on_checked(abandoned)


# ------------------------------------------------------------ server clock
#
# `ServerClock`: the time on a Postgres server, without a statement for each look at it.
#
# The times in the outbox are on the server's clock, so that one replica with a wrong clock decides
# nothing for the others. We count on from the server's latest reading with the monotonic clock.
#
# The result lags by the time that the quickest answer has taken. So it is good for leases, for
# ages, and for when to poll. The statements that set and claim a timer read the server's clock
# themselves, because a timer must never ring early.


@final
class ServerClock:
    """Follows the clock of a server, from readings that arrive now and then."""

    def __init__(self) -> None:
        self._offset: float | None = None  # the server's time minus our monotonic time

    def now(self) -> float | None:
        """Return the server's Unix time, or None before the first reading."""
        return None if self._offset is None else time.monotonic() + self._offset

    def on_reading(self, server_time: float, asked_at: float) -> None:
        """Follow an answer that has just arrived. *asked_at* is the monotonic time of its query."""
        least = server_time - time.monotonic()
        most = server_time - asked_at
        # An answer that is late, perhaps because our event loop was blocked, allows a wide range.
        # It must not replace a better reading that lies in this range.
        if self._offset is None or not least <= self._offset <= most:
            self._offset = least
