"""Make asyncio, host name lookups and `select` use the simulator's in-memory sockets.

`localhost` resolves only to 127.0.0.1, unless the caller asks for IPv6. With two addresses, asyncio
turns `ConnectionRefusedError` into an `OSError`, and a server gets two ports. `addresses` has the
rules for all other names.
"""

import _socket
import errno
import os
import select
import socket
from collections.abc import Callable
from selectors import EVENT_READ, EVENT_WRITE, SelectorKey, SelectSelector
from typing import Any, Final, override

from effactor_interpreters.simulation.internals.asyncio_internals import OpenLoop, patch_real_loops
from effactor_interpreters.simulation.internals.current import is_simulated
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.network import descriptor_flags, sockets
from effactor_interpreters.simulation.sandbox.network.selector import FIRST_FD
from effactor_interpreters.simulation.sandbox.network.sockets import OVERRIDDEN
from effactor_interpreters.simulation.sandbox.network.tcp import MemorySocket
from effactor_interpreters.simulation.sandbox.network.udp import DatagramSocket
from effactor_interpreters.simulation.sandbox.threads.calls import ThreadWait

_Socket: Final = socket.socket  # keep the real class, in case a test patches `socket.socket`
_getaddrinfo: Final = _socket.getaddrinfo
_getnameinfo: Final = _socket.getnameinfo
_select: Final = select.select


class NetworkLoop(OpenLoop):
    """An event loop that runs asyncio's own transports on the simulated network.

    Attributes:
        network: The simulated network, which is created on first use.
    """

    _new_network: Callable[[], sockets.SocketNetwork]
    network: sockets.SocketNetwork | None = None

    @override
    def open_network(self) -> sockets.SocketNetwork:
        if self.network is None:
            self.network = self._new_network()
        return self.network

    @override
    def server_address(self, info: tuple[object, ...]) -> tuple[object, ...]:
        return _AddressInfo(info)


class _AddressInfo(tuple[Any, ...]):
    """A `getaddrinfo` result with a fixed hash.

    `create_server` iterates over a set of these results, and the order must be the same in every
    run. This class can be removed when asyncio no longer uses a set there:
    https://github.com/python/cpython/blob/v3.14.8/Lib/asyncio/base_events.py
    """

    __slots__ = ()

    @override
    def __hash__(self) -> int:
        return int(self[0] != socket.AF_INET)


def _lookup(network: sockets.SocketNetwork, host: Any, port: Any, *more: int) -> list[Any]:
    # Omitted arguments default to 0.
    family, kind, proto, flags, *_ = *more, 0, 0, 0, 0
    flags &= ~socket.AI_ADDRCONFIG  # this flag would make the result depend on the machine
    try:
        return _getaddrinfo(host, port, family, kind, proto, flags | socket.AI_NUMERICHOST)
    except socket.gaierror:
        name = os.fsdecode(host or "").lower().rstrip(".")
        is_name = name.strip("0123456789.") and not {":", " ", "/"} & {*name}
        if flags & socket.AI_NUMERICHOST or not is_name or f".{name}".endswith(".invalid"):
            raise
        is_6 = family == socket.AF_INET6
        host = "::1" if is_6 else "127.0.0.1"
        if not f".{name}".endswith(".localhost") and name != socket.gethostname().lower():
            host = network.addresses.ip_address_of(name, is_6=is_6)
        return _getaddrinfo(host, port, family, kind, proto, flags)


def _name_of(network: sockets.SocketNetwork, address: Any, flags: int) -> tuple[str, str]:
    host, port = _getnameinfo(address, flags & ~socket.NI_NAMEREQD | socket.NI_NUMERICHOST)
    names = {"127.0.0.1": "localhost", "::1": "localhost", **network.addresses.names}
    return host if flags & socket.NI_NUMERICHOST else names.get(host, host), port


def _host(network: sockets.SocketNetwork, name: str) -> tuple[str, list[str], list[str]]:
    """Simulate `socket.gethostbyname_ex` and `socket.gethostbyaddr`, which `getfqdn` calls."""
    address = _lookup(network, name, 0)[0][4]
    return _name_of(network, address, 0)[0], [], [address[0]]


