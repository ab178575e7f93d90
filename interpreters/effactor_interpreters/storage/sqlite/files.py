"""Opens SQLite files, and detects situations in which SQLite would silently lose writes.

Invariants:

* A new file can be read only by its user. An existing file keeps its mode. SQLite gives the files
  `-wal` and `-shm` the mode of their database.
* A forked child refuses each file that was open at the fork, and never closes its connection.
* No new file takes the place of one that `effactor move` has renamed.
* `check_files` fails if the file or its write-ahead log was deleted or replaced.

Rejected: opening the file anew in the child. SQLite counts its locks for the whole process, and a
child inherits the counts but not the locks. So a new connection would take no lock either, and the
parent would delete the write-ahead log under it.

The precautions around forks and file creation are needed for as long as SQLite uses POSIX locks.
See "Posix Advisory Locking" in:
https://github.com/sqlite/sqlite/blob/003737d1dcaf65d76c5537af46da942065c8b959/src/os_unix.c
"""

import os
import sqlite3
import stat
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final, override

from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.forks import never_finalize, watch_forks

IN_MEMORY: Final = ":memory:"
# `effactor move` appends these to the name of a file: for the file itself, and for the note that is
# about to take its place.
BACKUP_SUFFIX: Final = ".moved"
NOTE_SUFFIX: Final = ".note"
# The first version with RETURNING: https://www.sqlite.org/lang_returning.html
_OLDEST_VERSION: Final = (3, 35)


class _ThisProcess:
    """Process-wide state that all connections share."""

    def __init__(self) -> None:
        self.inherited_paths: set[str] = set()
        # Held while a file is being created. Closing any descriptor of a file releases all of the
        # process's POSIX locks on it, so no thread may connect until the creating thread has closed
        # its descriptor.
        self.creating = threading.Lock()
        watch_forks(self)

    def after_fork(self) -> None:
        self.creating = threading.Lock()  # the old lock may have been held during the fork


_process: Final = _ThisProcess()


class FileConnection(sqlite3.Connection):
    """A connection that can detect that its files were replaced, or inherited through a fork."""

    path: str = IN_MEMORY
    _is_open: bool = True
    _is_inherited: bool = False
    _flushes: bool | None = None
    _inodes: dict[str, int | None] | None = None

    def set_flushing(self, *, flushes: bool) -> None:
        """Choose whether the following commits wait for the disk."""
        if flushes != self._flushes:
            if self.in_transaction:
                self.commit()  # SQLite refuses the change in a transaction that was left open
            self.execute(f"PRAGMA synchronous = {'FULL' if flushes else 'NORMAL'}")
            self._flushes = flushes

    def use_write_ahead_log(self) -> None:
        """Switch to the write-ahead log, and remember the files for `check_files`."""
        self.execute("PRAGMA journal_mode = WAL").fetchall()
        self.execute("PRAGMA user_version").fetchall()  # the first read creates the -wal file
        if self.path != IN_MEMORY:
            self._inodes = {path: _inode(path) for path in (self.path, f"{self.path}-wal")}

    def check_files(self) -> None:
        """Raise `StoreFailed` if the database or its -wal file was deleted or replaced."""
        for path, inode in (self._inodes or {}).items():
            if _inode(path) != inode:
                raise StoreFailed(
                    self.path,
                    f"{os.path.basename(path)} was deleted or replaced while it was open; stop all "  # noqa: PTH119
                    "processes that use the store, put the right files there, and start them again",
                )

    def after_fork(self) -> None:
        """Mark the connection as inherited, so that this child never uses or closes it."""
        if self._is_open:
            self._is_inherited = True
            _process.inherited_paths.add(self.path)
            never_finalize(self)

    @override
    def close(self) -> None:
        if not self._is_inherited:
            super().close()
            self._is_open = False

    def __del__(self) -> None:
        # A store opens its file on demand, also outside of `async with`, where nobody closes it. So
        # the `ResourceWarning` of the base class would blame a correct program.
        with suppress(sqlite3.Error):
            self.close()


