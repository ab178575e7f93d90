"""Where the items of streams come from, and how far a source may be ahead."""

import asyncio
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from itertools import count
from typing import Any, Final

import pytest
from streams.watched_sources import Watched
from worlds import Live, World, in_one_of_each, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    Program,
    free_call,
    free_sleep,
    handler,
    pure,
    streams,
)
from effactor.agents import AgentActor, AgentSystem
from effactor.errors import ChannelClosed, ChannelFull
from effactor.interpreters import Simulation, simulate
from effactor.streams import Channel, Stream, every, received, replies, stream_of
from effactor.topics import topic

prices = topic("prices", int)


@dataclass(frozen=True)
class Read(Message[list[int]]):
    pages: int


class Book(Actor[Read]):
    @handler
    async def read(self, message: Read) -> AsyncIterator[int]:
        for page in range(message.pages):
            await asyncio.sleep(1)
            yield page


class Doubling(AgentActor[int, int]):
    async def execute(self, input: int) -> int:
        await asyncio.sleep(input)
        return input * 2


async def test_replies_of_an_actor_are_a_stream(system: ActorSystem) -> None:
    book = await system.spawn(Book, "book")
    both = replies(book, Read(3)) & replies(book, Read(2)).map(lambda page: page + 10)
    first = await system.run_free(replies(book, Read(9), credits=1).take(2).to_list())
    assert first == [0, 1]
    assert sorted(await system.run_free(both.to_list())) == [0, 1, 2, 10, 11]


@pytest.mark.parametrize("allowed", [1, 5])
def test_the_credits_of_replies_limit_how_far_the_actor_gets_ahead(allowed: int) -> None:
    printed: list[int] = []

    class Printer(Actor[Read]):
        @handler
        async def read(self, message: Read) -> AsyncIterator[int]:
            for page in range(message.pages):
                printed.append(page)
                yield page

    def scenario(sim: Simulation) -> None:
        pages = replies(sim.spawn(Printer, "printer"), Read(100), credits=allowed)
        sim.run(pages.take(1).for_each(lambda _: free_sleep(1)))

    assert simulate(scenario).ok
    # The reader has taken at most *allowed* pages, and the actor has the next one in its hand.
    assert allowed <= len(printed) <= 2 * allowed + 1


async def test_messages_of_topics_are_a_stream_from_its_first_pull_on(system: ActorSystem) -> None:
    await system.publish(prices, 1)
    reading = asyncio.create_task(system.run_free(received(prices).take(3).to_list()))
    await asyncio.sleep(1)
    for price in range(2, 7):
        await system.publish(prices, price)
    assert await reading == [2, 3, 4]


