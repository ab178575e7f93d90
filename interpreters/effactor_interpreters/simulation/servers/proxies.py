"""`ServerProxy`: forwards one simulated connection to a real database server.

A client writes to a socket in memory, whose other end is a proxy. Each complete request is an
event. When it happens, the proxy sends the request over its real connection, and the step lasts
until each proxy to that server has its whole reply or is known to wait for another proxy. Then the
replies enter the simulated network, where they may be late or lost like any packet.

Invariants:

* Between two steps the server is idle. So the order of the events alone decides what it does, and
  real time decides nothing. The exception is which of several waiting requests continues first; a
  run reports it if the server has made that choice.
* A proxy sends its next request only after the reply to the one before, as the server would read
  it.
* A connection that a client closes is closed by the server too before the step ends, so that its
  locks are free. The same holds for all connections at the end of a run, and for the connections of
  a killed replica. That replica's pending requests are dropped.
* A server that does not answer ends the search with an error. That does not count as a failure of
  the code under test.

Rejected:

* Patching each driver's `execute`: that misses pools, pipelines and cancellation, in which the
  published bugs of drivers lie.
* A task for each connection, with asyncio's streams: a request took four steps more.
"""

import selectors
import socket
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, ClassVar, Final, Generic, TypeVar, override

from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.events.events import Arrival, mention
from effactor_interpreters.simulation.events.packets import News
from effactor_interpreters.simulation.internals.current import moved_to
from effactor_interpreters.simulation.sandbox.network.tcp import MemorySocket
from effactor_interpreters.simulation.servers.requests import (
    RESUMED,
    DatabaseRequest,
    ProtocolAction,
    RequestOutcome,
    RequestRole,
)
from effactor_interpreters.simulation.world.commits import Commit

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.servers import ServerUrl
    from effactor_interpreters.simulation.servers.connections import OpenConnections

REPLY_TIMEOUT: Final = 30.0
"""How long we wait for a server's reply, in real seconds."""

_FIRST_PAUSE: Final = 0.002
_LONGEST_PAUSE: Final = 0.05
"""The longest pause, in seconds, between checks of whether a request is blocked on the server.

The pause starts at `_FIRST_PAUSE` and doubles after each check.
"""

_CHUNK: Final = 1 << 16

TLS_HANDSHAKE: Final = b"\x16"
"""The first byte of a TLS handshake."""


def connect_to(url: ServerUrl) -> socket.socket:
    """Open a real connection, outside of the simulation."""
    if not isinstance(url.address, str):
        real = socket.create_connection(url.address, REPLY_TIMEOUT)
        real.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return real
    if sys.platform == "win32":
        raise OSError(
            f"Python has no Unix sockets on Windows; name a host and a port, not {url.address}"
        )
    real = socket.socket(socket.AF_UNIX)
    try:
        real.settimeout(REPLY_TIMEOUT)
        real.connect(url.address)
    except OSError:
        real.close()
        raise
    return real


@dataclass(frozen=True, slots=True)
class OutgoingRequest:
    """A request that has been read from the client, but not yet sent to the server.

    Attributes:
        text: A short description for the trace.
        send: Sends the request to the real server. It is called outside of the simulation.
        may_commit: Whether the request may make changes permanent.
    """

    text: str
    send: Callable[[], object]
    role: RequestRole = RequestRole.STATEMENT
    may_commit: bool = False
    action: ProtocolAction | None = None


class _ServerEnd(MemorySocket):
    """The proxy's end of an in-memory connection. It passes data straight to its `ServerProxy`."""

    proxy: ServerProxy

    @override
    def _on_peer_event(self, news: News, data: bytes = b"") -> None:
        self.proxy.receive(data, has_ended=not self._can_receive)

    @override
    def _room(self) -> int:
        # The buffer is unlimited, because we always forward a complete reply in one piece.
        return sys.maxsize


