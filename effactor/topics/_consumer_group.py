"""`ConsumerGroup`: assigns messages to the members of a consumer group.

Each message is delivered to one member, and again until it is acknowledged. Each partition belongs
to the member that has its lease. Members take free partitions up to their share, and more only if
no other member takes them for the time of a lease. In each partition one message is handled at a
time, so messages with the same key stay in order.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Generic, NamedTuple, final

from effactor.programs._typevars import M

if TYPE_CHECKING:
    from collections.abc import Sequence


MOST: Final = 100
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
class _Partition(Generic[M]):
    """What a group knows of a partition."""

    holder: M | None = None
    is_busy: bool = False  # whether the holder handles messages from `next` on
    lease: int = 0
    # Since when it is free and has messages, and members have left it to others.
    left_since: float | None = None
    next: int  # offset of the first message that is not acknowledged
    seen: int  # offset of the first message that no member has had
    taken: int  # offset behind the last message that the holder has
    attempts: int = 0  # how often the message at `next` was tried
    until: float = 0.0  # when the holder's lease ends

    def is_free(self, now: float) -> bool:
        """Whether any member may take the partition: it has no holder, or the lease has ended."""
        return self.holder is None or self.until <= now


@final
class ConsumerGroup(Generic[M]):
    """The rules of one group of one topic. Members may be any objects.

    Times are in seconds, on any clock that only moves forward.
    """

    def __init__(self, first: Sequence[int]) -> None:
        """Begin with the message of this offset in each partition."""
        self.members: Final[dict[M, float]] = {}  # with the seconds of their leases
        self._partitions = [_Partition[M](next=at, seen=at, taken=at) for at in first]
        self._turn = 0  # where the search for a message begins, so that no partition starves

    def join(self, member: M, lease: float) -> None:
        """Add a member, which may take *lease* seconds for a message."""
        self.members[member] = lease

    def leave(self, member: M, *, is_tried: bool = True) -> None:
        """Take a member out, if it is still there, as `Member.leave`. Its partitions are free."""
        self.members.pop(member, None)
        for partition in self._partitions:
            if partition.holder == member:
                partition.attempts -= partition.is_busy and partition.attempts > 0 and not is_tried
                partition.holder, partition.is_busy = None, False

    @property
    def share(self) -> int:
        """How many partitions a member may hold."""
        return -(-len(self._partitions) // max(1, len(self.members)))

    def _held(self, member: M, now: float) -> int:
        return sum(p.holder == member and p.until > now for p in self._partitions)

    def take(
        self, member: M, ends: Sequence[int], now: float, *, ahead: bool = False
    ) -> Assigned | None:
        """Find the next messages for a member.

        Returns:
            The messages; None if there are none that this member may have now.
        """
        partitions = self._partitions
        for turn in range(self._turn, self._turn + len(partitions)):
            number = turn % len(partitions)
            partition = partitions[number]
            if partition.next >= ends[number]:
                continue
            lease = self.members[member]
            if partition.holder == member and partition.is_busy and ahead:
                first, end = partition.taken, min(ends[number], partition.taken + MOST)
                if first < end:
                    partition.taken, partition.until = end, now + lease
                    partition.seen = max(partition.seen, end)
                    return Assigned(number, first, end, 0, partition.lease)
                continue
            if partition.is_free(now):
                if self._held(member, now) >= self.share:
                    since = partition.left_since = partition.left_since or now
                    if now < since + lease:
                        continue
            elif partition.holder != member or partition.is_busy:
                continue
            self._turn = number + 1
            partition.holder, partition.is_busy, partition.left_since = member, True, None
            partition.until = now + lease
            partition.lease += 1
            partition.attempts += 1
            first, attempts = partition.next, partition.attempts - 1
            # What a member has left comes one by one: a message that takes too long, or stops who
            # handles it, does so alone then, and its own attempts are counted.
            most = 1 if first < partition.seen else MOST
            end = partition.taken = min(ends[number], first + most)
            partition.seen = max(partition.seen, end)
            return Assigned(number, first, end, attempts, partition.lease)
        return None

    def acknowledge(
        self, member: M, assigned: Assigned, end: int, now: float, *, releases: bool = False
    ) -> bool:
        """Learn that a member has handled its messages before the offset *end*.

        With *releases*, it gives the partition back, unless it has taken later messages ahead.

        Returns:
            Whether it may go on with the others. It must not if another lease of the partition has
            started, because then this call has no effect, or if the partition goes to a new member.
        """
        partition = self._partitions[assigned.partition]
        if partition.lease != assigned.lease or not partition.is_busy:
            return False
        if end > partition.next:
            partition.next, partition.attempts = end, 0
        partition.until = now + self.members[member]
        # Members have joined since it took them.
        has_too_many = len(self.members) > 1 and self._held(member, now) > self.share
        if has_too_many or (releases and assigned.end == partition.taken):
            partition.holder = None
        partition.is_busy = partition.holder is not None and partition.next < partition.taken
        if partition.is_busy:
            partition.attempts = partition.attempts or 1  # this member has the next one
        return partition.is_busy and end < assigned.end

    def count_attempt(self, number: int) -> None:
        """Learn that the holder of a partition tries its next message again."""
        self._partitions[number].attempts += 1

    def attempts(self, number: int) -> int:
        """Return how often the next message of a partition was tried."""
        return self._partitions[number].attempts

    @property
    def is_busy(self) -> bool:
        """Whether some member has messages."""
        return any(partition.is_busy for partition in self._partitions)

    def skip_to(self, number: int, offset: int) -> None:
        """Learn that a partition has lost its messages before *offset*."""
        partition = self._partitions[number]
        if partition.next < offset:
            partition.next, partition.attempts = offset, 0

    def acknowledged(self, partition: int) -> int:
        """Return the offset of the first message of a partition that is not acknowledged."""
        return self._partitions[partition].next

    def behind(self, ends: Sequence[int]) -> tuple[int, ...]:
        """Return how many messages of each partition are not acknowledged."""
        return tuple(end - each.next for each, end in zip(self._partitions, ends, strict=True))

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
