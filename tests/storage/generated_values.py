"""Prints what the code on the import path does with generated values and damaged texts.

    python generated_values.py FIRST_SEED END_SEED

Each line is a JSON list: the seed, what was tried, and its result or refusal. Two releases must
print the same lines.
"""

import enum
import json
import random
import re
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
from returns.result import Success

from effactor.errors import Undecodable, Unencodable
from effactor.programs import FailedWith, Succeeded
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values


@dataclass
class Line:
    first: Any
    second: Any = 1
    secret: Any = field(default=None, repr=False)
    cache: Any = field(default_factory=list, compare=False)


@dataclass(frozen=True, slots=True)
class Key:
    first: Any


@dataclass
class Renamed:
    first: Any


class Point(NamedTuple):
    first: Any
    second: Any = 0


@attrs.frozen(cache_hash=True)
class Coin:
    first: Any


class Packet(msgspec.Struct):
    first: Any
    second: Any = None


class Model(pydantic.BaseModel):
    first: Any
    second: Any = ""
    pattern: re.Pattern[str] | None = None


class Open(pydantic.BaseModel, extra="allow"):
    first: Any
    _mood: str = "calm"


class Right(enum.IntFlag):
    READ = 1
    WRITE = 2


class Email(str):
    __slots__ = ()


class Money:
    def __init__(self, amount):
        self.amount = amount


@dataclass
class Declined(Exception):
    first: Any


class Gateway:
    pass


def with_attribute(instance, name, content):
    object.__setattr__(instance, name, content)
    return instance


def local_instance(content):
    @dataclass
    class Local:
        first: Any

    return Local(content)


GATEWAY = Gateway()
HASHABLE = [
    *(None, True, 0, 1, 1.0, -0.0, float("inf"), 2**70, "", "a", "$a", "é", "\ud800", "x" * 120),
    *(b"ab", Decimal("1.50"), UUID(int=7), date(2020, 1, 2), timedelta(1), Email("a@b"), ()),
    *(Right.READ, Right(3), Right(0), Key(1), Key("shared text"), Coin(2), range(3)),
    *(
        datetime(2020, 1, 2, tzinfo=zone, fold=fold)
        for zone in (None, UTC, ZoneInfo("UTC"), timezone(timedelta(0), "Z"))
        for fold in (0, 1)
    ),
]
# Most of these can be written, and only reading them shows whether they can be stored.
RARE = [
    *(GATEWAY, Key(GATEWAY), {Key(GATEWAY): 1}, {Key(GATEWAY)}, {GATEWAY: 1}, Gateway(), len),
    *(with_attribute(Line(1), "__len__", 1), pydantic.SecretStr("hush"), msgspec.UNSET),
    Model(first=1, pattern=re.compile("a")),
    with_attribute(Model(first=1), "__pydantic_fields_set__", {1}),
]
WRAPPERS = [
    *(Line, Key, Renamed, Point, Coin, Packet, Money, Declined, ValueError, local_instance),
    *(Succeeded, FailedWith, Success),
    lambda part: Line(1, part, part, part),
    lambda part: Model(first=part),
    lambda part: Model(first=1, second=part, pattern=None),
    lambda part: Open(first=1, other=part),
    lambda part: with_attribute(Line(1), "derived", part),
]
COLLECTIONS = [list, tuple, deque]
MAPPINGS = [dict, dict, OrderedDict, Counter, lambda entries: defaultdict(list, entries)]
REPLACEMENTS = ["null", "1", '"a"', "[]", "{}", '{"$shared":"gateway"}', '{"$tuple":[1]}']
MARKS = ["", "?", "~", ".", "!", "=", "$", "?~", "!unnamed", "!class", "__"]


def generated(draw, depth=4):
    kind = draw.random()
    if depth == 0 or kind < 0.2:
        return draw.choice(RARE if draw.random() < 0.08 else HASHABLE)
    if kind < 0.6:
        return draw.choice(WRAPPERS)(generated(draw, depth - 1))
    parts = [generated(draw, depth - 1) for _ in range(draw.randrange(4))]
    if kind < 0.8:
        return draw.choice(COLLECTIONS)(parts)
    if kind < 0.85:
        return {draw.choice(["a", 1, 2.5, b"b"]) for _ in parts}
    keys = draw.choice([HASHABLE, ["a", "b", "c"]])
    return draw.choice(MAPPINGS)({draw.choice(keys): part for part in parts})


def damaged(draw, text):
    """Replace one token of the JSON, or change the mark at the beginning of a string."""
    tokens = list(re.finditer(r'"(?:[^"\\]|\\.)*"|[\w.+-]+|\[\]|\{\}', text))
    token = draw.choice(tokens)
    new = draw.choice([*REPLACEMENTS, draw.choice(tokens)[0]])
    if token[0].startswith('"') and draw.random() < 0.6:
        new = f'"{draw.choice(MARKS)}{draw.choice([token[0][1:].lstrip("?!.$"), '"'])}'
    return text[: token.start()] + new + text[token.end() :]


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except (Unencodable, Undecodable) as error:
        return [type(error).__name__, re.sub(r" at 0x\w+", "", error.reason)]


def configurations():
    money = Codec().with_(Money, encode=lambda money: money.amount, decode=Money)
    shared = {"gateway": GATEWAY, "text": "shared text"}
    renames = {"__main__:Renamed.former": "first", "__main__:Before": Line}
    return [Values(), Values(renames, shared, conversions=money._conversions)]


def results(seed, values):
    draw = random.Random(seed)
    value = generated(draw)

    def read_and_written(text):
        restored = values.loads(text)
        return [outcome(values.dumps, restored), values.loose_digest(restored)]

    text = outcome(values.dumps, value)
    yield "dumps", text
    yield "digest", outcome(values.digest, value)
    yield "strict digest", outcome(values.strict_digest, value)
    if isinstance(text, str):
        yield "too small a limit", outcome(values.dumps, value, None, len(text) - 1)
        for stored in [text, *(damaged(draw, text) for _ in range(4))]:
            yield stored, outcome(read_and_written, stored)


if __name__ == "__main__":
    each_values = configurations()
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        for configured in each_values:
            for tried, result in results(number, configured):
                print(json.dumps([number, tried, result]))  # noqa: T201
