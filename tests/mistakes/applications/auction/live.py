import asyncio

from auction import Auction, IsOpen, Mailer, place_bid, shut_down

from effactor import ActorSystem


async def sell(bids) -> None:
    outbox = []
    async with ActorSystem() as system:
        mailer = await system.spawn(lambda: Mailer(outbox), "mailer")
        auction = await system.spawn(lambda: Auction(0.5), "auction")
        results = [await system.run_free(place_bid(*bid)) for bid in bids]
        while await auction.ask(IsOpen()):  # noqa: ASYNC110 - the auction tells nobody
            await asyncio.sleep(0.05)
        results.append(await system.run_free(place_bid("eve", 99)))
        await system.run_free(shut_down())
        await auction.join()
        await mailer.join()
    print(results, outbox)


asyncio.run(sell([]))
asyncio.run(sell([("ada", 10), ("bob", 20), ("cleo", 15)]))
