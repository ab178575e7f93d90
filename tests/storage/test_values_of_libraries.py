"""Structs, models, subclasses of builtin types and registered types; and rollbacks of each."""

import collections
import dataclasses
import enum
import json
import re
import sys
from collections import OrderedDict
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from typing import Annotated, Any, override
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest
from asyncpg.pgproto import pgproto  # type: ignore[import-untyped]  # pyright: ignore[reportMissingTypeStubs]
from pydantic import BaseModel, Field

from effactor import ActorSystem
from effactor.errors import Undecodable, Unencodable
from effactor.topics import Codec
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.values import Values, is_same_digest, shown

VALUES = Values()


def round_trip(value: object, values: Values = VALUES) -> Any:
    return values.loads(values.dumps(value))


class Money:
    """No library knows its fields."""

    def __init__(self, cents: int) -> None:
        self.cents = cents

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, Money) and other.cents == self.cents

    @override
    def __hash__(self) -> int:
        return self.cents

    @override
    def __repr__(self) -> str:
        return f"Money({self.cents})"


def cents_of(money: Money) -> int:
    return money.cents


class Shipped(msgspec.Struct, frozen=True, kw_only=True, cache_hash=True):
    order: int = msgspec.field(name="orderId")
    note: str | msgspec.UnsetType = msgspec.UNSET


class Counted(msgspec.Struct):
    count: int

    def __post_init__(self) -> None:
        self.count += 1


class Animal(BaseModel):
    name: str


class Dog(Animal):
    tricks: int


class Everyday(BaseModel):
    url: pydantic.HttpUrl
    database: pydantic.PostgresDsn
    key: pydantic.SecretStr
    pin: pydantic.Secret[int]
    address: pydantic.IPvAnyAddress
    size: pydantic.ByteSize
    pattern: Annotated[list[re.Pattern[str]], Field(alias="Pattern")]
    pet: Animal
    anything: Any
    excluded: Annotated[pydantic.SecretBytes, Field(exclude=True)]


EVERYDAY = Everyday.model_validate(
    {
        "url": "https://example.com/a",
        "database": "postgres://ada:hunter2@one,two/db",
        "key": "sk_live",
        "pin": 1234,
        "address": "192.0.2.1",
        "size": "1KiB",
        "Pattern": ["a+"],
        "pet": Dog(name="Rex", tricks=2),
        "anything": (1, {Decimal(2)}),
        "excluded": b"bytes",
    }
)


class Priced(BaseModel, frozen=True, strict=True, arbitrary_types_allowed=True):
    price: Money

    @pydantic.field_validator("price", mode="plain")
    @classmethod
    def read(cls, price: Money | int) -> Money:
        return price if isinstance(price, Money) else Money(price)

    @pydantic.field_serializer("price")
    def write(self, price: Money) -> int:
        return abs(price.cents)


class Unserializable(BaseModel, arbitrary_types_allowed=True):
    price: Money


@pytest.mark.parametrize(
    "value",
    [Shipped(order=7), Counted(1), EVERYDAY, Priced(price=Money(5)), EVERYDAY.url, EVERYDAY.key],
    ids=lambda value: type(value).__name__,
)
def test_a_value_of_a_library_comes_back_equal(value: object) -> None:
    assert round_trip(value) == value
    assert repr(round_trip(value)) == repr(value)
    assert VALUES.strict_digest(round_trip(value)) == VALUES.strict_digest(value)


def test_a_digest_covers_secrets_and_serialized_fields() -> None:
    secrets = [pydantic.SecretStr("a"), pydantic.SecretStr("b")]
    models = [Priced(price=Money(1)), Priced(price=Money(2))]
    digests = {VALUES.digest(value) for value in [*secrets, *models]}
    assert len(digests) == 4


