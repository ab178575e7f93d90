"""A timeout changes no order in a dry run, and the tree shows each branch in one piece."""

from itertools import count
from random import Random

import pytest
from effort import seeds

from effactor import Succeeded, free_call, free_sleep, gather, program, race
from effactor.coordination import Semaphore
from effactor.interpreters import dry_run


def work(name: str) -> int: ...


class RandomProgram:
    """Branches and forks whose steps are named after them. The timeouts change no other choice."""

    def __init__(self, seed, *, has_timeouts):
        self._draw = Random(seed)
        self._has_timeouts = has_timeouts
        self._numbers = count()
        self._lock = Semaphore(1)
        self.value = self._branch(3)

    def _branch(self, depth):
        name = f"part-{next(self._numbers)}"
        parts = [self._part(name, depth) for _ in range(self._draw.randint(1, 3))]
        return in_sequence(parts).named(name)

    def _part(self, name, depth):
        kind = self._draw.randrange(6 if depth else 2)
        if kind == 0:
            part = free_call(work, name)
        elif kind == 1:
            part = self._lock.with_permit(free_call(work, name))
        elif kind == 2:
            part = beside_a_fork(self._branch(depth - 1), self._part(name, depth - 1))
        elif kind == 3:
            part = race(self._branch(depth - 1), self._branch(depth - 1))
        else:
            branches = [self._branch(depth - 1) for _ in range(3)]
            part = gather(branches, concurrency=self._draw.choice([None, 2]))
        timeouts = self._draw.randrange(3)
        for _ in range(timeouts if self._has_timeouts else 0):
            part = part.timeout(60)
        return part


@program
def in_sequence(parts):
    for part in parts:
        yield from part


@program
def beside_a_fork(forked, other):
    fork = yield from forked.fork()
    yield from other
    yield from fork.join()


def calls_of(trace):
    return [record.subject for record in trace if record.kind == "call"]


@pytest.mark.search
def test_a_timeout_that_does_not_expire_leaves_the_order_of_the_steps_as_it_is():
    for seed in seeds(60):
        with_timeouts = dry_run(RandomProgram(seed, has_timeouts=True).value)
        without = dry_run(RandomProgram(seed, has_timeouts=False).value)
        assert calls_of(with_timeouts) == calls_of(without), seed


@pytest.mark.search
@pytest.mark.parametrize("has_timeouts", [False, True])
def test_each_branch_and_each_fork_is_one_subtree_if_no_time_passes(has_timeouts):
    for seed in seeds(60):
        tree = str(dry_run(RandomProgram(seed, has_timeouts=has_timeouts).value))
        headings = [line.split()[-1] for line in tree.splitlines()[1:] if "─ part-" in line]
        assert headings, seed
        assert len(headings) == len(set(headings)), seed


def test_the_answers_of_an_iterator_go_to_the_first_branch_first():
    numbers = count()
    twice = free_call(work, "a").timeout(1).then(free_call(work, "b").timeout(1))
    trace = dry_run(gather([twice, twice]), answers={work: lambda _: next(numbers)})
    assert trace.outcome == Succeeded([1, 3])


def test_the_tree_keeps_the_order_of_time():
    def branch(name, seconds):
        return free_sleep(seconds).then(free_call(work, name))

    tree = str(dry_run(gather([branch("slow", 2), branch("quick", 1)])))
    assert tree.index("work('quick')") < tree.index("work('slow')")
