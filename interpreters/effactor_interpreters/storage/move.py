"""Moves a store from a SQLite file to Postgres, while no process uses it.

Invariants:

* We hold an exclusive lock on the file until it has been renamed, so the copy misses no change.
* One transaction copies all rows and the file's identity. It commits only if each table has as many
  rows as in the file. By that identity, a repeated `@transaction` step finds its record.
* After the move, a note stands in place of the file. So a process with the old setting neither
  continues the runs nor begins a new file. Between the two renames that this takes, `connect`
  refuses the path. If we are killed there, the next move puts the note in its place.
* A move that has committed is finished by the next one, which recognizes the identity. Before the
  commit we leave a digest of the rows in the file. If the service has run on the file since, the
  digest differs, and we refuse, because its changes would be lost.

Rejected: `Database.write`. Its time limits for a statement are too short for a large table.
"""

import asyncio
import sqlite3
import sys
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, closing
from hashlib import blake2b
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.postgres.driver import STATEMENT_TIMEOUT, reason_of
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA, in_schema
from effactor_interpreters.storage.schema import all_changes, table_names, this_release
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.sqlite.files import (
    BACKUP_SUFFIX,
    NOTE_SUFFIX,
    connect,
    is_between_renames,
    is_locked,
)
from effactor_interpreters.storage.transactions import Row, for_sqlite

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres.database import PostgresDatabase

type Progress = Callable[[int], AbstractContextManager[Callable[[int], None]]]
"""Takes the number of all rows. Its block gets a function that sets the number of copied rows."""

_NOTE: Final = "This store has moved to Postgres.\n"
_LEFT_BEHIND: Final = "effactor_replicas"  # its rows describe the file's last worker
_UNUSED_COLUMN: Final = "items_at_end"  # see schema.py
_ROWS_PER_REPORT: Final = 1_000

_LAST_CHANGE: Final = """
    SELECT migration, statement FROM effactor_migrations ORDER BY 1 DESC, 2 DESC LIMIT 1
"""
_FIND_UNFINISHED_RUN: Final = "SELECT 1 FROM effactor_runs WHERE state IN ('running', 'stuck')"
# The role may have other defaults. We give up the file after the commit, so that must be on disk.
_BEGIN: Final = f"""
    BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL statement_timeout = 0;
    SET LOCAL idle_in_transaction_session_timeout = 0;
    SET LOCAL lock_timeout = '{STATEMENT_TIMEOUT:g}s';
    SELECT set_config('synchronous_commit', 'on', true)
    WHERE current_setting('synchronous_commit') = 'off'
"""


class MoveRefused(Exception):
    """The store was not moved, and the file can still be used. The text has the way out."""


class Moved(NamedTuple):
    """The result of a move. *rows* is None if an earlier move had already copied them."""

    backup: Path
    rows: int | None


def move_store(
    path: Path, database: PostgresDatabase, further_tables: str, progress: Progress
) -> Moved:
    """Copy the store in *path* to *database*, and replace the file by a note.

    *further_tables* is a script that creates the tables which no migration has.

    Raises:
        MoveRefused: If the move could lose or repeat work.
        StoreFailed: If the file or the server cannot be used.
    """
    path = path.resolve()
    backup = path.with_name(path.name + BACKUP_SUFFIX)
    try:
        if is_between_renames(str(path)):
            path.with_name(path.name + NOTE_SUFFIX).replace(path)
        if backup.exists():
            raise MoveRefused(
                f"{backup} exists, so {path.name} was moved before; use the URL that it has moved "
                "to, or rename that file if it is of another store"
            )
        identity = _read_identity(path)
        with closing(_LockedFile(path, identity)) as file:
            file.check(database.schema)
            rows = asyncio.run(_copy(file, database, further_tables, progress))
            file.replace_by_note(backup)
    except (OSError, sqlite3.Error) as error:
        raise StoreFailed(str(path), f"{error}; fix that, and run the command again") from None
    return Moved(backup, rows)


def _read_identity(path: Path) -> str:
    """Check that *path* is a store, and return its identity. A file of actors only now gets one."""
    if not path.is_file() or not path.stat().st_size:  # `SqliteDatabase` would begin a new store
        raise MoveRefused(
            f"{str(path)!r} is missing or empty; name the file of your runs or actors"
        )

    async def read() -> str:
        database = SqliteDatabase(str(path))
        try:
            return await database.identity()
        finally:
            await database.close()

    return asyncio.run(read())


