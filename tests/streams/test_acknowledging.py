"""Messages of consumer groups are acknowledged once the last step has handled them."""

import asyncio
from collections.abc import Callable
from typing import Any, Final

import pytest
from worlds import World

from effactor import ActorSystem, Program, free_call, free_sleep, pure
from effactor.brokers import MemoryBroker
from effactor.streams import Stream, every, received, stream_of
from effactor.topics import Subscription, topic
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.system_topics import topics_of

type Pipeline = Callable[[Stream[int]], Stream[Any, Any]]

numbers: Final = topic("numbers", int, key=str, partitions=3)
group: Final = Subscription(numbers, group="readers")
others: Final = topic("others", int)


EMPTY: Final[Stream[int]] = stream_of(())


def slowly(item: Any) -> Any:
    return free_sleep(3 - ord(str(item)[-1]) % 3).then(pure(item))


def a_second(item: int) -> Program[int]:
    return free_sleep(1).then(pure(item))


def a_second_for_each(batch: list[int]) -> Program[list[int]]:
    return free_sleep(len(batch)).then(pure(batch))


PIPELINES: Final[dict[str, Pipeline]] = {
    "none": lambda s: s,
    "map": lambda s: s.map(lambda n: [n]),
    "filter": lambda s: s.filter(lambda n: n % 3 > 0),
    "scan": lambda s: s.scan(lambda _, n: n, 0),
    "take": lambda s: s.take(12),
    "take and batch": lambda s: s.take(12).batch(5),
    "flat_map": lambda s: s.flat_map(lambda n: stream_of([n] * (n % 4))),
    "traverse": lambda s: s.traverse(slowly, 4),
    "any order": lambda s: s.traverse(slowly, 4, ordered=False),
    "batch": lambda s: s.batch(5),
    "batch in time": lambda s: s.traverse(slowly).batch(5, within=2),
    "batches of batches": lambda s: (
        s.batch(2).batch(2).map(lambda two: [n for one in two for n in one])
    ),
    "batch and flat_map": lambda s: s.batch(5).flat_map(stream_of).traverse(slowly, 2),
    "flat_map and batch": lambda s: s.flat_map(lambda n: stream_of([n])).batch(5),
    "lists at once": lambda s: s.batch(4).flat_map(stream_of).traverse(a_second, 4),
    "merge": lambda s: s & EMPTY,
    "merge and batch": lambda s: (s & EMPTY).batch(3, within=1),
    "throttle": lambda s: s.throttle(5, 1),
    "throttle and traverse": lambda s: s.throttle(5, 1).traverse(slowly, 4),
    "batch and traverse": lambda s: s.batch(2).traverse(a_second_for_each, 4),
    "flat_map at once": lambda s: s.flat_map(lambda n: stream_of([n]).traverse(slowly), 4),
    "zip": lambda s: s.zip(every(1)).map(lambda pair: pair[0]),
    "zip, ahead": lambda s: every(1).zip(s.throttle(5, 1)).map(lambda pair: pair[1]),
    "timeout": lambda s: s.timeout(999, idle=999),
    "take_while and ensure": lambda s: s.take_while(lambda _: True).ensure(pure(None)),
    "recover_with": lambda s: s.refine(KeyError).recover_with(lambda _: EMPTY),
}


def run(world: World, pipeline: Pipeline, *, fails_at: int | None) -> tuple[set[int], set[int]]:
    """Handle 12 messages; return those handled, and those that come again."""
    handled: set[int] = set()

    async def body(_: ActorSystem) -> set[int]:
        broker = MemoryBroker()

        async def handle(item: Any) -> None:
            items: list[int] = [item] if isinstance(item, int) else item
            found = set(items)
            for _ in range(2):
                assert found <= {message for _, message in broker._backend.unacknowledged()}
                await asyncio.sleep(0.1)
            if fails_at in found:
                raise ZeroDivisionError
            handled.update(found)

        async with (
            ActorSystem("one", broker=broker) as one,
            ActorSystem("two", broker=broker) as two,
        ):
            first = pipeline(received(group)).for_each(lambda item: free_call(handle, item))
            working = asyncio.create_task(one.run_free(first))
            await asyncio.sleep(1)
            for number in range(12):
                await two.publish(numbers, number)
            await asyncio.sleep(50)
            if not working.done():
                await one.shutdown("now")
            await asyncio.gather(working, return_exceptions=True)
            again: set[int] = set()
            async with two.items(received(group)) as rest:
                try:
                    async with asyncio.timeout(200):
                        async for number in rest:
                            again.add(number)
                except TimeoutError:
                    return again
        raise AssertionError

    return handled, world.run(body)


