"""Annotations may use names that do not exist at run time, also without a `__future__` import."""

import asyncio
import inspect
import re
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

import pytest
from every_interpreter import in_every_interpreter, live, simulation

from effactor import Actor, actormethod, free_ask, free_call, free_start, program, virtual
from effactor.interpreters import Simulation, explore
from effactor.stream_agents import Record
from effactor.testing import crash_sweep
from effactor_interpreters.testing import hooks

if TYPE_CHECKING:
    from decimal import Decimal


@dataclass(frozen=True)
class Price:
    amount: Decimal


class Line(NamedTuple):
    amount: Decimal


def double(amount: Decimal) -> int:
    return 2 * amount


@program
def bill(amount: Decimal, *others: Decimal) -> Decimal:
    return (yield from free_call(double, amount))


class Till(Actor[Any]):
    rates: ClassVar[dict[str, Decimal]] = {}

    def __init__(self, total: Decimal = 0) -> None:
        self.total = total

    @actormethod
    def add(self, amount: Decimal) -> int:
        self.total += amount
        return self.total


@in_every_interpreter
def test_a_workflow_and_its_step(interpreter) -> None:
    assert interpreter(bill(2, Price(1), Line(1)), {double: 4}) == 4


@pytest.mark.parametrize("interpreter", [live, simulation])
def test_an_actor_and_an_independent_run(interpreter) -> None:
    assert interpreter(free_ask(virtual(Till, "first"), Till.add(2))) == 2
    assert interpreter(free_start(bill(2), id="bill-1")) == "bill-1"


def test_a_scenario() -> None:
    def scenario(sim: Simulation, amount: Decimal = 2) -> None:
        assert sim.run(bill(amount)) == 4

    assert explore(scenario, schedules=2).ok


@pytest.mark.search
def test_a_crash_sweep() -> None:
    async def check(system: Decimal) -> None:
        await asyncio.sleep(0)

    assert crash_sweep(bill(2), check).ok


def test_a_record() -> None:
    class Payment(Record):
        amount: Decimal
        note: str = None

    assert Payment(1).amount == 1


def test_the_library_reads_each_signature_in_that_way() -> None:
    root = Path(__file__).parents[2]
    direct = re.compile(r"inspect\.signature[(,]|from inspect import .*\bsignature\b")
    files = [*root.glob("effactor/**/*.py"), *root.glob("interpreters/**/*.py")]
    readers = [file.name for file in files if direct.search(file.read_text("utf-8"))]
    assert readers == ["lazy_annotations.py"]


def test_pytest_can_read_the_signatures_of_the_plugin() -> None:
    # Older releases of pytest and pluggy evaluate the annotations of hooks.
    for name, hook in vars(hooks).items():
        if name.startswith("pytest_") and callable(hook):
            inspect.signature(hook)
