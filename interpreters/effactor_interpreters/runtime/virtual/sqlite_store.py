"""`SQLiteRegistryStore`: keeps the ids of active virtual actors in a SQLite file."""

from __future__ import annotations

import asyncio
import logging
import os
import sqlite3
from threading import Lock, Thread
from typing import TYPE_CHECKING, Final, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._virtual import RegistryStore
from effactor.errors import StoreFailed
from effactor_interpreters.storage.sqlite import LOCK_TIMEOUT
from effactor_interpreters.storage.sqlite_files import (
    IN_MEMORY,
    connect,
    is_inherited,
    is_locked,
    refuse_if_inherited,
    retry_while_locked,
)

if TYPE_CHECKING:
    from effactor_interpreters.storage.sqlite_files import FileConnection

_SCHEMA: Final = "CREATE TABLE IF NOT EXISTS virtual_actors (key TEXT PRIMARY KEY) WITHOUT ROWID"
_PUT: Final = "INSERT OR IGNORE INTO virtual_actors (key) VALUES (?)"
_DELETE: Final = "DELETE FROM virtual_actors WHERE key = ?"
_LIST: Final = "SELECT key FROM virtual_actors"

_CLOSE_TIMEOUT: Final = 1.0
"""Seconds that `close` waits for a process that has locked the file."""

_log = logging.getLogger("effactor.virtual")


@final
class SQLiteRegistryStore(RegistryStore):
    """Stores the ids of virtual actors in a SQLite file.

    After `put` and `delete` have returned, a crash of the process does not undo them. Several
    processes can use the same file. While another process has locked the file, `put` and `delete`
    return at once, and the changes are written later. All work runs in worker threads, with one
    connection. In a simulation, use a `MemoryRegistryStore`.

    The process may fork before the first use of the store. After a later fork, the calls of the
    child raise `StoreFailed`. So do `put` and `delete` if the file was deleted or replaced.

    Args:
        path: The file; it is created, with mode 0600, if it does not exist.

    Raises:
        sqlite3.OperationalError: If the file cannot be opened.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Create the file, or check it."""
        self._path = path
        self._location = IN_MEMORY if path == IN_MEMORY else os.path.realpath(path)
        # Only one thread at a time uses the file. A thread that has the lock does not wait for
        # other processes.
        self._lock = Lock()
        # What is not written yet: keys, and whether to keep or to forget them.
        self._unwritten: dict[str, bool] = {}
        self._is_retrying: bool = False  # whether a thread waits for the file to write them
        self._is_closed: bool = False
        self._connection: FileConnection | None = None
        retry_while_locked(self._connect, LOCK_TIMEOUT)
        if self._location != IN_MEMORY:
            self._disconnect()  # a service may create its store at import, and then fork

    @override
    async def put(self, key: str) -> None:
        """Store a key."""
        await asyncio.to_thread(self._change, key, kept=True)

    @override
    async def delete(self, key: str) -> None:
        """Delete a key."""
        await asyncio.to_thread(self._change, key, kept=False)

    @override
    async def list_all(self) -> list[str]:
        """List the keys, in alphabetical order."""
        refuse_if_inherited(self._location)
        return await asyncio.to_thread(retry_while_locked, self._list, LOCK_TIMEOUT)

    def _change(self, key: str, *, kept: bool) -> None:
        refuse_if_inherited(self._location)  # first, because the lock may be inherited, too
        with self._lock:
            self._unwritten[key] = kept
            if self._is_retrying:
                return
            try:
                self._write()
            except sqlite3.OperationalError as error:
                if not is_locked(error):
                    raise
                self._is_retrying = True
                Thread(target=self._write_when_unlocked, daemon=True).start()

    def _write(self) -> None:
        """Write the delayed changes; the caller has the lock."""
        connection = self._connect()
        for key, kept in list(self._unwritten.items()):
            connection.execute(_PUT if kept else _DELETE, (key,))
            del self._unwritten[key]
        connection.check_files()

    def _write_when_unlocked(self) -> None:
        def write() -> None:
            with self._lock:
                if not self._is_closed:
                    self._write()
                self._is_retrying = False

        try:
            retry_while_locked(write, LOCK_TIMEOUT)
        except (sqlite3.Error, StoreFailed):
            self._is_retrying = False
            _log.exception("%r cannot be written; the next change is a new attempt", self)

    def _list(self) -> list[str]:
        with self._lock:
            is_kept = {key: True for (key,) in self._connect().execute(_LIST)}
            is_kept.update(self._unwritten)
            return sorted(key for key, kept in is_kept.items() if kept)

    def _connect(self) -> FileConnection:
        """Return the connection, and open it if need be."""
        if self._is_closed:
            raise RuntimeError(
                f"SQLiteRegistryStore: {quoted(self._path)} is closed; close the store only after "
                "its system has shut down"
            )
        if self._connection is None:
            self._connection = connect(self._location)
            try:
                # Readers and a writer do not wait for each other, and a put is one small write.
                self._connection.use_write_ahead_log()
                self._connection.execute("PRAGMA synchronous = NORMAL")
                self._connection.execute(_SCHEMA)
            except BaseException:
                self._disconnect()
                raise
        return self._connection

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def close(self) -> None:
        """Write all changes, and close the file. A second call does nothing."""
        if is_inherited(self._location):
            return  # the changes are the parent's
        try:
            retry_while_locked(self._close, _CLOSE_TIMEOUT)
        except (sqlite3.Error, StoreFailed):
            text = "%r was closed, and its last %d changes were not saved"
            _log.exception(text, self, len(self._unwritten))
            self._unwritten.clear()
            self._close()

    def _close(self) -> None:
        with self._lock:
            if self._unwritten and not self._is_closed:
                self._write()
            self._disconnect()
            self._is_closed = True

    @override
    def __repr__(self) -> str:
        return f"SQLiteRegistryStore({self._path!r})"
