"""Events are neither lost nor doubled when loops, tasks and workers end at awkward times."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped
from effactor.stream_agents import App, Record, StreamT
from effactor.topics._broker import Broker

type Connect = Callable[[], Broker]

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
        async for purchase in stream:
            got.append(purchase)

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
