"""Streams are values: they are compared, pickled and dry run, and nothing is performed."""

import operator
import pickle
from collections.abc import AsyncIterator, Iterator
from typing import Any, Final

import pytest

from effactor import Program, Succeeded, free_log, pure
from effactor.interpreters import dry_run
from effactor.streams import Stream, every, received, stream_of
from effactor.topics import Subscription, topic

prices: Final = topic("prices", int)
group: Final = Subscription(prices, group="audit")


def note(item: object) -> Program[None]:
    return free_log("info", f"got {item}")


def several(price: int) -> Stream[int]:
    return stream_of([price, price])


def stream_of_one(price: int) -> Stream[int]:
    return stream_of([price])


def checked(price: int) -> Program[int]:
    return pure(price)


def sums() -> Program[Any, OSError]:
    """Make a program anew, with all steps."""
    merged = received(prices).filter(bool) & received(group).map(abs)
    steps = merged.flat_map(several).traverse(checked, 2, ordered=False).throttle(3, 1)
    ended = steps.flat_map(stream_of_one, 2).take_while(bool).refine(OSError).ensure(pure(None))
    return ended.scan(operator.add, 0).take(9).batch(3, within=2).for_each(note)


def test_equal_streams_make_equal_programs_which_can_be_pickled() -> None:
    assert sums() == sums() == pickle.loads(pickle.dumps(sums()))
    assert hash(sums()) == hash(sums())
    assert sums() != received(prices).for_each(note)


def _never() -> Iterator[int]:
    raise AssertionError
    yield


async def _nor_this() -> AsyncIterator[int]:
    raise AssertionError
    yield


@pytest.mark.parametrize("source", [_never(), _nor_this()], ids=["iterator", "async"])
def test_a_dry_run_takes_nothing_from_sources_but_what_is_given(source: Any) -> None:
    doubled = (stream_of(source) & received(group)).map(lambda item: item * 2).to_list()
    assert dry_run(doubled).outcome == Succeeded([])
    assert dry_run(doubled, answers={source: [1], prices: [2, 3]}).outcome == Succeeded([2, 4, 6])


def test_a_dry_run_shows_what_is_done_with_the_items() -> None:
    trace = dry_run(sums(), answers={prices: [1, 2]})
    assert [each.subject.text for each in trace.records if each.kind == "log"] == [
        "got [1, 2, 4]",
        "got [6, 7, 8]",
        "got [10, 12]",
    ]
    assert dry_run(every(1).take(3).to_list()).outcome == Succeeded([0, 1, 2])


def test_the_repr_of_a_stream_names_its_sources_and_steps() -> None:
    merged = received(prices).filter(bool) & received(group).map(abs)
    steps = merged.flat_map(several).traverse(checked, 2, ordered=False).throttle(3, 1)
    assert repr(steps.scan(operator.add, 0).take(9).batch(3, within=2)) == (
        "<Stream: (messages of prices, filter bool) & (messages of prices as audit, map abs), "
        "flat_map several, traverse checked, 2 at once, in any order, throttle 3 per 1 s, "
        "scan add, take 9, batch 3 within 2 s>"
    )
