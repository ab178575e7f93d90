"""Events are neither lost nor doubled when loops, tasks and workers end at awkward times."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypeAlias

import pytest
from worlds import Simulated, in_one_world

from effactor import Program, fail, free_sleep, pure
from effactor.errors import ActorStopped
from effactor.interpreters import MemoryBroker
from effactor.stream_agents import App, Record, StreamT
from effactor.streams import Stream, every, stream_of

if TYPE_CHECKING:
    from worlds import Simulated, World

    from effactor.topics._broker import Broker

Connect: TypeAlias = "Callable[[], Broker]"

CAPACITY = 10


@pytest.fixture
def connect() -> Connect:
    """Return a function that returns the broker for one more worker."""
    memory = MemoryBroker(capacity=CAPACITY)
    return lambda: memory


def hearing(app: App, name: str = "out") -> list[int]:
    """Define an agent of the topic "out", and return the list of the events that it gets."""
    heard: list[int] = []

    @app.agent(app.topic("out"), name=name)
    async def hears(stream: StreamT[int]) -> None:
        async for value in stream:
            heard.append(value)  # noqa: PERF401 - one by one

    return heard


async def test_the_event_in_which_a_loop_is_left_is_handled(world: World) -> None:
    """Unless it cannot take effect: then it is a dead letter."""
    app = App("loops")
    seen = app.Table("seen")

    @app.agent(name="reads")
    async def reads(stream: StreamT[int]) -> None:
        async for value in stream:
            seen[value] = "header"
            break
        for _ in range(3):
            with suppress(Exception):
                async for value in stream:
                    seen[value] = print if value == 3 else 1 // (value - 2)

    async with app:
        for value in range(5):
            await reads.cast(value)
        await asyncio.sleep(1)
        assert await seen.snapshot() == {0: "header", 1: -1, 4: 0}
        assert len(app.connected().actor_system.dead_letters) == 1


def fails_for_two(number: int) -> Program[int, KeyError]:
    return fail(KeyError()) if number == 2 else free_sleep(1).then(pure(number))


READING_AHEAD: dict[str, Callable[[StreamT[int]], Stream[int, Any]]] = {
    "traverse": lambda s: s.traverse(fails_for_two, 3).recover_with(lambda _: stream_of(range(0))),
    "flat_map": lambda s: s.flat_map(lambda n: stream_of([n]).traverse(pure), 3).take(1),
    "zip": lambda s: s.zip(every(1).take(2)).map(lambda pair: pair[0]),
}


@in_one_world
@pytest.mark.parametrize("step", READING_AHEAD)
@pytest.mark.parametrize("has_second_loop", [False, True])
async def test_an_event_that_a_step_has_read_ahead_comes_again_or_is_a_dead_letter(
    world: World, step: str, *, has_second_loop: bool
) -> None:
    broker = MemoryBroker()
    seen: list[object] = []

    def worker(*, is_first: bool) -> App:
        app = App("ahead", broker=broker)

        @app.agent(app.topic("in", partitions=1), name="reads")
        async def reads(stream: StreamT[int]) -> None:
            if is_first:
                seen.extend([value async for value in READING_AHEAD[step](stream)])
            if has_second_loop or not is_first:
                async for value in stream:
                    seen.append(value)  # noqa: PERF401 - one by one

        return app

    async with worker(is_first=True) as app:
        for value in range(5):
            await app.topic("in", partitions=1).send(value=value)
        await asyncio.sleep(5)
        lost = [each.message for each in app.connected().actor_system.dead_letters]
    async with worker(is_first=False):
        await asyncio.sleep(5)
    assert {*seen, *lost} == set(range(5))
    # Only if a step has failed can one of the events that were read ahead be a bad one.
    assert bool(lost) == (has_second_loop and step == "traverse")


@in_one_world
async def test_events_that_were_read_ahead_come_again_after_a_break(world: World) -> None:
    broker = MemoryBroker()
    seen: list[int] = []

    def worker(*, breaks: bool) -> App:
        app = App("ahead", broker=broker)

        @app.agent(app.topic("in", partitions=1), name="reads")
        async def reads(stream: StreamT[int]) -> None:
            async for value in stream.traverse(lambda n: free_sleep(1 + n).then(pure(n)), 3):
                seen.append(value)
                if breaks:
                    break

        return app

    async with worker(breaks=True) as app:
        for value in range(5):
            await app.topic("in", partitions=1).send(value=value)
        await asyncio.sleep(20)
    async with worker(breaks=False):
        await asyncio.sleep(20)
    assert seen == [0, 1, 2, 3, 4]


@in_one_world
async def test_a_merged_stream_belongs_to_the_agent(world: World, connect: Connect) -> None:
    app = App("merges", broker=connect())
    failures = [OSError()]
    other = app.topic("other")
    heard = hearing(app)

    @app.agent(name="reads", max_attempts=2)
    async def reads(stream: StreamT[int]) -> None:
        async for value in other.stream() & stream:
            await app.topic("out").send(value=value)
            if value == 3:
                raise ValueError(value)
            if value == 1 and failures:
                raise failures.pop()

    for values in (range(5), range(5, 7)):
        for value in values:  # while no worker runs
            await other.send(value=value)
        async with app:
            await asyncio.sleep(10)
    assert heard == [0, 1, 2, 4, 5, 6]


async def test_the_tasks_of_a_failed_try_cannot_send(world: World) -> None:
    app, failures, tasks = App("tasks"), [OSError()], list[asyncio.Task[None]]()
    heard, out = hearing(app), app.topic("out")

    async def later(value: int) -> None:
        await asyncio.sleep(1)
        await out.send(value=value)

    @app.agent(name="splits")
    async def splits(stream: StreamT[int]) -> None:
        await out.send(value=0)  # which is no part of an attempt
        async for value in stream:
            tasks.append(asyncio.create_task(later(value)))
            if failures:
                raise failures.pop()
            await tasks[-1]

    async with app:
        await splits.cast(1)
        await asyncio.sleep(5)
    assert heard == [0, 0, 1]
    with pytest.raises(RuntimeError, match="the event that started this task has failed"):
        await tasks[0]


@in_one_world
@pytest.mark.parametrize("how", ["plain", "group_by", "concurrency"])
async def test_a_clean_stop_or_a_new_worker_uses_up_no_try(
    world: World, connect: Connect, how: str
) -> None:
    got: list[int] = []

    def source(stream: StreamT[int]) -> StreamT[int]:
        return stream.group_by(str) if how == "group_by" else stream

    def worker() -> App:
        app, concurrency = App("stops", broker=connect()), 3 if how == "concurrency" else 1

        @app.agent(
            app.topic("in", partitions=2), name="reads", max_attempts=1, concurrency=concurrency
        )
        async def reads(stream: StreamT[int]) -> None:
            async for value in source(stream):
                await asyncio.sleep(1)
                got.append(value)

        return app

    async with worker() as first:
        for value in range(18):
            await first.agents["reads"].cast(value)
        await asyncio.sleep(0.5)
        async with worker():
            await asyncio.sleep(1.2)
    async with worker():
        await asyncio.sleep(100)
    assert set(got) == set(range(18))


@in_one_world
async def test_the_model_of_an_agent_without_a_topic_can_be_renamed(world: World) -> None:
    broker, got = MemoryBroker(), list[object]()
    old, new = App("shop", broker=broker), App("shop", broker=broker)

    @old.agent(name="saves")
    async def before(stream: StreamT[Order]) -> None: ...

    @new.agent(name="saves")
    async def after(stream: StreamT[Purchase]) -> None:
        got.append(await anext(aiter(stream)))

    await before.cast(Order(5))
    await old.stop()
    async with new:
        await asyncio.sleep(1)
    assert got == [Purchase(5)]


class Order(Record):
    cents: int


class Purchase(Record):
    cents: int


@in_one_world
@pytest.mark.parametrize(("within", "number"), [(120, 5), (None, 5), (None, 2 * CAPACITY)])
async def test_a_list_comes_before_its_lease_ends_or_its_senders_block(
    world: World, connect: Connect, within: float | None, number: int
) -> None:
    got: list[int] = []

    def worker() -> App:
        app = App("lists", broker=connect())

        @app.agent(name="reads")
        async def reads(stream: StreamT[int]) -> None:
            async for values in stream.batch(1000, within=within):
                got.extend(values)

        return app

    async with worker() as first, worker():
        async with asyncio.timeout(10):
            for value in range(number):
                await first.agents["reads"].cast(value)
        await asyncio.sleep(40)
        assert got == list(range(number))


async def test_put_waits_for_what_follows_the_yield(world: World) -> None:
    app = App("tests")
    counts = app.Table("counts", default=int)

    @app.agent(name="counts")
    async def reads(stream: StreamT[int]) -> AsyncIterator[int]:
        async for value in stream:
            yield value
            await asyncio.sleep(0.01)
            counts["a"] += value

    async with reads.test_context() as agent:
        assert await agent.put(2) == 2
        assert await counts.snapshot() == {"a": 2}


@in_one_world
async def test_an_agent_that_exits_has_ended_for_good(world: World) -> None:
    app, reported = App("exits"), list[Any]()
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context))

    @app.agent(name="exits")
    async def exits(stream: StreamT[int]) -> None:
        raise SystemExit(0)

    with pytest.raises(ActorStopped, match="SystemExit"):
        await app.serve(lambda _: None)
    assert len(reported) == 1


@pytest.mark.parametrize("seed", range(4))
def test_a_step_of_a_failed_call_is_not_in_the_way_of_the_next_call(
    seed: int, caplog: pytest.LogCaptureFixture
) -> None:
    """It has waited for further events in the background when the function failed."""
    attempts: list[int] = []

    async def body(_: object) -> None:
        app = App("steps")

        @app.agent(name="reads", max_attempts=2)
        async def reads(stream: StreamT[int]) -> None:
            async for _ in stream.traverse(free_sleep, 3):
                attempts.append(1)
                if len(attempts) == 1:
                    raise OSError

        async with app:
            await reads.cast(1)
            await asyncio.sleep(5)

    Simulated(seed).run(body)
    assert len(attempts) == 2
    assert "only one consumer" not in caplog.text
