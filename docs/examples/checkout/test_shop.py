"""Tests the shop. Tests with the simulator need no asyncio, no sleeps and no mocks."""

from collections import Counter
from pathlib import Path

import pytest

from effactor import ActorRef
from effactor.interpreters import ActorSystem, Simulation, explore, replay
from orders import Malformed, Order
from shop import (
    ADA,
    BOB,
    EVE,
    checkout,
    checkout_all,
    never_oversold,
    open_shop,
    oversells,
)
from shop_actors import Declined, NoStock

ORDERS = Path(__file__).with_name("orders.jsonl")


@pytest.mark.search
def test_never_oversold() -> None:
    verdict = explore(never_oversold, schedules=300, max_delay=100)
    assert verdict, str(verdict)


@pytest.mark.search
def test_the_simulator_finds_the_bug_and_replays_it() -> None:
    verdict = explore(oversells)
    assert verdict.failure is not None
    assert "stock is never negative" in str(replay(oversells, verdict.failure.token).error)


@pytest.mark.search
def test_a_declined_card_releases_the_goods() -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.run(open_shop({"tea": 1}))
        with pytest.raises(Declined):
            sim.run(checkout(shop, EVE))
        assert sim.run(checkout(shop, ADA)) == "receipt of A-1"
        with pytest.raises(NoStock):
            sim.run(checkout(shop, BOB))

    verdict = explore(scenario, schedules=50, max_delay=0)
    assert verdict, str(verdict)


@pytest.mark.search
def test_each_buyer_is_notified() -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.run(open_shop({"tea": 2}))
        sim.run_all([checkout(shop, order).attempt() for order in (ADA, EVE)])
        sim.settle()
        sent = sim.actor(ActorRef.at("/notifications")).sent
        assert sent == ["Ada, your order A-1 is on its way"]

    verdict = explore(scenario, schedules=50, max_delay=0)
    assert verdict, str(verdict)


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ('{"id": "A-1", "customer": "Ada", "sku": "tea"}', '"quantity" missing'),
        (
            '{"id": "A-1", "customer": "Ada", "sku": "tea", "quantity": 0}',
            '"quantity" must be a whole number of at least 1, got 0',
        ),
        ('{"id": 1}', '"id" must be a string, got 1'),
        ("[1, 2]", "not an object: [1, 2]"),
        ("", "not JSON: Expecting value: line 1 column 1 (char 0)"),
    ],
)
def test_a_malformed_line_says_why(line: str, why: str) -> None:
    with pytest.raises(Malformed) as raised:
        Order.from_json(line)
    assert str(raised.value) == why


@pytest.mark.search
async def test_all_orders_are_checked_out() -> None:
    lines = ORDERS.read_text(encoding="utf-8").splitlines()
    async with ActorSystem("shop") as system:
        outcomes = [outcome async for outcome in checkout_all(system, lines)]
    assert Counter(label for label, _ in outcomes) == {
        "sold": 488,
        "out of stock": 7,
        "declined": 4,
        "malformed": 1,
    }
    assert ("malformed", 'line 212: "quantity" missing') in outcomes
