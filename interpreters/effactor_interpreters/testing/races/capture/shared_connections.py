"""`SharedConnections`: track the database connections that a test shares with its requests.

A shared connection may be in a transaction that the test rolls back. On Postgres, we then read the
rows through that connection, and race the requests after the rollback.

This module uses private names of SQLAlchemy, which `private_names` checks.

Rejected: making these tests commit. Emptying the tables after each test would also delete the rows
that migrations inserted, and so change the results of later tests.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial
from typing import Any, NamedTuple
from weakref import WeakSet

from effactor_interpreters.testing.races.comparing.databases.snapshots import DatabaseAccessError

type Foreign = Any
"""An object from an ORM or a web framework. It is untyped, because effactor does not depend on
these libraries.
"""


class OpenTransaction(NamedTuple):
    """An open Postgres transaction.

    Attributes:
        owner: The ORM's connection or transaction object.
        driver: The underlying DB-API connection.
    """

    owner: Foreign
    database: str
    driver: Foreign
    is_open: Callable[[], bool]

    def fetch(self, query: str) -> Sequence[Sequence[Any]]:
        """Run a query inside this transaction, and return its rows.

        We use the driver directly, so that the ORM's query count does not change. A savepoint
        prevents an error from aborting the test's transaction.
        """
        try:
            with closing(self.driver.cursor()) as cursor:
                cursor.execute("SAVEPOINT effactor")
                try:
                    cursor.execute(query)
                    rows: Sequence[Sequence[Any]] = cursor.fetchall()
                finally:
                    cursor.execute("ROLLBACK TO effactor")
                    cursor.execute("RELEASE effactor")
        except Exception as error:  # each database driver has its own exception classes
            raise DatabaseAccessError(
                f"the transaction of the test cannot be read: {error}"
            ) from None
        return rows


def sqlalchemy_sessions() -> list[Foreign]:
    """Return all SQLAlchemy sessions that exist in this process."""
    return list(getattr(sys.modules.get("sqlalchemy.orm.session"), "_sessions", {}).values())


def has_unflushed_changes() -> bool:
    """Return whether any SQLAlchemy session has changes that it has not flushed."""
    return any(each.new or each.dirty or each.deleted for each in sqlalchemy_sessions())


def transaction_of(connection: Foreign) -> OpenTransaction | None:
    """Return the open Postgres transaction of an SQLAlchemy connection, or None."""
    if connection.dialect.name != "postgresql" or connection.closed or connection.invalidated:
        return None
    transaction = connection.get_transaction()
    if transaction is None or getattr(connection.connection, "autocommit", False):
        return None
    return OpenTransaction(
        transaction,
        connection.engine.url.database,
        connection.connection,
        lambda: bool(transaction.is_active),
    )


class SharedConnections:
    """Tracks the SQLAlchemy connections that have run a statement during the pytest session.

    Attributes:
        before_statement: Callbacks that receive the connection and the SQL before each statement.
    """

    def __init__(self) -> None:
        self.before_statement: list[Callable[[Foreign, str], None]] = []
        self._used: WeakSet[Foreign] = WeakSet()
        self._stop: Callable[[], object] | None = None

    def watch(self) -> None:
        """Start listening for SQLAlchemy's statements, if SQLAlchemy has been imported."""
        sqlalchemy: Foreign = sys.modules.get("sqlalchemy")
        if sqlalchemy is not None and self._stop is None:
            listener = sqlalchemy.engine.Engine, "before_cursor_execute", self._note
            sqlalchemy.event.listen(*listener)
            self._stop = partial(sqlalchemy.event.remove, *listener)

    def close(self) -> None:
        """Stop listening for SQLAlchemy's statements."""
        if self._stop is not None:
            self._stop()
            self._stop = None

    def _note(self, connection: Foreign, _cursor: object, statement: str, *_rest: object) -> None:
        self._used.add(connection)
        for call in list(self.before_statement):
            call(connection, statement)

    def of_sqlalchemy(self) -> list[Foreign]:
        """Return the tracked SQLAlchemy connections that are still open."""
        return [each for each in list(self._used) if not each.closed]

    def sqlalchemy_transactions(self) -> list[OpenTransaction]:
        """Return the open Postgres transactions of the tracked SQLAlchemy connections."""
        return [each for each in map(transaction_of, self.of_sqlalchemy()) if each is not None]
