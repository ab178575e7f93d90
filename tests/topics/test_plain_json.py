"""The JSON of unions, and of other types that msgspec lacks, is one for other programs, too."""

from __future__ import annotations  # noqa: TID251 - these tests cover users who write it

import json
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date, datetime
from decimal import Decimal
from fractions import Fraction
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeAliasType, TypeVar, override
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
import pytest
from hypothesis import given
from hypothesis import strategies as st

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable, Unencodable
from effactor.topics import Codec, Encoded, Topic, topic

T = TypeVar("T")


@dataclass(frozen=True)
class Card:
    number: str


@dataclass(frozen=True)
class Cash:
    cents: int = 0


@dataclass(frozen=True)
class Voucher:
    cents: int = 0


@dataclass(frozen=True)
class Box(Generic[T]):
    content: T


def box_of(kind: Any) -> Any:
    generic: Any = Box
    return generic[kind]


def written(kind: Any, value: object) -> Any:
    """Return the JSON data of a field of a type."""
    return json.loads(Codec(box_of(kind)).encode(Box(value)).data)["content"]


def read(kind: Any, text: str) -> Any:
    """Read a field of a type from the record of another program."""
    record = Encoded("", f'{{"content": {text}}}'.encode())
    return topic("boxes", Box, codec=Codec(box_of(kind)))._decode(record).content


@pytest.mark.parametrize(
    ("kind", "value", "data"),
    [
        (Card | Cash, Card("42"), {"$type": "Card", "number": "42"}),
        (Cash | Card, Card("42"), {"$type": "Card", "number": "42"}),
        (Card | Fraction | None, Card("42"), {"number": "42"}),
        (str | UUID, "a", "a"),
        (str | date, date(2026, 1, 2), {"$type": "date", "$value": "2026-01-02"}),
        (list[int] | list[str], ["a"], {"$type": "list[str]", "$value": ["a"]}),
        (
            dict[str, str] | Fraction,
            {"$type": "a"},
            {"$type": "dict[str,str]", "$value": {"$type": "a"}},
        ),
        (float, float("inf"), "Infinity"),
        (dict[tuple[int, int], str], {(1, 2): "a"}, [[[1, 2], "a"]]),
    ],
)
def test_the_json_names_a_type_only_where_it_would_be_ambiguous(
    kind: Any, value: object, data: object
) -> None:
    assert written(kind, value) == data
    assert read(kind, json.dumps(data)) == value


@pytest.mark.parametrize(
    ("kind", "text", "value"),
    [
        (Card | Cash, '{"number": "42", "new": 1}', Card("42")),
        (Card | Cash, '{"cents": 5}', Cash(5)),
        (date | UUID, '"2026-01-02"', date(2026, 1, 2)),
        (float | Fraction, "1", 1.0),
        (
            tuple[Decimal, Fraction],
            '[0.1000000000000000000001, "1"]',
            (Decimal("0.1000000000000000000001"), 1),
        ),
    ],
)
def test_a_foreign_record_is_read_as_the_member_that_it_fits(
    kind: Any, text: str, value: object
) -> None:
    assert read(kind, text) == value


class Strict(msgspec.Struct, tag=True, forbid_unknown_fields=True):
    items: Annotated[list[int], msgspec.Meta(min_length=1)]


class Row(msgspec.Struct, tag=True, array_like=True):
    part: Fraction


@attrs.frozen
class Positive:
    part: Fraction = attrs.field(validator=attrs.validators.gt(Fraction(0)))


@pytest.mark.parametrize(
    ("kind", "text", "reason"),
    [
        (Cash | Voucher, '{"cents": 5}', "it fits (Cash and Voucher|Voucher and Cash); name one"),
        (Card | Cash, '{"$type": "os:system"}', r"\$type must be one of"),
        (Card | Cash, '{"$type": "Voucher"}', r"\$type must be one of"),
        (list[Card | Cash], '[{"$type": "Card", "number": 4}]', r"at `\$.content\[0\].number`"),
        (Card | Cash, '{"$type": "Card"}', "the field `number` is missing"),
        (Card | Cash, "5", "it is none of"),
        (Strict, '{"items": []}', "length >= 1"),
        (Strict, '{"items": [1], "new": 1}', "unknown field"),
        (Strict, '{"items": [1], "type": "Other"}', "Invalid value <value>"),
        (Row, '["Other", "1"]', "expected the tag 'Row'"),
        (Positive, '{"part": "-1"}', "must be > 0"),
        (Fraction, '"1e999999999"', "invalid literal"),
        (ZoneInfo, '"../x"', "not the name of a time zone"),
    ],
)
def test_a_record_that_does_not_fit_is_undecodable(kind: Any, text: str, reason: str) -> None:
    with pytest.raises(Undecodable, match=reason):
        read(kind, text)


@dataclass(frozen=True)
class Sum:
    term: Sum | Product


@dataclass(frozen=True)
class Product:
    term: Sum | Product


