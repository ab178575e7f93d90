"""`MemorySocket`: TCP and Unix stream sockets in memory, which behave as Linux's do on loopback.

As in a kernel, `send` and `connect` change the other end at once. The event is that the loop learns
of it: an `Arrival`, of which a socket has at most one, and which queues the socket's reader and
writer if they are ready. So writes are joined until it comes, and by default it comes in the next
turn of the loop. A `recv` before that sees the bytes too, unless they are late: they are the second
part of a packet, or the clock has moved since they were sent.

Invariants:

* No `MemorySocket` has a real file descriptor, so nothing leaves the process. A method that is not
  written here is refused by `guard`.
* Only its user and the selector hold a socket: one that is dropped is closed, as a real one. The
  collector of cycles is off while a run has sockets, because its moments differ from run to run.
* Sizes are no part of an event's identity or of a digest: a signature of TLS varies in length.

Rejected:

* Transports of our own: flow control, TLS and half close would differ from asyncio's, and anyio and
  aiohttp use the socket itself.
* A timer for each packet: tests count turns of the loop, and compare readings of the clock.
"""

# ruff: noqa: SLF001 - the two ends of a connection change each other

from __future__ import annotations

import _socket
import errno
import gc
import os
import socket
import struct
from collections import deque
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from itertools import count, cycle
from pathlib import Path
from selectors import EVENT_READ, EVENT_WRITE, SelectorKey, SelectSelector
from socket import AF_INET, AF_INET6, SO_RCVBUF, SO_SNDBUF, SOL_SOCKET
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakValueDictionary

from typing_extensions import override

from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.footprints.footprint import OUTSIDE
from effactor_interpreters.simulation.sandbox.guard import escape

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor_interpreters.simulation.world.world import SimulatedWorld

AF_UNIX: Final[int] = getattr(socket, "AF_UNIX", -2)

FIRST_FD: Final = 1 << 30
"""No real file descriptor is as high."""

_PORTS: Final = range(61_000, 65_536)
"""Above those that Linux gives out, one of which a fixture may have chosen before the run."""

_BUFFERS: Final = {(SOL_SOCKET, SO_SNDBUF): 2_626_560, (SOL_SOCKET, SO_RCVBUF): 131_072}
"""Bytes, as on Linux. `send` blocks when as many are unread as both buffers hold."""

_SPLITS: Final = 12
"""So many packets of a run may arrive in two parts: more would use up its steps."""

_ANY: Final = {AF_INET: "0.0.0.0", AF_INET6: "::"}  # noqa: S104 - in memory
_LOOPBACK: Final = {AF_INET: "127.0.0.1", AF_INET6: "::1"}
_MAPPED: Final = "::ffff:"


def _failure(code: int) -> OSError:
    return OSError(code, os.strerror(code))


@dataclass(unsafe_hash=True)
class Packet:
    """What arrives at a socket, for the trace."""

    words: str
    size: int = field(default=0, compare=False)

    @override
    def __str__(self) -> str:
        return self.words.replace("{size}", f"{self.size} byte{'s' * (self.size != 1)}")


