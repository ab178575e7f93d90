"""Each offer is made by one worker, and is accepted after a second worker has replayed it."""

import asyncio
import re
from datetime import timedelta

import offers

from effactor import ActorSystem
from effactor.durable import Durable

WORKFLOWS = [offers.offer, offers.draw_up]


async def make_and_accept(customer, wait) -> None:
    offers.reset()
    async with ActorSystem() as system, Durable(system, "runs.db", WORKFLOWS) as durable:
        await durable.start(offers.offer(customer), id=customer)
        while not offers.mails:  # noqa: ASYNC110 - a dict has no event
            await asyncio.sleep(0.01)
    await asyncio.sleep(wait)
    async with ActorSystem() as system, Durable(system, "runs.db", WORKFLOWS) as durable:
        await durable.signal(customer, "accepted")
        print(await durable.result(customer), [*offers.contracts.values()])
    print([re.sub(r"[-0-9a-f]{36}", "a UUID", mail) for mail in offers.mails.values()])


offers.PRINTING_TIME = 0.01
asyncio.run(make_and_accept("ada", wait=0))
offers.VALID_FOR = timedelta(seconds=0.3)
asyncio.run(make_and_accept("bob", wait=0.3))
