"""What a store holds: the encoding of values, and their digests."""

from __future__ import annotations

import dataclasses
import enum
import importlib.util
import json
import os
import pickle
import subprocess
import sys
import threading
import types
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Generic, NamedTuple, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import httpx
import pydantic
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from returns.maybe import Nothing, Some
from returns.result import Failure, Success
from typing_extensions import override

from effactor import ActorRef, ActorSystem, errors
from effactor._quoting import class_of
from effactor.agents import TaskResult
from effactor.errors import Undecodable, Unencodable
from effactor.interpreters import MemoryBroker
from effactor.programs import Died, FailedWith, Interrupted, Succeeded
from effactor.topics import topic
from effactor_interpreters.storage.values import Values, shown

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


class Odd(Exception):
    __slots__ = ("code",)

    def __init__(self, *, code: int, source: Any = None) -> None:
        super().__init__(f"code {code}")
        self.code, self.source = code, source


class Wordy(Exception):
    def __init__(self, source: Any) -> None:
        super().__init__()
        self.source = source

    @override
    def __str__(self) -> str:
        return f"locked: {self.source.locked()}"


class Text(str):
    __slots__ = ()


@dataclass
class Row(list[int]):
    pass


def again(value: object) -> Any:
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
wrappers: list[Any] = [Receipt, Box, Point, Grown, Success, Failure, Some]
values = st.recursive(
    keys,
    lambda inner: st.one_of(
        *(st.lists(inner), st.tuples(inner, inner), st.dictionaries(keys | texts, inner)),
        *(inner.map(cls) for cls in wrappers),
    ),
    max_leaves=6,
)


@settings(max_examples=150)
@given(values)
def test_a_value_comes_back_the_same(value: object) -> None:
    assert repr(again(value)) == repr(value)
    assert VALUES.digest(again(value)) == VALUES.digest(value)


@pytest.mark.parametrize(
    "value",
    [
        [float("inf"), -0.0, complex(1, float("-inf")), bytearray(b"a"), range(1, 9, 2)],
        [{"$tuple": [1]}, {"\ud83d\ude00": "\ud83d\ude00\\n"}, {1}, frozenset({(1, 2)})],
        [deque([1], 3), OrderedDict[str, int](b=1, a=2), Counter("aab"), Path("a/b"), Nothing],
        [Color.RED, Right(0), Right(3), Right(8), Right(9), Box[int](1), Coin(5)],
        [Numbers([1]), TaskResult("a", 1), ActorRef[Any].at("/a"), Interrupted()],
    ],
)
def test_each_kind_comes_back_equal(value: object) -> None:
    assert (again(value), repr(again(value))) == (value, repr(value))


def test_numbers_without_equality_or_digits_come_back() -> None:
    assert repr(again([float("nan"), Decimal("sNaN")])) == "[nan, Decimal('sNaN')]"
    assert again(-(7**20_000)) == -(7**20_000)


def test_a_ref_loses_its_incarnation() -> None:
    ref: ActorRef[Any] = pickle.loads(pickle.dumps(ActorRef[Any].at("/a")))
    ref.incarnation = 7
    assert again(ref) == ActorRef[Any].at("/a")
    assert VALUES.digest(ref) == VALUES.digest(again(ref))


def test_attributes_beside_the_fields_are_kept_but_no_caches() -> None:
    derived = Derived(2)
    assert derived.lock
    assert vars(again(derived)) == {"net": 2, "gross": 4}
    assert vars(again(Box.Lid())) == {}
    assert again({Coin("a")}) == {Coin("a")}
    assert again({Note(1)}) == {Note(1)}


def test_a_pydantic_model_comes_back_without_its_validators() -> None:
    user = User.model_validate({"userName": "ada", "age": 3})
    user._mood = "t"  # pyright: ignore[reportPrivateUsage]
    assert (again(user), again(user).model_fields_set) == (user, {"name", "age"})
    older = VALUES.dumps(user).replace('{"_mood":"t"}', "{}")
    assert VALUES.loads(older)._mood == "none"
    dated = User.model_validate({"userName": "a", "seen": "2026-01-01T00:00:00+01:00"})
    assert again([dated, Page[int](total=1)]) == [dated, Page[int](total=1)]


@pytest.mark.parametrize(
    "error",
    [
        Odd(code=4),
        KeyError("a"),
        OSError("plain"),
        FileNotFoundError(2, "No such file", "a.txt"),
        UnicodeDecodeError("utf-8", b"\xff", 0, 1, "bad"),
        json.JSONDecodeError("bad", "{", 1),
        subprocess.CalledProcessError(1, ["ls"]),
        ExceptionGroup("two", [Declined(1), ExceptionGroup("one", [Odd(code=1)])]),
        errors.AskTimeout("/a", Receipt(1), 2.0),
        errors.ActorStopped("/a", 1, "stopped", delivered=True),
        errors.BranchesFailed(1, 2, ("no", 3)),
    ],
    ids=lambda error: type(error).__name__,
)
def test_an_exception_keeps_its_class_text_and_attributes(error: Exception) -> None:
    error.add_note("a note")
    back = again(error)
    assert (type(back), str(back), vars(back)) == (type(error), str(error), vars(error))
    for name in ("args", "code", "errno", "filename", "exceptions"):
        assert repr(getattr(back, name, None)) == repr(getattr(error, name, None))


