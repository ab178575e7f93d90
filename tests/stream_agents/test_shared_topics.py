"""Keys and values keep their types in tables, asks and `group_by`, whoever has written them."""

import json
from collections.abc import AsyncIterator
from enum import IntEnum, StrEnum
from typing import Any

import pytest
from kafka_node import KafkaAddress
from kafka_servers import new_name
from waiting import until

from effactor.brokers import MemoryBroker
from effactor.stream_agents import App, AppTopic, Record, StreamT


class Seat(Record):
    row: int


class Box(Seat):
    pass


class Floor(IntEnum):
    FIRST = 1


class Side(StrEnum):
    LEFT = "left"


def collect(topic: AppTopic[Any]) -> list[object]:
    values: list[object] = []

    @topic.app.agent(topic, name="collects")
    async def _(stream: StreamT[Any]) -> None:
        async for value in stream:
            values.append(value)  # noqa: PERF401 - the stream does not end

    return values


@pytest.mark.parametrize(
    ("key", "foreign", "is_grouped"),
    [
        (7, b"7", False),
        (7, b"007", True),
        (Floor.FIRST, b"1", True),
        (Side.LEFT, b"left", True),
        (b"ann", b"ann", False),
        (b"ann", b"ann", True),
        (("a", 1), b'["a", 1]', True),
        (Seat(7), b'{"row":7,"__faust":{"ns":"shop.Seat"}}', True),
    ],
)
async def test_equal_keys_of_two_producers_meet_in_one_entry_of_a_table(
    key: object, foreign: bytes, is_grouped: bool
) -> None:
    app = App("shop")
    counts = app.Table("counts", default=int, key_type=Seat if isinstance(key, Seat) else None)
    seen: list[str] = []

    @app.agent(app.topic("sales", key_type=type(key), partitions=8), name="count")
    async def count(stream: StreamT[Any]) -> None:
        async for each, _ in (stream.group_by() if is_grouped else stream).items():  # noqa: PERF102 - not a dict
            entry = each.decode() if isinstance(each, bytes) else each
            counts[entry] += 1
            seen.append(f"{each!r} {counts[entry]}")

    async with app:
        await app.topic("sales", key_type=bytes, partitions=8).send(key=foreign, value=0)
        await count.cast(0, key=key)
        await until(lambda: len(seen) == 2)
    assert seen == [f"{key!r} 1", f"{key!r} 2"]


@pytest.mark.parametrize(
    ("value_type", "key", "value", "advice"),
    [
        (None, None, b"{}", "value_type=bytes"),
        (None, b"ann", 0, "key_type=bytes"),
        (int, None, True, "send int"),
    ],
)
async def test_what_would_arrive_changed_is_refused(
    value_type: Any, key: object, value: object, advice: str
) -> None:
    app = App("shop")
    async with app:
        with pytest.raises(TypeError, match=advice):
            await app.topic("seats", value_type=value_type).send(key=key, value=value)


async def test_records_pass_through_agents_and_topics_that_declare_no_type() -> None:
    app = App("shop")
    log = app.topic("log")
    logged = collect(log)

    @app.agent(name="moves", sink=[log])
    async def moves(stream: StreamT[Any]) -> AsyncIterator[Any]:
        async for seat in stream.group_by(Seat.row):
            yield Box(seat.row + 1)

    async with app:
        await moves.cast(Seat(1))
        assert await moves.ask(Box(2)) == Box(3)
        await until(lambda: len(logged) == 2)
    assert logged == [Box(2), Box(3)]


@pytest.mark.parametrize(
    ("sender", "sent", "reader", "received"),
    [
        ("raw", b'{"row": 1}', Seat, Seat(1)),
        ("text", "[1]", "json", [1]),
        ("text", "abcd", "raw", b"abcd"),
        ("json", "abcd", "raw", b'"abcd"'),
        (Seat, Seat(1), "raw", b'{"row":1}'),
        (Seat, Seat(1), "json", Seat(1)),
        ("raw", b'{"__faust": {"ns": "other.Seat"}}', "json", {"__faust": {"ns": "other.Seat"}}),
        ("raw", b'{"__faust": 1}', "json", {"__faust": 1}),
    ],
)
async def test_in_memory_a_reader_of_another_type_gets_what_would_be_on_the_wire(
    sender: Any, sent: object, reader: Any, received: object
) -> None:
    app = App("shop")
    values = collect(app.topic("seats", value_type=reader))
    async with app:
        await app.topic("seats", value_type=sender).send(value=sent)
        await until(lambda: values)
    assert values == [received]


async def test_a_record_that_faust_has_named_is_decoded_strictly_and_can_be_renamed() -> None:
    broker = MemoryBroker()
    app = App("shop", broker=broker, renames={"old.Place": Seat})
    values = collect(app.topic("seats"))
    async with app:
        for row in "1", 2:
            text = json.dumps({"row": row, "__faust": {"ns": "old.Place"}})
            await app.topic("seats", value_type="text").send(value=text)
        await until(lambda: values)
    assert values == [Seat(2)]
    assert len(await broker.dead_letters()) == 1


async def test_text_in_an_ask_of_faust_arrives_without_quotes(kafka_server: KafkaAddress) -> None:
    app = App(new_name(), broker=kafka_server.url)
    values = collect(app.topic(app.id, value_type=str))
    request = {"value": "hi", "correlation_id": "1", "__faust": {"ns": "@ReqRepRequest"}}
    async with app:
        await app.topic(app.id, value_type="text").send(value=json.dumps(request))
        await until(lambda: values)
    assert values == ["hi"]