class ServerProxy(ABC):
    """Proxies one client connection to a real server. Subclasses implement the wire protocol.

    Attributes:
        sender: The path of the task or actor that last used the connection.
        request: The latest request, or None before the first.
        database: The name or number of the selected database.
        sql: The SQL of the latest parsed request, or empty.
        from_client: Bytes from the client that `take_request` has not consumed yet.
        from_server: Bytes from the server that `parse` has not consumed yet.
        for_client: The replies to send to the client at the end of the step.
        errors: The server's error messages during the current step.
        is_waiting: Whether the request was blocked by another connection after the latest step.
        ends_while_waiting: Whether the server notices immediately if a blocked client disconnects.
    """

    ends_while_waiting: ClassVar[bool]

    def __init__(
        self, server: RealServer[ServerProxy], client: MemorySocket, address: object
    ) -> None:
        self.sender: str = server.connections.participants.sender()
        self.request: DatabaseRequest | None = None
        self.database: str = "0"
        self.sql: str = ""
        self.from_client: bytearray = bytearray()
        self.from_server: bytearray = bytearray()
        self.for_client: bytearray = bytearray()
        self.errors: list[str] = []
        self.is_waiting: bool = False
        self.real: socket.socket | None = None
        self.path: str = server.path
        self._server = server
        self._for_server = bytearray()
        self._maker = client.process
        self._user = client.process  # the replica that last used the connection
        self._event: Arrival | None = None  # the pending event that will send the next request
        self._has_client_left = False
        self._is_closing = False
        self._is_closed = False
        self.end: _ServerEnd = _ServerEnd(client.family)
        self.end.proxy = self
        self.end.process = None
        self.end.owner = None
        self.end.accept_client(client, address)

    # ------------------------------------------------------------ the server's wire protocol

    @abstractmethod
    def take_request(self) -> OutgoingRequest | None:
        """Remove and return the first request in `from_client`, or None if it is incomplete."""

    @abstractmethod
    def parse(self) -> None:
        """Move complete messages from `from_server` to `for_client`, matching them to requests."""

    @property
    @abstractmethod
    def awaits_reply(self) -> bool:
        """Whether a reply from the server is outstanding."""

    @abstractmethod
    def flush_notifications(self) -> None:
        """If this connection has subscriptions, make the server flush its notifications now."""

    @property
    def is_in_transaction(self) -> bool:
        """Whether a transaction is open. Reports mention a disconnect during a transaction."""
        return False

    @property
    def has_postponed_commit(self) -> bool:
        """Whether the reply is being withheld until a separate step commits the request."""
        return False

    def on_blocked(self) -> None:  # noqa: B027 - optional
        """Called when the current request becomes blocked by another connection."""

    def on_unblocked(self) -> None:  # noqa: B027 - optional
        """Called when the current request is no longer blocked."""

    # ------------------------------------------------------------ in the simulation

    def receive(self, data: bytes, *, has_ended: bool) -> None:
        """Accept *data* from the client. *has_ended* means that the client has disconnected."""
        connections = self._server.connections
        participants = connections.participants
        if connections.record.has_ended or participants.is_killed(participants.current_process()):
            return
        # Remember which task is using the connection. A driver may also send from a plain callback,
        # as during login. There is no current task then, so we keep the previous sender.
        is_callback = participants.current_task() is None and participants.thread_caller is None
        if data and not is_callback:
            self.sender = participants.sender()
            self._user = participants.current_process()
        self.from_client += data
        self._has_client_left |= has_ended
        self.offer()

    def leave(self) -> None:
        """Record that the client has announced that it is disconnecting."""
        self._has_client_left = True

    def offer(self) -> None:
        """Schedule an event for the client's next request, if the server is ready to read it."""
        if self._event is not None or self._is_closing or self._is_closed:
            return
        outgoing = None if self.is_busy else self.take_request()
        if outgoing is None and self._has_client_left:
            if self.is_busy and not self.ends_while_waiting:
                return
            role = RequestRole.of(is_routine=not (self.is_in_transaction or self.is_busy))
            outgoing = OutgoingRequest(
                "(close the connection)", self.close, role, action=ProtocolAction.CLOSE
            )
        if outgoing is not None:
            request = DatabaseRequest.of(
                self.sender, outgoing.text, outgoing.role, self.sql, outgoing.action
            )
            self._event = request.expect(
                self._server.connections, self.path, partial(self._happen, request, outgoing)
            )

    def _happen(self, request: DatabaseRequest, outgoing: OutgoingRequest) -> None:
        record = self._server.connections.record
        for look in self._server.connections.before_request:
            if request.role is not RequestRole.ROUTINE:
                look(replace(self._server.url, database=self.database))
        commit = None
        if outgoing.may_commit:
            commit = Commit(self._server.url.kind, outgoing.text, self._user)
        record.call_commit_hook("before", commit)
        self._event = None
        self.request = request
        if not self._is_closed:
            self._server.step(self, outgoing.send)
        record.call_commit_hook("after", commit)

    def serve_now(self) -> bool:
        """Execute the pending request within the current step. Return False if there is none."""
        if self._event is None:
            return False
        self._server.connections.step_within_step([self._event])
        return True

    def ends_with(self, process: System) -> bool:
        """Return whether killing the replica *process* should close this connection.

        The replica must be the connection's last user, and must have opened it or still be using
        it.
        """
        is_in_use = self.is_in_transaction or self.is_busy or self._event is not None
        return self._user is process and (self._maker is process or is_in_use)

    def forget_requests(self) -> None:
        """Discard the client's requests that have not reached the server yet."""
        self.from_client.clear()
        if self._event in self._server.connections.scheduler.arrivals:
            self._server.connections.scheduler.arrivals.remove(self._event)
        self._event = None

    def interrupt(self) -> None:  # noqa: B027 - optional
        """Cancel the blocked request, for servers where closing the connection is not enough."""

    def describe_arrival(self) -> str:
        """Describe the server's reply for the trace, instead of showing byte counts and ports."""
        client = mention(self.sender)
        if self.request is None:
            return phrase(client, f" connected to {self._server.url.kind}")
        return phrase(f"the reply to `{self.request.text}` reached ", client)

    def note(self, outcome: RequestOutcome) -> None:
        """Add the current request's *outcome* to the trace."""
        self._server.connections.record.note("io", self.sender, self.path, outcome)

    def deliver(self) -> None:
        """Forward the server's reply to the client, if the reply is complete."""
        if self.is_busy or self.has_postponed_commit:
            return
        for error in self.errors:
            self.note(RequestOutcome.failed(error))
        self.errors.clear()
        if self.for_client:
            reply = bytes(self.for_client)
            self.for_client.clear()
            # The client has disconnected, or an injected fault has broken the connection.
            with suppress(OSError):
                self.end.send(reply)
        if self._is_closed:
            self.end.close()

    # ------------------------------------------------------------ outside of the simulation

    @property
    def is_busy(self) -> bool:
        """Whether we are waiting for the server to read our data, to reply, or to disconnect."""
        if self._is_closed:
            return False
        return self.awaits_reply or self._is_closing or bool(self._for_server)

    @property
    def is_closing(self) -> bool:
        """Whether we are waiting for the server to close the connection."""
        return self._is_closing

    @property
    def is_closed(self) -> bool:
        """Whether the real connection has ended."""
        return self._is_closed

    def write(self, data: bytes) -> None:
        """Send *data* to the server. Bytes that do not fit into the socket buffer are queued."""
        if self.real is None:
            self.real = connect_to(self._server.url)
            self.real.setblocking(False)  # noqa: FBT003
            self._server.selector.register(self.real, selectors.EVENT_READ)
        self._for_server += data
        self._flush(self.real)

    def _flush(self, real: socket.socket) -> None:
        try:
            del self._for_server[: real.send(self._for_server)]
        except BlockingIOError:
            pass
        except ConnectionError:
            # The server has closed the connection, but we can still read its final message.
            self._for_server.clear()
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if self._for_server else 0)
        self._server.selector.modify(real, events, partial(self._pump, real))

    def _pump(self, real: socket.socket) -> None:
        """Send and receive as much data as possible without blocking."""
        if self._for_server:
            self._flush(real)
        try:
            data = real.recv(_CHUNK)
        except BlockingIOError:
            return
        except ConnectionError:
            data = b""
        if data:
            self.from_server += data
            self.parse()
        else:
            self.drop()

    def close(self) -> None:
        """Half-close the real connection. The proxy stays busy until the server closes its side."""
        if self.real is None:
            self.drop()
        elif not self._is_closed:
            self._is_closing = True
            with suppress(OSError):
                self.real.shutdown(socket.SHUT_WR)

    def drop(self) -> None:
        """Close the real connection without waiting for the server."""
        if self.real is not None and not self._is_closed:
            self._server.selector.unregister(self.real)
            self.real.close()
        self._is_closed = True


