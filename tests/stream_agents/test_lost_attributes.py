"""A table refuses a value that would lose an attribute, as a topic does."""

import logging
from collections.abc import AsyncIterator, Callable
from dataclasses import InitVar, dataclass, field, make_dataclass
from functools import cached_property
from itertools import count
from threading import Lock
from typing import Any, ClassVar

import attrs
import pydantic
import pytest
from waiting import eventually

from effactor.brokers import MemoryBroker
from effactor.stream_agents import App, Record, StreamT
from effactor.topics import Codec


class Model(pydantic.BaseModel):
    cents: int = 0
    _seen: set[str] = pydantic.PrivateAttr(default_factory=set[str])


@dataclass
class Plain:
    cents: int = 0

    def __post_init__(self) -> None:
        self._seen: set[str] = set()


class AsRecord(Record):
    def __post_init__(self) -> None:
        self._seen: set[str] = set()


@dataclass(frozen=True)
class Frozen:
    def __post_init__(self) -> None:
        object.__setattr__(self, "_seen", set[str]())


@attrs.define(slots=False)
class WithAttrs:
    def __attrs_post_init__(self) -> None:
        self._seen: set[str] = set()


type Step = Callable[[Any], object]


async def results_of(*steps: Step, codec: Codec | None = None, **options: Any) -> list[object]:
    """Call each step with a table, in an event of its own. A refused event gives its error."""
    app = App("shop", codec=codec)
    carts = app.Table("carts", **options)
    results: list[object] = []

    @app.agent(name="use", tables=[carts])
    async def use(stream: StreamT[int]) -> AsyncIterator[object]:
        async for number in stream:
            yield steps[number](carts)

    async with app:
        for number in range(len(steps)):
            try:
                results.append(await use.ask(number))
            except RuntimeError as error:
                results.append(error)
    return results


def storing(value: object) -> Step:
    return lambda table: table.update(a=value)


def note_an_id(table: Any) -> None:
    table["a"]._seen.add("p-1")


@pytest.mark.parametrize("cls", [Model, Plain, AsRecord, Frozen, WithAttrs])
async def test_a_changed_private_attribute_fails_each_event(cls: Any) -> None:
    in_default, stored, first, second, seen = await results_of(
        note_an_id,
        storing(cls()),
        note_an_id,
        note_an_id,
        lambda table: len(table["a"]._seen),
        default=cls,
    )
    for error in in_default, first, second:
        assert "its attribute '_seen' is not sent, so make that a field; if" in str(error)
    assert stored is None
    assert seen == 0


@pytest.mark.parametrize("cls", [Model, Plain])
async def test_an_inner_object_of_a_later_value_is_checked(cls: Any) -> None:
    stored, error = await results_of(
        storing({"cards": [cls(), cls()]}),
        lambda table: table["a"]["cards"][1]._seen.add("p-1"),
        type=dict[str, list[cls]],
    )
    assert stored is None
    assert "its attribute '_seen'" in str(error)


async def test_a_default_that_cannot_be_stored_may_be_read_but_not_changed() -> None:
    numbers = count()

    @dataclass
    class Numbered(Plain):
        def __post_init__(self) -> None:
            super().__post_init__()
            self._number = next(numbers)

    cents, error = await results_of(lambda table: table["a"].cents, note_an_id, default=Numbered)
    assert cents == 0
    assert "its attribute '_seen'" in str(error)


async def test_an_event_whose_value_is_refused_can_be_sent_again(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.CRITICAL)
    broker = MemoryBroker(encode=True)
    app = App("shop", broker=broker)
    payments = app.topic("payments", value_type=int, partitions=1)
    accounts = app.Table("accounts", default=Model)
    is_fixed = False

    @app.agent(payments, name="book", tables=[accounts], max_attempts=1)
    async def book(stream: StreamT[int]) -> None:
        async for cents in stream:
            accounts["a"].cents += cents
            if not is_fixed:
                note_an_id(accounts)

    async def has_both_payments() -> bool:
        return await accounts.snapshot() == {"a": Model(cents=700)}

    async def has_two_dead_letters() -> bool:
        return len(await broker.dead_letters("payments")) == 2

    async with app:
        await payments.send(value=500, key="a")
        await payments.send(value=200, key="a")
        await eventually(has_two_dead_letters)
        assert await accounts.snapshot() == {}
        is_fixed = True
        for dead_letter in await broker.dead_letters("payments"):
            assert "'_seen'" in dead_letter.reason
            await broker.resend(dead_letter)
        await eventually(has_both_payments)


class Base:
    unit: ClassVar[str] = "cent"


@dataclass
class Correct(Base):
    LIMIT = 10
    currency: ClassVar[str] = "EUR"
    prices: list[int] = field(default_factory=list[int])
    bonus: InitVar[int] = 0

    def __post_init__(self, *_bonus: int) -> None:
        self.cents = sum(self.prices)
        self._lock = Lock()

    def add(self, price: int) -> str:
        self.prices.append(price)
        self.cents += price
        return self.text

    @property
    def euros(self) -> int:
        return self.cents // 100

    @cached_property
    def text(self) -> str:
        return str(self.cents)


async def test_a_cache_and_an_attribute_that_decoding_makes_again_pass() -> None:
    def add(table: Any) -> object:
        return table["a"].add(5)

    assert await results_of(storing(Correct()), add, add, type=Correct) == [None, "5", "10"]


async def test_a_class_with_its_own_functions_passes() -> None:
    def decode(seen: list[str]) -> Plain:
        value = Plain()
        value._seen.update(seen)
        return value

    codec = Codec().with_(Plain, encode=lambda value: sorted(value._seen), decode=decode)
    results = await results_of(
        note_an_id, lambda table: len(table["a"]._seen), default=Plain, codec=codec
    )
    assert results == [None, 1]


async def test_a_field_without_an_annotation_is_refused_at_the_start_at_any_depth() -> None:
    class Cart(Record):
        items = list[str]()  # noqa: RUF012 - the mistake that is tested

    outer = make_dataclass("Outer", [("inner", dict[str, list[Cart | None]])])
    for value_type in (Cart, outer):
        with pytest.raises(TypeError, match="table 'carts': Cart has no field 'items'"):
            await results_of(type=value_type)


async def test_a_private_container_of_the_class_is_refused_at_the_start_too() -> None:
    class Cart(Record):
        _seen = set[str]()  # noqa: RUF012 - the mistake that is tested

    class Harmless(Record):
        _version = 2
        _UNITS = ["kg"]  # noqa: RUF012
        __SIZES = ["S"]  # noqa: RUF012

    with pytest.raises(TypeError, match="Cart has no field '_seen'"):
        await results_of(type=Cart)
    assert await results_of(type=Harmless) == []