def _address_of(network: sockets.SocketNetwork, name: str) -> str:
    return _host(network, name)[2][0]


def _pair(
    network: sockets.SocketNetwork, family: int | None = None, *args: Any, **kwargs: Any
) -> Any:
    one, other = (MemorySocket(family or sockets.AF_UNIX, *args, **kwargs) for _ in "ab")
    one.join(other)
    network.ownership.add_node(one.owner)
    return one, other


def _new(cls: Any, *args: Any, fileno: Any = None, **kwargs: Any) -> Any:
    # `fileno` is the fourth parameter of `socket`.
    fileno = args[3] if args[3:] else fileno
    if is_simulated() and (fileno is None or fileno >= FIRST_FD):
        if fileno is not None or not (cls is _Socket or issubclass(cls, sockets.SimulatedSocket)):
            raise escape(f"{cls.__name__}() with a simulated socket, or of a subclass,")
        if cls is _Socket:
            kind = args[1] if args[1:] else kwargs.get("type", socket.SOCK_STREAM)
            is_udp = kind & ~(sockets.NONBLOCK | sockets.CLOEXEC) == socket.SOCK_DGRAM
            cls = DatagramSocket if is_udp else MemorySocket
    return _socket.socket.__new__(cls)


def _fd(file: Any) -> Any:
    return file if isinstance(file, int) else file.fileno()


def _select_in_memory(
    network: sockets.SocketNetwork,
    read: Any,
    write: Any,
    other: Any,
    timeout: float | None = None,
    *,
    keeps_sockets: bool = True,
) -> Any:
    """Simulate `select.select`. httpcore uses it to check for closed connections.

    Closing a socket does not end the wait. When the wait ends for another reason, the closed socket
    counts as ready.

    Args:
        keeps_sockets: Whether a closed socket lives on during the wait. That is so with `select`
            and `poll`, but not with `epoll`.
    """
    fds = [_fd(each) for each in (*read, *write, *other)]
    ours = [fd for fd in fds if fd >= FIRST_FD]
    # Without any file, `select` only sleeps, and must do that on the virtual clock.
    if fds and not ours:
        return _select(read, write, other, timeout)
    if min(fds, default=0) < 0:
        raise ValueError("file descriptor cannot be a negative integer (-1)")
    if ours != fds:
        raise escape("a select that has both simulated sockets and real files")
    if any(network.open_socket(fd) is None for fd in ours):
        raise sockets.failure(errno.EBADF)

    # Read the descriptors now, because a socket that is closed meanwhile forgets its number.
    files = {
        EVENT_READ: [(file, _fd(file)) for file in read],
        EVENT_WRITE: [(file, _fd(file)) for file in write],
    }

    def is_ready(fd: int, event: int) -> bool:
        end = network.sockets.get(fd)
        return end is not None and bool(end.ready(event))

    def is_any_ready() -> bool:
        return any(is_ready(fd, event) for event in files for _, fd in files[event])

    def result_for(event: int) -> list[Any]:
        return [file for file, fd in files[event] if _is_closed(fd) or is_ready(fd, event)]

    threads = network.threads
    is_to_real_server = any(network.sockets[fd].is_to_real_server for fd in ours)
    if is_any_ready():
        # A loop may wait for input, while it also selects a socket that is always writable.
        if not is_to_real_server:
            threads.let_others_run("select", is_transport=True)
    elif timeout == 0:
        threads.poll_socket("select", is_to_real_server=is_to_real_server)
    # Check again, because another thread may have taken the input meanwhile.
    if timeout != 0 and not is_any_ready() and not any(map(_is_closed, ours)):
        if threads.running is None:
            advice = "it would block the event loop; use a client for asyncio, or a thread"
            raise escape("a select that has to wait", advice)
        kept = [network.sockets[fd] for fd in ours] if keeps_sockets else []
        for end in kept:
            end.keep_for_call()
        try:
            threads.wait(ThreadWait("select", is_any_ready, timeout, is_for_network=True))
        finally:
            for end in kept:
                end.end_call()
    return result_for(EVENT_READ), result_for(EVENT_WRITE), other[:0]


