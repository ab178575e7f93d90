"""The table `effactor_transactions` in the user's database: a record for each step that committed.

An attempt inserts its record before the user's function runs, and adds the result after it.

Invariants:

* The unique key alone decides that a step commits once, at any isolation level.
* The key includes the journal's identity. So a new journal never finds an old journal's records,
  even in a simulation, whose runs have the same step keys each time.
* On Postgres, an attempt never waits inside the server for another attempt of its step, whose
  process may be paused or disconnected.
* An attempt that commits does not read the table. At SERIALIZABLE that would make unrelated steps
  conflict, through the pages of the index.
"""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar, Final, NamedTuple, final, override

from effactor_interpreters.storage.postgres.sessions import TERMINATE_SESSION, WAIT_FOR_DISK
from effactor_interpreters.storage.transactions import Row

type Fetch = Callable[[str, Mapping[str, object]], Sequence[Row]]
"""Runs SQL with parameters such as `:key` in the user's transaction, and returns its rows."""

TABLE: Final = "effactor_transactions"
# Our migrations do not run on the user's database, so these columns must never change. A release
# that needs more columns must create a second table.
COLUMNS: Final = (
    "journal text, key text, run text, seed text, at bigint, result text, "
    "PRIMARY KEY (journal, key)"
)
_PAGE: Final = 500  # how many records one query reads or deletes

_CLAIM: Final = """
    INSERT INTO {table} (journal, key, run, seed, at)
    SELECT CAST(:journal AS text), CAST(:key AS text), :run, :seed, :at WHERE {is_free}
    ON CONFLICT DO NOTHING RETURNING 1
"""
# Adds a step's result to its record. The statement returns NULL for `run` if the record that
# `_CLAIM` inserted is gone, for example because the user's function rolled back.
_COMPLETE: Final = """
    INSERT INTO {table} (journal, key, result) VALUES (:journal, :key, :result)
    ON CONFLICT (journal, key) DO UPDATE SET result = excluded.result RETURNING run
"""
_READ: Final = "SELECT result FROM {table} WHERE journal = :journal AND key = :key"
_READ_OLD: Final = """
    SELECT key, run, seed FROM {table} WHERE journal = :journal AND key > :after AND at <= :before
    ORDER BY key LIMIT :limit
"""
_DELETE: Final = "DELETE FROM {{table}} WHERE journal = :journal AND key IN ({keys}) RETURNING 1"

_LOCK_OF_STEP: Final = "hashtextextended(CAST(:journal AS text) || CAST(:key AS text), 0)"
LOCK_OF_WORKER: Final = "hashtextextended('effactor worker ' || CAST({} AS text), 0)"
"""The key of the lock that all transactions of a worker share. `{}` stands for its name."""
# `pg_locks` shows a 64-bit lock key in two halves, `classid` and `objid`, with `objsubid` set to 1.
# We must join the halves as long as the view has no column for the whole key. See
# `SET_LOCKTAG_INT64` in:
# https://github.com/postgres/postgres/blob/020794ee42a3413b416898e7931a8a3a5b43e9ab/src/backend/utils/adt/lockfuncs.c
HOLDS_LOCK: Final = """
    locktype = 'advisory' AND granted AND objsubid = 1
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND (CAST(classid AS bigint) << 32 | CAST(objid AS bigint)) = {}
"""
"""A condition for the rows of `pg_locks`. `{}` stands for the key of an advisory lock."""
# Kills the Postgres session that holds a step's advisory lock.
_END_HOLDER: Final = f"""
    SELECT {TERMINATE_SESSION} FROM pg_locks JOIN pg_stat_activity USING (pid)
    WHERE {HOLDS_LOCK.format(_LOCK_OF_STEP)} AND pid <> pg_backend_pid()
        AND usename IN (current_user, session_user)
"""  # noqa: S608 - of constants


class RecordKey(NamedTuple):
    """Identifies a record, and the run to which it belongs.

    Attributes:
        seed: The label of the run's secret, by the name of its column. It changes when the run
            restarts with `Again`, or when the run id is reused.
    """

    key: str
    run: str
    seed: str


class StoredRecord(NamedTuple):
    """The record of a step that has committed.

    *result* is None if the user's function bypassed our checks and committed on the raw connection,
    before we could store its result.
    """

    result: str | None


class Records(ABC):
    """Reads and writes one service's records, inside an open transaction."""

    _IS_FREE: ClassVar[str]  # an SQL condition: no other open transaction has claimed the key

    def __init__(self, fetch: Fetch, journal: str, table: str) -> None:
        self._fetch_rows = fetch
        self._journal = journal
        self._table = table

    def _fetch(self, sql: str, **values: object) -> Sequence[Row]:
        text = sql.format(table=self._table, is_free=self._IS_FREE)
        return self._fetch_rows(text, {"journal": self._journal, **values})

    @abstractmethod
    def end_other_attempt(self, key: RecordKey) -> None:
        """Make the server roll back the open transaction that has claimed a record."""

    def claim(self, key: RecordKey, worker: str) -> bool:
        """Insert a record. Return False if it exists, or another attempt is inserting it."""
        return bool(self._fetch(_CLAIM, at=int(time.time()), worker=worker, **key._asdict()))

    def complete(self, key: RecordKey, result: str) -> bool:
        """Add *result* to the record. Return False if our `claim` was rolled back meanwhile."""
        [[run]] = self._fetch(_COMPLETE, key=key.key, result=result)
        return run is not None

    def read(self, key: RecordKey) -> StoredRecord | None:
        """Return a committed record, or None."""
        rows = self._fetch(_READ, key=key.key)
        return StoredRecord(*rows[0]) if rows else None

    def read_old(self, before: float, after: str) -> list[RecordKey]:
        """Return a page of the records older than *before* whose keys sort after *after*."""
        rows = self._fetch(_READ_OLD, before=int(before), after=after, limit=_PAGE)
        return [RecordKey(*row) for row in rows]

    def delete(self, keys: list[str]) -> int:
        """Delete the records with these *keys* (at most one page), and return how many."""
        values = {f"key{number}": key for number, key in enumerate(keys)}
        sql = _DELETE.format(keys=", ".join(f":{name}" for name in values))
        return len(self._fetch(sql, **values))


@final
class PostgresRecords(Records):
    """Records on Postgres, where each claim first tries to take an advisory lock.

    Without that lock, the INSERT would block until a competing transaction ends. A second lock
    only marks the transaction with the name of its worker: see `lost_transactions`.

    The claim also makes the commit wait for the disk, because the journal will rely on it.
    """

    _IS_FREE = (
        f"pg_try_advisory_xact_lock_shared({LOCK_OF_WORKER.format(':worker')}) "
        f"AND pg_try_advisory_xact_lock({_LOCK_OF_STEP}) AND {WAIT_FOR_DISK}"
    )

    @override
    def end_other_attempt(self, key: RecordKey) -> None:
        self._fetch(_END_HOLDER, key=key.key)


@final
class SqliteRecords(Records):
    """Records on SQLite. Claims need no lock, because SQLite has only one writer at a time."""

    _IS_FREE = "true"

    @override
    def end_other_attempt(self, key: RecordKey) -> None:
        """Do nothing, because SQLite cannot have a second open write transaction."""