def connect(path: str, *, like: str | None = None) -> FileConnection:
    """Open a file, or create it. The connection neither waits for locks nor begins transactions.

    Args:
        path: The real path of the file, or `IN_MEMORY`.
        like: A new file copies this file's mode, owner and group. With None, only the current user
            can access it.
    """
    _check_version(path)
    refuse_if_inherited(path)
    if path != IN_MEMORY:
        if is_between_renames(path):
            raise StoreFailed(path, "this store has moved to Postgres; use its URL instead")
        # Ignore errors here. If we cannot create the file, SQLite cannot either, and reports the
        # error.
        with _process.creating, suppress(OSError):
            _create(path, like)
    connection = sqlite3.connect(
        path, timeout=0, isolation_level=None, check_same_thread=False, factory=FileConnection
    )
    connection.text_factory = _text_or_bytes
    if path != IN_MEMORY:
        connection.path = path
        watch_forks(connection)
    return connection


def is_between_renames(path: str) -> bool:
    """Return whether `effactor move` has renamed the file, and its note is not yet in its place."""
    return _inode(path) is None and all(
        _inode(path + suffix) is not None for suffix in (BACKUP_SUFFIX, NOTE_SUFFIX)
    )


def _check_version(path: str) -> None:
    if sqlite3.sqlite_version_info < _OLDEST_VERSION:
        oldest = ".".join(map(str, _OLDEST_VERSION))
        raise StoreFailed(
            path,
            f"effactor needs SQLite {oldest} or later, and this Python "
            f"has {sqlite3.sqlite_version}; upgrade the system's SQLite, or use a Python that "
            "brings its own, such as that of uv or conda",
        )


def _text_or_bytes(data: bytes) -> str | bytes:
    """Decode a text column, or return the raw bytes if it is not valid UTF-8.

    By default sqlite3 would raise, which would fail every transaction in the same batch.
    """
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def refuse_if_inherited(path: str) -> None:
    """Raise `StoreFailed` if the file was open when this process was forked."""
    if is_inherited(path):
        raise StoreFailed(
            path,
            "it was open when this process was forked, and SQLite would lose writes; fork before "
            'the first use of the store, or start processes with the method "spawn"',
        )


def is_inherited(path: str) -> bool:
    """Return whether the file was open when this process was forked."""
    return path in _process.inherited_paths


def retry_while_locked[A](action: Callable[[], A], timeout: float) -> A:
    """Retry *action* for up to *timeout* seconds while the database is locked. This blocks.

    SQLite's own busy timeout is not enough. SQLite fails immediately if waiting could deadlock,
    which can happen when several processes create the same file. That is by design, so this loop
    has to stay:
    https://www.sqlite.org/c3ref/busy_handler.html
    """
    deadline = time.monotonic() + timeout
    while True:
        try:
            return action()
        except sqlite3.Error as error:
            if not is_locked(error) or time.monotonic() >= deadline:
                raise
        time.sleep(0.01)


def error_code(error: Exception) -> int:
    """Return SQLite's primary result code; 0 for an error that has none."""
    extended_code: int = getattr(error, "sqlite_errorcode", 0)
    return extended_code & 0xFF


def is_locked(error: Exception) -> bool:
    """Return whether *error* means that another connection holds the lock."""
    return error_code(error) == sqlite3.SQLITE_BUSY


def _create(path: str, like: str | None) -> None:
    """Create an empty, private file. If SQLite created it, all users could read it."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        if like is not None and hasattr(os, "fchown"):  # Windows has no POSIX permissions
            model = os.stat(like)  # noqa: PTH116
            os.fchmod(descriptor, stat.S_IMODE(model.st_mode))
            # Set the group first, in a separate call. Any member of the group may do that, but only
            # root may change the owner.
            os.fchown(descriptor, -1, model.st_gid)
            os.fchown(descriptor, model.st_uid, -1)
    finally:
        os.close(descriptor)


def _inode(path: str) -> int | None:
    """Return the inode number of *path*, or None if the file is missing.

    No other file can get this number while we have the file open.
    """
    try:
        return os.stat(path).st_ino  # noqa: PTH116 - a `Path` would double the time of each check
    except OSError:
        return None
