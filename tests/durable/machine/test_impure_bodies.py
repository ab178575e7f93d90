"""The clock and random values in the body of a durable workflow fail each simulation."""

import logging
import os
import random
import secrets
import time
import uuid
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from random import choice
from random import random as imported_random
from time import time as imported_time
from typing import Any

import pytest
from pydantic import BaseModel, Field

from effactor import Do, Program, catch, fail, free_call, free_now, program, pure, traverse
from effactor.durable import Durable
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, simulate
from effactor.testing import crash_sweep


@dataclass
class Draft:
    id: uuid.UUID = field(default_factory=uuid.uuid4)


@dataclass
class Receipt:
    printed: float = field(default_factory=lambda: time.time())


class Invoice(BaseModel):
    id: uuid.UUID = Field(default_factory=uuid.uuid4)
    issued: datetime = Field(default_factory=lambda: datetime.now(UTC))


class Stopwatch:
    def __init__(self) -> None:
        self.started = time.monotonic()


def doing(action: Callable[[], object]) -> Callable[[], Program[None]]:
    @program
    def main() -> Do[None]:
        yield from free_now()
        with suppress(Exception):
            action()

    return main


def error_of_durable_run(main: Callable[[], Program[Any, Any]]) -> BaseException | None:
    async def scenario(sim: Simulation) -> None:
        async with Durable(sim.system, "runs.db", [main]) as durable:
            await durable.run(main(), id="r")

    return simulate(scenario).error


# These are lambdas, because a plain reference would be the function from before the patches.
# ruff: noqa: PLW0108, DTZ002, DTZ003, DTZ011
REFUSED: dict[str, dict[str, Callable[[], object]]] = {
    "free_now()": {
        "time": lambda: time.time(),
        "imported time": lambda: imported_time(),
        "time_ns": lambda: time.time_ns(),
        "monotonic": lambda: time.monotonic(),
        "perf_counter_ns": lambda: time.perf_counter_ns(),
        "gmtime": lambda: time.gmtime(),
        "strftime": lambda: time.strftime("%Y"),
        "now": lambda: datetime.now(UTC),
        "utcnow": lambda: datetime.utcnow(),  # pyright: ignore[reportDeprecated]
        "datetime.today": lambda: datetime.today(),
        "date.today": lambda: date.today(),
    },
    "free_sleep(seconds)": {"sleep": lambda: time.sleep(1)},
    "free_random()": {
        "random": lambda: random.random(),
        "imported random": lambda: imported_random(),
        "imported choice": lambda: choice("ab"),
        "randint": lambda: random.randint(1, 6),
        "uniform": lambda: random.uniform(1, 6),
        "getrandbits": lambda: random.getrandbits(8),
        "Random without a seed": lambda: random.Random(),
        "secrets": lambda: secrets.token_hex(),
        "secrets.choice": lambda: secrets.choice("ab"),
        "urandom": lambda: os.urandom(4),
    },
    "free_uuid()": {"uuid4": lambda: uuid.uuid4(), "uuid1": lambda: uuid.uuid1()},
}
ALLOWED: dict[str, Callable[[], object]] = {
    "a logger": lambda: logging.getLogger("shop").error("sold out"),
    "defaults of pydantic": Invoice,
    "an id as the default of a dataclass": Draft,
    "a time as the default of a dataclass": Receipt,
    "a seeded generator": lambda: random.Random(3).choice("ab"),
    "a given time": lambda: time.strftime("%Y", time.gmtime(0)),
    "a formatted date": lambda: f"{datetime.fromtimestamp(0, UTC):%Y}",
    "an id from a name": lambda: uuid.uuid5(uuid.NAMESPACE_DNS, "shop"),
}


@pytest.mark.parametrize(
    ("way_out", "name"), [(way_out, name) for way_out in REFUSED for name in REFUSED[way_out]]
)
def test_the_call_fails_a_simulation_even_if_its_error_is_caught(way_out: str, name: str) -> None:
    action = REFUSED[way_out][name]
    error = error_of_durable_run(doing(action))
    assert isinstance(error, EscapedEffect)
    assert error.site == f"test_impure_bodies.py:{action.__code__.co_firstlineno}"
    assert f"yield from {way_out}" in str(error)


@pytest.mark.parametrize("name", ALLOWED)
def test_a_call_of_a_library_or_one_that_a_replay_repeats_passes(name: str) -> None:
    assert error_of_durable_run(doing(ALLOWED[name])) is None


CALLBACKS: dict[str, Program[Any, Any]] = {
    "map": free_now().map(lambda _: time.time()),
    "bind": free_now().bind(lambda _: pure(time.time())),
    "catch": catch(KeyError)(lambda _: pure(time.time()))(fail(KeyError())),
    "traverse": traverse([1, 2], lambda _: pure(time.time())),
    "a class of the user": free_now().map(lambda _: Stopwatch().started),
}


@pytest.mark.parametrize("name", CALLBACKS)
def test_a_callback_is_part_of_the_body(name: str) -> None:
    @program
    def main() -> Do[None, Any]:
        yield from CALLBACKS[name]

    assert "a body reads the clock at test_impure_bodies.py" in str(error_of_durable_run(main))


def test_a_function_of_random_is_refused_as_a_callback() -> None:
    @program
    def main() -> Do[str]:
        return (yield from pure("ab").map(random.choice))

    assert "a body draws a random value" in str(error_of_durable_run(main))


def test_an_answer_fits_a_step_of_random_that_was_built_before_the_simulation() -> None:
    step = free_call(random.random)

    def scenario(sim: Simulation) -> float:
        sim.answer(random.random, 0.5)
        return sim.run(step)

    assert simulate(scenario).value == 0.5


def test_a_mock_of_random_stays_in_place(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(random, "random", lambda: 0.5)
    assert error_of_durable_run(doing(REFUSED["free_random()"]["random"])) is None


def look_around() -> None:
    for actions in REFUSED.values():
        for action in actions.values():
            action()


def test_a_step_may_make_each_of_the_calls() -> None:
    @program
    def main() -> Do[None]:
        yield from free_call(look_around)

    assert error_of_durable_run(main) is None


@pytest.mark.parametrize("name", ["random", "getrandbits"])
def test_a_function_of_random_is_a_step_under_its_own_name(name: str) -> None:
    def step() -> Program[float]:
        return free_call(random.random) if name == "random" else free_call(random.getrandbits, 8)

    @program
    def main() -> Do[str]:
        assert repr(step()) == outside
        return str((yield from step()))

    outside = repr(step())
    assert error_of_durable_run(main) is None


def test_a_program_that_is_not_durable_may_make_each_of_the_calls() -> None:
    assert simulate(doing(look_around)()).ok


def test_a_simulation_puts_the_generator_of_random_back() -> None:
    before = random.random
    simulate(pure(None))
    assert random.random is before
    assert "random" not in vars(random.choice.__self__)  # type: ignore[attr-defined]


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("action", "cause"),
    [
        (REFUSED["free_sleep(seconds)"]["sleep"], "a body sleeps"),
        (Draft, "a body draws a random value"),
        (Receipt, "a body reads the clock"),
        (imported_random, "a body draws a random value"),
    ],
)
def test_the_sweep_also_refuses_defaults_and_functions_that_were_kept(
    action: Callable[[], object], cause: str
) -> None:
    assert f"{cause} at test_impure_bodies.py" in str(crash_sweep(doing(action)()))
