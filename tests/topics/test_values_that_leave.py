"""One rule says which values can leave the process: docs/storage/values.md."""

import asyncio
import json
import math
import types
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, Flag
from fractions import Fraction
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, Generic, Literal, NamedTuple, TypedDict, TypeVar, override
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest
from asyncpg.pgproto import pgproto  # type: ignore[import-untyped] # pyright: ignore[reportMissingTypeStubs]
from returns.maybe import Maybe, Nothing, Some
from returns.result import Failure, Result, Success

from effactor import Actor, ActorRef, ActorSystem, Message, free_wait_for_signal, program, virtual
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.interpreters import simulate
from effactor.redis import RedisMailbox
from effactor.stream_agents import App, StreamT
from effactor.topics import Codec, topic

pytestmark = pytest.mark.process  # asyncpg is not in the dependency group `test`

T = TypeVar("T")


class Money:
    """A type that no library knows."""

    def __init__(self, text: str) -> None:
        self.text = text

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, Money) and other.text == self.text

    @override
    def __hash__(self) -> int:
        return hash(self.text)

    @override
    def __repr__(self) -> str:
        return f"Money({self.text!r})"


CODEC = Codec().with_(Money, encode=lambda money: money.text, decode=Money)
EURO = Money("1 EUR")


class Side(Enum):
    BUY = "buy"


class Planet(Enum):
    EARTH = (5.97e24, 6.37e6)


class Rights(Flag):
    READ = 1
    WRITE = 2


# Each library has two classes with the same fields.
@dataclass(frozen=True)
class Card:
    cents: int


@dataclass(frozen=True)
class Cash:
    cents: int


@attrs.frozen
class AttrsCard:
    cents: int


@attrs.frozen
class AttrsCash:
    cents: int


class TupleCard(NamedTuple):
    cents: int


class TupleCash(NamedTuple):
    cents: int


class StructCard(msgspec.Struct, frozen=True):
    cents: int


class StructCash(msgspec.Struct, frozen=True):
    cents: int


class ModelCard(pydantic.BaseModel):
    cents: int


class ModelCash(pydantic.BaseModel):
    cents: int


CARDS: list[Any] = [Card, AttrsCard, TupleCard, StructCard, ModelCard]
CASH: list[Any] = [Cash, AttrsCash, TupleCash, StructCash, ModelCash]
PAYMENTS = [cls(cents=5) for cls in (*CARDS, *CASH)]
Payment = (
    Card | AttrsCard | TupleCard | StructCard | ModelCard | Cash | AttrsCash | TupleCash
    | StructCash | ModelCash
)  # fmt: skip


@dataclass(frozen=True)
class Box(Generic[T]):
    content: T


@attrs.frozen
class AttrsOrder:
    payments: list[Payment]


class TupleOrder(NamedTuple):
    payments: list[Payment]


class StructOrder(msgspec.Struct, rename="upper"):
    payments: list[Payment]


class ModelOrder(pydantic.BaseModel):
    day: date
    models: list[ModelCard | ModelCash]
    dataclasses: dict[str, Card | Cash | None]
    tuples: TupleCard | TupleCash


class Customer(pydantic.BaseModel):
    site: pydantic.HttpUrl
    token: pydantic.SecretStr
    address: IPv4Address


class Invoice(pydantic.BaseModel, arbitrary_types_allowed=True):
    total: Money


class Line(TypedDict):
    day: date


class Declined(Exception):
    pass


class Echo(Actor[Any], persistent="echo"):
    """Its state is the value of its last message."""

    value: Any = None

    def on_receive(self, message: Any) -> Any:
        before = self.value
        self.value = message
        return before

    def save_state(self) -> Any:
        return self.value

    def load_state(self, state: Any) -> None:
        self.value = state


class Case(NamedTuple):
    """A declared type and a value; and what arrives, if that is an instance of a base class."""

    kind: Any
    value: Any
    arrives_as: Any = None


