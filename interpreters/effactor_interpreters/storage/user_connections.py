"""`UserConnection`: runs our SQL inside a user's open transaction, passed as `connection=`.

Our statements run in a savepoint, so a failure leaves the user's transaction usable. They change no
setting of the user's, and neither commit nor roll back. Database errors are raised as the
exceptions of the user's library, so that the user's retry logic recognizes them.

No database library is imported here: if the user has a connection, its library is already loaded.
"""

import asyncio
import re
import sys
from collections.abc import Awaitable, Callable, Generator, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import AbstractContextManager, nullcontext
from contextvars import copy_context
from functools import lru_cache, partial
from importlib import import_module
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    NamedTuple,
    Protocol,
    TypeAlias,
    final,
    runtime_checkable,
)

from effactor._internal.anyio_shield import AnyioShield
from effactor_interpreters.storage.django_databases import (
    driver_connection_of,
    is_django_connection,
)
from effactor_interpreters.storage.postgres.schema import in_schema
from effactor_interpreters.storage.transactions import Row, Transaction

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres.pool import AsyncpgConnection


type Foreign = Any
"""An object from Django, psycopg or psycopg2. It is `Any`, because none of them is a dependency."""

_PARAMETER: Final = re.compile(r"\$(\d+)")
_IDLE: Final = 0  # libpq's transaction status for "no transaction is open"
_SAVEPOINT: Final = "SAVEPOINT effactor"


def user_connection(where: str, connection: Any, caller: Executor | None = None) -> UserConnection:
    """Wrap the user's `connection=` argument in the adapter for its library.

    This must be called in the user's thread.

    Args:
        caller: For a synchronous caller, an executor that runs the statements in that caller's
            thread.

    Raises:
        TypeError: If the argument is not a connection, or a synchronous caller passes an async one.
        ValueError: If the connection has no open Postgres transaction.
    """
    if isinstance(connection, UserConnection):
        return connection  # `DurableClient` has already wrapped it, in the user's thread
    if _is_instance(connection, "sqlalchemy.orm", "scoped_session"):
        if caller is None and not connection.registry.has():
            # The user's session probably belongs to another thread. If we created a session for
            # this thread, nobody would ever commit it.
            raise ValueError(
                f"{where}: connection is a scoped_session that has no session in the thread of the "
                "event loop; call it in your thread, and pass the result, as in "
                "connection=Session()"
            )
        connection = connection()
    is_session = _is_instance(connection, "sqlalchemy.orm", "Session")
    if is_session or _is_instance(connection, "sqlalchemy.engine", "Connection"):
        return OfSqlAlchemy(partial(_run_blocking, caller, connection))
    if is_django_connection(connection):
        _check_postgres(connection.vendor)
        unwrapped = driver_connection_of(connection)
        return OfPsycopg(unwrapped.connection, caller, unwrapped.errors)
    if _is_instance(connection, "psycopg", "Connection") or _is_instance(
        connection, "psycopg2.extensions", "connection"
    ):
        _check_transaction(connection)
        return OfPsycopg(connection, caller, nullcontext())
    on_loop = _wrap_async_connection(connection)
    if on_loop is None:
        raise TypeError(
            f"{where}: connection must be a session or a connection of SQLAlchemy, or a connection "
            f"of Django, psycopg, psycopg2 or asyncpg, got {type(connection).__name__}; if you "
            "have a pool, acquire a connection from it"
        )
    if caller is not None:
        raise TypeError(
            f"{where}: connection is asynchronous ({type(connection).__name__}), and belongs to "
            "its event loop; pass it to a Durable there"
        )
    return on_loop


def _wrap_async_connection(connection: Any) -> UserConnection | None:
    is_of_asyncpg = type(connection).__module__.partition(".")[0] == "asyncpg"
    if is_of_asyncpg and hasattr(connection, "transaction"):  # excludes asyncpg's pools
        return OfAsyncpg(connection)
    if _is_instance(connection, "psycopg", "AsyncConnection"):
        _check_transaction(connection)
        return OfAsyncPsycopg(connection)
    if _is_instance(connection, "sqlalchemy.ext.asyncio", "async_scoped_session"):
        connection = connection()
    if _is_instance(connection, "sqlalchemy.ext.asyncio", "AsyncSession", "AsyncConnection"):
        return OfSqlAlchemy(connection.run_sync)
    return None


def _is_instance(value: object, module_name: str, *class_names: str) -> bool:
    """Like `isinstance` for classes given by name, but without importing their module."""
    module = sys.modules.get(module_name)
    return module is not None and any(
        isinstance(value, getattr(module, name)) for name in class_names
    )


def _check_postgres(vendor: str) -> None:
    if vendor != "postgresql":
        raise ValueError(
            f"connection leads to {vendor}, but the runs are in Postgres; connect it to the "
            "database of the runs"
        )


