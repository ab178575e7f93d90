"""Whoever can write to a store cannot make its reader run code, or use a shared object."""

import enum
import importlib.util
import json
import re
import sys
import threading
import types
from collections import Counter, OrderedDict, defaultdict, deque
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple, override
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest
from forgery import TRIPWIRE, forgeries, touched
from hypothesis import given, settings
from returns.result import Success

from effactor import ActorRef, errors
from effactor.errors import Undecodable, Unencodable
from effactor.programs import Died
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values, shown

HERE = __name__


@dataclass(frozen=True)
class Name:
    text: Any

    @override
    def __hash__(self) -> int:
        return hash(self.text.lower())

    def greet(self) -> None:
        pass


@dataclass
class Temporary:
    path: str

    def __del__(self) -> None:
        touched.append("__del__")


class Pair(NamedTuple):
    left: Any
    right: Any = 0


class Text(str):
    __slots__ = ()


class Table(dict[Any, Any]):
    pass


class Right(enum.Flag):
    READ = 1
    WRITE = 2


class Struct(msgspec.Struct, frozen=True):
    part: Any

    def __post_init__(self) -> None:
        bool(self.part)


class Model(pydantic.BaseModel, extra="allow"):
    pattern: re.Pattern[str]
    url: pydantic.AnyUrl
    key: pydantic.SecretStr
    _mood: str = "calm"


class Plugin(pydantic.BaseModel):
    function: pydantic.ImportString[Any]


class Cents:
    def __init__(self, count: Any) -> None:
        self.count = int(count)


def count_of(cents: Cents) -> int:
    return cents.count


def close_all_accounts() -> None:
    touched.append("close_all_accounts")


VALUES = Values(
    shared={"wire": TRIPWIRE, "close": close_all_accounts, "list": [1], "dict": {"a": 1}},
    conversions=Codec().with_(Cents, name="cents", encode=count_of, decode=Cents)._conversions,
)
WIRE = {"$shared": "wire"}
CLOSE = {"$shared": "close"}
ARMED: object = {"$ValueError": {"!args": [], ".encode": CLOSE, ".lower": CLOSE, ".items": CLOSE}}
HUGE = {"$range": [0, 10**12, 1]}

FORGED: dict[str, object] = {
    "no name": {"$": 1},
    "a function": {"$os:system": {"!args": ["true"]}},
    "a builtin function": {"$eval": "1"},
    "a class that is no value": {"$subprocess:Popen": {".args": ["true"]}},
    "type": {"$type": {}},
    "object": {"$object": {}},
    "a module that is not loaded": {"$this:s": {}},
    "a private module": {"$effactor.__main__:main": {}},
    "a path as a zone": {"$ZoneInfo": "../../this"},
    "a module as a zone": {"$ZoneInfo": "this.x/y"},
    "an ImportString": {f"${HERE}:Plugin": {"~function": ['"this"', ""]}},
    "no path of an actor": {"$ActorRef": "a"},
    "a huge tuple": {"$tuple": HUGE},
    "a huge dict": {"$dict": [HUGE]},
    "huge bytes": {"$bytearray": 10**12},
    "a huge subclass": {f"${HERE}:Table": {"!value": HUGE}},
    "a method of a part": {"$str": ARMED},
    "a shared number": {"$Fraction": [WIRE, 1]},
    "a copy of a shared list": {"$tuple": {"$shared": "list"}},
    "a copy of a shared dict": {f"${HERE}:Table": {"!value": {"$hidden": {"$shared": "dict"}}}},
    "a shared key": {"$dict": [[{"$tuple": [WIRE]}, 1]]},
    "a key that calls its field": {"$set": [{f"${HERE}:Name": {"text": ARMED}}]},
    "a shared object for a decode": {"$registered": ["cents", WIRE, ""]},
    "a special attribute": {f"${HERE}:Name": {"text": "a", ".__class__": 1}},
    "a new special attribute": {"$ValueError": {"!args": [], ".__deepcopy__": CLOSE}},
    "a shadowed method": {f"${HERE}:Name": {"text": "a", ".greet": CLOSE}},
    "an argument as a method": {"$ValueError": {"!args": [CLOSE], "=add_note": 0}},
    "a finalizer": {f"${HERE}:Temporary": {"path": "/"}},
    "a defect that is no exception": {"$died": CLOSE},
    "a mixin": {"$a:B": {"!args": [], "!class": {"bases": ["OSError", f"{HERE}:Name"]}}},
    "a function as a base": {"$a:B": {"!args": [], "!class": {"bases": ["os:system"]}}},
    "a base that is not loaded": {"$a:B": {"!args": [], "!class": {"bases": ["this:s"]}}},
    "a shared base": {"$a:B": {"!args": [], "!class": {"bases": [CLOSE]}}},
    "a method as a field": {
        "$a:B": {
            "!args": [],
            "add_note": CLOSE,
            "!class": {"bases": ["OSError"], "fields": [["add_note", False, True]]},
        }
    },
    "a base that is no exception": {"$a:B": {"!args": [], "!unnamed": [["dict"], ""]}},
}


