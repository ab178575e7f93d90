"""Laws of the steps of streams, in every world, whether or not a source has to be waited for."""

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import chain
from typing import Any, Final

import pytest
from effort import scaled
from hypothesis import given, settings
from hypothesis import strategies as st
from streams.watched_sources import Watched
from worlds import World, in_all

from effactor import ActorSystem, free_call, free_sleep, pure
from effactor.streams import Stream, stream_of

type Function = Callable[[int], Stream[Any]]


numbers = st.lists(st.integers(0, 9), max_size=8)


def _stream(items: list[int], seconds: float | None) -> Stream[int]:
    return stream_of(items if seconds is None else Watched(items, seconds))


# Of a list, or of an async iterable whose items come at these times.
streams = st.builds(_stream, numbers, st.sampled_from([None, 0, 1, 2.5]))

FUNCTIONS: Final[list[Function]] = [
    lambda _: stream_of(()),
    lambda n: stream_of([n, n + 1]),
    lambda n: stream_of(Watched(range(n % 3), 1)),
    lambda n: stream_of(range(n % 4)).map(str),
]
functions = st.sampled_from(FUNCTIONS)
quick = settings(max_examples=scaled(5))


def size(item: object) -> int:
    """Return the length of its text."""
    return len(str(item))


def lists(world: World, *several: Stream[Any]) -> list[list[Any]]:
    """Take all items of each stream."""

    async def body(system: ActorSystem) -> list[list[Any]]:
        return [await system.run_free(each.to_list()) for each in several]

    return world.run(body)


@in_all
@quick
@given(streams)
def test_map_keeps_identity_and_composition(world: World, stream: Stream[int]) -> None:
    items, same, twice, once = lists(
        world,
        stream,
        stream.map(lambda item: item),
        stream.map(str).map(len),
        stream.map(size),
    )
    assert same == items
    assert twice == once == [size(item) for item in items]


@pytest.mark.search
@in_all
@quick
@given(streams, functions, functions)
def test_flat_map_is_a_monad(world: World, stream: Stream[int], f: Function, g: Function) -> None:
    left, right, items, same, nested, chained = lists(
        world,
        stream_of([3]).flat_map(f),
        f(3),
        stream,
        stream.flat_map(lambda item: stream_of([item])),
        stream.flat_map(lambda item: f(item).map(size).flat_map(g)),
        stream.flat_map(f).map(size).flat_map(g),
    )
    assert left == right
    assert same == items
    assert nested == chained


def is_within(part: Sequence[Any], whole: Sequence[Any]) -> bool:
    """Tell whether items come in this order in a list that has others, too."""
    rest = iter(whole)
    return all(item in rest for item in part)


@pytest.mark.search
@in_all
@quick
@given(streams, streams, streams)
def test_merge_keeps_all_items_and_the_order_of_each_stream(
    world: World, a: Stream[int], b: Stream[int], c: Stream[int]
) -> None:
    # Each item says which stream it comes from, and which item it is there.
    a, b, c = (each.scan(lambda last, _: last + 3, number) for number, each in enumerate((a, b, c)))
    *parts, left, right, alone = lists(
        world, a, b, c, (a & b) & c, a.merge(b & c), a & stream_of("")
    )
    for merged in (left, right):
        assert Counter(merged) == Counter(chain(*parts))
        assert all(is_within(part, merged) for part in parts)
    assert alone == parts[0]


@pytest.mark.search
@in_all
@quick
@given(streams, st.integers(1, 4), st.sampled_from([None, 0.5, 2, 6]))
def test_batch_splits_the_items_into_full_lists(
    world: World, stream: Stream[int], size: int, within: float | None
) -> None:
    items, batches = lists(world, stream, stream.batch(size, within=within))
    assert [item for batch in batches for item in batch] == items
    assert all(1 <= len(batch) <= size for batch in batches)
    if within is None:
        assert all(len(batch) == size for batch in batches[:-1])


@pytest.mark.search
@in_all
@quick
@given(streams, st.integers(1, 4))
def test_traverse_returns_the_results_in_order_unless_it_need_not(
    world: World, stream: Stream[int], concurrency: int
) -> None:
    def work(item: int) -> Any:
        return free_sleep(item / 2).then(pure(item))

    items, ordered, others = lists(
        world,
        stream,
        stream.traverse(work, concurrency),
        stream.traverse(work, concurrency, ordered=False),
    )
    assert ordered == items
    assert Counter(others) == Counter(items)


def test_a_list_is_passed_on_after_its_time(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        loop = asyncio.get_running_loop()
        started = loop.time()
        times = list[Any]()
        slow = stream_of(Watched(range(7), 1)).batch(3, within=1.5)
        async for batch in system.items(slow):
            times.append((batch, round(loop.time() - started, 1)))
        return times

    assert world.run(body) == [([0, 1], 2.5), ([2, 3], 4.5), ([4, 5], 6.5), ([6], 8)]


@pytest.mark.parametrize("ordered", [True, False])
def test_traverse_runs_so_many_programs_at_once(world: World, *, ordered: bool) -> None:
    running = most = 0

    async def work(item: int) -> int:
        nonlocal running, most
        running += 1
        most = max(most, running)
        await asyncio.sleep(3 - item % 3)
        running -= 1
        return item

    async def body(system: ActorSystem) -> Any:
        started = asyncio.get_running_loop().time()
        done = stream_of(range(9)).traverse(lambda n: free_call(work, n), 3, ordered=ordered)
        found = await system.run_free(done.to_list())
        return found, round(asyncio.get_running_loop().time() - started)

    found, seconds = world.run(body)
    assert sorted(found) == list(range(9))
    assert (found == sorted(found)) == ordered
    assert most == 3
    assert seconds == (9 if ordered else 7)
