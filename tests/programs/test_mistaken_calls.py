"""Mistakes in the calls of a workflow that a stub, a string or a store would hide."""

import asyncio
from functools import wraps
from typing import Any

import pytest

from effactor import Program, free_call, free_sleep, free_uuid, program
from effactor.durable import Durable
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor_interpreters.current_test import collect_remarks


async def fetch_price(city: str) -> int:
    return len(city)


class Prices:
    async def fetch(self, city: str) -> int:
        return len(city)


@wraps(fetch_price)
async def fetch_local_price() -> int:
    return await fetch_price("Oslo")


@program
def quote(call: Program[Any, Any]) -> Any:
    return (yield from call)


@pytest.mark.parametrize("interpreter", ["simulator", "dry run"])
@pytest.mark.parametrize(
    ("function", "args", "kwargs", "problem"),
    [
        (fetch_price, (), {}, "missing a required argument: 'city'"),
        (fetch_price, ("Oslo",), {"cty": 1}, "unexpected keyword argument 'cty'"),
        (Prices().fetch, ("Oslo", 2), {}, "too many positional arguments"),
        (Prices().fetch, ("Oslo",), {}, ""),
        (fetch_local_price, (), {}, ""),
    ],
)
def test_a_stub_does_not_hide_wrong_arguments(
    interpreter: str, function: Any, args: Any, kwargs: Any, problem: str
) -> None:
    workflow = quote(free_call(function, *args, **kwargs))

    def scenario(sim: Simulation) -> None:
        sim.answer(function, 3)
        sim.run(workflow)

    with collect_remarks() as remarks:
        if interpreter == "simulator":
            assert explore(scenario, 2)
        else:
            assert dry_run(workflow)
    line = quote.__wrapped__.__code__.co_firstlineno + 2
    found = [problem in each and f"calls.py:{line} " in each for each in remarks.warnings]
    assert found == ([True] if problem else [])


def test_a_program_that_a_sub_workflow_has_returned_is_no_text() -> None:
    @program
    def voucher() -> Any:
        yield from free_sleep(1)
        return free_uuid()

    @program
    def letter() -> Any:
        code = yield from voucher()
        return f"your voucher is {code}"

    assert "cannot be part of a string" in str(simulate(letter()).error)


def test_a_program_that_a_test_drops_is_to_be_passed_to_sim_run() -> None:
    def scenario(sim: Simulation) -> None:
        free_sleep(1)

    assert "pass it to sim.run" in str(simulate(scenario).error)


async def forgets_await() -> Any:
    coroutine = fetch_price("Oslo")
    coroutine.close()  # or Python would warn of it in some later test
    return coroutine


@program
def priced() -> Any:
    yield from free_call(forgets_await)


def test_a_durable_step_that_returns_a_coroutine_is_told_to_await_it() -> None:
    async def scenario(sim: Simulation) -> str | None:
        async with Durable(sim.system, "runs.db", [priced]) as durable:
            await durable.start(priced(), id="price")
            await asyncio.sleep(1)
            return (await durable.status("price")).reason

    assert 'write "await"' in str(simulate(scenario).value)
