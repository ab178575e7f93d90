"""aiosqlite in a simulation: each call that it would give to its thread is a step.

A connection has a queue of calls, which its thread takes one after the other. Here the queue makes
each call an event instead. SQLAlchemy writes to that queue too, so it is the one place to replace.

A call that would wait for a lock is tried again whenever another connection is outside of a
transaction, until its busy timeout is over on virtual time.

Invariants:

* A call waits only if SQLite would wait. Where waiting would be a deadlock, it fails at once.
* A call that is tried again has changed nothing before, and has all its parameters again.
* A killed replica has no call left, and holds no lock.
* After a run no connection of it holds a lock. One that was made outside of the simulation stays
  open, and runs its calls in its own thread, while the simulation waits.
"""

# ruff: noqa: SLF001 - the queue and the connection of aiosqlite have no public names

from __future__ import annotations

import sqlite3
from collections import deque
from collections.abc import Iterator, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast
from weakref import WeakKeyDictionary

from effactor_interpreters.simulation.drivers.pools import Foreign, PerRun
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.sqlite_attempts import (
    DatabaseLocked,
    attempt,
    busy_timeout,
    unless_partly_done,
    waiting_for,
)
from effactor_interpreters.simulation.servers.connections import current_connections
from effactor_interpreters.simulation.servers.links import REPLY_TIMEOUT
from effactor_interpreters.simulation.servers.requests import (
    DatabaseRequest,
    RequestOutcome,
    RequestRole,
)
from effactor_interpreters.simulation.servers.sql_text import is_routine, short_error, short_sql
from effactor_interpreters.simulation.world.commits import Commit, may_commit_in_sqlite

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.events.events import Arrival
    from effactor_interpreters.simulation.events.timers import SimulatedTimer
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.servers.connections import OpenConnections

T = TypeVar("T")

PATH: Final = "/sqlite"
"""The path of SQLite in the trace."""

_WITH_SQL: Final = frozenset(
    ("execute", "executemany", "executescript", "_execute_fetchall", "_execute_insert")
)


class _NoFuture:
    """Stands for the future to which aiosqlite's thread reports a result, and for its loop."""

    def get_loop(self) -> _NoFuture:
        return self

    def call_soon_threadsafe(self, *_args: object) -> None:
        pass


@dataclass(slots=True)
class _SqliteCall:
    """A function for the thread of a connection.

    Attributes:
        future: Gets its result; None if nobody waits for that.
        name: The name of the method that it calls.
        sql: Its statement; empty if it has none.
        process: The replica that has made the call; None for the test.
    """

    future: asyncio.Future[object] | None
    function: Callable[[], object]
    name: str
    sql: str
    request: DatabaseRequest
    process: System | None = None


def _call_of(sender: str, future: asyncio.Future[object] | None, function: Foreign) -> _SqliteCall:
    name = getattr(getattr(function, "func", function), "__name__", "")
    if name not in _WITH_SQL:
        is_shown = name in {"commit", "rollback"}
        text = name.upper() if is_shown else f"({name.strip('_').replace('_', ' ')})"
        request = DatabaseRequest.of(sender, text, RequestRole.of(is_routine=not is_shown))
        return _SqliteCall(future, function, name, "", request)
    sql, *rest = function.args
    parameters: object = rest[0] if rest else ()
    if isinstance(parameters, Iterator):
        parameters = list[object](parameters)  # pyright: ignore[reportUnknownArgumentType]
        function = partial(function.func, sql, parameters)
    values = cast("Sequence[object]", parameters if isinstance(parameters, tuple | list) else ())
    sql = str(sql)
    request = DatabaseRequest.of(
        sender, short_sql(sql, values), RequestRole.of(is_routine=is_routine(sql))
    )
    return _SqliteCall(future, function, name, sql, request)


