"""An effect with a handler under the plain `run_free`, against doeff and stateless.

doeff runs its programs in a virtual machine that is written in Rust.
"""

from asyncio import to_thread
from collections.abc import Callable, Generator
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from typing import Any, Final, NamedTuple

from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import Do, Effect, handle, perform, program, run_free

TOPIC = "effects"

doeff: Any = import_module("doeff")
stateless: Any = import_module("stateless")


class Shape(NamedTuple):
    """A program that performs so many *effects*, inside of *depth* enclosing programs."""

    effects: int
    depth: int
    baselines: dict[str, float]


SHAPES: Final = {
    "three effects": Shape(3, 0, {"doeff": 1.1, "stateless": 0.09}),
    "5,000 effects": Shape(5000, 0, {"doeff": 0.66, "stateless": 1.6}),
    "5,000 effects, ten programs deep": Shape(5000, 10, {"doeff": 0.65, "stateless": 1.4}),
}


@dataclass(frozen=True)
class Price(Effect[int]):
    number: int


@dataclass(frozen=True)
class DoeffPrice(doeff.EffectBase):  # type: ignore[misc]
    number: int


@dataclass(frozen=True)
class StatelessPrice(stateless.Ability[int]):  # type: ignore[misc]
    number: int


@program
def ours(effects: int, depth: int) -> Do[int, Any, Price]:
    if depth:
        return (yield from ours(effects, depth - 1))
    total = 0
    for number in range(effects):
        total += yield from perform(Price(number))
    return total


def _in_doeff(effects: int, depth: int) -> Generator[object, int, int]:
    if depth:
        return (yield in_doeff(effects, depth - 1))
    total = 0
    for number in range(effects):
        total += yield DoeffPrice(number)
    return total


def in_stateless(effects: int, depth: int) -> Generator[object, Any, int]:
    if depth:
        return (yield from in_stateless(effects, depth - 1))
    total = 0
    for number in range(effects):
        total += yield from StatelessPrice(number)
    return total


def _doeff_price(effect: DoeffPrice, continuation: object) -> Generator[object, object, object]:
    return (yield doeff.Transfer(continuation, effect.number))


def _stateless_price(price: StatelessPrice) -> int:
    return price.number


in_doeff: Final[Callable[[int, int], object]] = doeff.do(_in_doeff)
our_prices: Final = handle(Price)(lambda price: price.number)
doeff_prices: Final = doeff.handler(doeff.do(_doeff_price))
stateless_prices: Final = stateless.handle(_stateless_price)

RUNNERS: Final[dict[str, Callable[[int, int], int]]] = {
    "ours": lambda effects, depth: run_free(our_prices(ours(effects, depth))),
    "doeff": lambda effects, depth: doeff.run(doeff_prices(in_doeff(effects, depth))),
    "stateless": lambda effects, depth: stateless.run(
        stateless_prices(in_stateless)(effects, depth)
    ),
}


def _repeat(run: Callable[[int, int], int], shape: Shape, times: int) -> None:
    total = sum(range(shape.effects))
    for _ in range(times):
        assert run(shape.effects, shape.depth) == total


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    for what, shape in SHAPES.items():
        times = max(1, effort.times(4500) // shape.effects)
        # `stateless.run` starts an event loop, so it needs a thread that has none.
        cases = [
            Case(name, times * shape.effects, partial(to_thread, _repeat, run, shape, times))
            for name, run in RUNNERS.items()
        ]
        measured = await compare(effort, *cases)
        for peer, baseline in shape.baselines.items():
            made.append(
                overhead(TOPIC, f"{what}, against {peer}", measured, "ours", peer, baseline)
            )
    return made
