"""Keeps a forked child process away from the database connections that it has inherited.

A child must not use such a connection, and must not close it either. When SQLite closes one, it
may undo the parent's open transaction in shared memory, or copy an outdated write-ahead log into
the file. When asyncpg closes one, it ends the parent's session.
"""

import os
from typing import Protocol
from weakref import WeakSet


class ForkAware(Protocol):
    """An object with resources that a forked child process must not touch."""

    def after_fork(self) -> None:
        """Drop the inherited resources.

        This runs in the child right after a fork, before any other thread exists.
        """


_watchers: WeakSet[ForkAware] = WeakSet()


def watch_forks(watcher: ForkAware) -> None:
    """Call `watcher.after_fork()` in every forked child. The watcher is held weakly."""
    _watchers.add(watcher)


def never_finalize(connection: object) -> None:
    """Leak *connection*, so that it is never closed by garbage collection or at exit."""
    import ctypes  # imported here, because only a forked child needs it

    # A reference in a global list is not enough, because the interpreter clears modules at exit.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(connection))


def _notify_watchers() -> None:
    for watcher in list(_watchers):
        watcher.after_fork()


if hasattr(os, "register_at_fork"):  # Windows has no forks
    os.register_at_fork(after_in_child=_notify_watchers)