class SqliteQueue:
    """Stands for the queue of a connection's thread, during one run."""

    def __init__(
        self, connections: OpenConnections, connection: Foreign, real_queue: Foreign
    ) -> None:
        """*real_queue* is that of the connection's thread; None if it has no thread."""
        self._opened = connections
        self._connection = connection
        self._real_queue = real_queue
        self._all = connections.state(_SqliteQueues).queues
        self._all.append(self)
        self._calls: deque[_SqliteCall] = deque()
        self._sender = connections.participants.sender()  # of the call that ran last
        self._database: sqlite3.Connection | None = connection._connection
        self._was_in_transaction = self._is_in_transaction()
        self._event: Arrival | None = None  # in which the first call runs
        self._timer: SimulatedTimer | None = None  # while the first call waits for a lock
        self._has_ended = False
        self._user: System | None = None  # the replica of `_sender`
        self._cursors = WeakKeyDictionary[sqlite3.Cursor, "System | None"]()  # with their users
        connections.at_kill.append(self._kill)
        connections.has_lasting_data |= self._database is not None

    def put_nowait(self, item: Foreign) -> None:
        """Let a call happen after those before it. Older releases also put in an end mark."""
        if item.__class__ is tuple and not self._has_ended:
            call = _call_of(self._opened.participants.sender(), *item)
            call.process = self._opened.participants.current_process()
            self._calls.append(call)
            if len(self._calls) == 1:
                self._expect(self._calls[0].request)

    def _expect(self, request: DatabaseRequest) -> None:
        self._event = request.expect(self._opened, PATH, self._happen)

    def _happen(self, *, may_wait: bool = True) -> None:
        """Run the first call, unless it has to wait for a lock."""
        self._event = None
        call = self._calls[0]
        commit = self._commit_of(call)
        self._opened.record.pass_commit("before", commit)
        self._sender = call.request.sender
        self._user = call.process
        self._opened.record.used()
        self._opened.check_sql("SQLite", call.sql, "a statement")
        try:
            result = self._in_its_thread(partial(self._run, call, may_wait=may_wait))
        except DatabaseLocked:
            self._wait()
            return
        except Exception as error:
            self._note("failed", f"failed: {short_error(call.sql, str(error))}")
            if call.future is not None and not call.future.done():
                call.future.set_exception(error)
        else:
            if self._timer is not None:
                self._note("resumed", "waits no more")
            if call.future is not None and not call.future.done():
                call.future.set_result(result)
            if isinstance(result, sqlite3.Cursor):
                self._cursors[result] = call.process
        self._finish()
        self._opened.record.pass_commit("after", commit)

    def _commit_of(self, call: _SqliteCall) -> Commit | None:
        sql = "COMMIT" if call.name == "commit" else call.sql
        if self._database is None or not sql or self._opened.record.on_commit is None:
            return None
        with suppress(sqlite3.ProgrammingError):  # it is closed
            if may_commit_in_sqlite(self._database, sql, is_script=call.name == "executescript"):
                return Commit("SQLite", call.request.text, call.process)
        return None

    def _run(self, call: _SqliteCall, *, may_wait: bool) -> object:
        database = self._database
        if database is None:
            return self._connect(call)
        needs_lock = call.name == "commit" or (call.sql and "busy_timeout" not in call.sql.lower())
        if not needs_lock:
            return call.function()
        if not (may_wait and busy_timeout(database)):
            with waiting_for(database, 0):
                return call.function()
        if call.name in {"executemany", "executescript"}:
            return attempt(database, unless_partly_done(database, call.name, call.function))
        return attempt(database, call.function)

    def _connect(self, call: _SqliteCall) -> object:
        result = call.function()
        if isinstance(result, sqlite3.Connection):
            self._database = result
            _, _, file = sqlite3.Cursor(result).execute("PRAGMA database_list").fetchall()[0]
            self._opened.has_lasting_data |= bool(file)
        return result

    def _finish(self) -> None:
        self._calls.popleft()
        self._continue()

    def _continue(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._calls:
            self._expect(self._calls[0].request)
        if not self._is_in_transaction():
            for other in self._all:
                other._try_again()

    def _note(self, kind: str, text: str) -> None:
        self._opened.record.note("io", self._sender, PATH, RequestOutcome(kind, text))

    # ------------------------------------------------------------ locks

    def _is_in_transaction(self) -> bool:
        with suppress(sqlite3.ProgrammingError):  # it is closed
            return self._database is not None and self._database.in_transaction
        return False

    def _wait(self) -> None:
        if self._timer is not None or self._database is None:
            return
        seconds = self._in_its_thread(partial(busy_timeout, self._database)) / 1000
        what = f"timeout of a lock of SQLite ({seconds:g} s)"
        self._timer = self._opened.scheduler.call_later(seconds, self._time_out, what)
        holders = [each for each in self._all if each._is_in_transaction() and not each._timer]
        names = " or ".join(short(each._sender) for each in holders) or "another connection"
        self._note("waits", f"waits for the lock of {names}")

    def _try_again(self) -> None:
        if self._timer is not None and self._event is None:
            request = self._calls[0].request
            self._expect(
                DatabaseRequest.of(request.sender, f"(again) {request.text}", RequestRole.ROUTINE)
            )

    def _time_out(self) -> None:
        """Try once more, so that SQLite itself raises the error."""
        if self._event is not None:
            self._opened.scheduler.arrivals.remove(self._event)
        self._happen(may_wait=False)

    # ------------------------------------------------------------ threads, and the end

    def _in_its_thread(self, function: Callable[[], T]) -> T:
        """Call a function in the thread that has made the connection: sqlite3 allows no other."""
        if self._real_queue is None:
            return function()
        with moved_to(None):
            done = Future[T]()

            def call() -> T:
                try:
                    done.set_result(function())
                except BaseException as error:
                    done.set_exception(error)
                return done.result()  # the thread ends if that is aiosqlite's mark for the end

            self._real_queue.put_nowait((_NoFuture(), call))
            return done.result(REPLY_TIMEOUT)

    def _kill(self, process: System) -> None:
        """Drop the calls of a replica, and free its locks. The connection may be shared."""
        for cursor in [cursor for cursor, user in self._cursors.items() if user is process]:
            with suppress(sqlite3.ProgrammingError):  # it is closed
                self._in_its_thread(cursor.close)
        if self._user is process and self._database and self._is_in_transaction():
            self._in_its_thread(self._database.rollback)
        self._calls = deque(call for call in self._calls if call.process is not process)
        if self._event is not None:
            self._opened.scheduler.arrivals.remove(self._event)
            self._event = None
        self._continue()

    def end(self) -> None:
        """Close a connection of the run; end the run's transaction in one from outside."""
        self._has_ended = True
        if self._real_queue is None:
            self._connection._connection = None
            self._connection._running = False
            if self._database is not None:
                self._database.close()
        elif self._database and self._is_in_transaction() and not self._was_in_transaction:
            self._in_its_thread(self._database.rollback)


class _SqliteQueues:
    """The queues of one run."""

    def __init__(self, _connections: OpenConnections) -> None:
        self.queues: list[SqliteQueue] = []

    def end(self) -> None:
        for queue in self.queues:
            queue.end()


def install(patches: Patches, aiosqlite: Foreign) -> None:
    """Replace the queue of each connection that a run uses; one that it makes has no thread."""

    def connect(connections: OpenConnections, connection: Foreign) -> object:
        if connection._connection is None:
            connection._tx = SqliteQueue(connections, connection, None)
        return connection._connect().__await__()

    def queue_for_run(connection: Foreign, used: Foreign) -> object:
        connections = current_connections.get()
        if connections is None or isinstance(used, SqliteQueue) or connection._connection is None:
            return used
        return SqliteQueue(connections, connection, used)

    patches.put_inside(current_connections, aiosqlite.Connection, "__await__", connect)
    queue = PerRun(aiosqlite.Connection, "_tx", queue_for_run, is_indivisible=lambda _: True)
    queue.install(patches)
