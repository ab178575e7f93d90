"""The table that records committed `@transaction` steps. It is created on first use.

aiosqlite exposes its sqlite3 connection only under a private name, which we check before using it.

Invariant: the same statements are sent whether the table exists or not. Otherwise the first run of
a simulation would differ from the second.
"""

import sqlite3
import weakref
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any, Final, final, override

from sqlalchemy import Connection, Engine, text
from sqlalchemy.exc import ProgrammingError, UnboundExecutionError
from sqlalchemy.orm import Session

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.durable.records.steps import JournalName
from effactor_interpreters.durable.transactions.records import (
    COLUMNS,
    TABLE,
    PostgresRecords,
    Records,
    SqliteRecords,
)
from effactor_interpreters.storage.postgres.schema import create_table_sql
from effactor_interpreters.storage.transactions import Row

# We use aiosqlite's private `_conn`. We can stop once aiosqlite exposes its sqlite3 connection, or
# that connection's `autocommit`:
# https://github.com/omnilib/aiosqlite/blob/v0.22.1/aiosqlite/core.py
_AIOSQLITE: Final = PrivateNames(
    "@transaction", "aiosqlite", Defined("aiosqlite:Connection", "_conn")
)


_parsed: Final = lru_cache(maxsize=64)(text)


class RecordTable(ABC):
    """The table in the user's database that records which of a journal's steps have committed."""

    @abstractmethod
    def prepare(self, engine: Engine) -> None:
        """Do any setup that must happen outside of the transaction that will use the table."""

    @abstractmethod
    def begin(self, connection: Connection) -> Records:
        """Set up the transaction on *connection*, and return access to the records within it."""


@final
class _OnPostgres(RecordTable):
    def __init__(self, journal: JournalName) -> None:
        self._journal = journal
        self._exists = False

    @override
    def prepare(self, engine: Engine) -> None:
        if self._exists:
            return
        # Create the table on a separate connection. Inside the step's transaction, the creation
        # would block all other steps until that step ends.
        with engine.connect() as connection:
            # Set AUTOCOMMIT only if it is off. When SQLAlchemy resets the connection, it restores
            # only the engine's own setting, and not one that the user has made on the driver:
            # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/default.py
            if not is_in_autocommit(connection):
                connection.execution_options(isolation_level="AUTOCOMMIT")
            connection.exec_driver_sql(create_table_sql(self._journal.schema, TABLE, COLUMNS))
        self._exists = True

    @override
    def begin(self, connection: Connection) -> Records:
        def fetch(sql: str, values: Mapping[str, object]) -> Sequence[Row]:
            try:
                return _fetch(connection, sql, values)
            except ProgrammingError:
                # The table might have been dropped. Clear this flag, so that we create the table
                # again when the run is resumed.
                self._exists = False
                raise

        return PostgresRecords(fetch, self._journal.identity, f'"{self._journal.schema}".{TABLE}')


@final
class _OnSqlite(RecordTable):
    def __init__(self, journal: JournalName) -> None:
        self._journal = journal

    @override
    def prepare(self, engine: Engine) -> None:
        pass

    @override
    def begin(self, connection: Connection) -> Records:
        begin_now(connection)
        connection.exec_driver_sql(f"CREATE TABLE IF NOT EXISTS {TABLE} ({COLUMNS})")
        return SqliteRecords(partial(_fetch, connection), self._journal.identity, TABLE)


def _fetch(connection: Connection, sql: str, values: Mapping[str, object]) -> Sequence[Row]:
    return connection.execute(_parsed(sql), values).all()


def engine_of(where: str, session: Session) -> Engine:
    """Return the engine that a session uses for plain SQL."""
    try:
        return session.get_bind().engine
    except UnboundExecutionError:
        raise ValueError(
            f"{where}: the sessionmaker has no engine of its own; write sessionmaker(engine), and "
            "use one for each database"
        ) from None


def record_table(engine: Engine, journal: JournalName) -> RecordTable:
    """Return the `RecordTable` for a journal in *engine*'s database."""
    return _record_table(weakref.ref(engine), engine.dialect.name, journal)


@lru_cache(maxsize=64)
def _record_table(_engine: object, dialect: str, journal: JournalName) -> RecordTable:
    """Return the `RecordTable` for an engine.

    We cache the object, because it remembers whether the database table already exists.
    """
    if dialect == "postgresql":
        return _OnPostgres(journal)
    if dialect == "sqlite":
        return _OnSqlite(journal)
    raise ValueError(
        f"transaction: in a durable run, the database must be Postgres or SQLite, got {dialect}; "
        "use free_call or free_thread, and store step_key() in a unique column"
    )


def is_in_autocommit(connection: Connection) -> bool:
    if connection.dialect.name != "sqlite":
        return getattr(connection.connection.dbapi_connection, "autocommit", None) is True
    driver = _sqlite_connection(connection)
    # With aiosqlite, reading `autocommit` raises in any thread but aiosqlite's own.
    with suppress(sqlite3.ProgrammingError):
        if getattr(driver, "autocommit", None) is True:
            return True
    # `isolation_level=None` normally means autocommit. But if a transaction is open anyway, the
    # user's engine sends BEGIN itself.
    return driver.isolation_level is None and not driver.in_transaction


def begin_now(connection: Connection) -> None:
    """On SQLite, begin the transaction explicitly.

    `sqlite3` would delay BEGIN until the first write. A savepoint created before then would be
    committed as soon as it is released.
    """
    # We need an explicit BEGIN as long as a user's SQLAlchemy engine might use sqlite3's legacy
    # transaction mode. See "Incorrect behavior for SAVEPOINT" in:
    # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/dialects/sqlite/base.py
    if connection.dialect.name == "sqlite" and not _sqlite_connection(connection).in_transaction:
        connection.exec_driver_sql("BEGIN IMMEDIATE")


def _sqlite_connection(connection: Connection) -> sqlite3.Connection:
    driver: Any = connection.connection.driver_connection  # a sqlite3 or aiosqlite connection
    if type(driver).__module__.startswith("aiosqlite"):
        _AIOSQLITE.check()
    inner: sqlite3.Connection = getattr(driver, "_conn", driver)
    return inner
