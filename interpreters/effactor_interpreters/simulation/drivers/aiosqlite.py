"""aiosqlite in a simulation: the thread of a connection is a pool, as a worker of anyio is.

Each item of its queue becomes a call, for the task and the replica that have put it in. SQLAlchemy
writes to that queue too. Statements, locks and commits are those of `sqlite_locks`.

This uses private names of aiosqlite, which `install` checks.

Invariant: after a run no connection of it is open. One from outside stays open, without a
transaction of the run.

Rejected:

* Running aiosqlite's own loop in a simulated `Thread`: reports would name who has opened a pooled
  connection, not who uses it, and the thread of a fixture's connection would stay outside.
"""

# ruff: noqa: SLF001 - the queue and the connection of aiosqlite have no public names

from __future__ import annotations

import sqlite3
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers.pools import Foreign, PerRun
from effactor_interpreters.simulation.drivers.sqlite_locks import expectation, note_release
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool
from effactor_interpreters.simulation.sandbox.threads.handover import BorrowedThread
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads
from effactor_interpreters.simulation.servers.connections import current_connections
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestRole

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.servers.connections import OpenConnections

_AIOSQLITE: Final = PrivateNames(
    "the simulator",
    "aiosqlite",
    Used("aiosqlite.core:Connection", "_connection"),
    Used("aiosqlite.core:Connection", "_running"),
    Used("aiosqlite.core:Connection", "_tx"),
    Defined("aiosqlite.core:Connection", "_connect"),
)


class _NoFuture:
    """Stands for the future to which aiosqlite's thread reports a result, and for its loop."""

    def get_loop(self) -> _NoFuture:
        return self

    def call_soon_threadsafe(self, *_args: object) -> None:
        pass


class _CallQueue:
    """Stands for the queue of a connection's thread, during one run."""

    def __init__(
        self, connections: OpenConnections, connection: Foreign, real_queue: Foreign
    ) -> None:
        """*real_queue* is that of the connection's thread; None if it has no thread."""
        threads = current_threads.get()
        assert threads is not None
        self._threads = threads
        self._connections = connections
        self._connection = connection
        self._database: sqlite3.Connection | None = connection._connection
        self._is_from_outside = real_queue is not None
        self._was_in_transaction = self._database is not None and self._database.in_transaction
        self._pool = SimulatedPool("aiosqlite", 1, keeps_thread=True)
        if connections.record.has_ended:
            return
        threads.pools[self] = self._pool
        connections.before_end.append(self._end)
        if self._is_from_outside:
            connections.has_lasting_data = True
            # sqlite3 allows only the thread that has made a connection.
            lent = BorrowedThread(lambda work: real_queue.put_nowait((_NoFuture(), work)))
            self._pool.threads.append(lent)

    def put_nowait(self, item: Foreign) -> None:
        """Let a call happen after those before it. Older releases also put in an end mark."""
        if item.__class__ is not tuple:
            return
        future, function = item
        name = getattr(getattr(function, "func", function), "__name__", "")
        text = f"({name.strip('_').replace('_', ' ')})"
        sender = self._connections.participants.sender()
        request = DatabaseRequest.of(sender, text, RequestRole.ROUTINE)
        job = partial(self._run, future, function)
        self._threads.submit_request(self._pool, job, expectation(self._connections, request))

    def _run(self, future: asyncio.Future[object] | None, function: Callable[[], object]) -> None:
        try:
            result = function()
        except BaseException as error:
            self._threads.send(partial(_set_exception, future, error))
        else:
            self._threads.send(partial(_set_result, future, result))
            if isinstance(result, sqlite3.Connection):
                self._database = result
        if self._database is not None:
            note_release(self._threads, self._database)  # it may have fetched its last row

    def _end(self) -> None:
        if not self._is_from_outside:
            self._connection._connection = None
            self._connection._running = False
        for thread in self._pool.threads:
            thread.interpose(self._leave_database)

    def _leave_database(self) -> None:
        if self._database is None:
            return
        with suppress(sqlite3.ProgrammingError):  # it is closed
            if not self._was_in_transaction:
                self._database.rollback()
            if not self._is_from_outside:
                self._database.close()


def _set_result(future: asyncio.Future[object] | None, result: object) -> None:
    if future is not None and not future.done():
        future.set_result(result)


def _set_exception(future: asyncio.Future[object] | None, error: BaseException) -> None:
    if future is not None and not future.done():
        future.set_exception(error)


def install(patches: Patches, aiosqlite: Foreign) -> None:
    """Replace the queue of each connection that a run uses; one that it makes starts no thread."""
    _AIOSQLITE.check()

    def connect(connections: OpenConnections, connection: Foreign) -> object:
        if connection._connection is None:
            connection._tx = _CallQueue(connections, connection, None)
        return connection._connect().__await__()

    def queue_for_run(connection: Foreign, used: Foreign) -> object:
        connections = current_connections.get()
        if connections is None or isinstance(used, _CallQueue) or connection._connection is None:
            return used
        return _CallQueue(connections, connection, used)

    patches.put_inside(current_connections, aiosqlite.Connection, "__await__", connect)
    queue = PerRun(aiosqlite.Connection, "_tx", queue_for_run, is_indivisible=lambda _: True)
    queue.install(patches)
