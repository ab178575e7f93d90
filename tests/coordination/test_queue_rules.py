"""The rules of a queue, against a model of plain lists."""

from typing import NamedTuple

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from effactor.coordination._queue import QueueEntry, QueueState


class Job(NamedTuple):
    """An item in the model. The smallest is taken first."""

    priority: float
    serial: int
    item: object


class Putter(NamedTuple):
    waiter: int
    item: object
    priority: float


class Queues(RuleBasedStateMachine):
    """Puts, gets and joins of numbered waiters, some of which go away again.

    The model keeps the items as one sorted list, and each line as a list.
    """

    def __init__(self) -> None:
        super().__init__()
        self.tested: QueueState[int] = QueueState(None, by_priority=False)
        self.capacity: int | None = None
        self.by_priority = False
        self.waiters = 0
        self.restored = 0  # items beyond the capacity
        # The model.
        self.serial = 0
        self.items: list[Job] = []
        self.getters: list[int] = []
        self.putters: list[Putter] = []
        self.joiners: list[int] = []
        self.in_progress: list[object] = []
        self.put_in: list[object] = []
        self.revoked: list[object] = []
        # Who was served, as the rules say.
        self.got: dict[int, QueueEntry] = {}
        self.let_in: dict[int, QueueEntry] = {}

    @initialize(capacity=st.none() | st.integers(1, 3), by_priority=st.booleans())
    def begin(self, capacity: int | None, by_priority: bool) -> None:
        self.capacity = capacity
        self.by_priority = by_priority
        self.tested = QueueState(capacity, by_priority=by_priority)

    def new_waiter(self) -> int:
        self.waiters += 1
        return self.waiters

    def model_put(self, item: object, priority: float) -> None:
        self.serial += 1
        self.put_in.append(item)
        self.items.append(Job(priority if self.by_priority else 0, self.serial, item))
        self.items.sort()

    def model_take(self) -> object:
        item = self.items.pop(0).item
        self.in_progress.append(item)
        return item

    def settled(self) -> None:
        """Serve whom the rules serve, and see that the model serves the same in this order."""
        for waiter, given in self.tested.settle():
            if self.getters and self.items:
                assert given is not None
                assert waiter == self.getters.pop(0)
                assert given.item == self.model_take()
                self.got[waiter] = given
            elif self.putters and (self.capacity is None or len(self.items) < self.capacity):
                first, item, priority = self.putters.pop(0)
                self.model_put(item, priority)
                assert given is not None
                assert waiter == first
                assert given.item == item
                self.let_in[waiter] = given
            else:
                assert not self.items
                assert not self.in_progress
                assert waiter == self.joiners.pop(0)
                assert given is None

    @rule(priority=st.integers(-1, 2))
    def put(self, priority: int) -> None:
        waiter = self.new_waiter()
        item = f"item {waiter}"
        full = self.capacity is not None and len(self.items) >= self.capacity
        assert self.tested.has_room is not full
        if full:
            self.tested.putters[waiter] = (item, priority)
            self.putters.append(Putter(waiter, item, priority))
        else:
            self.tested.put(item, priority)
            self.model_put(item, priority)
        self.settled()

    @rule()
    def get(self) -> None:
        waiter = self.new_waiter()
        if self.items:
            assert self.tested.take().item == self.model_take()
        else:
            self.tested.getters[waiter] = None
            self.getters.append(waiter)
        self.settled()

    @rule()
    def done(self) -> None:
        assert self.tested.done() is bool(self.in_progress)
        if self.in_progress:
            self.in_progress.pop()
        self.settled()

    @rule()
    def join(self) -> None:
        waiter = self.new_waiter()
        assert self.tested.is_finished is not bool(self.items or self.in_progress)
        if not self.tested.is_finished:
            self.tested.joiners[waiter] = None
            self.joiners.append(waiter)
        self.settled()

    @precondition(lambda self: self.getters or self.putters or self.joiners)
    @rule(data=st.data())
    def cancel(self, data: st.DataObject) -> None:
        waiter = data.draw(
            st.sampled_from(
                [*self.getters, *(putter.waiter for putter in self.putters), *self.joiners]
            )
        )
        (line,) = [line for line in self.tested.wait_queues() if waiter in line]
        del line[waiter]
        self.getters = [getter for getter in self.getters if getter != waiter]
        self.putters = [putter for putter in self.putters if putter.waiter != waiter]
        self.joiners = [joiner for joiner in self.joiners if joiner != waiter]
        self.settled()

    @precondition(lambda self: any(entry.item in self.in_progress for entry in self.got.values()))
    @rule(data=st.data())
    def give_back(self, data: st.DataObject) -> None:
        handed = [waiter for waiter, entry in self.got.items() if entry.item in self.in_progress]
        entry = self.got.pop(data.draw(st.sampled_from(handed)))
        self.in_progress.remove(entry.item)
        rank = entry.priority if self.by_priority else 0
        self.items.append(Job(rank, entry.serial, entry.item))
        self.items.sort()
        self.restored += 1
        self.tested.give_back(entry)
        self.settled()

    @precondition(lambda self: self.let_in)
    @rule(data=st.data())
    def revoke(self, data: st.DataObject) -> None:
        entry = self.let_in.pop(data.draw(st.sampled_from(sorted(self.let_in))))
        waiting = [job.item for job in self.items]
        assert self.tested.revoke(entry) is (entry.item in waiting)
        if entry.item in waiting:
            self.revoked.append(entry.item)
            self.items = [job for job in self.items if job.item != entry.item]
        self.settled()

    @invariant()
    def nobody_waits_for_what_is_there(self) -> None:
        rules = self.tested
        assert not (rules.getters and rules.items)
        assert not (rules.putters and rules.has_room)
        assert not (rules.joiners and rules.is_finished)

    @invariant()
    def no_item_is_lost_or_doubled(self) -> None:
        assert len(self.tested.items) == len(self.items)
        assert self.tested.in_progress == len(self.in_progress)
        inside = [job.item for job in self.items] + self.in_progress
        assert len(inside) == len(set(inside))

    @invariant()
    def there_is_no_more_than_the_capacity_but_for_what_was_given_back(self) -> None:
        if self.capacity is not None:
            assert len(self.tested.items) <= self.capacity + self.restored

    def teardown(self) -> None:
        order = [self.tested.take().item for _ in range(len(self.tested.items))]
        assert order == [job.item for job in self.items]


TestQueues = Queues.TestCase


def test_equal_priorities_leave_in_the_order_they_came() -> None:
    rules: QueueState[int] = QueueState(None, by_priority=True)
    for name, priority in (("c", 2), ("a", 1), ("b", 1), ("first", -0.5)):
        rules.put(name, priority)
    assert [rules.take().item for _ in range(4)] == ["first", "a", "b", "c"]


def test_items_that_cannot_be_compared_have_priorities_all_the_same() -> None:
    rules: QueueState[int] = QueueState(None, by_priority=True)
    one = object()
    two = object()
    rules.put(one, 1)
    rules.put(two, 1)
    assert [rules.take().item, rules.take().item] == [one, two]


@pytest.mark.parametrize("by_priority", [False, True])
@pytest.mark.parametrize("order", ["ab", "ba"])
def test_two_items_given_back_in_any_order_are_in_their_positions_again(
    order: str, by_priority: bool
) -> None:
    rules: QueueState[int] = QueueState(None, by_priority=by_priority)
    for name in "abc":
        rules.put(name, 0)
    taken = {"a": rules.take(), "b": rules.take()}
    for name in order:
        rules.give_back(taken[name])
    assert [rules.take().item for _ in range(3)] == ["a", "b", "c"]
