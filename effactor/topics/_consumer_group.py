"""`ConsumerGroup`: assigns messages to the members of a consumer group.

Each message is delivered to one member, and again until it is acknowledged. Each partition belongs
to the member that has its lease. Members take free partitions up to their share, and more only if
no other member takes them for the time of a lease. In each partition one message is handled at a
time, so messages with the same key stay in order.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil
from typing import TYPE_CHECKING, Final, Generic, NamedTuple, final

from effactor._internal.typevars import M

if TYPE_CHECKING:
    from collections.abc import Sequence


MAX_BATCH_SIZE: Final = 100
"""The maximum number of messages in a batch."""


class Assigned(NamedTuple):
    """Messages of one partition that are assigned to a member.

    Attributes:
        partition: Number of the partition.
        first: Offset of the first message in it.
        end: Offset behind the last one.
        attempts: How often the first message was delivered before.
        lease: Number of the lease, which no other has.
    """

    partition: int
    first: int
    end: int
    attempts: int
    lease: int


@dataclass(eq=False, slots=True, kw_only=True)
class _PartitionState(Generic[M]):
    """What a group knows of a partition."""

    holder: M | None = None
    is_busy: bool = False  # whether the holder handles messages from `next` on
    lease: int = 0
    # Since when it is free and has messages, but only members with a full share have asked for it.
    left_since: float | None = None
    next: int  # offset of the first message that is not acknowledged
    seen: int  # offset of the first message that no member has had
    taken: int  # offset behind the last message that the holder has
    attempts: int = 0  # how often the message at `next` was tried
    until: float = 0.0  # when the holder's lease ends

    def is_free(self, now: float) -> bool:
        """Whether any member may take the partition: it has no holder, or the lease has ended."""
        return self.holder is None or self.until <= now

    def take_up_to(self, end: int, until: float) -> None:
        """Record that the holder has the messages before *end*, and extend its lease."""
        self.taken = end
        self.seen = max(self.seen, end)
        self.until = until


@final
class ConsumerGroup(Generic[M]):
    """The rules of one group of one topic. Members may be any objects.

    Times are in seconds, on any clock that only moves forward.
    """

    def __init__(self, first: Sequence[int]) -> None:
        """Begin with the message of this offset in each partition."""
        self.members: Final[dict[M, float]] = {}  # with the seconds of their leases
        self._partitions = [_PartitionState[M](next=at, seen=at, taken=at) for at in first]
        self._turn = 0  # where the search for a message begins, so that no partition starves

    def join(self, member: M, lease: float) -> None:
        """Add a member, which may take *lease* seconds for a message."""
        self.members[member] = lease

    def leave(self, member: M, *, is_tried: bool = True) -> None:
        """Take a member out, if it is still there, as `Member.leave`. Its partitions are free."""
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

    def _held(self, member: M, now: float) -> int:
        """Count the partitions for which a member has a lease that has not ended."""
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
        """Find the next messages for a member, *most* of them at most.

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
                # `next` is further on if the partition has lost messages that nobody had taken.
                first = max(partition.taken, partition.next)
                end = min(ends[number], first + most)
                if first < end:
                    partition.take_up_to(end, until)
                    return Assigned(number, first, end, 0, partition.lease)
            elif self._may_take(member, partition, now):
                self._turn = number + 1
                first = partition.next
                earlier_attempts = partition.attempts
                # Messages that a member has had before are delivered one at a time. So one that
                # takes too long or stops its handler fails alone, and its attempts are counted.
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
        """Return whether a member may begin a new lease of a partition."""
        if not partition.is_free(now):
            return partition.holder == member and not partition.is_busy
        if self._held(member, now) < self.share:
            return True
        # The member has its share, so it leaves the partition to others for the time of one lease.
        if partition.left_since is None:
            partition.left_since = now
        return now >= partition.left_since + self.members[member]

    def acknowledge(
        self, member: M, assigned: Assigned, end: int, now: float, *, releases: bool = False
    ) -> bool:
        """Learn that a member has handled its messages before the offset *end*.

        With *releases*, it gives the partition back, unless it has taken later messages ahead.

        Returns:
            Whether it may continue with the others. It must not if the partition goes to a new
            member, or if another lease of the partition has started; then this call has no effect.
        """
        partition = self._partitions[assigned.partition]
        if partition.lease != assigned.lease or not partition.is_busy:
            return False
        if end > partition.next:
            partition.next = end
            partition.attempts = 0
        partition.until = now + self.members[member]
        # Its share is smaller if other members have joined since it took its partitions.
        has_too_many = len(self.members) > 1 and self._held(member, now) > self.share
        if has_too_many or (releases and assigned.end == partition.taken):
            partition.holder = None
        partition.is_busy = partition.holder is not None and partition.next < partition.taken
        if partition.is_busy and partition.attempts == 0:
            partition.attempts = 1  # this member already has the next message
        return partition.is_busy and end < assigned.end

    def count_attempt(self, number: int) -> None:
        """Learn that the holder of a partition tries its next message again."""
        self._partitions[number].attempts += 1

    def ended_attempts(self, number: int) -> int:
        """Return how often the next message of a partition was tried, without a running attempt."""
        partition = self._partitions[number]
        return partition.attempts - 1 if partition.is_busy else partition.attempts

    @property
    def is_busy(self) -> bool:
        """Whether some member has messages."""
        return any(partition.is_busy for partition in self._partitions)

    def holders(self) -> list[M]:
        """List the holder of each partition that has one."""
        return [partition.holder for partition in self._partitions if partition.holder is not None]

    def has_free_messages(self, ends: Sequence[int], now: float) -> bool:
        """Return whether a member without partitions could take a message now."""
        return any(
            partition.next < end and partition.is_free(now)
            for partition, end in zip(self._partitions, ends, strict=True)
        )

    def skip_to(self, number: int, offset: int) -> None:
        """Learn that a partition has lost its messages before *offset*."""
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
        """Return whether a member still has messages under a lease."""
        partition = self._partitions[number]
        return partition.holder == member and partition.lease == lease and partition.is_busy

    def next_change(self, ends: Sequence[int], now: float) -> float | None:
        """Return when time alone lets a member take a message that none can take now, or None."""
        changes: list[float] = []
        for partition, end in zip(self._partitions, ends, strict=True):
            since = partition.left_since
            if since is not None:
                changes += [since + lease for lease in self.members.values()]
            elif partition.next < end:
                changes.append(partition.until)
        return min([change for change in changes if change > now], default=None)
