"""`Addresses`: the host names of one run, and which node answers at which address.

Each host name has an IP address of its own. A node's host name is the name of its actor, and a
socket of the node that is bound to all interfaces answers there. So nodes can share a port.

All nodes and the test have one loopback interface, where such a socket answers too. Once two nodes
have been bound to a port at the same time, that port is *shared*. On loopback, each of those nodes
then reaches only itself, and everybody else gets an error. A port on loopback has no node
until one binds it, so only from then on can a partition hide that port.
"""

import os
import socket
from socket import AF_INET, AF_INET6
from typing import Any, Final, NamedTuple, cast, final
from zlib import crc32

from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.world.ownership import Ownership, name_of_path, path_of_owner

ANY_HOST: Final[dict[int, str]] = {AF_INET: "0.0.0.0", AF_INET6: "::"}  # noqa: S104 - in memory
MAPPED: Final = "::ffff:"

_WILDCARDS: Final = frozenset(ANY_HOST.values())


def is_wildcard(address: Any) -> bool:
    """Return whether *address* stands for all interfaces."""
    is_of_internet = type(address) is tuple
    host = cast("str", address[0]) if is_of_internet else None
    return host is not None and host.removeprefix(MAPPED) in _WILDCARDS


def _is_loopback(host: str | bytes) -> bool:
    return host == "::1" or (isinstance(host, str) and host.startswith("127."))


def host_name_of(owner: Owner | None) -> str | None:
    """Return the host name of a node. The test has none, nor has an actor in its constructor."""
    return None if owner is None or owner.path == SCENARIO else name_of_path(owner.path)


def is_same_host(one: Owner | None, other: Owner | None) -> bool:
    name = host_name_of(one)
    return one is other or (name is not None and name == host_name_of(other))


class _Port(NamedTuple):
    kind: int
    number: int


class _BoundAddress(NamedTuple):
    """An address to which a socket has been bound. For a Unix socket, `host` is the path."""

    host: str | bytes
    port: _Port

    @classmethod
    def of(cls, kind: int, address: Any) -> _BoundAddress:
        if isinstance(address, str | bytes):
            return cls(address, _Port(kind, 0))
        return cls(address[0].removeprefix(MAPPED), _Port(kind, address[1]))


