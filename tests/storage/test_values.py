"""What a store holds: the encoding of values, and their digests."""

from __future__ import annotations  # noqa: TID251 - these tests cover users who write it

import dataclasses
import enum
import functools
import os
import pickle
import subprocess
import sys
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from functools import cached_property, partial
from ipaddress import ip_network
from pathlib import Path, PurePosixPath
from typing import Any, Generic, NamedTuple, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import pydantic
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from returns.io import IO, IOFailure, IOSuccess
from returns.maybe import Nothing, Some
from returns.result import Failure, Success

from effactor import ActorRef, ActorSystem, errors
from effactor._internal.quoting import class_of
from effactor._internal.sizes import why_too_large
from effactor.agents import StreamEvent, StreamResult, Task, TaskEvent, TaskResult, TaskStatus
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable, Unencodable
from effactor.moa import Directed, LayerOutput
from effactor.programs import Died, FailedWith, Interrupted, Succeeded
from effactor.topics import topic
from effactor.topics._renames import NO_RENAMES
from effactor_interpreters.storage.values import Values, shown
from effactor_interpreters.storage.values.class_names import ClassNames

T = TypeVar("T")
VALUES = Values()
HERE = __name__
BERLIN = ZoneInfo("Europe/Berlin")


@dataclass(frozen=True, slots=True)
class Receipt:
    total: Any


@dataclass(frozen=True)
class Box(Generic[T]):
    content: T

    @dataclass
    class Lid:
        size: int = field(init=False)


@dataclass
class Derived:
    net: int

    def __post_init__(self) -> None:
        self.gross = self.net * 2

    @cached_property
    def lock(self) -> object:
        return threading.Lock()


@dataclass
class Grown:
    total: Any
    note: str = ""
    tags: list[str] = field(default_factory=list[str])
    sizes: list[int] = field(default_factory=lambda: [1])


class Point(NamedTuple):
    x: Any
    y: int = 0


class Color(enum.StrEnum):
    RED = "r"


class Right(enum.IntFlag):
    READ = 1
    WRITE = 2


@attrs.frozen(cache_hash=True)
class Coin:
    _cents: Any
    tags: tuple[str, ...] = attrs.Factory(tuple)


@attrs.frozen(cache_hash=True, slots=False)
class Note:
    cents: int


class User(pydantic.BaseModel, extra="allow"):
    name: str = pydantic.Field(alias="userName")
    seen: datetime | None = None
    _mood: str = "none"

    @pydantic.field_validator("name")
    @classmethod
    def mark(cls, name: str) -> str:
        return f"{name}!"


class Page(pydantic.BaseModel, Generic[T]):
    total: T
    tags: list[str] = []


class Numbers(pydantic.RootModel[list[int]]):
    pass


class Declined(Exception):
    pass


def round_trip(value: object) -> Any:
    return VALUES.loads(VALUES.dumps(value).encode().decode())


texts = st.text(st.characters() | st.sampled_from("$.=\ud83d\ude00\\"), max_size=4)
zones = st.sampled_from([None, UTC, BERLIN, timezone(timedelta(hours=1), "CET")]) | st.builds(
    timezone, st.timedeltas(timedelta(hours=-1), timedelta(hours=1))
)
keys = st.one_of(
    *(st.none(), st.booleans(), st.integers(), st.floats(allow_nan=False), texts, st.binary()),
    *(st.dates(), st.timedeltas(), st.uuids(), st.decimals(allow_nan=False), st.fractions()),
    *(st.datetimes(timezones=zones), st.times(timezones=zones), st.sampled_from(Right)),
)
wrappers: list[Any] = [Receipt, Box, Point, Grown, Success, Failure, Some, IO, IOSuccess, IOFailure]
values = st.recursive(
    keys,
    lambda inner: st.one_of(
        *(st.lists(inner), st.tuples(inner, inner), st.dictionaries(keys | texts, inner)),
        *(inner.map(cls) for cls in wrappers),
    ),
    max_leaves=6,
)


