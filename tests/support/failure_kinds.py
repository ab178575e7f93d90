"""A failing scenario for each kind of race that the page of a failure names."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiosqlite

from effactor import (
    Actor,
    ActorRef,
    AskFailed,
    Do,
    Message,
    free_ask,
    free_call,
    handler,
    program,
    recurs,
    virtual,
)
from effactor.durable import Durable
from effactor.interpreters import Simulation, SimulationFailure, explore
from effactor.testing import crash_sweep


def failure_of(scenario: Any, **options: Any) -> SimulationFailure:
    failure = explore(scenario, **options).failure
    assert failure is not None
    return failure


class Stock(Actor[str], persistent="stock"):
    left = 1

    def on_receive(self, message: str) -> int:
        if message == "take":
            self.left -= 1
        return self.left

    def save_state(self) -> int:
        return self.left

    def load_state(self, state: Any) -> None:
        self.left = state


@program
def buy(stock: ActorRef[str]) -> Do[str, AskFailed]:
    if (yield from free_ask(stock, "count")) == 0:
        return "too late"
    yield from free_ask(stock, "take")
    return "bought"


def two_buyers(sim: Simulation) -> None:
    order = buy(virtual(Stock, "tea"))
    assert sorted(sim.run_all([order, order])) == ["bought", "too late"], "sold twice"


async def two_orders(sim: Simulation) -> None:
    order = buy(virtual(Stock, "tea"))
    async with Durable(sim.system, "shop.db", [buy], actors=[Stock]) as durable:
        ends = await asyncio.gather(durable.run(order, id="ada"), durable.run(order, id="eu/bob"))
    assert sorted(ends) == ["bought", "too late"], "sold twice"


async def two_visitors() -> None:
    pages: dict[str, str] = {}
    loads: list[str] = []

    async def get(url: str, after: float) -> None:
        await asyncio.sleep(after)
        if url not in pages:
            loads.append(url)
            await asyncio.sleep(0.01)  # the request
            pages[url] = "the page"

    await asyncio.gather(get("/", after=0), get("/", after=0.02))
    assert len(loads) == 1, "loaded twice"


def two_payments(file: Path) -> SimulationFailure:
    async def reset() -> None:
        async with aiosqlite.connect(file) as db:
            await db.execute("CREATE TABLE IF NOT EXISTS wallet (balance)")
            await db.execute("DELETE FROM wallet")
            await db.execute("INSERT INTO wallet VALUES (100)")
            await db.commit()

    async def pay(amount: int) -> bool:
        async with aiosqlite.connect(file) as db:
            [(balance,)] = await db.execute_fetchall("SELECT balance FROM wallet")
            if balance < amount:
                return False
            await db.execute("UPDATE wallet SET balance = ?", [balance - amount])
            await db.commit()
            return True

    async def payments() -> None:
        assert sum(await asyncio.gather(pay(100), pay(100))) == 1, "paid twice"

    return failure_of(payments, reset=reset)


async def two_jobs() -> None:
    orders = asyncio.Lock()
    stock = asyncio.Lock()

    async def ship() -> None:
        async with orders:
            await asyncio.sleep(0.01)
            async with stock:
                pass

    async def restock() -> None:
        await asyncio.sleep(0.02)
        async with stock:
            await asyncio.sleep(0.01)
            async with orders:
                pass

    await asyncio.gather(ship(), restock())


@dataclass(frozen=True)
class Visit(Message[None]):
    other: ActorRef[Any] | None = None


class Neighbor(Actor[Visit]):
    @handler
    async def visit(self, message: Visit) -> None:
        if message.other is not None:
            await message.other.ask(Visit())


def two_neighbors(sim: Simulation) -> None:
    ann = sim.spawn(Neighbor, "ann")
    bob = sim.spawn(Neighbor, "bob")
    sim.run_all([free_ask(ann, Visit(bob)), free_ask(bob, Visit(ann))])


@dataclass(frozen=True)
class Debit(Message[str]):
    cents: int


class Card(Actor[Debit]):
    def __init__(self) -> None:
        self.balance = 1000

    @handler
    def debit(self, message: Debit) -> str:
        self.balance -= message.cents
        return "ok"


@program
def checkout(card: ActorRef[Debit]) -> Do[None, AskFailed]:
    yield from free_ask(card, Debit(450), timeout=0.5).retry(recurs(1))


def one_checkout(sim: Simulation) -> None:
    card = sim.spawn(Card, "card")
    sim.run(checkout(card).attempt())
    assert sim.actor(card).balance >= 550, "the customer has paid too much"


charges: list[int] = []


def charge(cents: int) -> None:
    charges.append(cents)


@program
def pay_order(cents: int) -> Do[None]:
    yield from free_call(charge, cents)


def swept_payment() -> SimulationFailure:
    def charged_once() -> None:
        assert len(charges) <= 1, f"the customer was charged {charges} cents"

    failure = crash_sweep(pay_order(450), charged_once, setup=charges.clear).failure
    assert failure is not None
    return failure


KINDS: dict[str, Callable[[Path], SimulationFailure]] = {
    "actors": lambda _: failure_of(two_buyers),
    "asyncio": lambda _: failure_of(two_visitors),
    "statements": lambda folder: two_payments(folder / "wallet.db"),
    "locks": lambda _: failure_of(two_jobs),
    "late reply": lambda _: failure_of(one_checkout),
    "crash": lambda _: swept_payment(),
    "circle of asks": lambda _: failure_of(two_neighbors),
    "durable runs": lambda _: failure_of(two_orders),
}
"""Functions that find a failure; they get a folder for their files."""
