"""The batches that a consumer has taken from its broker, and the positions of events in them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.topics._broker import Batch, Output
    from effactor.topics._topic import Key
    from effactor_interpreters.fibers.context_variables import Carried
    from effactor_interpreters.runtime.interface.consumer_groups import ConsumerMember


class Position(NamedTuple):
    """Where an event is: the member that has taken it, its batch, and its index there."""

    member: ConsumerMember
    batch: Batch
    in_batch: int

    @property
    def id(self) -> str:
        """The id of the event, which is the same at each delivery."""
        return self.batch.id_of(self.in_batch)

    @property
    def message(self) -> Any:
        """The event as the broker has delivered it."""
        message, _ = self.batch.messages[self.in_batch]
        return message

    @property
    def key(self) -> Key | None:
        """The key of the event, as the broker has it."""
        _, key = self.batch.messages[self.in_batch]
        return key

    @property
    def carried(self) -> Carried:
        """The context variables of the event's sender. Only a broker in memory has any."""
        return getattr(self.batch.messages[self.in_batch], "carried", {})

    def dead_letter(self, value: Any, target: str, reason: str, loss: Loss = Loss.FAILED) -> None:
        """Record a dead letter, which the broker stores when the event is acknowledged."""
        self.member.dead_letter(self.batch, self.in_batch, value, target, reason, loss)


class MemberPartition(NamedTuple):
    """A partition of the topic of a member."""

    member: ConsumerMember
    partition: int


@final
@dataclass(eq=False, slots=True)
class TakenBatch:
    """A batch of which some events are not acknowledged.

    A consumer numbers its events as it reads them. A batch gets numbers when it is opened, and new
    ones if it is set aside and opened again.

    Attributes:
        member: The member that has taken it.
        batch: The batch.
        skipped: How many of its events were handled before it was last opened.
        start: The other events have the numbers after this one.
        end: The number of its last event.
        suspects: How many of the other events have failed before, and so come one by one.
        first_new: The index of the first event that the tables had not counted before, or None.
    """

    member: ConsumerMember
    batch: Batch
    skipped: int = 0
    start: int = 0
    end: int = 0
    suspects: int = 0
    first_new: int | None = None

    @property
    def partition(self) -> MemberPartition:
        """Its partition."""
        return MemberPartition(self.member, self.batch.partition)

    @property
    def size(self) -> int:
        """How many of its events were not handled when it was last opened."""
        return len(self.batch.messages) - self.skipped

    def shares_lease(self, other: TakenBatch) -> bool:
        """Tell whether two batches can be acknowledged together."""
        return self.partition == other.partition and self.batch.lease == other.batch.lease

    def open(self, start: int) -> None:
        """Give its events the numbers after *start*."""
        self.start = start
        self.end = start + self.size

    def set_aside(self, handled: int, singly: int) -> None:
        """Take its numbers away. The arguments are the attributes of its consumer."""
        first = max(handled, self.start)
        self.skipped += first - self.start
        self.suspects = max(0, min(singly, self.end) - first)
        self.start = self.end = 0
        self.first_new = None

    def position(self, number: int) -> Position:
        """Return where the event of this number is."""
        return Position(self.member, self.batch, self.skipped + number - self.start - 1)

    def acknowledge(self, number: int, outputs: Sequence[Output] = ()) -> bool:
        """Acknowledge its events up to this number; return whether to continue with the others."""
        return self.member.acknowledge(self.batch, self.skipped + number - self.start, outputs)

    def renew(self) -> bool:
        """Renew the lease of a batch that is set aside; return whether the member still has it."""
        return self.member.acknowledge(self.batch, self.skipped)
