"""Queues, deferreds, semaphores and states as values, and what they refuse."""

import copy
import pickle
from typing import Any

import pytest

from effactor import Program, pure
from effactor.coordination import Deferred, Queue, Semaphore
from effactor.programs import Operation

HANDLES: list[Any] = [Queue(), Deferred(), Semaphore(1)]


@pytest.mark.parametrize("make", [Queue, Deferred, lambda: Semaphore(1)])
def test_a_handle_equals_only_itself(make: Any) -> None:
    one = make()
    two = make()
    assert one == one  # noqa: PLR0124
    assert one != two
    assert len({one, two}) == 2
    assert copy.copy(one) is one
    assert copy.deepcopy([one])[0] is one


def test_programs_over_the_same_handle_are_equal() -> None:
    queue: Queue[int] = Queue()
    assert queue.put(1) == queue.put(1)
    assert queue.put(1) != queue.put(2)
    assert queue.get() != Queue[int]().get()


@pytest.mark.parametrize("handle", HANDLES)
def test_a_handle_cannot_be_pickled_and_says_why(handle: Any) -> None:
    with pytest.raises(TypeError, match="its contents belong to the system that runs the program"):
        pickle.dumps(handle)


def test_a_program_with_a_handle_inside_says_which_one_cannot_be_pickled() -> None:
    with pytest.raises(TypeError, match="cannot pickle queue 'jobs'"):
        pickle.dumps(Queue[int](name="jobs").put(1))


def test_reprs_and_names_show_no_addresses() -> None:
    unnamed: list[Any] = [Queue(), Deferred(), Semaphore(2)]
    assert [repr(value) for value in unnamed] == [
        "Queue()",
        "Deferred()",
        "Semaphore(2)",
    ]
    assert repr(Queue[int](3, "priority", name="jobs")) == (
        "Queue(capacity=3, order='priority', name='jobs')"
    )
    assert repr(Deferred[int](name="ready")) == "Deferred(name='ready')"
    assert repr(Semaphore(2, name="db")) == "Semaphore(2, name='db')"
    assert Queue()._describe() == "a queue"
    assert Semaphore(1, name="db")._describe() == "semaphore 'db'"


jobs: Queue[int] = Queue(name="jobs")
urgent: Queue[int] = Queue(order="priority")
ready: Deferred[int, str] = Deferred(name="ready")


@pytest.mark.parametrize(
    ("operation", "text"),
    [
        (jobs.put(3), "put 3 into queue 'jobs'"),
        (urgent.put(3, 1.5), "put 3 into a queue with priority 1.5"),
        (jobs.get(), "get from queue 'jobs'"),
        (jobs.done(), "finish a job of queue 'jobs'"),
        (jobs.join(), "join queue 'jobs'"),
        (jobs.size(), "count the items of queue 'jobs'"),
        (ready.get(), "get deferred 'ready'"),
        (ready.succeed(1), "complete deferred 'ready' with 1"),
        (ready.fail("no"), "fail deferred 'ready' with 'no'"),
        (ready.is_done(), "see whether deferred 'ready' is done"),
        (Semaphore(2).available(), "count the permits of a semaphore"),
    ],
)
def test_operations_describe_themselves(operation: Program[Any, Any], text: str) -> None:
    assert isinstance(operation, Operation)
    assert operation.describe() == text


# What the type checkers would refuse too.
any_queue: Any = Queue
any_deferred: Any = Deferred
any_semaphore: Any = Semaphore
any_jobs: Any = jobs
any_urgent: Any = urgent


@pytest.mark.parametrize(
    ("make", "error", "text"),
    [
        (lambda: any_queue(0), ValueError, "Queue: capacity must be a whole number >= 1, got 0"),
        (
            lambda: any_queue(True),
            TypeError,
            "Queue: capacity must be a whole number >= 1, got True",
        ),
        (lambda: any_queue(2.5), TypeError, "Queue: capacity must be a whole number >= 1, got 2.5"),
        (lambda: any_queue(order="lifo"), ValueError, 'order must be "fifo" or "priority", got'),
        (lambda: any_queue(name=""), ValueError, "Queue: name must be a non-empty string"),
        (
            lambda: any_semaphore(0),
            ValueError,
            "Semaphore: permits must be a whole number >= 1, got 0",
        ),
        (lambda: any_semaphore("2"), TypeError, "permits must be a whole number >= 1, got '2'"),
        (
            lambda: any_semaphore(2).with_permits(0),
            ValueError,
            "permits must be a whole number >= 1, got 0",
        ),
        (
            lambda: any_semaphore(2, name="db").with_permits(3),
            ValueError,
            "permits must be at most 2, the number that semaphore 'db' has, got 3",
        ),
        (
            lambda: any_semaphore(1).with_permits(1)(1),
            TypeError,
            "program must be a Program, got 1",
        ),
        (lambda: any_semaphore(1).with_permit(pure), TypeError, "program must be a Program, got"),
        (lambda: any_deferred(name=3), ValueError, "Deferred: name must be a non-empty string"),
        (
            lambda: any_jobs.put(1, 2),
            ValueError,
            'has no priorities, got 2: create it with order="pri',
        ),
        (
            lambda: any_urgent.put(1, float("nan")),
            ValueError,
            "priority must not be nan",
        ),
        (lambda: any_urgent.put(1, "high"), TypeError, "priority must be a number, got 'high'"),
        (lambda: any_jobs.process(pure(1)), TypeError, "process: function must be a function"),
    ],
)
def test_wrong_arguments_are_refused_where_they_are_given(
    make: Any, error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        make()
