"""Generates keys and values for test_wire_formats.py, as source text that Faust can evaluate too.

The environment of Faust also imports this module, and there the models are those of Faust.
"""

import datetime as dt
from collections.abc import Callable, Iterator
from decimal import Decimal
from importlib import import_module
from importlib.util import find_spec
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple, Optional
from uuid import UUID

if TYPE_CHECKING:
    from effactor.stream_agents import Record
else:
    Record = import_module("faust" if find_spec("faust") else "effactor.stream_agents").Record


class Seat(Record, serializer="json"):
    row: int


class Ticket(Record, serializer="json"):
    note: Optional[str]  # noqa: UP045 - as Faust's users write it
    seat: Seat
    tags: list[str]
    price: float = 1.5


class Show(Record, serializer="json"):
    day: dt.date


class Photo(Record, serializer="json"):
    data: bytes


class Sample(NamedTuple):
    """The arguments of `app.topic` and of `topic.send`, such as "key_type=int" and "key=7"."""

    topic: str
    sent: str

    @property
    def part(self) -> str:
        """Either "key" or "value"."""
        return self.sent.partition("=")[0]

    @property
    def item(self) -> Any:
        return arguments(self.sent)[self.part]

    def send_arguments(self, number: int) -> dict[str, Any]:
        return {"key": "k", "value": 0, "headers": {"n": b"%d" % number}} | arguments(self.sent)


def evaluate(source: str) -> Any:
    names = {cls.__name__: cls for cls in (Seat, Ticket, Show, Photo, Decimal, UUID, dt.date)}
    return eval(source, {**names, "datetime": dt, "inf": float("inf")})  # noqa: S307


def arguments(source: str) -> dict[str, Any]:
    return dict(evaluate(f"dict({source})"))


def show(item: Any) -> str:
    """Return source text for *item*. Unlike `==`, it tells 1 from 1.0 and True."""
    if not isinstance(item, Record):
        return repr(item)
    names = {*type(item).__annotations__, *vars(item)}
    fields = [f"{name}={show(getattr(item, name))}" for name in sorted(names) if name[0] != "_"]
    return f"{type(item).__name__}({', '.join(fields)})"


def generate(seed: int, rounds: int) -> Iterator[Sample]:
    """Yield each kind of key and value for each type of topic, whether it fits or not."""
    random = Random(seed)

    def text() -> str:
        pieces = ["a", "abcd", "7", "-", '"', '"a"', "null", "{}", " ", "\\", "\n", "ä", "🎫", "#"]
        return "".join(random.choices(pieces, k=random.choice([0, 1, 1, 2, 5])))

    def integer() -> int:
        return random.choice([0, -1, 2**53 + 1, 2**63 - 1, random.randrange(10**6)])

    def plain(depth: int) -> object:
        if depth == 0:
            return random.choice([text(), integer(), None, True, 0.25])
        return random.choice([[plain(depth - 1), plain(0)], {text(): plain(depth - 1)}])

    keys: list[Callable[[], object]] = [
        text,
        integer,
        lambda: None,
        lambda: str(integer()),
        lambda: text().encode(),
        lambda: b"\xff" + random.randbytes(3),
        lambda: (text(), integer()),
        lambda: Seat(integer()),
    ]
    values: list[Callable[[], object]] = [
        *keys,
        lambda: random.choice([True, False]),
        lambda: random.randrange(-999, 999) / random.choice([1, 10]),
        lambda: Decimal(integer()) / 100,
        lambda: UUID(int=random.getrandbits(128)),
        lambda: dt.datetime.fromtimestamp(random.randrange(2**31), dt.UTC),
        lambda: [plain(1)],
        lambda: {text(): plain(2)},
        lambda: {integer(): text()},
        lambda: {"seat": {"row": integer()}, "tags": []},
        lambda: Ticket(note=random.choice([None, text()]), seat=Seat(integer()), tags=[text()]),
    ]
    for _ in range(rounds):
        for name in ("None", "str", "bytes", "int", "tuple[str, int]", "Seat"):
            for key in keys:
                yield Sample(f"key_type={name}", f"key={show(key())}")
        formats = ("None", "'json'", "'text'", "'raw'")
        for name in (*formats, "str", "bytes", "int", "float", "Decimal", "dict", "Ticket"):
            for value in values:
                yield Sample(f"value_type={name}", f"value={show(value())}")
