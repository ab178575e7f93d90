"""Run aiosqlite's worker thread under the simulator's control.

Each connection gets a simulated pool with one thread. Each item in the connection's queue becomes a
call in that pool, attributed to the task and replica that queued it. SQLAlchemy writes to the queue
too. `sqlite_locks` handles the statements, locks and commits.

This uses private names of aiosqlite, which `install` checks. We need them until aiosqlite lets
callers supply the executor for a connection:
https://github.com/omnilib/aiosqlite/blob/v0.22.1/aiosqlite/core.py

Invariant: after a run, all connections that it opened are closed. A connection from before the run
stays open, and any transaction that the run left open on it is rolled back.

Rejected:

* Running aiosqlite's own loop in a simulated `Thread`. Reports would name the task that opened a
  pooled connection instead of the task that uses it, and the thread of a fixture's connection would
  stay outside of the simulation.
"""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.runtime.state.replies import reject, settle
from effactor_interpreters.simulation.drivers.pools import Foreign, PerRun
from effactor_interpreters.simulation.drivers.sqlite_locks import expectation, note_release
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool
from effactor_interpreters.simulation.sandbox.threads.handover import BorrowedThread
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads
from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestRole

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_AIOSQLITE: Final = PrivateNames(
    "the simulator",
    "aiosqlite",
    Used("aiosqlite.core:Connection", "_connection"),
    Used("aiosqlite.core:Connection", "_running"),
    Used("aiosqlite.core:Connection", "_tx"),
    Defined("aiosqlite.core:Connection", "_connect"),
)


class _NoFuture:
    """A dummy future (and event loop) that ignores the result from aiosqlite's worker thread."""

    def get_loop(self) -> _NoFuture:
        return self

    def call_soon_threadsafe(self, *_args: object) -> None:
        pass


class _CallQueue:
    """Replaces a connection's work queue during a run, and passes each item to the simulator."""

    def __init__(
        self, connections: OpenConnections, connection: Foreign, real_queue: Foreign
    ) -> None:
        """Create the queue for *connection*.

        *real_queue* is the work queue of the connection's existing thread, or None if there is no
        such thread.
        """
        self._threads = current_threads.require()
        self._connections = connections
        self._connection = connection
        self._database: sqlite3.Connection | None = connection._connection
        self._is_from_outside = real_queue is not None
        self._was_in_transaction = self._database is not None and self._database.in_transaction
        self._pool = SimulatedPool("aiosqlite", 1, keeps_thread=True)
        if connections.record.has_ended:
            return
        self._threads.pools[self] = self._pool
        connections.before_end.append(self._end)
        if self._is_from_outside:
            connections.has_lasting_data = True
            # Reuse the existing thread, because sqlite3 only lets a connection's creator use it.
            existing = BorrowedThread(lambda work: real_queue.put_nowait((_NoFuture(), work)))
            self._pool.threads.append(existing)

    def put_nowait(self, item: Foreign) -> None:
        """Schedule a `(future, function)` item to run after the earlier items.

        Ignore the stop sentinel that older aiosqlite releases put into the queue.
        """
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
            self._threads.send(partial(reject, future, error))
        else:
            self._threads.send(partial(settle, future, result))
            if isinstance(result, sqlite3.Connection):
                self._database = result
        if self._database is not None:
            # The call may have fetched a query's last row, which releases the query's lock.
            note_release(self._threads, self._database)

    def _end(self) -> None:
        if not self._is_from_outside:
            self._connection._connection = None
            self._connection._running = False
        for thread in self._pool.threads:
            thread.interpose(self._leave_database)

    def _leave_database(self) -> None:
        if self._database is None:
            return
        with suppress(sqlite3.ProgrammingError):  # the connection is already closed
            if not self._was_in_transaction:
                self._database.rollback()
            if not self._is_from_outside:
                self._database.close()


def install(patches: Patches, aiosqlite: Foreign) -> None:
    """Patch aiosqlite so that the simulator runs each connection's queued calls.

    A connection that is opened during a run does not start its own thread.
    """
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