def _is_of_this_release(last_change: Row) -> bool:
    latest = all_changes()[-1]
    return tuple(last_change) == (latest.migration, latest.statement)


# ---------------------------------------------------------------- the file


@final
class _LockedFile:
    """The file of a store, which no other connection can open until `close`.

    Attributes:
        counts: The number of rows of each table that we copy, by its name on Postgres.
    """

    def __init__(self, path: Path, identity: str) -> None:
        self.path = path
        self.identity = identity
        self.counts: dict[str, int] = {}
        self._connection = connect(str(path))
        try:
            self._lock()
        except BaseException:
            self.close()
            raise

    def _lock(self) -> None:
        try:
            # This fails while another process has the file open, even if that process is idle.
            self._read("PRAGMA journal_mode = DELETE")
            self._read("PRAGMA locking_mode = EXCLUSIVE")  # so that our commits keep the lock
            self._connection.executescript("BEGIN EXCLUSIVE; COMMIT")
        except sqlite3.OperationalError as error:
            if not is_locked(error):
                raise
            raise MoveRefused(
                f"another process has {self.path} open, and its changes would be lost; stop all "
                "processes that use the file"
            ) from None

    def close(self) -> None:
        self._connection.close()

    def _read(self, sql: str, *values: object) -> list[Row]:
        return self._connection.execute(for_sqlite(sql), values).fetchall()

    def check(self, schema: str) -> None:
        """Raise unless this release can move the file to *schema*. Count the rows."""
        if not _is_of_this_release(self._read(_LAST_CHANGE)[0]):
            raise MoveRefused(
                f"{self.path} and this command are of different releases; start your service once "
                f"on the file with {this_release()}, or move it with the release of your service"
            )
        if schema != DEFAULT_SCHEMA and self._read(f"{_FIND_UNFINISHED_RUN} LIMIT 1"):
            raise MoveRefused(
                f"{self.path} has unfinished runs, which could repeat their @transaction steps in "
                "another schema; let them finish, or leave ?schema= out of the URL"
            )
        for table in table_names():
            if table != _LEFT_BEHIND:
                [[self.counts[table]]] = self._read(f"SELECT count(*) FROM {table}")  # noqa: S608 - a constant

    def column_types(self, table: str) -> dict[str, str]:
        """Map the name of each column that we copy to its declared type."""
        query = "SELECT name, lower(type) FROM pragma_table_info(?) WHERE name <> ?"
        return dict(self._connection.execute(query, (for_sqlite(table), _UNUSED_COLUMN)))

    def rows(self, table: str) -> Generator[list[object]]:
        """Yield the rows of a table, with the values that Postgres expects.

        Close the generator if you stop early. Its cursor would keep the lock, even after `close`.
        """
        types = self.column_types(table)
        flags = [number for number, kind in enumerate(types.values()) if kind == "boolean"]
        query = for_sqlite(f"SELECT {', '.join(types)} FROM {table}")  # noqa: S608 - of our tables
        with closing(self._connection.execute(query)) as cursor:
            for stored in cursor:
                row: list[object] = list(stored)
                for number in flags:
                    if row[number] is not None:
                        row[number] = bool(row[number])
                yield row

    def last_serial(self, table: str) -> int | None:
        """Return the highest number that the table has ever given to a row, if it gives any."""
        rows = self._read("SELECT seq FROM sqlite_sequence WHERE name = ?", for_sqlite(table))
        return rows[0][0] if rows else None

    def mark_as_copied(self) -> None:
        """Store the digest of the rows in the file, for `has_changed_since_copy`."""
        self._read("CREATE TABLE IF NOT EXISTS copied (n integer PRIMARY KEY, digest text)")
        self._read("REPLACE INTO copied VALUES (0, ?)", self._digest())

    def has_changed_since_copy(self) -> bool:
        if not self._read("SELECT 1 FROM sqlite_master WHERE name = 'copied'"):
            return False  # another program has copied it, or this is a backup
        return any(digest != self._digest() for [digest] in self._read("SELECT digest FROM copied"))

    def _digest(self) -> str:
        digest = blake2b()
        for table in self.counts:
            for row in self.rows(table):
                digest.update(ascii([table, row]).encode())
        return digest.hexdigest()

    def replace_by_note(self, backup: Path) -> None:
        # We write the note first, so that a full disk cannot leave the path without a file.
        note = self.path.with_name(self.path.name + NOTE_SUFFIX)
        note.write_text(_NOTE, encoding="utf-8")
        if sys.platform == "win32":
            self.close()  # Windows renames no open file, so it also keeps out other processes
        self.path.rename(backup)
        note.replace(self.path)