@pytest.mark.search
@settings(max_examples=150)
@given(values)
def test_a_value_comes_back_the_same(value: object) -> None:
    assert repr(round_trip(value)) == repr(value)
    assert VALUES.digest(round_trip(value)) == VALUES.digest(value)


@pytest.mark.search
@settings(max_examples=150)
@given(values)
def test_the_limit_of_size_is_exact(part):
    value = [part, part]
    text = VALUES.dumps(value)
    size = len(text.encode())
    assert VALUES.dumps(value, max_bytes=size) == text
    assert why_too_large(value, size) == ""
    with pytest.raises(Unencodable, match="it takes over"):
        VALUES.dumps(value, max_bytes=size - 1)


@pytest.mark.parametrize(
    "value",
    [
        [float("inf"), -0.0, complex(1, float("-inf")), bytearray(b"a"), range(1, 9, 2)],
        [{"$tuple": [1]}, {"\ud83d\ude00": "\ud83d\ude00\\n"}, {1}, frozenset({(1, 2)})],
        [deque([1], 3), OrderedDict[str, int](b=1, a=2), Counter("aab"), Path("a/b"), Nothing],
        [Color.RED, Right(0), Right(3), Right(8), Right(9), Box[int](1), Coin(5)],
        [defaultdict[str, list[int]](list, a=[1]), PurePosixPath("a"), ip_network("10.0.0.0/8")],
        [Numbers([1]), TaskResult("a", 1), ActorRef[Any].at("/a"), Interrupted()],
    ],
)
def test_each_kind_comes_back_equal(value: object) -> None:
    assert round_trip(value) == value
    assert repr(round_trip(value)) == repr(value)


def test_numbers_without_equality_or_digits_come_back() -> None:
    assert repr(round_trip([float("nan"), Decimal("sNaN")])) == "[nan, Decimal('sNaN')]"
    assert round_trip(-(7**20_000)) == -(7**20_000)


def test_a_ref_loses_its_incarnation() -> None:
    ref: ActorRef[Any] = pickle.loads(pickle.dumps(ActorRef[Any].at("/a")))
    ref.incarnation = 7
    assert round_trip(ref) == ActorRef[Any].at("/a")
    assert VALUES.digest(ref) == VALUES.digest(round_trip(ref))


def test_attributes_beside_the_fields_are_kept_but_no_caches() -> None:
    derived = Derived(2)
    assert derived.lock
    assert vars(round_trip(derived)) == {"net": 2, "gross": 4}
    assert vars(round_trip(Box.Lid())) == {}
    assert round_trip({Coin("a")}) == {Coin("a")}
    assert round_trip({Note(1)}) == {Note(1)}


def test_a_pydantic_model_comes_back_without_its_validators() -> None:
    user = User.model_validate({"userName": "ada", "age": 3})
    user._mood = "t"
    assert round_trip(user) == user
    assert round_trip(user).model_fields_set == {"name", "age"}
    older = VALUES.dumps(user).replace('{"_mood":"t"}', "{}")
    assert VALUES.loads(older)._mood == "none"
    dated = User.model_validate({"userName": "a", "seen": "2026-01-01T00:00:00+01:00"})
    assert round_trip([dated, Page[int](total=1)]) == [dated, Page[int](total=1)]


def local() -> object:
    @dataclass
    class Local:
        pass

    return Local()


def cycle() -> object:
    items: list[object] = []
    items += [items, items]
    return items


def deep(levels: int) -> object:
    value: object = None
    for _ in range(levels):
        value = Box(value)
    return value


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (lambda: Receipt([1, object()]), r"total\[1\] is <object object>.*the type object cannot"),
        (lambda: defaultdict[str, object](local), "its factory is not a builtin type"),
        (local, "Local is not found in .*; define it at top level"),
        (cycle, "contains itself"),
        (lambda: deep(5000), "over 100 levels"),
        (lambda: "é" * 2**19, "it takes over 1 MiB"),
    ],
)
def test_what_cannot_come_back_is_refused_but_has_a_digest(make: Any, reason: str) -> None:
    with pytest.raises(Unencodable, match=reason):
        VALUES.dumps(make())
    assert VALUES.digest(make()) == VALUES.digest(make())