ID = UUID(int=7)
DAY = date(2026, 1, 2)
CASES = {
    "none": Case(type(None), None),
    "bool": Case(bool, value=True),
    "int": Case(int, -(10**30)),
    "float": Case(float, 0.1),
    "infinity": Case(float | None, -math.inf),
    "nan": Case(float, math.nan),
    "complex": Case(complex, 1 + 2j),
    "str": Case(str, "caf\u00e9 \0"),
    "surrogate": Case(str, "file\udc80"),
    "bytes": Case(bytes, b"\xff\0"),
    "bytearray": Case(bytearray, bytearray(b"\xff")),
    "json": Case(dict[str, Any], {"a": [1, 2.5, None, {"$type": "b"}]}),
    "list": Case(list[date], [DAY]),
    "tuple": Case(tuple[int, Path], (1, Path("a"))),
    "set": Case(set[int], {1, 2}),
    "frozenset": Case(frozenset[Fraction], frozenset({Fraction(1, 3)})),
    "number_keys": Case(dict[int, Path], {1: Path("a")}),
    "other_keys": Case(dict[tuple[int, Card], str], {(1, Card(2)): "a"}),
    "deque": Case(deque[int], deque([1], maxlen=3)),
    "counter": Case(Counter[str], Counter("aab")),
    "ordered_dict": Case(OrderedDict[str, int], OrderedDict(b=1, a=2)),
    "defaultdict": Case(defaultdict[str, list[date]], defaultdict(list, a=[DAY])),
    "result": Case(list[Result[Card, date]], [Success(Card(5)), Failure(DAY)]),
    "maybe": Case(list[Maybe[date]], [Some(DAY), Nothing]),
    "range": Case(range, range(1, 9, 2)),
    "datetime": Case(datetime, datetime(2026, 1, 2, 3, 4, 5, 6, tzinfo=UTC)),
    "date": Case(date, DAY),
    "time": Case(time, time(3, 4)),
    "timedelta": Case(timedelta, timedelta(microseconds=-1)),
    "decimal": Case(Decimal, Decimal("0.10")),
    "fraction": Case(Fraction, Fraction(-1, 3)),
    "uuid": Case(UUID, ID),
    "uuid_of_asyncpg": Case(UUID, pgproto.UUID(str(ID)), arrives_as=ID),
    "path": Case(Path, Path("a/b")),
    "ip_address": Case(IPv4Address, IPv4Address("10.0.0.1")),
    "enum": Case(Side, Side.BUY),
    "enum_of_tuples": Case(Planet, Planet.EARTH),
    "flags": Case(Rights, Rights.READ | Rights.WRITE),
    "ref": Case(ActorRef[Any], virtual(Echo, "ada")),
    "exception": Case(Declined, Declined("no funds", 5)),
    "typed_dict": Case(Box[Line], Box(Line(day=DAY))),
    **{f"class_{cls.__name__}": Case(cls, cls(cents=5)) for cls in CARDS},
    "model_with_url_secret_and_address": Case(
        Customer,
        Customer.model_validate({"site": "https://a.example", "token": "s", "address": "10.0.0.1"}),
    ),
    "union": Case(Card | Cash, Cash(5)),
    "union_in_containers": Case(dict[str, list[Payment | None]], {"a": [*PAYMENTS, None]}),
    "union_of_scalars": Case(list[str | UUID | date | Side | int], [str(ID), ID, DAY, Side.BUY, 1]),
    "union_of_containers": Case(list[list[int] | tuple[int, ...] | set[int]], [[1], (1,), {1}]),
    "union_with_literals": Case(list[Literal["buy"] | Side], ["buy", Side.BUY]),
    "union_in_a_dataclass": Case(Box[list[Payment]], Box(PAYMENTS)),
    "union_in_attrs": Case(AttrsOrder, AttrsOrder(PAYMENTS)),
    "union_in_a_named_tuple": Case(TupleOrder, TupleOrder(PAYMENTS)),
    "union_in_a_struct": Case(StructOrder, StructOrder(PAYMENTS)),
    "union_in_a_model": Case(
        ModelOrder,
        ModelOrder(
            day=DAY,
            models=[ModelCash(cents=5), ModelCard(cents=5)],
            dataclasses={"a": Cash(5), "b": Card(5), "c": None},
            tuples=TupleCard(5),
        ).model_copy(update={"tuples": TupleCash(5)}),
    ),
    "registered": Case(Money, EURO),
    "registered_in_a_union": Case(list[Money | str], [EURO, EURO.text]),
    "registered_in_a_model": Case(Invoice, Invoice(total=EURO)),
}