async def _run_blocking[A](
    caller: Executor | None, given: object, function: Callable[[Any], A]
) -> A:
    """Run the blocking call `function(given)` on the *caller* executor, or in a new thread."""
    # Use a dedicated thread, because both alternatives can deadlock. On the event loop, the call
    # could block on a database lock that another task holds. A shared thread pool could fill up
    # with calls that wait for a lock or connection, leaving no thread in which its holder could
    # release it.
    thread = caller or ThreadPoolExecutor(1, "effactor-connection")
    context = copy_context()
    loop = asyncio.get_running_loop()
    calling = loop.run_in_executor(thread, lambda: context.run(function, given))
    if caller is not None:
        # We need no `asyncio.shield` here. Only the caller's thread can cancel this task. That same
        # thread runs the statement, so it cannot cancel us in the middle of the statement.
        return await calling
    thread.shutdown(wait=False)
    try:
        return await asyncio.shield(calling)
    except asyncio.CancelledError:
        # Wait for the thread to finish. The user's code is about to roll back or close the
        # connection, and two threads must not use it concurrently.
        with AnyioShield():
            await asyncio.gather(calling, return_exceptions=True)
        raise


class _Query(NamedTuple):
    """SQL with parameters `$1`, `$2`, ..., and their values under the keys `p1`, `p2`, ..."""

    sql: str
    values: Mapping[str, object]


def _queries[A](schema: str, transaction: Transaction[A]) -> Generator[_Query, Sequence[Row], A]:
    """Yield a transaction's queries one by one. The caller sends back each query's rows."""
    try:
        statement = next(transaction)
        while True:
            rows: list[Row] = []
            for values in statement.values, *statement.more_values:
                named = {f"p{number}": value for number, value in enumerate(values, 1)}
                rows += yield _Query(in_schema(schema, statement.sql), named)
            statement = transaction.send(rows)
    except StopIteration as end:
        outcome: A = end.value
        return outcome


def _run[A](
    queries: Generator[_Query, Sequence[Row], A], fetch: Callable[[_Query], Sequence[Row]]
) -> A:
    try:
        query = next(queries)
        while True:
            query = queries.send(fetch(query))
    except StopIteration as end:
        outcome: A = end.value
        return outcome


# ---------------------------------------------------------------- asyncpg


@final
class OfAsyncpg:
    """Wraps an asyncpg connection.

    We create the savepoint with plain SQL, because asyncpg's `transaction()` refuses a transaction
    that the user has begun with plain SQL.
    """

    def __init__(self, connection: AsyncpgConnection) -> None:
        self._connection = connection

    async def run[A](self, schema: str, transaction: Transaction[A]) -> A:
        """Run *transaction* in a savepoint of the user's transaction."""
        if not self._connection.is_in_transaction():
            raise ValueError(
                'connection has no open transaction; use it inside of "async with '
                'connection.transaction()"'
            )
        await self._connection.execute(_SAVEPOINT)
        try:
            outcome = await self._run_statements(schema, transaction)
        except BaseException:
            if not self._connection.is_closed():
                rollback = f"ROLLBACK TO {_SAVEPOINT}; RELEASE {_SAVEPOINT}"
                with AnyioShield():
                    await self._connection.execute(rollback)
            raise
        await self._connection.execute(f"RELEASE {_SAVEPOINT}")
        return outcome

    async def _run_statements[A](self, schema: str, transaction: Transaction[A]) -> A:
        try:
            statement = next(transaction)
            while True:
                sql = in_schema(schema, statement.sql)
                rows: list[Row] = []
                for values in statement.values, *statement.more_values:
                    rows += await self._connection.fetch(sql, *values)
                statement = transaction.send(rows)
        except StopIteration as end:
            outcome: A = end.value
            return outcome


# ---------------------------------------------------------------- SQLAlchemy


@final
class OfSqlAlchemy:
    """A session or a connection of SQLAlchemy, with any driver.

    Args:
        run_sync: Calls a function with the synchronous form of that session or connection.
    """

    def __init__(self, run_sync: Callable[[Callable[[Any], Any]], Awaitable[Any]]) -> None:
        self._run_sync = run_sync

    async def run[A](self, schema: str, transaction: Transaction[A]) -> A:
        """Run *transaction* in a savepoint of the user's transaction."""
        outcome: A = await self._run_sync(partial(_in_sqlalchemy, _queries(schema, transaction)))
        return outcome


def _in_sqlalchemy[A](queries: Generator[_Query, Sequence[Row], A], given: Any) -> A:
    sqlalchemy = import_module("sqlalchemy")  # see `extra_types`
    connection = given if isinstance(given, sqlalchemy.Connection) else given.connection()
    _check_postgres(connection.dialect.name)
    if getattr(connection.connection.dbapi_connection, "autocommit", False):
        raise ValueError(
            "connection has no open transaction, because its isolation level is AUTOCOMMIT; use "
            "one with another level"
        )

    def fetch(query: _Query) -> Sequence[Row]:
        # Parenthesize each parameter, because SQLAlchemy would not recognize `:p1` in
        # `:p1::float8`. The parentheses can be removed if SQLAlchemy's `_bind_params_regex` allows
        # a cast after a parameter:
        # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/sql/elements.py
        statement = sqlalchemy.text(_PARAMETER.sub(r"(:p\1)", query.sql))
        result = connection.execute(statement, query.values)
        rows: Sequence[Row] = result.all() if result.returns_rows else []
        return rows

    with connection.begin_nested():
        return _run(queries, fetch)