def test_the_deepest_value_comes_back() -> None:
    assert round_trip(deep(100)) == deep(100)


@pytest.mark.parametrize("new", [Grown(5), Page(total=5)])
def test_a_class_may_be_renamed_and_get_fields_with_defaults(new: Any) -> None:
    renamed = Values({f"{HERE}.Receipt": class_of(new), "later:Name": class_of(new)})
    assert renamed.loads(VALUES.dumps(Receipt(5))) == new
    assert renamed.digest(new) == VALUES.digest(Receipt(5))
    assert renamed.name(class_of(new)) == "Receipt"
    with pytest.raises(Unencodable, match="Receipt is not found"):
        renamed.dumps(Receipt(5))


@pytest.mark.parametrize(
    ("stored", "reason"),
    [
        ('Receipt":{}', "give the new field 'total' of Receipt a default"),
        ('Receipt":{"total":1,"tax":2}', "no field 'tax' any more; keep it"),
        ('Color":"BLUE"', "Color lacks a member; keep it, as an alias .'BLUE'"),
    ],
)
def test_a_class_that_does_not_fit_is_undecodable(stored: str, reason: str) -> None:
    with pytest.raises(Undecodable, match=reason):
        VALUES.loads(f'{{"${HERE}:{stored}}}')


@pytest.mark.parametrize("renames", [[], {"Order": Receipt}, {"a.B": "c.D"}, {Receipt: Receipt}])
def test_renames_are_checked(renames: Any) -> None:
    with pytest.raises(TypeError, match=r'renames must be a mapping such as \{"shop.old.Order"'):
        Values(renames)


@pytest.mark.parametrize(
    ("cls", "name"),
    [
        (Task, "effactor.agents:Task"),
        (TaskResult, "effactor.agents:TaskResult"),
        (TaskStatus, "effactor.agents:TaskStatus"),
        (TaskEvent, "effactor.agents:TaskEvent"),
        (StreamEvent, "effactor.agents:StreamEvent"),
        (StreamResult, "effactor.agents:StreamResult"),
        (Directed, "effactor.moa:Directed"),
        (LayerOutput, "effactor.moa:LayerOutput"),
    ],
)
def test_a_class_of_a_lower_layer_is_stored_by_the_module_that_exports_it(
    cls: type[Any], name: str
) -> None:
    assert ClassNames(NO_RENAMES).stored_name(cls) == name
    assert ClassNames(NO_RENAMES).find(name) is cls


SCRIPT = """
import dataclasses, sys
from effactor_interpreters.storage.values import Values
@dataclasses.dataclass
class Order:
    tags: set
values, order = Values(), Order(set("abcdef"))
print(values.dumps(order), values.digest(order), values.loads(values.dumps(order)) == order)
print(values.loads('{"$effactor.agents:TaskStatus":"FAILED"}'))
"""


