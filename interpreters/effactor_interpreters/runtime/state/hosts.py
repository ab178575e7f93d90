"""The interfaces for running actors in other processes (hosts): `Hosts`, `RunningHost`, `Pipe`."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, cast

from effactor._internal.arguments import Duration, count, in_seconds
from effactor.actors._ref import HowToStop
from effactor_interpreters.runtime.state.system import System

if TYPE_CHECKING:
    from pickle import PickleBuffer


type Buffer = bytes | bytearray | PickleBuffer
"""A large block of data sent alongside a pickle. It arrives as `bytes` if it is read-only,
otherwise as a `bytearray`.
"""


class HostPacket(NamedTuple):
    """A pickle, and the buffers that travel out of band with it."""

    data: bytes
    buffers: list[Buffer]


class Pipe(Protocol):
    """An ordered connection between the main process and one host.

    Sending a large buffer must not block the event loop.
    """

    def send(self, packet: HostPacket, /) -> None:
        """Send a packet without waiting. If the pipe is closed, drop the packet."""

    async def receive(self) -> HostPacket | None:
        """Return the next packet from the other side, or None once the pipe is closed."""


class RunningHost(Pipe, Protocol):
    """The main process's pipe to a host, with methods to stop that host.

    All methods may still be called after the host has exited.
    """

    def close(self) -> None:
        """Close the pipe, so that the host runs its exit hooks and exits."""

    def kill(self) -> None:
        """Close the pipe and kill the host immediately."""

    async def wait(self) -> str:
        """Wait for the host to exit, and return a description such as "exited with status 3"."""
        ...


class Placement(Protocol):
    """Manages the host processes that one actor system uses for one dispatcher."""

    def proxy_factory(
        self, factory: Callable[[], Any], check: Callable[[Any], None] | None
    ) -> Callable[[], Any]:
        """Return a function that creates a local proxy. The proxy runs *factory* on a host."""
        ...

    def end(self) -> None:
        """Ask all hosts to exit."""

    async def wait(self) -> None:
        """Wait until all hosts have run their exit hooks and exited."""


class PlacedActor(Protocol):
    """The local proxy of an actor whose instance lives in a host process."""

    connection: Any
    """The connection to the host (a `ToHost`), or None while the actor has no instance there."""

    def stop_children(self, mode: HowToStop, *, at_once: bool = False) -> None:
        """Set the stop mode for the actor's children on the host.

        If *at_once* is true, also send the stop request immediately.
        """


def as_placed(actor: object) -> PlacedActor | None:
    """Return *actor* if it is the proxy of an actor on a host, otherwise None."""
    if hasattr(actor, "__effactor_placed__"):
        return cast("PlacedActor", actor)
    return None


def connection_of(actor: object) -> Any:
    """Return the connection to the host that runs *actor*, or None if no host runs it."""
    placed = as_placed(actor)
    return None if placed is None else placed.connection


class Hosts(ABC):
    """The settings for a pool of up to *size* hosts. Each actor system starts its own pool."""

    def __init__(
        self, size: int | None, *, grace_period: Duration, handler_timeout: Duration | None
    ) -> None:
        """Validate the options common to all kinds of hosts.

        `size=None` means one host per core.
        """
        name = type(self).__name__
        self.size: int | None = None if size is None else count(name, "size", size)
        self.grace_period: float = in_seconds(name, "grace_period", grace_period, above=True)
        self.handler_timeout: float | None = None
        if handler_timeout is not None:
            self.handler_timeout = in_seconds(
                name, "handler_timeout", handler_timeout, above=True, others=" or None"
            )

    @abstractmethod
    async def _start(self) -> RunningHost:
        """Start a host that runs `host.run_host`.

        If the call fails or is cancelled, it must not leave a host running.
        """

    @abstractmethod
    def _placement(self, system: System) -> Placement:
        """Create the object that assigns the actors of *system* to these hosts."""
