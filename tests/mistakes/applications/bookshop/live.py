import asyncio

from bookshop import Club, Shelf, Shop, checkout

from effactor import ActorSystem


async def refuse(customer, euros):
    print("the bank is down for", customer, euros)
    raise ConnectionError


async def main() -> None:
    async with ActorSystem() as system:
        shop = Shop(await system.spawn(lambda: Shelf(4)), await system.spawn(Club))
        print(await system.run_free(checkout(shop, "ada", ["Emma", "Persuasion"])))
        print(await system.run_free(checkout(shop, "bob", ["Emma"])))
        shop.bank.charge = refuse
        print(await system.run_free(checkout(shop, "cleo", ["Emma"])))
        print(await system.run_free(checkout(shop, "dan", ["Emma"])))
        print(shop.bank.charges, shop.post.parcels)


asyncio.run(main())
