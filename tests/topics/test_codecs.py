"""Codecs: what travels arrives as it was, what cannot is named, and strange data do no harm."""

import pickle
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from threading import Lock
from types import GenericAlias
from typing import Any, Generic, NamedTuple, TypeVar
from uuid import UUID

import attrs
import msgspec
import pydantic
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from effactor import ActorRef
from effactor._internal.canonical import canonical
from effactor.errors import Undecodable, Unencodable
from effactor.topics import Codec, Encoded

T = TypeVar("T")


class Side(Enum):
    BUY = "buy"
    SELL = "sell"


@dataclass(frozen=True, slots=True)
class Price:
    symbol: str
    usd: float = 1.0


@dataclass(frozen=True, slots=True)
class Bond(Price):
    years: int = 10


@dataclass(kw_only=True)
class Order:
    lines: list[Price]
    side: Side = Side.BUY
    card: str = field(default="4000", repr=False)
    notes: Any = None
    by_day: dict[date, float] = field(default_factory=dict[date, float])


@dataclass
class Box(Generic[T]):
    content: T


class Quote(NamedTuple):
    at: datetime
    price: Price


@attrs.define
class Trade:
    price: Price
    fee: Decimal | None = None


class Tick(msgspec.Struct, rename="camel"):
    last_price: Price


class Account(pydantic.BaseModel, extra="forbid"):
    owner: str = pydantic.Field(alias="ownerName")
    since: date
    _cache: int = pydantic.PrivateAttr(default=0)

    @pydantic.computed_field
    def year(self) -> int:
        return self.since.year


@dataclass
class Transfer:
    source: Account
    reply_to: ActorRef[Any] | None
    file: Path = Path("a/b")


@dataclass(eq=False)
class Entity:
    id: int
    ratio: float = 1


ACCOUNT = Account(ownerName="Ann", since=date(2020, 1, 2))
KNOWN = (Price, Order, Box[Price], Quote, Trade | Tick, Account, Entity, Side, list[Trade])
CODEC = Codec(*KNOWN).with_(Path, encode=str, decode=Path)
MESSAGES = (
    Price("A", 1),
    Order(lines=[Price("A")], side=Side.SELL, by_day={date(2020, 1, 2): 1.5}),
    Box(Price("A")),
    Quote(datetime(2020, 1, 2, tzinfo=UTC), Price("A")),
    Trade(Price("A"), Decimal("0.10")),
    Tick(Price("A")),
    ACCOUNT,
    Side.BUY,
    [Trade(Price("A"))],
    None,
    b"\xff\0",
    (1, "a"),
    timedelta(microseconds=-1),
)


@pytest.mark.parametrize("message", MESSAGES, ids=lambda message: type(message).__name__)
def test_a_message_arrives_as_it_was(message: object) -> None:
    encoded = CODEC.encode(message)
    msgspec.json.decode(encoded.data)  # people can read it
    arrived = pickle.loads(pickle.dumps(CODEC)).decode(encoded)
    assert type(arrived) is type(message)
    assert arrived == message


LEAVES: dict[Any, st.SearchStrategy[Any]] = {
    kind: st.from_type(kind)
    for kind in (str, bytes, int, bool, date, time, datetime, timedelta, UUID, Decimal, Side)
}
LEAVES[float] = st.floats(allow_nan=False, allow_infinity=False)


def class_of(fields: list[Any], library: str) -> Any:
    """Make a class with fields of some types."""
    named = [(f"f{number}", kind) for number, kind in enumerate(fields)]
    if library == "attrs":
        return attrs.make_class("Made", {name: attrs.field(type=kind) for name, kind in named})
    if library == "msgspec":
        return msgspec.defstruct("Made", named)
    return make_dataclass("Made", named, frozen=True, slots=True, kw_only=library == "keywords")


