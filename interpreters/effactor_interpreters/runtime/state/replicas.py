"""The interfaces through which the simulator kills or pauses the process of a replica."""

from typing import Literal, Protocol

type ReplicaState = Literal["entering", "serving", "leaving", "left"]


class ExpiringLease(Protocol):
    """A lease that lasts until the simulation lets it expire.

    Attributes:
        seconds: How long the process must be unresponsive before its lease expires.
    """

    seconds: float

    def expire(self) -> None:
        """Let other processes take over the lease holder's work, without the holder noticing."""

    def on_resumed(self) -> None:
        """Let the holder react to the expiry, now that its pause is over."""


class KillableReplica(Protocol):
    """The interface through which the simulator inspects and kills a `Durable`'s engine."""

    @property
    def address(self) -> str:
        """The path or URL of the replica's database."""
        ...

    @property
    def expiring_lease(self) -> ExpiringLease | None:
        """The replica's latest lease. None for a database file, which uses a file lock instead."""
        ...

    @property
    def has_runs(self) -> bool:
        """Whether the replica has any durable run in memory."""
        ...

    def kill(self) -> None:
        """Mark the replica as killed.

        Its tasks never resume, and the `Durable` then behaves as if it had not been entered.
        """
