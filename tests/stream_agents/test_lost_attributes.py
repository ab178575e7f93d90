"""A table refuses a dataclass with a public attribute that is no field."""

from collections.abc import AsyncIterator
from dataclasses import InitVar, dataclass, make_dataclass
from functools import cached_property
from typing import Any, ClassVar
from unittest.mock import Mock

import pytest

from effactor.stream_agents import App, Record, StreamT
from effactor.topics import Codec


@dataclass
class MadeLater:
    def __post_init__(self) -> None:
        self.items: list[str] = []


@dataclass
class Inherited(MadeLater):
    pass


class Unannotated(Record):
    items = 0


@dataclass(frozen=True)
class Frozen:
    def __post_init__(self) -> None:
        object.__setattr__(self, "items", [])


@dataclass
class SetByMethod:
    def fill(self, items: int) -> None:
        self.items = items


@dataclass
class SetIndirectly:
    def __post_init__(self) -> None:
        vars(self).update(items=[])


class Base:
    unit: ClassVar[str] = "cent"


@dataclass
class Correct(Base):
    LIMIT = 10
    currency: ClassVar[str] = "EUR"
    cents: int = 0
    bonus: InitVar[int] = 0

    def reset(self, other: SetByMethod) -> None:
        self._was_reset = True
        self.cents = 0
        self.euros = 0
        other.items = self.cents

    @property
    def euros(self) -> int:
        return self.cents // 100

    @euros.setter
    def euros(self, euros: int) -> None:
        self.cents = euros * 100

    @cached_property
    def text(self) -> str:
        return str(self.cents)


async def store_twice(value_type: Any, value: object, codec: Codec | None = None) -> None:
    app = App("shop", codec=codec)
    carts = app.Table("carts", type=value_type)

    @app.agent(name="fill")
    async def fill(stream: StreamT[str]) -> AsyncIterator[None]:
        async for key in stream:
            carts[key] = value
            yield

    async with app:
        await fill.ask("ada")
        await fill.ask("bob")


@pytest.mark.parametrize("cls", [MadeLater, Inherited, Unannotated, Frozen, SetByMethod])
async def test_a_class_is_refused_at_the_start_at_any_depth(cls: Any) -> None:
    outer = make_dataclass("Outer", [("inner", dict[str, list[cls | None]])])
    for value_type in (cls, outer):
        with pytest.raises(TypeError, match=f"table 'carts': {cls.__name__} has no field 'items'"):
            await store_twice(value_type, None)


async def test_what_only_an_instance_shows_fails_its_event() -> None:
    with pytest.raises(RuntimeError, match="SetIndirectly has no field 'items'"):
        await store_twice(list[SetIndirectly], [SetIndirectly()])


async def test_constants_methods_and_properties_pass() -> None:
    value = Correct()
    assert value.text == "0"
    await store_twice(Correct, value)


async def test_a_class_with_its_own_functions_passes() -> None:
    codec = Codec().with_(MadeLater, encode=lambda cart: cart.items, decode=lambda _: MadeLater())
    await store_twice(MadeLater, MadeLater(), codec)


async def test_only_the_first_value_is_searched(monkeypatch: pytest.MonkeyPatch) -> None:
    search = Mock(return_value=None)
    monkeypatch.setattr("effactor.stream_agents._tables.values.lost_in_value", search)
    await store_twice(Correct, Correct())
    assert search.call_count == 1
