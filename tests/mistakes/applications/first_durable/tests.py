import asyncio

import pytest

from effactor import Succeeded, free_wait_for_signal
from effactor.durable import Durable
from effactor.interpreters import dry_run
from shop import charge, fulfil, refund


@pytest.mark.explore(schedules=3)
async def test_an_order_that_ships_is_paid(sim):
    async with Durable(sim.system, "runs.db", [fulfil]) as durable:
        await durable.start(fulfil("order-7"), id="order-7")
        await asyncio.sleep(3600)
        await durable.signal("order-7", "shipped")
        assert await durable.result("order-7") == "shipped, paid with payment-1"


@pytest.mark.explore(schedules=3)
async def test_an_order_that_never_ships_is_refunded(sim):
    refunds = []
    sim.answer(refund, refunds.append)
    async with Durable(sim.system, "runs.db", [fulfil]) as durable:
        assert await durable.run(fulfil("order-7"), id="order-7") == "refunded"
    assert refunds == ["order-7"]


def test_the_result_names_the_payment():
    answers = {charge: "payment-2", free_wait_for_signal("shipped"): None}
    trace = dry_run(fulfil("order-7"), answers=answers)
    assert trace.outcome == Succeeded("shipped, paid with payment-2")
