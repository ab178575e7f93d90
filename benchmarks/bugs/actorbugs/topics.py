"""What people take for granted of topics: that messages come once, in one order, and to all."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, override

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import Actor, ActorRef, Do, Message, free_ask, free_tell, handler, program
from effactor.errors import AskFailed
from effactor.faults import Faults
from effactor.interpreters import Simulation
from effactor.topics import Subscription, Topic, free_publish, free_subscribe, topic


@dataclass(frozen=True, slots=True)
class Order:
    number: int
    customer: str = "Ada"


orders = topic("orders", Order)


@program
def publish_all(where: Topic[Any], messages: list[Any]) -> Do[None]:
    for message in messages:
        yield from free_publish(where, message)


# ---------------------------------------------------------------- an order that is billed twice


class Biller(Actor[Order]):
    def __init__(self, bills: list[int], *, remembers: bool) -> None:
        self.bills = bills
        self.remembers = remembers

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(orders, group="billing")]

    @handler
    def bill(self, order: Order) -> None:
        # Bug: an order comes again if its acknowledgement is lost.
        if not self.remembers or order.number not in self.bills:
            self.bills.append(order.number)


def billed_twice(sim: Simulation, *, remembers: bool = False) -> None:
    bills: list[int] = []
    sim.spawn(partial(Biller, bills, remembers=remembers), "biller")
    sim.run(free_publish(orders, Order(1)))
    sim.settle()
    assert bills == [1], f"the order has {len(bills)} bills"


def billed_twice_fixed(sim: Simulation) -> None:
    billed_twice(sim, remembers=True)


# ---------------------------------------------------------------- a batch in memory


class Archivist(Actor[Order]):
    def __init__(self, disk: list[int], *, collects: int) -> None:
        self.disk = disk
        self.collects = collects
        self.batch: list[int] = []

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(orders, group="archive")]

    @handler
    def keep(self, order: Order) -> None:
        self.batch.append(order.number)
        if len(self.batch) == self.collects:
            self.disk += self.batch
            self.batch = []
        # Bug: what is in the batch is acknowledged now, and nobody gets it again.


def acknowledged_early(sim: Simulation, *, collects: int = 2) -> None:
    disk: list[int] = []
    sim.spawn(partial(Archivist, disk, collects=collects), "archivist")
    sim.run(publish_all(orders, [Order(1), Order(2)]))
    sim.settle()
    assert {1, 2} <= set(disk), f"of two orders, the archive has {disk}"


def acknowledged_early_fixed(sim: Simulation) -> None:
    acknowledged_early(sim, collects=1)


# ---------------------------------------------------------------- two partitions


@dataclass(frozen=True, slots=True)
class Registered:
    customer: str


def by_id(event: Registered | Order) -> str | int:
    return event.number if isinstance(event, Order) else event.customer


def by_customer(event: Registered | Order) -> str | int:
    return event.customer


class Shipper(Actor[Registered | Order]):
    def __init__(self, events: Topic[Any], customers: set[str], shipped: list[int]) -> None:
        self.events = events
        self.customers = customers
        self.shipped = shipped

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(self.events, group="shipping")]

    @handler
    def registered(self, event: Registered) -> None:
        self.customers.add(event.customer)

    @handler
    def order(self, event: Order) -> None:
        # Bug: only messages of one key are in order, and the customer has another one.
        if event.customer in self.customers:
            self.shipped.append(event.number)


def order_before_customer(sim: Simulation, *, key: Callable[[Any], str | int] = by_id) -> None:
    events: Topic[Any] = topic("events", Registered | Order, key=key, partitions=2)
    customers: set[str] = set()
    shipped: list[int] = []
    for name in ("one", "two"):
        sim.spawn(partial(Shipper, events, customers, shipped), name)
    sim.run(publish_all(events, [Registered("Ada"), Order(1, "Ada")]))
    sim.settle()
    assert shipped == [1], "the order of a new customer is never shipped"


def order_before_customer_fixed(sim: Simulation) -> None:
    order_before_customer(sim, key=by_customer)


# ---------------------------------------------------------------- too late for the first price


@dataclass(frozen=True, slots=True)
class Price:
    cents: int


@dataclass(frozen=True, slots=True)
class Latest(Message[Price]):
    pass


@dataclass(frozen=True, slots=True)
class Open:
    pass


prices = topic("prices", Price)


class Market(Actor[Open | Latest]):
    def __init__(self) -> None:
        self.price = Price(0)

    @handler
    @program
    def opens(self, message: Open) -> Do[None]:
        self.price = Price(450)
        yield from free_publish(prices, self.price)

    @handler
    def latest(self, message: Latest) -> Price:
        return self.price


class Board(Actor[Open | Price]):
    def __init__(self, market: ActorRef[Latest], *, asks: bool) -> None:
        self.market = market
        self.asks = asks
        self.price = Price(0)

    @handler
    @program
    def opens(self, message: Open) -> Do[None, AskFailed]:
        yield from free_subscribe(prices)
        # Bug: a topic has no memory, so what was published before is missing until the next change.
        if self.asks:
            self.price = yield from free_ask(self.market, Latest())

    @handler
    def changed(self, price: Price) -> None:
        self.price = price


def late_subscriber(sim: Simulation, *, asks: bool = False) -> None:
    market = sim.spawn(Market, "market")
    board = sim.spawn(partial(Board, market, asks=asks), "board")
    sim.run_all([free_tell(board, Open()), free_tell(market, Open())])
    sim.settle()
    assert sim.actor(board).price == Price(450), "the board never learns the price"


def late_subscriber_fixed(sim: Simulation) -> None:
    late_subscriber(sim, asks=True)


BUGS = (
    Bug(
        "billed_twice",
        "the acknowledgement of an order is lost, and it is billed again",
        "at-least-once delivery; Kreps, Narkhede and Rao, Kafka (2011)",
        "duplicated message",
        Faults(drop="/biller"),
        1,
        billed_twice,
        billed_twice_fixed,
        max_delay=0,
    ),
    Bug(
        "acknowledged_early",
        "messages are acknowledged while they are in memory alone, and lost with it",
        "offsets that are committed before the work is done, as Kafka's documentation warns of it",
        "lost message",
        Faults(restart="/archivist"),
        1,
        acknowledged_early,
        acknowledged_early_fixed,
        max_delay=0,
    ),
    Bug(
        "order_before_customer",
        "two partitions are handled as if they were in order with each other",
        "order within a partition alone; Kreps, Narkhede and Rao, Kafka (2011)",
        "order violation",
        None,
        1,
        order_before_customer,
        order_before_customer_fixed,
        max_delay=0,
    ),
    Bug(
        "late_subscriber",
        "a subscriber comes after the only message, and waits for it",
        "the slow joiner of ZeroMQ; Hintjens, ZeroMQ (2013)",
        "order violation",
        None,
        1,
        late_subscriber,
        late_subscriber_fixed,
    ),
)