# ---------------------------------------------------------------- the server


async def _copy(
    file: _LockedFile, database: PostgresDatabase, further_tables: str, progress: Progress
) -> int | None:
    """Copy the rows, and return how many. Return None if the server already has them."""
    pool = database.new_reserved_pool()
    try:
        await database.start()
        connection = await pool.acquire(STATEMENT_TIMEOUT)
        try:
            await connection.execute(further_tables)
            await connection.execute(_BEGIN)
            rows = await _Copy(file, database, connection).run(progress)
            await connection.execute("COMMIT")
        finally:
            pool.abort(connection)  # without the commit, this rolls back
    except MoveRefused, StoreFailed, sqlite3.Error:
        raise
    except Exception as error:
        reason = reason_of(error)
    else:
        return rows
    finally:
        await database.close()
    # We do not chain asyncpg's error, because its frames hold the password.
    raise StoreFailed(database.path, f"{reason}; fix that, and run the command again")


@final
class _Copy:
    """The transaction that fills the tables on the server.

    *connection* is `Any`, because asyncpg has no type hints, and only this class needs its COPY.
    """

    def __init__(self, file: _LockedFile, database: PostgresDatabase, connection: Any) -> None:
        self._file = file
        self._schema = database.schema
        self._place = f"the schema {database.schema} of {database.path}"
        self._connection = connection
        self._copied = 0

    async def run(self, progress: Progress) -> int | None:
        await self._fetch(f"LOCK TABLE {', '.join(table_names())}")
        [[identity]] = await self._fetch("SELECT identity FROM effactor_format")
        if identity == self._file.identity:
            self._check_earlier_copy()
            return None
        await self._check_tables()
        with progress(sum(self._file.counts.values())) as show_progress:
            for table in self._file.counts:
                await self._copy_table(table, show_progress)
            await self._fetch("UPDATE effactor_format SET identity = $1", self._file.identity)
            self._file.mark_as_copied()
        return self._copied

    async def _fetch(self, sql: str, *values: object) -> list[Row]:
        rows: list[Row] = await self._connection.fetch(in_schema(self._schema, sql), *values)
        return rows

    def _check_earlier_copy(self) -> None:
        if self._file.has_changed_since_copy():
            raise MoveRefused(
                f"{self._place} has an earlier copy of {self._file.path}, which has changed since; "
                "decide which data you keep, and to keep the file's, move it to an empty database"
            )

    async def _check_tables(self) -> None:
        [last_change] = await self._fetch(_LAST_CHANGE)
        if not _is_of_this_release(last_change):
            raise MoveRefused(
                f"the file and the tables in {self._place} are of different releases; move to a "
                "database that has no tables of effactor"
            )
        for table in self._file.counts:
            if await self._fetch(f"SELECT 1 FROM {table} LIMIT 1"):  # noqa: S608 - a constant
                raise MoveRefused(
                    f"{table} in {self._place} already has rows, and two stores cannot be merged; "
                    "move only into tables that no service has used"
                )

    async def _copy_table(self, table: str, show_progress: Callable[[int], None]) -> None:
        def counted(rows: Iterator[list[object]]) -> Iterator[list[object]]:
            for row in rows:
                yield row
                self._copied += 1
                if self._copied % _ROWS_PER_REPORT == 0:
                    show_progress(self._copied)

        columns = list(self._file.column_types(table))
        try:
            with closing(self._file.rows(table)) as rows:
                await self._connection.copy_records_to_table(
                    table, schema_name=self._schema, columns=columns, records=counted(rows)
                )
        except (TypeError, ValueError, OverflowError) as error:  # of asyncpg's encoders
            raise MoveRefused(
                f"the table {for_sqlite(table)} of {self._file.path} has a damaged value "
                f"({type(error).__name__}), so nothing was copied; restore or remove its row"
            ) from None
        [[count]] = await self._fetch(f"SELECT count(*) FROM {table}")  # noqa: S608 - a constant
        if count != self._file.counts[table]:
            raise MoveRefused(
                f"{table} in {self._place} got {count:,} of {self._file.counts[table]:,} rows, so "
                "nothing was kept; remove the trigger or policy that was added to that table"
            )
        last = self._file.last_serial(table)
        if last:  # new rows must be numbered after the copied rows
            qualified = in_schema(self._schema, table)
            await self._fetch("SELECT setval(pg_get_serial_sequence($1, 'n'), $2)", qualified, last)
        await self._fetch(f"ANALYZE {table}")
