"""Joins: the same pairs as a loop over all items, in whatever order they come."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Iterable
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st
from worlds import Simulated, World, in_one_of_each

from effactor import ActorSystem
from effactor.interpreters import dry_run
from effactor.streams import every, received, stream_of
from effactor.streams._join import How, Pairs
from effactor.topics import topic

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Item(NamedTuple):
    key: str | None
    time: int
    number: int = 0


def count_kept(pairs: Pairs) -> int:
    return len(pairs._kept._heap)


def plain_loop(
    left: Iterable[Item], right: Iterable[Item], within: float, how: How
) -> Counter[tuple[Item | None, Item | None]]:
    """Join by a loop over the whole history."""
    left = list(left)
    right = list(right)
    pairs: list[tuple[Any, Any]] = [
        (a, b)
        for a in left
        for b in right
        if a.key == b.key and a.key is not None and abs(a.time - b.time) <= within
    ]
    if how != "inner":
        pairs += [(a, None) for a in left if a not in {pair[0] for pair in pairs}]
    if how == "outer":
        pairs += [(None, b) for b in right if b not in {pair[1] for pair in pairs}]
    return Counter(pairs)


hows = st.sampled_from(["inner", "left", "outer"])
# Few keys and times, so that there are many pairs and equal times.
events = st.lists(st.tuples(st.sampled_from(["a", "b", None]), st.integers(0, 12)), max_size=25)


@pytest.mark.search
@given(events, st.lists(st.booleans(), min_size=25), st.integers(0, 5), st.integers(0, 5), hows)
def test_a_join_returns_the_pairs_of_a_loop_over_all_items_that_are_not_late(
    arriving: list[tuple[str | None, int]], sides: list[bool], within: int, late: int, how: How
) -> None:
    pairs = Pairs(timedelta(seconds=within), timedelta(seconds=late), how)
    found: list[Any] = []
    in_time: tuple[list[Item], list[Item]] = [], []
    latest = 0
    for number, (key, seconds) in enumerate(arriving):
        side = sides[number]
        item = Item(key, seconds, number)
        time = timedelta(seconds=seconds)
        assert pairs.is_late(EPOCH + time) is (seconds < latest - late)
        if seconds >= latest - late:
            found += pairs.add(side, key, EPOCH + time, item)
            in_time[side].append(item)
            latest = max(latest, seconds)
            kept = sum(each.time >= latest - late - within for each in in_time[0] + in_time[1])
            assert count_kept(pairs) == kept

    assert Counter(found + pairs.forget()) == plain_loop(*in_time, within, how)
    assert count_kept(pairs) == 0


@pytest.mark.search
@in_one_of_each
@given(left=events, right=events, within=st.integers(0, 5), how=hows)
def test_streams_are_joined_in_any_order_of_arrival(
    world: World, left: list[Any], right: list[Any], within: int, how: Any
) -> None:
    lefts, rights = (
        [Item(key, time, number) for number, (key, time) in enumerate(side)]
        for side in (left, right)
    )

    async def body(system: ActorSystem) -> list[Any]:
        both: Any = stream_of(lefts) & stream_of(rights)
        joined = both.join("key", within=within, how=how, time="time", late=12)
        return await system.run_free(joined.to_list())

    assert Counter(world.run(body)) == plain_loop(lefts, rights, within, how)


async def slowly(numbers: Iterable[int], seconds: float) -> AsyncIterator[int]:
    for number in numbers:
        await asyncio.sleep(seconds)
        yield number


def test_one_stream_may_be_far_ahead_of_the_other(world: World) -> None:
    """Its items wait until the other one has come as far, so none of them is late."""

    async def body(system: ActorSystem) -> Any:
        quick = range(3000)
        slow = slowly(range(0, 3000, 100), 0.01)
        sources = [stream_of(each).map(lambda number: Item("a", number)) for each in (quick, slow)]
        joined = (sources[0] & sources[1]).join("key", within=0, time="time")
        return await system.run_free(joined.to_list()), len(system.dead_letters)

    pairs, dead_letters = world.run(body)
    assert pairs == [(Item("a", number),) * 2 for number in range(0, 3000, 100)]
    assert dead_letters == 0


async def test_a_stream_without_items_does_not_hold_up_the_other_one(system: ActorSystem) -> None:
    quiet = topic("quiet", Item)

    some = stream_of(slowly(range(9), 1)).map(lambda number: Item("a", number))
    joined = (some & received(quiet)).join("key", within=2, how="left", time="time")
    assert await asyncio.wait_for(system.run_free(joined.take(2).to_list()), 10) == [
        (Item("a", 0), None),
        (Item("a", 1), None),
    ]


async def test_an_item_that_comes_too_late_is_a_dead_letter(system: ActorSystem) -> None:
    old = Item("a", 6, 1)

    a = stream_of([Item("a", 10), Item("a", 7), old])
    b = stream_of([Item("a", 8)])
    joined = (a & b).join("key", within=5, time="time", late=3)
    pairs = await system.run_free(joined.to_list())
    assert len(pairs) == 2
    assert [(each.target, each.message) for each in system.dead_letters] == [("join", old)]


def test_a_dry_run_shows_an_item_that_comes_too_late() -> None:
    both = stream_of([Item("a", 10), Item("a", 6)]) & stream_of([Item("a", 8)])
    trace = dry_run(both.join("key", within=5, time="time", late=3).to_list().map(len))
    assert "is too late for a join" in str(trace)
    assert str(trace).endswith("returns 1")


def third(number: int) -> str:
    return str(number // 3)


def test_without_event_times_items_are_joined_by_when_they_come() -> None:
    async def body(system: ActorSystem) -> Any:
        joined = (every(10) & every(4)).join((str, third), within=5)
        return await system.run_free(joined.take(4).to_list())

    # The left 0 comes after 0 s, 1 after 10 s, 2 after 20 s; the right ones every 4 s.
    # Only simulated, where the time of day follows the clock of the test.
    assert Simulated(0).run(body) == [(0, 0), (0, 1), (1, 3), (2, 6)]


def test_an_item_without_partner_comes_as_soon_as_its_time_is_over() -> None:
    """Although no other item comes. Only simulated, for the same reason."""

    async def body(system: ActorSystem) -> Any:
        some = stream_of(slowly([1, 2, 3], 10))
        none = received(topic("quiet", int))
        begun = asyncio.get_running_loop().time()
        seen = list[Any]()
        async for pair in system.items((some & none).join(str, within=25, how="left").take(3)):
            seen.append((pair, round(asyncio.get_running_loop().time() - begun)))
        return seen

    assert Simulated(0).run(body) == [((1, None), 35), ((2, None), 45), ((3, None), 55)]


def test_a_join_is_refused_at_once_if_it_makes_no_sense() -> None:
    both: Any = stream_of([1]) & stream_of([2])
    wrong: list[tuple[dict[str, Any], type[Exception], str]] = [
        ({"on": 5, "within": 1}, TypeError, "join: on must be a function"),
        ({"on": str, "within": -1}, ValueError, "join: within must be"),
        (
            {"on": str, "within": 1, "how": "right"},
            ValueError,
            """be "inner", "left" or "outer", got 'right'""",
        ),
    ]
    for arguments, error, text in wrong:
        with pytest.raises(error, match=text):
            both.join(**arguments)


@in_one_of_each
def test_an_item_that_is_too_far_ahead_makes_no_others_late(world: World) -> None:
    left = stream_of([10**10, 1])
    pairs = (left & stream_of([1])).join(bool, within=5, time=int, late=5, ahead=60, how="left")
    assert world.run(lambda system: system.run_free(pairs.to_list())) == [(1, 1)]