@pytest.mark.process
def test_a_script_and_its_module_agree_whatever_the_hash_seed(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(SCRIPT)

    def output_of(*arguments: str, seed: str) -> bytes:
        environment = os.environ | {"PYTHONHASHSEED": seed}
        return subprocess.check_output([sys.executable, *arguments], cwd=tmp_path, env=environment)

    script = output_of("shop.py", seed="1")
    module = output_of("-c", "import shop", seed="2")
    assert script == module
    assert script.startswith(b'{"$shop:Order":{"tags":{"$set":["a","b","c","d","e","f"]}}}')
    assert script.split()[-2:] == [b"True", b"TaskStatus.FAILED"]


# Files of users have these. Add rows; never change one.
PINNED: list[tuple[object, str, str]] = [
    (
        [None, True, 1, 1.5, "é", "\ud800", 2**64, float("nan")],
        ('[null,true,1,1.5,"é",{"$str":"7aCA"},{"$int":"0x10000000000000000"},{"$float":"nan"}]'),
        "904b42763badcab1",
    ),
    (
        {"a": (1, b"a"), "b": {2: {3}}},
        '{"a":{"$tuple":[1,{"$bytes":"YQ=="}]},"b":{"$dict":[[2,{"$set":[3]}]]}}',
        "bd357413efb4429b",
    ),
    (
        [Receipt(5), Point(1), Color.RED, Right(3)],
        (
            '[{"$m:Receipt":{"total":5}},{"$m:Point":{"x":1,"?y":0}},{"$m:Color":"RED"},'
            '{"$m:Right":"READ|WRITE"}]'
        ),
        "30ed45ac54d4eb2b",
    ),
    (
        [Coin(1), Page(total=1), Derived(1)],
        (
            '[{"$m:Coin":{"_cents":1,"?tags":{"$tuple":[]}}},{"$m:Page":{"total":1,"?tags":[],'
            '"!set":["total"]}},{"$m:Derived":{"net":1,".gross":{"$hidden":2}}}]'
        ),
        "dfd218d85cdbe30d",
    ),
    (
        [date(2026, 1, 2), time(3, tzinfo=UTC), timedelta(1, 2, 3)],
        '[{"$date":"2026-01-02"},{"$time":"03:00:00+00:00"},{"$timedelta":[1,2,3]}]',
        "2622563c96ddd224",
    ),
    (
        datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN, fold=1),
        '{"$datetime":["2026-10-25T02:30:00",{"$ZoneInfo":"Europe/Berlin"},1]}',
        "a9ec26bb57ad9858",
    ),
    (
        [Decimal("1.50"), UUID(int=1), Fraction(1, 3)],
        (
            '[{"$Decimal":"1.50"},{"$UUID":"00000000-0000-0000-0000-000000000001"},'
            '{"$Fraction":[1,3]}]'
        ),
        "6c441605c77699c3",
    ),
    (
        Succeeded([ActorRef[Any].at("/a"), Success(1), Nothing]),
        '{"$ok":[{"$ActorRef":"/a"},{"$Success":1},{"$Nothing":null}]}',
        "cabbdde84d4fdb92",
    ),
    (
        FailedWith(errors.AskTimeout("/a", 1, 2.0)),
        (
            '{"$failed":{"$effactor:AskTimeout":{"!args":["/a",1,2.0],"=target":0,"=message":1,'
            '"=timeout":2}}}'
        ),
        "85a11a6b62c63c42",
    ),
    (
        Died(OSError(2, "gone")),
        '{"$died":{"$FileNotFoundError":{"!args":[2,"gone"],"=errno":0,"=strerror":1}}}',
        "5d95b008be8b86df",
    ),
    (
        TaskResult("a", 1),
        (
            '{"$effactor.agents:TaskResult":{"task_id":"a","output":1,"?error":null,'
            '"?status":{"$effactor.agents:TaskStatus":"COMPLETED"}}}'
        ),
        "e2ee4013ff551dab",
    ),
]


@pytest.mark.parametrize(("value", "text", "digest"), PINNED, ids=[row[2] for row in PINNED])
def test_the_format_does_not_change(value: object, text: str, digest: str) -> None:
    assert VALUES.dumps(value).replace(f"${HERE}:", "$m:") == text
    assert VALUES.digest(value) == digest


def test_a_digest_ignores_order_but_tells_values_apart() -> None:
    assert VALUES.digest({"a": 1, "b": 2}) == VALUES.digest({"b": 2, "a": 1})
    different: list[object] = [1, "1", 1.5, True, None, [1, 2], [2, 1], (1, 2), "x" * 2**21, b"1"]
    different += [Grown(1), Grown(1, sizes=[]), Grown(1, "a"), Receipt(1), Declined(1), Declined(2)]
    different += [len, local, cycle, Receipt, Grown, partial(deep, 1), partial(deep, 2), object()]
    assert len({VALUES.digest(value) for value in different}) == len(different)


