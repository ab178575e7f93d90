"""`Hosts` and `Pipe`: all that an engine has to implement."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Protocol

from effactor._arguments import count


class Pipe(Protocol):
    """An ordered connection between a home and one host."""

    def send(self, data: bytes, /) -> None:
        """Send without waiting. What is sent after the end is dropped."""

    async def receive(self) -> bytes | None:
        """Return what one `send` of the other end has sent, or None at the end."""

    def kill(self) -> None:
        """End the host, so that `receive` returns None. The home calls it, also after the end."""


class Hosts(ABC):
    """Describes up to *size* hosts. Each system that uses it starts hosts of its own."""

    def __init__(self, size: int | None = None) -> None:
        """Check the size; None means one host for each core."""
        self.size: int | None = None if size is None else count(type(self).__name__, "size", size)

    @abstractmethod
    async def start(self) -> Pipe:
        """Start a host that awaits `host.run_host`. If this fails or is cancelled, none is left."""
