"""A message arrives as it left, in all that `==` does not see, or its sender is refused."""

import builtins
import json
import math
from collections import OrderedDict, defaultdict, deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime, time
from decimal import Decimal
from enum import Enum, IntEnum, StrEnum
from functools import cached_property
from itertools import count
from pathlib import Path
from typing import Annotated, Any, NamedTuple, TypedDict, override
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest
from django.utils import functional
from returns.result import Result, Success

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable, Unencodable
from effactor.topics import Codec, Encoded, topic
from effactor.topics._details import Comparison


class Change(pydantic.BaseModel, frozen=True):
    city: str | None = None
    phone: str | None = None


LYON = Change(city="Lyon")
NO_PHONE = Change(phone=None)


class Profile(pydantic.BaseModel):
    home: Change = Change()
    others: list[Change] = []


class Side(StrEnum):
    LEFT = "left"


class Email(str):
    __slots__ = ()


class Pair(NamedTuple):
    price: float
    change: Change


class Tick(msgspec.Struct, frozen=True):
    price: float


def box(kind: Any, value: object) -> Any:
    return make_dataclass("Box", [("content", kind)], frozen=True)(value)


def arrived(message: Any, kind: Any = None) -> Any:
    """Decode with a second codec, which shares nothing with the sender's."""
    kind = kind or type(message)
    return Codec(kind).decode(Codec(kind).encode(message))


def in_field(kind: Any, value: object) -> Any:
    return arrived(box(kind, value)).content


def refusal(message: object, kind: Any = None) -> str:
    with pytest.raises(Unencodable) as raised:
        Codec(kind or type(message)).encode(message)
    return str(raised.value)


def given_fields(value: object) -> Any:
    return pydantic.TypeAdapter(Any).dump_python(value, mode="json", exclude_unset=True)


# ---------------------------------------------------------------- which fields were set


def test_the_json_has_every_field_and_the_receiver_knows_which_were_set() -> None:
    assert Codec(Change).encode(LYON).data == b'{"city":"Lyon","phone":null}'
    assert arrived(LYON).model_fields_set == {"city"}
    assert arrived(NO_PHONE).model_fields_set == {"phone"}


def test_each_nested_model_keeps_its_own_set_fields() -> None:
    whole = Change(city="Nice", phone="1")
    others = [whole, whole, LYON, LYON, whole, LYON, NO_PHONE, Change(), whole]
    for profile in Profile(others=others), Profile(home=NO_PHONE), Profile():
        assert given_fields(arrived(profile)) == given_fields(profile)


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (tuple[Change, ...], (LYON, NO_PHONE)),
        (dict[str, list[Change]], {"a": [LYON], "b": [], "c": [NO_PHONE]}),
        (deque[Change], deque([LYON, NO_PHONE], maxlen=2)),
        (Pair, Pair(1.5, LYON)),
        (Change | Profile, LYON),
        (pydantic.RootModel[list[Change]], pydantic.RootModel[list[Change]]([LYON])),
    ],
)
def test_a_model_keeps_its_set_fields_in_any_container(kind: Any, value: object) -> None:
    assert given_fields(in_field(kind, value)) == given_fields(value)


def test_a_model_keeps_its_set_fields_in_a_set_a_key_and_a_result() -> None:
    changes = {LYON: 1, NO_PHONE: 2}
    expected = {change: change.model_fields_set for change in changes}
    for copy in (
        in_field(frozenset[Change], frozenset(changes)),
        in_field(dict[Change, int], changes),
    ):
        assert {change: change.model_fields_set for change in copy} == expected
    assert in_field(Result[Change, str], Success(LYON)).unwrap().model_fields_set == {"city"}


def test_an_unset_field_keeps_the_value_of_the_senders_factory() -> None:
    class Numbered(pydantic.BaseModel):
        number: int = pydantic.Field(default_factory=count().__next__)

    copy = arrived(Numbered())
    assert copy.number == 0
    assert copy.model_fields_set == set()


def test_aliases_excluded_fields_and_extras_stay_set_or_unset() -> None:
    class Odd(pydantic.BaseModel, extra="allow"):
        first_name: str = pydantic.Field("", alias="firstName")
        draft: bool = pydantic.Field(default=False, exclude=True)

    odd = Odd.model_validate({"draft": False, "vip": 1})
    assert arrived(odd).model_fields_set == {"draft", "vip"}