def test_a_digest_calls_no_eq_and_no_factory_that_varies() -> None:
    class Touchy:
        __eq__ = __getattr__ = __repr__ = lambda *_: 1 / 0  # type: ignore[assignment, misc]  # pyright: ignore[reportAssignmentType, reportUnknownLambdaType, reportUnknownVariableType]
        __hash__ = object.__hash__

    assert VALUES.digest(Grown(1, Touchy())) == VALUES.digest(Grown(1, Touchy()))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    plain = dataclasses.make_dataclass("Dated", ["day"])
    for factory in (date.today, lambda: date.today()):  # noqa: DTZ011, PLW0108
        dated = dataclasses.make_dataclass("Dated", [("day", date, field(default_factory=factory))])
        value = dated()
        assert VALUES.digest(value) == VALUES.digest(plain(value.day))
        outer = dataclasses.make_dataclass("Dated", [("day", Any, field(default_factory=dated))])
        value = outer()
        assert VALUES.digest(value) == VALUES.digest(plain(value.day))


def test_an_exit_that_cannot_be_stored_is_refused_with_the_way_out() -> None:
    with pytest.raises(Unencodable, match=r"the type lock cannot be stored; convert.*or register"):
        VALUES.dumps_exit(Succeeded(threading.Lock()))


def test_a_value_is_no_exit() -> None:
    with pytest.raises(Undecodable, match="not an exit"):
        VALUES.loads_exit("1")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (Succeeded(Receipt(5)), "Receipt(total=5)"),
        (FailedWith(Declined("x")), "failed: Declined('x')"),
        (Died(KeyError(1)), "died: KeyError(1)"),
        (Interrupted(), "interrupted"),
        ({(1, Color.RED): [Decimal(1), b"a"]}, "{(1, Color.RED): [Decimal('1'), b'a']}"),
    ],
)
def test_a_stored_value_is_shown_without_its_classes(value: object, text: str) -> None:
    assert shown(VALUES.dumps(value).replace(HERE, "gone")) == text


class Sale(NamedTuple):
    total: int


async def test_a_topic_reads_a_former_name_as_a_declared_type() -> None:
    broker = MemoryBroker(encode=True)
    renames = {f"{HERE}.Receipt": Grown, f"{HERE}.Sale": Box}
    async with (
        ActorSystem("old", broker=broker) as old,
        ActorSystem("new", broker=broker, renames=renames) as new,
        new.messages(topic("sales", Grown)) as messages,
    ):
        await old.publish(topic("sales", Sale), Sale(1))  # `Box` is not declared
        await old.publish(topic("sales", Receipt), Receipt(2))
        assert await anext(aiter(messages)) == Grown(2)
        assert "the codec has no type with this name" in str(new.dead_letters[0])


@pytest.mark.parametrize(
    ("part", "named"),
    [
        (lambda: 1, "a lambda"),
        (threading.Lock(), "a lock"),
        (threading.Event().wait, "a Event"),
        (partial(round_trip, object()), "a object"),
        (cycle(), "a value that contains itself"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_strict_digest_refuses_what_it_would_not_cover(part: object, named: str) -> None:
    with pytest.raises(Unencodable, match=f"{named}.* cannot be compared.*shared="):
        VALUES.strict_digest({"a": [Receipt(part)]})


def test_a_strict_digest_refuses_a_closure() -> None:
    def closure() -> object:
        return closure

    with pytest.raises(Unencodable, match="the closure closure cannot be compared"):
        VALUES.strict_digest(closure)


def test_a_strict_digest_compares_code_and_shared_objects_by_name() -> None:
    first = threading.Event()
    second = threading.Event()
    shared = VALUES.with_shared({"first": first, "second": second})
    different: list[object] = [first, second, first.wait, second.wait, first.set, len, deep, Grown]
    different += [topic("a", int, key=lambda value: value), topic("b", int), ActorRef[Any].at("/a")]
    different += [partial(deep, 1), functools.cache(cycle), Path.cwd, "a".upper, "b".upper]
    different += [list[int], list[str]]
    assert len({shared.strict_digest(value) for value in different}) == len(different)