@pytest.mark.parametrize("pipeline", PIPELINES.values(), ids=PIPELINES)
def test_what_is_handled_does_not_come_again(world: World, pipeline: Pipeline) -> None:
    handled, again = run(world, pipeline, fails_at=None)
    assert not handled & again
    # Those that were left out count as handled; lists that are not full yet do not.
    assert len(again) < 5


@pytest.mark.parametrize("step", PIPELINES)
def test_what_is_not_handled_comes_again(world: World, step: str) -> None:
    handled, again = run(world, PIPELINES[step], fails_at=5)
    if step in {"none", "map", "scan", "take", "throttle", "merge"}:
        assert not handled & again  # each was acknowledged before the next one
    assert 5 in again
    assert 5 not in handled
    left_out = {n for n in range(12) if n % 3 == 0 or n % 4 == 0}
    assert set(range(12)) - left_out <= handled | again


def all_but_five(number: int) -> int:
    return {each: each for each in range(12) if each != 5}[number]


ENDING_EARLY: Final[dict[str, Pipeline]] = {
    "take_while": lambda s: s.take_while(lambda n: n != 5),
    "take_while after a program": lambda s: s.traverse(pure).take_while(lambda n: n != 5),
    "refine": lambda s: s.map(all_but_five).refine(KeyError).recover_with(lambda _: EMPTY),
    "zip": lambda s: s.zip(stream_of(range(3)).throttle(1, 1)).map(lambda pair: pair[0]),
}


@pytest.mark.parametrize("pipeline", ENDING_EARLY.values(), ids=ENDING_EARLY)
def test_the_message_at_which_a_stream_ends_comes_again(world: World, pipeline: Pipeline) -> None:
    handled, again = run(world, pipeline, fails_at=None)
    assert again == set(range(12)) - handled


def test_the_streams_of_flat_map_leave_their_groups(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        one_each = stream_of(range(5)).flat_map(lambda _: received(group).take(1))
        working = asyncio.create_task(system.run_free(one_each.to_list()))
        members: list[int] = []
        for number in range(5):
            await asyncio.sleep(1)
            members.append(len(topics_of(system_of(system)).loops))
            await system.publish(numbers, number)
        return members, await working

    assert world.run(body) == ([1] * 5, list(range(5)))


LEAVING_OUT: Final[dict[str, Pipeline]] = {
    "filter": lambda s: s.filter(lambda _: False),
    "filter and zip": lambda s: s.filter(lambda _: False).zip(every(1)),
    "filter and flat_map": lambda s: s.filter(lambda _: False).flat_map(lambda _: EMPTY, 2),
    "empty streams": lambda s: s.flat_map(lambda _: EMPTY, 2),
    "join with a list": lambda s: (s & stream_of([0])).join(str, within=9, time=int),
    "join": lambda s: (s & received(Subscription(others, group="readers"))).join(str, within=9),
}


@pytest.mark.parametrize("pipeline", LEAVING_OUT.values(), ids=LEAVING_OUT)
def test_a_loop_that_waits_has_acknowledged_what_it_left_out(
    world: World, pipeline: Pipeline
) -> None:
    async def body(_: ActorSystem) -> list[Any]:
        broker = MemoryBroker()
        async with ActorSystem("one", broker=broker) as system:

            async def read() -> None:
                async for _ in system.items(pipeline(received(group))):
                    raise AssertionError

            reading = asyncio.create_task(read())
            await asyncio.sleep(1)
            for number in range(50, 60):
                await system.publish(numbers, number)
            await asyncio.sleep(1)
            left = list(broker._backend.unacknowledged())
            reading.cancel()
            return left

    assert world.run(body) == []
