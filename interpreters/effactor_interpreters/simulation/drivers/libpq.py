"""psycopg in a simulation: a relay between the socket of libpq and the simulated network.

libpq reads and writes its socket in C, where we cannot patch it. So we make it connect to our own
Unix socket instead of the server. Wherever psycopg would wait for that socket, the relay moves the
bytes to a socket in memory and back. From there on, psycopg is a client like asyncpg.

psycopg expects a private exception when a wait times out. Early releases have neither the exception
nor these timeouts, so we check for it only when we need it.

Invariants:

* libpq never gets the address of a real server, so it cannot reach a server that is not in
  `servers`. A connection that was made outside of the simulation is refused before it sends
  anything.
* Results do not depend on real time, because data written to a Unix socket is readable immediately.
* However libpq closes its socket, the server finds out before the next step.

We need these patches until psycopg has public hooks for connecting and waiting:
https://github.com/psycopg/psycopg/blob/3.3.11/psycopg/psycopg/connection.py
https://github.com/psycopg/psycopg/blob/3.3.11/psycopg/psycopg/waiting.py
https://github.com/psycopg/psycopg/blob/3.3.11/psycopg/psycopg/errors.py
"""

import asyncio
import os
import select
import socket
import sys
import tempfile
from collections.abc import Generator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.simulation.choices.servers import (
    TLS_MODES,
    WITHOUT_TLS,
    ServerAddress,
    postgres_address,
)
from effactor_interpreters.simulation.drivers.pools import (
    Foreign,
    close_after_run,
    silence_after_run,
)
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)
from effactor_interpreters.simulation.servers.postgres_messages import cancel_request

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

_PSYCOPG: Final = PrivateNames(
    "the simulator", "psycopg", Defined("psycopg.errors", "_WaitTimeout")
)


type _Operation = Generator[Any, int | None, object]
"""One of psycopg's I/O generators. It yields the socket events that it needs, and is sent the
events that are ready.
"""

_READ: Final = 1
_WRITE: Final = 2
"""`_READ` and `_WRITE` equal the read and write flags in psycopg's `Wait` and `Ready` enums."""

_CHUNK: Final = 1 << 16


def _connect(address: ServerAddress) -> socket.socket:
    """Open a connection to *address* in the simulated network."""
    if not isinstance(address, str):
        return socket.create_connection(address)
    simulated = socket.socket(socket.AF_UNIX)
    simulated.connect(address)
    return simulated


class _Relay:
    """Copies bytes between one real libpq socket and a simulated socket.

    Attributes:
        simulated: The socket in the simulated network.
        address: The address of the server that `simulated` is connected to.
        is_closed: Whether libpq has closed its socket.
    """

    def __init__(self, real: socket.socket, fd: int, address: ServerAddress) -> None:
        """*real* is our end of the Unix socket, and *fd* is libpq's end."""
        self.address = address
        self.is_closed = False
        self.simulated = _connect(address)
        self.simulated.setblocking(False)  # noqa: FBT003
        self._real = real
        self._fd = fd
        self._for_libpq = bytearray()

    def push(self) -> None:
        """Read everything that libpq has written, and forward it to the server."""
        while not self.is_closed:
            try:
                with moved_to(None):
                    data = self._real.recv(_CHUNK)
            except BlockingIOError:
                return
            except ConnectionError:
                data = b""
            if data:
                with suppress(OSError):  # the next `pull` will notice the broken connection
                    self.simulated.sendall(data)
            else:
                self.close()

    def has_unread(self) -> bool:
        """Return whether libpq's socket has unread data. libpq reads one buffer at a time."""
        with moved_to(None):
            poll = select.poll()
            poll.register(self._fd, select.POLLIN)
            return bool(poll.poll(0))

    def pull(self) -> bool:
        """Forward data from the server to libpq. Return whether libpq has something to read."""
        if not self._for_libpq:
            try:
                self._for_libpq += self.simulated.recv(_CHUNK)
            except BlockingIOError:
                return False
            except OSError:
                pass
        with moved_to(None), suppress(OSError):
            if self._for_libpq:
                del self._for_libpq[: self._real.send(self._for_libpq)]
            else:
                self._real.shutdown(socket.SHUT_WR)
        return True

    def close(self) -> None:
        """Close both sockets."""
        self.is_closed = True
        self._real.close()
        self.simulated.close()


