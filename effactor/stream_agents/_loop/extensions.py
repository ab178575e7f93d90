"""The interfaces through which tables, windows and joins plug into an `EventConsumer`.

A consumer passes each message to an `EventKind`, chosen by the message's class. So the consumer
itself knows nothing of ticks, windows and joins.
"""

from asyncio import Event
from collections.abc import Callable
from typing import Any, Protocol

from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.batches import Position, TakenBatch
from effactor.stream_agents._records.handling import EventAttempt
from effactor.topics._broker import Batch, Output


class EventKind(Protocol):
    """A handler that turns one class of message into items for the agent's loop."""

    def take(self, consumer: EventConsumer, reading: TakenBatch, index: int) -> Any:
        """Process the message at *index* in *reading*. Return an item, `SKIPPED` or `NOTHING`."""
        ...


class DefaultKind(EventKind, Protocol):
    """The handler for a consumer's ordinary events. It can also dead-letter a failed event."""

    def dead_letter(self, position: Position, target: str, reason: Callable[[str], str]) -> None:
        """Turn the event at *position* into a dead letter.

        *reason* is called with the event's id or description, and returns the explanation to store.
        """


class AgentTables(Protocol):
    """The tables of one agent in one worker, shared by all of that agent's consumers.

    Attributes:
        partitions: The tables' partition count, if it is declared or a changelog exists.
        failure: A fatal error that must end the agent, or None.
    """

    partitions: int | None
    failure: Exception | None

    @property
    def is_verified(self) -> Event:
        """An event that is set once the tables have passed their startup checks.

        The checks ensure that the topic's partitions match the tables, and that no other version of
        the agent writes to them.
        """
        ...

    def belong_to(self, consumer: EventConsumer) -> bool:
        """Return whether these tables are attached to *consumer*, so its events may change them.

        Return False if the agent owns no tables.
        """
        ...

    def move_to(self, consumer: EventConsumer) -> None:
        """Attach the tables to *consumer*, to which the agent now forwards its events."""

    def are_ready(self) -> bool:
        """Return whether the consumer may start on its next batch. If not, it is woken up later.

        Raises:
            Exception: The error in `failure`, if it is set.
        """
        ...

    def are_valid_for(self, batch: Batch) -> bool:
        """Return whether all tables are loaded and up to date for the events in *batch*."""
        ...

    def is_replayed(self, reading: TakenBatch, index: int) -> bool:
        """Return whether to skip this event, because it was already applied to the tables.

        Raises:
            RuntimeError: If it was already applied, but `skip_replayed` is off. This ends the
                agent.
        """
        ...

    def new_unit(self, consumer: EventConsumer, value: Any, position: Position) -> EventAttempt:
        """Start an attempt at handling an event, during which the agent can use its tables."""
        ...

    def outputs(self, together: list[TakenBatch]) -> list[Output]:
        """Return the changelog records for the table changes that the handled events have made.

        *together* lists the batches that are about to be acknowledged in one step.
        """
        ...

    def on_redelivery(self, handled: int | None = None) -> None:
        """Forget the offsets of events that will be delivered again.

        Otherwise the tables would reject those events as duplicates. If *handled* is given, forget
        the events whose sequence numbers are greater than *handled*.
        """

    def raise_failure(self) -> None:
        """Raise the error in `failure`, if it is set."""

    def close(self) -> None:
        """Release the table partitions that this worker holds in memory."""