def test_an_exception_keeps_its_cause_once() -> None:
    error: Exception = Declined("x")
    for _ in range(10):
        error = errors.HandlerFailed("/a", 1, error)
    back = again(error)
    assert back.cause is back.__cause__ is back.args[2]
    assert VALUES.dumps(error).count("Declined") == 1


def test_an_exception_is_stored_without_the_parts_that_cannot_be() -> None:
    circular = Odd(code=1, source="x" * 2**21)
    circular.__cause__ = circular
    refused = httpx.ConnectError("refused", request=httpx.Request("GET", "http://localhost"))
    for error in (refused, circular, errors.AskTimeout("/a", threading.Lock, 1)):
        assert (type(again(error)), str(again(error))) == (type(error), str(error))
    wordy = again(again(Wordy(threading.Lock())))
    assert (isinstance(wordy, Wordy), str(wordy)) == (True, "locked: False")


def test_a_cause_from_another_library_is_only_text() -> None:
    error = Declined("x")
    error.__cause__ = httpx.ConnectError("refused")
    assert "httpx" not in VALUES.dumps(error)
    assert str(again(error).__cause__) == "ConnectError: refused"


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
        (lambda: Receipt([1, object()]), r"total\[1\] is <object object>.*convert the object"),
        (lambda: Text("a"), "convert the Text"),
        (lambda: defaultdict[str, int](int), "convert the defaultdict"),
        (Row, "a store holds only"),
        (local, "Local is not found in .*; define it at top level"),
        (cycle, "contains itself"),
        (lambda: deep(5000), "over 100 levels"),
        (lambda: "é" * 2**19, "1048578 bytes, over 1 MiB"),
    ],
)
def test_what_cannot_come_back_is_refused_but_has_a_digest(make: Any, reason: str) -> None:
    with pytest.raises(Unencodable, match=reason):
        VALUES.dumps(make())
    assert VALUES.digest(make()) == VALUES.digest(make())


def test_the_deepest_value_comes_back() -> None:
    assert again(deep(100)) == deep(100)


@pytest.mark.parametrize(
    "text",
    [
        *("", "{", "[" * 100_000, '{"$":1}', '{"$os:system":{"args":["true"]}}'),
        *('{"$subprocess:Popen":{"args":["true"]}}', '{"$eval":"1"}', '{"$type":{}}'),
        *('{"$this:s":{}}', '{"$effactor.__main__:main":{}}', '{"$object":{}}'),
        *('{"$ZoneInfo":"../../this"}', '{"$ZoneInfo":"this.x/y"}', '{"$ActorRef":"a"}'),
        *('{"$tuple":{"$range":[0,9,1]}}', '{"$dict":[{"$range":[0,2,1]}]}', '{"$bytes":9}'),
        f'{{"${HERE}:Receipt":{{"total":1,".__class__":1}}}}',
    ],
    ids=lambda text: text[:30],
)
def test_hostile_text_is_undecodable(text: str) -> None:
    with pytest.raises(Undecodable):
        VALUES.loads(text)
    assert "this" not in sys.modules
    assert isinstance(shown(text), str)


def test_reading_loads_no_lazy_module(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "late.py").write_text("raise SystemExit")
    spec: Any = importlib.util.spec_from_file_location("late", tmp_path / "late.py")
    late, hooked = importlib.util.module_from_spec(spec), types.ModuleType("hooked")
    importlib.util.LazyLoader(spec.loader).exec_module(late)
    vars(hooked)["__getattr__"] = sys.exit
    vars(hooked)["late"] = late
    monkeypatch.setitem(sys.modules, "hooked", hooked)
    for name in ("hooked:Order", "hooked:late", "hooked:late.Order"):
        with pytest.raises(Undecodable, match=r"import its module, or add ActorSystem\(renames="):
            VALUES.loads(f'{{"${name}":{{}}}}')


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
        ('Color":"BLUE"', "no member 'BLUE' any more; keep it"),
    ],
)
def test_a_class_that_does_not_fit_is_undecodable(stored: str, reason: str) -> None:
    with pytest.raises(Undecodable, match=reason):
        VALUES.loads(f'{{"${HERE}:{stored}}}')


@pytest.mark.parametrize("renames", [[], {"Order": Receipt}, {"a.B": "c.D"}, {Receipt: Receipt}])
def test_renames_are_checked(renames: Any) -> None:
    with pytest.raises(TypeError, match=r'renames must be a mapping such as \{"shop.old.Order"'):
        Values(renames)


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


