"""`ConsumerGroup`: assigns messages to the members of a consumer group.

Each message is delivered to one member, and again until it is acknowledged. Each partition belongs
to the member that has its lease. Members take free partitions up to their share, and more only if
no other member takes them for the time of a lease. In each partition one message is handled at a
time, so messages with the same key stay in order.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil
from typing import Final, NamedTuple, final

MAX_BATCH_SIZE: Final = 100
"""The maximum number of messages in a batch."""


class Assigned(NamedTuple):
    """A range of messages in one partition that is assigned to a group member.

    Attributes:
        first: The offset of the first message.
        end: The offset just after the last message.
        attempts: How many times the first message was delivered before.
        lease: A number that identifies this lease of the partition.
    """

    partition: int
    first: int
    end: int
    attempts: int
    lease: int


@dataclass(eq=False, slots=True, kw_only=True)
class _PartitionState[M]:
    """A consumer group's progress in one partition, and who holds that partition's lease."""

    holder: M | None = None
    is_busy: bool = False  # whether the lease holder has unacknowledged messages
    lease: int = 0
    # The time at which a member first skipped this free partition because the member already had
    # its fair share. If nobody else takes the partition within one lease period, that member may
    # take it anyway.
    left_since: float | None = None
    next: int  # offset of the first message that is not acknowledged
    seen: int  # offset of the first message that was never delivered
    taken: int  # offset just after the last message delivered to the lease holder
    attempts: int = 0  # how many times the first unacknowledged message was tried
    until: float = 0.0  # when the holder's lease ends

    def is_free(self, now: float) -> bool:
        """Whether any member may take the partition: it has no holder, or the lease has ended."""
        return self.holder is None or self.until <= now

    def take_up_to(self, end: int, until: float) -> None:
        """Record that the messages before offset *end* were delivered, and extend the lease."""
        self.taken = end
        self.seen = max(self.seen, end)
        self.until = until


@final
class ConsumerGroup[M]:
    """Tracks the leases and offsets of one group in one topic. Members may be any objects.

    Times are in seconds, on any clock that only moves forward.
    """

    def __init__(self, first: Sequence[int]) -> None:
        """Create a group that starts at offset `first[i]` in partition i."""
        self.members: Final[dict[M, float]] = {}  # maps each member to its lease duration
        self._partitions = [_PartitionState[M](next=at, seen=at, taken=at) for at in first]
        # The partition that `take` tries first. It rotates, so that no partition starves.
        self._turn = 0

    def join(self, member: M, lease: float) -> None:
        """Add a member that loses its messages if it is silent for *lease* seconds."""
        self.members[member] = lease

    def leave(self, member: M, *, is_tried: bool = True) -> None:
        """Remove *member*, if present, and free its partitions.

        If *is_tried* is false, its unacknowledged delivery does not count as an attempt.
        """
        self.members.pop(member, None)
        for partition in self._partitions:
            if partition.holder == member:
                if partition.is_busy and partition.attempts > 0 and not is_tried:
                    partition.attempts -= 1  # `take` has counted an attempt that did not happen
                partition.holder = None
                partition.is_busy = False

    @property
    def share(self) -> int:
        """How many partitions a member may hold."""
        return ceil(len(self._partitions) / max(1, len(self.members)))

    def _count_leases(self, member: M, now: float) -> int:
        """Count the partitions on which *member* holds an unexpired lease."""
        return sum(
            1
            for partition in self._partitions
            if partition.holder == member and partition.until > now
        )

    def take(
        self,
        member: M,
        ends: Sequence[int],
        now: float,
        *,
        ahead: bool = False,
        most: int = MAX_BATCH_SIZE,
    ) -> Assigned | None:
        """Assign up to *most* messages from one partition to *member*.

        Returns:
            The messages; None if there are none that this member may have now.
        """
        partitions = self._partitions
        for turn in range(self._turn, self._turn + len(partitions)):
            number = turn % len(partitions)
            partition = partitions[number]
            if partition.next >= ends[number]:
                continue
            until = now + self.members[member]
            if ahead and partition.is_busy and partition.holder == member:
                # Continue after the last delivered message (`taken`). If the partition was full and
                # has dropped messages beyond that point, continue at the oldest remaining message
                # (`next`).
                first = max(partition.taken, partition.next)
                end = min(ends[number], first + most)
                if first < end:
                    partition.take_up_to(end, until)
                    return Assigned(number, first, end, 0, partition.lease)
            elif self._may_take(member, partition, now):
                self._turn = number + 1
                first = partition.next
                earlier_attempts = partition.attempts
                # Redeliver messages one at a time. Then a message that takes too long or kills its
                # handler fails on its own, and we can count its attempts.
                size = 1 if first < partition.seen else most
                end = min(ends[number], first + size)
                partition.holder = member
                partition.is_busy = True
                partition.left_since = None
                partition.lease += 1
                partition.attempts += 1
                partition.take_up_to(end, until)
                return Assigned(number, first, end, earlier_attempts, partition.lease)
        return None

    def _may_take(self, member: M, partition: _PartitionState[M], now: float) -> bool:
        """Return whether *member* is allowed to start a new lease on *partition*."""
        if not partition.is_free(now):
            return partition.holder == member and not partition.is_busy
        if self._count_leases(member, now) < self.share:
            return True
        # The member already has its fair share of partitions. Give the other members one lease
        # period to take this partition first.
        if partition.left_since is None:
            partition.left_since = now
        return now >= partition.left_since + self.members[member]

    def acknowledge(
        self, member: M, assigned: Assigned, end: int, now: float, *, releases: bool = False
    ) -> bool:
        """Record that *member* has handled its messages before the offset *end*.

        If *releases* is true, the member also gives up the partition, unless it has already fetched
        later messages. The call has no effect if a newer lease has started.

        Returns:
            Whether the member may continue with the rest of *assigned*. It must not if it has lost
            the lease, or if the partition now goes to another member.
        """
        partition = self._partitions[assigned.partition]
        if partition.lease != assigned.lease or not partition.is_busy:
            return False
        if end > partition.next:
            partition.next = end
            partition.attempts = 0
        partition.until = now + self.members[member]
        # The member may hold more than its fair share of partitions if others have joined since.
        has_too_many = len(self.members) > 1 and self._count_leases(member, now) > self.share
        if has_too_many or (releases and assigned.end == partition.taken):
            partition.holder = None
        partition.is_busy = partition.holder is not None and partition.next < partition.taken
        if partition.is_busy and partition.attempts == 0:
            # The member has already received the next message as part of a batch. Count that
            # delivery as the message's first attempt.
            partition.attempts = 1
        return partition.is_busy and end < assigned.end

    def renew(self, member: M, number: int, lease: int, now: float) -> bool:
        """Extend a lease on partition *number*, if *member* still `holds` it. Return whether so."""
        if not self.holds(member, number, lease):
            return False
        self._partitions[number].until = now + self.members[member]
        return True

    def count_attempt(self, number: int) -> None:
        """Count another attempt at the first unacknowledged message in partition *number*."""
        self._partitions[number].attempts += 1

    def ended_attempts(self, number: int) -> int:
        """Return the number of finished attempts at a partition's first unacknowledged message."""
        partition = self._partitions[number]
        return partition.attempts - 1 if partition.is_busy else partition.attempts

    @property
    def is_busy(self) -> bool:
        """Whether any member has unacknowledged messages."""
        return any(partition.is_busy for partition in self._partitions)

    def holders(self) -> list[M]:
        """Return the members that hold partitions, once for each partition held."""
        return [partition.holder for partition in self._partitions if partition.holder is not None]

    def has_free_messages(self, ends: Sequence[int], now: float) -> bool:
        """Return whether any message is available now to a member that holds no partition yet."""
        return any(
            partition.next < end and partition.is_free(now)
            for partition, end in zip(self._partitions, ends, strict=True)
        )

    def skip_to(self, number: int, offset: int) -> None:
        """Skip the messages before *offset* in partition *number*, because they were dropped."""
        partition = self._partitions[number]
        if partition.next < offset:
            partition.next = offset
            partition.attempts = 0

    def acknowledged(self, partition: int) -> int:
        """Return the offset of the first message of a partition that is not acknowledged."""
        return self._partitions[partition].next

    def behind(self, ends: Sequence[int]) -> tuple[int, ...]:
        """Return how many messages of each partition are not acknowledged."""
        return tuple(
            end - partition.next for partition, end in zip(self._partitions, ends, strict=True)
        )

    def holds(self, member: M, number: int, lease: int) -> bool:
        """Return whether *member* still holds *lease*, and has unacknowledged messages under it."""
        partition = self._partitions[number]
        return partition.holder == member and partition.lease == lease and partition.is_busy

    def next_change(self, ends: Sequence[int], now: float) -> float | None:
        """Return the next time at which a timeout makes more messages available, or None.

        An example is the expiry of a lease.
        """
        changes: list[float] = []
        for partition, end in zip(self._partitions, ends, strict=True):
            since = partition.left_since
            if since is not None:
                changes += [since + lease for lease in self.members.values()]
            elif partition.next < end:
                changes.append(partition.until)
        return min([change for change in changes if change > now], default=None)


def backlog_fits(*, at_first: int, now: int, seconds_gone: float, seconds_left: float) -> bool:
    """Return whether a backlog will be handled in *seconds_left*, at its pace so far."""
    return seconds_left > 0 and now * seconds_gone <= (at_first - now) * seconds_left
