"""A bug stops invoices, their webhooks come meanwhile, and after the fix each customer pays once.

Run it with `python billing_repair.py`. It uses the simulator, so an hour takes no time.
"""

import asyncio
import logging
from datetime import date

import httpx
from typing_extensions import override

from billing_service import deliver
from effactor import ActorSystem
from effactor.interpreters import Durable, simulate
from fake_gateway import Customer, FakeGateway
from gateway import Charge, Gateway
from invoices import PROGRAMS, bill_day, day_id

DAY = date(2000, 1, 1)
HOUR = 3600


class GatewayWithBug(Gateway):
    @override
    async def charge(self, charge: Charge) -> None:
        await super().charge(charge)
        raise KeyError("receipt")  # it has charged, and then misreads the answer


def release(system: ActorSystem, gateway: Gateway) -> Durable:
    return Durable(system, "billing.db", PROGRAMS, shared={"gateway": gateway})


async def story() -> None:
    fake = FakeGateway(Customer(name, renews_on=1) for name in ("ada", "bob", "eve"))
    transport = httpx.ASGITransport(fake.create_app())
    async with httpx.AsyncClient(transport=transport, base_url="http://gateway") as client:
        with_bug = GatewayWithBug(client)
        async with ActorSystem() as system, release(system, with_bug) as durable:
            await durable.start(bill_day(with_bug, DAY), id=day_id(DAY))
            await asyncio.sleep(HOUR)
            while not fake.webhooks.empty():
                await deliver(durable, fake.webhooks.get_nowait())
            stuck = await durable.runs("stuck")
            print(f"{len(stuck)} invoices are stuck: {stuck[0].reason}")
            print("unread signals:", *stuck[0].unread_signals)

        async with ActorSystem() as system, release(system, Gateway(client)) as durable:
            for invoice in stuck:  # as `effactor runs resume billing.db ID --all` does
                await durable.resume(invoice.id)
            print("after the fix:", await durable.result(day_id(DAY)))
    print("payments:", dict(sorted(fake.payments.items())))


if __name__ == "__main__":
    logging.getLogger("effactor.durable").disabled = True  # it would log each traceback
    ended = simulate(story)
    if ended.error is not None:
        raise ended.error
