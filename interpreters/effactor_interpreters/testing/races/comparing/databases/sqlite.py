"""Reads an SQLite file, and watches the statements that the application runs with `sqlite3`."""

# ruff: noqa: S608 - the names in these statements come from the catalog, and are quoted

import os
import sqlite3
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final, override

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.storage.sqlite.files import FileConnection
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    LOCK_TIMEOUT,
    MAX_ROWS,
    Database,
    DatabaseAccessError,
    Fetch,
    Snapshot,
)
from effactor_interpreters.testing.races.comparing.outcomes import Column, Table

_EXECUTE: Final = sqlite3.Cursor.execute
"""The unpatched `execute` method. Calls to it bypass the simulator and `watching_sqlite`."""

_SQLITE_TABLES: Final = r"""
SELECT name FROM sqlite_master
WHERE type = 'table' AND rootpage > 0 AND name NOT LIKE 'sqlite\_%' ESCAPE '\' ORDER BY name
"""
"""Lists the user's tables. `rootpage > 0` excludes virtual tables, whose data is stored in other
tables.
"""


class Reader(sqlite3.Connection):
    """Marks an SQLite connection as effactor's own, as opposed to the application's."""


def fetch_from_sqlite(connection: sqlite3.Connection, query: str, *values: object) -> list[Any]:
    """Run a statement and return its rows, bypassing effactor's patches of `sqlite3`."""
    with closing(sqlite3.Cursor(connection)) as cursor:
        return _EXECUTE(cursor, query, values).fetchall()


def quoted_name(name: str) -> str:
    """Quote the name of a table or column for SQLite."""
    return '"{}"'.format(name.replace('"', '""'))


class SqliteDatabase(Database):
    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self._path: Path = path

    @override
    def read(self, through: Fetch | None = None) -> Snapshot:
        if through is None:
            return self._read_file()
        tables: dict[str, Table] = {}
        for (name,) in through(_SQLITE_TABLES):
            table = self._without_rows(through, name)
            names = ", ".join(quoted_name(column.name) for column in table.columns)
            # Use NOT INDEXED, because an index scan could return the rows in a different order.
            rows = through(
                f"SELECT {names} FROM {quoted_name(name)} NOT INDEXED LIMIT {MAX_ROWS + 1}"
            )
            tables[name] = replace(table, rows=tuple(map(tuple, rows)))
        self._check_size(sum(len(table.rows) for table in tables.values()))
        return Snapshot(tables)

    def _read_file(self) -> Snapshot:
        # `mode=rw` prevents SQLite from creating the file if it is missing.
        uri = f"{self._path.as_uri()}?mode=rw"
        try:
            with closing(Reader(uri, timeout=LOCK_TIMEOUT, uri=True)) as connection:
                return self.read(partial(fetch_from_sqlite, connection))
        except sqlite3.Error as error:
            raise DatabaseAccessError(f"{self.name} cannot be used: {error}") from None

    def _without_rows(self, fetch: Fetch, name: str) -> Table:
        references = fetch(f"PRAGMA foreign_key_list({quoted_name(name)})")
        targets = {column: target for _, _, target, column, *_ in references}
        described = fetch(f"PRAGMA table_info({quoted_name(name)})")  # omits generated columns
        columns = [Column(column, targets.get(column, "")) for _, column, *_ in described]
        keys = {column: kind for _, column, kind, _, _, is_key in described if is_key}
        if len(keys) != 1:
            return Table(name, columns, ())
        key, kind = keys.popitem()
        # SQLite assigns primary key values automatically only if the type is exactly INTEGER.
        return Table(name, columns, (), key, is_numbered=kind.upper() == "INTEGER")


@contextmanager
def watching_sqlite(
    before_statement: Callable[[sqlite3.Connection, Path | None, str], None],
) -> Generator[None]:
    """Call *before_statement* before each `sqlite3` statement that runs during the block.

    It receives the connection, the database file and the SQL. The file is None for an in-memory
    database.

    We patch the classes of `sqlite3`, because `set_trace_callback` covers only one connection, and
    swallows the callback's exceptions:
    https://github.com/python/cpython/pull/28238
    The patch can be removed if `sqlite3` gets a global hook.
    """

    def watched(name: str, run: Callable[..., object]) -> Callable[..., object]:
        def method(target: sqlite3.Connection | sqlite3.Cursor, *args: object) -> object:
            connection = target.connection if isinstance(target, sqlite3.Cursor) else target
            for file in _files_of(connection):
                before_statement(connection, file, str(args[0]) if args else "")
            return run(target, *args)

        method.__name__ = name
        return method

    patches = Patches()
    try:
        for cls in (sqlite3.Connection, sqlite3.Cursor):
            for name in ("execute", "executemany", "executescript"):
                patches.put_in_c_class(cls, name, watched(name, vars(cls)[name]))
        yield
    finally:
        patches.undo()


def _files_of(connection: sqlite3.Connection) -> list[Path | None]:
    if type(connection) is FileConnection:
        return []  # Ignore effactor's own SQLite stores, which a simulation keeps in memory.
    try:
        found = fetch_from_sqlite(connection, "PRAGMA database_list")
        files: list[Path | None] = [Path(os.fsdecode(file)) for _, _, file in found if file]
        # Report an in-memory database only if it has tables. Libraries open empty ones just to
        # detect SQLite's features.
        if not files and fetch_from_sqlite(connection, "SELECT 1 FROM sqlite_master LIMIT 1"):
            return [None]
    except sqlite3.Error:
        # Ignore the error, because the application will get it too when its own statement runs.
        return []
    return files
