"""Connect asyncio and the module `socket` to the sockets in memory: the loop, names, `select`.

Each host name has an address of its own, so a server answers for `api.example.com` only if it was
started with that name. `localhost` is 127.0.0.1 alone unless IPv6 is asked for: with two addresses
asyncio turns `ConnectionRefusedError` into an `OSError`, and a server gets two ports.
"""

from __future__ import annotations

import asyncio
import os
import select
import selectors
import socket
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from typing_extensions import override

from effactor_interpreters.simulation.sandbox.guard import escape
from effactor_interpreters.simulation.sandbox.patches import Patches, current_world
from effactor_interpreters.simulation.sandbox.sockets import (
    AF_UNIX,
    FIRST_FD,
    MemorySocket,
    Network,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.world.world import SimulatedWorld

_getaddrinfo: Final = socket.getaddrinfo
_getnameinfo: Final = socket.getnameinfo
_select: Final = select.select


class NetworkLoop(asyncio.SelectorEventLoop):
    """asyncio's own servers, connections and transports, with a `Network` as their selector.

    Attributes:
        network: None until the run uses one.
    """

    _world: SimulatedWorld
    network: Network | None = None

    @property
    def _selector(self) -> Network:
        if self.network is None:
            self.network = Network(self._world)
        return self.network

    _transports = property(lambda self: self._selector.transports)
    _unix_server_sockets = property(lambda self: vars(self).setdefault("_unix_servers", {}))
    # It says that `os.sendfile` is not available, so asyncio reads the file and sends it.
    _sock_sendfile_native = vars(asyncio.BaseEventLoop)["_sock_sendfile_native"]

    @override
    async def sendfile(self, *args: Any, fallback: bool = True, **kwargs: Any) -> int:
        return await super().sendfile(*args, **kwargs)

    @override
    async def sock_sendfile(self, *args: Any, fallback: bool | None = True, **kwargs: Any) -> int:
        return await super().sock_sendfile(*args, **kwargs)


class _AddressInfo(tuple[Any, ...]):
    """A result of `getaddrinfo`: asyncio puts them into a set, whose order must not vary."""

    __slots__ = ()

    @override
    def __hash__(self) -> int:
        return crc32(repr(self[4]).encode()) << 3


def _lookup(
    network: Network,
    host: Any,
    port: Any,
    family: int = 0,
    type: int = 0,
    proto: int = 0,
    flags: int = 0,
) -> list[Any]:
    flags &= ~socket.AI_ADDRCONFIG  # it depends on the machine
    try:
        found = _getaddrinfo(host, port, family, type, proto, flags | socket.AI_NUMERICHOST)
    except socket.gaierror:
        name = os.fsdecode(host or "").lower().rstrip(".")
        is_name = name.replace(".", "").strip("0123456789") and not {":", " ", "/"} & {*name}
        if flags & socket.AI_NUMERICHOST or not is_name or f".{name}".endswith(".invalid"):
            raise
        is_6 = family == socket.AF_INET6
        host = "::1" if is_6 else "127.0.0.1"
        if not f".{name}".endswith(".localhost") and name != socket.gethostname().lower():
            number = crc32(name.encode()).to_bytes(4)
            host = f"2001:db8::{number.hex(':', 2)}" if is_6 else "240.{}.{}.{}".format(*number)
            network.names[_getaddrinfo(host, 0)[0][4][0]] = name
        found = _getaddrinfo(host, port, family, type, proto, flags)
    return [_AddressInfo(each) for each in found]


def _name_of(network: Network, address: Any, flags: int) -> tuple[str, str]:
    host, port = _getnameinfo(address, flags & ~socket.NI_NAMEREQD | socket.NI_NUMERICHOST)
    names = {"127.0.0.1": "localhost", "::1": "localhost", **network.names}
    return host if flags & socket.NI_NUMERICHOST else names.get(host, host), port


def _host_of(network: Network, name: str) -> Any:
    return _lookup(network, name, 0, socket.AF_INET)[0][4][0]


def _pair(_network: Network, family: int | None = None, *args: Any, **kwargs: Any) -> Any:
    one, other = (MemorySocket(family or AF_UNIX, *args, **kwargs) for _ in range(2))
    one.join(other)
    return one, other


def _new(cls: Any, family: int = -1, type: int = -1, proto: int = -1, fileno: Any = None) -> Any:  # noqa: A002
    world = current_world()
    if world is None or (fileno is not None and fileno < FIRST_FD):
        return super(socket.socket, cls).__new__(cls)
    if fileno is not None or cls not in {socket.socket, MemorySocket}:
        raise escape(f"making a {cls.__name__} from a simulated socket, or with its own class")
    family = socket.AF_INET if family == -1 else family
    is_stream = type == -1 or type & 0xF == socket.SOCK_STREAM
    if not is_stream or family not in {socket.AF_INET, socket.AF_INET6, AF_UNIX}:
        raise escape("a socket other than TCP or a Unix stream, such as UDP,")
    made = super(socket.socket, MemorySocket).__new__(MemorySocket)
    made.open(world.loop()._selector, family, max(proto, 0))  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    if type > 0 and type & getattr(socket, "SOCK_NONBLOCK", 0):
        made.setblocking(False)  # noqa: FBT003
    return made


def _fd(file: Any) -> int:
    return file if isinstance(file, int) else file.fileno()


def _select_now(network: Network, read: Any, write: Any, other: Any, timeout: Any = None) -> Any:
    """Stand for `select.select`: httpcore asks so whether a server has closed a connection."""
    ours = [network.sockets.get(_fd(each)) for each in (*read, *write, *other)]
    if not any(ours):
        return _select(read, write, other, timeout)
    ready = {each.fileno(): each.ready() for each in ours if each is not None}
    readable = [each for each in read if ready.get(_fd(each), 0) & selectors.EVENT_READ]
    writable = [each for each in write if ready.get(_fd(each), 0) & selectors.EVENT_WRITE]
    if not all(ours) or not (readable or writable or timeout == 0):
        raise escape("a select that has to wait, or that has real files too,")
    return readable, writable, []


class _Poll(dict[int, int]):
    """Stands for `select.poll` and `select.epoll`: the masks of events by file descriptor."""

    def register(self, file: Any, mask: int = 7) -> None:
        self[_fd(file)] = mask

    modify = register

    def unregister(self, file: Any) -> None:
        del self[_fd(file)]

    def poll(self, timeout: float | None = None) -> list[tuple[int, int]]:
        masks = (select.POLLIN, select.POLLOUT, select.POLLPRI)
        asked = [[fd for fd in self if self[fd] & mask] for mask in masks]
        seconds = None if timeout is None or timeout < 0 else timeout / 1000
        found = dict(zip(masks, select.select(*asked, seconds), strict=True))
        events = {fd: sum(mask for mask in masks if fd in found[mask]) for fd in self}
        return [(fd, mask) for fd, mask in events.items() if mask]


def _in_simulation(real: Callable[..., Any], simulated: Callable[..., Any]) -> Any:
    def call(*args: Any, **kwargs: Any) -> Any:
        world = current_world()
        if world is None:
            return real(*args, **kwargs)
        return simulated(world.loop()._selector, *args, **kwargs)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]

    return call


def install(patches: Patches) -> None:
    """Make sockets in memory and look names up there, where a simulation runs."""
    patches.put(socket.socket, "__new__", staticmethod(_new))
    for module, name, simulated in (
        (socket, "socketpair", _pair),
        (socket, "getaddrinfo", _lookup),
        (socket, "getnameinfo", _name_of),
        (socket, "gethostbyname", _host_of),
        (select, "select", _select_now),
        (select, "poll", lambda _: _Poll()),
    ):
        if hasattr(module, name):
            patches.put(module, name, _in_simulation(getattr(module, name), simulated))
