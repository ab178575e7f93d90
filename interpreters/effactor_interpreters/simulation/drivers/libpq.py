"""psycopg in a simulation: a relay between the socket of libpq and the simulated network.

libpq reads and writes its socket in C, where no patch reaches. So it connects to a Unix socket of
ours in place of the server. Wherever psycopg would wait for that socket, the relay moves the bytes
to a socket in memory and back. From there on, psycopg is a client like asyncpg.

psycopg expects a private exception when a wait times out. Early releases have neither that nor such
timeouts, so it is checked only when it is needed.

Invariants:

* libpq never gets the address of a real server, so it reaches none that is not in `servers`. A
  connection that was made outside of the simulation is refused before it sends anything.
* Real time decides nothing: what is written to a Unix socket can be read at once.
* The server learns before the next step that libpq has closed its socket, on whatever path it did.
"""

# ruff: noqa: SLF001 - psycopg's timeout has no public name

from __future__ import annotations

import asyncio
import os
import select
import socket
import tempfile
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor._internal.private_names import Defined, PrivateNames
from effactor_interpreters.simulation.choices.servers import (
    TLS_MODES,
    WITHOUT_TLS,
    postgres_address,
)
from effactor_interpreters.simulation.drivers.pools import close_after_run, silence_after_run
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.servers.connections import current_connections
from effactor_interpreters.simulation.servers.postgres_messages import cancel_request

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.simulation.choices.servers import ServerAddress
    from effactor_interpreters.simulation.drivers.pools import Foreign
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.servers.connections import OpenConnections

_PSYCOPG: Final = PrivateNames(
    "the simulator", "psycopg", Defined("psycopg.errors", "_WaitTimeout")
)


_Operation: TypeAlias = "Generator[Any, int | None, object]"
"""A generator of psycopg. It yields what it waits for, and is told what is ready."""

_READ: Final = 1
_WRITE: Final = 2
"""The bits of psycopg's `Wait` and `Ready`."""

_CHUNK: Final = 1 << 16


def _connect(address: ServerAddress) -> socket.socket:
    """Connect in the simulated network."""
    if not isinstance(address, str):
        return socket.create_connection(address)
    simulated = socket.socket(socket.AF_UNIX)
    simulated.connect(address)
    return simulated


class _Relay:
    """One connection of libpq.

    Attributes:
        simulated: Its socket in the simulated network.
        address: Where that has connected to.
        is_closed: Whether libpq has closed its socket.
    """

    def __init__(self, real: socket.socket, fd: int, address: ServerAddress) -> None:
        """*real* is our end of the Unix socket, and *fd* is libpq's."""
        self.address = address
        self.is_closed = False
        self.simulated = _connect(address)
        self.simulated.setblocking(False)  # noqa: FBT003
        self._real = real
        self._fd = fd
        self._for_libpq = bytearray()

    def push(self) -> None:
        """Send to the server what libpq has written."""
        while not self.is_closed:
            try:
                with moved_to(None):
                    data = self._real.recv(_CHUNK)
            except BlockingIOError:
                return
            except ConnectionError:
                data = b""
            if data:
                with suppress(OSError):  # `pull` learns that the connection is broken
                    self.simulated.sendall(data)
            else:
                self.close()

    def has_unread(self) -> bool:
        """Tell whether libpq has not read all that has arrived: it takes one buffer at a time."""
        with moved_to(None):
            poll = select.poll()
            poll.register(self._fd, select.POLLIN)
            return bool(poll.poll(0))

    def pull(self) -> bool:
        """Give libpq what has arrived; tell whether it has something to read."""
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
    """The relays of one run, and the Unix sockets at which libpq reaches them."""

    def __init__(self, connections: OpenConnections) -> None:
        with moved_to(None):
            self._folder = tempfile.TemporaryDirectory(prefix="effactor")
        self._listeners: dict[ServerAddress, socket.socket] = {}
        self._relays: dict[int, _Relay] = {}  # by libpq's file descriptor
        connections.before_step.append(self._notice_closed)

    def redirected(self, attempt: dict[str, Any]) -> dict[str, Any]:
        """Return the parameters of a connection, with our Unix socket in place of the server."""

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
        # For a Unix socket, the port is only a part of the name of its file; see `_listen`.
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
        self._notice_closed()  # libpq may use the number of a closed socket again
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
        raise from_outside()

    def of(self, fd: int) -> _Relay:
        """Return the relay of a socket of libpq."""
        if fd not in self._relays:
            raise from_outside()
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
    """Return the parameters of a connection, with a relay in place of the server."""
    return connections.state(_Relays).redirected(parameters)


