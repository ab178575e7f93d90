"""The rules of consumer groups, with members that leave, pause and handle messages twice."""

from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from effactor.topics._consumer_group import Assigned, ConsumerGroup

LEASE = 10.0
numbers = st.integers(0, 5)


class Members(RuleBasedStateMachine):
    """Members take and acknowledge messages while time passes and others join and leave."""

    def __init__(self) -> None:
        super().__init__()
        self.now = 0.0
        self.joined = 0
        # What members handle: who, what, and before which offset they have handled it.
        self.taken: list[tuple[int, Assigned, int]] = []

    @initialize(partitions=st.integers(1, 4))
    def begin(self, partitions: int) -> None:
        self.ends = [0] * partitions
        self.handled = [0] * partitions  # before which offset somebody has handled all
        self.leases = [0] * partitions
        self.group = ConsumerGroup[int](self.ends)

    @rule(number=numbers, count=numbers)
    def publish(self, number: int, count: int) -> None:
        self.ends[number % len(self.ends)] += count

    @rule()
    def join(self) -> None:
        self.joined += 1
        self.group.join(self.joined, LEASE)

    @precondition(lambda self: self.group.members)
    @rule(number=numbers)
    def leave(self, number: int) -> None:
        self.group.leave(self._member(number))

    @precondition(lambda self: self.group.members)
    @rule(number=numbers)
    def take(self, number: int) -> None:
        member = self._member(number)
        assigned = self.group.take(member, self.ends, self.now)
        if assigned is not None:
            assert assigned.first == self.group.acknowledged(assigned.partition)
            self.leases[assigned.partition] = assigned.lease
            self.taken.append((member, assigned, assigned.first))

    @precondition(lambda self: self.taken)
    @rule(number=numbers, count=numbers)
    def handle(self, number: int, count: int) -> None:
        member, assigned, before = self.taken.pop(number % len(self.taken))
        partition = assigned.partition
        end = min(before + count, assigned.end)
        # In order, whoever handles them: nobody is ahead of all that was handled before.
        assert before <= self.handled[partition]
        self.handled[partition] = max(self.handled[partition], end)
        old = self.group.acknowledged(partition)
        continues = self.group.acknowledge(member, assigned, end, self.now)
        has_lease = self.leases[partition] == assigned.lease
        assert self.group.acknowledged(partition) in ({old, end} if has_lease else {old})
        if continues:
            assert has_lease
            assert end < assigned.end
            self.taken.append((member, assigned, end))

    @rule(seconds=st.sampled_from((1.0, LEASE)))
    def wait(self, seconds: float) -> None:
        self.now += seconds

    def _member(self, number: int) -> int:
        members = list(self.group.members)
        return members[number % len(members)]

    @invariant()
    def what_is_acknowledged_was_handled(self) -> None:
        for partition, end in enumerate(getattr(self, "handled", ())):
            assert self.group.acknowledged(partition) <= end

    def teardown(self) -> None:
        """None is lost: a member that stays gets all that is left."""
        if not hasattr(self, "group"):
            return
        for member in list(self.group.members):
            self.group.leave(member)
        self.group.join(0, LEASE)
        while (assigned := self.group.take(0, self.ends, self.now)) is not None:
            assert not self.group.acknowledge(0, assigned, assigned.end, self.now)
        assert [self.group.acknowledged(number) for number in range(len(self.ends))] == self.ends


TestMembers: Any = Members.TestCase


def group_of(members: int, partitions: int, messages: int = 9) -> tuple[Any, list[int]]:
    group = ConsumerGroup[int]([0] * partitions)
    for member in range(members):
        group.join(member, LEASE)
    return group, [messages] * partitions


@pytest.mark.parametrize(
    ("members", "partitions", "share"), [(1, 4, 4), (2, 4, 2), (3, 4, 2), (9, 4, 1)]
)
def test_a_member_takes_free_partitions_up_to_its_share(
    members: int, partitions: int, share: int
) -> None:
    group, ends = group_of(members, partitions)
    taken = [group.take(0, ends, 0.0) for _ in range(partitions)]
    assert sum(assigned is not None for assigned in taken) == share


def test_a_member_does_not_take_messages_ahead_that_the_partition_has_lost() -> None:
    group, _ = group_of(1, 1)
    group.take(0, [2], 0.0)
    group.skip_to(0, 5)
    assert group.take(0, [8], 0.0, ahead=True).first == 5


