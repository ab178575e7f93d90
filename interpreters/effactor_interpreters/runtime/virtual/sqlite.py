"""`SQLiteRegistryStore`: keeps the ids of active virtual actors in a SQLite file."""

from __future__ import annotations

import asyncio
import logging
import sqlite3
from functools import partial
from threading import Lock, Thread
from time import monotonic, sleep
from typing import TYPE_CHECKING, Final, final

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.actors._virtual import RegistryStore
from effactor_interpreters.storage.database import is_locked

if TYPE_CHECKING:
    import os
    from collections.abc import Callable

A = TypeVar("A")

_BEGIN: Final = (
    # Readers and a writer do not wait for each other, and a put is one small write.
    "PRAGMA journal_mode = WAL",
    "PRAGMA synchronous = NORMAL",
    "CREATE TABLE IF NOT EXISTS virtual_actors (key TEXT PRIMARY KEY) WITHOUT ROWID",
)
_PUT: Final = "INSERT OR IGNORE INTO virtual_actors (key) VALUES (?)"
_DELETE: Final = "DELETE FROM virtual_actors WHERE key = ?"
_LIST: Final = "SELECT key FROM virtual_actors"

_PATIENCE: Final = 30.0
"""Seconds to wait for a process that has locked the file."""
_LAST_PATIENCE: Final = 1.0
"""The same when the store is closed."""

_log = logging.getLogger("effactor.virtual")


@final
class SQLiteRegistryStore(RegistryStore):
    """Stores the ids of virtual actors in a SQLite file.

    After `put` and `delete` have returned, a crash of the process does not undo them. Several
    processes can use the same file. While another process has locked the file, `put` and `delete`
    return at once, and the changes are written later. All work runs in worker threads, with one
    connection. In a simulation, use a `MemoryRegistryStore`.

    Args:
        path: The file; it is created if it does not exist.

    Raises:
        sqlite3.OperationalError: If the file cannot be opened.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        """Open the file."""
        self._path = path
        # Only one thread at a time uses the file. A thread that has the lock does not wait for
        # other processes.
        self._lock = Lock()
        # What is not written yet: keys, and whether to keep or to forget them.
        self._late: dict[str, bool] = {}
        self._catches_up: bool = False
        connection = sqlite3.connect(path, timeout=0, isolation_level=None, check_same_thread=False)
        self._connection: sqlite3.Connection | None = connection
        try:
            for statement in _BEGIN:
                _patiently(partial(connection.execute, statement))
        except BaseException:
            connection.close()
            raise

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
        return await asyncio.to_thread(_patiently, self._list)

    def _change(self, key: str, *, kept: bool) -> None:
        with self._lock:
            self._late[key] = kept
            if self._catches_up:
                return
            try:
                self._write()
            except sqlite3.OperationalError as error:
                if not is_locked(error):
                    raise
                self._catches_up = True
                Thread(target=self._catch_up, daemon=True).start()

    def _write(self) -> None:
        """Write the delayed changes; the caller has the lock."""
        connection = self._opened()
        for key, kept in list(self._late.items()):
            connection.execute(_PUT if kept else _DELETE, (key,))
            del self._late[key]

    def _catch_up(self) -> None:
        def write() -> None:
            with self._lock:
                if self._connection is not None:
                    self._write()
                self._catches_up = False

        try:
            _patiently(write)
        except sqlite3.Error:
            self._catches_up = False
            _log.exception("%r cannot be written; the next change is a new attempt", self)

    def _list(self) -> list[str]:
        with self._lock:
            written = {row[0]: True for row in self._opened().execute(_LIST)}
            return sorted(key for key, kept in (written | self._late).items() if kept)

    def _opened(self) -> sqlite3.Connection:
        if self._connection is None:
            raise RuntimeError(
                f"SQLiteRegistryStore: {quoted(self._path)} is closed; close the store only after "
                "its system has shut down"
            )
        return self._connection

    def close(self) -> None:
        """Write all changes, and close the file. A second call does nothing."""
        try:
            _patiently(self._close, _LAST_PATIENCE)
        except sqlite3.Error:
            text = "%r was closed, and its last %d changes were not saved"
            _log.exception(text, self, len(self._late))
            self._late.clear()
            self._close()

    def _close(self) -> None:
        with self._lock:
            if self._connection is not None:
                self._write()
                self._connection.close()
                self._connection = None

    @override
    def __repr__(self) -> str:
        return f"SQLiteRegistryStore({self._path!r})"


def _patiently(action: Callable[[], A], seconds: float = _PATIENCE) -> A:
    """Try again while another process has the file locked.

    SQLite can wait by itself, but not when several processes make the same new file.
    """
    deadline = monotonic() + seconds
    while True:
        try:
            return action()
        except sqlite3.OperationalError as error:
            if not is_locked(error) or monotonic() >= deadline:
                raise
        sleep(0.01)
