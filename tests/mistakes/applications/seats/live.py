"""Two holds and three purchases, and then a look at the money and the seat."""

import asyncio

import httpx

import provider
from effactor import ActorSystem, virtual
from payments import Payments
from purchase import Order, buy
from seats import Seat, Taken

transport = httpx.ASGITransport(provider.app)
payments = Payments(httpx.AsyncClient(transport=transport, base_url="http://provider"))


async def hold(order):
    async with ActorSystem("tickets", store="seats.db") as system:
        try:
            claim = await system.ask(virtual(Seat, "A1"), Seat.hold(order))
            print(claim.order, "holds the seat")
        except Taken as error:
            print(f"{order}: {error}")


async def purchases():
    async with ActorSystem("tickets", store="seats.db") as system:
        for name, card in [("eve", "blocked"), ("cleo", "visa"), ("dan", "visa")]:
            purchase = buy(payments, Order(name, "A2", card))
            print(name, await system.run_free(purchase.attempt()))


async def look():
    async with ActorSystem("tickets", store="seats.db") as system:
        print(provider.paid, await system.ask(virtual(Seat, "A2"), Seat.look()))


asyncio.run(hold("ada"))
asyncio.run(hold("bob"))
asyncio.run(purchases())
asyncio.run(look())
