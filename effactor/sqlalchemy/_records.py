"""The table `effactor_transactions` in the user's database: a record for each step that committed.

An attempt inserts its record before the user's function runs, and adds the result after it.

Invariants:

* The primary key alone decides that a step commits once, at any isolation level.
* The key has the identity of the journal. So a new journal finds no record of an old one, also in a
  simulation, whose runs have the same step keys each time.
* The same statements are sent whether the table exists or not. Otherwise the first run of a
  simulation would differ from the second.
* On Postgres, an attempt never waits inside of the server for another attempt of its step, whose
  process may be paused or cut off.
* An attempt that commits does not read the table. At SERIALIZABLE that would make unrelated steps
  conflict, through the pages of the index.
"""

from __future__ import annotations

import sqlite3
import time
import weakref
from abc import ABC, abstractmethod
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from sqlalchemy import Connection, Engine, Text, bindparam, text
from sqlalchemy.exc import ProgrammingError
from typing_extensions import override

from effactor_interpreters.storage.postgres_schema import creation_in

if TYPE_CHECKING:
    from effactor_interpreters.durable.steps import JournalName

TABLE: Final = "effactor_transactions"
_COLUMNS: Final = (
    "journal text, key text, run text, seed text, at bigint, result text, "
    "PRIMARY KEY (journal, key)"
)
_PAGE: Final = 500  # records

_CLAIM: Final = """
    INSERT INTO {table} (journal, key, run, seed, at)
    SELECT CAST(:journal AS text), CAST(:key AS text), :run, :seed, :at WHERE {is_free}
    ON CONFLICT DO NOTHING
"""
# The column `run` is NULL if the claim is gone, as after a rollback.
_COMPLETE: Final = """
    INSERT INTO {table} (journal, key, result) VALUES (:journal, :key, :result)
    ON CONFLICT (journal, key) DO UPDATE SET result = excluded.result RETURNING run
"""
_READ: Final = "SELECT result FROM {table} WHERE journal = :journal AND key = :key"
_READ_OLD: Final = """
    SELECT key, run, seed FROM {table} WHERE journal = :journal AND key > :after AND at <= :before
    ORDER BY key LIMIT :limit
"""
_DELETE: Final = "DELETE FROM {table} WHERE journal = :journal AND key IN :keys"

_LOCK_OF_STEP: Final = "hashtextextended(CAST(:journal AS text) || CAST(:key AS text), 0)"
_END_HOLDER: Final = f"""
    SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid)
    WHERE locktype = 'advisory' AND granted AND objsubid = 1
        AND (CAST(classid AS bigint) << 32 | CAST(objid AS bigint)) = {_LOCK_OF_STEP}
        AND datname = current_database() AND usename = current_user AND pid <> pg_backend_pid()
"""  # noqa: S608 - of constants


class RecordKey(NamedTuple):
    """Says which record is meant, and to which run it belongs.

    Attributes:
        seed: As in the keys of steps. It changes with each `Again`, and if an id is used again.
    """

    key: str
    run: str
    seed: str


class StoredRecord(NamedTuple):
    """A committed record. It has no *result* if a driver was told to commit too early."""

    result: str | None


class RecordTable(ABC):
    """The records of one journal."""

    def __init__(self, journal: str, table: str, is_free: str) -> None:
        self._journal = journal
        self._claim = text(_CLAIM.format(table=table, is_free=is_free))
        self._complete = text(_COMPLETE.format(table=table))
        self._read = text(_READ.format(table=table))
        self._read_old = text(_READ_OLD.format(table=table))
        keys = bindparam("keys", expanding=True, type_=Text())
        self._delete = text(_DELETE.format(table=table)).bindparams(keys)

    @abstractmethod
    def prepare(self, engine: Engine) -> None:
        """Do what must come before a transaction that uses the table."""

    @abstractmethod
    def begin(self, connection: Connection) -> None:
        """Do what must come first in such a transaction."""

    @abstractmethod
    def end_other_attempt(self, connection: Connection, key: RecordKey) -> None:
        """Make the server roll back the open transaction that has claimed a record."""

    def claim(self, connection: Connection, key: RecordKey) -> bool:
        """Insert a record; return False if it is committed, or another attempt has claimed it."""
        values = {"journal": self._journal, "at": int(time.time()), **key._asdict()}
        return connection.execute(self._claim, values).rowcount == 1

    def complete(self, connection: Connection, key: RecordKey, result: str) -> bool:
        """Add the result; return False if the transaction is not the one that has claimed."""
        values = {"journal": self._journal, "key": key.key, "result": result}
        return connection.execute(self._complete, values).scalar() is not None

    def read(self, connection: Connection, key: RecordKey) -> StoredRecord | None:
        """Return a committed record, or None."""
        row = connection.execute(self._read, {"journal": self._journal, "key": key.key}).first()
        return None if row is None else StoredRecord(row.result)

    def read_old(self, connection: Connection, before: float, after: str) -> list[RecordKey]:
        """Return a page of the records from *before* a time, whose keys come *after* a key."""
        values = {"journal": self._journal, "before": int(before), "after": after, "limit": _PAGE}
        return [RecordKey(*row) for row in connection.execute(self._read_old, values)]

    def delete(self, connection: Connection, keys: list[str]) -> int:
        """Delete records, and return their number."""
        return connection.execute(self._delete, {"journal": self._journal, "keys": keys}).rowcount


