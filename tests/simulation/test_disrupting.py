"""`Disrupting` has faults and holds back links at a random rate, from the start of a search."""

import asyncio
import math
from typing import Any

import pytest

from effactor import Actor, free_ask
from effactor.faults import Faults
from effactor.interpreters import Simulation
from effactor.programs import buggify
from effactor_interpreters.simulation.exploration.search_loop import SearchOutcome, search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.strategies.disrupting import Disrupting
from effactor_interpreters.simulation.strategies.strategy import Strategy

pytestmark = pytest.mark.search


class Echo(Actor[str]):
    def on_receive(self, message: str) -> bool:
        return buggify("echo")


def trials_of(test: Any, faults: Faults, **conditions: Any) -> Trials:
    trials = Trials(as_scenario("explore", test), 0, 10_000)
    return trials.with_conditions(faults=faults, delivery="network", **conditions)


def disrupted(test: Any, runs: int, faults: Faults, **conditions: Any) -> SearchOutcome:
    trials = trials_of(test, faults, **conditions)
    return search(Disrupting(0, trials.conditions.chosen, 20), trials, runs)


def many_asks(sim: Simulation) -> None:
    echo = sim.spawn(Echo, "echo")
    sim.run_all([free_ask(echo, "hello").attempt() for _ in range(8)])


def test_a_kind_that_is_never_offered_keeps_no_other_fault_waiting() -> None:
    found = disrupted(many_asks, 40, Faults(None, refuse=True, drop=True, buggify=True))
    assert found.injected["drop"] > 10
    assert found.injected["buggify"] > 10


def test_a_run_stays_within_its_budget() -> None:
    def test(sim: Simulation) -> None:
        echo = sim.spawn(Echo, "echo")
        assert sum(sim.run_all([free_ask(echo, "hello") for _ in range(8)])) <= 2

    assert disrupted(test, 20, Faults(2, buggify=True)).failing is None
    assert disrupted(test, 20, Faults(3, buggify=True)).failing is not None


def test_one_run_can_hold_back_two_asks_in_turn() -> None:
    async def test(sim: Simulation) -> None:
        echo = await sim.system.spawn(Echo, "echo")
        timeouts = 0
        for _ in range(10):
            try:
                await echo.ask("hello", timeout=0.3)
            except TimeoutError:
                timeouts += 1
        assert timeouts < 2

    assert disrupted(test, 30, Faults(buggify=True)).failing is not None
    assert disrupted(test, 30, Faults(buggify=True), max_delay=0.5).failing is None


def test_a_held_message_arrives_even_beside_a_heartbeat_and_unlimited_delay() -> None:
    async def test(sim: Simulation) -> None:
        async def beat() -> None:
            for _ in range(10_000):
                await asyncio.sleep(1)

        echo = await sim.system.spawn(Echo, "echo")
        task = asyncio.create_task(beat())
        await echo.ask("hello")
        task.cancel()

    found = disrupted(test, 10, Faults(buggify=True), max_delay=math.inf)
    assert found.failing is None
    assert found.steps < 10 * 1000


def test_the_portfolio_of_each_process_disrupts_every_second_run_from_the_start() -> None:
    trials = trials_of(many_asks, Faults(2, drop=True))

    def disrupted_of_ten(portfolio: Strategy) -> int:
        count = 0
        with guarded():
            for _ in range(10):
                chooser, draw = portfolio.propose()
                portfolio.observe(trials.run_once(chooser, draw).recorded)
                count += type(chooser).__module__ == Disrupting.__module__
        return count

    portfolio = trials.plan("portfolio")
    assert disrupted_of_ten(portfolio) == 5
    assert [disrupted_of_ten(helper) for helper in portfolio.split([1, 2])] == [5, 5]
