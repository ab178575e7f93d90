"""Keeps a forked child away from the connections that it has inherited.

A child must not use such a connection, and must not close it either. When SQLite closes one, it
may undo the parent's open transaction in shared memory, or copy an outdated write-ahead log into
the file. When asyncpg closes one, it ends the parent's session.
"""

from __future__ import annotations

import os
from typing import Protocol
from weakref import WeakSet


class ForkAware(Protocol):
    """Has something that a forked child must leave alone."""

    def after_fork(self) -> None:
        """Learn that this process is a new child. No other thread runs yet."""


_watchers: WeakSet[ForkAware] = WeakSet()


def watch_forks(watcher: ForkAware) -> None:
    """Call `after_fork` in each future child, as long as the watcher exists."""
    _watchers.add(watcher)


def never_finalize(connection: object) -> None:
    """Keep the garbage collector from closing a connection, also when the interpreter exits."""
    import ctypes  # imported here, because only a forked child needs it

    # A global list would not do, because the interpreter clears its modules when it exits.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(connection))


def _tell_watchers() -> None:
    for watcher in list(_watchers):
        watcher.after_fork()


if hasattr(os, "register_at_fork"):  # Windows has no forks
    os.register_at_fork(after_in_child=_tell_watchers)