def _is_closed(fd: int) -> bool:
    """Return whether *fd* has belonged to a simulated socket that is closed now."""
    open_network = sockets.network_opener.get()
    if open_network is None or fd < FIRST_FD:
        return False
    return open_network().open_socket(fd) is None


class _Poll(dict[int, int]):
    """Simulates a `select.poll` object. It maps file descriptors to event masks."""

    def __init__(self, _network: sockets.SocketNetwork) -> None:
        super().__init__()

    def register(self, file: Any, mask: int = -1) -> None:
        self[_fd(file)] = mask

    modify = register

    def unregister(self, file: Any) -> None:
        del self[_fd(file)]

    def poll(self, timeout: float | None = None) -> list[tuple[int, int]]:
        closed = [(fd, select.POLLNVAL) for fd in self if _is_closed(fd)]
        if closed:
            return closed
        masks = (select.POLLIN, select.POLLOUT, select.POLLPRI)
        read, write, other = ([fd for fd in self if self[fd] & mask] for mask in masks)
        seconds = None if timeout is None or timeout < 0 else timeout / 1000
        found = dict(zip(masks, select.select(read, write, other, seconds), strict=True))
        events = {fd: sum(mask for mask in masks if fd in found[mask]) for fd in self}
        events |= {fd: select.POLLNVAL for fd in self if _is_closed(fd)}
        return [(fd, mask) for fd, mask in events.items() if mask]


class MemorySelector(SelectSelector):
    """Replaces the selectors that use `poll` or `epoll`, as `socketserver` does."""

    def __init__(self, *, is_poll: bool) -> None:
        super().__init__()
        self._is_poll = is_poll

    @override
    def register(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        if is_simulated() and _fd(fileobj) < FIRST_FD:
            raise escape("selector.register of a file or socket from outside of the simulation")
        return super().register(fileobj, events, data)

    @override
    def select(self, timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        # Like `epoll`, ignore a socket that has been closed without being unregistered.
        keys = [key for key in self.get_map().values() if not _is_closed(key.fd)]
        read, write = ([k.fd for k in keys if k.events & e] for e in (EVENT_READ, EVENT_WRITE))
        seconds = None if timeout is None else max(timeout, 0)
        open_network = sockets.network_opener.get()
        if self._is_poll or open_network is None:
            readable, writable, _ = select.select(read, write, [], seconds)
        else:
            readable, writable, _ = _select_in_memory(
                open_network(), read, write, [], seconds, keeps_sockets=False
            )
            keys = [key for key in keys if not _is_closed(key.fd)]
        masks = (EVENT_READ * (k.fd in readable) | EVENT_WRITE * (k.fd in writable) for k in keys)
        return [(key, mask) for key, mask in zip(keys, masks, strict=True) if mask]


def new_selector(cls: type[object], *_args: object, **_kwargs: object) -> object:
    """Create a selector of the class *cls*, or in a simulation a `MemorySelector`."""
    is_standard = cls.__module__ == SelectSelector.__module__
    if is_standard and is_simulated():
        return MemorySelector(is_poll=cls.__name__ == "PollSelector")
    return object.__new__(cls)


def install(patches: Patches) -> None:
    """Patch `socket` and `select` so that simulated code uses the in-memory network."""
    OVERRIDDEN.check()

    def replace(module: Any, name: str, simulated: Callable[..., Any]) -> None:
        def call(
            open_network: Callable[[], sockets.SocketNetwork], /, *args: Any, **kwargs: Any
        ) -> Any:
            return simulated(open_network(), *args, **kwargs)

        patches.put_inside(sockets.network_opener, module, name, call)

    patches.put(_Socket, "__new__", staticmethod(_new))
    replace(socket, "socketpair", _pair)
    # Patch the C function, because tests may patch `socket.getaddrinfo` themselves.
    replace(_socket, "getaddrinfo", _lookup)
    replace(socket, "getnameinfo", _name_of)
    replace(socket, "gethostbyname", _address_of)
    replace(socket, "gethostbyname_ex", _host)
    replace(socket, "gethostbyaddr", _host)
    replace(select, "select", _select_in_memory)
    replace(select, "poll", _Poll)
    descriptor_flags.install(patches)
    patch_real_loops(patches)
