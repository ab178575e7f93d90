"""What a simulation needs of an open `Durable`, so that faults can kill and pause its process."""

from __future__ import annotations

from typing import Literal, Protocol, TypeAlias

ReplicaState: TypeAlias = Literal["entering", "serving", "leaving", "left"]


class ExpiringLease(Protocol):
    """A lease that lasts until the simulation lets it expire.

    Attributes:
        seconds: For how long its process must have stopped before it expires.
    """

    seconds: float

    def expire(self) -> None:
        """Free the runs of its replica for the others, without a step of its own process."""

    def end(self) -> None:
        """Let its own process notice that it has ended."""


class KillableReplica(Protocol):
    """The engine of a `Durable` in a simulation."""

    @property
    def address(self) -> str:
        """Names its database."""
        ...

    @property
    def expiring_lease(self) -> ExpiringLease | None:
        """Its latest lease; None on a file, whose lock lasts as long as the process."""
        ...

    @property
    def has_runs(self) -> bool:
        """Whether any run is in its memory."""
        ...

    def kill(self) -> None:
        """Learn that none of its tasks resumes. Its methods then work as without entering."""
