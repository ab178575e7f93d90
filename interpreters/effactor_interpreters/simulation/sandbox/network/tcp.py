"""`MemorySocket`: in-memory TCP and Unix stream sockets that behave like Linux loopback.

As in a kernel, `send` and `connect` change the other end immediately. What the simulator schedules
is the moment when the event loop notices. That event is an `Arrival`, which queues the socket's
reader and writer if they are ready. A socket has at most one pending packet, so writes are merged
until it arrives. By default, that happens in the loop's next iteration.

An earlier `recv` sees the bytes too, unless they are *late*: they are the second part of a split
packet, the clock has moved since they were sent, or a partition holds them. A partition also holds
the end of the stream and a reset, and an attempt to connect waits for its end. Bytes for a closed
socket cause their reset only when they get there.

With a latency, the other end changes only when the packet gets there; see `_transmit`. An attempt
to connect takes a round trip, after which both ends learn its result.

An accepted socket has the owner of its listener. A connection passes to another actor that sends on
it, because pools lend their connections. A connection to a real server has no owner.
"""

# We disable these checks because nearly all methods override methods of `socket`.
# ruff: noqa: A002
# mypy: disable-error-code="explicit-override"
# pyright: reportImplicitOverride=false

import errno
import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

# Import these by name, so that we keep the real functions if a test patches `os` to forbid blocking
# calls.
from os import access
from selectors import EVENT_READ, EVENT_WRITE
from socket import SO_RCVBUF, SO_SNDBUF, SOCK_STREAM, SOL_SOCKET
from typing import Any, Final

from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.events.events import Arrival
from effactor_interpreters.simulation.events.packets import SHOWN_BYTES, News, Packet, Transfer
from effactor_interpreters.simulation.events.timers import SimulatedTimer
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.sandbox.body_frames import OPENS_CONNECTION, USES_CONNECTION
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.io_of_bodies import refuse_in_body
from effactor_interpreters.simulation.sandbox.network.addresses import is_wildcard
from effactor_interpreters.simulation.sandbox.network.sockets import (
    AF_UNIX,
    PEEK,
    WAITALL,
    SimulatedSocket,
    failure,
)
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait
from effactor_interpreters.simulation.world.ownership import has_crashed, path_of_owner

_CONNECT_SECONDS: Final = 127
"""After this time, Linux gives up an attempt to connect that gets no answer."""

_OWN_TIMEOUT: Final = errno.EWOULDBLOCK
"""What `connect_ex` returns if the timeout of the socket ends the attempt."""

_GONE: Final = 0
"""Stands for the file descriptor of a peer that has died. No simulated socket has this number."""

_NO_LINGER: Final = struct.pack("ii", 1, 0)
"""The value of `SO_LINGER` with which `close` resets the connection."""

_CUTS: Final[dict[str, Callable[[int], int]]] = {
    "": lambda size: size,
    "only the first half of ": lambda size: size // 2,
    "all but the last of ": lambda size: size - 1,
    "only the first of ": lambda _: 1,
}
"""The ways to split a packet in two.

Each key is a phrase for the trace. Each value is a function that returns how many bytes arrive
first. The splits are meant to fall inside a message's body, its terminator and its header.
"""


@dataclass(slots=True)
class _HeldConnect:
    """An attempt to connect that its latency or a partition holds.

    Attributes:
        timeout: The timer at which the attempt fails.
        packet: The event that continues the attempt, once the partition has ended. It is None
            until the latency has passed.
    """

    address: Any
    timeout: SimulatedTimer
    packet: Arrival | None = None


