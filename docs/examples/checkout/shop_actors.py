"""The actors of the shop, and their messages."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from effactor import Actor, Message, handler
from effactor.topics import topic


class NoStock(Exception):
    """There are not enough goods in stock."""


class Declined(Exception):
    """The bank refuses the card."""


@dataclass(frozen=True)
class Look(Message[int]):
    sku: str


@dataclass(frozen=True)
class Take(Message[None]):
    sku: str
    quantity: int


@dataclass(frozen=True)
class Reserve(Message[None, NoStock]):  # replies after the goods are reserved
    order: str
    sku: str
    quantity: int


@dataclass(frozen=True)
class Release(Message[None]):
    order: str


@dataclass(frozen=True)
class Charge(Message[str, Declined]):  # the reply is the receipt
    order: str
    card: str
    cents: int


@dataclass(frozen=True)
class Cancel(Message[None]):
    order: str


@dataclass(frozen=True)
class Record(Message[None]):
    order: str
    cents: int


@dataclass(frozen=True)
class Total(Message[int]):  # the reply is in cents
    pass


@dataclass(frozen=True)
class Sold:
    order: str
    customer: str
    cents: int


sold = topic("sold", Sold)


class Inventory(Actor[Look | Take | Reserve | Release]):
    def __init__(self, stock: Mapping[str, int]) -> None:
        self.stock = dict(stock)
        self.reserved: dict[str, Reserve] = {}

    @handler
    def look(self, message: Look) -> int:
        return self.stock.get(message.sku, 0)

    @handler
    def take(self, message: Take) -> None:
        self.stock[message.sku] -= message.quantity

    @handler
    def reserve(self, message: Reserve) -> None:
        if message.order in self.reserved:
            return  # the message was repeated
        # An actor handles one message at a time, so the stock cannot change between these lines.
        if self.stock.get(message.sku, 0) < message.quantity:
            raise NoStock(
                message.sku
            )  # Reserve declares this exception, so the actor does not restart
        self.stock[message.sku] -= message.quantity
        self.reserved[message.order] = message

    @handler
    def release(self, message: Release) -> None:
        reserved = self.reserved.pop(message.order, None)
        if reserved is not None:
            self.stock[reserved.sku] += reserved.quantity


class Payment(Actor[Charge | Cancel | Total]):
    """Sends charges to a slow bank."""

    blocked = frozenset({"4000000000000002"})

    def __init__(self, seconds: float = 0.002) -> None:
        self.seconds = seconds
        self.charged: dict[str, int] = {}

    @handler
    async def charge(self, message: Charge) -> str:
        await asyncio.sleep(self.seconds)
        if message.card in self.blocked:
            raise Declined(f"card ending in {message.card[-4:]}")
        self.charged[message.order] = message.cents
        return f"receipt of {message.order}"

    @handler
    def cancel(self, message: Cancel) -> None:
        self.charged.pop(message.order, None)

    @handler
    def total(self, message: Total) -> int:
        return sum(self.charged.values())


class Ledger(Actor[Record | Total]):
    def __init__(self) -> None:
        self.sales: dict[str, int] = {}

    @handler
    def record(self, message: Record) -> None:
        self.sales[message.order] = message.cents

    @handler
    def total(self, message: Total) -> int:
        return sum(self.sales.values())


class Audit(Actor[Sold]):
    """Records all sales that are published."""

    def __init__(self) -> None:
        self.sales: dict[str, int] = {}

    @handler(topic=sold)
    def record(self, sale: Sold) -> None:
        self.sales[sale.order] = sale.cents


class Notifications(Actor[Sold]):
    """Notifies customers after a sale."""

    def __init__(self) -> None:
        self.sent: list[str] = []

    @handler(topic=sold)
    def notify(self, sale: Sold) -> None:
        self.sent.append(f"{sale.customer}, your order {sale.order} is on its way")
