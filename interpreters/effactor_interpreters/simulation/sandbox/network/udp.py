"""`DatagramSocket`: in-memory UDP.

A datagram is an `Arrival`, and has the faults of a message. Those from one socket to one address
keep their order, unless the fault `reorder` swaps two. A partition loses them. The receiver is
looked up on arrival, so an old datagram can reach a node that has restarted.

Not simulated: ICMP errors and full buffers. Broadcast, multicast and a datagram to a host outside
of the simulation are refused. A node may send to the name of a node that is spawned later, so that
refusal waits for the end of the run.
"""

# We disable these checks because nearly all methods override methods of `socket`.
# ruff: noqa: A002
# mypy: disable-error-code="explicit-override"
# pyright: reportImplicitOverride=false

import errno
import socket
import struct
from collections import deque
from dataclasses import dataclass, field
from functools import partial
from ipaddress import ip_address
from selectors import EVENT_READ, EVENT_WRITE
from typing import Any, Final, NamedTuple

from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.events.packets import (
    SHOWN_BYTES,
    Datagram,
    News,
    SentDatagram,
    Transfer,
)
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.sandbox.body_frames import USES_CONNECTION
from effactor_interpreters.simulation.sandbox.call_sites import call_site
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.io_of_bodies import refuse_in_body
from effactor_interpreters.simulation.sandbox.network.addresses import MAPPED, is_wildcard
from effactor_interpreters.simulation.sandbox.network.sockets import (
    PACKET_INFO,
    PEEK,
    SimulatedSocket,
    SocketNetwork,
)
from effactor_interpreters.simulation.world.ownership import path_of_owner

_MAX_SIZE_4: Final = 65_507
_MAX_SIZE_6: Final = 65_527

_ERROR_QUEUE: Final[int] = getattr(socket, "MSG_ERRQUEUE", 0)
_WANTS_PACKET_INFO: Final = (socket.IPPROTO_IPV6, getattr(socket, "IPV6_RECVPKTINFO", -1))
_LOOPBACK_INTERFACE: Final = 1

_JOINS_GROUP: Final = {
    (socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP),
    (socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP),
}
"""The socket options that join a multicast group."""

_NAME_THE_PEERS: Final = "give each node the addresses of its peers"


class _Received(NamedTuple):
    data: bytes
    origin: Any


@dataclass(slots=True, eq=False)
class _Route:
    """The way from one socket to one address. Its datagrams arrive even if the socket is closed.

    Attributes:
        node: The actor of the sending socket. *sender* differs if it uses a socket of the test.
        local: The address to which the sending socket is bound.
        line: The datagrams whose latency has passed, until they arrive. The first has an event.
    """

    network: SocketNetwork
    local: Any
    address: Any
    node: Owner | None = None
    sender: Owner | None = None
    line: list[SentDatagram] = field(default_factory=list[SentDatagram])

    @property
    def origin(self) -> Any:
        """The sender's address. We compute it late, because a constructor has no host name."""
        if not is_wildcard(self.local):
            return self.local
        return self.network.addresses.origin_of(self.node, self.address), self.local[1]

    def send(self, data: bytes) -> None:
        receiver = self._receiving_actor(self._receiver())
        is_cut = self.network.is_cut(self.sender, receiver)
        sent = SentDatagram(data, self.network.counters.steps, is_lost=is_cut)
        transit = self.network.transit
        if transit.has_latency:
            source, target = map(path_of_owner, (self.sender, receiver))
            transit.send(source, target, self, partial(self._line_up, sent, receiver))
        else:
            self._line_up(sent, receiver)

    def _line_up(self, sent: SentDatagram, receiver: Owner | None) -> None:
        self.line.append(sent)
        if len(self.line) == 1:
            self._expect_first(receiver)

    def _receiver(self) -> DatagramSocket | None:
        # Of several sockets that share an address by `SO_REUSEADDR`, the newest gets the datagram.
        for each in reversed(list(self.network.sockets.values())):
            if isinstance(each, DatagramSocket) and each.takes(self):
                return each
        return None

    def _receiving_actor(self, receiver: DatagramSocket | None) -> Owner | None:
        if receiver is None:
            return self.network.addresses.last_owner_at(
                self.sender, socket.SOCK_DGRAM, self.address
            )
        return receiver.actor

    def _expect_first(self, receiver: Owner | None) -> None:
        label = self.network.addresses.label
        words = News.DATA.sentence(here=label(self.address), there=label(self.origin))
        packet = Datagram("", words, 0, is_remote=True, line=self.line)
        self._describe(packet, self.line[0], receiver)
        source = path_of_owner(self.sender)
        target = path_of_owner(receiver)
        self.network.expect(source, target, {packet: partial(self._arrive, packet)})

    def _describe(self, packet: Datagram, sent: SentDatagram, receiver: Owner | None) -> None:
        packet.size = len(sent.data)
        if self.sender is not None or receiver is not None:
            packet.data = sent.data[:SHOWN_BYTES]
            source = path_of_owner(self.sender)
            packet.transfer = Transfer(News.DATA, source, path_of_owner(receiver), sent.sent_in)

    def _arrive(self, packet: Datagram) -> None:
        sent = self.line.pop(0)
        receiver = self._receiver()
        actor = self._receiving_actor(receiver)
        if self.line:
            self._expect_first(actor)
        # Update the packet, because the fault `reorder` may have put another datagram first.
        self._describe(packet, sent, actor)
        if receiver is None or sent.is_lost or self.network.is_cut(self.sender, receiver.actor):
            packet.is_lost = True
        else:
            receiver.receive(sent.data, self.origin)