def simulated_fd(connections: OpenConnections, fd: int) -> int:
    """Return the file descriptor that becomes readable when something arrives for libpq's."""
    return connections.state(_Relays).of(fd).simulated.fileno()


def take_arrived(connections: OpenConnections, fd: int) -> bool:
    """Give libpq what has arrived, without a wait; tell whether it has something to read."""
    relay = connections.state(_Relays).of(fd)
    return relay.has_unread() or relay.pull()


def from_outside() -> Exception:
    """Make the error for a connection that has no relay."""
    advice = "make it or its pool inside of the test, or share an engine of SQLAlchemy instead"
    return escape("a connection of psycopg that was made outside of this run", advice)


class _RelayedOperation:
    """Runs a generator of psycopg as far as it gets without waiting for the server.

    Attributes:
        result: What the generator has returned.
    """

    def __init__(self, psycopg: Foreign, operation: _Operation, fd: int | None) -> None:
        """*fd* is libpq's socket; None for an operation that connects, and yields it."""
        self.result: object = None
        self._psycopg = psycopg
        self._operation = operation
        connections = current_connections.get()
        assert connections is not None
        self._relays = connections.state(_Relays)
        self._relay = None if fd is None else self._relays.of(fd)

    def waits(self) -> Generator[socket.socket]:
        """Run it; yield the socket in memory whenever it needs that to become readable."""
        ready: int | None = None
        while True:
            try:
                wanted = self._operation.send(ready)
            except StopIteration as stop:
                self.result = stop.value
                return
            # While it connects, psycopg also yields its socket.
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
    """Wait for a socket without reading it, so that a cancellation loses nothing."""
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
        pass  # `pull` finds the end
    finally:
        simulated.setblocking(False)  # noqa: FBT003


def _poll_interval(operation: _Operation, options: dict[str, Any]) -> float | None:
    """Say how often an operation must resume without data: before 3.3, `notifies` had to."""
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
            operation.close()  # which closes a connection that is half made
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
    """Cancel the statement of a connection. libpq would block until the server has answered."""
    relay = connections.state(_Relays).of(fd)
    with closing(_connect(relay.address)) as simulated:
        # The link knows the secret of the connection.
        simulated.sendall(cancel_request(backend_pid.to_bytes(4) + bytes(4)))


def _cancel(connections: OpenConnections, connection: Foreign) -> None:
    if not connection.closed:
        cancel(connections, connection.pgconn.socket, connection.pgconn.backend_pid)


def install(patches: Patches, psycopg: Foreign) -> None:
    """Let psycopg connect to relays, and wait for them."""
    attempts_of = psycopg.connection.conninfo_attempts
    async_attempts_of = psycopg.connection_async.conninfo_attempts_async

    def attempts(connections: OpenConnections, parameters: object) -> list[dict[str, Any]]:
        return [redirected(connections, each) for each in attempts_of(parameters)]

    async def async_attempts(
        connections: OpenConnections, parameters: object
    ) -> list[dict[str, Any]]:
        return [redirected(connections, each) for each in await async_attempts_of(parameters)]

    def wait_connect(_connections: OpenConnections, *args: object, **options: object) -> object:
        return psycopg.waiting.wait_connect_gen(*args, **options)  # the same, but not in C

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
