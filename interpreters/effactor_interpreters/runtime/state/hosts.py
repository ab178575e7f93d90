"""`Hosts`, `RunningHost` and `Pipe`: all that an engine has to implement."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeAlias, cast

from effactor._internal.arguments import Duration, count, in_seconds
from effactor_interpreters.runtime.state.system import System

if TYPE_CHECKING:
    from collections.abc import Callable
    from pickle import PickleBuffer

    from effactor.actors._ref import HowToStop


Buffer: TypeAlias = "bytes | bytearray | PickleBuffer"
"""A large part of a value. It arrives as `bytes` if it is read-only, and else as a `bytearray`."""


class LinkPacket(NamedTuple):
    """A pickle, and the buffers that travel out of band with it."""

    data: bytes
    buffers: list[Buffer]


class Pipe(Protocol):
    """An ordered connection between a home and one host. It never holds the loop for a buffer."""

    def send(self, packet: LinkPacket, /) -> None:
        """Send without waiting. What is sent after the end is dropped."""

    async def receive(self) -> LinkPacket | None:
        """Return what one `send` of the other end has sent, or None at the end."""


class RunningHost(Pipe, Protocol):
    """The home's end of a pipe, and the control of its host. Each method works after the end."""

    def close(self) -> None:
        """End the pipe, so that the host runs its exit hooks and ends."""

    def kill(self) -> None:
        """End the pipe and the host at once."""

    async def wait(self) -> str:
        """Wait until the host has ended, and say how, as in "exited with status 3"."""
        ...


class Placement(Protocol):
    """The hosts of one dispatcher in one system."""

    def proxy_factory(
        self, factory: Callable[[], Any], check: Callable[[Any], None] | None
    ) -> Callable[[], Any]:
        """Return the factory of a proxy for the object that *factory* makes on a host."""
        ...

    def end(self) -> None:
        """Let all hosts end."""

    async def wait(self) -> None:
        """Wait until the hosts have ended, with their exit hooks."""


class PlacedActor(Protocol):
    """The proxy of an actor whose object is on a host."""

    link: Any
    """The `ToHost` of the package `hosts`, while it has an object; else None."""

    def stop_children(self, mode: HowToStop, *, at_once: bool = False) -> None:
        """Learn how the children on the host are to stop, or that they must not finish."""


def as_placed(actor: object) -> PlacedActor | None:
    """Return an actor if it is such a proxy; else None."""
    if hasattr(actor, "__effactor_placed__"):
        return cast("PlacedActor", actor)
    return None


def link_of(actor: object) -> Any:
    """Return the link to the host that has the object of an actor; None if no host has it."""
    placed = as_placed(actor)
    return None if placed is None else placed.link


class Hosts(ABC):
    """Describes up to *size* hosts. Each system that uses it starts hosts of its own."""

    def __init__(
        self, size: int | None, *, grace_period: Duration, handler_timeout: Duration | None
    ) -> None:
        """Check the options that all engines have. A size of None means one host for each core."""
        name = type(self).__name__
        self.size: int | None = None if size is None else count(name, "size", size)
        self.grace_period: float = in_seconds(name, "grace_period", grace_period, above=True)
        self.handler_timeout: float | None = None
        if handler_timeout is not None:
            self.handler_timeout = in_seconds(
                name, "handler_timeout", handler_timeout, above=True, others=" or None"
            )

    @abstractmethod
    async def start(self) -> RunningHost:
        """Start a host that awaits `host.run_host`. If this fails or is cancelled, none is left."""

    @abstractmethod
    def placement(self, system: System) -> Placement:
        """Make what places the actors of a system on such hosts.

        :meta private:
        """
