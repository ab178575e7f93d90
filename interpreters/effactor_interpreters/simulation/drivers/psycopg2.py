"""Connect psycopg2 to the simulated network, using its wait callback and our libpq relays.

With a wait callback, psycopg2 sends a request and then lets the callback wait for the reply. That
is too late to refuse a connection, so the methods that send are replaced as well.

This replaces private names of psycopg2, which `install` and `install_pools` check.

Invariants:

* A connection from outside of the run is refused before it sends anything.
* A thread never uses a connection while another thread is suspended in a call on it, because it
  would block in C.
* `fileno` and `poll` use the simulated socket, so waiting for a notification with `select` works.
* The callback is set only during a run that has connected, because psycopg2 cannot `COPY` with one.

We need the private names until psycopg2 has public hooks for connecting and for emptying a pool:
https://github.com/psycopg/psycopg2/blob/2.9.13/lib/__init__.py
https://github.com/psycopg/psycopg2/blob/2.9.13/lib/pool.py
"""

import sys
from collections.abc import Callable, Generator
from contextlib import suppress
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Final, NoReturn
from weakref import WeakSet

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers import libpq
from effactor_interpreters.simulation.drivers.pools import Foreign, PerRun
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads
from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_CONNECT: Final = PrivateNames("the simulator", "psycopg2", Defined("psycopg2", "_connect"))
_POOLS: Final = PrivateNames(
    "the simulator",
    "psycopg2",
    Used("psycopg2.pool:AbstractConnectionPool", "_pool"),
    Used("psycopg2.pool:AbstractConnectionPool", "_used"),
    Used("psycopg2.pool:AbstractConnectionPool", "_rused"),
)


_SENDING_OF_CONNECTION: Final = (
    *("commit", "rollback", "reset", "set_client_encoding", "set_isolation_level", "set_session"),
    *("tpc_begin", "tpc_commit", "tpc_prepare", "tpc_recover", "tpc_rollback"),
)
_SENDING_OF_CURSOR: Final = ("callproc", "execute", "executemany")
_SENDING_OF_NAMED_CURSOR: Final = ("close", "fetchall", "fetchmany", "fetchone", "scroll")


def _real_fd(connection: Foreign) -> int:
    with moved_to(None):
        return int(connection.fileno())


def _real_poll(connection: Foreign) -> int:
    with moved_to(None):
        return int(connection.poll())


class _Psycopg2Connections:
    """The psycopg2 connections of one run.

    Attributes:
        made: All connections that the run has opened.
        busy: The connections on which a thread is waiting for the server.
    """

    def __init__(self, connections: OpenConnections) -> None:
        self.made: WeakSet[Foreign] = WeakSet()
        self.busy: WeakSet[Foreign] = WeakSet()
        self._connections = connections
        self._psycopg2: Foreign = sys.modules["psycopg2"]
        self._extensions = self._psycopg2.extensions
        self._callback_before = self._extensions.get_wait_callback()
        self._wait_outside = self._callback_before or import_module("psycopg2.extras").wait_select
        self._extensions.set_wait_callback(self._wait)

    def _wait(self, connection: Foreign) -> None:
        if current_connections.get() is not self._connections:
            self._wait_outside(connection)
            return
        is_new = connection.status == self._extensions.STATUS_SETUP
        if is_new:
            self.made.add(connection)
        self.busy.add(connection)
        try:
            fd = None if is_new else _real_fd(connection)
            libpq.wait(self._psycopg2, self._connections, self._polls(connection), fd)
        finally:
            self.busy.discard(connection)

    def _polls(self, connection: Foreign) -> Generator[tuple[int, int], int | None]:
        """Poll *connection*, and yield `(fd, events)` like one of psycopg 3's I/O generators.

        Both libraries use the same numbers for read and write events.
        """
        while (wanted := _real_poll(connection)) != self._extensions.POLL_OK:
            yield _real_fd(connection), wanted

    def wait_until_free(self, connection: Foreign) -> None:
        """Suspend this thread until no other thread is using *connection*."""
        threads = current_threads.get()
        while threads is not None and connection in self.busy:
            threads.wait(
                ThreadWait("a connection of psycopg2", lambda: connection not in self.busy)
            )

    def end(self) -> None:
        self._extensions.set_wait_callback(self._callback_before)
        for connection in self.made - self.busy:
            with suppress(self._psycopg2.Error):
                connection.close()