def around(inside: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    """Make types out of others, each with a strategy for its values."""

    def containers(pair: Any) -> st.SearchStrategy[Any]:
        kind, values = pair
        lists = st.lists(values, max_size=3)
        return st.sampled_from(
            (
                (GenericAlias(list, kind), lists),
                (GenericAlias(tuple, (kind, ...)), lists.map(tuple)),
                (GenericAlias(dict, (str, kind)), st.dictionaries(st.text(), values, max_size=3)),
                (GenericAlias(dict, (date, kind)), st.dictionaries(st.dates(), values, max_size=3)),
                (kind | None, values | st.none()),
            )
        )

    def classes(fields: list[Any], library: str) -> Any:
        made = class_of([kind for kind, _ in fields], library)
        return made, st.builds(made, **{f"f{n}": values for n, (_, values) in enumerate(fields)})

    libraries = st.sampled_from(("dataclasses", "keywords", "attrs", "msgspec"))
    fields = st.lists(inside, max_size=3)
    return inside.flatmap(containers) | st.builds(classes, fields, libraries)


TYPES = st.recursive(st.sampled_from(list(LEAVES.items())), around, max_leaves=6)


@pytest.mark.search
@given(st.data())
def test_values_of_any_type_arrive_as_they_were(data: st.DataObject) -> None:
    kind, values = data.draw(TYPES)
    value = data.draw(values)
    message = class_of([kind], "dataclasses")(f0=value)
    codec = Codec(type(message))
    assert canonical(codec.decode(codec.encode(message))) == canonical(message)


MIXED = st.recursive(
    st.one_of(*LEAVES.values(), st.floats(), st.none(), st.builds(Price, st.text())),
    lambda inside: st.one_of(
        st.lists(inside, max_size=2),
        st.tuples(inside),
        st.dictionaries(st.text() | st.integers() | st.dates(), inside, max_size=2),
        st.builds(Box[Any], inside),
    ),
    max_leaves=4,
)


@pytest.mark.search
@given(MIXED)
def test_what_would_arrive_otherwise_is_refused(value: Any) -> None:
    codec = Codec(Price, Box, Side)
    with suppress(Unencodable):
        assert canonical(codec.decode(codec.encode(value))) == canonical(value)


LOCK = Lock()
CYCLE: list[Any] = []
CYCLE.append(CYCLE)
WRONG: Any = "12"


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (Bond("A"), "its type is not declared; write Codec(Bond)"),
        (
            Box(Bond("A")),
            "content is Bond(symbol=<str>, usd=1.0, years=10), and would arrive as Price(",
        ),
        (
            Order(lines=[], notes={"a": [0, LOCK]}),
            "notes[<str>][1] is <lock>",
        ),
        (LOCK, "its type is not declared"),
        (
            Order(lines=[Price("A", WRONG)]),
            "lines[0].usd is <str>: ValidationError: Expected `float`",
        ),
        (
            Order(lines=[], by_day={date.max: WRONG}),
            "by_day is {<date>: <str>}",
        ),
        (Order(lines=[], notes=float("nan")), "notes is nan, and would arrive as None"),
        (Tick(WRONG), "Expected `object`, got `str` - at `$.lastPrice`"),
        ({1: 2}, "it is {1: 2}, and would arrive as {<str>: 2}"),
        (CYCLE, "RecursionError: "),
        (Entity(1, WRONG), "ratio is <str>"),
    ],
)
def test_what_cannot_travel_is_named(message: object, reason: str) -> None:
    with pytest.raises(Unencodable) as caught:
        CODEC.encode(message)
    assert reason in caught.value.reason


def test_a_part_that_its_class_hides_is_not_quoted() -> None:
    for card in (5000, b"5000"):
        wrong: Any = card
        with pytest.raises(Unencodable, match=f"card is <{type(card).__name__}>") as caught:
            CODEC.encode(Order(lines=[], card=wrong))
        assert "5000" not in str(caught.value)


class Harmful:
    """Unpickling one ends the test."""

    def __reduce__(self) -> Any:
        return pytest.fail, ("it was unpickled",)


NAMES = st.sampled_from(("str", "int", "list", "dict", "uuid:UUID", "os:system", "", "x" * 9999))


@given(st.builds(Encoded, NAMES, st.binary(), st.just(())))
@example(Encoded("list", pickle.dumps(Harmful())))
@example(Encoded("list", b"[" * 1_000_000))
@example(Encoded("int", b"9" * 1_000_000))
@example(Encoded("str", b'"\\ud800"'))
@example(Encoded("dict", b'{"a":1,"a":2}'))
def test_whatever_comes_is_a_message_or_the_documented_error(encoded: Encoded) -> None:
    with suppress(Undecodable):
        CODEC.decode(encoded)


@given(st.data())
def test_a_message_that_was_changed_on_its_way_does_no_harm(data: st.DataObject) -> None:
    name, sent, _ = CODEC.encode(data.draw(st.sampled_from(MESSAGES)))
    at = data.draw(st.integers(0, len(sent)))
    came = (
        sent[:at] + data.draw(st.binary(max_size=3)) + sent[data.draw(st.integers(at, len(sent))) :]
    )
    with suppress(Undecodable):
        CODEC.decode(Encoded(name, came))


def test_an_undeclared_name_means_nothing() -> None:
    with pytest.raises(Undecodable) as caught:
        Codec(Price).decode(Encoded("x" * 1_000_000, b"y" * 1_000_000))
    assert f"the codec has no type with this name, only ['{__name__}:Price']" in str(caught.value)
    assert len(str(caught.value)) < 1_000


