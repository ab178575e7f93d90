"""Redirect resent requests to copies of SQLite databases, so that a test's files never change.

A test's rows may be visible to only one connection: in memory, or in a transaction that is rolled
back later. So the recorder takes an *image* (a serialized copy) of a database through the
connection that the request uses. Each run writes the images to files, and `sqlite3.connect` opens
those files instead.

We turn off `check_same_thread` of `sqlite3` in the whole session, because we may read through a
connection from another thread.

Invariant: a child process never uses, commits, rolls back or closes an inherited connection. Even a
rollback would delete the journal of the parent's transaction.
"""

import os
import re
import sqlite3
from collections.abc import Callable, Collection, Mapping
from contextlib import closing
from functools import partial
from pathlib import Path
from sqlite3 import dbapi2
from typing import Any, Final, cast, override
from urllib.parse import parse_qs, unquote, urlsplit

from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.storage.sqlite.files import FileConnection
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    DatabaseAccessError,
    Snapshot,
    id_offset,
)
from effactor_interpreters.testing.races.comparing.databases.sqlite import (
    Reader,
    SqliteDatabase,
    fetch_from_sqlite,
    quoted_name,
)
from effactor_interpreters.testing.races.comparing.outcomes import Table, Tables

PRIVATE_MEMORY: Final = ":memory:"
"""Our name for any in-memory database that only one connection can see. Other databases are named
by their path or URI.
"""

_MAX_BYTES: Final = 50_000_000
_JOURNAL_VERSIONS: Final = slice(18, 20)
"""Two bytes in an SQLite file's header, which are 1 in rollback journal mode and 2 in WAL mode."""

_THREAD_CHECK: Final = 3
"""The index of `check_same_thread` in the `*args` of `sqlite3.connect(database, *args)`."""

_PRIMARY_KEY: Final = re.compile(
    r"""(?isx) '(?:[^']|'')*' | "[^"]*" | --[^\n]* | /\*.*?\*/
    | (?P<key> \bPRIMARY \s+ KEY (?: \s*\([^)]* | (?:\s+ASC)? (?:\s+ON\s+CONFLICT\s+\w+)? ) )"""
)
"""Finds where to insert AUTOINCREMENT into a CREATE TABLE statement: at the end of the group `key`.
The other alternatives skip quoted text and comments.
"""

_IS_NO_ROWID: Final = re.compile(r"(?i)WITHOUT\s+ROWID|PRIMARY\s+KEY\s+DESC")

_CHANGING_METHODS: Final = ("commit", "rollback", "close", "__exit__")
_INHERITED: Final = "a connection to SQLite that was made before the request"
_OWN_CONNECTION: Final = "call sqlite3.connect in each request, or use an SQLAlchemy engine"


def _name_in(database: str, *, is_uri: bool) -> str:
    """Return a canonical name for the database that `sqlite3.connect(database)` opens."""
    if is_uri and database.startswith("file:"):
        parts = urlsplit(database)
        options = parse_qs(parts.query)
        database = unquote(parts.path)
        if database == PRIVATE_MEMORY or options.get("mode") == ["memory"]:
            is_shared = options.get("cache") == ["shared"]
            return f"file:{database}?mode=memory&cache=shared" if is_shared else PRIVATE_MEMORY
    return PRIVATE_MEMORY if database in {"", PRIVATE_MEMORY} else os.path.realpath(database)


def is_in_memory(name: str) -> bool:
    return name == PRIVATE_MEMORY or name.startswith("file:")


