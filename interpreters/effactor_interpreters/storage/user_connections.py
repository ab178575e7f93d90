"""`UserConnection`: the `connection=` on which a user's own transaction is open.

Our statements run in a savepoint, so a refusal leaves the user's transaction usable. They change no
setting of the session.
"""

from __future__ import annotations

import asyncio
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias, TypeVar, cast, final, runtime_checkable

from effactor_interpreters.storage.postgres_schema import in_schema

if TYPE_CHECKING:
    from collections.abc import Callable

    from sqlalchemy import Connection
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession
    from sqlalchemy.orm import Session

    from effactor_interpreters.storage.postgres_pool import AsyncpgConnection
    from effactor_interpreters.storage.transactions import Row, Transaction

A = TypeVar("A")


def user_connection(where: str, connection: Any) -> UserConnection:
    """Recognize what a user has passed as `connection=`, or raise `TypeError`."""
    is_of_asyncpg = type(connection).__module__.partition(".")[0] == "asyncpg"
    if is_of_asyncpg and hasattr(connection, "transaction"):  # and not a pool
        return OfAsyncpg(connection)
    if _is_instance(connection, "orm", "scoped_session") and not connection.registry.has():
        # The caller is probably in another thread, and would never commit a session of this one.
        raise ValueError(
            f"{where}: connection is a scoped_session that has no session in the thread of the "
            "event loop; call it in your thread, and pass the result, as in connection=Session()"
        )
    if _is_instance(connection, "orm", "scoped_session") or _is_instance(
        connection, "ext.asyncio", "async_scoped_session"
    ):
        connection = connection()  # here, because another thread has another session
    if _is_instance(connection, "orm", "Session") or _is_instance(
        connection, "engine", "Connection"
    ):
        return OfSqlAlchemy(connection, is_async=False)
    if _is_instance(connection, "ext.asyncio", "AsyncSession", "AsyncConnection"):
        return OfSqlAlchemy(connection, is_async=True)
    raise TypeError(
        f"{where}: connection must be a session or a connection of SQLAlchemy, or a connection of "
        f"asyncpg, got {type(connection).__name__}; of a pool, acquire one"
    )


def _is_instance(value: object, module_name: str, *class_names: str) -> bool:
    """Check for classes of SQLAlchemy without importing it."""
    module = sys.modules.get(f"sqlalchemy.{module_name}")
    return module is not None and any(
        isinstance(value, getattr(module, name)) for name in class_names
    )


@final
class OfAsyncpg:
    """A connection of asyncpg."""

    def __init__(self, connection: AsyncpgConnection) -> None:
        self.connection: AsyncpgConnection = connection

    def in_transaction(self) -> AsyncpgConnection:
        """Return it; raise `ValueError` if a later rollback would undo nothing."""
        if not self.connection.is_in_transaction():
            raise ValueError(
                'connection has no open transaction; use it inside of "async with '
                'connection.transaction()"'
            )
        return self.connection

    async def driver_connection(self) -> object:
        """Return it as it is."""
        return self.connection


@final
class OfSqlAlchemy:
    """A session or a connection of SQLAlchemy, with any driver."""

    def __init__(
        self, given: Session | Connection | AsyncSession | AsyncConnection, *, is_async: bool
    ) -> None:
        self._given = given
        self._is_async = is_async

    async def driver_connection(self) -> object:
        """Return that of the driver. A session connects, if it has not yet."""
        return await self._call(lambda connection: connection.connection.driver_connection)

    async def run(self, schema: str, transaction: Transaction[A]) -> A:
        """Run statements on Postgres. Errors are SQLAlchemy's, which the user's code may retry."""
        return await self._call(lambda connection: _run(connection, schema, transaction))

    async def _call(self, function: Callable[[Connection], A]) -> A:
        def with_connection(given: Any) -> A:  # a `Session` or a `Connection`
            is_session = _is_instance(given, "orm", "Session")
            return function(given.connection() if is_session else given)

        if self._is_async:
            return await cast("AsyncSession", self._given).run_sync(with_connection)
        # On the loop, it could wait for a lock that a task of this loop holds. In a shared pool of
        # threads, calls that wait for a lock or a connection could keep out the one that has it.
        thread = ThreadPoolExecutor(1, "effactor-connection")
        loop = asyncio.get_running_loop()
        context = copy_context()
        calling = loop.run_in_executor(thread, lambda: context.run(with_connection, self._given))
        thread.shutdown(wait=False)
        try:
            return await asyncio.shield(calling)
        except asyncio.CancelledError:
            # The caller will close the session, which two threads must not use at once.
            await asyncio.gather(calling, return_exceptions=True)
            raise


UserConnection: TypeAlias = OfAsyncpg | OfSqlAlchemy


@runtime_checkable
class TakesConnections(Protocol):
    """A database that is Postgres, or stands for it in a simulation."""

    async def write_within(
        self, connection: UserConnection, make: Callable[[], Transaction[A]]
    ) -> A:
        """Run a transaction as a part of the one that is open on a user's connection."""
        ...


def _run(connection: Connection, schema: str, transaction: Transaction[A]) -> A:
    from sqlalchemy import text

    if connection.dialect.name != "postgresql":
        raise ValueError(
            f"connection leads to {connection.dialect.name}, but the runs are in Postgres; connect "
            "it to the database of the runs"
        )
    if getattr(connection.connection.dbapi_connection, "autocommit", False):
        raise ValueError(
            "connection has no open transaction, because its isolation level is AUTOCOMMIT; use "
            "one with another level"
        )
    with connection.begin_nested():
        try:
            statement = next(transaction)
            while True:
                # Without the parentheses, SQLAlchemy would overlook a parameter before a cast.
                sql = text(re.sub(r"\$(\d+)", r"(:p\1)", in_schema(schema, statement.sql)))
                rows: list[Row] = []
                for values in statement.values, *statement.more_values:
                    named = {f"p{number}": value for number, value in enumerate(values, 1)}
                    result = connection.execute(sql, named)
                    rows += result.all() if result.returns_rows else []
                statement = transaction.send(rows)
        except StopIteration as end:
            outcome: A = end.value
            return outcome
