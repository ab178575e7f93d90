"""`SimulatedSocket`: what the in-memory sockets of TCP and UDP have in common.

That is their addresses and options, their owner, and how the event loop learns that a socket is
ready. A blocking call in a worker thread suspends that thread. On the loop's thread, a call that
would block is refused, unless a real server can answer it immediately.

A socket belongs to the actor that has made it, and its callbacks run as that actor's. A socket of
the test stays open when an actor that uses it crashes, and loses only that actor's callbacks.

`SimulatedSocket` overrides the private method `socket._real_close`, which `patches.install` checks.
We need that as long as `socket` has no public hook for its final close:
https://github.com/python/cpython/blob/v3.14.8/Lib/socket.py

Invariants:

* No socket has a real file descriptor, so data leaves the process only through a `Gateway`.
  `guard` refuses the socket methods that are not implemented here.
* Only the user's code and the selector keep a socket alive, so a dropped socket is closed like a
  real one. The cyclic garbage collector is off during a run; see `internals.collector`.
* Sizes and addresses are not part of an event's key or of a run's digest. A TLS signature varies in
  length, and a test may choose another port or path in each run.
* As on Linux, `close` only takes the file descriptor away, and wakes no thread. The socket lives
  on, with its port and its connection, until each call that waits on it has returned.
* No callback of a socket runs while its actor is paused. Packets still arrive.

Rejected:

* Transports of our own: flow control, TLS and half close would differ from asyncio's, and anyio and
  aiohttp use the socket itself.
"""

# We disable these checks because nearly all methods override methods of `socket`.
# ruff: noqa: A002, FBT001
# mypy: disable-error-code="explicit-override"
# pyright: reportImplicitOverride=false

import _socket
import errno
import os
import socket
from collections.abc import Callable, Generator
from contextlib import closing
from selectors import EVENT_READ, EVENT_WRITE
from socket import AF_INET, AF_INET6, SO_RCVBUF, SO_SNDBUF, SOCK_STREAM, SOL_SOCKET
from typing import Any, Final, Self

from effactor._internal.context_managers import contextmanager
from effactor._internal.private_names import PYTHON, PrivateNames, Used
from effactor._internal.shown_errors import notes_of
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.internals.asyncio_internals import run_handle
from effactor_interpreters.simulation.internals.current import Current
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.network.addresses import (
    ANY_HOST,
    MAPPED,
    is_same_host,
    is_wildcard,
)
from effactor_interpreters.simulation.sandbox.network.selector import PORTS, Gateway, Network
from effactor_interpreters.simulation.sandbox.threads.calls import (
    ThreadCall,
    ThreadWait,
    TransportEvent,
)
from effactor_interpreters.simulation.world.ownership import path_of_owner

OVERRIDDEN: Final = PrivateNames("the simulator", PYTHON, Used("socket:socket", "_real_close"))


AF_UNIX: Final[int] = getattr(socket, "AF_UNIX", socket.AF_UNSPEC)
"""The family of `socketpair`. Windows lacks it, so there we use an otherwise unused family."""

NONBLOCK: Final[int] = getattr(socket, "SOCK_NONBLOCK", 0)
CLOEXEC: Final[int] = getattr(socket, "SOCK_CLOEXEC", 0)
"""The flags that Linux allows in the type of a socket."""

PACKET_INFO: Final = (socket.IPPROTO_IPV6, getattr(socket, "IPV6_PKTINFO", -1))
"""The level and type of the ancillary data that names the local address of a datagram."""

# These are plain integers, because each operation on an `IntFlag` is a call of Python code.
PEEK: Final = int(socket.MSG_PEEK)
WAITALL: Final = int(socket.MSG_WAITALL)
_DONTWAIT: Final = int(getattr(socket, "MSG_DONTWAIT", 0))

_RESOLVED: Final = ("127.0.0.1", ANY_HOST[AF_INET])
"""The commonest hosts, for which we skip `getaddrinfo`."""

_BUFFERS: Final = {(SOL_SOCKET, SO_SNDBUF): 2_626_560, (SOL_SOCKET, SO_RCVBUF): 131_072}
"""Linux's default buffer sizes in bytes. `send` blocks when both buffers are full."""


