"""A shop with ten checkouts and four rivals. Each of its three races can be switched on.

Unlike the tests of `benchmarks/bugs/large_tests`, its workflows affect each other: they share a
cache of prices.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from effactor import Actor, ActorRef, Do, Message, Program, free_ask, gather, handler, program
from effactor.errors import AskFailed
from effactor.interpreters import Simulation

CULPRITS: Final = {
    "stale price": {"checkout", "reprice"},
    "late cancellation": {"checkout", "cancel"},
    "revived order": {"checkout", "fraud_check", "support"},
}
"""The programs that take part in each race."""

_ITEMS: Final = ("tea", "jam", "oil")
_NEW_PRICE: Final = 9


@dataclass(frozen=True)
class GetPrice(Message[int | None]):
    item: str


@dataclass(frozen=True)
class SetPrice(Message[None]):
    item: str
    price: int


@dataclass(frozen=True)
class AddPrice(Message[None]):
    """Sets a price only if the item has none."""

    item: str
    price: int


@dataclass(frozen=True)
class Status(Message[str]):
    order: int


@dataclass(frozen=True)
class Move(Message[bool]):
    order: int
    to: str
    only_from: str = ""


class Prices(Actor[GetPrice | SetPrice | AddPrice]):
    def __init__(self) -> None:
        self.prices: dict[str, int] = {}

    @handler
    def get(self, message: GetPrice) -> int | None:
        return self.prices.get(message.item)

    @handler
    def set(self, message: SetPrice) -> None:
        self.prices[message.item] = message.price

    @handler
    def add(self, message: AddPrice) -> None:
        self.prices.setdefault(message.item, message.price)


class Orders(Actor[Status | Move]):
    def __init__(self) -> None:
        self.status: dict[int, str] = {}

    @handler
    def get(self, message: Status) -> str:
        return self.status.get(message.order, "unknown")

    @handler
    def move(self, message: Move) -> bool:
        if message.only_from not in {"", self.status.get(message.order)}:
            return False
        self.status[message.order] = message.to
        return True


class Ledger(Actor[tuple[str, int]]):
    def __init__(self) -> None:
        self.done: dict[int, list[str]] = {}

    def on_receive(self, message: tuple[str, int]) -> None:
        what, order = message
        self.done.setdefault(order, []).append(what)


CATALOGUE: Final[ActorRef[Any]] = ActorRef.at("/catalogue")
CACHE: Final[ActorRef[Any]] = ActorRef.at("/cache")
ORDERS: Final[ActorRef[Any]] = ActorRef.at("/orders")
STOCK: Final[ActorRef[Any]] = ActorRef.at("/stock")
PAYMENTS: Final[ActorRef[Any]] = ActorRef.at("/payments")

ACTORS: Final[dict[str, type[Actor[Any]]]] = {
    "catalogue": Prices,
    "cache": Prices,
    "orders": Orders,
    "stock": Ledger,
    "payments": Ledger,
}


@program
def look_up_price(race: str, item: str) -> Do[None, AskFailed]:
    if (yield from free_ask(CACHE, GetPrice(item))) is None:
        price = (yield from free_ask(CATALOGUE, GetPrice(item))) or 5
        fill = SetPrice(item, price) if race == "stale price" else AddPrice(item, price)
        yield from free_ask(CACHE, fill)


@program
def undo(order: int) -> Do[None, AskFailed]:
    yield from gather([free_ask(PAYMENTS, ("refund", order)), free_ask(STOCK, ("release", order))])


@program
def checkout(race: str, order: int) -> Do[None, AskFailed]:
    yield from free_ask(ORDERS, Move(order, "new"))
    yield from look_up_price(race, _ITEMS[order % len(_ITEMS)])
    yield from free_ask(STOCK, ("reserve", order))
    yield from free_ask(PAYMENTS, ("authorize", order))
    yield from free_ask(PAYMENTS, ("charge", order))
    yield from free_ask(ORDERS, Move(order, "paid", "new"))
    if (yield from free_ask(ORDERS, Move(order, "shipped", "paid"))):
        yield from free_ask(STOCK, ("ship", order))
    else:
        yield from undo(order)


@program
def cancel(race: str, order: int) -> Do[None, AskFailed]:
    if (yield from free_ask(ORDERS, Status(order))) == "paid":
        only_from = "" if race == "late cancellation" else "paid"
        if (yield from free_ask(ORDERS, Move(order, "cancelled", only_from))):
            yield from undo(order)


@program
def fraud_check(race: str, order: int) -> Do[None, AskFailed]:
    if (yield from free_ask(ORDERS, Move(order, "held", "paid"))):
        yield from look_up_price(race, "tea")
        yield from free_ask(ORDERS, Move(order, "paid", "" if race == "revived order" else "held"))


@program
def support(order: int) -> Do[None, AskFailed]:
    if (yield from free_ask(ORDERS, Move(order, "cancelled", "held"))):
        yield from undo(order)


@program
def reprice() -> Do[None, AskFailed]:
    yield from free_ask(CATALOGUE, SetPrice("oil", _NEW_PRICE))
    yield from free_ask(CACHE, SetPrice("oil", _NEW_PRICE))


def workflows(race: str) -> list[Program[None, AskFailed]]:
    """List the 14 workflows. *race* is a key of `CULPRITS`, or empty for a correct shop."""
    checkouts = [checkout(race, order) for order in range(1, 11)]
    return [*checkouts, cancel(race, 8), reprice(), fraud_check(race, 5), support(5)]


def check(sim: Simulation) -> None:
    """Assert what must hold when all workflows have ended."""
    for order, done in sim.actor(STOCK).done.items():
        is_refunded = "refund" in sim.actor(PAYMENTS).done[order]
        assert not ("ship" in done and is_refunded), f"order {order} was shipped and refunded"
    assert sim.actor(CACHE).prices["oil"] == _NEW_PRICE, "the cache keeps the old price"


def shop(race: str) -> Callable[[Simulation], None]:
    """Make the test."""

    def test_shop(sim: Simulation) -> None:
        for name, actor in ACTORS.items():
            sim.spawn(actor, name)
        sim.run_all(workflows(race))
        check(sim)

    return test_shop
