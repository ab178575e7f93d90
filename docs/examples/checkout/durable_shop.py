"""Runs the checkout so that it survives a crash: `python durable_shop.py shop.db < orders.jsonl`.

Kill the process at any time, and run the command again: each order resumes where it was. The
workflow and the handlers are those of `shop.py` and `shop_actors.py`.
"""

import argparse
import asyncio
import sys
from collections import Counter
from collections.abc import Iterable
from functools import partial

from returns.result import Success

from effactor import Do, free_sleep, program, virtual
from effactor.durable import Durable
from effactor.interpreters import ActorSystem
from orders import Malformed, Order
from shop import STOCK, Shop, checkout, is_lost, outcome
from shop_actors import Inventory, Ledger, Look, Payment, Reserve, Total


class StoredInventory(Inventory, persistent="inventory"):
    def save_state(self) -> tuple[dict[str, int], dict[str, Reserve]]:
        return self.stock, self.reserved

    def load_state(self, state: tuple[dict[str, int], dict[str, Reserve]]) -> None:
        self.stock, self.reserved = state


class StoredPayment(Payment, persistent="payment"):
    def save_state(self) -> dict[str, int]:
        return self.charged

    def load_state(self, state: dict[str, int]) -> None:
        self.charged = state


class StoredLedger(Ledger, persistent="ledger"):
    def save_state(self) -> dict[str, int]:
        return self.sales

    def load_state(self, state: dict[str, int]) -> None:
        self.sales = state


ACTORS = (partial(StoredInventory, STOCK), StoredPayment, StoredLedger)
MAX_REPETITIONS = 100


@program
def place(order: Order) -> Do[str]:
    """Check out one order, and return its outcome."""
    # Each message stores the whole state of its actor, so many small actors are faster than one.
    shop = Shop(
        virtual(StoredInventory, order.sku),
        virtual(StoredPayment, order.customer),
        virtual(StoredLedger, order.customer),
    )
    # If a reply is lost, check out again, which is safe: an order is known by its id. It is a loop,
    # because in a durable run a `retry` repeats only one step.
    result = yield from checkout(shop, order).attempt()
    for _ in range(MAX_REPETITIONS):
        if isinstance(result, Success) or not is_lost(result.failure()):
            break
        yield from free_sleep(0.2)
        result = yield from checkout(shop, order).attempt()
    return outcome(result)


async def place_all(lines: Iterable[str], where: str, store: str | None = None) -> Counter[str]:
    """Check out all orders, 25 at a time, and return the totals."""
    totals: Counter[str] = Counter()
    customers: set[str] = set()
    waiting = iter(lines)

    async def serve(durable: Durable) -> None:
        for line in waiting:
            try:
                order = Order.from_json(line)
            except Malformed:
                happened = "malformed"
            else:
                customers.add(order.customer)
                # If this id has a run, it is joined. If that has ended, its result is returned.
                happened = await durable.run(place(order), id=order.id)
            totals[f"orders {happened}"] += 1
            if totals.total() % 50 == 0:
                print(totals.total(), "orders have ended", file=sys.stderr)

    async with (
        ActorSystem("shop") as system,
        Durable(system, where, [place], actors=ACTORS, store=store) as durable,
    ):
        await asyncio.gather(*(serve(durable) for _ in range(25)))
        for name in customers:
            totals["cents charged"] += await system.ask(virtual(StoredPayment, name), Total())
            totals["cents in the ledger"] += await system.ask(virtual(StoredLedger, name), Total())
        for sku in STOCK:
            totals[f"stock of {sku}"] = await system.ask(virtual(StoredInventory, sku), Look(sku))
    return totals


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Check out the orders of the standard input.")
    parser.add_argument("where", help="where the runs are stored, such as shop.db")
    parser.add_argument("store", nargs="?", help="where the actors are stored, if not there too")
    given = parser.parse_args()
    for name, total in sorted(asyncio.run(place_all(sys.stdin, given.where, given.store)).items()):
        print(f"{name}: {total}")