@pytest.mark.parametrize("model", [Priced(price=Money(-5)), Unserializable(price=Money(5))])
def test_a_field_that_pydantic_does_not_bring_back_is_refused(model: BaseModel) -> None:
    with pytest.raises(Unencodable, match="price is <Money>: the type Money cannot"):
        VALUES.dumps(model)


def test_the_uuid_of_asyncpg_is_stored_as_a_uuid() -> None:
    theirs: Any = pgproto.UUID("1" * 32)
    assert VALUES.dumps(theirs) == VALUES.dumps(UUID("1" * 32))
    assert VALUES.strict_digest(theirs) == VALUES.digest(UUID("1" * 32))


PLAIN: list[Any] = [
    *("a\ud800", b"a", 5, 1.5, Decimal("1.50"), (1, 2), frozenset({1}), [1], {1}, {1: 2}),
    *(OrderedDict(b=1, a=2), UUID(int=1), date(2026, 1, 2), time(3), timedelta(1, 2)),
    datetime(2026, 1, 2, tzinfo=UTC, fold=1),
]


@pytest.mark.parametrize("plain", PLAIN, ids=lambda plain: type(plain).__name__)
def test_a_subclass_of_a_builtin_type_keeps_its_class_and_attributes(
    plain: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    base: Any = plain.__class__
    cls: Any = type("Derived", (base,), {"__module__": __name__})
    monkeypatch.setattr(sys.modules[__name__], "Derived", cls, raising=False)
    if isinstance(plain, date | time | timedelta):
        value = cls(*plain.__reduce_ex__(4)[1])
    else:
        value = cls(str(plain) if base is UUID else plain)
    vars(value)["unit"] = "m"
    restored = round_trip(value, Values())
    assert type(restored) is cls
    assert restored == plain
    assert restored.unit == "m"


REGISTERED = Values(conversions=Codec().with_(Money, encode=cents_of, decode=Money)._conversions)


def test_a_registered_type_is_stored_wherever_it_is() -> None:
    value = [{Money(1): Unserializable(price=Money(2))}]
    assert round_trip(value, REGISTERED) == value
    assert round_trip(ValueError(Money(3)), REGISTERED).args == (Money(3),)
    assert shown(REGISTERED.dumps(value)) == "[{Money(1): Unserializable(price=Money(2))}]"


def test_a_digest_covers_a_registered_type() -> None:
    assert REGISTERED.strict_digest(Money(1)) != REGISTERED.strict_digest(Money(2))


def test_functions_that_change_a_value_are_refused() -> None:
    codec = Codec().with_(Money, encode=cents_of, decode=lambda _: Money(0))
    with pytest.raises(Unencodable, match=r"change it; fix them \(it would come back as <Money>"):
        Values(conversions=codec._conversions).dumps(Money(1))


def test_a_type_that_is_no_longer_registered_is_undecodable() -> None:
    with pytest.raises(Undecodable, match=r"Money' is not registered; add it"):
        VALUES.loads(REGISTERED.dumps(Money(1)))


async def test_the_codec_of_a_system_teaches_its_stores() -> None:
    async with ActorSystem(codec=Codec().with_(Money, encode=cents_of, decode=Money)) as system:
        values = encoding_of(system_of(system)).values.with_shared({})
        assert round_trip(Money(1), values) == Money(1)


class Currency(enum.Enum):
    EUR = 1
    USD = 2


def release(library: str, default: object = None) -> Any:
    """Make the class `Books` of a library; with a *default*, it also has the field `currency`."""
    fields: list[Any] = [("balance", int)]
    if default is not None:
        fields.append(("currency", Any, default))
    if library == "dataclasses":
        return dataclasses.make_dataclass("Books", fields)
    if library == "msgspec":
        return msgspec.defstruct("Books", fields)
    types = {name: annotation for name, annotation, *_default in fields}
    body: dict[str, Any] = {"__annotations__": types, "__module__": __name__}
    if default is not None:
        body["currency"] = default
    if library == "attrs":
        return attrs.define(type("Books", (), body))
    if library == "pydantic":
        return type("Books", (BaseModel,), body)
    names = list(types)
    return collections.namedtuple("Books", names, defaults=[default] * (len(names) - 1))  # noqa: PYI024  # pyright: ignore[reportUntypedNamedTuple]


LIBRARIES = ["dataclasses", "attrs", "pydantic", "msgspec", "named tuples"]


def deploy(cls: Any, monkeypatch: pytest.MonkeyPatch) -> Values:
    monkeypatch.setattr(sys.modules[__name__], "Books", cls, raising=False)
    return Values()


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_rollback_ignores_a_new_field_that_has_its_default(
    library: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    new = release(library, Currency.EUR)
    text = deploy(new, monkeypatch).dumps(new(balance=5, currency=Currency.EUR))
    old = release(library)
    without_the_enum = text.replace(":Currency", ":NotInTheOldRelease")
    assert deploy(old, monkeypatch).loads(without_the_enum) == old(balance=5)


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_rollback_cannot_read_a_new_field_that_was_changed(
    library: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    new = release(library, 1)
    text = deploy(new, monkeypatch).dumps(new(balance=5, currency=True))  # although 1 == True
    with pytest.raises(Undecodable, match="no field 'currency' any more"):
        deploy(release(library), monkeypatch).loads(text)


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_changed_default_does_not_change_a_stored_value(
    library: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = release(library, Currency.EUR)
    text = deploy(old, monkeypatch).dumps(old(balance=5))
    assert deploy(release(library, Currency.USD), monkeypatch).loads(text).currency is Currency.EUR


def digest_in(default: object = None, **fields: object) -> str:
    return VALUES.strict_digest([release("dataclasses", default)(balance=5, **fields)])


@pytest.mark.parametrize(
    ("stored", "found", "is_same"),
    [
        (digest_in(), digest_in("EUR"), True),
        (digest_in("EUR"), digest_in(), True),
        (digest_in("EUR"), digest_in("USD", currency="EUR"), True),
        (digest_in("EUR"), digest_in("USD"), False),
        (digest_in(), digest_in("EUR", currency="USD"), False),
    ],
    ids=["added", "rolled back", "kept its value", "took a new default", "added and set"],
)
def test_a_strict_digest_follows_the_value_of_a_field_and_not_its_default(
    stored: str, found: str, is_same: bool
) -> None:
    assert is_same_digest(stored, found) == is_same


@dataclasses.dataclass
class Made:
    tags: list[str] = dataclasses.field(default_factory=list[str])
    accepted: list[Currency] = dataclasses.field(default_factory=lambda: [Currency.EUR])
    day: date = dataclasses.field(default_factory=date.today)


def test_only_the_result_of_a_constant_factory_may_be_ignored() -> None:
    [state] = json.loads(VALUES.dumps(Made())).values()
    assert list(state) == ["?tags", "?accepted", "day"]


class OwnOffset(tzinfo):
    """As the zones that dateutil parses."""

    @override
    def utcoffset(self, dt: datetime | None) -> timedelta:
        return timedelta(hours=2)

    @override
    def dst(self, dt: datetime | None) -> None:
        return None

    @override
    def tzname(self, dt: datetime | None) -> None:
        return None


def test_a_time_with_the_fixed_offset_of_another_library_is_stored() -> None:
    text = Values().dumps(datetime(2026, 1, 2, tzinfo=OwnOffset()))
    assert Values().loads(text).isoformat() == "2026-01-02T00:00:00+02:00"


class Column(enum.StrEnum):
    WIDTH = "width"


class Extent(BaseModel):
    width: int = 1
    height: int = 1


def test_a_model_that_could_not_be_read_back_is_refused_among_readable_ones() -> None:
    unreadable = Extent().model_copy(update={Column.WIDTH: 2})
    with pytest.raises(Unencodable, match="expected str, got Column"):
        VALUES.dumps([Extent(), unreadable, Extent()])
