"""The batches that a consumer has taken from its broker, and the positions of events in them."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, final

from effactor.topics._broker import Batch, Output
from effactor.topics._topic import Key
from effactor_interpreters.fibers.context.variables import Carried
from effactor_interpreters.runtime.interface.consumer_groups import ConsumerMember
from effactor_interpreters.runtime.interface.losses import Loss


class Position(NamedTuple):
    """Locates an event: the group member that fetched it, its batch, and its index in the batch."""

    member: ConsumerMember
    batch: Batch
    in_batch: int

    @property
    def id(self) -> str:
        """The id of the event, which is the same at each delivery."""
        return self.batch.id_of(self.in_batch)

    @property
    def message(self) -> Any:
        """The raw message, before decoding."""
        message, _ = self.batch.messages[self.in_batch]
        return message

    @property
    def key(self) -> Key | None:
        """The event's raw key, before decoding."""
        _, key = self.batch.messages[self.in_batch]
        return key

    @property
    def carried(self) -> Carried:
        """The context variables of the event's sender. Only the in-memory broker carries them."""
        return getattr(self.batch.messages[self.in_batch], "carried", {})

    def dead_letter(self, value: Any, target: str, reason: str, loss: Loss = Loss.FAILED) -> None:
        """Record a dead letter, which the broker stores when the event is acknowledged."""
        self.member.dead_letter(self.batch, self.in_batch, value, target, reason, loss)


class MemberPartition(NamedTuple):
    """Identifies a partition by its number and by the group member that reads its topic."""

    member: ConsumerMember
    partition: int


@final
@dataclass(eq=False, slots=True)
class TakenBatch:
    """A batch that was fetched from the broker, and is not yet fully acknowledged.

    A consumer gives its events consecutive sequence numbers. A batch gets its range of numbers when
    it is opened for reading, and a new range if it is put back and opened again.

    Attributes:
        member: The group member that fetched the batch.
        skipped: How many events were already handled when the batch was last opened.
        start: The remaining events are numbered from `start + 1`.
        end: The sequence number of the last event.
        failed_before: How many of the remaining events have failed, and are retried one by one.
        first_new: The index of the first event that the tables have not seen before, or None.
    """

    member: ConsumerMember
    batch: Batch
    skipped: int = 0
    start: int = 0
    end: int = 0
    failed_before: int = 0
    first_new: int | None = None

    @property
    def partition(self) -> MemberPartition:
        return MemberPartition(self.member, self.batch.partition)

    @property
    def size(self) -> int:
        """The number of events that were still unhandled when the batch was last opened."""
        return len(self.batch.messages) - self.skipped

    def shares_lease(self, other: TakenBatch) -> bool:
        """Return whether both batches have the same lease, and so can be acknowledged together."""
        return self.partition == other.partition and self.batch.lease == other.batch.lease

    def open(self, start: int) -> None:
        """Assign sequence numbers to the remaining events, beginning with `start + 1`."""
        self.start = start
        self.end = start + self.size

    def set_aside(self, handled: int, one_by_one_until: int) -> None:
        """Close the batch so that it can be reopened later, at its first unhandled event.

        Args:
            handled: The sequence number of the last handled event.
            one_by_one_until: The sequence number of the last event that must be retried on its own.
        """
        first = max(handled, self.start)
        self.skipped += first - self.start
        self.failed_before = max(0, min(one_by_one_until, self.end) - first)
        self.start = self.end = 0
        self.first_new = None

    def position(self, number: int) -> Position:
        """Return the position of the event with the sequence number *number*."""
        return Position(self.member, self.batch, self.skipped + number - self.start - 1)

    def acknowledge(self, number: int, outputs: Sequence[Output] = ()) -> bool:
        """Acknowledge the events up to sequence number *number*, and publish *outputs*.

        Return whether the consumer may continue with the rest of the batch.
        """
        return self.member.acknowledge(self.batch, self.skipped + number - self.start, outputs)

    def renew(self) -> bool:
        """Renew the lease of this waiting batch. Return False if the lease is already lost."""
        return self.member.acknowledge(self.batch, self.skipped)