def message_class(name: str, kind: Any) -> Any:
    """Define a message with one field, and a reply, of a type."""
    declares_reply: Any = Message
    cls = make_dataclass(f"With_{name}", [("value", kind)], bases=(declares_reply[kind],))
    cls.__module__ = __name__
    globals()[cls.__name__] = cls  # where a store looks for it
    return cls


MESSAGES = {name: message_class(name, case.kind) for name, case in CASES.items()}


def actor_that_replies_with_the_value(message: type[Any]) -> Any:
    declares_message: Any = Actor

    def on_receive(_actor: object, received: Any) -> Any:
        return received.value

    body = {"on_receive": on_receive}
    return types.new_class("Opener", (declares_message[message],), {}, lambda ns: ns.update(body))


@program
def wait_for_a_signal() -> Any:
    return (yield from free_wait_for_signal("go"))


async def through_a_store(message: Any, file: Path) -> Any:
    async with ActorSystem(store=file, codec=CODEC) as system:
        await system.ask(virtual(Echo, "ada"), message)
    async with ActorSystem(store=file, codec=CODEC) as system:
        return (await system.ask(virtual(Echo, "ada"), None)).value


async def through_a_signal(message: Any, file: Path) -> Any:
    async with (
        ActorSystem(codec=CODEC) as system,
        Durable(system, file, [wait_for_a_signal]) as durable,
    ):
        await durable.start(wait_for_a_signal(), id="r")
        await durable.signal("r", "go", message)
        return (await durable.run(wait_for_a_signal(), id="r")).value


async def through_a_topic(message: Any, _file: Path) -> Any:
    messages = topic("messages", message.__class__)
    json.loads(Codec(messages.codec, CODEC).encode(message).data)  # other programs can read it
    async with ActorSystem(broker=MemoryBroker(encode=True), codec=CODEC) as system:
        received = system.messages(messages)
        await system.publish(messages, message)
        return (await anext(aiter(received))).value


async def through_an_ask(message: Any, _file: Path) -> Any:
    async def scenario() -> Any:
        mailbox = RedisMailbox("redis://localhost", "opener")
        async with ActorSystem("shop", codec=CODEC) as shop, ActorSystem("web", codec=CODEC) as web:
            await shop.spawn(actor_that_replies_with_the_value(message.__class__), mailbox=mailbox)
            return await web.ask(ActorRef[Any].at(mailbox.address), message)

    run = await asyncio.to_thread(simulate, scenario)  # its mailbox encodes as the real one does
    assert run.error is None
    return run.value


@pytest.mark.parametrize(
    "way", [through_a_store, through_a_signal, through_a_topic, through_an_ask]
)
@pytest.mark.parametrize("name", CASES)
async def test_each_kind_of_value_arrives_exactly_on_each_way(
    name: str, way: Callable[[Any, Path], Awaitable[Any]], tmp_path: Path
) -> None:
    case = CASES[name]
    arrived = await way(MESSAGES[name](case.value), tmp_path / "shop.db")
    expected = case.arrives_as or case.value
    assert repr(arrived) == repr(expected)  # which shows the class of each part
    if name not in ("nan", "exception"):  # they equal nothing
        assert arrived == expected  # which compares secrets, too


async def test_one_registration_serves_the_events_replies_and_tables_of_an_app() -> None:
    app = App("bank", codec=CODEC)
    last = app.Table("last", type=Money)

    @app.agent(app.topic("prices", value_type=Money))
    async def remember(prices: StreamT[Money]) -> AsyncIterator[Money]:
        async for price in prices:
            last["price"] = price
            yield price

    async with app, asyncio.timeout(30):
        assert await remember.ask(EURO, key="price") == EURO
        assert await remember.ask(EURO, key="price") == EURO  # so the first event is acknowledged
        assert await last.snapshot() == {"price": EURO}