@pytest.mark.timeout(20)
def test_a_forged_record_of_a_recursive_union_is_refused_without_trying_each_path() -> None:
    with pytest.raises(Undecodable):
        read(Sum | Product, '{"term":' * 60 + "1" + "}" * 60)


@dataclass(frozen=True)
class Labeled(Box[list[T]], Generic[T]):
    label: str = field(init=False, default="")
    notes: list[str] = field(default_factory=list[str])

    def __post_init__(self) -> None:
        object.__setattr__(self, "label", f"{len(self.content)} items")


class Cat(pydantic.BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(pydantic.BaseModel):
    kind: Literal["dog"] = "dog"


class Owner(pydantic.BaseModel):
    pet: Cat | Dog = pydantic.Field(discriminator="kind")


class Login(pydantic.BaseModel, strict=True):
    day: date
    password: pydantic.SecretStr = pydantic.Field(alias="pass")


class Pair(NamedTuple):
    site: pydantic.HttpUrl
    key: pydantic.SecretBytes


Payments = pydantic.RootModel[list[Cash | Voucher]]
Method = TypeAliasType("Method", Cash | Voucher)  # noqa: UP040


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Labeled[Cash | Voucher], Labeled[Cash | Voucher]([Voucher(1)])),
        (Row, Row(Fraction(1, 2))),
        (Login, Login.model_validate({"day": date(2026, 1, 2), "pass": "sesame"})),
        (Pair, Pair(pydantic.HttpUrl("https://a.example"), pydantic.SecretBytes(b"\xff"))),
        (Payments, Payments([Voucher(1), Cash(1)])),
        (list[Method | None], [Voucher(1), None]),
        (list[Method], [Voucher(1)]),
    ],
)
def test_the_options_of_each_library_are_kept(kind: Any, value: object) -> None:
    assert read(kind, json.dumps(written(kind, value))) == value


def test_a_union_with_its_own_discriminator_keeps_the_json_of_pydantic() -> None:
    assert written(Owner, Owner(pet=Dog())) == {"pet": {"kind": "dog"}}


def test_a_time_in_the_hour_that_its_zone_repeats_arrives_with_its_offset() -> None:
    repeated = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    assert written(datetime, repeated) == "2026-10-25T02:30:00+01:00"


class Masked(bytes):
    @override
    def __bytes__(self) -> bytes:
        return b"***"


def test_a_subclass_is_written_as_its_builtin_value_whatever_it_overrides() -> None:
    assert written(Masked, Masked(b"a")) == written(bytes, b"a")


def test_functions_replace_the_fields_of_a_class_also_inside_a_message() -> None:
    registered = Codec().with_(Cash, encode=lambda cash: cash.cents, decode=Cash)
    assert Codec(Box[Cash])._including(registered).encode(Box(Cash(5))).data == b'{"content":5}'
    assert Codec(registered, Cash).encode(Cash(5)).data == b"5"


def test_the_functions_of_a_topic_count_before_those_of_its_system() -> None:
    of_system = Codec().with_(Cash, encode=lambda cash: cash.cents, decode=Cash)
    of_topic = Codec().with_(Cash, encode=lambda cash: [cash.cents], decode=lambda it: Cash(*it))
    assert of_topic._including(of_system).encode(Cash(5)).data == b"[5]"


def test_a_value_that_is_no_member_of_its_union_is_named() -> None:
    with pytest.raises(Unencodable, match=r"content is Voucher\(cents=1\): .*got Voucher"):
        written(Card | Cash, Voucher(1))


KEYS = st.sampled_from(("$type", "$value", "content", "number", "cents", "items", "part", "pet"))
FORGED = st.recursive(
    st.none() | st.integers() | st.sampled_from(("Card", "Strict", "Owner", "Row", "1/2", 0.5)),
    lambda inside: st.lists(inside, max_size=3) | st.dictionaries(KEYS, inside, max_size=3),
    max_leaves=8,
)
DECLARED = Card | Cash | Strict | Row | Owner | Positive | Fraction
FUZZED = Codec(box_of(DECLARED))


@given(FORGED)
def test_forged_data_is_a_value_of_a_declared_type_or_undecodable(data: object) -> None:
    name = FUZZED.encode(Box(Cash())).type_name
    with suppress(Undecodable):
        box = FUZZED.decode(Encoded(name, json.dumps({"content": data}).encode()))
        assert isinstance(box.content, DECLARED)


async def test_a_member_of_a_union_can_be_renamed() -> None:
    broker = MemoryBroker(encode=True)
    old: Topic[Any] = topic("boxes", Box, codec=Codec(Box[Card | Cash]))
    new: Topic[Any] = topic("boxes", Box, codec=Codec(Box[Card | Voucher]))
    async with (
        ActorSystem(broker=broker) as publisher,
        ActorSystem(broker=broker, renames={"shop.Cash": Voucher}) as subscriber,
    ):
        received = subscriber.messages(new)
        await publisher.publish(old, Box(Cash(5)))
        assert await anext(aiter(received)) == Box(Voucher(5))
