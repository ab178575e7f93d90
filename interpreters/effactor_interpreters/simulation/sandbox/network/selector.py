"""`Network`: the sockets and addresses of one run. It is also the selector of the event loop.

It schedules the arrival of packets, knows who was bound to each address, and ends the sockets of
crashed actors and killed replicas. It refers to its sockets only weakly.

Rejected:

* A timer for each packet: tests count loop iterations, and compare clock readings.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Iterator
from contextlib import suppress
from copy import copy
from functools import partial
from itertools import count, cycle

# Import these by name, so that we keep the real functions if a test patches `os` to forbid blocking
# calls.
from os import unlink
from selectors import SelectorKey, SelectSelector
from socket import AF_INET, AF_INET6
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, override
from weakref import WeakValueDictionary

from effactor_interpreters.simulation.internals.asyncio_internals import abandon_transport
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.world.ownership import has_crashed, path_of_owner

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.faults._fault import Kind
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.internals.handles import SimulatedHandle
    from effactor_interpreters.simulation.internals.owner import Owner
    from effactor_interpreters.simulation.sandbox.threads.scheduler import SimulatedThreads
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.counters import Counters
    from effactor_interpreters.simulation.world.ownership import Ownership
    from effactor_interpreters.simulation.world.participants import Participants
    from effactor_interpreters.simulation.world.record import RunRecord
    from effactor_interpreters.simulation.world.scheduling import EventScheduler

FIRST_FD: Final = 1 << 30
"""The first simulated file descriptor. Real file descriptors are never this high."""

PORTS: Final = range(61_000, 65_536)
"""The ports that we assign automatically. They lie above Linux's ephemeral range, so they cannot
clash with a free port that a fixture has picked.
"""

_MAX_SPLIT_PACKETS: Final = 12
"""The maximum number of packets per run that we deliver in several pieces.

Each piece takes a simulation step, so splitting more packets could exhaust the step limit.
"""

ANY_HOST: Final[dict[int, str]] = {AF_INET: "0.0.0.0", AF_INET6: "::"}  # noqa: S104 - in memory
MAPPED: Final = "::ffff:"

_BUSY_LATENCY: Final = 0.001
"""The packet latency in seconds under constant traffic. Packets normally arrive instantly, so
constant traffic would keep the virtual clock from advancing.
"""

_LATENCY_NEAR_STEP_LIMIT: Final = 0.25
"""The packet latency in seconds under constant traffic, when a run nears its step limit. It
replaces `_BUSY_LATENCY` once three quarters of the allowed steps are used up.
"""

_BUSY_STEPS_DIVISOR: Final = 10
"""Determines how long constant traffic may keep the virtual clock from advancing. After
`max_steps // _BUSY_STEPS_DIVISOR` steps without an advance, we start to delay packets.
"""


class Gateway(Protocol):
    """The peer of a simulated socket whose traffic is forwarded to a real server.

    Attributes:
        sender: The path of the task or actor that last used the connection.
        path: The server's path in the trace.
    """

    sender: str
    path: str

    def describe_arrival(self) -> str:
        """Describe the server's reply for the trace, instead of showing byte counts and ports."""
        ...

    def serve_now(self) -> bool:
        """Execute the pending request within the current step. Return False if there is none."""
        ...


class _Socket(Protocol):
    """What the network needs of its sockets. `SimulatedSocket` explains the members."""

    process: System | None
    owner: Owner | None

    @property
    def actor(self) -> Owner | None: ...

    def fileno(self) -> int: ...

    def close(self) -> None: ...

    def release_if_unused(self) -> None: ...

    def on_watched(self, *, has_transport: bool) -> None: ...

    def end_with_owner(self) -> None: ...

    def forget_actor(self) -> None: ...


class _BoundAddress(NamedTuple):
    """An address to which a socket has been bound. For a Unix socket, `host` is the path."""

    kind: int
    host: str | bytes
    port: int

    @classmethod
    def of(cls, kind: int, address: Any) -> _BoundAddress:
        if isinstance(address, str | bytes):
            return cls(kind, address, 0)
        return cls(kind, address[0].removeprefix(MAPPED), address[1])