class Connector:
    """Replaces `sqlite3.connect` under `--races`, to track connections and redirect them."""

    def __init__(self) -> None:
        # The database name for each `id(connection)`. SQLite connections do not support weak
        # references.
        self._names: dict[int, str] = {}
        # The folder with the current run's database copies, or None if we are not redirecting.
        self._folder: Path | None = None
        self._copies: dict[str, Path] = {}
        self._with_foreign_keys: frozenset[str] = frozenset()

    def install(self, at_end: Callable[[Callable[[], None]], object]) -> None:
        """Patch `sqlite3.connect`, unless it is already patched.

        *at_end* is called to register the cleanup function that removes the patch.

        `sqlite3` has no hook that can redirect a new connection to another file.
        The patch can be removed if `sqlite3` gains such a hook. An audit hook sees the path, but
        cannot change it. See `pysqlite_connection_init_impl` in:
        https://github.com/python/cpython/blob/v3.14.8/Modules/_sqlite/connection.c
        """
        if isinstance(sqlite3.connect, partial):
            return
        patches = Patches()
        connect = partial(self._connect, sqlite3.connect)
        patches.put(sqlite3, "connect", connect)
        patches.put(dbapi2, "connect", connect)
        at_end(patches.undo)

    def _connect(
        self, real: Callable[..., sqlite3.Connection], database: Any, *args: Any, **options: Any
    ) -> sqlite3.Connection:
        if options.get("factory") is FileConnection:
            return real(database, *args, **options)  # leave effactor's own stores alone
        if len(args) <= _THREAD_CHECK:
            # We read through this connection when the request ends, possibly from another thread.
            options["check_same_thread"] = False
        name = _name_in(os.fsdecode(database), is_uri=bool(options.get("uri")))
        if self._folder is not None and (name in self._copies or not is_in_memory(name)):
            database = self._copy_of(name)
        connection = real(database, *args, **options)
        self._names[id(connection)] = name
        if self._folder is not None and name in self._with_foreign_keys:
            fetch_from_sqlite(connection, "PRAGMA foreign_keys = ON")
        return connection

    def name_of(self, connection: sqlite3.Connection, file: Path | None) -> str:
        """Return the canonical name of a connection's database.

        *file* is None for an in-memory database.
        """
        if file is not None:
            return os.path.realpath(file)
        return self._names.get(id(connection), PRIVATE_MEMORY)

    # ------------------------------------------------------------ in a child process

    def redirect(
        self, images: Mapping[str, bytes], with_foreign_keys: frozenset[str], folder: Path
    ) -> None:
        """Write the serialized databases into *folder*, and redirect new connections to them."""
        self._with_foreign_keys = with_foreign_keys
        self._folder = folder
        self._copies.clear()
        for name, image in images.items():
            self._copy_of(name).write_bytes(image)

    def is_copy(self, file: Path) -> bool:
        """Return whether *file* is one of the current run's database copies."""
        return file.resolve() in {each.resolve() for each in self._copies.values()}

    def _copy_of(self, name: str) -> Path:
        assert self._folder is not None
        return self._copies.setdefault(name, self._folder / f"{len(self._copies)}.db")

    def protect_inherited(self, patches: Patches) -> None:
        """Prevent this child process from using SQLite connections that the parent opened.

        On those connections, statements raise an error, and `commit`, `rollback` and `close` do
        nothing.

        These patches are needed for as long as SQLite connections are unsafe to use after a fork.
        See `storage/sqlite/files.py` for the reason and the upstream source.
        """
        self._names.clear()
        for cls in (sqlite3.Connection, sqlite3.Cursor):
            for name in ("execute", "executemany", "executescript"):
                patches.put_in_c_class(cls, name, self._if_own(vars(cls)[name], _refuse))
        for name in _CHANGING_METHODS:
            real = vars(sqlite3.Connection)[name]
            patches.put_in_c_class(sqlite3.Connection, name, self._if_own(real, lambda: None))

    def _if_own(self, real: Callable[..., object], otherwise: Callable[[], object]) -> object:
        def method(target: sqlite3.Connection | sqlite3.Cursor, *args: object) -> object:
            connection = target.connection if isinstance(target, sqlite3.Cursor) else target
            is_own = id(connection) in self._names or type(connection) in {FileConnection, Reader}
            return real(target, *args) if is_own else otherwise()

        return method


def _refuse() -> None:
    raise escape(_INHERITED, _OWN_CONNECTION)


CONNECTOR: Final = Connector()


class SqliteCopy(SqliteDatabase):
    """One run's copy of an SQLite database, with id sequences that we can advance.

    Unlike Postgres, SQLite has a sequence only for a key with AUTOINCREMENT, so we add that keyword
    to the copy's schema. This is safe, because the keyword does not change how rows are stored. See
    https://sqlite.org/lang_altertable.html.
    """

    @override
    def move_sequences(self, snapshot: Snapshot, variant: int) -> None:
        numbered = [table for table in snapshot.tables.values() if table.is_numbered]
        if not variant or not numbered:
            return
        with closing(Reader(self._path, isolation_level=None)) as connection:
            run = partial(fetch_from_sqlite, connection)
            run("PRAGMA synchronous = OFF")
            run("BEGIN")
            # Creating a dummy AUTOINCREMENT table makes SQLite create `sqlite_sequence`. It also
            # makes open connections reload the schema.
            run("CREATE TABLE effactor_ids (id INTEGER PRIMARY KEY AUTOINCREMENT)")
            run("DROP TABLE effactor_ids")
            run("PRAGMA writable_schema = ON")
            definitions = dict(run("SELECT name, sql FROM sqlite_master WHERE type = 'table'"))
            virtual = run("SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage = 0")
            of_virtual_tables = tuple(f"{name}_" for (name,) in virtual)
            for number, table in enumerate(numbered, 1):
                sql = definitions[table.name]
                if table.name.startswith(of_virtual_tables) or _IS_NO_ROWID.search(sql):
                    continue
                with_sequence = _with_autoincrement(sql)
                run("UPDATE sqlite_master SET sql = ? WHERE sql = ?", with_sequence, sql)
                largest = max(cast("list[int]", table.values_of(table.key)), default=0)
                moved = largest + id_offset(number, variant)
                run("DELETE FROM sqlite_sequence WHERE name = ?", table.name)
                run("INSERT INTO sqlite_sequence VALUES (?, ?)", table.name, moved)
            run("COMMIT")