def test_functions_serve_messages_and_their_parts() -> None:
    codec = Codec(Transfer).with_(Path, encode=str, decode=Path)
    codec = codec.with_(ActorRef, encode=lambda ref: ref.path, decode=ActorRef.at)
    for message in (Transfer(ACCOUNT, ActorRef.at("/bank")), ActorRef.at("/bank")):
        assert codec.decode(codec.encode(message)) == message


def test_a_part_of_an_unknown_type_says_how_to_register_it() -> None:
    text = r"content is .*: .*Harmful needs functions; write ActorSystem\(codec=Codec\(\).with_\("
    with pytest.raises(Unencodable, match=text):
        Codec(Box[Harmful]).encode(Box(Harmful()))


def test_a_ref_that_has_a_meaning_only_in_its_system_is_refused() -> None:
    with pytest.raises(Unencodable, match="/bank would name another actor in another process"):
        Codec(Transfer).encode(Transfer(ACCOUNT, ActorRef.at("/bank")))


def test_a_type_can_be_renamed_while_old_messages_are_on_their_way() -> None:
    old = Codec(Price)
    new = Codec(Price).with_(Price, name="price.v1")
    assert new.encode(Price("A")).type_name == "price.v1"
    assert new.decode(old.encode(Price("A"))) == Price("A")


def test_a_codec_is_a_value() -> None:
    assert Codec(Price | Trade) == Codec(Price, Trade) != Codec(Price)
    assert hash(CODEC) == hash(pickle.loads(pickle.dumps(CODEC)))
    assert repr(Codec(Price).with_(Side, name="side")) == f"Codec({__name__}:Price, side)"


@dataclass(eq=False)
class Grid:
    """As an array of numpy's, it does not say whether it equals another one."""

    cells: Any

    def __eq__(self, other: object) -> bool:
        raise ValueError

    def __hash__(self) -> int:
        return 0


@pytest.mark.parametrize("message", [Entity(1, 0.5), Box(Grid([1])), Decimal("NaN")], ids=str)
def test_what_cannot_be_compared_may_travel(message: object) -> None:
    codec = Codec(Entity, Box[Grid]).with_(Grid, encode=lambda grid: grid.cells, decode=Grid)
    assert canonical(codec.decode(codec.encode(message))) == canonical(message)


@dataclass(eq=False)
class Link:
    next: Link | None = None


@pytest.mark.search
def test_a_message_of_any_depth_arrives_or_is_refused() -> None:
    codec = Codec(Link)
    chain = Link()
    refused = 0
    for depth in range(1_000):
        chain = Link(chain)
        if depth >= 900:  # where Python's limit is near
            try:
                codec.encode(chain)
            except Unencodable:
                refused += 1
    assert 0 < refused < 100


@dataclass
class Payment:
    by: Gateway  # noqa: F821 - as if it were imported only for type checkers


@pytest.mark.parametrize(
    ("wrong", "text"),
    [
        (
            lambda: Codec(Price("A")),
            "types must be classes, or generic types such as list[Price], got Price(",
        ),
        (lambda: Codec(list[int], list[str]), "list[int] and list[str] are both called 'list'"),
        (lambda: Codec().with_(Price, encode=str), "with_(Price): set both functions"),
        # Not `Undecodable`: no message is at fault.
        (
            lambda: Codec(Payment).decode(Encoded("int", b"1")),
            "name 'Gateway' is not defined",
        ),
    ],
)
def test_a_wrong_declaration_is_refused(wrong: Callable[[], object], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=re.escape(text)) as caught:
        wrong()
    assert not isinstance(caught.value, Undecodable)


def test_without_msgspec_it_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "msgspec", None)
    codec = Codec(Price)
    with pytest.raises(ModuleNotFoundError, match="install effactor with its extra `json`"):
        codec.encode(Price("A"))


def test_too_little_memory_is_no_fault_of_a_message() -> None:
    def decode(_: object) -> Any:
        raise MemoryError

    codec = Codec().with_(Path, name="path", encode=str, decode=decode)
    with pytest.raises(MemoryError):
        codec.decode(Encoded("path", b"1"))


def test_an_exception_keeps_its_notes_and_the_attributes_that_are_in_no_dict() -> None:
    sent = FileNotFoundError(2, "No such file", "orders.csv")
    sent.add_note("in the import")
    codec = Codec(FileNotFoundError)
    arrived = codec.decode(codec.encode(sent))
    assert str(arrived) == "[Errno 2] No such file: 'orders.csv'"
    assert vars(arrived) == {"__notes__": ["in the import"]}


@pytest.mark.parametrize("name", ["this", "this.s", "this:s", f"{__name__}:Side"])
def test_a_message_names_no_module_to_import_and_no_undeclared_class(name: str) -> None:
    with pytest.raises(Undecodable):
        Codec(Price).decode(Encoded(name, b'"buy"'))
    assert "this" not in sys.modules