class Network[S: _Socket](SelectSelector):
    """The simulated network of one run, which also acts as the event loop's selector.

    Args:
        call_soon: The event loop's `call_soon`.
        fault: Decides whether to inject a fault at an address, and returns its outcome or None.
        is_cut: Returns whether a partition blocks the way from one path to another.

    Attributes:
        sockets: The sockets by file descriptor, also the closed ones on which a thread still waits.
        transports: The table in which asyncio's loop keeps its transports.
        unix_servers: The table in which asyncio's loop keeps its Unix server sockets.
        names: Maps IP addresses back to the host names that were looked up.
        refused: The addresses that a client tried to connect to while nothing was listening.
        outside: Maps the address of each real server to a function that connects a client to it.
        files: The paths that Unix sockets were bound to.
        splits: How many more packets may be split in two.
        fds: The file descriptors for new sockets.
        ports: The ports to try, in turn, for a socket that is bound to port 0.
    """

    def __init__(
        self,
        *,
        clock: VirtualClock,
        counters: Counters,
        participants: Participants,
        ownership: Ownership,
        record: RunRecord,
        scheduler: EventScheduler,
        threads: SimulatedThreads,
        max_delay: float,
        call_soon: Callable[..., SimulatedHandle],
        fault: Callable[[Kind, str, Sequence[str]], str | None],
        is_cut: Callable[[str, str], bool],
    ) -> None:
        super().__init__()
        self.clock = clock
        self.counters = counters
        self.record = record
        self.threads = threads
        self.max_delay = max_delay
        self.call_soon = call_soon
        self.participants = participants
        self.ownership = ownership
        self.scheduler = scheduler
        self._is_cut = is_cut
        # Who was last bound to each address. A partition also hides that this actor has died.
        self._last_owners: dict[_BoundAddress, Owner | None] = {}
        self._fault = fault
        self.sockets: WeakValueDictionary[int, S] = WeakValueDictionary()
        self.transports: WeakValueDictionary[int, Any] = WeakValueDictionary()
        self.unix_servers: dict[Any, int] = {}
        self.names: dict[str, str] = {}
        # The addresses that have refused a connection, by their labels.
        self.refused: dict[str, Any] = {}
        self._listened: set[_BoundAddress] = set()
        # The labels of the addresses that were in use, for each actor that still lacks one.
        self.in_use: dict[tuple[str, _BoundAddress], str] = {}
        self.outside: dict[object, Callable[[Any, object], Gateway]] = {}
        self.files: list[str] = []
        self.splits: int = _MAX_SPLIT_PACKETS
        self.fds: Iterator[int] = count(FIRST_FD)
        self.ports: Iterator[int] = cycle(PORTS)
        # The virtual time until which the current burst of traffic lasts, and the step at which it
        # began.
        self._busy_until = self._busy_since = -1

    @override
    def register(self, fileobj: Any, events: int, data: Any = None) -> SelectorKey:
        key = super().register(fileobj, events, data)
        if key.fd not in self.sockets:
            self.unregister(fileobj)
            raise escape("waiting for a socket or pipe that was made outside of the simulation")
        self.sockets[key.fd].on_watched(has_transport=key.fd in self.transports)
        return key

    def open_socket(self, fd: int) -> S | None:
        """Return the socket that has the file descriptor *fd*, unless it has been closed."""
        end = self.sockets.get(fd)
        return end if end is not None and end.fileno() >= 0 else None

    def label(self, address: Any) -> str:
        """Format an address as "host:port", using the host name if we know it."""
        if isinstance(address, str | bytes):
            return os.fsdecode(address).replace("\0", "@") or "a Unix socket"
        host = address[0].removeprefix(MAPPED)
        return f"{self.names.get(host) or (f'[{host}]' if ':' in host else host)}:{address[1]}"

    def expect(self, source: str, target: str, ways: dict[Any, Callable[[], object]]) -> None:
        """Schedule a packet's arrival.

        *ways* are alternatives, of which the simulator chooses one. A packet normally arrives
        without delay. If constant traffic keeps the virtual clock from advancing, we add a delay so
        that timers can fire.
        """
        if self.clock.nanoseconds > self._busy_until:
            self._busy_until = self.clock.nanoseconds
            self._busy_since = self.counters.steps
        arrive = partial(self.scheduler.expect, source, target, ways, prompt=True)
        if self.counters.steps - self._busy_since < self.counters.max_steps // _BUSY_STEPS_DIVISOR:
            arrive()
        else:
            # Constant traffic has kept the virtual clock from advancing, so give this packet a
            # latency. Use a higher latency near the step limit, in case the traffic is a loop that
            # polls until a distant timer fires.
            seconds = (
                _BUSY_LATENCY
                if self.counters.steps < self.counters.max_steps * 3 // 4
                else _LATENCY_NEAR_STEP_LIMIT
            )
            self._busy_until = self.scheduler.call_later(
                seconds, arrive, "transfer of a packet"
            ).when

    def is_cut(self, source: Owner | None, target: Owner | None) -> bool:
        """Return whether a partition blocks the way from one owner to another."""
        return source is not target and self._is_cut(path_of_owner(source), path_of_owner(target))

    def record_bound(self, kind: int, address: Any, owner: Owner | None) -> None:
        bound = _BoundAddress.of(kind, address)
        self._last_owners[bound] = owner
        self.in_use.pop((path_of_owner(owner), bound), None)

    def record_in_use(self, kind: int, address: Any, owner: Owner | None) -> None:
        self.in_use[path_of_owner(owner), _BoundAddress.of(kind, address)] = self.label(address)

    def record_listening(self, address: Any) -> None:
        self._listened.add(_BoundAddress.of(socket.SOCK_STREAM, address))

    def has_had_listener(self, address: Any) -> bool:
        """Return whether a socket has listened at *address* at any moment of this run."""
        exact = _BoundAddress.of(socket.SOCK_STREAM, address)
        is_local = exact.host == "::1" or str(exact.host).startswith("127.")
        hosts = (exact.host, *ANY_HOST.values()) if is_local else (exact.host,)
        return any(exact._replace(host=host) in self._listened for host in hosts)

    def last_owner_at(self, kind: int, address: Any) -> Owner | None:
        """Return the actor whose socket was last bound to *address*, or to a wildcard."""
        exact = _BoundAddress.of(kind, address)
        for host in (exact.host, *ANY_HOST.values()):
            owner = self._last_owners.get(exact._replace(host=host))
            if owner is not None:
                return owner
        return None

    def has_host(self, host: str) -> bool:
        """Return whether any socket of this run has been bound to the IP address *host*."""
        return any(bound.host == host for bound in self._last_owners)

    def fault(self, kind: Kind, address: str, *outcomes: str) -> str | None:
        """Return which of the *outcomes* to inject as a fault at *address*, or None."""
        return self._fault(kind, address, outcomes) if address else None

    def kill(self, process: System) -> None:
        """End the connections of a killed replica, and free its ports."""
        for each in list(self.sockets.values()):
            each.release_if_unused()
            if each.process is process:
                self._stop_watching(each.fileno())
                each.end_with_owner()

    def on_crash(self) -> None:
        """End the connections and callbacks of the actors that have crashed, and free the ports."""
        for each in list(self.sockets.values()):
            each.release_if_unused()
            actor = each.actor
            if actor is None or not actor.has_crashed:
                continue
            actor.remains += [each, *self._stop_watching(each.fileno())]
            # A listener has already closed the connections that it had not accepted.
            if has_crashed(each.owner) and each.fileno() >= 0:
                each.end_with_owner()
            each.forget_actor()

    def _stop_watching(self, fd: int) -> list[object]:
        """Remove the transport and the callbacks of a socket, and return them."""
        removed: list[object] = []
        transport = self.transports.pop(fd, None)
        if transport is not None:
            abandon_transport(transport)
            removed.append(transport)
        if fd >= 0 and fd in self.get_map():
            for handle in filter(None, self.unregister(fd).data):
                removed.append(copy(handle))  # because `cancel` drops the callback
                handle.cancel()
        return removed

    def end(self) -> None:
        """Close all remaining sockets, so that their `__del__` cannot warn or affect later runs."""
        for transport in list(self.transports.values()):
            abandon_transport(transport)
        for each in list(self.sockets.values()):
            each.close()
            each.release_if_unused()
        for path in self.files:
            with suppress(FileNotFoundError):
                unlink(path)  # noqa: PTH108