def test_equal_details_of_many_items_are_written_once() -> None:
    [(_, details)] = Codec(Profile).encode(Profile(others=[LYON] * 1000)).headers
    assert len(details) < 200


def test_a_message_that_its_json_describes_has_no_header() -> None:
    assert Codec(Change).encode(Change(city="Nice", phone=None)).headers == ()


def test_a_record_without_details_has_the_fields_of_its_json_set() -> None:
    change = Codec(Change).decode(Encoded(f"{__name__}:Change", b'{"phone":null}'))
    assert change.model_fields_set == {"phone"}


class Newer(pydantic.BaseModel):
    city: str | None = None
    mobile: str | None = None
    added: int = 0


async def test_a_renamed_field_stays_unset() -> None:
    renames: dict[str, Any] = {
        f"{__name__}.Change": Newer,
        f"{__name__}.Newer.phone": "mobile",
    }
    broker = MemoryBroker(encode=True)
    async with (
        ActorSystem("old", broker=broker) as old,
        ActorSystem("new", broker=broker, renames=renames) as new,
    ):
        received = aiter(new.messages(topic("changes", Newer)))
        await old.publish(topic("changes", Change), LYON)
        await old.publish(topic("changes", Change), NO_PHONE)
        assert (await anext(received)).model_fields_set == {"city"}
        assert (await anext(received)).model_fields_set == {"mobile"}


@pytest.mark.parametrize(
    "details",
    [
        {"gone": "float>int", "$unset": ["gone"], "$set": ["__class__"]},
        {"home": [[3, "fold"]], "others": {"keys": {}}},
        {"home": {"city": "float>int", "phone": "default"}, "others": [[10**15, "fold"]]},
    ],
)
def test_details_that_do_not_fit_change_nothing(details: object) -> None:
    whole = Change(city="Nice", phone="1")
    profile = Profile(home=whole, others=[whole])
    name, data, _ = Codec(Profile).encode(profile)
    headers = [("effactor-details", json.dumps(details).encode())]
    copy = Codec(Profile).decode(Encoded(name, data, headers))
    assert repr(copy) == repr(profile)
    assert copy.model_fields_set == {"home", "others"}


def test_details_that_are_no_json_make_a_message_undecodable() -> None:
    encoded = Codec(Change).encode(LYON)._replace(headers=[("effactor-details", b"{")])
    with pytest.raises(Undecodable):
        Codec(Change).decode(encoded)


# ---------------------------------------------------------------- equal, but not the same


class Scores(TypedDict):
    a: int
    z: int


class Note(msgspec.Struct, repr_omit_defaults=True):
    text: str = "in euros"


class Brief(msgspec.Struct, omit_defaults=True):
    path: Path
    price: float = 0.0


class Day(datetime):
    pass


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (float, 3),
        (int, True),
        (Decimal, 0),
        (list[float], [1.0, 2, 3.5, 4]),
        (dict[float, float], {1: 2.0, 3.0: 4}),
        (defaultdict[int, float], defaultdict(float, {1: 2})),
        (Pair, Pair(1, LYON)),
        (Tick, Tick(1)),
        (Note, Note()),
        (datetime, datetime(2027, 10, 31, 2, 30, fold=1)),  # noqa: DTZ001
        (time, time(2, 30, fold=1)),
        (Day, Day(2027, 1, 2)),
        (tuple[Scores, Change], ({"z": 1, "a": 2}, LYON)),
        (pydantic.RootModel[deque[int]], pydantic.RootModel[deque[int]](deque([1], maxlen=5))),
    ],
)
def test_a_value_keeps_what_its_json_does_not_show(kind: Any, value: object) -> None:
    assert repr(in_field(kind, value)) == repr(value)


def test_a_struct_still_omits_its_defaults_where_it_arrives() -> None:
    copy = arrived(Brief(Path("a")))
    assert msgspec.to_builtins(copy, enc_hook=str) == {"path": "a"}


@dataclass(frozen=True)
class Declined(Exception):
    cents: int
    reason: str = ""


@attrs.define
class Late(Exception):
    days: int


