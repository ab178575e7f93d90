"""Whatever steps an agent's loop has, and however it ends, no event is lost or counted twice."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from itertools import takewhile
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

import pytest
from worlds import in_one_world

from effactor import Program, fail, free_sleep, pure
from effactor.interpreters import MemoryBroker
from effactor.stream_agents import App, AppTopic, StreamT
from effactor.streams import Stream, every, stream_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from worlds import World

pytestmark = in_one_world

EVENTS: Final = range(12)
RECOVERED: Final = 3


def slowly(number: int) -> Program[int]:
    return free_sleep(0.3).then(pure(number))


def fails_once(number: int) -> Program[int, KeyError]:
    return fail(KeyError()) if number == RECOVERED else pure(number)


def listed(stream: Stream[Any, Any]) -> Stream[list[Any], Any]:
    return stream.map(lambda item: [item])


PIPELINES: Final[dict[str, Callable[[StreamT[int]], Stream[list[int], Any]]]] = {
    "lists": lambda s: s.batch(3, within=0.5),
    "batch after a step": lambda s: s.traverse(pure).batch(3, within=0.5),
    "batch of batches": lambda s: (
        s.traverse(pure)
        .batch(3, within=0.5)
        .batch(3, within=0.5)
        .map(lambda lists: [number for numbers in lists for number in numbers])
    ),
    "batch out of order": lambda s: s.traverse(slowly, 4, ordered=False).batch(3, within=0.5),
    "a step in the background": lambda s: listed(s.traverse(slowly)) & every(0.1).map(lambda _: []),
    "recovery before a batch": lambda s: (
        s.traverse(fails_once).recover_with(lambda _: s).batch(2, within=0.5)
    ),
    "recovery after reading ahead": lambda s: listed(
        s.traverse(slowly, 4).traverse(fails_once).recover_with(lambda _: s)
    ),
}


@pytest.mark.parametrize("pipeline", PIPELINES)
@pytest.mark.parametrize("end", ["break", "raise"])
async def test_each_event_counts_once_or_is_a_dead_letter(
    world: World, pipeline: str, end: str
) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    counts = app.Table("counts", default=int)
    seen: set[int] = set()
    has_ended = False

    @app.agent(name="reads", max_attempts=2)
    async def reads(stream: StreamT[int]) -> None:
        nonlocal has_ended
        while True:
            async for numbers in PIPELINES[pipeline](stream):
                seen.update(numbers)
                for number in numbers:
                    counts[number] += 1
                # With an empty list, a step in the background has an event.
                is_due = 4 in seen and ("background" not in pipeline or not numbers)
                if is_due and not has_ended:
                    has_ended = True
                    if end == "raise":
                        raise ValueError(numbers)
                    break
            else:
                return

    async with app:
        for number in EVENTS:
            await reads.cast(number)
            await asyncio.sleep(0.2 if number % 5 == 4 else 0)
        await asyncio.sleep(15)
        dead_letters = [int(each.id.rpartition("/")[2]) for each in await broker.dead_letters()]
        counted = await counts.snapshot()
    assert set(counted.values()) <= {1}
    assert sorted([*counted, *dead_letters]) == list(EVENTS)


def raises_once(number: int) -> int:
    if number == RECOVERED:
        raise KeyError(number)
    return number


def fails_for_list(numbers: list[int]) -> Program[list[int], KeyError]:
    return fail(KeyError()) if RECOVERED in numbers else pure(numbers)


def first_is_slow(numbers: list[int]) -> Program[list[int]]:
    return free_sleep(0.1 if numbers[0] else 1).then(pure(numbers))


FAILING: Final[dict[str, Callable[[StreamT[int]], Stream[list[int], Any]]]] = {
    "alone": lambda s: listed(s.traverse(fails_once)),
    "in map": lambda s: listed(s.map(raises_once).refine(KeyError)),
    "out of order": lambda s: (
        listed(s).traverse(first_is_slow, 3, ordered=False).traverse(fails_for_list)
    ),
    "before a batch": lambda s: s.traverse(fails_once).batch(2, within=0.5),
    "after a batch": lambda s: s.batch(3, within=0.5).traverse(fails_for_list),
    "first of a list": lambda s: s.map(raises_once).batch(3, within=0.5).refine(KeyError),
    "second of a list": lambda s: s.map(raises_once).batch(2, within=0.5).refine(KeyError),
    "in a merge": lambda s: listed(s.traverse(fails_once)) & every(1).map(lambda _: []),
}


async def read_by_two_workers(
    first_loops: Callable[[StreamT[int], list[int]], Awaitable[None]],
) -> tuple[list[int], list[int]]:
    """Return the events that a worker or a plain successor has got, and the dead letters."""
    broker = MemoryBroker()
    seen: list[int] = []

    async def plain_loop(stream: StreamT[int], seen: list[int]) -> None:
        async for number in stream:
            seen.append(number)  # noqa: PERF401 - one by one

    async def work(
        loops: Callable[[StreamT[int], list[int]], Awaitable[None]], events: range
    ) -> None:
        app = App("shop", broker=broker)

        @app.agent(app.topic("numbers", partitions=1), name="reads")
        async def reads(stream: StreamT[int]) -> None:
            await loops(stream, seen)

        async with app:
            for number in events:
                await reads.topic.send(value=number)
            await asyncio.sleep(15)

    await work(first_loops, EVENTS)
    await work(plain_loop, range(0))
    return seen, [int(each.id.rpartition("/")[2]) for each in await broker.dead_letters()]


@pytest.mark.parametrize("pipeline", FAILING)
@pytest.mark.parametrize("then", ["own stream", "new loop", "return"])
async def test_recover_with_acknowledges_no_event_that_the_failed_steps_had(
    world: World, pipeline: str, then: str
) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        following = listed(stream) if then == "own stream" else listed(stream_of(range(0)))
        async for numbers in FAILING[pipeline](stream).recover_with(lambda _: following):
            seen.extend(numbers)
        if then == "new loop":
            await anext(aiter(stream.map(seen.append)))

    seen, dead_letters = await read_by_two_workers(loops)
    assert {*seen, *dead_letters} == set(EVENTS)
    assert (RECOVERED in dead_letters) == (then != "return")


LEFT: Final[dict[str, Callable[[StreamT[int]], Stream[list[int], Any]]]] = {
    "lists out of order": lambda s: (
        s.traverse(pure).batch(2).traverse(first_is_slow, 3, ordered=False)
    ),
    "within a list": lambda s: listed(s.batch(3, within=0.5).flat_map(stream_of)),
}


@pytest.mark.parametrize("pipeline", LEFT)
async def test_a_break_acknowledges_no_event_that_the_loop_has_not_got(
    world: World, pipeline: str
) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        async for numbers in LEFT[pipeline](stream):
            seen.extend(numbers)
            break

    seen, dead_letters = await read_by_two_workers(loops)
    assert set(seen) == set(EVENTS)
    assert not dead_letters


TAKEN: Final[dict[str, Callable[[StreamT[int]], Stream[list[int], Any]]]] = {
    **LEFT,
    "pairs out of order": lambda s: (
        s.zip(every(0.01)).map(lambda pair: [pair[0]]).traverse(first_is_slow, 3, ordered=False)
    ),
    "within a list out of order": lambda s: (
        listed(s).traverse(first_is_slow, 3, ordered=False).batch(len(EVENTS)).flat_map(stream_of)
    ),
}


@pytest.mark.parametrize("pipeline", TAKEN)
async def test_take_acknowledges_no_event_that_the_loop_has_not_got(
    world: World, pipeline: str
) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        async for numbers in TAKEN[pipeline](stream).take(1):
            seen.extend(numbers)

    seen, dead_letters = await read_by_two_workers(loops)
    assert set(seen) == set(EVENTS)
    assert not dead_letters


ENDINGS: Final[dict[str, Callable[[Stream[int, Any]], Stream[int, Any]]]] = {
    "take 1": lambda s: s.take(1),
    "take 4": lambda s: s.take(4),
    "take_while": lambda s: s.take_while(lambda number: number != RECOVERED),
    "take_while before reading ahead": lambda s: s.take_while(
        lambda number: number != RECOVERED
    ).traverse(pure, 2),
}
SOURCES: Final[dict[str, Callable[[StreamT[int]], Stream[int, Any]]]] = {
    "lists": lambda s: s.batch(3, within=0.5).flat_map(stream_of),
    "lists of a later step": lambda s: s.traverse(pure).batch(3, within=0.5).flat_map(stream_of),
    "several items of each": lambda s: s.flat_map(lambda number: stream_of([number, number])),
    "several streams at once": lambda s: s.flat_map(lambda number: stream_of([number]), 3),
    "reading ahead": lambda s: s.traverse(slowly, 3),
    "several items ahead": lambda s: s.flat_map(
        lambda number: stream_of([number, number])
    ).traverse(slowly, 3),
}


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("reader", ["loop", "program"])
async def test_streams_that_end_early_get_all_events_in_turn(
    world: World, source: str, ending: str, reader: str
) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    seen: list[int] = []

    @app.agent(app.topic("numbers", partitions=1), name="reads")
    async def reads(stream: StreamT[int]) -> None:
        for _ in range(3 * len(EVENTS)):
            numbers = ENDINGS[ending](SOURCES[source](stream))
            if reader == "program":
                await app.connected().actor_system.run_free(numbers.to(seen.append))
            else:
                async for number in numbers:
                    seen.append(number)  # noqa: PERF401 - one by one

    async with app:
        for number in EVENTS:
            await reads.topic.send(value=number)
        await asyncio.sleep(30)
        (group,) = await broker.groups()
    assert set(seen) == set(EVENTS) - ({RECOVERED} if "while" in ending else set[int]())
    assert not any(group.behind)
    assert not await broker.dead_letters()


async def test_an_event_at_which_each_stream_ends_is_a_dead_letter(world: World) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        for _ in range(2 * len(EVENTS) + 1):
            endless = stream.flat_map(lambda number: every(0.01).map(lambda _: number))
            async for number, _ in endless.zip(stream_of(["only"])):
                seen.append(number)

    _, dead_letters = await read_by_two_workers(loops)
    assert dead_letters == list(EVENTS)


async def test_loops_that_are_left_at_a_later_event_get_all_events_in_turn(world: World) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        for _ in range(2 * len(EVENTS)):
            seen += await anext(aiter(listed(stream).traverse(first_is_slow, 3, ordered=False)))
        seen.append(-1)  # a successor would get the events anyway

    seen, dead_letters = await read_by_two_workers(loops)
    assert set(takewhile(lambda number: number >= 0, seen)) == set(EVENTS)
    assert not dead_letters


@pytest.mark.parametrize("reader", ["loop", "program"])
async def test_a_timeout_around_a_loop_makes_a_dead_letter_only_of_an_event_that_never_ends(
    world: World, reader: str
) -> None:
    def hangs_once(number: int) -> Program[int]:
        return free_sleep(60 if number == RECOVERED else 0.3).then(pure(number))

    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        numbers = stream.traverse(hangs_once)
        for _ in EVENTS:
            with suppress(TimeoutError):
                async with asyncio.timeout(0.7):
                    if reader == "program":
                        system = stream.topic.app.connected().actor_system
                        await system.run_free(numbers.to(seen.append))
                    else:
                        async for number in numbers:
                            seen.append(number)  # noqa: PERF401 - one by one

    others = [number for number in EVENTS if number != RECOVERED]
    assert await read_by_two_workers(loops) == (others, [RECOVERED])


def same_key(_event: object) -> str:
    return "all"


@dataclass(frozen=True)
class JoinLoop:
    """The first loop over the five pairs of one event, and what is to come of them."""

    steps: Callable[[Stream[int, Any]], Stream[int, Any]]
    seen: list[int]
    dead_letters: int = 0


JOIN_LOOPS: Final[dict[str, JoinLoop]] = {
    "take": JoinLoop(lambda s: s.take(2), [0, 1, 2, 3, 4]),
    "take of flat_map": JoinLoop(
        lambda s: s.flat_map(lambda number: stream_of([number, number])).take(1), [0, 1, 2, 3, 4]
    ),
    "take_while": JoinLoop(lambda s: s.take_while(lambda number: number != 1), [0, 2, 3, 4]),
    "timeout": JoinLoop(lambda s: s.traverse(slowly), [0, 1, 0, 1, 2, 3, 4]),
    "reading ahead": JoinLoop(lambda s: s.traverse(slowly, 2).take(1), [0, 0, 1, 2, 3, 4]),
    "caught failure": JoinLoop(lambda s: s.map(raises_once), [0, 1, 2], dead_letters=1),
}


@pytest.mark.parametrize("name", JOIN_LOOPS)
async def test_no_pair_of_a_join_is_lost_in_a_step_when_a_loop_ends(
    world: World, name: str
) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)
    payments = app.topic("payments", partitions=1)
    first = JOIN_LOOPS[name]
    seen: list[int] = []

    @app.agent(app.topic("orders", partitions=1), name="joins")
    async def joins(stream: StreamT[int]) -> None:
        pairs: Any = (stream & payments.stream()).join(same_key, within=60, time=int)
        orders = pairs.map(itemgetter(0))
        with suppress(TimeoutError, KeyError):
            async with asyncio.timeout(1.75):
                async for number in first.steps(orders):
                    seen.append(number)  # noqa: PERF401 - one by one
        async for number in orders:
            seen.append(number)
            break
        aiter(orders)  # a loop that takes nothing
        async for number in orders:
            seen.append(number)  # noqa: PERF401 - one by one

    async with app:
        for number in range(5):
            await joins.topic.send(value=number)
        await asyncio.sleep(1)
        await payments.send(value=5)
        await asyncio.sleep(5)
    assert seen == first.seen
    assert len(await broker.dead_letters()) == first.dead_letters


CAUGHT: Final[dict[str, Callable[[StreamT[int]], Stream[Any, Any]]]] = {
    "map": lambda s: s.map(raises_once),
    "within a list": lambda s: s.batch(5, within=0.5).flat_map(
        lambda numbers: stream_of(numbers).traverse(fails_once)
    ),
    "after take_while": lambda s: (
        s.take_while(lambda number: number < 5).batch(9).traverse(fails_for_list)
    ),
}


@pytest.mark.parametrize("pipeline", CAUGHT)
async def test_a_caught_failure_of_a_step_acknowledges_nothing(world: World, pipeline: str) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        with suppress(KeyError):
            async for _ in CAUGHT[pipeline](stream):
                pass
        seen.append(await anext(aiter(stream)))

    seen, dead_letters = await read_by_two_workers(loops)
    assert RECOVERED in dead_letters
    assert {*seen, *dead_letters} >= set(EVENTS[RECOVERED:])


async def test_a_caught_failure_within_a_list_does_not_end_each_new_loop(world: World) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        for _ in range(3):
            with suppress(KeyError):
                async for numbers in stream.map(raises_once).batch(5, within=0.5):
                    seen.extend(numbers)

    others = [number for number in EVENTS if number != RECOVERED]
    assert await read_by_two_workers(loops) == (others, [RECOVERED])


async def test_two_breaks_at_one_event_make_no_dead_letter(world: World) -> None:
    async def loops(stream: StreamT[int], _seen: list[int]) -> None:
        for _ in range(3):
            await anext(aiter(stream.flat_map(lambda number: stream_of([number, number]))))

    assert await read_by_two_workers(loops) == (list(EVENTS), [])


async def test_closing_a_loop_that_waits_acknowledges_nothing(world: World) -> None:
    async def loops(stream: StreamT[int], _seen: list[int]) -> None:
        numbers: Any = stream.topic.app.connected().actor_system.items(stream.traverse(slowly))
        waiting = asyncio.ensure_future(anext(numbers, None))
        await asyncio.sleep(0.1)
        await numbers.aclose()
        await waiting

    assert await read_by_two_workers(loops) == (list(EVENTS), [])


@pytest.mark.parametrize("has_failed", [False, True])
async def test_loops_that_end_at_events_of_a_merged_topic(
    world: World, *, has_failed: bool
) -> None:
    """They have made progress, so an event that a step has is a dead letter only if it failed."""

    def step(number: int) -> Program[int, KeyError]:
        return fail(KeyError()) if has_failed else free_sleep(60).then(pure(number))

    async def send_slowly(other: AppTopic[Any]) -> None:
        for number in range(3):
            await asyncio.sleep(1)
            await other.send(value=number)

    async def loops(stream: StreamT[int], _seen: list[int]) -> None:
        other = stream.topic.app.topic("other")
        sending = asyncio.ensure_future(send_slowly(other))
        for _ in range(3):
            own = stream.traverse(step).recover_with(lambda _: stream_of(range(0)))
            async for _ in (own & other.stream()).take(1):
                pass
        await sending

    _, dead_letters = await read_by_two_workers(loops)
    assert dead_letters == ([0, 1] if has_failed else [])


async def test_a_loop_over_another_topic_in_the_body_changes_nothing_at_a_break(
    world: World,
) -> None:
    async def loops(stream: StreamT[int], seen: list[int]) -> None:
        other = stream.topic.app.topic("other").stream()
        async for numbers in stream.batch(3, within=0.5):
            seen.extend(numbers)
            async for _ in (other & every(1)).take(1):
                pass
            break
        seen.append(await anext(aiter(stream)))

    assert await read_by_two_workers(loops) == (list(EVENTS), [])


async def test_a_loop_with_steps_cannot_continue_after_another_one(world: World) -> None:
    app = App("shop")

    @app.agent(name="reads")
    async def reads(stream: StreamT[int]) -> None:
        async for _ in stream.traverse(pure):
            await anext(aiter(stream))

    async with app:
        await reads.cast(1)
        with pytest.raises(RuntimeError, match="cannot continue after another one has begun"):
            await reads.ask(2)


@pytest.mark.search
async def test_only_the_bad_event_of_a_concurrent_flat_map_is_a_dead_letter(world: World) -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker)

    def numbers(number: int) -> Stream[int, KeyError]:
        return stream_of([number]).traverse(fails_once).traverse(slowly)

    @app.agent(name="reads", max_attempts=2)
    async def reads(stream: StreamT[int]) -> None:
        async for _ in stream.flat_map(numbers, concurrency=4):
            pass

    async with app:
        for number in range(6):
            await reads.cast(number)
        await asyncio.sleep(15)
    assert [each.id for each in await broker.dead_letters()] == [f"{reads.topic.name}/0/3"]
