"""Records of other programs have no name of a type, and may have headers."""

import asyncio
from dataclasses import dataclass
from typing import Any

import pytest
from worlds import World

from effactor import Actor, ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable
from effactor.stream_agents import App, StreamT
from effactor.topics import Encoded, Subscription, topic
from effactor.topics._broker import Batch


@dataclass
class Price:
    usd: int


@pytest.mark.parametrize(
    ("kind", "data", "message"),
    [
        (Price, b'{"usd": 1}', Price(1)),
        (Price | None, b'{"usd": 1}', Price(1)),
        (list[Price], b'[{"usd": 1}]', [Price(1)]),
        (object, b'{"usd": 1}', {"usd": 1}),
        (int | str, b'"a"', "a"),
        (str, b'"\xc3\xa4"', '"ä"'),
        (bytes, b"\xff", b"\xff"),
    ],
)
def test_a_record_without_a_name_has_the_type_of_its_topic(
    kind: Any, data: bytes, message: Any
) -> None:
    prices = topic("prices", kind)
    assert prices._decode(Encoded("", data)) == message
    assert (prices._encode(message) == Encoded("", data)) is (kind in (str, bytes))


@pytest.mark.parametrize(("kind", "data"), [(Price, b"{}"), (str, b"\xff"), (Price | int, b"{}")])
def test_a_record_that_does_not_fit_its_topic_is_undecodable(kind: Any, data: bytes) -> None:
    with pytest.raises(Undecodable):
        topic("prices", kind)._decode(Encoded("", data))


def test_a_record_without_a_name_is_refused_by_a_union_with_the_way_out() -> None:
    with pytest.raises(Undecodable, match="names no class, so give the topic a single type"):
        topic("prices", Price | int)._decode(Encoded("", b"{}"))


def test_the_offsets_of_a_batch_may_have_gaps() -> None:
    batch = Batch("prices", 0, 0, [(1, None), (2, None)], 0, 1, ids=[3, 7])
    assert batch.offset_of(1) == 7
    assert batch.id_of(1) == "prices/0/7"


async def test_actors_and_agents_see_the_headers_of_a_record(world: World) -> None:
    broker = MemoryBroker()
    prices = topic("prices", Price)
    seen = list[tuple[object, str]]()
    app = App("shop", broker=broker)

    class Reader(Actor[Price]):
        def __init__(self, group: str | None) -> None:
            self.group = group

        def subscriptions(self) -> list[Subscription[Price]]:
            return [Subscription(prices, self.group)]

        def on_receive(self, message: Price) -> None:
            headers = self.context.message.headers
            seen.append((headers["trace"], headers["topic"]))

    @app.agent(app.topic("prices", value_type=Price), name="reads")
    async def reads(stream: StreamT[Price]) -> None:
        async for event in stream.events():
            seen.append((event.headers["trace"], event.topic))

    async with app, ActorSystem(broker=broker) as system:
        await system.spawn(lambda: Reader(None))
        await system.spawn(lambda: Reader("readers"))
        record = Encoded("", b'{"usd": 1}', [("trace", b"7"), ("topic", b"another")])
        await system.publish(topic("prices", object), record)
        await asyncio.sleep(1)
    assert seen == [(b"7", "prices")] * 3