def test_a_member_may_take_messages_ahead_of_what_it_acknowledges() -> None:
    group, _ = group_of(2, 1)
    first = group.take(0, [2], 0.0)
    assert group.take(0, [3], 0.0) is None
    second = group.take(0, [3], LEASE, ahead=True)  # it was late, but nobody else has come
    assert second.first == 2
    assert second.end == 3
    assert group.take(1, [3], LEASE) is None
    assert not group.acknowledge(0, first, 2, LEASE)
    assert group.take(0, [3], LEASE) is None
    assert not group.acknowledge(0, second, 3, LEASE)
    assert group.acknowledged(0) == 3


def test_a_partition_goes_back_when_members_have_joined() -> None:
    group, ends = group_of(1, 2)
    both = [group.take(0, ends, 0.0) for _ in ends]
    group.join(1, LEASE)
    assert group.take(1, ends, 1.0) is None
    assert [group.acknowledge(0, assigned, 1, 1.0) for assigned in both] == [False, True]
    assert group.take(1, ends, 1.0) == (0, 1, 2, 0, 2)


def test_who_wakes_after_its_lease_acknowledges_nothing() -> None:
    group, ends = group_of(2, 1)
    first = group.take(0, ends, 0.0)
    assert group.take(1, ends, LEASE - 1) is None
    assert group.next_change(ends, LEASE - 1) == LEASE
    second = group.take(1, ends, LEASE)
    assert first.first == 0
    assert second.first == 0
    assert second.attempts == 1
    assert not group.acknowledge(0, first, 5, LEASE)
    assert group.acknowledged(0) == 0
    group.acknowledge(1, second, 1, LEASE)
    assert group.acknowledged(0) == 1


def test_a_member_that_never_takes_starves_no_partition() -> None:
    group, ends = group_of(2, 2)
    own = group.take(0, ends, 0.0)
    assert group.take(0, ends, 0.0) is None
    assert group.next_change(ends, 0.0) == LEASE
    assert group.take(0, ends, LEASE).partition != own.partition


def test_messages_for_a_holder_that_does_not_take_them_go_to_others_after_its_lease() -> None:
    group, _ = group_of(2, 1)
    assert not group.acknowledge(0, group.take(0, [1], 0.0), 1, 0.0)
    assert group.take(1, [1], 1.0) is None
    assert group.next_change([1], 1.0) is None
    assert group.take(1, [2], 1.0) is None
    assert group.next_change([2], 1.0) == LEASE
    assert group.take(1, [2], LEASE).first == 1


def test_the_next_change_is_in_the_future_whatever_leases_members_have() -> None:
    group, ends = group_of(2, 2)
    group.join(2, 5 * LEASE)
    group.take(2, ends, 0.0)
    assert group.take(2, ends, 0.0) is None
    assert [group.next_change(ends, now) for now in (0.0, LEASE)] == [LEASE, 5 * LEASE]


@pytest.mark.parametrize("start", [0.0, 100.0])
def test_a_member_takes_more_than_its_share_after_the_time_of_one_lease(start: float) -> None:
    group, ends = group_of(2, 2)
    first = group.take(0, ends, start)
    assert group.take(0, ends, start) is None
    assert group.acknowledge(0, first, 1, start + LEASE / 2)
    assert group.take(0, ends, start + LEASE / 2) is None
    assert group.take(0, ends, start + LEASE) is not None


def test_what_a_member_has_left_comes_one_by_one() -> None:
    group, ends = group_of(2, 1)
    first = group.take(0, ends, 0.0)
    assert group.acknowledge(0, first, 1, 0.0)
    ends = [12]
    taken: list[tuple[int, int]] = []
    while (assigned := group.take(1, ends, LEASE)) is not None:
        taken.append((assigned.first, assigned.end))
        assert not group.acknowledge(1, assigned, assigned.end, LEASE)
    assert taken == [*((offset, offset + 1) for offset in range(1, 9)), (9, 12)]


def test_members_that_die_of_a_message_count_as_attempts() -> None:
    group, ends = group_of(0, 1)
    for member in range(4):
        group.join(member, LEASE)
        assigned = group.take(member, ends, 0.0)
        assert assigned.attempts == member
        group.acknowledge(member, assigned, 0, 0.0)
        group.leave(member)


def test_what_a_full_partition_loses_lets_nobody_else_handle_its_messages() -> None:
    group, ends = group_of(1, 1)
    assigned = group.take(0, ends, 0.0)
    group.skip_to(0, 2)
    assert group.take(0, ends, 0.0) is None
    assert group.acknowledge(0, assigned, 1, 0.0)
    assert group.acknowledged(0) == 2
    assert not group.acknowledge(0, assigned, 9, 0.0)
    assert group.acknowledged(0) == 9