def _with_autoincrement(definition: str) -> str:
    if re.search(r"(?i)\bAUTOINCREMENT\b", definition):
        return definition
    return _PRIMARY_KEY.sub(
        lambda found: found[0] + " AUTOINCREMENT" * bool(found["key"]), definition
    )


def checks_foreign_keys(connection: sqlite3.Connection) -> bool:
    """Return whether a connection enforces foreign keys.

    A fixture may have enabled them on this connection only, so we must repeat that for our copies.
    """
    return fetch_from_sqlite(connection, "PRAGMA foreign_keys") == [(1,)]


def image_through(connection: sqlite3.Connection, name: str) -> bytes:
    """Serialize a database as *connection* sees it, including uncommitted changes.

    Raises:
        DatabaseAccessError: If the database cannot be read, or is too large.
    """
    try:
        size = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        ((length,),) = fetch_from_sqlite(connection, size)
        if length > _MAX_BYTES:
            raise DatabaseAccessError(f"the SQLite database {name} is too large for a test")
        return sqlite3.Connection.serialize(connection) if length else b""
    except sqlite3.Error as error:
        raise DatabaseAccessError(f"the SQLite database {name} cannot be read: {error}") from None


def image_after(connections: list[sqlite3.Connection], name: str) -> bytes | None:
    """Serialize a database after a request has finished.

    Return None if it no longer exists, like an in-memory database whose connection was closed.
    """
    still_open = list(filter(_is_open, connections))
    for connection in still_open:
        if connection.in_transaction or is_in_memory(name):
            return image_through(connection, name)
    if name == PRIVATE_MEMORY or not (is_in_memory(name) or Path(name).exists()):
        return None
    with closing(Reader(name, uri=is_in_memory(name))) as own:
        return image_through(own, name)


def _is_open(connection: sqlite3.Connection) -> bool:
    try:
        return connection.total_changes >= 0
    except sqlite3.ProgrammingError:
        return False


def tables_in(image: bytes, name: str) -> Tables:
    """Return the tables and rows of a serialized SQLite database."""
    if not image:
        return {}
    with closing(_in_memory(image)) as connection:
        return SqliteDatabase(Path(name)).read(partial(fetch_from_sqlite, connection)).tables


def image_with(image: bytes, added: Collection[Table]) -> bytes:
    """Return a serialized database with the rows of *added* too. No trigger fires for them.

    Raises:
        sqlite3.Error: If a row violates a constraint.
    """
    if not added:
        return image
    with closing(_in_memory(image)) as connection:
        run = partial(fetch_from_sqlite, connection)
        triggers = run("SELECT name, sql FROM sqlite_master WHERE type = 'trigger'")
        for name, _ in triggers:
            run(f"DROP TRIGGER {quoted_name(name)}")
        for table in added:
            names = ", ".join(quoted_name(column.name) for column in table.columns)
            marks = ", ".join("?" for _ in table.columns)
            # OR ABORT overrides an ON CONFLICT clause of the schema, which would hide a conflict.
            target = f"{quoted_name(table.name)} ({names})"
            insert = f"INSERT OR ABORT INTO {target} VALUES ({marks})"  # noqa: S608 - quoted names
            for row in table.rows:
                run(insert, *row)
        for _, definition in triggers:
            run(definition)
        content = bytearray(connection.serialize())
    content[_JOURNAL_VERSIONS] = image[_JOURNAL_VERSIONS]
    return bytes(content)


def _in_memory(image: bytes) -> Reader:
    content = bytearray(image)
    # Turn off WAL mode in the header, because in-memory databases do not support it.
    content[_JOURNAL_VERSIONS] = b"\x01\x01"
    connection = Reader(PRIVATE_MEMORY, isolation_level=None)
    connection.deserialize(content)
    return connection
