"""`AssignedPartition`: the buffered records and the commit state of one Kafka partition.

A handler that blocks the event loop for longer than `max.poll.interval.ms` costs its process all
partitions, and would then do the same to every later owner. So we commit the attempt count together
with the offset, as the offset's metadata.

- When the event loop is blocked, we do not know which record caused it. All records that were
  delivered but not committed become *suspects*. That does not count as an attempt.
- A suspect is delivered alone, after all earlier records are committed, and while the process
  handles no other suspect. If the event loop is blocked again, that counts as an attempt for this
  record.
- An attempt that is interrupted by a rebalance is not counted.
"""

import re
from bisect import bisect_left
from collections import deque
from dataclasses import dataclass, field
from time import monotonic
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, final

from effactor_interpreters.brokers.kafka.clients import kafka

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.consumer_group import KafkaMember
    from effactor_interpreters.brokers.kafka.records import KafkaRecord

_METADATA: Final = re.compile(r"effactor attempts=(\d+) suspects-end=(\d+)")
# How many seconds we wait for a record that is suspected of having blocked the event loop. Such
# records are retried one at a time. After this timeout we deliver the next record anyway, because
# the current handler may be waiting for that record to be handled.
_SUSPECT_TIMEOUT: Final = 5


class Checkpoint(NamedTuple):
    """The state that we commit to Kafka for one partition.

    Attributes:
        offset: The offset at which the next owner starts reading.
        attempts: How many attempts at the record at `offset` have failed.
        suspects_end: The records from `offset` up to this offset (exclusive) may have blocked an
            event loop, and must be retried one at a time. 0 if there are no such records.
    """

    offset: int
    attempts: int = 0
    suspects_end: int = 0

    @classmethod
    def parse(cls, offset: int, metadata: str | None) -> Self:
        """Parse a committed offset and its metadata. Metadata from other programs is ignored."""
        found = _METADATA.fullmatch(metadata or "")
        if found is None:
            return cls(offset)
        return cls(offset, attempts=int(found[1]), suspects_end=int(found[2]))

    def for_commit(self, topic: str, partition: int) -> Any:
        """Convert this checkpoint to a `TopicPartition` that can be committed."""
        if not self.attempts and not self.suspects_end:
            return kafka.TopicPartition(topic, partition, self.offset)
        metadata = f"effactor attempts={self.attempts} suspects-end={self.suspects_end}"
        return kafka.TopicPartition(topic, partition, self.offset, metadata)

    def merged(self, other: Checkpoint | None) -> Checkpoint:
        """Combine two checkpoints for the same offset by taking the maximum of each field.

        Return `self` if *other* is None or has a different offset.
        """
        if other is None or other.offset != self.offset:
            return self
        attempts = max(self.attempts, other.attempts)
        return Checkpoint(self.offset, attempts, max(self.suspects_end, other.suspects_end))


@final
@dataclass(eq=False, kw_only=True)
class AssignedPartition:
    """A partition that is assigned to this process until the next rebalance.

    `ConsumerGroup` does not use Kafka's numbering. It identifies the partition by `index`, and
    numbers its records consecutively from 0.
    """

    number: int
    index: int
    inherited: Checkpoint  # the state that the partition's previous owner left behind
    committed: Checkpoint  # set by the consumer thread as soon as Kafka confirms a commit
    end: int  # the offset just after everything fetched so far, including transaction markers
    # The fetched records that are not acknowledged yet.
    records: deque[KafkaRecord] = field(default_factory=deque[Any])
    size: int = 0  # the total size of the values in `records`, in bytes
    acknowledged: int = 0  # how many records were acknowledged since the partition was assigned
    taken: int = 0  # how many records were delivered to members since the partition was assigned
    taken_end: int = 0  # the Kafka offset just after the last delivered record
    owner: KafkaMember | None = None  # the local member that last took this partition
    epoch: int = 0
    uncommitted: int = 0  # how many acknowledgements have outputs that are not committed yet
    is_revoked: bool = False
    # The numbers of the undelivered records before which Kafka has deleted unread records.
    gaps: list[int] = field(default_factory=list[int])

    @property
    def offset(self) -> int:
        """The offset of the first record that is not acknowledged."""
        return self.records[0].offset() if self.records else self.end

    @property
    def has_suspects(self) -> bool:
        """Whether the next record is suspected of blocking the event loop.

        That is the case if the record was delivered, but not committed, when a worker's event loop
        stopped responding.
        """
        return self.offset < self.inherited.suspects_end

    def checkpoint(self, offset: int, attempts: int) -> Checkpoint:
        """Build the checkpoint for resuming at *offset*, whose record failed *attempts* times."""
        suspects_end = self.inherited.suspects_end
        own = Checkpoint(offset, attempts, suspects_end if offset < suspects_end else 0)
        return own.merged(self.inherited)

    def add(self, records: list[KafkaRecord], oldest: int) -> None:
        """Append newly fetched records to the buffer. *oldest* is Kafka's oldest offset.

        Compaction and transactions leave out offsets too. So a jump is a gap only if it passes over
        the offset just before *oldest*.
        """
        if self.end < oldest:
            index = bisect_left(records, oldest - 1, key=kafka.Message.offset)
            if index < len(records) and records[index].offset() >= oldest:
                self.gaps.append(self.acknowledged + len(self.records) + index)
        self.records += records
        self.size += sum(map(len, records))
        self.end = records[-1].offset() + 1

    def remove_up_to(self, acknowledged: int) -> None:
        """Remove acknowledged records from the buffer. *acknowledged* is the total count so far."""
        for _ in range(acknowledged - self.acknowledged):
            self.size -= len(self.records.popleft())
        self.acknowledged = acknowledged


class _SuspectedRecord(NamedTuple):
    partition: AssignedPartition
    offset: int
    taken_at: float


@final
class Suspects:
    """Lets an event loop handle only one "suspect" record at a time, across all groups.

    A suspect is a record that may have blocked an event loop before. Handling suspects one at a
    time reveals which record is responsible.
    """

    def __init__(self) -> None:
        self._last: _SuspectedRecord | None = None

    @property
    def may_hand_out(self) -> bool:
        """Whether we may deliver the next record that is suspected of blocking the event loop."""
        last = self._last
        if last is None or last.partition.is_revoked or last.partition.offset > last.offset:
            return True
        return monotonic() > last.taken_at + _SUSPECT_TIMEOUT

    def hand_out(self, partition: AssignedPartition) -> None:
        """Note that *partition*'s next record is being delivered as a suspect.

        A suspect is a record whose handler may have blocked the event loop before.
        """
        self._last = _SuspectedRecord(partition, partition.offset, monotonic())

    def flag_suspects(self, partition: AssignedPartition) -> Checkpoint | None:
        """Return a checkpoint that marks the uncommitted records as suspects.

        A suspect is a delivered record whose handler might be blocking the event loop. Return None
        if all delivered records of *partition* are committed.

        This runs on the consumer thread. It needs no lock, because it reads only attributes that
        are assigned atomically.
        """
        offset, attempts, _ = partition.committed
        if partition.taken_end <= offset:
            return None
        last = self._last
        if last is not None and last.partition is partition and last.offset == offset:
            attempts += 1
        suspects_end = max(partition.taken_end, partition.inherited.suspects_end)
        return Checkpoint(offset, attempts, suspects_end)
