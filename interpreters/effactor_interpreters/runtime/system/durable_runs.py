"""`DurableRuns`: all that an actor system knows of an open `Durable`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.storage.store import Store


class DurableRuns(Protocol):
    """The runs of one `Durable`, for the store, the metrics, the dump and the shutdown."""

    @property
    def store(self) -> Store | None:
        """Where persistent actors keep their states meanwhile."""
        ...

    async def counts(self) -> Mapping[str, int]:
        """Count the runs in each state."""
        ...

    def fibers(self) -> Mapping[str, Fiber]:
        """Return the fiber of each run that is in memory, by its id. Any thread may call it."""
        ...

    async def suspend(self, limit: float) -> None:
        """Start no more steps, and wait for those in flight: at most *limit* seconds."""

    def interrupt(self) -> None:
        """Cancel the steps in flight now, because the system closes."""
