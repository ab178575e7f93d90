"""The checkout of a shop: a workflow that uses three actors. Two more actors get each sale.

This file contains the workflow, the same workflow with a bug, and the functions for the commands
`effactor run`, `effactor dry-run` and `effactor simulate`.
"""

import asyncio
from collections.abc import AsyncIterator, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import islice

from returns.result import Result, Success

from effactor import (
    ActorRef,
    AskFailed,
    Do,
    Program,
    fail,
    free_ask,
    free_spawn,
    program,
    spaced,
)
from effactor.interpreters import ActorSystem, Simulation
from effactor.topics import free_publish
from orders import Malformed, Order
from shop_actors import (
    Audit,
    Cancel,
    Charge,
    Declined,
    Inventory,
    Ledger,
    Look,
    NoStock,
    Notifications,
    Payment,
    Record,
    Release,
    Reserve,
    Sold,
    Take,
    sold,
)

# ---------------------------------------------------------------- the workflow


@dataclass(frozen=True)
class Shop:
    inventory: ActorRef[Look | Take | Reserve | Release]
    payment: ActorRef[Charge | Cancel]
    ledger: ActorRef[Record]


@program
def open_shop(stock: Mapping[str, int], bank_seconds: float = 0.002) -> Do[Shop]:
    inventory = yield from free_spawn(partial(Inventory, stock), "inventory")
    payment = yield from free_spawn(partial(Payment, bank_seconds), "payment")
    ledger = yield from free_spawn(Ledger, "ledger")
    yield from free_spawn(Audit, "audit")  # subscribes to the topic of sales
    yield from free_spawn(Notifications, "notifications")
    return Shop(inventory, payment, ledger)


@program
def checkout(shop: Shop, order: Order) -> Do[str, AskFailed | NoStock | Declined]:
    """Reserve the goods, charge the card, and record the sale. Without payment, release them."""
    yield from free_ask(shop.inventory, Reserve(order.id, order.sku, order.quantity))
    charge = free_ask(shop.payment, Charge(order.id, order.card, order.cents), timeout=2.0)
    receipt = yield from charge.on_error(undo(shop, order))
    # The sale may be recorded although the reply is lost. A new checkout could cancel its charge.
    yield from free_ask(shop.ledger, Record(order.id, order.cents)).retry(until_replied)
    yield from free_publish(sold, Sold(order.id, order.customer, order.cents))
    return receipt


@program
def undo(shop: Shop, order: Order) -> Do[None, AskFailed]:
    # After a timeout the card may have been charged, so cancel the charge in any case.
    yield from free_ask(shop.payment, Cancel(order.id)).retry(once_more)
    yield from free_ask(shop.inventory, Release(order.id)).retry(once_more)


@program
def checkout_with_bug(shop: Shop, order: Order) -> Do[str, AskFailed | NoStock | Declined]:
    """Check out with a bug: another customer can take the goods between `Look` and `Take`."""
    in_stock = yield from free_ask(shop.inventory, Look(order.sku))
    if in_stock < order.quantity:
        return (yield from fail(NoStock(order.sku)))
    yield from free_ask(shop.inventory, Take(order.sku, order.quantity))
    charge = Charge(order.id, order.card, order.cents)
    receipt = yield from free_ask(shop.payment, charge, timeout=2.0)
    yield from free_ask(shop.ledger, Record(order.id, order.cents))
    yield from free_publish(sold, Sold(order.id, order.customer, order.cents))
    return receipt


def outcome(result: Result[str, AskFailed | NoStock | Declined]) -> str:
    if isinstance(result, Success):
        return "sold"
    match result.failure():
        case NoStock():
            return "out of stock"
        case Declined():
            return "declined"
        case AskFailed():
            return "not charged in time"


def is_lost(error: object) -> bool:
    return isinstance(error, AskFailed)


# ---------------------------------------------------------------- effactor run, dry-run

STOCK = {
    "tea": 200,
    "coffee": 200,
    "honey": 200,
    "olive oil": 200,
    "chocolate": 200,
    "saffron": 12,
}
stocked_shop = open_shop(STOCK)


@program
def checkout_one() -> Do[str, AskFailed | NoStock | Declined]:
    """Check out one order: `effactor run shop:checkout_one`, `effactor dry-run ...`."""
    shop = yield from stocked_shop
    order = Order("A-1001", "Ada", "tea", quantity=2, card="4242424242424242", cents=900)
    return (yield from checkout(shop, order))


# Replies for a dry run: `effactor dry-run shop:checkout_one --answers declining`.
declining = {Charge: Declined("card ending in 0002")}

# If a reply is lost, check out again. The actors ignore repeated messages of an order.
until_replied = spaced(0.2).while_(is_lost)
once_more = until_replied.up_to(30)


async def checkout_all(
    system: ActorSystem, lines: Iterable[str], opening: Program[Shop] = stocked_shop
) -> AsyncIterator[tuple[str, str]]:
    """Check out all orders, 25 at a time, and yield the outcome of each order."""
    shop = await system.run_free(opening)

    async def serve(number: int, line: str) -> tuple[str, str]:
        try:
            order = Order.from_json(line)
        except Malformed as error:
            return "malformed", f"line {number}: {error}"
        happened = outcome(await system.run_free(checkout(shop, order).retry(once_more).attempt()))
        note = f"line {number}: {order.customer}, {order.sku}"
        return happened, "" if happened == "sold" else note

    customers = (serve(number, line) for number, line in enumerate(lines, 1))
    while group := list(islice(customers, 25)):
        for happened in await asyncio.gather(*group):
            yield happened


# ---------------------------------------------------------------- effactor simulate

ADA = Order("A-1", "Ada", "tea", quantity=1, card="4242424242424242", cents=450)
BOB = Order("A-2", "Bob", "tea", quantity=1, card="5555555555554444", cents=450)
EVE = Order("A-3", "Eve", "tea", quantity=1, card="4000000000000002", cents=450)


def oversells(sim: Simulation) -> None:
    """Two customers buy the last tea, with the bug."""
    shop = sim.run(open_shop({"tea": 1}))
    stock = sim.actor(shop.inventory).stock
    sim.always(lambda: stock["tea"] >= 0, name="stock is never negative")
    sim.run_all([checkout_with_bug(shop, o).named(o.customer).attempt() for o in (ADA, BOB)])


def never_oversold(sim: Simulation) -> None:
    """Three customers buy the last two teas. The bank is slow, and one card is blocked."""
    shop = sim.run(open_shop({"tea": 2}, bank_seconds=0.9))
    stock = sim.actor(shop.inventory).stock
    charged = sim.actor(shop.payment).charged
    sales = sim.actor(shop.ledger).sales
    audited = sim.actor(ActorRef.at("/audit")).sales

    sim.always(lambda: stock["tea"] >= 0, name="stock is never negative")
    sim.goal(lambda: stock["tea"] + len(sales) == 2, name="unsold goods are in stock")
    sim.goal(lambda: charged == sales, name="each charged customer gets the goods")
    sim.goal(lambda: audited == sales, name="the audit records each sale")

    orders = (ADA, BOB, EVE)
    results = sim.run_all([checkout(shop, o).named(o.customer).attempt() for o in orders])
    seen = {outcome(result) for result in results}
    sim.sometimes("out of stock" in seen, "an order is out of stock")
    sim.sometimes("declined" in seen, "a card is declined")
    sim.sometimes("not charged in time" in seen, "a charge times out")
