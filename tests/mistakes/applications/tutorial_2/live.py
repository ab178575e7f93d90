"""The two scripts of the page, and then a look at the money and the seat."""

import asyncio
import runpy

import provider
from effactor import ActorSystem, virtual
from seats import Look, Seat


async def main() -> None:
    async with ActorSystem("tickets", store="seats.db") as system:
        print(provider.paid, await system.ask(virtual(Seat, "A2"), Look()))


runpy.run_path("hold_seat.py")
runpy.run_path("buy_seat.py")
asyncio.run(main())
