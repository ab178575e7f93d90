"""What `explore`, `simulate` and `replay` take: programs and functions, with `sim` or without."""

import asyncio
from functools import partial
from typing import Any

import pytest

from effactor.interpreters import Simulation, explore, replay, simulate


async def lose_an_update(times: int = 2) -> int:
    rows = {"balance": 0}

    async def add() -> None:
        balance = rows["balance"]
        await asyncio.sleep(1)
        rows["balance"] = balance + 1

    await asyncio.gather(*[add() for _ in range(times)])
    assert rows["balance"] == times
    return times


class Bank:
    async def pay(self) -> int:
        return await lose_an_update(1)

    async def pay_in(self, sim: Simulation) -> int:
        assert sim.system
        return await lose_an_update(1)


async def load(rows: int, sim: Simulation) -> int:
    assert sim.system
    return rows


@pytest.mark.search
def test_a_coroutine_function_without_actors_is_explored_and_replayed() -> None:
    failure = explore(lose_an_update, 50).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)
    assert isinstance(replay(lose_an_update, failure.token).error, AssertionError)


@pytest.mark.parametrize(
    "scenario",
    [
        Bank().pay,
        Bank().pay_in,
        partial(lose_an_update, 1),
        partial(load, 1),
        partial(load, rows=1),
    ],
)
def test_methods_and_partial_functions_are_scenarios(scenario: Any) -> None:
    assert simulate(scenario).value == 1
    assert explore(scenario, 3).ok


def test_an_argument_that_nobody_gives_is_refused_at_once() -> None:
    with pytest.raises(
        TypeError,
        match=r"explore: load must have .* got 'rows'; .* as in functools\.partial\(load, rows=",
    ):
        explore(load)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