@final
class Addresses:
    """Resolves host names, and remembers who has been bound to each address.

    Attributes:
        names: Maps IP addresses back to the host names that were looked up.
        refused: The addresses at which a client found nothing listening, by their labels.
        in_use: The labels of the addresses that were in use, for each actor that still lacks one.
    """

    def __init__(self, ownership: Ownership) -> None:
        self.names: dict[str, str] = {}
        self.refused: dict[str, Any] = {}
        self.in_use: dict[tuple[str, _BoundAddress], str] = {}
        self._ownership = ownership
        # Who was last bound to each address. A partition also hides that this actor has died.
        self._last_owners: dict[_BoundAddress, Owner | None] = {}
        # Who has been bound to all interfaces: the last owner of each host, the latest one last.
        self._wildcard_owners: dict[_Port, list[Owner | None]] = {}
        self._shared: set[_Port] = set()
        self._listened: set[_BoundAddress] = set()

    def ip_address_of(self, name: str, *, is_6: bool) -> str:
        """Return the address of a host name. It is in a reserved range, and never changes."""
        number = crc32(name.encode()).to_bytes(4)
        if is_6:
            host = socket.inet_ntop(AF_INET6, b"\x20\x01\x0d\xb8" + bytes(8) + number)
        else:
            host = "240.{}.{}.{}".format(*number)
        self.names[host] = name
        return host

    def label(self, address: Any) -> str:
        """Format an address as "host:port", using the host name if we know it."""
        if isinstance(address, str | bytes):
            return os.fsdecode(address).replace("\0", "@") or "a Unix socket"
        host = address[0].removeprefix(MAPPED)
        return f"{self.names.get(host) or (f'[{host}]' if ':' in host else host)}:{address[1]}"

    # ------------------------------------------------------------ binding

    def record_bound(self, kind: int, address: Any, owner: Owner | None) -> None:
        bound = _BoundAddress.of(kind, address)
        self.in_use.pop((path_of_owner(owner), bound), None)
        if is_wildcard(address):
            earlier = self._wildcard_owners.get(bound.port, ())
            others = [each for each in earlier if not is_same_host(each, owner)]
            self._wildcard_owners[bound.port] = [*others, owner]
        else:
            self._last_owners[bound] = owner
            if _is_loopback(bound.host):
                self._shared.discard(bound.port)

    def record_shared(self, kind: int, port: int) -> None:
        self._shared.add(_Port(kind, port))

    def record_in_use(self, kind: int, address: Any, owner: Owner | None) -> None:
        self.in_use[path_of_owner(owner), _BoundAddress.of(kind, address)] = self.label(address)

    def record_listening(self, address: Any) -> None:
        self._listened.add(_BoundAddress.of(socket.SOCK_STREAM, address))

    # ------------------------------------------------------------ who answers

    def is_interface_of(self, owner: Owner | None, host: str | bytes) -> bool:
        """Return whether the IP address *host* is loopback, or the address of the node *owner*."""
        if _is_loopback(host):
            return True
        return host in self.names and self.names[str(host)] == host_name_of(owner)

    def may_reach(
        self, client: Owner | None, server: Owner | None, kind: int, address: Any
    ) -> bool:
        """Return False if *address* is a shared port on loopback, and *server* is another node."""
        return not self._is_shared(kind, address) or is_same_host(client, server)

    def _is_shared(self, kind: int, address: Any) -> bool:
        if not self._shared:
            return False
        host, port = _BoundAddress.of(kind, address)
        return port in self._shared and _is_loopback(host)

    def refuse_shared_port(self, client: Owner | None, kind: int, address: Any) -> None:
        """Raise if *address* is a shared port on loopback, and *client* is none of its nodes."""
        if not self._is_shared(kind, address):
            return
        port = address[1]
        nodes = [each for each in self._wildcard_owners[_Port(kind, port)] if each is not None]
        if not any(is_same_host(client, node) for node in nodes):
            names = sorted(filter(None, map(host_name_of, nodes)))
            what = "a connection" if kind == socket.SOCK_STREAM else "a datagram"
            raise escape(
                f"{what} to {self.label(address)}, a port that the nodes {', '.join(names)} share,",
                f"reach one of them by its name, as in {names[0]}:{port}" if names else "",
            )

    def last_owner_at(self, client: Owner | None, kind: int, address: Any) -> Owner | None:
        """Return the node that gets what *client* sends to *address*, even if nobody listens."""
        exact = _BoundAddress.of(kind, address)
        if exact in self._last_owners:
            return self._last_owners[exact]
        for owner in reversed(self._wildcard_owners.get(exact.port, ())):
            is_there = self.is_interface_of(owner, exact.host)
            if is_there and self.may_reach(client, owner, kind, address):
                return owner
        return self._node_at(exact.host)

    def _node_at(self, host: str | bytes) -> Owner | None:
        return self._ownership.named(self.names[str(host)]) if host in self.names else None

    def origin_of(self, client: Owner | None, address: Any) -> str:
        """Return the IP address from which an unbound socket of *client* sends to *address*."""
        host = address[0].removeprefix(MAPPED)
        is_6 = ":" in host
        name = host_name_of(client)
        if name is not None and self._node_at(host) is not None:
            return self.ip_address_of(name, is_6=is_6)
        return "::1" if is_6 else "127.0.0.1"

    def has_host(self, host: str) -> bool:
        """Return whether the IP address *host* is a node's, or a socket has been bound to it."""
        return any(bound.host == host for bound in self._last_owners) or bool(self._node_at(host))

    def has_had_listener(self, address: Any) -> bool:
        """Return whether a socket has listened at *address* at any moment of this run."""
        exact = _BoundAddress.of(socket.SOCK_STREAM, address)
        owners = self._wildcard_owners.get(exact.port, ())
        is_covered = any(self.is_interface_of(owner, exact.host) for owner in owners)
        hosts = (exact.host, *_WILDCARDS) if is_covered else (exact.host,)
        return any(exact._replace(host=host) in self._listened for host in hosts)
