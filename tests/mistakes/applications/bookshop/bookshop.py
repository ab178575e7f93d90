"""Programs with `map`, `bind`, retries and fallbacks."""

from dataclasses import dataclass

from effactor import (
    Actor,
    Message,
    free_ask,
    free_call,
    gather,
    handler,
    program,
    pure,
    recurs,
    spaced,
)


class SoldOut(Exception):
    pass


@dataclass(frozen=True)
class Take(Message[int, SoldOut]):
    title: str


@dataclass(frozen=True)
class Discount(Message[int]):
    customer: str


class Shelf(Actor[Take]):
    def __init__(self, copies=1):
        self.copies = copies

    @handler
    def take(self, message: Take) -> int:
        if self.copies == 0:
            raise SoldOut(message.title)
        self.copies -= 1
        return 20


class Club(Actor[Discount]):
    members = ("ada",)

    @handler
    def discount(self, message: Discount) -> int:
        return 5 if message.customer in self.members else 0


class Bank:
    def __init__(self):
        self.charges = []

    async def charge(self, customer, euros) -> str:
        self.charges.append((customer, euros))
        return f"receipt-{len(self.charges)}"


class Post:
    def __init__(self):
        self.parcels = []

    async def send(self, receipt) -> None:
        self.parcels.append(receipt)


class Shop:
    def __init__(self, shelf, club):
        self.shelf = shelf
        self.club = club
        self.bank = Bank()
        self.post = Post()


@program
def total(shop, customer, titles):
    price = yield from gather([free_ask(shop.shelf, Take(title)) for title in titles]).map(sum)
    discount = yield from free_ask(shop.club, Discount(customer), timeout=5).or_else(pure(0))
    return price - discount


@program
def pay(shop, customer, euros):
    charge = free_call(shop.bank.charge, customer, euros).refine(ConnectionError)
    return (yield from charge.retry(spaced(0.01) & recurs(3)))


@program
def ship(shop, receipt):
    yield from free_call(shop.post.send, receipt)


@program
def order(shop, customer, titles):
    paid = total(shop, customer, titles).bind(lambda euros: pay(shop, customer, euros))
    yield from paid.bind(lambda receipt: ship(shop, receipt))


def checkout(shop, customer, titles):
    shipped = order(shop, customer, titles).map(lambda _: "shipped")
    return shipped.lash(lambda error: pure(f"sorry: {type(error).__name__}"))