def _enter(connections: OpenConnections, connection: Foreign) -> None:
    """Check that *connection* belongs to this run, and wait until no other thread is using it."""
    of_run = connections.state(_Psycopg2Connections)
    if connection not in of_run.made:
        raise libpq.outside_connection_error()
    of_run.wait_until_free(connection)


def _of_connection(
    real: Callable[..., object],
    connections: OpenConnections,
    connection: Foreign,
    /,
    *args: object,
    **kwargs: object,
) -> object:
    _enter(connections, connection)
    return real(connection, *args, **kwargs)


def _of_cursor(
    real: Callable[..., object],
    connections: OpenConnections,
    cursor: Foreign,
    /,
    *args: object,
    **kwargs: object,
) -> object:
    if cursor.name is not None or real.__name__ in _SENDING_OF_CURSOR:
        _enter(connections, cursor.connection)
    return real(cursor, *args, **kwargs)


def _cancel(connections: OpenConnections, connection: Foreign) -> None:
    libpq.cancel(connections, _real_fd(connection), connection.get_backend_pid())


def _fileno(connections: OpenConnections, connection: Foreign) -> int:
    return libpq.simulated_fd(connections, _real_fd(connection))


def _poll(connections: OpenConnections, connection: Foreign) -> int:
    """Read the notifications that have arrived."""
    _enter(connections, connection)
    while libpq.forward_available_data(connections, _real_fd(connection)):
        _real_poll(connection)
    return _real_poll(connection)


def _refuse(what: str, /, *_args: object, **_kwargs: object) -> NoReturn:
    raise escape(f"psycopg2's {what}", "it blocks in C; use psycopg 3 or asyncpg for this")


def install(patches: Patches, psycopg2: Foreign) -> None:
    """Patch psycopg2 to connect and wait through our relays."""
    _CONNECT.check()
    extensions = psycopg2.extensions
    real_connect = psycopg2._connect
    real_close = extensions.connection.close
    real_cursor = extensions.connection.cursor
    put = partial(patches.put_inside, current_connections)

    def connect(connections: OpenConnections, dsn: str, **options: object) -> object:
        if options.get("async") or options.get("async_"):
            raise escape("psycopg2's asynchronous mode", "use psycopg 3 or asyncpg")
        parameters = libpq.redirected(connections, extensions.parse_dsn(dsn))
        connections.state(_Psycopg2Connections)
        return real_connect(extensions.make_dsn(**parameters), **options)

    def close(connections: OpenConnections, connection: Foreign) -> None:
        if not connections.record.has_ended:
            connections.state(_Psycopg2Connections).wait_until_free(connection)
        real_close(connection)

    def cursor(
        connections: OpenConnections, connection: Foreign, *args: object, **kwargs: object
    ) -> object:
        # A closed connection may be left over from an earlier run. In that case `_enter` raises a
        # clearer error than psycopg2 would.
        if connection.closed:
            _enter(connections, connection)
        return real_cursor(connection, *args, **kwargs)

    put(psycopg2, "_connect", connect)
    put(extensions.connection, "cursor", cursor)
    put(extensions.connection, "close", close)
    put(extensions.connection, "cancel", _cancel)
    put(extensions.connection, "fileno", _fileno)
    put(extensions.connection, "poll", _poll)
    put(extensions.connection, "lobject", partial(_refuse, "lobject"))
    for name in _SENDING_OF_CONNECTION:
        real = getattr(extensions.connection, name)
        put(extensions.connection, name, partial(_of_connection, real))
    for name in (*_SENDING_OF_CURSOR, *_SENDING_OF_NAMED_CURSOR):
        put(extensions.cursor, name, partial(_of_cursor, getattr(extensions.cursor, name)))
    for name in ("copy_expert", "copy_from", "copy_to"):
        put(extensions.cursor, name, partial(_refuse, name))


def install_pools(patches: Patches, pool: Foreign) -> None:
    """Make the pools in `psycopg2.pool` start empty in each run."""
    _POOLS.check()
    for name in ("_pool", "_used", "_rused"):
        PerRun(pool.AbstractConnectionPool, name, lambda _, used: type(used)()).install(patches)
    PerRun(pool.AbstractConnectionPool, "closed", lambda _, used: used).install(patches)