def test_numbers_come_at_regular_times_and_none_piles_up(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        clock = asyncio.get_running_loop().time
        started = clock()
        times = list[float]()
        async for number in system.items(every(2).take(6)):
            times.append(round(clock() - started))
            await asyncio.sleep(5 if number == 1 else 0)
        return times

    # The second one took five seconds: the next comes at once, then all is as before.
    assert world.run(body) == [0, 2, 7, 9, 11, 13]


async def test_the_events_of_an_agents_run_are_a_stream(system: ActorSystem) -> None:
    run = AgentSystem(system).run(Doubling, 4)
    events = await system.run_free(stream_of(run).map(lambda event: event.type).to_list())
    left = AgentSystem(system).run(Doubling, 400)
    await system.run_free(stream_of(left).take(1).to_list())
    await asyncio.sleep(1)
    assert events == ["task_started", "task_completed"]
    assert len(system.actors()) == 0


def test_a_stream_in_a_handler_or_in_the_block_of_a_system_is_iterated_there(world: World) -> None:
    class Summing(Actor[int]):
        @handler
        async def sum(self, message: int) -> int:
            return sum([n async for n in stream_of(range(message)).map(lambda n: n + 1)])

    async def body(system: ActorSystem) -> Any:
        async with ActorSystem("inner") as inner:
            reading = asyncio.create_task(_first(received(prices)))
            await asyncio.sleep(1)
            await system.publish(prices, 1)  # which is another system
            await inner.publish(prices, 2)
            return await (await system.spawn(Summing)).ask(3), await reading

    assert world.run(body) == (6, 2)


async def _first(stream: Stream[int]) -> int:
    async for item in stream:
        return item
    raise AssertionError


def test_without_a_system_a_loop_over_a_stream_says_what_to_write() -> None:
    with pytest.raises(
        RuntimeError, match=r"there is no current actor system; .* in system\.items\(stream\)"
    ):
        asyncio.run(_first(stream_of([1])))


# ------------------------------------------------------------------ how far they are ahead


AHEAD: Final[dict[str, tuple[int, Callable[[Stream[int]], Stream[Any]]]]] = {
    "none": (0, lambda s: s),
    "iterators": (0, lambda s: s.map(str).filter(bool).scan(lambda _, item: item, "")),
    "flat_map": (0, lambda s: s.flat_map(lambda n: stream_of([n]))),
    "throttle": (0, lambda s: s.throttle(1, 1)),
    "merge": (0, lambda s: s & stream_of("")),
    "batch": (2, lambda s: s.batch(3).flat_map(stream_of)),
    "batch in time": (2, lambda s: s.batch(3, within=9).flat_map(stream_of)),
    "traverse": (2, lambda s: s.traverse(lambda n: free_sleep(1).then(pure(n)), 3)),
}


@pytest.mark.parametrize("step", AHEAD)
@pytest.mark.parametrize("read_ahead", [0, 5])
def test_a_source_is_never_further_ahead_than_stated(
    world: World, step: str, read_ahead: int
) -> None:
    ahead, pipeline = AHEAD[step]
    source = Watched(range(40))
    handled = count(1)
    most = 0

    async def handle(_: object) -> None:
        nonlocal most
        await asyncio.sleep(5)
        most = max(most, source.given - next(handled))

    async def body(system: ActorSystem) -> None:
        done = pipeline(stream_of(source, ahead=read_ahead)).for_each(
            lambda item: free_call(handle, item)
        )
        assert await system.run_free(done) == 40

    world.run(body)
    assert ahead <= most <= ahead + read_ahead


# ------------------------------------------------------------------ channels


async def test_whoever_offers_to_a_full_channel_waits(system: ActorSystem) -> None:
    channel = Channel[int](2)
    log = list[int]()

    async def offer() -> None:
        for number in range(6):
            await channel.offer(number)
            log.append(number)
        channel.close()

    offering = asyncio.create_task(offer())
    await asyncio.sleep(1)
    assert log == [0, 1]
    with pytest.raises(ChannelFull, match=r"the channel is full \(2 items\); 7 was rejected"):
        channel.offer_nowait(7)
    found = await system.run_free(stream_of(channel).to_list())
    await offering
    with pytest.raises(ChannelClosed, match="the channel is closed; 8 was rejected"):
        await channel.offer(8)
    assert found == list(range(6))


@pytest.mark.parametrize(
    ("overflow", "found", "dropped"),
    [("drop_oldest", [3, 4], 3), ("drop_newest", [0, 1], 3), ("reject", [0, 1], 0)],
)
def test_a_full_channel_follows_its_rule(
    world: World, overflow: Any, found: list[int], dropped: int
) -> None:
    async def body(_: ActorSystem) -> Any:
        channel = Channel[int](2, overflow)
        for number in range(5):
            if overflow == "reject" and number > 1:
                with pytest.raises(ChannelFull):
                    await channel.offer(number)
            else:
                await channel.offer(number)
        channel.close()
        return [number async for number in channel], channel.dropped

    assert world.run(body) == (found, dropped)


def test_a_channel_that_fails_gives_what_waits_and_then_raises(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        channel = Channel[int](9)
        found = list[int]()
        channel.offer_nowait(1)
        channel.fail(OSError("the line is dead"))
        with pytest.raises(OSError, match="the line is dead"):
            await system.run_free(stream_of(channel).to(found.append))
        return found

    assert world.run(body) == [1]


@pytest.mark.parametrize("leaves", ["stream", "loop"])
def test_whoever_offers_learns_that_the_stream_was_left(world: World, leaves: str) -> None:
    async def body(system: ActorSystem) -> int:
        channel = Channel[int](1)

        async def offer() -> None:
            for number in count():
                await channel.offer(number)

        offering = asyncio.create_task(offer())
        if leaves == "stream":
            assert await system.run_free(stream_of(channel).take(3).to_list()) == [0, 1, 2]
        else:
            assert [n async for n in system.items(stream_of(channel).take(3))] == [0, 1, 2]
        with pytest.raises(ChannelClosed):
            await offering
        return channel.dropped

    assert world.run(body) <= 1


async def test_an_async_generator_runs_in_one_task_and_only_when_asked(system: ActorSystem) -> None:
    tasks = set[Any]()
    given = list[int]()
    clock = asyncio.get_running_loop().time

    async def numbers() -> AsyncIterator[int]:
        async with asyncio.timeout(20):
            for number in count():
                tasks.add(asyncio.current_task())
                given.append(number)
                if number % 3 == 0:
                    await asyncio.sleep(1)
                yield number

    def check(number: int) -> int:
        assert given == list(range(number + 1))
        return number

    began = clock()
    with pytest.raises(TimeoutError):
        await system.run_free(stream_of(numbers()).map(check).to_list())
    assert 20 <= clock() - began < 21
    assert len(tasks) == 1
    assert given[-1] > 50


def test_whoever_waits_for_an_async_generator_can_be_cancelled_at_once(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        told = list[Any]()

        async def waits() -> AsyncIterator[int]:
            yield 1
            yield 2
            asyncio.get_running_loop().call_soon(taking.cancel)
            try:
                await asyncio.Future[None]()
            finally:
                await asyncio.sleep(1)
                told.append("closed")

        taking = asyncio.create_task(system.run_free(stream_of(waits()).map(told.append).to_list()))
        await asyncio.wait([taking])
        return told, taking.cancelled()

    assert world.run(body) == ([1, 2, "closed"], True)


def test_an_async_generator_that_never_waits_needs_few_turns_of_the_loop() -> None:
    async def body(system: ActorSystem) -> Any:
        loop = asyncio.get_running_loop()
        turns = 0

        def turn() -> None:
            nonlocal turns
            turns += 1
            loop.call_soon(turn)

        async def numbers() -> AsyncIterator[int]:
            for number in range(10_000):
                yield number

        turn()
        assert await system.run_free(stream_of(numbers()).fold(max, 0)) == 9999
        return turns

    assert 10 <= Live().run(body) < 100  # others have a turn, too


# ------------------------------------------------------------------ wrong input


# Any, because type checkers refuse all of it.
api: Any = streams
channel: Any = Channel
one: Any = stream_of([1])

WRONG: Final[dict[str, Callable[[], Any]]] = {
    "stream_of: items must be an iterable or an async iterable, got 3": lambda: api.stream_of(3),
    "stream_of: ahead must be a whole number >= 0": lambda: api.stream_of([], ahead=-1),
    "^replies: ref must be an ActorRef": lambda: api.replies("/book", 1),
    "^replies: timeout must be": lambda: api.replies(ActorRef.at("/book"), 1, timeout=-1),
    "^replies: credits must be": lambda: api.replies(ActorRef.at("/book"), 1, credits=0),
    "received: expected a Topic or a Subscription": lambda: api.received("prices"),
    "every: seconds must be a finite number of seconds > 0": lambda: api.every(0),
    "map: function must be a function that returns the new item": lambda: one.map(3),
    "filter: keeps must be a function": lambda: one.filter(None),
    "filter: keeps must be a plain function, got the coro": lambda: one.filter(asyncio.sleep),
    "map: function must be a plain function.*traverse": lambda: one.map(asyncio.sleep),
    "take: number must be a whole number >= 0": lambda: one.take(-1),
    "batch: size must be a whole number >= 1": lambda: one.batch(0),
    "batch: within must be a number of seconds": lambda: one.batch(1, within="2"),
    "batch: within must be a finite number of seconds > 0": lambda: one.batch(1, within=0),
    "throttle: per must be a number of seconds": lambda: one.throttle(1, None),
    "traverse: concurrency must be a whole number": lambda: one.traverse(pure, 0),
    "merge: others must be a Stream, got 3; write stream_of": lambda: one.merge(3),
    "unsupported operand": lambda: one & 3,
    "to: sink must be a Topic, an ActorRef, a Queue or a function": lambda: one.to(3),
    "Channel: capacity must be a whole number >= 1": lambda: channel(0),
    'Channel: overflow must be "block", "reject", ': lambda: channel(1, "wait"),
    "fail: error must be an exception, got 'no'": lambda: channel(1).fail("no"),
}


@pytest.mark.parametrize("text", WRONG)
def test_wrong_arguments_are_refused_at_once(text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        WRONG[text]()


WRONG_RESULTS: Final[dict[str, Program[Any, Any]]] = {
    "flat_map: the result of function must be a Stream": one.flat_map(str).to_list(),
    "traverse: the result of function must be a Program": one.traverse(str).to_list(),
    "for_each: the result of function must be a Program": one.for_each(str),
}


@in_one_of_each
@pytest.mark.parametrize("step", ["map", "filter", "scan"])
async def test_no_step_takes_a_failure_for_the_end(system: ActorSystem, step: str) -> None:
    def fails(*_: Any) -> int:
        return next(iter(()))

    arguments = (fails, 0) if step == "scan" else (fails,)
    with pytest.raises(RuntimeError, match="StopIteration"):
        await system.run_free(getattr(one, step)(*arguments).to_list())


@in_one_world
@pytest.mark.parametrize("text", WRONG_RESULTS)
async def test_functions_that_return_something_else_are_named(
    system: ActorSystem, text: str
) -> None:
    with pytest.raises(TypeError, match=text):
        await system.run_free(WRONG_RESULTS[text])