@pytest.mark.parametrize("error", [Declined(5), Declined(5, "fraud"), Declined(cents=5), Late(2)])
def test_an_exception_with_fields_keeps_its_arguments(error: Exception) -> None:
    for copy in (arrived(error), in_field(type(error), error)):
        assert copy.args == error.args  # first, because `str` crashes Python if they are None
        assert str(copy) == str(error)


def test_a_default_of_another_class_than_its_field_is_kept() -> None:
    class Seat(pydantic.BaseModel):
        side: str = Side.LEFT

    assert arrived(Seat()).side is Side.LEFT
    assert type(arrived(Seat(side="left")).side) is str


@pytest.mark.parametrize(
    ("kind", "value", "part", "way_out"),
    [
        (str, Side.LEFT, "content", "annotate it as Side, or convert it to str"),
        (Any, [1, {"a": Side.LEFT}], "content[1][<str>]", "annotate it as Side"),
        (list[str], ["a", Email("b")], "content[1]", "annotate it as Email"),
        (dict[str, int], OrderedDict(a=1), "content", "annotate it as OrderedDict"),
        (dict[str, int], {Side.LEFT: 1}, "content", "annotate it as Side"),
        (set[int], frozenset([1]), "content", "annotate it as frozenset"),
    ],
)
def test_an_equal_value_of_another_class_is_refused(
    kind: Any, value: object, part: str, way_out: str
) -> None:
    text = refusal(box(kind, value))
    assert f": {part} is " in text
    assert way_out in text


def test_a_field_that_equality_ignores_is_compared_and_stays_hidden() -> None:
    @dataclass
    class Login:
        pins: Any = field(compare=False, repr=False)

    text = refusal(Login({"secret key": (1234, 5678)}))
    assert "pins[...] is <tuple>, and would arrive as <list>" in text
    assert "1234" not in text


class Event[T](pydantic.BaseModel):
    payload: T


@dataclass
class Parcel[T]:
    event: Event[T]


def test_a_generic_model_keeps_its_arguments_or_is_refused() -> None:
    event = Event[Change](payload=LYON)
    assert type(arrived(event)) is Event[Change]
    assert type(arrived(Parcel(event), Parcel[Change]).event) is Event[Change]
    assert "annotate it as Event[int]" in refusal(box(Event, Event[int](payload=1)))


class Code(IntEnum):
    OTHER = 0

    @classmethod
    @override
    def _missing_(cls, value: Any) -> Any:
        unlisted = int.__new__(cls, value)
        unlisted._name_ = "OTHER"
        unlisted._value_ = value
        return unlisted


class Mixed(Enum):
    OTHER = 0
    NAMED = "named"

    @classmethod
    @override
    def _missing_(cls, value: Any) -> Any:
        unlisted = object.__new__(cls)
        unlisted._name_ = "OTHER"
        unlisted._value_ = value
        return unlisted


def test_an_unlisted_member_keeps_its_value_or_is_refused() -> None:
    assert repr(in_field(Code, Code(57))) == "<Code.OTHER: 57>"
    assert "its enum does not list it" in refusal(box(Mixed, Mixed(57)))


# ---------------------------------------------------------------- attributes that are no fields


@pytest.mark.parametrize("slots", [True, False])
def test_an_object_that_caches_its_hash_can_be_hashed_where_it_arrives(slots: bool) -> None:
    shelf = attrs.make_class(
        "Shelf", ["label"], frozen=True, cache_hash=True, slots=slots, hash=True
    )
    assert hash(arrived(shelf("north"))) == hash(shelf("north"))
    assert shelf("north") in in_field(frozenset[shelf], frozenset([shelf("north")]))  # type: ignore[valid-type]


@dataclass
class Order:
    cents: int

    def __post_init__(self) -> None:
        self.state = "new"

    @cached_property
    def euros(self) -> float:
        return self.cents / 100


class Memoized(Order):
    @override
    def __getstate__(self) -> dict[str, object]:
        return {"cents": self.cents, "state": self.state}


def test_caches_and_attributes_that_the_receiver_makes_again_are_not_sent() -> None:
    order = Memoized(150)
    vars(order)["_memo"] = order.euros
    assert vars(arrived(order)) == {"cents": 150, "state": "new"}