@final
class _OnPostgres(RecordTable):
    def __init__(self, journal: JournalName) -> None:
        is_free = f"pg_try_advisory_xact_lock({_LOCK_OF_STEP})"
        super().__init__(journal.identity, f'"{journal.schema}".{TABLE}', is_free)
        self._creation = creation_in(journal.schema, TABLE, _COLUMNS)
        self._exists = False

    @override
    def prepare(self, engine: Engine) -> None:
        if self._exists:
            return
        # Not in the step's transaction, which would keep all other steps waiting until its end.
        with engine.connect() as connection:
            # Early releases of SQLAlchemy 2.0 would not put an engine's own AUTOCOMMIT back.
            if not is_in_autocommit(connection):
                connection.execution_options(isolation_level="AUTOCOMMIT")
            connection.exec_driver_sql(self._creation)
        self._exists = True

    @override
    def begin(self, connection: Connection) -> None:
        pass

    @override
    def claim(self, connection: Connection, key: RecordKey) -> bool:
        try:
            return super().claim(connection, key)
        except ProgrammingError:
            self._exists = False  # it may have been dropped, and a `resume` must then create it
            raise

    @override
    def end_other_attempt(self, connection: Connection, key: RecordKey) -> None:
        connection.execute(text(_END_HOLDER), {"journal": self._journal, "key": key.key})


@final
class _OnSqlite(RecordTable):
    def __init__(self, journal: JournalName) -> None:
        super().__init__(journal.identity, TABLE, "true")

    @override
    def prepare(self, engine: Engine) -> None:
        pass

    @override
    def begin(self, connection: Connection) -> None:
        begin_now(connection)
        connection.exec_driver_sql(f"CREATE TABLE IF NOT EXISTS {TABLE} ({_COLUMNS})")

    @override
    def end_other_attempt(self, connection: Connection, key: RecordKey) -> None:
        """There is none: this transaction is the only one that writes."""


def record_table(engine: Engine, journal: JournalName) -> RecordTable:
    """Return the records of a journal in the database of an engine."""
    return _record_table(weakref.ref(engine), engine.dialect.name, journal)


@lru_cache(maxsize=64)
def _record_table(_engine: object, dialect: str, journal: JournalName) -> RecordTable:
    """Keep one for each engine, because it remembers whether the table exists."""
    if dialect == "postgresql":
        return _OnPostgres(journal)
    if dialect == "sqlite":
        return _OnSqlite(journal)
    raise ValueError(
        f"transaction: in a durable run, the database must be Postgres or SQLite, got {dialect}; "
        "use free_call or free_thread, and store step_key() in a unique column"
    )


def is_in_autocommit(connection: Connection) -> bool:
    """Tell whether each statement of a connection commits by itself."""
    if connection.dialect.name != "sqlite":
        return getattr(connection.connection.dbapi_connection, "autocommit", None) is True
    driver = _sqlite_connection(connection)
    with suppress(sqlite3.ProgrammingError):  # only the thread of aiosqlite may ask
        if getattr(driver, "autocommit", None) is True:  # from Python 3.12 on
            return True
    # With no isolation level but in a transaction, the user's engine has emitted its own BEGIN.
    return driver.isolation_level is None and not driver.in_transaction


def begin_now(connection: Connection) -> None:
    """Begin on SQLite. Its driver would wait for a change, and commit a savepoint before that."""
    if connection.dialect.name == "sqlite" and not _sqlite_connection(connection).in_transaction:
        connection.exec_driver_sql("BEGIN IMMEDIATE")


def _sqlite_connection(connection: Connection) -> sqlite3.Connection:
    driver: Any = connection.connection.driver_connection  # of sqlite3 or aiosqlite
    inner: sqlite3.Connection = getattr(driver, "_conn", driver)
    return inner
