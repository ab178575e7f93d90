import asyncio

from fakes import FakeProvider

import shop
from effactor import ActorSystem
from effactor.durable import Durable


async def main() -> None:
    async with ActorSystem() as system, Durable(system, "runs.db", [shop.fulfil]) as durable:
        await durable.start(shop.fulfil("order-7"), id="order-7")
        await durable.signal("order-7", "shipped")
        print(await durable.result("order-7"))
        shop.timedelta = lambda days: days / 10  # two days become 0.2 seconds
        print(await durable.run(shop.fulfil("order-8"), id="order-8"))


shop.provider = FakeProvider()
asyncio.run(main())
print([*shop.provider.charges.values()], [*shop.provider.refunds.values()])
