"""What people take for granted of several processes: that all end well, and know the same."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, override

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    SendOptions,
    free_call,
    free_tell,
    handler,
    program,
)
from effactor.actors import CancellationToken
from effactor.brokers import MemoryBroker
from effactor.faults import Faults
from effactor.middleware import SkipRepeats
from effactor.redis import RedisMailbox
from effactor.topics import Subscription, free_publish, topic


@asynccontextmanager
async def two_processes() -> AsyncGenerator[tuple[ActorSystem, ActorSystem]]:
    """Start two systems that stand for processes with one broker."""
    broker = MemoryBroker(encode=True)
    async with (
        ActorSystem("shop", broker=broker) as shop,
        ActorSystem("web", broker=broker) as web,
    ):
        yield shop, web


# ---------------------------------------------------------------- an order that nobody ships


class Depot(Actor[int]):
    def __init__(self) -> None:
        self.shipped: set[int] = set()

    @override
    def on_receive(self, message: int) -> list[int]:
        self.shipped.add(message)
        return sorted(self.shipped)


REDIS = "redis://localhost"  # in a simulation, its mailboxes are in memory
DEPOT: ActorRef[int] = ActorRef.at(f"{REDIS}/depot")


class Orders(Actor[int]):
    def __init__(self, disk: dict[str | None, int], *, tells_first: bool) -> None:
        self.disk = disk
        self.tells_first = tells_first

    @override
    @program
    def on_receive(self, message: int) -> Do[None]:
        if self.tells_first:
            yield from free_tell(DEPOT, message)
        yield from free_call(self.disk.__setitem__, self.context.message.id, message)
        # Bug: if the process ends now, the order comes again, and is skipped.
        if not self.tells_first:
            yield from free_tell(DEPOT, message)


async def kept_but_not_told(*, tells_first: bool = False) -> None:
    disk: dict[str | None, int] = {}
    async with two_processes() as (shop, web):
        depot = await web.spawn(Depot, "depot", mailbox=RedisMailbox(REDIS, "depot"))
        orders = await shop.spawn(
            partial(Orders, disk, tells_first=tells_first),
            "orders",
            mailbox=RedisMailbox(REDIS, "orders"),
            middlewares=[SkipRepeats(disk.__contains__)],
        )
        await orders.tell(1)
        await asyncio.sleep(1)
        assert await depot.ask(2) == [1, 2], "the order is kept, but never shipped"


async def kept_but_not_told_fixed() -> None:
    await kept_but_not_told(tells_first=True)


# ---------------------------------------------------------------- a balance from another time

deposits = topic("deposits", int, partitions=2)
KEY = "Ada Lovelace"


class Teller(Actor[int]):
    def __init__(self, disk: dict[str, int], *, reads: bool) -> None:
        self.disk = disk
        self.reads = reads
        self.balance: int | None = None

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(deposits, group="tellers", lease=1)]

    @override
    def on_receive(self, message: int) -> None:
        # Bug: meanwhile, another process may have had the partition.
        if self.reads or self.balance is None:
            self.balance = self.disk["Ada"]
        self.balance += message
        self.disk["Ada"] = self.balance


async def partition_comes_back(*, reads: bool = False) -> None:
    disk = {"Ada": 0}
    async with two_processes() as (shop, web):

        async def deposit() -> None:
            await shop.publish(deposits, 5, key=KEY)
            await asyncio.sleep(2)  # the lease ends, so any member may take the partition

        await shop.spawn(partial(Teller, disk, reads=reads), "teller")
        await deposit()
        # For a moment another process has a teller, too, as in a deployment that is taken back.
        other = await web.spawn(partial(Teller, disk, reads=reads), "teller")
        await asyncio.sleep(0.2)
        await deposit()
        await other.stop()
        await asyncio.sleep(0.2)
        await deposit()
    assert disk["Ada"] == 15, f"of three deposits of 5, {disk['Ada']} are left"


async def partition_comes_back_fixed() -> None:
    await partition_comes_back(reads=True)


# ---------------------------------------------------------------- points that are not there yet


@dataclass(frozen=True, slots=True)
class Earn(Message[int]):
    points: int


totals = topic("totals", int)


class Account(Actor[Earn]):
    def __init__(self) -> None:
        self.total = 0

    @handler
    @program
    def earn(self, message: Earn) -> Do[int]:
        self.total += message.points
        yield from free_publish(totals, self.total)
        return self.total


class Copier(Actor[int]):
    def __init__(self, copy: dict[str, int]) -> None:
        self.copy = copy

    @override
    def subscriptions(self) -> list[Subscription[Any]]:
        return [Subscription(totals)]

    @override
    async def on_receive(self, message: int) -> None:
        await asyncio.sleep(0.005)  # as long as its database takes
        self.copy["Ada"] = message


async def copy_is_behind(*, compares: bool = False) -> None:
    copy = {"Ada": 0}
    async with two_processes() as (shop, web):
        account = await shop.spawn(Account, "account", mailbox=RedisMailbox(REDIS, "account"))
        await web.spawn(partial(Copier, copy), "copier")
        told = await account.ask(Earn(5))
        await asyncio.sleep(0.01)  # until the customer's next request, which the other process gets
        # Bug: the copy may be older than what the customer was told.
        shown = copy["Ada"]
        if compares and shown < told:
            shown = await web.ask(ActorRef.at(f"{REDIS}/account"), Earn(0))
    assert shown == told, f"the customer has {told} points, and sees {shown}"


async def copy_is_behind_fixed() -> None:
    await copy_is_behind(compares=True)


# ---------------------------------------------------------------- half a transfer


@dataclass(frozen=True, slots=True)
class Transfer(Message[None]):
    cents: int


class Bank(Actor[Transfer]):
    def __init__(self, balances: dict[str, int], *, at_once: bool) -> None:
        self.balances = balances
        self.at_once = at_once

    @handler
    async def transfer(self, message: Transfer) -> None:
        if not self.at_once:
            self.balances["Ada"] -= message.cents
        # Bug: this handler is cancelled if the customer leaves now.
        await asyncio.sleep(0.005)  # such as to write a log
        if self.at_once:
            self.balances["Ada"] -= message.cents
        self.balances["Bob"] += message.cents


async def left_halfway(*, at_once: bool = False) -> None:
    balances = {"Ada": 5, "Bob": 0}
    async with ActorSystem("shop") as shop:
        bank = await shop.spawn(partial(Bank, balances, at_once=at_once), "bank")
        customer = CancellationToken()

        async def leave() -> None:
            await asyncio.sleep(0.01)
            customer.cancel("the page was closed")

        request = bank.ask(Transfer(5), options=SendOptions(cancellation=customer))
        await asyncio.gather(request, leave(), return_exceptions=True)
    assert sum(balances.values()) == 5, f"of 5 cents, {sum(balances.values())} are left"


async def left_halfway_fixed() -> None:
    await left_halfway(at_once=True)


BUGS = (
    Bug(
        "kept_but_not_told",
        "an order is kept, but its process ends before it tells the next one",
        "dual writes; the transactional outbox of Richardson, Microservices Patterns (2018), 3.3",
        "lost message",
        Faults(restart="/orders"),
        1,
        kept_but_not_told,
        kept_but_not_told_fixed,
        max_delay=0,
    ),
    Bug(
        "partition_comes_back",
        "a partition was with another process, and comes back to an old balance in memory",
        "caches and rebalancing; the documentation of Kafka's ConsumerRebalanceListener",
        "lost state",
        None,
        1,
        partition_comes_back,
        partition_comes_back_fixed,
        max_delay=0,
    ),
    Bug(
        "copy_is_behind",
        "a customer's next request goes to a process that does not know of the last one",
        "reading your own writes; Kleppmann, Designing Data-Intensive Applications (2017), 5",
        "order violation",
        None,
        1,
        copy_is_behind,
        copy_is_behind_fixed,
        max_delay=0,
    ),
    Bug(
        "left_halfway",
        "a customer leaves, which cancels half a transfer",
        "changes before a cancellation stay, as gRPC's documentation warns",
        "atomicity violation",
        None,
        1,
        left_halfway,
        left_halfway_fixed,
        max_delay=0,
    ),
)