class _Relays:
    """All relays of one run, and the listening Unix sockets that libpq connects to."""

    def __init__(self, connections: OpenConnections) -> None:
        if sys.platform == "win32":
            advice = "on Windows, use the driver asyncpg, or run pytest in WSL or a Linux container"
            raise escape("psycopg, which needs a Unix socket here,", advice)
        with moved_to(None):
            self._folder = tempfile.TemporaryDirectory(prefix="effactor")
        self._listeners: dict[ServerAddress, socket.socket] = {}
        self._relays: dict[int, _Relay] = {}  # keyed by libpq's file descriptor
        connections.before_step.append(self._notice_closed)

    def redirected(self, attempt: dict[str, Any]) -> dict[str, Any]:
        """Rewrite connection parameters to point at our Unix socket instead of the server."""

        def setting(name: str) -> str:
            return str(attempt.get(name) or os.environ.get(f"PG{name.upper()}", ""))

        if setting("sslmode") in TLS_MODES:
            raise escape("TLS to Postgres", WITHOUT_TLS)
        host = setting("hostaddr") or setting("host")
        if not host:
            advice = "name the host, or the folder of the Unix socket, as the URL in servers does"
            raise escape("a connection of psycopg without a host", advice)
        address = postgres_address(host, int(setting("port") or 0))
        if address not in self._listeners:
            self._listen(address)
        # For a Unix socket, the port only selects the socket's file name, `.s.PGSQL.<port>`.
        port = 1 + list(self._listeners).index(address)
        return {**attempt, "host": self._folder.name, "hostaddr": "", "port": port}

    def _listen(self, address: ServerAddress) -> None:
        with moved_to(None):
            listener = self._listeners[address] = socket.socket(socket.AF_UNIX)
            listener.bind(str(Path(self._folder.name, f".s.PGSQL.{len(self._listeners)}")))
            listener.listen()
            listener.setblocking(False)  # noqa: FBT003

    def accept(self, fd: int) -> _Relay:
        """Make the relay for the socket that libpq has just connected.

        Raises:
            OSError: If nothing in the simulated network listens at its address.
        """
        # Drop closed relays first, because libpq may have reused a file descriptor.
        self._notice_closed()
        for address, listener in self._listeners.items():
            try:
                with moved_to(None):
                    real, _ = listener.accept()
                    real.setblocking(False)  # noqa: FBT003
            except BlockingIOError:
                continue
            try:
                self._relays[fd] = _Relay(real, fd, address)
            except OSError:
                real.close()
                raise
            return self._relays[fd]
        raise outside_connection_error()

    def of(self, fd: int) -> _Relay:
        """Return the relay for libpq's file descriptor *fd*."""
        if fd not in self._relays:
            raise outside_connection_error()
        return self._relays[fd]

    def _notice_closed(self) -> None:
        for fd, relay in list(self._relays.items()):
            relay.push()
            if relay.is_closed:
                del self._relays[fd]

    def end(self) -> None:
        for relay in self._relays.values():
            relay.close()
        for listener in self._listeners.values():
            listener.close()
        with moved_to(None):
            self._folder.cleanup()


def redirected(connections: OpenConnections, parameters: dict[str, Any]) -> dict[str, Any]:
    """Rewrite connection parameters to point at a relay instead of the server."""
    return connections.state(_Relays).redirected(parameters)


def simulated_fd(connections: OpenConnections, fd: int) -> int:
    """Return the file descriptor of the simulated socket that feeds libpq's socket *fd*."""
    return connections.state(_Relays).of(fd).simulated.fileno()


def forward_available_data(connections: OpenConnections, fd: int) -> bool:
    """Forward any available data to libpq's socket *fd*, and return whether it is readable."""
    relay = connections.state(_Relays).of(fd)
    return relay.has_unread() or relay.pull()


def outside_connection_error() -> Exception:
    """Create the error for using a connection that was opened outside of the current run."""
    advice = "make it or its pool inside of the test, or share a SQLAlchemy engine instead"
    return escape("a connection of psycopg that was made outside of this run", advice)


class _RelayedOperation:
    """Drives one of psycopg's I/O generators, relaying its data through the simulated network.

    Attributes:
        result: The generator's return value, once it has finished.
    """

    def __init__(self, psycopg: Foreign, operation: _Operation, fd: int | None) -> None:
        """*fd* is libpq's socket, or None if *operation* is opening a new connection."""
        self.result: object = None
        self._psycopg = psycopg
        self._operation = operation
        connections = current_connections.require()
        self._relays = connections.state(_Relays)
        self._relay = None if fd is None else self._relays.of(fd)

    def waits(self) -> Generator[socket.socket]:
        """Run the operation. Yield the simulated socket whenever we must wait to read from it."""
        ready: int | None = None
        while True:
            try:
                wanted = self._operation.send(ready)
            except StopIteration as stop:
                self.result = stop.value
                return
            # While connecting, psycopg yields `(fd, events)` instead of only the events.
            if isinstance(wanted, tuple):
                fd, wanted = wanted  # pyright: ignore[reportUnknownVariableType]
                self._relay = self._relay or self._accept(int(fd))  # pyright: ignore[reportUnknownArgumentType]
            assert self._relay is not None
            self._relay.push()
            ready = int(wanted) & _WRITE  # pyright: ignore[reportUnknownArgumentType]
            if not ready:
                if not (self._relay.has_unread() or self._relay.pull()):
                    yield self._relay.simulated
                    self._relay.pull()
                ready = _READ if self._relay.has_unread() else 0

    def _accept(self, fd: int) -> _Relay:
        try:
            return self._relays.accept(fd)
        except OSError as error:
            raise self._psycopg.OperationalError(f"connection failed: {error}") from None


