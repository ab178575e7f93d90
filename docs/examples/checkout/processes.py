"""Runs each actor of the shop in its own process: `python processes.py inventory`.

If a process crashes, its mailbox delivers the current message again. The actor may have handled the
message before the crash. So each actor stores its state and the id of the order in one transaction,
and ignores an id that it has already stored.
"""

import asyncio
import os
import sqlite3
import sys
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import shop
from effactor import Actor, ActorRef, handler, pure
from effactor.interpreters import ActorSystem
from effactor.redis import RedisMailbox
from shop_actors import Cancel, Charge, NoStock, Payment, Record, Release, Reserve

REDIS = os.environ.get("REDIS", "redis://localhost")
FOLDER = Path(os.environ.get("FOLDER", "."))  # of the databases


class StoredInventory(Actor[Reserve | Release]):
    def __init__(self, database: sqlite3.Connection) -> None:
        self.database = database
        with database:
            database.execute("CREATE TABLE IF NOT EXISTS stock (sku PRIMARY KEY, quantity)")
            database.execute("CREATE TABLE IF NOT EXISTS reserved (id PRIMARY KEY, sku, quantity)")
            database.executemany("INSERT OR IGNORE INTO stock VALUES (?, ?)", shop.STOCK.items())

    @handler
    def reserve(self, message: Reserve) -> None:
        reserve = "INSERT OR IGNORE INTO reserved VALUES (:order, :sku, :quantity)"
        take = "UPDATE stock SET quantity = quantity - :quantity WHERE sku = :sku"
        with self.database as database:  # one transaction; an exception rolls it back
            if not database.execute(reserve, vars(message)).rowcount:
                return  # the message was repeated
            if not database.execute(f"{take} AND quantity >= :quantity", vars(message)).rowcount:
                raise NoStock(message.sku)

    @handler
    def release(self, message: Release) -> None:
        remove = "DELETE FROM reserved WHERE id = :order RETURNING quantity, sku"
        with self.database as database:
            reserved = database.execute(remove, vars(message)).fetchall()
            database.executemany("UPDATE stock SET quantity = quantity + ? WHERE sku = ?", reserved)


class StoredPayment(Actor[Charge | Cancel]):
    def __init__(self, database: sqlite3.Connection) -> None:
        self.database = database
        self.bank = Payment()
        database.execute("CREATE TABLE IF NOT EXISTS charged (id PRIMARY KEY, cents)")

    @handler
    async def charge(self, message: Charge) -> str:
        receipt = await self.bank.charge(message)
        with self.database as database:
            database.execute("INSERT OR IGNORE INTO charged VALUES (:order, :cents)", vars(message))
        return receipt

    @handler
    def cancel(self, message: Cancel) -> None:
        with self.database as database:
            database.execute("DELETE FROM charged WHERE id = :order", vars(message))


class StoredLedger(Actor[Record]):
    def __init__(self, database: sqlite3.Connection) -> None:
        self.database = database
        database.execute("CREATE TABLE IF NOT EXISTS sales (id PRIMARY KEY, cents)")

    @handler
    def record(self, message: Record) -> None:
        with self.database as database:
            database.execute("INSERT OR IGNORE INTO sales VALUES (:order, :cents)", vars(message))


ACTORS: dict[str, Callable[[sqlite3.Connection], Actor[Any]]] = {
    "inventory": StoredInventory,
    "payment": StoredPayment,
    "ledger": StoredLedger,
}


async def serve(name: str) -> None:
    with closing(sqlite3.connect(FOLDER / f"{name}.sqlite")) as database:
        database.execute("PRAGMA journal_mode = WAL")  # several times faster, and equally safe
        # If this process is killed, the next one takes its message over after 2 seconds.
        mailbox = RedisMailbox(REDIS, name, lease=2)
        async with ActorSystem(name) as system:
            await system.spawn(partial(ACTORS[name], database), name, mailbox=mailbox)
            print("Ready", flush=True)
            await system.serve()


def at(name: str) -> ActorRef[Any]:
    return ActorRef.at(f"{REDIS}/{name}")  # the server, and the key of the mailbox


async def checkout_all(lines: Iterable[str]) -> AsyncIterator[tuple[str, str]]:
    """Check out all orders like `shop.checkout_all`, with actors in other processes."""
    remote = pure(shop.Shop(at("inventory"), at("payment"), at("ledger")))
    async with ActorSystem("checkout") as system:
        async for happened in shop.checkout_all(system, lines, remote):
            yield happened


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1]))