class MemorySocket(SimulatedSocket):
    """One end of an in-memory connection, or a listener."""

    type: Any = SOCK_STREAM

    _peer_fd = -1
    _last_peer_actor: Owner | None = None  # the actor of a peer that is gone, or of a new client
    _held_connect: _HeldConnect | None = None
    _server = ""  # the server's address, which decides whether an injected fault applies
    _can_send = _can_receive = False
    _has_shut_down = False  # whether this end has ended its stream
    _is_ended_by_peer = False  # whether the peer has ended its stream, or the connection is reset
    _has_end_arrived = False  # whether that news has arrived, so that nothing can hold it any more
    _is_reset_after_end = False  # whether a reset has followed the end of the peer's stream
    _is_expecting = _is_expecting_reset = False
    _peer_activity: News | None = None  # what the peer has done that the loop has not noticed yet
    _latest_client: Any = ""  # for a listener, the address of the latest client
    _has_received = False
    _first_bytes = b""  # the start of the bytes in transit, which `recv` may already have taken
    _sent_in = 0  # the number of the step in which the peer's activity began
    _in_flight = 0  # how many of the bytes in `_unread` are still in transit
    # The virtual time at which the bytes in transit were sent. It is -1 if the simulator has split
    # the packet, and only the first part has arrived.
    _sent_at = 0
    _on_wire = 0  # how many bytes are sent to this socket, and are not in `_unread` yet
    _has_died = False  # whether its process has died, so that no packet reaches it

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: None = None
    ) -> None:
        self._unread = bytearray()
        super().__init__(family, type, proto, fileno)

    # ------------------------------------------------------------ incoming data and readiness

    def _peer(self) -> MemorySocket | None:
        peer = self._network.sockets.get(self._peer_fd)
        return peer if isinstance(peer, MemorySocket) else None

    def _is_connected(self) -> bool:
        return self._peer_fd >= 0

    def _peer_actor(self) -> Owner | None:
        peer = self._peer()
        return self._last_peer_actor if peer is None else peer.actor

    def _is_held(self) -> bool:
        """Return whether a partition holds what the peer has done since its last packet."""
        if not (self._peer_activity and self._is_connected()):
            return False
        return self._network.is_cut(self._peer_actor(), self.actor)

    def _is_late(self) -> bool:
        if self._is_held():
            return True
        network = self._network
        # Packets normally take no virtual time. So if the clock has advanced since this packet was
        # sent, the simulator is delaying it, and `recv` must not see it yet.
        is_overdue = bool(self._peer_activity) and self._sent_at < network.clock.nanoseconds
        return is_overdue and self._timeout == 0 and network.max_delay > 0

    def _is_at_end(self) -> bool:
        """Return whether this socket knows that no further bytes will come."""
        return not self._can_receive and (self._has_end_arrived or not self._is_late())

    def _is_over(self) -> bool:
        """Return whether TCP has forgotten the connection, after a reset or after both ends."""
        if self.family == AF_UNIX or self._can_send or not self._is_ended_by_peer:
            return False
        peer = self._peer()
        return not (self._is_late() or (peer is not None and peer._is_held()))

    def _readable(self) -> int:
        if self._in_flight and self._is_late():
            return max(0, len(self._unread) - self._in_flight)
        return len(self._unread)

    def _room(self) -> int:
        peer = self._peer()
        own = int(self._options[SOL_SOCKET, SO_SNDBUF])
        if peer is None:
            return own
        return own + int(peer._options[SOL_SOCKET, SO_RCVBUF]) - len(peer._unread) - peer._on_wire

    def ready(self, events: int) -> int:
        if self._backlog is not None:
            return events & EVENT_READ if self._backlog else 0
        if self._held_connect is not None:
            return 0
        found = 0
        if events & EVENT_READ and (self._readable() or self._is_at_end()):
            found = EVENT_READ
        if events & EVENT_WRITE and (not self._can_send or self._room() > 0):
            found |= EVENT_WRITE
        return found

    def poll(self) -> None:
        """Schedule an event if the peer has acted, or if a read or write callback can run."""
        if self._fd < 0:
            return
        is_paused = self._network.ownership.is_paused(self.actor)
        if is_paused or self._is_held():
            # The packet's event cannot run the callbacks now, so they need an event of their own.
            self._expect_readiness()
        has_news = self._peer_activity or (not is_paused and self._watchers())
        if has_news and not self._is_expecting:
            self._is_expecting = True
            self._expect_packet()

    def _expect_packet(self) -> None:
        network = self._network
        size = self._in_flight
        cuts = [""]
        # Do not split a real server's replies. That would test the driver, not the user's code.
        may_split = size > 1 and self.family != AF_UNIX and self._gateway is None
        if may_split and network.max_delay > 0:
            network.record.left_out[not_tried.SPLIT_PACKETS] = None
            if network.splits > 0 and self._sent_at >= 0:
                # Offer at most `size` ways to split the packet. For a very short packet, further
                # ways would be duplicates.
                cuts = list(_CUTS)[:size]
        is_from_other = bool(self._peer_activity) and self._peer_actor() is not self.actor
        # A connection that has reached a listener is complete, so no partition holds that news.
        is_remote = is_from_other and self._is_connected()
        ways: dict[Packet, Callable[[], object]] = {}
        whole = Packet("", "", size, is_remote=is_remote)
        self._describe(whole)
        for cut in cuts:
            packet = whole
            if cut:
                packet = Packet(cut, whole.words, size, whole.data, is_remote, whole.transfer)
            ways[packet] = self._while_open(partial(MemorySocket._arrive, packet=packet))
        target = path_of_owner(self.actor)
        if self._gateway is not None:
            network.expect(self._gateway.sender, self._gateway.path, ways)
        elif is_remote or (is_from_other and self._backlog is not None):
            network.expect(path_of_owner(self._peer_actor()), target, ways)
        else:
            network.expect(target if self.actor else network.participants.sender(), target, ways)

    def _words(self) -> str:
        if self._gateway is not None:
            return self._gateway.describe_arrival()
        here, there = map(
            self._network.addresses.label, (self._name, self._peer_name or self._latest_client)
        )
        news = News.DATA if self._in_flight else self._peer_activity
        if news is None:
            return f"{here} was ready"
        return news.sentence(here=here, there=there, server=self._server)

    def _describe(self, packet: Packet) -> None:
        """Write into *packet* what the peer has done so far."""
        packet.words = self._words()
        packet.size = self._in_flight
        news = News.DATA if self._in_flight else self._peer_activity
        sender = self._peer_actor()
        if news is None or self._gateway is not None:
            return
        if sender is self.actor or (news is News.REFUSED and sender is None):
            if news is not News.REFUSED or self.actor is None:
                return  # the packet stays inside a node, or no node is involved
            sender = self.actor
        has_served = news is News.END and self._has_received and not has_crashed(sender)
        is_routine = has_served or news is News.CONNECTED
        source = path_of_owner(sender)
        packet.transfer = Transfer(
            news, source, path_of_owner(self.actor), self._sent_in, is_routine
        )
        packet.data = self._first_bytes

    def _arrive(self, packet: Packet) -> None:
        if self._is_held():
            # The event was scheduled before the peer acted, or before the socket changed hands.
            self._call_soon(self._notify, [])
            return
        # Update the packet, because more data may have been sent since it was scheduled.
        self._describe(packet)
        arrived = _CUTS[packet.cut](self._in_flight)
        self._in_flight -= arrived
        self._first_bytes = self._first_bytes[arrived:]
        if packet.cut:
            self._network.splits -= 1
            self._sent_at = -1
        else:
            self._peer_activity = None
            self._has_end_arrived = self._is_ended_by_peer
        self._call_soon(self._notify, self._watchers())

    def _notify(self, handles: list[Any]) -> None:
        # Allow `poll` to schedule the socket's next event. That was disabled until now, so that the
        # tasks woken by this read run before the next read.
        self._is_expecting = False
        self._run_watchers(handles)
        if self._peer_activity:
            self.poll()
        # Schedule another poll behind the callbacks that were just queued. Those callbacks should
        # run first, because they often unregister this socket's reader or writer.
        self._call_soon(self.poll)

    def _has_latency(self) -> bool:
        """Return whether a packet to this socket takes time, or must wait for an earlier one."""
        transit = self._network.transit
        if not transit.has_latency or self.family == AF_UNIX:
            return False
        is_remote = path_of_owner(self._peer_actor()) != path_of_owner(self.actor)
        return is_remote or transit.is_busy(self._fd)

    def _transmit(self, arrive: Callable[[MemorySocket], object]) -> None:
        """Send a packet to this socket, and apply *arrive* to the socket when that gets here."""
        if not self._has_latency():
            arrive(self)
            return
        network = self._network
        land = partial(MemorySocket._land, arrive=arrive, sent_in=network.counters.steps)
        source = path_of_owner(self._peer_actor())
        network.transit.send(source, path_of_owner(self.actor), self._fd, self._while_open(land))

    def _land(self, arrive: Callable[[MemorySocket], object], sent_in: int) -> None:
        if self._has_died:
            return
        earlier = self._sent_in
        arrive(self)
        if self._sent_in != earlier:
            self._sent_in = sent_in

    def _on_data(self, data: bytes) -> None:
        self._on_wire -= len(data)
        if not self._is_ended_by_peer:  # an injected reset does not wait for what is under way
            self._on_peer_event(News.DATA, data)

    def _on_end(self) -> None:
        self._can_receive = False
        self._is_ended_by_peer = True
        self._on_peer_event(News.END)

    def _on_peer_event(self, news: News, data: bytes = b"") -> None:
        """Receive *data* or a state change from the peer."""
        if data and self._gateway is not None and self._timeout != 0:
            # This is a real server's reply to a blocking socket, so make the data readable
            # immediately. We need no event for its arrival, because resuming the blocked thread is
            # already an event.
            self._unread += data
            return
        if not self._peer_activity:
            self._sent_at = self._network.clock.nanoseconds
        if not self._peer_activity or (data and not self._in_flight):
            self._sent_in = self._network.counters.steps
        if data and len(self._first_bytes) == self._in_flight:
            self._first_bytes = (self._first_bytes + data[:SHOWN_BYTES])[:SHOWN_BYTES]
            self._has_received = True
        self._peer_activity = news
        self._unread += data
        self._in_flight += len(data)
        self.poll()

    def _take_error(self) -> int:
        return 0 if self._is_held() else super()._take_error()

    # ------------------------------------------------------------ connecting and closing

    def listen(self, _backlog: int = 0, /) -> None:
        self._check()
        self._take_address(self._name)
        self._backlog = self._backlog or []
        self._network.addresses.record_listening(self._name)

    def accept(self) -> tuple[socket.socket, Any]:
        with self._system_call():
            self._wait_or_poll("accept", EVENT_READ)
            self._check(errno.EINVAL if self._backlog is None else 0)
            if not self._backlog:
                raise self._would_block("accept")
            accepted: MemorySocket = self._backlog.pop(0)
        if accepted.owner is None:  # an actor may serve a listener that the test has made
            accepted.owner = self._network.ownership.current()
            self._network.ownership.add_node(accepted.owner)
        return accepted, accepted._peer_name

    def connect(self, address: Any, /) -> None:
        code = self.connect_ex(address)
        if code == _OWN_TIMEOUT:
            raise TimeoutError("timed out")
        if code:
            raise failure(code)

    def connect_ex(self, address: Any, /) -> int:
        refuse_in_body(OPENS_CONNECTION)
        self._wait_or_poll("connect", EVENT_WRITE)
        self._check()
        if self._is_connected():
            return errno.EISCONN
        if self._held_connect is not None:
            return errno.EALREADY
        address = self._address(address)
        addresses = self._network.addresses
        if self.family != AF_UNIX:
            address = self._reachable(address)
            addresses.refuse_shared_port(self.actor, self.type, address)
            host = self._name[0]
            if is_wildcard(self._name):
                host = addresses.origin_of(self.actor, address)
            self._set_local_address(self._address((host, self._name[1])))
        self._server = addresses.label(address)
        self._last_peer_actor = addresses.last_owner_at(self.actor, self.type, address)
        code = self._begin_connect(address)
        if code == errno.EINPROGRESS and self._timeout != 0:
            with self._system_call():
                return self._wait_for_held_connect(address)
        # Blocking sockets and Unix sockets return the result immediately. A non-blocking TCP socket
        # reports it later, through `SO_ERROR`.
        if self._timeout != 0 or self.family == AF_UNIX or code == errno.EINPROGRESS:
            return code
        self._report_connect(code)
        return errno.EINPROGRESS

    def _report_connect(self, code: int) -> None:
        self._error = code
        if self._timeout == 0:  # a thread that waits in `connect` has an event of its own
            self._on_peer_event(News.REFUSED if code else News.CONNECTED)

    def _listener_at(self, address: Any) -> MemorySocket | None:
        for each in self._network.sockets.values():
            is_listening = each._backlog is not None and each._answers(self.actor, address)
            if is_listening and isinstance(each, MemorySocket):
                return each
        return None

    def _cut_way_to(self, address: Any) -> tuple[Owner | None, Owner | None] | None:
        """Return the direction in which a partition blocks the handshake with *address*, if any."""
        network = self._network
        listener = self._listener_at(address)
        if listener is None:
            server = network.addresses.last_owner_at(self.actor, self.type, address)
        else:
            server = listener.actor
        if listener is None and server is None:
            return None
        ways = ((self.actor, server), (server, self.actor))
        return next((way for way in ways if network.is_cut(*way)), None)

    def _begin_connect(self, address: Any) -> int:
        """Like `_connect`, but let a round trip pass first."""
        can_wait = self._timeout == 0 or self._blocks_thread()
        if not can_wait:
            if self._cut_way_to(address) is not None:
                raise self._would_block("connect")
        elif self._has_latency() and (self._last_peer_actor or self._listener_at(address)):
            held = self._hold_connect(address, self._deadline_of_connect())
            arrive = partial(MemorySocket._expect_handshake, held=held)
            self._transmit(lambda each: each._transmit(arrive))
            return errno.EINPROGRESS
        return self._connect(address)

    def _deadline_of_connect(self) -> int:
        return self._network.clock.nanoseconds + _CONNECT_SECONDS * SECOND

    def _connect(self, address: Any) -> int:
        """Try to connect, and return the errno. It is `EINPROGRESS` if a partition holds us."""
        network = self._network
        lead_outside = network.outside.get(address if self.family == AF_UNIX else address[:2])
        if lead_outside is None:
            network.ownership.add_node(self.actor)
        if self._cut_way_to(address) is not None:
            self._expect_handshake(self._hold_connect(address, self._deadline_of_connect()))
            return errno.EINPROGRESS
        listener = self._listener_at(address)
        if listener is None and lead_outside is None:
            network.addresses.refused[self._server] = address
            has_no_file = isinstance(address, str) and not access(address, 0)
            return errno.ENOENT if has_no_file else errno.ECONNREFUSED
        if network.fault("refuse", self._server, "") is not None:
            return errno.ECONNREFUSED
        if listener is not None:
            listener._admit(self, address)
        elif lead_outside is not None:
            self.owner = None
            self._gateway = lead_outside(self, address)
        return 0

    def _wait_for_held_connect(self, address: Any) -> int:
        """Block this thread until its attempt to connect has ended, and return the errno.

        The attempt has events of its own, because a kernel continues it while the thread is paused.
        Those events need the event loop. So the thread also watches the partition and the time
        itself, in case the loop is blocked.
        """

        def can_continue() -> bool:
            held = self._held_connect
            return held is None or (held.packet is not None and self._cut_way_to(address) is None)

        seconds = min(self._timeout or _CONNECT_SECONDS, _CONNECT_SECONDS)
        if not self._wait(ThreadWait("socket.connect", can_continue, seconds)):
            self._end_held_connect()
            return _OWN_TIMEOUT if seconds < _CONNECT_SECONDS else errno.ETIMEDOUT
        if self._held_connect is not None:
            self._continue_connect()
        return self._take_error()

    def _hold_connect(self, address: Any, deadline: int) -> _HeldConnect:
        """Let an attempt to connect wait for its handshake, at most until *deadline*."""
        give_up = self._while_open(MemorySocket._give_up_connect)
        timeout = self._network.scheduler.fault_timer(deadline, give_up, "timeout of a connect")
        self._held_connect = _HeldConnect(address, timeout)
        return self._held_connect

    def _expect_handshake(self, held: _HeldConnect) -> None:
        """Continue an attempt to connect, as soon as no partition holds it."""
        if held is not self._held_connect:
            return  # it has timed out during its latency
        way = self._cut_way_to(held.address) or (self.actor, self._last_peer_actor)
        source, target = map(path_of_owner, way)
        packet = Packet("", News.HANDSHAKE.sentence(server=self._server), 0, is_remote=True)
        sent_in = self._network.counters.steps
        packet.transfer = Transfer(News.HANDSHAKE, source, target, sent_in, is_routine=True)
        ways: dict[Packet, Callable[[], object]] = {
            packet: self._while_open(MemorySocket._continue_connect)
        }
        held.packet = self._network.scheduler.expect(source, target, ways, prompt=True)

    def _end_held_connect(self) -> None:
        held = self._held_connect
        self._held_connect = None
        if held is not None:
            held.timeout.cancel()
            if held.packet in self._network.scheduler.arrivals:
                self._network.scheduler.arrivals.remove(held.packet)

    def _give_up_connect(self) -> None:
        self._end_held_connect()
        self._report_connect(errno.ETIMEDOUT)

    def _continue_connect(self) -> None:
        held = self._held_connect
        assert held is not None
        self._end_held_connect()
        if self._cut_way_to(held.address) is None:
            self._report_connect(self._connect(held.address))
        else:
            self._expect_handshake(self._hold_connect(held.address, held.timeout.when))

    def _admit(self, client: MemorySocket, address: Any) -> None:
        accepted = MemorySocket(self.family, self.type, self.proto)
        accepted._options = {**self._options}
        accepted.process = self.process
        accepted.owner = self.owner
        self._last_peer_actor = client.actor
        accepted.accept_client(client, address)
        self._backlog = [*(self._backlog or ()), accepted]
        self._latest_client = client._name
        self._on_peer_event(News.CONNECTION)

    def accept_client(self, client: MemorySocket, address: Any) -> None:
        """Make this socket the server's end of the connection from *client* to *address*."""
        self._server = client._server
        self._name = self._address(address)
        self.join(client)

    def join(self, other: MemorySocket) -> None:
        """Connect this socket and *other* to each other."""
        for end, peer in ((self, other), (other, self)):
            end._peer_fd = peer._fd
            end._peer_name = end._address(peer._name)
            end._can_send = end._can_receive = True

    def _reset(self, *, is_unheard: bool = False) -> None:
        """Reset this end. *is_unheard* says that some of what it has sent has not arrived."""
        # Linux reports no error if both ends of the stream have arrived, and `EPIPE` if only the
        # peer has ended its stream. See `tcp_reset` in
        # https://github.com/torvalds/linux/blob/v6.12/net/ipv4/tcp_input.c
        if self._can_send or self._can_receive or (is_unheard and self._has_shut_down):
            has_only_peer_ended = self._can_send and not self._can_receive
            self._error = errno.EPIPE if has_only_peer_ended else errno.ECONNRESET
            self._is_reset_after_end = not self._can_receive
        self._can_send = self._can_receive = False
        self._is_ended_by_peer = True
        self._on_peer_event(News.RESET)

    def _expect_reset(self, sent: bytes) -> None:
        """Reset the connection when our bytes, which are under way, reach the closed peer."""
        if self._is_expecting_reset:
            return
        self._is_expecting_reset = True
        there = self._network.addresses.label(self._peer_name)
        packet = Packet("", News.UNDELIVERED.sentence(there=there), len(sent), is_remote=True)
        source = path_of_owner(self.actor)
        target = path_of_owner(self._peer_actor())
        if source != target:
            packet.data = sent[:SHOWN_BYTES]
            packet.transfer = Transfer(
                News.UNDELIVERED, source, target, self._network.counters.steps
            )
        reset = partial(MemorySocket._reset, is_unheard=True)
        send_reset = self._while_open(lambda each: each._transmit(reset))
        self._network.expect(source, target, {packet: send_reset})

    def getpeername(self) -> Any:
        self._check(errno.ENOTCONN if self._is_over() else 0)
        return super().getpeername()

    def shutdown(self, how: int, /) -> None:
        self._check()
        if self._backlog is None:
            self.getpeername()
            self._shut_down(how)
        elif how != socket.SHUT_WR:
            # Linux stops listening. Servers use that to wake a thread that waits in `accept`.
            self._stop_listening()
            self.poll()

    def _stop_listening(self) -> None:
        for waiting in self._backlog or ():
            waiting.setsockopt(SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
            waiting.close()
        self._backlog = None

    def _shut_down(self, how: int) -> None:
        self._can_receive &= how == socket.SHUT_WR
        self._has_shut_down |= how != socket.SHUT_RD
        if how != socket.SHUT_RD and self._can_send:
            self._can_send = False
            if peer := self._peer():
                peer._transmit(MemorySocket._on_end)
        self.poll()

    def _has_no_linger(self) -> bool:
        return bool(self._options.get((SOL_SOCKET, socket.SO_LINGER)) == _NO_LINGER)

    def end_with_owner(self) -> None:
        """End the connection for the peer, as `close` would, and free the port.

        A connection may be in a pool that outlives its owner, such as an HTTP client's. So it keeps
        its file descriptor and looks as if the peer had closed it, which every pool can handle.
        """
        # A connection in a backlog is already closed if its listener has ended first.
        if self._fd < 0 or not self._is_connected():
            self._release()
            return
        self._is_bound = False
        self._has_died = True
        peer = self._peer()
        if peer is None or self._gateway is not None:
            self._shut_down(socket.SHUT_RDWR)
            return
        self._hang_up(peer, under_way=self._in_flight)
        self._shut_down(socket.SHUT_RDWR)
        peer._peer_fd = self._peer_fd = _GONE

    def _hang_up(self, peer: MemorySocket, *, under_way: int) -> None:
        """Tell *peer* that this end is gone. So many of the unread bytes have not arrived yet."""
        peer._last_peer_actor = self.actor
        # As in TCP, reset the connection if the socket has unread data or a linger time of zero.
        if len(self._unread) > under_way or self._has_no_linger():
            self._can_send = False
            is_unheard = self._is_held() or self._on_wire > 0
            peer._transmit(partial(MemorySocket._reset, is_unheard=is_unheard))
            return
        self._shut_down(socket.SHUT_WR)
        if self._unread or self._on_wire:
            peer._expect_reset(self._first_bytes)

    def _release(self) -> None:
        if self._fd < 0:
            return
        self._network.sockets.pop(self._fd, None)
        self._end_held_connect()
        if peer := self._peer():
            # Keep `poll` from scheduling events for this closing socket.
            self._is_expecting = True
            self._hang_up(peer, under_way=self._in_flight if self._is_held() else 0)
        self._stop_listening()
        self._fd = -1

    # ------------------------------------------------------------ sending and receiving

    def send(self, data: Any, flags: int = 0, /) -> int:
        if flags & socket.MSG_OOB:
            raise escape("socket.send with MSG_OOB")
        refuse_in_body(USES_CONNECTION)
        with self._system_call():
            self._wait_or_poll("send", EVENT_WRITE)
            return self._write(data)

    def _write(self, data: Any) -> int:
        owner = self.process
        if owner is not None and owner is not self._network.participants.current_process():
            # Several processes share this socket, so killing its creator must not close it.
            self.process: System | None = None
        self._pass_to_sender()
        # Never store the memoryview in a variable. A traceback could keep it alive, and the caller
        # could then not resize its buffer.
        peer = self._peer()
        size = memoryview(data).nbytes
        if self._error and self._is_held() and not self._has_shut_down:
            self._check()
            return size  # the connection has been reset, but that news cannot get here
        is_broken = not self._can_send or (peer is None and self.family == AF_UNIX)
        self._check(self.getsockopt(SOL_SOCKET, socket.SO_ERROR) or errno.EPIPE * is_broken)
        # Normally one free byte of buffer space is enough to send. But a blocking send on the event
        # loop's thread needs room for all its data, because it cannot wait for more space.
        room = self._room()
        if room < (1 if self._timeout == 0 or self._blocks_thread() else size):
            raise self._would_block("send")
        sent = bytes(memoryview(data).cast("B")[:room])
        if sent and peer:
            lost = self._network.fault("reset", self._server, "", "half")
            # An injected reset delivers either none or half of the data before the connection
            # breaks.
            if arrives := sent if lost is None else sent[: len(sent) // 2 if lost else 0]:
                peer._on_wire += len(arrives)
                peer._transmit(partial(MemorySocket._on_data, data=arrives))
            if lost is not None:
                peer._transmit(MemorySocket._reset)
                self._reset()
        # The peer has closed its socket. As on Linux, this send succeeds, but it resets the
        # connection. That needs the bytes to get there.
        elif sent and (self._has_latency() or self._network.is_cut(self.actor, self._peer_actor())):
            self._transmit(partial(MemorySocket._expect_reset, sent=sent))
        elif sent:
            self._reset()
        return len(sent)

    def _pass_to_sender(self) -> None:
        """Give an actor's connection to the actor that sends on it, as a pool has lent it."""
        if self.owner is None:
            return
        sender = self._network.ownership.current()
        if sender is not None and sender is not self.owner and not has_crashed(sender):
            self.owner = sender
            self._network.ownership.add_node(sender)

    def _take(self, size: int, flags: int) -> tuple[bytes, None]:
        is_peek = bool(flags & PEEK)
        data = self._read(size, is_peek=is_peek)
        # With a timeout, the socket is non-blocking for the kernel, which then ignores this flag.
        if flags & WAITALL and self._timeout is None:
            if is_peek:
                raise escape("socket.recv with both MSG_PEEK and MSG_WAITALL")
            while data and len(data) < size:
                self._block_thread("recv", EVENT_READ)
                if self._is_at_end() and not self._readable():
                    break  # leave a pending error to the next call
                data += self._read(size - len(data), is_peek=False)
        return data, None

    def _read(self, size: int, *, is_peek: bool) -> bytes:
        if size:
            self._block_thread("recv", EVENT_READ)
        if size and not self._readable():
            if not self._is_at_end():
                raise self._would_block("recv")
            # Only `send` reports a reset that has followed the end of the stream.
            if not self._is_reset_after_end:
                self._check(self.getsockopt(SOL_SOCKET, socket.SO_ERROR))
            self._check(0 if self._is_connected() else errno.ENOTCONN)
            return b""
        data = bytes(self._unread[: min(size, self._readable())])
        if not is_peek:
            del self._unread[: len(data)]
        for end in (self._peer() or self, self):
            end.poll()
        return data
