"""What the folders above add to a consumer: kinds of events, and the tables that events change.

A consumer gives each message of a batch to one `EventKind`, by the class of that message. So it
knows nothing of ticks, windows and joins.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from asyncio import Event
    from collections.abc import Callable

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._records.batches import Position, TakenBatch
    from effactor.stream_agents._records.handling import EventAttempt
    from effactor.topics._broker import Batch, Output


class EventKind(Protocol):
    """Turns one kind of messages into the units of a consumer."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> Any:
        """Take the message that has just got its number; return what `EventConsumer.take` does."""
        ...


class UsualKind(EventKind, Protocol):
    """The kind of a consumer's own events, whose code may fail for good."""

    def dead_letter(self, position: Position, target: str, reason: Callable[[str], str]) -> None:
        """Make a dead letter of an event. *reason* gets what the text is to call it."""


class AgentTables(Protocol):
    """The tables of one agent in one worker, which all its consumers share.

    Attributes:
        partitions: Their number of partitions, if it is declared or a changelog exists.
        failure: Why the agent must end, or None.
    """

    partitions: int | None
    failure: Exception | None

    @property
    def is_verified(self) -> Event:
        """Is set when the topic fits the tables, and no other version writes them."""
        ...

    def are_of(self, consumer: EventConsumer) -> bool:
        """Tell whether there are tables that are partitioned like the topic of a consumer."""
        ...

    def move_to(self, consumer: EventConsumer) -> None:
        """Let the events of another topic use the tables, because the agent sends its own there."""

    def are_ready(self) -> bool:
        """Tell whether the next batch may be opened. If not, the consumer is woken when it may.

        Raises:
            Exception: The `failure`.
        """
        ...

    def serve(self, batch: Batch) -> bool:
        """Tell whether all stores are valid for the events of a batch."""
        ...

    def is_replayed(self, reading: TakenBatch, index: int) -> bool:
        """Tell whether they have counted the event that was taken last, and it is to be skipped.

        Raises:
            RuntimeError: If they have, and the agent must not skip it. The agent ends.
        """
        ...

    def new_unit(self, consumer: EventConsumer, value: Any, position: Position) -> EventAttempt:
        """Make an attempt at an event that may use tables."""
        ...

    def outputs(self, together: list[TakenBatch]) -> list[Output]:
        """Return what the handled events of these batches write to the changelogs."""
        ...

    def forget(self, handled: int | None = None) -> None:
        """Learn that events will come again; with *handled*, all those after this number."""

    def raise_failure(self) -> None:
        """Raise the failure, if there is one."""

    def close(self) -> None:
        """Drop all stores."""