def test_a_cache_that_getstate_resets_is_not_sent() -> None:
    class Resetting(Order):
        @override
        def __getstate__(self) -> dict[str, object]:
            return {**vars(self), "_memo": None}

    order = Resetting(150)
    vars(order)["_memo"] = 1.5
    assert "_memo" not in vars(arrived(order))


@pytest.mark.parametrize("name", ["state", "_note"])
def test_an_attribute_that_would_be_lost_is_refused(name: str) -> None:
    order = Order(150)
    setattr(order, name, "paid")
    assert f"its attribute {name!r} is not sent, so make that a field" in refusal(order)


def test_the_cached_property_of_django_is_a_cache_too() -> None:
    @dataclass
    class Basket:
        @functional.cached_property
        def total(self) -> int:
            return 5

    basket = Basket()
    assert basket.total == 5
    assert vars(arrived(basket)) == {}


def test_an_attribute_that_a_model_does_not_declare_is_refused() -> None:
    profile = Profile()
    setattr(profile, "_note", "paid")  # noqa: B010 - type checkers refuse the assignment
    assert "its attribute '_note' is not sent" in refusal(profile)


def test_an_attribute_is_refused_although_only_the_class_has_a_field() -> None:
    @dataclass
    class Ticket:
        uses: int = field(default=0, init=False)

    ticket = Ticket()
    vars(ticket)["_note"] = "paid"
    assert "its attribute '_note' is not sent" in refusal(ticket)


class Seen:
    def __init__(self, owner: object) -> None:
        self.owner = owner
        self.ids: set[str] = set()


def test_an_attribute_without_equality_is_compared_by_what_it_holds() -> None:
    @dataclass(eq=False)
    class Ledger:
        def __post_init__(self) -> None:
            self.seen = {"payments": [Seen(self)]}

    ledger = Ledger()
    assert arrived(ledger).seen["payments"][0].ids == set()
    ledger.seen["payments"][0].ids.add("p-1")
    assert "its attribute 'seen' is not sent" in refusal(ledger)


def test_a_private_attribute_of_a_model_is_refused_only_if_it_would_be_lost() -> None:
    class Session(pydantic.BaseModel):
        _state: str = ""

    session = Session()
    assert arrived(session) == session
    session._state = "open"
    assert "its attribute '_state' is not sent" in refusal(session)


# ---------------------------------------------------------------- values that need no decoding


@dataclass(slots=True)
class Line:
    price: float
    tags: dict[str, list[Side | None]]
    at: datetime | None = None
    note: Any = None


