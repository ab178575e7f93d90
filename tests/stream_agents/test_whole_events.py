"""An event, or a list of events, takes effect as a whole or not at all."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.errors import Unencodable
from effactor.stream_agents import App, StreamT, tumbling
from effactor.topics._broker import Broker

type Connect = Callable[[], Broker]


@pytest.fixture
def connect() -> Connect:
    """Return a function that returns the broker for one more worker."""
    memory = MemoryBroker(encode=True)
    return lambda: memory


def hearing(app: App, name: str = "out") -> tuple[Any, list[Any]]:
    """Return an agent, and the list of the events that it has got."""
    heard: list[Any] = []

    @app.agent(app.topic(name), name=name)
    async def hears(stream: StreamT[Any]) -> None:
        async for value in stream:
            heard.append(value)  # noqa: PERF401 - one by one

    return hears, heard


def dead_letters(app: App) -> list[Any]:
    return [dead_letter.message for dead_letter in app._connected().actor_system.dead_letters]


@pytest.mark.parametrize("step", ["plain", "take"])
async def test_what_a_failed_try_has_sent_is_discarded(world: World, step: str) -> None:
    app, failures = App("sends"), [OSError()]
    inner = app.topic("inner")
    out, heard = hearing(app)

    @app.agent(name="sends")
    async def sends(stream: StreamT[int]) -> None:
        async for _ in stream.take(9, within=1) if step == "take" else stream:
            await out.topic.send(value="topic")
            await out.send(value="send")
            await asyncio.gather(out.cast("task"))
            async for _ in inner.stream():  # an event of another stream, inside this one
                await out.cast("inner")
                break
            if failures:
                raise failures.pop()

    async with app:
        await sends.cast(1)
        for _time in range(5):
            await asyncio.sleep(2)
            await inner.send(value=1)
    assert heard == ["topic", "send", "task", "inner"]


async def test_a_task_that_outlives_its_event_sends_at_once(world: World) -> None:
    """Also while a later event is handled, which then fails."""
    app, tasks = App("sends"), list[asyncio.Task[None]]()
    out, heard = hearing(app)

    async def later() -> None:
        await asyncio.sleep(1)
        await out.cast("late")

    @app.agent(name="sends", max_attempts=1)
    async def sends(stream: StreamT[int]) -> None:
        async for value in stream:
            if value == 2:
                await asyncio.sleep(2)
                raise ValueError(value)
            tasks.append(asyncio.create_task(later()))

    async with app:
        await sends.cast(1)
        await sends.cast(2)
        await asyncio.sleep(5)
    assert heard == ["late"]


async def test_code_that_leaves_a_loop_outside_of_agents_sends_at_once(world: World) -> None:
    app = App("sends")
    out, heard = hearing(app)
    async with app:
        loop = aiter(app.topic("in").stream())
        sending = asyncio.create_task(app.topic("in").send(value=1))
        await out.cast(await anext(loop))
        await sending
        await asyncio.sleep(1)
    assert heard == [1]


@in_one_world
async def test_a_value_that_cannot_be_stored_takes_back_all_of_its_event(
    world: World, connect: Connect
) -> None:
    app = App("bank", broker=connect())
    counts, notes = app.Table("counts", default=int), app.Table("notes")
    out, heard = hearing(app)

    @app.agent(name="books", sink=[out], max_attempts=2)
    async def books(stream: StreamT[str]) -> AsyncIterator[str]:
        async for word in stream:
            counts["a"] += 1
            await out.cast("sent")
            notes["a"] = print if word == "bad" else word
            yield word

    async with app:
        await books.cast("bad")
        with pytest.raises((Unencodable, RuntimeError), match=r"print|builtin"):
            await books.ask("bad")
        assert await books.ask("good") == "good"
        await asyncio.sleep(5)
        assert await counts.snapshot() == {"a": 1}
        assert heard == ["sent", "good"]
        assert dead_letters(app) == ["bad", "bad"]


async def test_one_bad_event_of_a_list_costs_only_itself(world: World) -> None:
    app, got = App("lists"), list[list[int]]()
    out, heard = hearing(app)

    @app.agent(name="stores", max_attempts=2)
    async def stores(stream: StreamT[int]) -> None:
        async for values in stream.batch(3):
            got.append(values)
            await out.cast(sum(values))
            if 1 in values:
                raise ValueError(values)

    async with app:
        for value in range(6):
            await stores.cast(value)
            await asyncio.sleep(0.01)
        await asyncio.sleep(5)
        assert got == [[0, 1, 2], [0], [1], [1], [2], [3, 4, 5]]
        assert heard == [0, 2, 12]
        assert len(dead_letters(app)) == 1


async def test_only_the_bad_ask_of_a_list_gets_the_error(world: World) -> None:
    app = App("lists")

    @app.agent(name="divides")
    async def divides(stream: StreamT[int]) -> None:
        async for events in stream.events().take(3, within=1):
            for event in events:
                await event.reply(6 // event.value)

    async with app:
        found: Any = await asyncio.gather(*map(divides.ask, (1, 0, 3)), return_exceptions=True)
    assert (found[0], type(found[1]), found[2]) == (6, ZeroDivisionError, 2)


@in_one_world
async def test_a_list_is_given_when_it_is_full_or_has_waited(
    world: World, connect: Connect
) -> None:
    """Events of several partitions count together, and come in a list for each."""
    app, got = App("lists", broker=connect()), list[Any]()
    clock = asyncio.get_running_loop().time

    @app.agent(app.topic("in", partitions=2), name="reads")
    async def reads(stream: StreamT[int]) -> None:
        async for values in stream.filter(bool).take(3, within=10):
            got.append((round(clock() - began), values))

    async with app:
        began = clock()
        for value in (1, 0, 3, 5, 7, 2, 9, 4, 11):
            await reads.cast(value, partition=value % 2 if value else 1)
            await asyncio.sleep(1)
        await asyncio.sleep(30)
    assert got == [(3, [1, 3, 5]), (6, [7, 9]), (6, [2]), (17, [4]), (17, [11])]


async def test_items_are_pairs_of_key_and_value(world: World) -> None:
    app, got = App("pairs"), list[Any]()

    @app.agent(name="reads")
    async def reads(stream: StreamT[int]) -> None:
        async for pair in stream.items():
            got.append(pair)

    async with app:
        for key, value in (("a", 1), (None, 2), ("c", 3)):
            await reads.cast(value, key=key)
        await asyncio.sleep(1)
    assert got == [("a", 1), (None, 2), ("c", 3)]


async def test_a_list_is_counted_in_the_windows_of_each_of_its_events(world: World) -> None:
    app = App("lists")
    counts = app.Table("counts", default=int, windows=tumbling(60, time=int, late=600))

    @app.agent(name="counts")
    async def reads(stream: StreamT[int]) -> None:
        async for times in stream.take(3, within=1):
            counts["a"] += len(times)

    async with app:
        for time in (1, 2, 61, 62, 121):
            await reads.cast(time)
        await asyncio.sleep(5)
        assert list((await counts.snapshot())["a"].values()) == [2, 2, 1]


class Dying:
    """A member whose process is killed after some acknowledgements."""

    def __init__(self, member: Any, lives: list[int]) -> None:
        self._member, self._lives = member, lives

    def __getattr__(self, name: str) -> Any:
        return getattr(self._member, name)

    def acknowledge(self, batch: Any, handled: int, outputs: Any = ()) -> Any:
        self._lives[0] -= 1
        return self._lives[0] < 0 or self._member.acknowledge(batch, handled, outputs)


@in_one_world
@pytest.mark.parametrize("lives", range(5))
async def test_lists_count_once_wherever_their_worker_is_killed(world: World, lives: int) -> None:
    """The next worker has lists with other borders."""
    broker: Any = MemoryBroker()

    def worker(size: int) -> tuple[App, Any]:
        app = App("words", broker=broker)
        counts = app.Table("counts", default=int)

        @app.agent(app.topic("in", partitions=2), name="counts")
        async def reads(stream: StreamT[str]) -> None:
            async for words in stream.take(size, within=1):
                for word in words:
                    counts[word] += 1
                    await app.topic("out").send(value=word)

        return app, counts

    audit, (first, _), (second, counts) = App("audit", broker=broker), worker(5), worker(3)
    _, heard = hearing(audit)
    async with audit:
        join, left = broker._backend.join, [lives]
        broker._backend.join = lambda *how, **more: Dying(join(*how, **more), left)  # pyright: ignore[reportUnknownLambdaType]
        async with first:
            for word in "ad" * 6:  # one in each partition
                await first.agents["counts"].cast(word, key=word)
                await asyncio.sleep(0.01)
        broker._backend.join = join
        async with second:
            await asyncio.sleep(10)
            assert await counts.snapshot() == {"a": 6, "d": 6}
            assert Counter(heard) == {"a": 6, "d": 6}


@pytest.mark.search
@in_one_world
async def test_lists_count_once_while_workers_come_and_go(world: World, connect: Connect) -> None:
    keys = "abde"  # one in each partition

    def worker() -> tuple[App, Any]:
        app = App("words", broker=connect())
        counts = app.Table("counts", default=int)

        @app.agent(app.topic("in", partitions=4), name="counts", max_attempts=5)
        async def reads(stream: StreamT[int]) -> None:
            async for numbers in stream.take(7, within=1):
                await asyncio.sleep(0.3)
                for number in numbers:
                    counts[keys[number % 4]] += 1 if number != 50 else 1 // 0

        return app, counts

    first, counts = worker()
    async with first:
        for start in range(0, 200, 50):
            for number in range(start, start + 50):
                await first.agents["counts"].cast(number, key=keys[number % 4])
            await asyncio.sleep(0.1)
            async with worker()[0]:
                await asyncio.sleep(1)
        await asyncio.sleep(200)
        assert await counts.snapshot() == {"a": 50, "b": 50, "d": 49, "e": 50}


@in_one_world
async def test_a_partition_that_moves_within_a_batch_keeps_its_order(
    world: World, connect: Connect
) -> None:
    """The worker that loses it must not continue with the later batches of a failed list."""
    got, failures = list[int](), [OSError()]

    def worker() -> App:
        app = App("moves", broker=connect())

        @app.agent(app.topic("in", partitions=2), name="reads")
        async def reads(stream: StreamT[int]) -> None:
            async for numbers in stream.take(20, within=1):
                if len(numbers) > 1 and failures:
                    raise failures.pop()
                got.extend(numbers)
                await asyncio.sleep(1)

        return app

    async with worker() as first:
        for partition, numbers in ((0, [-1]), (1, range(10)), (1, range(10, 20))):
            for number in numbers:
                await first.agents["reads"].cast(number, partition=partition)
            await asyncio.sleep(0.1 if partition else 3)
        async with worker():
            await asyncio.sleep(300)
    assert got == list(range(-1, 20))


async def test_an_agent_that_cannot_start_keeps_trying(world: World) -> None:
    app, calls, clock = App("shop"), list[float](), asyncio.get_running_loop().time

    @app.agent(name="saves", max_attempts=1)
    async def saves(stream: StreamT[int]) -> AsyncIterator[int]:
        calls.append(clock())
        if len(calls) < 20:
            raise ConnectionError
        async for value in stream:
            yield value

    async with app:
        assert await saves.ask(1, timeout=600) == 1
    pauses = [round(b - a, 1) for a, b in zip(calls, calls[1:], strict=False)]  # noqa: RUF007
    assert pauses == [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, *[10] * 12]