# ---------------------------------------------------------------- psycopg and psycopg2


def _check_transaction(connection: Foreign) -> None:
    """Raise `ValueError` if a psycopg connection is in autocommit mode, outside a transaction.

    Without autocommit, our first statement implicitly begins a transaction, which the user will
    commit.
    """
    if connection.autocommit and connection.info.transaction_status == _IDLE:
        raise ValueError(
            "connection has no open transaction, because it has autocommit; use it inside of a "
            "transaction, or leave it out"
        )


@lru_cache(maxsize=256)
def _for_psycopg(sql: str) -> str:
    return _PARAMETER.sub(r"%(p\1)s", sql.replace("%", "%%"))


def _cursor_of(connection: Foreign) -> Foreign:
    """Create a standard cursor.

    The user's default cursor may return dicts, or use a different parameter style.
    """
    if _is_instance(connection, "psycopg2.extensions", "connection"):
        return connection.cursor(cursor_factory=sys.modules["psycopg2.extensions"].cursor)
    psycopg = sys.modules["psycopg"]
    is_async = isinstance(connection, psycopg.AsyncConnection)
    cursor_class = psycopg.AsyncCursor if is_async else psycopg.Cursor
    return cursor_class(connection, row_factory=psycopg.rows.tuple_row)


@final
class OfPsycopg:
    """Wraps a synchronous psycopg or psycopg2 connection.

    We create the savepoint with plain SQL, because psycopg's `transaction()` would commit if no
    transaction had begun yet.

    Args:
        errors: A context manager that converts driver errors, for example to Django's exceptions.
    """

    def __init__(
        self, connection: Foreign, caller: Executor | None, errors: AbstractContextManager[object]
    ) -> None:
        self._connection = connection
        self._caller = caller
        self._errors = errors

    async def run[A](self, schema: str, transaction: Transaction[A]) -> A:
        """Run *transaction* in a savepoint of the user's transaction."""
        in_savepoint = partial(self._in_savepoint, _queries(schema, transaction))
        return await _run_blocking(self._caller, self._connection, in_savepoint)

    def _in_savepoint[A](
        self, queries: Generator[_Query, Sequence[Row], A], connection: Foreign
    ) -> A:
        with self._errors, _cursor_of(connection) as cursor:

            def fetch(query: _Query) -> Sequence[Row]:
                cursor.execute(_for_psycopg(query.sql), query.values)
                return [] if cursor.description is None else list(cursor.fetchall())

            cursor.execute(_SAVEPOINT)
            try:
                outcome = _run(queries, fetch)
            except BaseException:
                if not connection.closed:
                    cursor.execute(f"ROLLBACK TO {_SAVEPOINT}")
                    cursor.execute(f"RELEASE {_SAVEPOINT}")
                raise
            cursor.execute(f"RELEASE {_SAVEPOINT}")
            return outcome


@final
class OfAsyncPsycopg:
    """Wraps a psycopg `AsyncConnection`."""

    def __init__(self, connection: Foreign) -> None:
        self._connection = connection

    async def run[A](self, schema: str, transaction: Transaction[A]) -> A:
        """Run *transaction* in a savepoint of the user's transaction."""
        queries = _queries(schema, transaction)
        async with _cursor_of(self._connection) as cursor:
            # Make sure that a transaction has begun, so that `transaction()` creates a savepoint
            # instead of committing. This can be removed if psycopg gets a way to ask for a
            # savepoint only:
            # https://github.com/psycopg/psycopg/blob/3.3.11/psycopg/psycopg/transaction.py
            await cursor.execute("SELECT 1")
            async with self._connection.transaction():
                try:
                    query = next(queries)
                    while True:
                        await cursor.execute(_for_psycopg(query.sql), query.values)
                        has_rows = cursor.description is not None
                        query = queries.send(await cursor.fetchall() if has_rows else ())
                except StopIteration as end:
                    outcome: A = end.value
                    return outcome


UserConnection: TypeAlias = OfAsyncpg | OfSqlAlchemy | OfPsycopg | OfAsyncPsycopg  # noqa: UP040


@runtime_checkable
class TakesConnections(Protocol):
    """A database that can join a user's transaction: Postgres, or its simulated replacement."""

    async def write_within[A](
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Run our statements inside the transaction that is open on a user's connection."""
        ...


@runtime_checkable
class FollowsCommits(Protocol):
    """The simulated replacement of Postgres, which learns of each commit of a user at once.

    Attributes:
        after_commit: Is called when a user's transaction has committed rows of `effactor_requests`.
    """

    after_commit: Callable[[], None]

    def write_now[A](self, make: Callable[[], Transaction[A]]) -> A:
        """Commit a transaction within the current step of the simulation."""
        ...