def test_a_value_of_exactly_its_declared_classes_is_not_compared(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    lines = [Line(1.5, {"a": [Side.LEFT, None]}, note={"b": [1, 2.5]})]
    monkeypatch.delattr(Comparison, "details_of")
    assert arrived(lines, list[Line]) == lines
    assert arrived(Tick(1.5)) == Tick(1.5)
    for slots in (True, False):
        shelf = attrs.make_class("Shelf", ["label"], slots=slots)("north")
        assert arrived(shelf) == shelf


def test_the_validators_hooks_and_private_fields_of_attrs_are_not_skipped() -> None:
    @attrs.define
    class Doubled:
        cents: int

        def __attrs_post_init__(self) -> None:
            self.cents *= 2

    @attrs.define(on_setattr=attrs.setters.NO_OP)
    class Positive:
        cents: int = attrs.field(validator=attrs.validators.gt(0))

    @attrs.define
    class Private:
        _cents: int = 0

    invalid = Positive(1)
    invalid.cents = 0
    assert refusal(invalid)
    assert refusal(Doubled(1))
    assert arrived(Private(1)) == Private(1)


@pytest.mark.parametrize(
    "line",
    [
        Line(1, {}),
        Line(math.inf, {}),
        Line(1.5, {"a": [None, "left"]}),  # type: ignore[list-item]
        Line(1.5, {"a": (None,)}),  # type: ignore[dict-item]
        Line(1.5, {Side.LEFT: []}),
        Line(1.5, {}, at=datetime(2027, 10, 31, 2, 30, fold=1)),  # noqa: DTZ001
        Line(1.5, {}, note=[{"a": math.nan}]),
        Line(1.5, {}, note=[{1: 1}]),
        Line(1.5, {}, note=[(1,)]),
    ],
)
def test_one_inexact_part_is_still_kept_or_refused(line: Line) -> None:
    lines = [Line(1.5, {}), line]
    with suppress(Unencodable):
        assert repr(arrived(lines, list[Line])) == repr(lines)


def test_a_class_that_changes_itself_when_it_is_decoded_is_refused() -> None:
    @dataclass
    class Doubled:
        cents: int

        def __post_init__(self) -> None:
            self.cents *= 2

    assert "cents is 2, and would arrive as 4" in refusal(Doubled(1))


def test_a_field_that_the_receiver_would_set_again_is_refused_with_a_way_out() -> None:
    numbers = count()

    @dataclass
    class Numbered:
        number: int = field(init=False, compare=False)

        def __post_init__(self) -> None:
            self.number = next(numbers)

    assert "if __post_init__ sets it, use a default_factory" in refusal(Numbered())


# Python's parser reads the micro sign as a Greek letter.
@pytest.mark.parametrize("name", ["\N{MICRO SIGN}s", "class", Side.LEFT, "a'\n{0}"])
@pytest.mark.parametrize("price", [1, 1.5])
def test_the_name_of_a_field_stays_text_in_generated_code(name: str, price: float) -> None:
    annotations: dict[str, Any] = {name: float}
    classes: list[Any] = [pydantic.create_model("Quote", **annotations)]
    if name.isidentifier():
        classes.append(msgspec.defstruct("Quote", [(str(name), float)]))
    for cls in classes:
        quote = cls(**{str(name): price})
        assert repr(arrived(quote)) == repr(quote)


def test_a_constraint_on_a_key_is_checked_by_the_sender() -> None:
    assert refusal(box(dict[Annotated[str, msgspec.Meta(min_length=2)], int], {"a": 1}))


def test_a_plain_dataclass_with_a_further_attribute_is_refused() -> None:
    message = box(int, 1)
    vars(message)["_note"] = "paid"
    assert "its attribute '_note' is not sent" in refusal(message)


# ---------------------------------------------------------------- types that are no classes

type Json = int | str | list[Json] | dict[str, Json] | None
type Tree[T] = dict[str, Tree[T]] | list[T]
type Chain = list[Chain | None]


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Json, {"items": [1, None, {"name": "tea"}]}),
        (Tree[UUID], {"a": {"b": [UUID(int=7)]}}),
        (Chain, [None, [[], None]]),
    ],
)
def test_a_recursive_alias_works_in_a_field_and_as_the_message(kind: Any, value: object) -> None:
    assert in_field(kind, value) == value
    assert arrived(value, kind) == value


class Ticket(TypedDict):
    id: UUID


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Ticket, {"id": UUID(int=7)}),
        (Sequence[Side], [Side.LEFT]),
        (Mapping[str, Side], {"a": Side.LEFT}),
    ],
)
def test_a_plain_dict_or_list_is_sent_as_its_declared_type(kind: Any, value: object) -> None:
    assert repr(arrived(value, kind)) == repr(value)


if hasattr(builtins, "frozendict"):  # Python 3.15
    frozen: Any = vars(builtins)["frozendict"]
    NOT_FOUND: Any = vars(builtins)["sentinel"]("NOT_FOUND")

    def test_a_frozendict_is_sent_like_a_dict() -> None:
        prices = frozen(tea=2, milk=1.5)
        assert repr(in_field(frozen[str, float], prices)) == repr(prices)
        assert repr(Codec().decode(Codec().encode(prices))) == repr(prices)
        assert json.loads(Codec().encode(prices).data) == {"tea": 2, "milk": 1.5}
        assert in_field(frozen[int, Change], frozen({1: LYON}))[1].model_fields_set == {"city"}
        assert "annotate it as frozendict" in refusal(box(Mapping[str, float], prices))

    def test_a_sentinel_is_refused_with_a_way_out() -> None:
        assert in_field(str | NOT_FOUND, "ada") == "ada"
        for message in box(str | NOT_FOUND, NOT_FOUND), box(Any, NOT_FOUND):
            assert "use None, or a member of an enum" in refusal(message)
        assert "use None, or a member of an enum" in refusal(NOT_FOUND, str)
