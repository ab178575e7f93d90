import asyncio

import offers
import pytest
from offers import draw_up, offer

from effactor import ActorSystem
from effactor.durable import Durable

pytestmark = pytest.mark.explore(schedules=3)


async def accept_after(hours):
    offers.reset()
    async with ActorSystem() as system, Durable(system, "runs.db", [offer, draw_up]) as durable:
        await durable.start(offer("ada"), id="offer-7")
        await asyncio.sleep(hours * 3600)
        await durable.signal("offer-7", "accepted")
        return await durable.result("offer-7")


async def test_a_prompt_customer_gets_a_contract():
    assert await accept_after(hours=1) == "honoured"
    assert "ada: please sign contract-ada" in offers.mails.values()


async def test_a_late_customer_gets_no_contract():
    assert await accept_after(hours=30) == "expired"
    assert not offers.contracts


@pytest.mark.explore(schedules=3)
def test_the_heading_has_the_year():
    assert offers.heading() == "Contract of 2000"