P_co = TypeVar("P_co", bound=ServerProxy, covariant=True)


class RealServer(ABC, Generic[P_co]):  # noqa: UP046
    """Manages all connections to one real server during a run.

    Attributes:
        path: The server's path in the trace, such as `/postgres`.
        proxies: The open connections, oldest first.
        selector: Watches the real sockets. Each key's `data` is the function to call when ready.
    """

    def __init__(self, connections: OpenConnections, url: ServerUrl) -> None:
        self.connections: OpenConnections = connections
        self.url: ServerUrl = url
        self.path: str = f"/{url.kind.lower()}"
        self.proxies: list[P_co] = []
        connections.after_end.append(self.end)
        connections.at_kill.append(self._kill)
        with moved_to(None):
            self.selector: selectors.BaseSelector = selectors.DefaultSelector()

    @abstractmethod
    def new_proxy(self, client: MemorySocket, address: object) -> P_co:
        """Create the proxy for a new client connection."""

    @abstractmethod
    def are_all_blocked(self) -> bool:
        """Ask the server whether every unanswered request is blocked by another connection."""

    @abstractmethod
    def describe_wait(self, proxy: ServerProxy) -> RequestOutcome:
        """Describe why the request on *proxy* is blocked, as in `waits for the lock of pay#1`."""

    def explain_timeout(self) -> str:
        """Return advice for the error that the server did not reply within `REPLY_TIMEOUT`."""
        return "make sure that it runs, and that no request of the test takes that long"

    def remarks(self) -> list[str]:
        """Return hints about this server to show in a failure report."""
        return []

    def connect(self, client: MemorySocket, address: object) -> P_co:
        """Accept a new client connection, and return its proxy."""
        self.connections.has_lasting_data = True
        self.proxies.append(self.new_proxy(client, address))
        return self.proxies[-1]

    def busy_proxies(self) -> list[P_co]:
        """Return the connections that are waiting for the server."""
        return [proxy for proxy in self.proxies if proxy.is_busy]

    def step(self, acting: ServerProxy | None, send: Callable[[], object]) -> None:
        """Call *send*, wait until the server is idle, and forward all replies to the clients."""
        try:
            with moved_to(None):
                send()
                self._settle()
                for proxy in self.proxies:
                    if not (proxy.is_busy or proxy.is_closed):
                        proxy.flush_notifications()
                self._settle()
        except OSError as error:
            raise self.connections.record_server_failure(self.url, error) from error
        self._record_waits(acting)
        for proxy in self.proxies:
            proxy.deliver()
        self.proxies = [proxy for proxy in self.proxies if not proxy.is_closed]
        for proxy in self.proxies:
            proxy.offer()

    def _settle(self) -> None:
        """Wait until every request has been answered, or is known to be blocked."""
        deadline = monotonic() + REPLY_TIMEOUT
        pause = _FIRST_PAUSE
        while busy := self.busy_proxies():
            # If all requests were already blocked before this step, they probably still are. In
            # that case, skip the first wait for replies, and ask the server right away whether they
            # are blocked.
            is_first_look = pause == _FIRST_PAUSE and all(proxy.is_waiting for proxy in busy)
            if not self._pump(0 if is_first_look else pause):
                # Stop if the server says that all unanswered requests are blocked. Read the sockets
                # once more first, in case a reply was sent just before we asked.
                if self.are_all_blocked() and not self._pump(0):
                    return
                pause = min(2 * pause, _LONGEST_PAUSE)
            if monotonic() > deadline:
                raise TimeoutError(self._timeout_message(busy))

    def _pump(self, seconds: float) -> bool:
        """Wait up to *seconds* for ready sockets and serve them. Return whether there were any."""
        ready = self.selector.select(seconds)
        for key, _ in ready:
            key.data()
        return bool(ready)

    def _timeout_message(self, busy: Sequence[ServerProxy]) -> str:
        requests = [proxy.request.text for proxy in busy if proxy.request is not None]
        waited = f"no reply to `{'`, `'.join(requests)}` within {REPLY_TIMEOUT:g} s"
        return f"{waited}; {self.explain_timeout()}"

    def _record_waits(self, acting: ServerProxy | None) -> None:
        waited = [proxy for proxy in self.proxies if proxy.is_waiting]
        resumed = [proxy for proxy in waited if not proxy.is_busy]
        if resumed and len(waited) > 1:
            self.on_contended_resume()
        for proxy in resumed:
            proxy.is_waiting = False
            proxy.on_unblocked()
            if proxy is not acting and not proxy.errors:
                proxy.note(RESUMED)
        for proxy in self.busy_proxies():
            if not proxy.is_waiting:
                proxy.is_waiting = True
                proxy.on_blocked()
                proxy.note(self.describe_wait(proxy))

    def on_contended_resume(self) -> None:
        """Called when several requests were blocked, and at least one of them has finished."""

    def _kill(self, process: System) -> None:
        """Close a killed replica's connections, so that the server rolls back its transactions."""
        proxies = [proxy for proxy in self.proxies if proxy.ends_with(process)]
        for proxy in proxies:
            proxy.forget_requests()
        if proxies:
            self.step(None, partial(_close_all, proxies))

    def end(self) -> None:
        """Close all connections and wait for the server, so no locks remain for the next run."""
        self.connections.add_remarks(self.remarks())
        with moved_to(None), self.selector:
            try:
                if self.connections.server_error is None:
                    self._close_proxies()
            except OSError as error:
                self.connections.record_server_failure(self.url, error)
            finally:
                for proxy in self.proxies:
                    proxy.drop()

    def _close_proxies(self) -> None:
        _close_all(self.proxies)
        deadline = monotonic() + REPLY_TIMEOUT
        while busy := self.busy_proxies():
            self._pump(_LONGEST_PAUSE)
            if monotonic() > deadline:
                raise TimeoutError(self._timeout_message(busy))


def _close_all(proxies: Sequence[ServerProxy]) -> None:
    """Start closing all *proxies* without waiting, because one may be blocked by another's lock."""
    for proxy in proxies:
        if proxy.is_waiting and proxy.is_busy:
            proxy.interrupt()
    for proxy in proxies:
        proxy.close()
