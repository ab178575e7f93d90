"""A test fails for what the simulator has seen: impossible faults, and errors of a group."""

import asyncio
from dataclasses import dataclass
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorStopped,
    ActorSystem,
    Message,
    free_ask,
    free_call,
    free_tell,
)
from effactor.actors import Directive, OneForOneStrategy
from effactor.errors import Violation
from effactor.faults import Faults, crash, restart
from effactor.interpreters import Simulation, explore, simulate
from effactor.topics import Subscription, topic


class Stock(Actor[str]):
    def on_receive(self, message: str) -> str:
        return message


def two_asks(sim: Simulation) -> None:
    stock = sim.spawn(Stock, "stock")
    for _ in range(2):
        sim.run(free_ask(stock, "tea").attempt())
    sim.advance(2)


# ---------------------------------------------------------------- faults

WITHOUT_TARGET = [
    Faults(restart="/stok"),
    Faults(2, restart="/stok", crash="/stoc"),
    Faults(external="charge"),
    Faults(external=True),
    Faults(kill_replica=True, restart="/stok"),
    Faults(plan=crash("/stok", before_event=1)),
    Faults(plan=restart("/stok", at=1)),
]
NEVER_DUE = [
    Faults(reorder=True),
    Faults(crash=True, recoverable=lambda _situation: False),
    Faults(plan=crash("/stock", before_event=99)),
]


@pytest.mark.parametrize("faults", [*WITHOUT_TARGET, *NEVER_DUE])
def test_a_search_fails_if_none_of_its_faults_can_happen(faults: Faults) -> None:
    verdict = explore(two_asks, 3, faults=faults)
    assert verdict.failure is not None
    assert isinstance(verdict.failure.error, Violation)
    assert "none of the faults" in str(verdict)
    assert "replay:" not in str(verdict)


def test_a_fault_that_the_scenario_causes_is_not_one_that_it_asks_for() -> None:
    def scenario(sim: Simulation) -> None:
        sim.crash(sim.spawn(Stock, "stock"))

    assert "(crash of /stok)" in str(explore(scenario, 3, faults=Faults(crash="/stok")))


@pytest.mark.parametrize(
    "faults",
    [
        Faults(restart="/stock"),
        Faults(restart="/stock", external=True),
        Faults(plan=crash("/stock", before_event=2)),
        Faults(plan=crash("/stock", at=1)),
    ],
    ids=repr,
)
def test_one_possible_fault_is_enough_even_if_the_search_is_too_short_for_it(
    faults: Faults,
) -> None:
    verdict = explore(two_asks, 1, faults=faults)
    assert verdict.ok, str(verdict)


@pytest.mark.parametrize("faults", WITHOUT_TARGET, ids=repr)
def test_a_single_run_fails_if_it_has_no_target_of_its_faults(faults: Faults) -> None:
    assert isinstance(simulate(two_asks, faults=faults).error, Violation)


@pytest.mark.parametrize("faults", NEVER_DUE)
def test_a_single_run_passes_if_another_run_might_have_its_fault(faults: Faults) -> None:
    assert simulate(two_asks, faults=faults).ok


@pytest.mark.parametrize("has_fault", [False, True])
def test_only_a_fault_excuses_a_tell_to_a_path_that_no_actor_has_had(has_fault: bool) -> None:
    def scenario(sim: Simulation) -> None:
        stock = sim.spawn(Stock, "stock")
        if has_fault:
            sim.crash(stock)
        sim.run(free_tell(ActorRef.at("/stock/shelf"), "tea"))

    error = simulate(scenario).error
    assert error is None if has_fault else isinstance(error, ActorStopped)


# ---------------------------------------------------------------- consumer groups


class SoldOut(Exception):
    pass


@dataclass(frozen=True)
class Order(Message[None, SoldOut]):
    number: int


ORDERS = topic("orders", Order)


def bill() -> None:
    pass


class Clerk(Actor[Order]):
    def __init__(self, error: Exception | None) -> None:
        self.error = error

    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(ORDERS, group="billing")]

    def on_receive(self, message: Order) -> Any:
        if self.error is not None:
            raise self.error
        return free_call(bill)


async def order(system: ActorSystem, error: Exception | None) -> None:
    await system.spawn(lambda: Clerk(error), "clerk")
    await system.publish(ORDERS, Order(1))


@pytest.mark.parametrize("kind", [NameError, ValueError, ConnectionError])
@pytest.mark.parametrize("seconds", [0, 60], ids=["first attempt", "all attempts"])
def test_an_error_of_a_groups_handler_fails_the_test(kind: type[Exception], seconds: int) -> None:
    async def scenario(sim: Simulation) -> None:
        await order(sim.system, kind())
        await asyncio.sleep(seconds)

    error = simulate(scenario).error
    assert isinstance(error, kind)
    assert "the group 'billing'" in error.__notes__[-1]
    assert f"sim.allow({kind.__name__})" in error.__notes__[-1]


def test_a_shutdown_does_not_hide_the_error_of_a_groups_handler() -> None:
    async def scenario() -> None:
        async with ActorSystem("shop") as system:
            await order(system, ValueError())

    assert isinstance(simulate(scenario).error, ValueError)


@pytest.mark.parametrize("excuse", ["allowed", "declared", "answered", "supervised"])
def test_an_expected_error_of_a_groups_handler_passes(
    excuse: str, caplog: pytest.LogCaptureFixture
) -> None:
    def refuse() -> None:
        raise ValueError

    async def scenario(sim: Simulation) -> None:
        errors = {"declared": SoldOut(), "answered": None}
        strategy = OneForOneStrategy(decider={ValueError: Directive.RESUME})
        options: Any = {"strategy": strategy} if excuse == "supervised" else {}
        if excuse == "allowed":
            sim.allow(ValueError)
        if excuse == "answered":
            sim.answer(bill, refuse)
        async with ActorSystem("shop", **options) as system:
            await order(system, errors.get(excuse, ValueError()))
            await asyncio.sleep(5)

    run = simulate(scenario)
    assert run.ok, run.error
    assert "failed, attempt 2" in caplog.text