class Network(SelectSelector):
    """The sockets of one run, and the selector of its loop.

    Attributes:
        sockets: Those that are open, by file descriptor.
        transports: asyncio's own table of them.
        names: The host names that were looked up, by their addresses.
        refused: The addresses at which nothing listened.
        files: The paths that Unix sockets were bound to.
        splits: How many more packets may arrive in two parts.
    """

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__()
        self.world: SimulatedWorld = world
        self.sockets: WeakValueDictionary[int, MemorySocket] = WeakValueDictionary()
        self.transports: WeakValueDictionary[int, Any] = WeakValueDictionary()
        self.names: dict[str, str] = {}
        self.refused: dict[str, None] = {}
        self.files: list[str] = []
        self.splits: int = _SPLITS
        self.may_be_late: bool = world.conditions.max_delay > 0
        self.fds = count(FIRST_FD)
        self.ports = cycle(_PORTS)
        self._busy_until = self._busy_since = -1  # a time, and a step
        self._collects = gc.isenabled()
        gc.disable()

    @override
    def register(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        fd = fileobj if isinstance(fileobj, int) else fileobj.fileno()
        if fd != -1 and fd not in self.sockets:
            raise escape("waiting for a socket or pipe that was made outside of the simulation")
        key = super().register(fileobj, events, data)
        self.sockets[fd].poll()
        return key

    def label(self, address: Any) -> str:
        """Write an address as people do, with the host's name if it was looked up."""
        if isinstance(address, str | bytes):
            return os.fsdecode(address).replace("\0", "@") or "a Unix socket"
        host = address[0].removeprefix(_MAPPED)
        return f"{self.names.get(host) or (f'[{host}]' if ':' in host else host)}:{address[1]}"

    def expect(self, ways: dict[Any, Callable[[], object]]) -> None:
        """Let a packet arrive. Once they have kept the clock still for long, packets take time."""
        world = self.world
        if world.nanoseconds > self._busy_until:
            self._busy_until, self._busy_since = world.nanoseconds, world.steps
        arrive = partial(world.expect, world.sender(), SCENARIO, ways, prompt=True)
        if world.steps - self._busy_since < world.max_steps // 10:
            arrive()
        else:  # near the limit of steps, longer: a loop may be waiting for a distant timer
            seconds = 0.001 if world.steps < world.max_steps * 3 // 4 else 0.25
            self._busy_until = world.call_later(seconds, arrive, "transfer of a packet").when

    def fault(self, kind: Any, address: str, outcomes: tuple[str, ...] = ("",)) -> str | None:
        """Decide what goes wrong with a connection to *address*; None if all goes well."""
        world, injector = self.world, self.world.injector
        if injector is None or not injector.counts(kind):
            return None
        outcome = injector.call(kind, address, outcomes)
        if outcome is not None:
            words = world.faults_in_words[-1][1].describe().removeprefix("fault: ")
            world.note("fault", world.sender(), world.sender(), words)
        return outcome

    def end(self) -> None:
        """Close all that is left, so that no finalizer warns, or acts in a later run."""
        for transport in list(self.transports.values()):
            secure = getattr(transport.get_protocol(), "_app_transport", None)
            if secure is not None:
                secure._closed = True
            transport.abort()
            transport._sock = None  # the loop would have done that in its next turn
        for each in list(self.sockets.values()):
            each.close()
        for path in self.files:
            Path(path).unlink(missing_ok=True)
        self.close()
        if self._collects:
            gc.enable()


class MemorySocket(socket.socket):
    """What `socket.socket()` makes in a simulation."""

    family: Any = AF_INET  # in place of the properties, which ask the operating system
    type: Any = socket.SOCK_STREAM
    proto: Any = 0

    def open(self, network: Network, family: int, proto: int = 0) -> MemorySocket:
        """Do what `__init__` does for a real socket."""
        self.family, self.proto = socket.AddressFamily(family), proto
        self._io_refs, self._closed = 0, False
        self._network = network
        self._fd = next(network.fds)
        network.sockets[self._fd] = self
        self._timeout = socket.getdefaulttimeout()
        self._options: dict[tuple[int, int], Any] = dict(_BUFFERS)
        self._name: Any = "" if family == AF_UNIX else self._address(_ANY[self.family], 0)
        self._is_bound = False
        self._backlog: deque[MemorySocket] | None = None  # if it listens
        self._peer = -1  # its file descriptor
        self._peer_name: Any = None
        self._server = ""  # the address that was connected to: faults are aimed at it
        self._unread = bytearray()
        self._error = 0  # reported once
        self._can_send = self._can_receive = False
        self._is_expecting = False
        self._news = ""  # what has happened and not arrived yet, in words
        self._in_flight = 0  # of the bytes, those that have not
        self._sent_at = 0  # since when; -1 for the second part of a packet
        return self

    @override
    def __init__(self, *_args: Any, **_kwargs: Any) -> None:
        """Do nothing: `socket.socket.__new__` has opened it."""

    def __del__(self) -> None:  # pyright: ignore[reportImplicitOverride]
        """Close it."""
        self._real_close()

    # ------------------------------------------------------------ arrivals

    @property
    def _is_late(self) -> bool:
        is_overdue = bool(self._news) and self._sent_at < self._network.world.nanoseconds
        return is_overdue and self._timeout == 0 and self._network.may_be_late

    @property
    def _readable(self) -> int:
        return max(0, len(self._unread) - self._in_flight * self._is_late)

    @property
    def _room(self) -> int:
        peer = self._network.sockets.get(self._peer, self)
        window: int = self._options[SOL_SOCKET, SO_SNDBUF] + peer._options[SOL_SOCKET, SO_RCVBUF]
        return window if peer is self else window - len(peer._unread)

    def ready(self) -> int:
        """Tell whether it can be read and written without waiting, as a mask of `selectors`."""
        if self._backlog is not None:
            return EVENT_READ if self._backlog else 0
        reads = self._readable or not (self._can_receive or self._is_late)
        return EVENT_READ * bool(reads) | EVENT_WRITE * (not self._can_send or self._room > 0)

    def poll(self) -> None:
        """Expect an arrival if there is news, or if its reader or writer is ready."""
        network = self._network
        if self._is_expecting or self._fd < 0 or not (self._news or self._watchers()):
            return
        self._is_expecting = True
        size = self._in_flight
        cuts: dict[str, Callable[[int], int]] = {}
        if size > 1 and self.family != AF_UNIX and network.may_be_late:
            network.world.options.left_out["other ways to split packets"] = None
            if network.splits > 0 and self._sent_at >= 0:
                cuts = dict(list(_CUTS.items())[: size - 1])
        ways = {Packet(self._words(), size): int}
        ways |= {Packet(f"only {part} of {self._words()}", size): cuts[part] for part in cuts}
        network.expect({each: partial(self._arrive, each, ways[each]) for each in ways})

    def _words(self) -> str:
        label = self._network.label
        words = self._news or f"{{here}} could {'read' if self.ready() & EVENT_READ else 'write'}"
        if self._in_flight:
            words = "{size} from {there} arrived at {here}"
        there = label(self._peer_name or "")
        return words.replace("{here}", label(self._name)).replace("{there}", there)

    def _arrive(self, packet: Packet, cut: Callable[[int], int]) -> None:
        self._touch()
        self._is_expecting = False
        packet.size = self._in_flight  # more may have been sent meanwhile
        self._in_flight -= cut(self._in_flight)
        if self._in_flight:
            self._network.splits -= 1
            self._sent_at = -1
        else:
            packet.words = self._words() if not packet.size and self._news else packet.words
            self._news = ""
        for handle in self._watchers():
            self._network.world.loop().call_soon(self._notify, handle)
        if not self._watchers():
            self.poll()

    def _watchers(self) -> list[Any]:
        """List the handles of its reader and writer, if they are ready."""
        key = (self._network.get_map() or {}).get(self._fd) if self._fd >= 0 else None
        if key is None:
            return []
        ready = key.events & self.ready()
        return [key.data[n] for n, event in enumerate((EVENT_READ, EVENT_WRITE)) if ready & event]

    def _notify(self, handle: Any) -> None:
        self._touch()
        if not handle.cancelled():
            handle._run()
        # After the callbacks that it has queued, which often remove the reader or writer.
        self.poll()

    def _tell(self, news: str, data: bytes = b"") -> None:
        """Learn what the other end has done."""
        if not self._news:
            self._sent_at = self._network.world.nanoseconds
        self._news = news
        self._unread += data
        self._in_flight += len(data)
        self.poll()

    def _touch(self) -> None:
        footprints = self._network.world.footprints
        if footprints is not None:
            footprints.write(OUTSIDE)

    def _use(self) -> None:
        if self._fd < 0:
            raise _failure(errno.EBADF)
        self._touch()

    def _would_block(self, call: str) -> Exception:
        if self._timeout == 0:
            return _failure(errno.EAGAIN)
        advice = "it would block the event loop; use asyncio's streams, or loop.sock_recv and so on"
        return escape(f"a blocking socket.{call} that has to wait", advice)

    # ------------------------------------------------------------ connections

    def _address(self, host: str, port: int) -> Any:
        if self.family == AF_INET6:
            return (host if ":" in host else _MAPPED + host, port, 0, 0)
        return (host.removeprefix(_MAPPED), port)

    def _resolved(self, address: Any) -> Any:
        if self.family == AF_UNIX:
            path = os.fsdecode(address)
            return os.fsencode(path) if path.startswith("\0") else path
        host, port = address[:2]
        if not 0 <= port < _PORTS.stop:
            raise OverflowError("port must be 0-65535.")
        return socket.getaddrinfo(host or _ANY[self.family], port, self.family)[0][4]

    def _answers(self, address: Any) -> bool:
        """Tell whether it is bound to *address*, or to all addresses of this host."""
        if not self._is_bound or self.family == AF_UNIX or not isinstance(address, tuple):
            return self._is_bound and self._name == address
        own, host = self._name[0], str(address[0]).removeprefix(_MAPPED)  # pyright: ignore[reportUnknownArgumentType]
        only_6 = self._options.get((socket.IPPROTO_IPV6, socket.IPV6_V6ONLY))
        takes_4 = own == _ANY[AF_INET] or (own == "::" and not only_6)
        is_local = takes_4 and host.startswith(("127.", "0."))
        is_local |= (own, host) == ("::", "::1")
        return self._name[1] == address[1] and (own == host or is_local)

    def _check_free(self) -> None:
        for other in self._network.sockets.values():
            if other is not self and (other._answers(self._name) or self._answers(other._name)):
                both = {o for o in self._options if self._options[o] and other._options.get(o)}
                reuses = other._backlog is None and (SOL_SOCKET, socket.SO_REUSEADDR) in both
                shares = (SOL_SOCKET, getattr(socket, "SO_REUSEPORT", None)) in both
                if other._is_bound and not reuses and not shares:
                    self._is_bound = False
                    raise _failure(errno.EADDRINUSE)

    def _free_port(self) -> int:
        used = {each._name[1] for each in self._network.sockets.values() if each.family != AF_UNIX}
        return next(port for port in self._network.ports if port not in used)

    @override
    def bind(self, address: Any, /) -> None:
        self._use()
        if self._is_bound:
            raise _failure(errno.EINVAL)
        name = self._resolved(address)
        if self.family != AF_UNIX:
            name = self._address(name[0], name[1] or self._free_port())
        elif isinstance(name, str):
            # Servers change the mode of the file, and remove it. Nothing listens behind it.
            with closing(_socket.socket(AF_UNIX)) as real:
                real.bind(name)
            self._network.files.append(name)
            for other in self._network.sockets.values():
                other._is_bound &= other._name != name  # its file was removed
        self._name, self._is_bound = name, True
        self._check_free()

    @override
    def listen(self, backlog: int = 0, /) -> None:
        self._use()
        if not self._is_bound:
            self.bind(self._name)
        self._check_free()
        self._backlog = self._backlog or deque()

    @override
    def accept(self) -> tuple[socket.socket, Any]:
        self._use()
        if self._backlog is None:
            raise _failure(errno.EINVAL)
        if not self._backlog:
            raise self._would_block("accept")
        accepted = self._backlog.popleft()
        return accepted, accepted._peer_name

    @override
    def connect(self, address: Any, /) -> None:
        code = self.connect_ex(address)
        if code:
            raise _failure(code)

    @override
    def connect_ex(self, address: Any, /) -> int:
        self._use()
        if self._peer >= 0:
            return errno.EISCONN
        network, address = self._network, self._resolved(address)
        if self.family != AF_UNIX:
            loopback = _LOOPBACK[AF_INET if "." in address[0] else AF_INET6]
            if address[0] == _ANY[self.family]:
                address = self._address(loopback, address[1])
            host = loopback if self._name[0] == _ANY[self.family] else self._name[0]
            self._name = self._address(host, self._name[1] or self._free_port())
        self._server = network.label(address)
        listening = (each for each in network.sockets.values() if each._backlog is not None)
        listener = next((each for each in listening if each._answers(address)), None)
        code = errno.ECONNREFUSED
        if listener is None:
            network.refused[self._server] = None
            if isinstance(address, str) and not Path(address).exists():
                code = errno.ENOENT
        elif network.fault("refuse", self._server) is None:
            code = 0
            listener._admit(self, address)
        if self._timeout != 0 or self.family == AF_UNIX:
            return code
        self._error = code
        self._news = f"{{here}} {'could not connect' if code else 'connected'} to {self._server}"
        self._tell(self._news)
        return errno.EINPROGRESS

    def _admit(self, client: MemorySocket, address: Any) -> None:
        assert self._backlog is not None
        accepted = socket.socket(self.family, self.type, self.proto)
        assert isinstance(accepted, MemorySocket)
        accepted._options.update(self._options)
        accepted._server = client._server
        accepted._name = address if self.family == AF_UNIX else self._address(*address[:2])
        accepted.join(client)
        self._backlog.append(accepted)
        self._tell(f"a connection from {self._network.label(client._name)} arrived at {{here}}")

    def join(self, other: MemorySocket) -> None:
        """Connect it with another one."""
        for end, peer in ((self, other), (other, self)):
            end._peer, end._can_send, end._can_receive = peer._fd, True, True
            name = peer._name
            end._peer_name = name if self.family == AF_UNIX else end._address(*name[:2])

    def _reset(self) -> None:
        if self._can_send or self._can_receive:
            self._error = errno.ECONNRESET if self._can_receive else errno.EPIPE
        self._can_send = self._can_receive = False
        self._tell("a reset from {there} arrived at {here}")

    @override
    def shutdown(self, how: int, /) -> None:
        self.getpeername()
        self._can_receive &= how == socket.SHUT_WR
        peer = self._network.sockets.get(self._peer)
        if how != socket.SHUT_RD and self._can_send:
            self._can_send = False
            if peer is not None:
                peer._can_receive = False
                peer._tell("the end of the stream from {there} arrived at {here}")
        self.poll()

    def _real_close(self) -> None:
        if self._fd < 0:
            return
        self._touch()
        peer = self._network.sockets.get(self._peer)
        if peer is not None:
            if self._unread or self._options.get((SOL_SOCKET, socket.SO_LINGER)) == _NO_LINGER:
                peer._reset()
            elif self._can_send:
                self.shutdown(socket.SHUT_WR)
        for waiting in self._backlog or ():
            waiting.setsockopt(SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
            waiting.close()
        self._network.sockets.pop(self._fd, None)
        self._fd = -1

    # ------------------------------------------------------------ data

    def _raise_error(self) -> None:
        code, self._error = self._error, 0
        if code:
            raise _failure(code)

    @override
    def send(self, data: Any, flags: int = 0, /) -> int:
        self._use()
        if flags & socket.MSG_OOB:
            raise escape("socket.send with MSG_OOB")
        self._raise_error()
        peer = self._network.sockets.get(self._peer)
        if not self._can_send or (peer is None and self.family == AF_UNIX):
            raise _failure(errno.EPIPE)
        view = memoryview(data).cast("B")
        if self._room < (len(view) if self._timeout != 0 else 1):
            raise self._would_block("send")
        sent = bytes(view[: self._room])
        if sent and peer is None:
            self._reset()
        elif sent and peer is not None:
            lost = (
                self._network.fault("reset", self._server, ("", "half")) if self._server else None
            )
            arrives = sent if lost is None else sent[: len(sent) // 2 * bool(lost)]
            if arrives:
                peer._tell("data", arrives)
            if lost is not None:
                peer._reset()
                self._reset()
        return len(sent)

    @override
    def sendall(self, data: Any, flags: int = 0, /) -> None:
        if self.send(data, flags) < memoryview(data).nbytes:
            raise self._would_block("sendall")

    @override
    def sendmsg(self, buffers: Iterable[Any], ancdata: Any = (), flags: int = 0, *_: Any) -> int:  # pyright: ignore[reportIncompatibleMethodOverride]
        if ancdata:
            raise escape("socket.sendmsg with ancillary data")
        return self.send(b"".join(buffers), flags)

    @override
    def recv(self, size: int, flags: int = 0, /) -> bytes:
        self._use()
        if flags & ~socket.MSG_PEEK:
            raise escape("socket.recv with other flags than MSG_PEEK")
        if size and not self._readable:
            if self._can_receive or self._is_late:
                raise self._would_block("recv")
            if self._error != errno.EPIPE:  # after the end of the stream, only `send` fails
                self._raise_error()
            if self._peer < 0:
                raise _failure(errno.ENOTCONN)
        data = bytes(self._unread[: min(size, self._readable)])
        if not flags:
            del self._unread[: len(data)]
        self._network.sockets.get(self._peer, self).poll()
        return data

    @override
    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        view = memoryview(buffer).cast("B")
        data = self.recv(nbytes or len(view), flags)
        view[: len(data)] = data
        return len(data)

    # ------------------------------------------------------------ properties

    @override
    def getsockopt(self, level: int, option: int, size: int = 0, /) -> Any:
        self._use()
        if (level, option) == (SOL_SOCKET, socket.SO_ERROR):
            code, self._error = self._error, 0
            return code
        known = {socket.SO_TYPE: self.type, socket.SO_ACCEPTCONN: int(self._backlog is not None)}
        default = known.get(option, 0) if level == SOL_SOCKET else 0
        value = self._options.get((level, option), default)
        if size and not isinstance(value, bytes):  # such as the credentials of the peer
            raise escape(f"socket.getsockopt({level}, {option}, {size})")
        return value

    @override
    def setsockopt(self, level: int, option: int, value: Any, *_: Any) -> None:
        self._use()
        # Linux doubles the size of a buffer.
        self._options[level, option] = value * (2 if (level, option) in _BUFFERS else 1)

    @override
    def getsockname(self) -> Any:
        self._use()
        return self._name

    @override
    def getpeername(self) -> Any:
        self._use()
        if self._peer < 0:
            raise _failure(errno.ENOTCONN)
        return self._peer_name

    @override
    def fileno(self) -> int:
        return self._fd

    @override
    def settimeout(self, value: float | None, /) -> None:
        self._timeout = value

    @override
    def gettimeout(self) -> float | None:
        return self._timeout

    @override
    def setblocking(self, flag: bool, /) -> None:
        self._timeout = None if flag else 0.0

    @override
    def getblocking(self) -> bool:
        return self._timeout != 0

    @override
    def set_inheritable(self, inheritable: bool) -> None:
        """Do nothing: a simulation starts no process."""


_NO_LINGER: Final = struct.pack("ii", 1, 0)
"""The value of `SO_LINGER` with which `close` resets the connection."""

_CUTS: Final[dict[str, Callable[[int], int]]] = {
    "the first half": lambda size: size // 2,
    "all but the last": lambda size: size - 1,
    "the first": lambda _: 1,
}
"""Where a packet may be split: inside of a body, of a terminator, and of a header."""