class DatagramSocket(SimulatedSocket):
    """The in-memory socket that `socket.socket(type=SOCK_DGRAM)` returns in a simulation."""

    type: Any = socket.SOCK_DGRAM

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: None = None
    ) -> None:
        super().__init__(family, type, proto, fileno)
        self._received: deque[_Received] = deque()
        self._routes: dict[Any, _Route] = {}
        self._has_shut_down = False

    def ready(self, events: int) -> int:
        is_woken = self._has_shut_down and self._timeout is None
        return events & (EVENT_READ * (bool(self._received) or is_woken) | EVENT_WRITE)

    def takes(self, route: _Route) -> bool:
        """Return whether this socket gets the datagrams of *route*."""
        if not self._answers(route.sender, route.address):
            return False
        return not self._is_connected() or self._peer_name == self._address(route.origin)

    def receive(self, data: bytes, origin: Any) -> None:
        """Take a datagram that has arrived."""
        self._received.append(_Received(data, self._address(origin)))
        # A reader that is registered later must not run within this iteration of the loop.
        if not self._is_readiness_pending and self._watchers():
            self._is_readiness_pending = True
            self._call_soon(self._notify_of_readiness)

    # ------------------------------------------------------------ the methods of `socket`

    def _is_connected(self) -> bool:
        return bool(self._peer_name)

    def connect_ex(self, address: Any, /) -> int:
        # This sends nothing, so any host will do. Programs do it to find their own address.
        self._check()
        self._peer_name = self._reachable(self._address(address))
        if not self._is_bound:
            self._take_address(self._origin_for(self._peer_name))
        return 0

    def _origin_for(self, address: Any) -> Any:
        """Return the address from which this socket sends to *address*."""
        if not is_wildcard(self._name):
            return self._name
        host = self._network.addresses.origin_of(self.actor, address)
        return self._address((host, self._name[1]))

    def listen(self, _backlog: int = 0, /) -> None:
        self._check(errno.EOPNOTSUPP)

    def shutdown(self, how: int, /) -> None:
        # Linux wakes a thread that waits in `recvfrom`, even if it then raises `ENOTCONN`.
        self._check()
        self._has_shut_down |= how != socket.SHUT_WR
        self.getpeername()

    def setsockopt(self, level: int, option: int, value: Any, *more: Any) -> None:
        if (level, option) in _JOINS_GROUP:
            raise escape("joining a multicast group", _NAME_THE_PEERS)
        super().setsockopt(level, option, value, *more)

    def send(self, data: Any, flags: int = 0, /) -> int:
        self._check(0 if self._is_connected() else errno.EDESTADDRREQ)
        return self.sendto(data, flags, self._peer_name)

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        refuse_in_body(USES_CONNECTION)
        self._block_thread("sendto", EVENT_WRITE)
        sent = memoryview(data).tobytes()
        address = self._reachable(self._address(flags_and_address[-1]))
        max_size = _MAX_SIZE_4 if "." in address[0] else _MAX_SIZE_6
        self._check(errno.EMSGSIZE if len(sent) > max_size else 0)
        sender = self.actor or self._network.ownership.current()
        self._network.addresses.refuse_shared_port(sender, self.type, address)
        if address not in self._routes:
            self._refuse_outside(address)
            if not self._is_bound:
                self._take_address(self._name)
            self._routes[address] = _Route(self._network, self._name, address)
        route = self._routes[address]
        route.node = self.actor
        route.sender = sender
        route.send(sent)
        return len(sent)

    def _refuse_outside(self, address: Any) -> None:
        host = address[0].removeprefix(MAPPED)
        if ip_address(host).is_multicast or host == "255.255.255.255":
            raise escape("a broadcast or multicast datagram", _NAME_THE_PEERS)
        addresses = self._network.addresses
        if ip_address(host).is_loopback or addresses.has_host(host):
            return
        call = f"a datagram to {addresses.label(address)}, outside of the simulation,"
        advice = "bind a socket to that host first, send to 127.0.0.1, or use a fake in the test"
        if self.actor is None or host not in addresses.names:
            raise escape(call, advice)
        error = EscapedEffect(call, call_site(), f"spawn a node with that name, {advice}")
        self._network.awaited_hosts.setdefault(host, error)

    def _take(self, size: int, flags: int) -> tuple[bytes, Any]:
        self._block_thread("recvfrom", EVENT_READ)
        if not self._received:
            if self._has_shut_down and self._timeout is None:
                return b"", None
            raise self._would_block("recvfrom")
        first = self._received[0] if flags & PEEK else self._received.popleft()
        return first.data[:size], first.origin

    def recvmsg(self, size: int, _ancillary_size: int = 0, flags: int = 0, /) -> Any:
        # Without ICMP, the queue of errors is always empty.
        self._check(errno.EAGAIN if flags & _ERROR_QUEUE else 0)
        data, origin = self.recvfrom(_MAX_SIZE_6, flags)
        ancillary: list[tuple[int, int, bytes]] = []
        if origin is not None and self._options.get(_WANTS_PACKET_INFO):
            host = ip_address(self._origin_for(origin)[0])
            ancillary.append((*PACKET_INFO, struct.pack("16sI", host.packed, _LOOPBACK_INTERFACE)))
        return data[:size], ancillary, socket.MSG_TRUNC if len(data) > size else 0, origin
