"""The keys of tables and events: their types, and what it costs to have many."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Generator
from contextlib import contextmanager
from datetime import date
from enum import Enum
from importlib import import_module
from types import FrameType
from typing import Any

import msgspec
import pydantic
import pytest
from kafka_node import KafkaAddress
from kafka_servers import new_name
from worlds import Simulated

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.stream_agents import App, Record, StreamT, tumbling
from effactor.topics._changelog import Changelog, ChangelogPage


class Seat(Record):
    row: int
    character: str


class Car(pydantic.BaseModel):
    plate: str


@pytest.mark.parametrize(
    ("key_type", "keys", "texts"),
    [
        (None, [("a", 1), ("a", (1, 2)), '["a",1]', ' ["a",1]', "", 1, "1", -1, "{", "#open"], []),
        (Seat, [Seat(1, "A"), Seat(2, "A")], []),
        (Car, [Car(plate="B 1")], ['{"plate":"B 1"}']),
        (tuple[date, Seat], [(date(2020, 1, 1), Seat(1, "A"))], []),
    ],
)
def test_keys_keep_their_types_after_a_restart(
    key_type: Any, keys: list[Any], texts: list[str]
) -> None:
    """A snapshot has the *texts* of those that cannot be keys of a dict."""

    async def body(_: object) -> None:
        app = App("shop", broker=MemoryBroker(encode=True))
        plain = app.GlobalTable("plain", default=int, key_type=key_type)
        windowed = app.GlobalTable("windowed", default=int, windows=tumbling(60), key_type=key_type)

        @app.agent(app.topic("numbers", value_type=int, partitions=3))
        async def count(stream: StreamT[int]) -> None:
            async for number in stream.group_by(keys.__getitem__, name="key"):
                plain[keys[number]] += 1
                windowed[keys[number]] += 1

        for _run in range(2):
            async with app:
                for number in range(len(keys)):
                    await count.cast(number)
                await asyncio.sleep(1)
        async with app:
            assert sorted(map(repr, plain)) == sorted(map(repr, keys))
            assert sorted(map(repr, windowed)) == sorted(map(repr, keys))
            assert await plain.snapshot() == dict.fromkeys(texts or keys, 2)
            assert set(await windowed.snapshot()) == set(texts or keys)
            assert list(plain.values()) == [2] * len(keys)

    Simulated(0).run(body)


class Color(str, Enum):  # noqa: UP042 - unlike that of a `StrEnum`, its `str` is not its value
    RED = "red"


class Size(int, Enum):
    LARGE = 3


class Query(Record):
    words: dict[str, int]
    page: int = 1


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (Color.RED, "red"),
        (Size.LARGE, 3),
        (True, 1),
        (Query({"a": 1, "b": 2}), Query({"b": 2, "a": 1})),
        (Query({}), msgspec.json.decode('{"words":{}}', type=Query)),
    ],
)
def test_equal_keys_are_one_key(first: Any, second: Any) -> None:
    """An event may have either of them, and use either of them, also to begin a tuple."""
    keys = [first, second]
    key_type = Query if isinstance(first, Query) else None

    async def body(_: object) -> None:
        app = App("shop")
        counts = app.Table("counts", default=int, key_type=key_type)
        pair_type = tuple[Query, int] if key_type else None
        pairs = app.Table("pairs", default=int, key_type=pair_type)

        @app.agent(app.topic("numbers", partitions=7), name="count")
        async def count(stream: StreamT[int]) -> AsyncIterator[list[int]]:
            async for number in stream:
                counts[keys[number]] += 1
                pairs[second, 0] += 1
                yield [counts[keys[number]], pairs[second, 0]]

        async with app:
            replies = [await count.ask(number, key=key) for key in keys for number in (0, 1)]
        assert replies == [[1, 1], [2, 2], [3, 3], [4, 4]]

    Simulated(0).run(body)


def test_keys_are_distinct_on_kafka_and_keep_their_values_when_partitions_are_added(
    kafka_server: KafkaAddress,
) -> None:
    keys = [7, "7", -1, "-1", " 7", ("a", 1), '["a",1]', "", "#open"]
    name = new_name()

    async def run(partition: int) -> None:
        app = App(name, broker=KafkaBroker(kafka_server.address))
        counts = app.Table("counts", default=int)

        @app.agent(app.topic(name), name="count")
        async def count(stream: StreamT[int]) -> AsyncIterator[int]:
            async for number in stream.group_by(keys.__getitem__, name="key"):
                counts[keys[number]] += 1
                yield counts[keys[number]]

        async with app, asyncio.timeout(100):
            assert await counts.snapshot() == dict.fromkeys(keys[: partition * len(keys)], 1)
            asks = [count.ask(number, partition=partition) for number in range(len(keys))]
            assert await asyncio.gather(*asks) == [partition + 1] * len(keys)

    asyncio.run(run(0))
    admin: Any = import_module("confluent_kafka.admin")
    client = admin.AdminClient({"bootstrap.servers": kafka_server.address.removeprefix("kafka://")})
    for added in client.create_partitions([admin.NewPartitions(name, 2)]).values():
        added.result()
    while len(client.list_topics(name).topics[name].partitions) < 2:
        time.sleep(0.05)
    asyncio.run(run(1))


def test_the_key_of_an_event_may_be_a_model_and_a_table_asks_for_its_type() -> None:
    async def body(_: object) -> None:
        app = App("shop")
        seats = app.Table("seats", default=int)

        @app.agent(app.topic("bookings", key_type=Seat))
        async def book(stream: StreamT[int]) -> AsyncIterator[Any]:
            async for seat, number in stream.items():
                if number:
                    seats[seat] += number
                yield seat == Seat(1, "A")

        async with app:
            assert await book.ask(0, key=Seat(1, "A"))
            with pytest.raises(TypeError, match=r"after a restart.*app.Table\(key_type=...\)"):
                await book.ask(1, key=Seat(1, "A"))
            with pytest.raises(TypeError, match="must have keys of Seat"):
                await book.ask(0, key=(1, "A"))

    Simulated(0).run(body)


@contextmanager
def counting(found: list[float], keys: int = 1) -> Generator[None]:
    """Count the calls for each of so many keys, with each step of a generator."""
    calls, before = 0, sys.getprofile()

    def count(_frame: FrameType, _event: str, _argument: object) -> None:
        nonlocal calls
        calls += 1

    sys.setprofile(count)
    try:
        yield
    finally:
        sys.setprofile(before)
    found.append(calls / keys)


@pytest.mark.search
@pytest.mark.parametrize("options", [{}, {"expires": 100}, {"windows": tumbling(60)}])
def test_the_effort_for_a_key_does_not_grow_with_the_table(options: dict[str, Any]) -> None:
    async def effort(size: int) -> list[float]:
        app, found = App("shop"), list[float]()
        define: Any = app.Table
        table = define("table", default=int, **options)

        @app.agent(name="use")
        async def use(stream: StreamT[str]) -> AsyncIterator[None]:
            async for what in stream:
                if what == "fill":
                    for key in range(size):
                        table[key] += 1
                elif what == "one":
                    table[0] += 1
                elif what == "look":
                    with counting(found):
                        assert len(table) == size
                        assert table
                        assert 1 in table
                    with counting(found, size):
                        assert len(list(table)) == size
                elif "windows" not in options:
                    with counting(found, size):
                        while table:
                            getattr(table, what)()
                yield

        async with app:
            for what in ("fill", "look", "clear", "fill", "popitem", "fill"):
                await use.ask(what)
            with counting(found):
                await use.ask("one")
        return found

    async def body(_: object) -> None:
        for small, large in zip(await effort(10), await effort(200), strict=True):
            assert large <= 1.1 * small

    Simulated(0).run(body)


def test_the_effort_of_len_does_not_grow_with_the_keys_that_an_event_has_added() -> None:
    async def body(_: object) -> list[float]:
        app, found = App("shop"), list[float]()
        lists = app.Table("lists", default=list[int])

        @app.agent(name="use")
        async def use(stream: StreamT[int]) -> AsyncIterator[None]:
            async for size in stream:
                with counting(found, size):
                    for key in range(size):
                        lists[key].append(key)
                        assert len(lists) == key + 1
                lists.clear()
                yield

        async with app:
            await use.join([10, 200])
        return found

    small, large = Simulated(0).run(body)
    assert large <= 1.1 * small


def test_only_the_last_change_of_a_key_in_an_acknowledgement_reaches_the_changelog() -> None:
    async def body(_: object) -> list[int]:
        broker = MemoryBroker()
        written: list[int] = []
        app = App("shop", broker=broker)
        sums = app.Table("sums", default=int)

        @app.agent(name="add")
        async def add(stream: StreamT[int]) -> None:
            async for number in stream:
                sums["all"] += number

        def receive(page: ChangelogPage) -> bool:
            written.extend(int(data) for key, data in page.entries.items() if data and key == "all")
            return True

        changelog = Changelog("shop-sums-changelog", 1)
        await broker._backend.open_changelog(changelog)
        following = asyncio.create_task(broker._backend.follow(changelog, receive))
        for _number in range(5):
            await add.cast(1)
        async with app:
            await asyncio.sleep(1)
        following.cancel()
        return written

    assert Simulated(0).run(body) in ([5], [1, 5])
