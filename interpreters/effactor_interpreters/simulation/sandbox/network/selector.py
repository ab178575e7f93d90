"""`Network`: the sockets and addresses of one run. It is also the selector of the event loop.

It schedules the arrival of packets, and ends the sockets of crashed actors and killed replicas. It
refers to its sockets only weakly.

Rejected:

* A latency by default: tests count loop iterations, and compare clock readings.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from copy import copy
from functools import partial
from itertools import count, cycle

# Import these by name, so that we keep the real functions if a test patches `os` to forbid blocking
# calls.
from os import unlink
from selectors import SelectorKey, SelectSelector
from typing import TYPE_CHECKING, Any, Final, Protocol, override
from weakref import WeakValueDictionary

from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.internals.asyncio_internals import abandon_transport
from effactor_interpreters.simulation.internals.owner import Owner
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.network.addresses import Addresses
from effactor_interpreters.simulation.world.ownership import Ownership, has_crashed, path_of_owner
from effactor_interpreters.simulation.world.participants import Participants
from effactor_interpreters.simulation.world.record import RunRecord

if TYPE_CHECKING:
    from effactor.faults._fault import Kind
    from effactor_interpreters.simulation.internals.handles import SimulatedHandle
    from effactor_interpreters.simulation.sandbox.threads.scheduler import SimulatedThreads
    from effactor_interpreters.simulation.world.clock import VirtualClock
    from effactor_interpreters.simulation.world.counters import Counters
    from effactor_interpreters.simulation.world.scheduling import EventScheduler
    from effactor_interpreters.simulation.world.transit import Transit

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

    def check_port(self) -> None: ...

    def end_with_owner(self) -> None: ...

    def forget_actor(self) -> None: ...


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
        addresses: The host names, and who answers at each address.
        awaited_hosts: The unknown hosts to which nodes have sent datagrams. Each has the error with
            which the run fails, unless a node of that name is spawned later.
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
        self.transit: Transit = scheduler.transit
        self._fault = fault
        self.sockets: WeakValueDictionary[int, S] = WeakValueDictionary()
        self.transports: WeakValueDictionary[int, Any] = WeakValueDictionary()
        self.unix_servers: dict[Any, int] = {}
        self.addresses: Addresses = Addresses(ownership)
        self.awaited_hosts: dict[str, EscapedEffect] = {}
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

    def expect(self, source: str, target: str, ways: dict[Any, Callable[[], object]]) -> None:
        """Schedule a packet's arrival.

        *ways* are alternatives, of which the simulator chooses one. Any latency has passed by
        now, so the packet normally arrives without delay. If constant traffic keeps the virtual
        clock from advancing, we add a delay so that timers can fire.
        """
        nodes = self.ownership.nodes
        if (
            not self.transit.has_latency
            and source != target
            and source in nodes
            and target in nodes
        ):
            self.record.left_out[not_tried.LATENCY] = None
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

    def on_owner_named(self, owner: Owner) -> None:
        """Check the ports that a constructor has bound, now that its host name is known."""
        for each in list(self.sockets.values()):
            if each.owner is owner:
                each.check_port()

    def check_awaited_hosts(self) -> None:
        """Fail the run if a node has sent a datagram to a name that no node has ever had."""
        for host, error in self.awaited_hosts.items():
            if not self.addresses.has_host(host):
                raise error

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
