"""The script of the page."""

import asyncio

from theatre import Seat, buy

from effactor import ActorSystem


async def main() -> None:
    async with ActorSystem() as system:
        seat = await system.spawn(Seat, "A1")
        print("Ada:", await system.run_free(buy(seat, "Ada")))
        print("Bob:", await system.run_free(buy(seat, "Bob")))


asyncio.run(main())