def test_a_script_and_its_module_agree_whatever_the_hash_seed(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(SCRIPT)
    script, module = (
        subprocess.check_output(
            [sys.executable, *how], cwd=tmp_path, env=os.environ | {"PYTHONHASHSEED": seed}
        )
        for seed, how in (("1", ["shop.py"]), ("2", ["-c", "import shop"]))
    )
    assert script == module
    assert script.startswith(b'{"$shop:Order":{"tags":{"$set":["a","b","c","d","e","f"]}}}')
    assert script.split()[-2:] == [b"True", b"TaskStatus.FAILED"]


# Files of users have these. Add rows; never change one.
PINNED: list[tuple[object, str, str]] = [
    (
        [None, True, 1, 1.5, "é", "\ud800", 2**64, float("nan")],
        (
            '[null,true,1,1.5,"é",{"$str":"\\\\ud800"},{"$int":"0x10000000000000000"},'
            '{"$float":"nan"}]'
        ),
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
            '[{"$m:Receipt":{"total":5}},{"$m:Point":{"x":1,"y":0}},{"$m:Color":"RED"},'
            '{"$m:Right":"READ|WRITE"}]'
        ),
        "30ed45ac54d4eb2b",
    ),
    (
        [Coin(1), Page[int](total=1), Derived(1)],
        (
            '[{"$m:Coin":{"_cents":1,"tags":{"$tuple":[]}}},{"$m:Page":{"total":1,"tags":[],'
            '".__pydantic_fields_set__":{"$set":["total"]}}},{"$m:Derived":{"net":1,".gross":2}}]'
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
            '{"$failed":{"$effactor:AskTimeout":{"args":["/a",1,2.0],"=target":0,"=message":1,'
            '"=timeout":2}}}'
        ),
        "85a11a6b62c63c42",
    ),
    (
        Died(OSError(2, "gone")),
        '{"$died":{"$FileNotFoundError":{"args":[2,"gone"],"=errno":0,"=strerror":1}}}',
        "5d95b008be8b86df",
    ),
    (
        TaskResult("a", 1),
        (
            '{"$effactor.agents:TaskResult":{"task_id":"a","output":1,"error":null,'
            '"status":{"$effactor.agents:TaskStatus":"COMPLETED"}}}'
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
    assert len({VALUES.digest(each) for each in different}) == len(different)


def test_a_digest_calls_no_eq_and_no_factory_that_varies() -> None:
    class Touchy:
        __eq__ = __getattr__ = __repr__ = lambda *_: 1 / 0  # type: ignore[assignment, misc]  # pyright: ignore[reportAssignmentType, reportUnknownLambdaType, reportUnknownVariableType]
        __hash__ = object.__hash__

    assert VALUES.digest(Grown(1, Touchy())) == VALUES.digest(Grown(1, Touchy()))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    plain = dataclasses.make_dataclass("Dated", ["day"])
    for factory in (date.today, lambda: date.today()):  # noqa: DTZ011, PLW0108
        dated = dataclasses.make_dataclass("Dated", [("day", date, field(default_factory=factory))])
        assert VALUES.digest(value := dated()) == VALUES.digest(plain(value.day))
        outer = dataclasses.make_dataclass("Dated", [("day", Any, field(default_factory=dated))])
        assert VALUES.digest(value := outer()) == VALUES.digest(plain(value.day))


def raised(error: Exception) -> Exception:
    try:
        raise error
    except Exception:
        return error


def through(outcome: Any) -> Any:
    return VALUES.loads_exit(VALUES.dumps_exit(outcome))


def test_a_defect_notes_where_it_was_raised() -> None:
    error = raised(Declined("x"))
    failed = FailedWith(errors.HandlerFailed("/a", 1, error))
    for back in (through(Died(error)).defect, through(failed).error.cause):
        assert f'File "{__file__}", line' in back.__notes__[0]
        assert (str(back), back.args, VALUES.digest(back)) == ("x", ("x",), VALUES.digest(error))
    assert vars(error) == vars(through(FailedWith(error)).error) == {}


def test_an_exit_that_cannot_be_stored_becomes_a_defect() -> None:
    class Local(Exception):
        pass

    defect = through(Succeeded(threading.Lock())).defect
    assert type(defect) is Unencodable
    assert str(defect).endswith("The effect of the step has happened")
    defect = through(FailedWith(raised(Local("no funds")))).defect
    assert str(defect).startswith("Local: no funds cannot be encoded")
    assert "in raised" in defect.__notes__[0]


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
    broker, renames = MemoryBroker(encode=True), {f"{HERE}.Receipt": Grown, f"{HERE}.Sale": Box}
    async with (
        ActorSystem("old", broker=broker) as old,
        ActorSystem("new", broker=broker, renames=renames) as new,
        new.messages(topic("sales", Grown)) as messages,
    ):
        await old.publish(topic("sales", Sale), Sale(1))  # `Box` is not declared
        await old.publish(topic("sales", Receipt), Receipt(2))
        assert await anext(aiter(messages)) == Grown(2)
        assert "the codec has no type with this name" in str(new.dead_letters[0])
