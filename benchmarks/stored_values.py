"""What a value of about 100 kB costs in a persistent actor, a step, a topic and a table.

Each large figure is compared with writing and reading the same rows with `json`. The store is a
SQLite file, and the broker is in memory.
"""

import json
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import asdict, dataclass, field
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import pydantic

from benchmarks.measuring import MICRO, TIME_MARGIN, Case, Effort, Row, at_most, compare, overhead
from effactor import Actor, ActorSystem, Do, actormethod, free_call, program
from effactor.durable import Durable
from effactor.stream_agents import App, StreamT
from effactor.topics import Codec

TOPIC = "values"

LINES: Final = 1_000
LARGE_OPERATIONS: Final = 10
SMALL_OPERATIONS: Final = 100
TABLE_KEYS: Final = 10

TIMES_JSON: Final = {
    "an actor changes dataclasses": 7.5,
    "an actor only reads dataclasses": 1.3,
    "a step returns dataclasses": 7.0,
    "a step is passed dataclasses": 8.4,
    "an actor changes models": 13,
    "an actor only reads models": 2.6,
    "a step returns models": 9.7,
    "a step is passed models": 8.8,
    "a codec encodes dataclasses": 0.54,
    "an agent changes dataclasses in a table": 2.1,
}
"""The baselines of the large values, as multiples of the time that `json` takes."""
MICROSECONDS: Final = {
    "an actor changes one dataclass": 1_600,
    "an actor only reads one dataclass": 920,
    "a step returns one dataclass": 1_600,
    "a step is passed one dataclass": 1_600,
    "a codec encodes one dataclass": 3.4,
}
"""The baselines of the small values."""


@dataclass
class Line:
    sku: str
    quantity: int
    price: float
    tags: list[str]
    note: str = ""


class LineModel(pydantic.BaseModel):
    sku: str
    quantity: int
    price: float
    tags: list[str]
    note: str = ""


@dataclass
class Order:
    lines: list[Line] = field(default_factory=list[Line])


_SAMPLES: Final[dict[str, list[Any]]] = {}
"""The lists of lines by name, so that a run's own arguments stay small."""


class Cart(Actor[Any], persistent="cart"):
    def __init__(self) -> None:
        self.lines: list[Any] = []

    def save_state(self) -> object:
        return {"lines": self.lines}

    def load_state(self, state: Any) -> None:
        self.lines = state["lines"]

    @actormethod
    def fill(self, sample: str) -> None:
        self.lines = _SAMPLES[sample]

    @actormethod
    def add_one(self) -> None:
        self.lines[-1].quantity += 1

    @actormethod
    def size(self) -> int:
        return len(self.lines)


def load(sample: str) -> list[Any]:
    return _SAMPLES[sample]


def size_of(lines: Sequence[object]) -> int:
    return len(lines)


@program
def returning(sample: str, steps: int) -> Do[None]:
    for _ in range(steps):
        yield from free_call(load, sample)


@program
def passing(sample: str, steps: int) -> Do[None]:
    for _ in range(steps):
        yield from free_call(size_of, _SAMPLES[sample])


def lines_of(cls: Callable[..., Any], size: int) -> list[Any]:
    return [
        cls(sku=f"article-{number}", quantity=number, price=number / 4, tags=["new"])
        for number in range(size)
    ]


async def rows(effort: Effort) -> list[Row]:
    size = effort.size(LINES, tiny=3)
    _SAMPLES["dataclasses"] = lines_of(Line, size)
    _SAMPLES["models"] = lines_of(LineModel, size)
    _SAMPLES["one dataclass"] = lines_of(Line, 1)
    plain = [asdict(line) for line in _SAMPLES["dataclasses"]]
    few = effort.times(LARGE_OPERATIONS)
    many = effort.times(SMALL_OPERATIONS)
    bare = _calling("json", few, lambda: json.loads(json.dumps(plain)))
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(TemporaryDirectory(prefix=".bench-", dir="."))
        system = await stack.enter_async_context(ActorSystem())
        durable = Durable(system, Path(folder, "runs.db"), [returning, passing])
        await stack.enter_async_context(durable)
        large = [
            *await _stored(system, durable, "dataclasses", few),
            *await _stored(system, durable, "models", few),
            _encoding("dataclasses", few),
            await _table(stack, few * TABLE_KEYS),
        ]
        small = [
            *await _stored(system, durable, "one dataclass", many),
            _encoding("one dataclass", 100 * many),
        ]
        times = await compare(effort, bare, *large, *small)
    large_rows = [
        overhead(TOPIC, name, times, name, bare.name, baseline)
        for name, baseline in TIMES_JSON.items()
    ]
    small_rows = [
        Row(TOPIC, name, times.seconds(name) * MICRO, "us", "", at_most(baseline, TIME_MARGIN))
        for name, baseline in MICROSECONDS.items()
    ]
    return large_rows + small_rows


async def _stored(system: ActorSystem, durable: Durable, sample: str, times: int) -> list[Case]:
    cart = await system.spawn(Cart, sample.replace(" ", "-"))
    await cart.ask(Cart.fill(sample))
    ids = (f"{sample} {number}" for number in count())

    async def return_it() -> None:
        await durable.run(returning(sample, times), id=next(ids))

    async def pass_it() -> None:
        await durable.run(passing(sample, times), id=next(ids))

    return [
        _awaiting(f"an actor changes {sample}", times, lambda: cart.ask(Cart.add_one())),
        _awaiting(f"an actor only reads {sample}", times, lambda: cart.ask(Cart.size())),
        Case(f"a step returns {sample}", times, return_it),
        Case(f"a step is passed {sample}", times, pass_it),
    ]


def _encoding(sample: str, times: int) -> Case:
    codec = Codec(Order)
    order = Order(_SAMPLES[sample])
    return _calling(f"a codec encodes {sample}", times, lambda: codec.encode(order))


async def _table(stack: AsyncExitStack, events: int) -> Case:
    app = App("values")
    carts = app.Table("carts", type=list[Line], default=list[Line])

    @app.agent(tables=[carts])
    async def add_one(keys: StreamT[str]) -> Any:
        async for key in keys:
            if not carts[key]:
                carts[key] = lines_of(Line, len(_SAMPLES["dataclasses"]))
            carts[key][-1].quantity += 1
            yield None

    await stack.enter_async_context(app)
    keys = (str(number % TABLE_KEYS) for number in count())

    async def change() -> None:
        key = next(keys)
        await add_one.ask(key, key=key)

    return _awaiting("an agent changes dataclasses in a table", events, change)


def _calling(name: str, times: int, function: Callable[[], object]) -> Case:
    async def run() -> None:
        for _ in range(times):
            function()

    return Case(name, times, run)


def _awaiting(name: str, times: int, function: Callable[[], Awaitable[object]]) -> Case:
    async def run() -> None:
        for _ in range(times):
            await function()

    return Case(name, times, run)