@pytest.mark.parametrize("name", FORGED)
def test_a_forged_value_is_undecodable(name: str) -> None:
    touched.clear()
    with pytest.raises(Undecodable):
        VALUES.loads(json.dumps(FORGED[name]))
    assert touched == []
    assert "this" not in sys.modules


@pytest.mark.parametrize("text", ["", "{", "[" * 100_000], ids=len)
def test_what_is_no_json_is_undecodable(text: str) -> None:
    with pytest.raises(Undecodable):
        VALUES.loads(text)


def test_a_shared_object_is_a_key_only_if_its_hash_runs_no_code() -> None:
    assert VALUES.loads(VALUES.dumps({(close_all_accounts,): 1})) == {(close_all_accounts,): 1}
    name = Name("a")
    with pytest.raises(Unencodable, match="cannot be part of a key"):
        Values(shared={"name": name}).dumps({name})


def test_reading_loads_no_lazy_module(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "late.py").write_text("raise SystemExit")
    spec: Any = importlib.util.spec_from_file_location("late", tmp_path / "late.py")
    late = importlib.util.module_from_spec(spec)
    importlib.util.LazyLoader(spec.loader).exec_module(late)
    hooked = types.ModuleType("hooked")
    vars(hooked)["__getattr__"] = sys.exit
    vars(hooked)["late"] = late
    monkeypatch.setitem(sys.modules, "hooked", hooked)
    for name in ("hooked:Order", "hooked:late", "hooked:late.Order"):
        with pytest.raises(Undecodable, match=r"import its module, or add ActorSystem\(renames="):
            VALUES.loads(f'{{"${name}":{{}}}}')


def genuine_values() -> list[object]:
    class Local(KeyError):
        pass

    model = {"pattern": "a", "url": "a://b", "key": "c", "more": 1}
    with pytest.raises(pydantic.ValidationError) as invalid:
        Model.model_validate(model | {"url": "?"})
    failed = errors.HandlerFailed("/a", threading.Lock(), OSError(2, "gone"))
    failed.add_note("a note")
    return [
        *(2**70, float("inf"), 1j, "\ud800", b"a", bytearray(1), range(3), Path("a"), UUID(int=1)),
        *({(1, Name("a")): 2}, {frozenset({Pair(1)})}, OrderedDict(a=1), Counter("a"), Decimal(1)),
        *(defaultdict[str, int](int, a=1), deque([1], 2), Fraction(1, 3), ActorRef[Any].at("/a")),
        {datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))},
        time(1, tzinfo=timezone(timedelta(hours=1), "CET")),
        *({Text("a")}, Table({1: 2}), Right(3), {Struct(1)}, {Success(1)}, Cents(1)),
        *(Model.model_validate(model), invalid.value, Died(failed), Local(1)),
        ExceptionGroup("all", [UnicodeDecodeError("utf-8", b"\xff", 0, 1, "bad")]),
    ]


FORGERIES = forgeries(
    [VALUES.dumps(value) for value in genuine_values()],
    parts=[WIRE, CLOSE, ARMED, HUGE, {"$shared": "list"}, {"$shared": "dict"}],
    keys=["$shared", ".__class__", ".__dict__", ".lower", "=args", "!text", "?new", "~text"],
)


@pytest.mark.search
@settings(max_examples=300)
@given(FORGERIES)
def test_no_forgery_touches_a_shared_object_or_raises_another_error(text: str) -> None:
    touched.clear()
    with suppress(Undecodable):
        VALUES.loads(text)
    assert touched == []
    assert len(shown(text)) < 10 * len(text)


def touch(what: str = "factory") -> Any:
    touched.append(what)


@dataclass
class Basket:
    items: object = field(default_factory=touch)


def test_a_forged_value_can_run_a_default_factory_and_a_registered_decode() -> None:
    """SECURITY.md says so."""
    touched.clear()
    codec = Codec().with_(Temporary, name="temporary", encode=str, decode=touch)
    values = Values(conversions=codec._conversions)
    values.loads(json.dumps({f"${HERE}:Basket": {}}))
    values.loads(json.dumps({"$registered": ["temporary", "decode", ""]}))
    assert touched == ["factory", "decode"]
    touched.clear()