async def _readable(simulated: socket.socket) -> None:
    """Wait until a socket is readable. Nothing is read, so a cancellation cannot lose data."""
    loop = asyncio.get_running_loop()
    is_readable = asyncio.Event()
    fd = simulated.fileno()
    loop.add_reader(fd, is_readable.set)
    try:
        await is_readable.wait()
    finally:
        loop.remove_reader(fd)


def _block_until_readable(simulated: socket.socket, seconds: float | None) -> None:
    simulated.settimeout(seconds)
    try:
        simulated.recv(1, socket.MSG_PEEK)
    except BlockingIOError:
        raise TimeoutError from None
    except ConnectionError:
        pass  # the next `pull` will notice the closed connection
    finally:
        simulated.setblocking(False)  # noqa: FBT003


def _poll_interval(operation: _Operation, options: dict[str, Any]) -> float | None:
    """Return the interval at which to resume *operation* even if no data arrives, or None.

    Only psycopg's `notifies` needs polling, and only before version 3.3. This function can be
    removed when we require a version whose `notifies` passes a `timeout` to `wait`, as here:
    https://github.com/psycopg/psycopg/blob/3.3.11/psycopg/psycopg/connection.py
    """
    polls = getattr(operation, "__name__", "") == "notifies" and "timeout" not in options
    return options.get("interval") if polls else None


def _wait_timeout(psycopg: Foreign) -> Exception:
    _PSYCOPG.check()
    error: Exception = psycopg.errors._WaitTimeout("wait timeout expired")
    return error


async def _wait_async(
    psycopg: Foreign,
    _connections: object,
    operation: _Operation,
    fd: int | None = None,
    **options: Any,
) -> object:
    relayed = _RelayedOperation(psycopg, operation, fd)
    try:
        async with asyncio.timeout(options.get("timeout")):
            for simulated in relayed.waits():
                with suppress(TimeoutError):
                    async with asyncio.timeout(_poll_interval(operation, options)):
                        await _readable(simulated)
    except TimeoutError:
        raise _wait_timeout(psycopg) from None
    finally:
        if fd is None:
            operation.close()  # this also closes a half-open connection
    return relayed.result


def wait(
    psycopg: Foreign,
    _connections: object,
    operation: _Operation,
    fd: int | None = None,
    **options: Any,
) -> object:
    """Run an operation, and block the thread whenever it waits for the server."""
    relayed = _RelayedOperation(psycopg, operation, fd)
    interval = _poll_interval(operation, options)
    for simulated in relayed.waits():
        try:
            _block_until_readable(simulated, interval or options.get("timeout"))
        except TimeoutError:
            if interval is None:
                raise _wait_timeout(psycopg) from None
    return relayed.result


def cancel(connections: OpenConnections, fd: int, backend_pid: int) -> None:
    """Cancel a connection's running statement.

    We send the cancel request ourselves, because libpq would block until the server answers.
    """
    relay = connections.state(_Relays).of(fd)
    with closing(_connect(relay.address)) as simulated:
        # Send zeros as the secret key. `PostgresProxy` knows the real key, and substitutes it.
        simulated.sendall(cancel_request(backend_pid.to_bytes(4) + bytes(4)))


def _cancel(connections: OpenConnections, connection: Foreign) -> None:
    if not connection.closed:
        cancel(connections, connection.pgconn.socket, connection.pgconn.backend_pid)


def install(patches: Patches, psycopg: Foreign) -> None:
    """Patch psycopg to connect and wait through our relays."""
    attempts_of = psycopg.connection.conninfo_attempts
    async_attempts_of = psycopg.connection_async.conninfo_attempts_async

    def attempts(connections: OpenConnections, parameters: object) -> list[dict[str, Any]]:
        return [redirected(connections, each) for each in attempts_of(parameters)]

    async def async_attempts(
        connections: OpenConnections, parameters: object
    ) -> list[dict[str, Any]]:
        return [redirected(connections, each) for each in await async_attempts_of(parameters)]

    def wait_connect(_connections: OpenConnections, *args: object, **options: object) -> object:
        # Use the pure Python version of `wait_connect`, not the C version.
        return psycopg.waiting.wait_connect_gen(*args, **options)

    patches.put_inside(current_connections, psycopg.connection, "conninfo_attempts", attempts)
    patches.put_inside(
        current_connections, psycopg.connection_async, "conninfo_attempts_async", async_attempts
    )
    patches.put_inside(
        current_connections, psycopg.waiting, "wait_async", partial(_wait_async, psycopg)
    )
    patches.put_inside(
        current_connections, psycopg.waiting, "wait_conn_async", partial(_wait_async, psycopg)
    )
    patches.put_inside(current_connections, psycopg.waiting, "wait", partial(wait, psycopg))
    patches.put_inside(current_connections, psycopg.waiting, "wait_conn", partial(wait, psycopg))
    close_after_run(patches, psycopg.BaseConnection, lambda each: each.pgconn.finish())
    silence_after_run(patches, "psycopg")
    patches.put_inside(current_connections, psycopg.BaseConnection, "cancel", _cancel)
    if getattr(psycopg.waiting, "wait_connect", None) is not getattr(
        psycopg.waiting, "wait_connect_gen", None
    ):
        patches.put_inside(current_connections, psycopg.waiting, "wait_connect", wait_connect)