_OWN_ADDRESS_IN_USE: Final = (
    "this same actor still has a socket on that address: a supervisor's restart closes no sockets\n"
    "close the server in `on_stopped`, or catch the exception in the handler"
)


def own_address_note(error: BaseException) -> str:
    """Return the note of a failed `bind`, if a library has raised *error* in its place."""
    # Both asyncio and `socket.create_server` do that, in order to name the address.
    context = error.__context__
    has_note = context is not None and _OWN_ADDRESS_IN_USE in notes_of(context)
    return _OWN_ADDRESS_IN_USE if has_note else ""


def failure(code: int) -> OSError:
    return OSError(code, os.strerror(code))


type SocketNetwork = Network[SimulatedSocket]

network_opener: Final = Current[Callable[[], SocketNetwork]]()
"""Holds a function that returns the run's simulated network.

The function creates the network on first use, because most runs need no network.
"""


class SimulatedSocket(socket.socket):
    """The base class of the in-memory sockets that `socket.socket()` returns in a simulation.

    Attributes:
        process: The replica that created the socket. None if the test created it, or if another
            process has also sent data on it.
        owner: The actor with which the socket ends; see `Ownership`.
    """

    family: Any = AF_INET  # these replace the inherited properties, which need a real socket
    type: Any
    proto: Any = 0

    _fd = -1  # the key in `Network.sockets`, or -1 once the socket has been released
    _has_descriptor = True  # false after `close`, even if the socket has not been released yet
    # The threads whose current call has had to wait on this socket.
    _waiting_calls: tuple[ThreadCall, ...] = ()
    _is_inheritable = False
    _name: Any = ""
    _peer_name: Any = ""
    # The connections waiting for `accept`, or None if the socket is not listening.
    _backlog: list[Any] | None = None
    _gateway: Gateway | None = None  # set if the socket is connected to a real server
    _is_bound = False
    _error = 0  # the pending errno, which is cleared when it is reported
    _watcher: Owner | None = None  # the actor that has registered the socket's callbacks
    _has_transport = False
    _is_readiness_pending = False
    # The sequence numbers of the events, such as task wake-ups, caused by this socket's latest
    # callback. The woken tasks must run before the socket's next callback.
    _woken = range(0)
    _creator_wake_up = 0  # the number of the event that returns the socket's transport to a task

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: None = None
    ) -> None:
        family = AF_INET if family == -1 else family
        kind = self.type if type == -1 else type
        families = {*ANY_HOST, AF_UNIX} if self.type == SOCK_STREAM else {*ANY_HOST}
        is_icmp = proto in {socket.IPPROTO_ICMP, socket.IPPROTO_ICMPV6}
        if family not in families or kind & ~(NONBLOCK | CLOEXEC) != self.type or is_icmp:
            raise escape("a socket for anything but TCP, UDP and Unix streams")
        self.family = socket.AddressFamily(family)
        self.proto = max(proto, 0)
        self._io_refs = 0
        self._closed = False
        self._timeout = 0.0 if kind & NONBLOCK else socket.getdefaulttimeout()
        self._options: dict[tuple[int, int], Any] = {**_BUFFERS}
        open_network = network_opener.get()
        assert open_network is not None
        self._network: SocketNetwork = open_network()
        self.process: System | None = self._network.participants.current_process()
        self.owner: Owner | None = self._network.ownership.current()
        self._fd = next(self._network.fds)
        self._network.sockets[self._fd] = self
        if family != AF_UNIX:
            self._name = self._address((ANY_HOST[family], 0))

    def __del__(self) -> None:
        self._release()

    # ------------------------------------------------------------ closing

    def _real_close(self) -> None:
        if self._fd < 0 or not self._has_descriptor:
            return
        self._has_descriptor = False
        self.release_if_unused()
        for call in self._waiting_calls:
            if call.wait is not None and not call.wait.is_over():
                call.wait.what += " (its socket was closed, but only shutdown wakes a thread)"

    def release_if_unused(self) -> None:
        """Release a closed socket, unless a living thread is still in a call that waits on it."""
        if self._has_descriptor:
            return
        if not any(call in self._network.threads.calls for call in self._waiting_calls):
            self._release()

    def keep_for_call(self) -> None:
        """Keep the socket from being released until the running thread calls `end_call`."""
        call = self._network.threads.running
        if call is not None:
            self._waiting_calls += (call,)

    def end_call(self) -> None:
        running = self._network.threads.running
        if running in self._waiting_calls:
            self._waiting_calls = tuple(each for each in self._waiting_calls if each is not running)
            self.release_if_unused()

    @contextmanager
    def _system_call(self) -> Generator[None]:
        """Surround a call that may use `_wait`, and that goes on using the socket afterwards."""
        try:
            yield
        finally:
            self.end_call()

    def _is_closed(self) -> bool:
        """Return whether the socket is closed for the running code."""
        is_usable = self._has_descriptor or self._network.threads.running in self._waiting_calls
        return self._fd < 0 or not is_usable

    def _release(self) -> None:
        """Do what the kernel does when nothing refers to the socket any more."""
        if self._fd >= 0:
            self._network.sockets.pop(self._fd, None)
            self._fd = -1

    # ------------------------------------------------------------ the socket's actor

    @property
    def actor(self) -> Owner | None:
        """The actor whose faults reach the socket: its owner, or else the one that watches it."""
        return None if self._gateway is not None else self.owner or self._watcher

    def on_watched(self, *, has_transport: bool) -> None:
        """Record who registers a callback, and schedule the callback if the socket is ready."""
        # A transport stays its creator's, although others make it pause and resume its reading.
        if not (has_transport and self._has_transport):
            self._watcher = self._network.ownership.current()
            self._network.ownership.add_node(self.actor)
        self._has_transport = has_transport
        self.poll()

    def on_creator_woken(self, number: int) -> None:
        """Let the event *number*, in which a task gets its new transport, precede all reading.

        A real loop resumes that task in the iteration in which it first polls the socket, and
        before the reader. So a protocol may rely on what the task stores.
        """
        self._creator_wake_up = number

    def end_with_owner(self) -> None:
        """Do what the kernel does with the socket of a process that has died."""
        self._release()

    def forget_actor(self) -> None:
        """Let others use the socket, after the crash of its actor."""
        self.owner = self._watcher = None
        self._has_transport = False

    # ------------------------------------------------------------ readiness

    def ready(self, events: int) -> int:
        """Return for which of the *events*, `EVENT_READ` and `EVENT_WRITE`, the socket is ready."""
        raise NotImplementedError

    def poll(self) -> None:
        """Schedule an event if a read or write callback can run."""
        self._expect_readiness()

    def _expect_readiness(self) -> None:
        """Schedule the ready callbacks as an event that a pause holds, and a partition does not."""
        if self._is_readiness_pending or not self._watchers():
            return
        self._is_readiness_pending = True
        path = path_of_owner(self.actor)
        words = TransportEvent(f"{self._network.addresses.label(self._name)} was ready")
        notify = self._while_open(lambda each: each._call_soon(each._notify_of_readiness))
        self._network.expect(path, path, {words: notify})

    def _while_open(self, action: Callable[[Self], object]) -> Callable[[], None]:
        """Return a function that applies *action* to this socket, unless it has been closed."""
        # Hold only the file descriptor, because a reference would keep the socket open.
        sockets: Any = self._network.sockets
        fd = self._fd

        def apply() -> None:
            if fd in sockets:
                action(sockets[fd])

        return apply

    def _notify_of_readiness(self) -> None:
        self._is_readiness_pending = False
        self._run_watchers(self._watchers())
        self._call_soon(self.poll)

    def _run_watchers(self, handles: list[Any]) -> None:
        """Run the socket's callbacks as those of its actor, unless that actor is paused."""
        network = self._network
        if network.ownership.is_paused(self.actor):
            return
        first_event = network.counters.events + 1
        running = network.ownership.running_callback
        outer = running.owner
        running.owner = self.actor
        try:
            for handle in handles:
                if not handle.cancelled():
                    run_handle(handle)
        finally:
            running.owner = outer
        self._woken = range(first_event, network.counters.events + 1)

    def _watchers(self) -> list[Any]:
        """Return the registered reader and writer callbacks for which the socket is ready."""
        key = self._network.get_map().get(self._fd) if self._fd >= 0 else None
        if key is None:
            return []
        events = self.ready(key.events)
        reader, writer = key.data  # as asyncio stores them
        found = [reader] if events & EVENT_READ else []
        if events & EVENT_WRITE:
            found.append(writer)
        return found

    def _call_soon(self, callback: Callable[..., None], *args: object) -> None:
        handle = self._network.call_soon(callback, *args)
        handle.woken_by_socket = (self._creator_wake_up, *self._woken)
        handle.system = self.process

    def _check(self, code: int = 0) -> None:
        """Raise `OSError` if the socket is closed, or if the errno *code* is not zero."""
        if self._is_closed():
            raise failure(errno.EBADF)
        if code:
            raise failure(code)

    def _blocks_thread(self) -> bool:
        return self._timeout != 0 and self._network.threads.running is not None

    @property
    def is_to_real_server(self) -> bool:
        return self._gateway is not None

    def _yield_unless_ready(self, call: str, event: int) -> None:
        """Let others run before a non-blocking call that would fail, since it may be in a loop."""
        if not self._is_closed() and not self.ready(event):
            threads = self._network.threads
            threads.poll_socket(f"socket.{call}", is_to_real_server=self.is_to_real_server)

    def _wait_or_poll(self, call: str, event: int) -> None:
        """Give the socket a chance to become ready for *event*, whether it is blocking or not."""
        if self._timeout == 0:
            self._yield_unless_ready(call, event)
        else:
            self._block_thread(call, event)

    def _block_thread(self, call: str, event: int) -> None:
        """If the socket is blocking, suspend this thread until the socket is ready for *event*."""
        if not self._blocks_thread():
            gateway = None if self._timeout == 0 else self._gateway
            while gateway is not None and not self.ready(event) and gateway.serve_now():
                pass
            # We are on the event loop's thread, which normally must not block, so return. The
            # exception is when a real database server has not replied yet and worker threads exist.
            # Then we must wait, because one of those threads may hold a lock that our statement
            # needs.
            if gateway is None or self.ready(event) or not self._network.threads.calls:
                return

        def is_ready() -> bool:
            return self._fd < 0 or bool(self.ready(event))

        threads = self._network.threads
        # Give other threads a chance to run, even though this call won't block. A socket to a real
        # server doesn't need that, because threads can already switch at each of its requests.
        if (is_ready() or self._is_closed()) and self._gateway is None:
            threads.let_others_run(f"socket.{call}", is_transport=True)
        self._check()
        if not is_ready():
            wait = ThreadWait(
                f"socket.{call}", is_ready, self._timeout, is_for_network=True, is_transport=True
            )
            if not self._wait(wait):
                raise TimeoutError("timed out")

    def _wait(self, wait: ThreadWait) -> bool:
        """Wait within a `_system_call`, and return False if the wait has timed out."""
        has_timeout = self._timeout is not None
        self.keep_for_call()
        is_over = self._network.threads.wait(wait)
        # With a timeout, Python waits in `poll`. The call itself follows, and needs the descriptor.
        if has_timeout:
            self.end_call()
        self._check()
        return is_over

    def _would_block(self, call: str) -> Exception:
        if self._timeout == 0:
            return failure(errno.EAGAIN)
        advice = "it would block the event loop; use a client for asyncio, or a thread"
        return escape(f"a blocking socket.{call} that has to wait", advice)

    # ------------------------------------------------------------ binding and connecting

    def _address(self, address: Any) -> Any:
        """Resolve and normalize *address* for this socket's address family."""
        if self.family == AF_UNIX:
            path = os.fsdecode(address)
            return os.fsencode(path) if path.startswith("\0") else path
        host, port = address[:2]
        if not 0 <= port < PORTS.stop:
            raise OverflowError("port must be 0-65535.")
        host = host.removeprefix(MAPPED) or ANY_HOST[self.family]
        is_resolved = host in _RESOLVED and type(port) is int
        if not is_resolved and (self.family == AF_INET or host.strip("0123456789.")):
            host = str(_socket.getaddrinfo(host, port, self.family)[0][4][0])
        if self.family == AF_INET:
            return (host, port)
        return (host if ":" in host else MAPPED + host, port, 0, 0)

    def _is_bound_to(self, address: Any) -> bool:
        """Return whether this socket is bound to *address*, or to a wildcard that covers it."""
        if self.family == AF_UNIX or isinstance(address, str | bytes):
            return bool(self._name == address)
        if self._name[1] != address[1]:
            return False
        own = self._name[0].removeprefix(MAPPED)
        host = address[0].removeprefix(MAPPED)
        takes_6 = own == ANY_HOST[AF_INET6]
        # A socket bound to `::` also accepts IPv4, unless `IPV6_V6ONLY` is set.
        takes_4 = takes_6 and not self._options.get((socket.IPPROTO_IPV6, socket.IPV6_V6ONLY))
        is_covered = takes_6 if ":" in host else takes_4 or own == ANY_HOST[AF_INET]
        if own == host or not is_covered:
            return bool(own == host)
        is_any_4 = host == ANY_HOST[AF_INET]
        return is_any_4 or self._network.addresses.is_interface_of(self.actor, host)

    def _answers(self, client: Owner | None, address: Any) -> bool:
        """Return whether what *client* sends to *address* reaches this socket."""
        if not (self._is_bound and self._is_bound_to(address)):
            return False
        return self._network.addresses.may_reach(client, self.actor, self.type, address)

    def _set_local_address(self, name: Any) -> None:
        """Set the socket's local address, choosing a free port if the port is 0."""
        if self.family != AF_UNIX and not name[1]:
            used = {each._name[1] for each in self._others() if each.family != AF_UNIX}
            name = (name[0], next(n for n in self._network.ports if n not in used), *name[2:])
        before = self._name
        self._name = name
        error = self._claim_address()
        if error is not None:
            self._name = before
            raise error

    def check_port(self) -> None:
        """Fail the run if a constructor has bound a port that its own node was already using."""
        if self._is_bound and is_wildcard(self._name) and (error := self._claim_address()):
            record = self._network.record
            record.escaped = record.escaped or error

    def _others(self) -> list[SimulatedSocket]:
        sockets = self._network.sockets.values()
        return [each for each in sockets if each is not self and each.type == self.type]

    def _claim_address(self) -> OSError | None:
        """Return the error if another socket has our address. Record it if two nodes share it."""
        addresses = self._network.addresses
        name = self._name
        for other in self._others():
            if not other._is_bound:
                continue
            if not (other._is_bound_to(name) or self._is_bound_to(other._name)):
                continue
            are_nodes = self.owner and other.owner and not is_same_host(self.owner, other.owner)
            if are_nodes and is_wildcard(name) and is_wildcard(other._name):
                addresses.record_shared(self.type, name[1])
            elif not self._may_reuse_address_of(other):
                error = failure(errno.EADDRINUSE)
                if self._has_same_actor(other):
                    error.add_note(_OWN_ADDRESS_IN_USE)
                else:
                    addresses.record_in_use(self.type, name, self.actor)
                return error
        return None

    def _may_reuse_address_of(self, other: SimulatedSocket) -> bool:
        # Two sockets of one host can share an address only if both set `SO_REUSEPORT`, or if both
        # set `SO_REUSEADDR` and the other socket is not listening.
        sharing = [getattr(socket, "SO_REUSEPORT", 0)]
        sharing += [socket.SO_REUSEADDR] if other._backlog is None else []
        keys = [(SOL_SOCKET, option) for option in sharing]
        return any(self._options.get(key) and other._options.get(key) for key in keys)

    def _has_same_actor(self, other: SimulatedSocket) -> bool:
        # A constructor gets a new owner at each restart, so we compare the paths.
        path = path_of_owner(self.actor)
        return path != SCENARIO and path == path_of_owner(other.actor)

    def bind(self, address: Any, /) -> None:
        self._check(errno.EINVAL if self._is_bound else 0)
        name = self._address(address)
        if isinstance(name, str):
            # Create a real socket file, because servers call `chmod` and `unlink` on it.
            with closing(_socket.socket(AF_UNIX)) as real:
                real.bind(name)
            self._network.files.append(name)
            for other in self._network.sockets.values():
                # If an older socket was bound to this path, its file must have been deleted, or our
                # real `bind` would have failed. So mark that socket as unbound.
                other._is_bound &= other._name != name
        self._take_address(name)

    def _take_address(self, name: Any) -> None:
        self._set_local_address(name)
        self._is_bound = True
        self._network.addresses.record_bound(self.type, self._name, self.actor)
        self._network.ownership.add_node(self.actor)

    def connect(self, address: Any, /) -> None:
        self._check(self.connect_ex(address))

    def _reachable(self, address: Any) -> Any:
        """Return the IP *address* with the loopback address in place of a wildcard."""
        if not is_wildcard(address):
            return address
        return self._address(("127.0.0.1" if "." in address[0] else "::1", address[1]))

    # ------------------------------------------------------------ sending and receiving

    def sendall(self, data: Any, flags: int = 0, /) -> None:
        sent = self.send(data, flags)
        while sent < memoryview(data).nbytes:
            if not self._blocks_thread():
                raise self._would_block("sendall")
            sent += self.send(memoryview(data).cast("B")[sent:], flags)

    def sendmsg(
        self, buffers: Any, ancillary: Any = (), flags: int = 0, address: Any = None, /
    ) -> int:
        # A reply's `IPV6_PKTINFO` only repeats the address at which the request has arrived.
        if any((level, kind) != PACKET_INFO for level, kind, _ in ancillary):
            raise escape("socket.sendmsg with ancillary data other than IPV6_PKTINFO")
        if address is None:
            return self.send(b"".join(buffers), flags)
        return self.sendto(b"".join(buffers), flags, address)

    def _take(self, size: int, flags: int) -> tuple[bytes, Any]:
        """Return what has arrived and its origin. The flags are `MSG_PEEK` and `MSG_WAITALL`."""
        raise NotImplementedError

    def recvfrom(self, size: int, flags: int = 0, /) -> tuple[bytes, Any]:
        if flags & ~(PEEK | WAITALL | _DONTWAIT):
            raise escape("socket.recv with flags other than MSG_PEEK, MSG_WAITALL and MSG_DONTWAIT")
        # With a timeout, Python waits by itself before it passes the flag to the kernel.
        is_non_blocking_once = flags & _DONTWAIT and self._timeout is None
        if is_non_blocking_once or self._timeout == 0:
            self._yield_unless_ready("recv", EVENT_READ)
        self._check()
        if not is_non_blocking_once:
            with self._system_call():
                return self._take(size, flags)
        self._timeout = 0.0  # no other thread sees this, because the call cannot wait now
        try:
            return self._take(size, flags)
        finally:
            self._timeout = None

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        return self.recvfrom(size, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        data, origin = self.recvfrom(nbytes or memoryview(buffer).nbytes, flags)
        memoryview(buffer).cast("B")[: len(data)] = data
        return len(data), origin

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        data = self.recv(nbytes or memoryview(buffer).nbytes, flags)
        memoryview(buffer).cast("B")[: len(data)] = data
        return len(data)

    # ------------------------------------------------------------ socket options and addresses

    def getsockopt(self, level: int, option: int, size: int = 0, /) -> Any:
        self._check()
        known = {socket.SO_TYPE: self.type, socket.SO_ACCEPTCONN: int(self._backlog is not None)}
        if (level, option) == (SOL_SOCKET, socket.SO_ERROR):
            known[option] = self._take_error()
        value = self._options.get((level, option), known.get(option, 0) * (level == SOL_SOCKET))
        # We cannot simulate options that return a struct, such as the peer's credentials.
        if size and not isinstance(value, bytes):
            raise escape(f"socket.getsockopt({level}, {option}, {size})")
        return value

    def _take_error(self) -> int:
        """Return the pending errno, and clear it."""
        error = self._error
        self._error = 0
        return error

    def setsockopt(self, level: int, option: int, value: Any, *_: Any) -> None:
        self._check()
        # Linux doubles the requested buffer size.
        self._options[level, option] = value * (2 if (level, option) in _BUFFERS else 1)

    def getsockname(self) -> Any:
        self._check()
        return self._name

    def _is_connected(self) -> bool:
        raise NotImplementedError

    def getpeername(self) -> Any:
        self._check(0 if self._is_connected() else errno.ENOTCONN)
        return self._peer_name

    def fileno(self) -> int:
        return self._fd if self._has_descriptor else -1

    def settimeout(self, value: float | None, /) -> None:
        self._timeout = value

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, flag: bool, /) -> None:
        self._timeout = None if flag else 0.0

    def getblocking(self) -> bool:
        return self._timeout != 0

    def get_inheritable(self) -> bool:
        return self._is_inheritable

    def set_inheritable(self, inheritable: bool) -> None:
        """Only store the flag, because a simulation starts no process."""
        self._is_inheritable = bool(inheritable)

    timeout: Any = property(gettimeout)
