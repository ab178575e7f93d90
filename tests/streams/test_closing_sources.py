"""Sources are left at once, and their finalizers run once, however a stream ends."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Final

import pytest
from effort import SEED, scaled
from streams.watched_sources import Watched
from worlds import World

from effactor import ActorSystem, fail, free_call, free_sleep, pure
from effactor.errors import Timeout
from effactor.interpreters import Simulation, explore
from effactor.streams import Stream, every, stream_of


def no_key(_: int) -> int:
    return 0


PIPELINES: Final[dict[str, Callable[[Stream[int], Stream[int]], Stream[Any, Any]]]] = {
    "merge": lambda a, b: a & b,
    "join": lambda a, b: (a & b).join(no_key, within=1000),
    "timed join": lambda a, b: (a & b).join(no_key, within=1000, time=int),
    "nested merge": lambda a, b: (a & every(1)) & b.map(str),
    "flat_map": lambda a, b: a.flat_map(lambda _: b),
    "traverse": lambda a, b: (a & b).traverse(lambda n: free_sleep(1).then(pure(n)), 3),
    "any order": lambda a, b: (a & b).traverse(
        lambda n: free_sleep(1).then(pure(n)), 3, ordered=False
    ),
    "batch": lambda a, b: (a & b).batch(2),
    "batch in time": lambda a, b: (a & b).batch(2, within=0.5) & every(3),
    "zip": lambda a, b: a.zip(b).take_while(bool).ensure(free_sleep(0.1)),
    "flat_map at once": lambda a, b: (
        stream_of([a, b]).flat_map(lambda s: s, 2).timeout(999, idle=99)
    ),
    "recover_with": lambda a, b: a.timeout(0.3).refine(OSError).recover_with(lambda _: b),
    "throttle": lambda a, b: (a & b).throttle(1, 1),
    "scan": lambda a, b: (a & b).scan(lambda so_far, _: so_far + 1, 0).filter(bool),
}


async def takes(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    assert len(await system.run_free(stream.take(3).to_list())) == 3


async def breaks(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    seen = 0
    async with system.items(stream) as items:
        async for _ in items:
            seen += 1
            if seen == 3:
                break


async def raises(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    def broken(item: Any) -> Any:
        raise ZeroDivisionError(item)

    for end in (stream.map(broken).to_list(), stream.for_each(broken), stream.to(broken)):
        with pytest.raises(ZeroDivisionError):
            await system.run_free(end)
    with pytest.raises(ZeroDivisionError):
        async for _ in system.items(stream.map(broken)):
            pass


async def fails(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    with pytest.raises(KeyError):
        await system.run_free(stream.for_each(lambda item: fail(KeyError(item))))


async def times_out(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    with pytest.raises(Timeout):
        await system.run_free(stream.for_each(lambda _: free_sleep(2)).timeout(5))


async def is_cancelled(system: ActorSystem, stream: Stream[Any, Any]) -> None:
    async def loop() -> None:
        async for _ in system.items(stream):
            await asyncio.sleep(2)

    with pytest.raises(TimeoutError):
        await asyncio.wait_for(loop(), 5)


@pytest.mark.parametrize("pipeline", PIPELINES.values(), ids=PIPELINES)
@pytest.mark.parametrize("end", [takes, breaks, raises, fails, times_out, is_cancelled])
def test_all_sources_are_left_once(
    world: World,
    pipeline: Callable[[Stream[int], Stream[int]], Stream[Any, Any]],
    end: Callable[[ActorSystem, Stream[Any, Any]], Awaitable[None]],
) -> None:
    sources = [Watched(range(1000), 0.25), Watched(range(1000), 0.5)]

    async def body(system: ActorSystem) -> None:
        tasks = asyncio.all_tasks()
        await end(system, pipeline(*map(stream_of, sources)))
        if end is is_cancelled:
            await asyncio.sleep(1)  # a loop that is cancelled waits for nothing
        assert asyncio.all_tasks() == tasks

    world.run(body)
    assert sources[0].opened >= 1
    for source in sources:
        assert source.closed == source.opened


async def test_a_failure_of_one_source_leaves_the_others(system: ActorSystem) -> None:
    broken = stream_of(Watched([1, 0], 1)).map(lambda n: 1 / n)
    other = Watched(range(1000), 0.5)

    with pytest.raises(ZeroDivisionError):
        await system.run_free((broken & stream_of(other)).to_list())
    assert other.opened == 1
    assert other.closed == 1


async def wild(sim: Simulation) -> None:
    """Leave a stream in the midst of several things that end at the same time."""
    sources = [Watched(range(1000), 1) for _ in range(3)]
    one, two, three = map(stream_of, sources)

    async def work(item: int) -> int:
        await asyncio.sleep(1)
        return item

    merged = (one & two.batch(2, within=1).map(len)) & three
    done = merged.traverse(lambda n: free_call(work, n), 2, ordered=False).take(6)
    assert len(await sim.system.run_free(done.to_list())) == 6
    for source in sources:
        assert source.closed == source.opened


@pytest.mark.search
def test_no_order_of_events_loses_an_item_or_leaves_a_source_open() -> None:
    verdict = explore(wild, scaled(60), seed=SEED, max_delay=100)
    assert verdict.ok, verdict


async def test_take_leaves_its_sources_while_others_continue(system: ActorSystem) -> None:
    sources = [Watched(range(1000), 1) for _ in range(2)]
    one, two = map(stream_of, sources)

    merged = (one & two.batch(1)).traverse(pure, 2).take(3) & every(1)
    async with system.items(merged) as items:
        async for item in items:
            if item == 9:
                break
        assert [source.closed for source in sources] == [1, 1]


async def test_after_its_end_a_loop_has_no_more_items(system: ActorSystem) -> None:
    ended = system.items(stream_of([1]))
    left = system.items(stream_of([1, 2]))
    assert [item async for item in ended] == [1]
    assert await anext(aiter(left)) == 1
    await left.aclose()
    assert [await anext(aiter(items), "end") for items in (ended, left, left)] == ["end"] * 3


async def test_a_loop_ends_if_the_system_shuts_down_between_two_items(world: World) -> None:
    async def slow() -> AsyncIterator[int]:
        try:
            yield 1
            yield 2
        finally:
            await asyncio.sleep(2)

    system = ActorSystem("other")
    seen = dict[int, asyncio.Task[None]]()
    async for item in system.items(stream_of(slow())):
        seen[item] = asyncio.create_task(system.shutdown())
        await asyncio.sleep(1)  # its finalizers still run
    await asyncio.gather(*seen.values())
    assert list(seen) == [1]
