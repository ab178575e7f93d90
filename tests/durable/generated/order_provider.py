"""The payment provider of the random orders, and the steps that charge and refund.

An item is paid by card at the `Provider`, by a booking in a database, or from a `Wallet` actor.
Times are in ticks, which are seconds in the simulator.
"""

import asyncio
import time
from collections import Counter
from contextvars import ContextVar
from dataclasses import dataclass, field
from random import Random
from typing import Final, Literal, NamedTuple
from uuid import uuid4

from sqlalchemy import text
from sqlalchemy.orm import Session, sessionmaker

from effactor import Actor, Message, handler
from effactor.programs import step_key
from effactor.sqlalchemy import transaction

HOUR: Final = 3_600
DAY: Final = 24 * HOUR
PERMITS: Final = 1  # of the limit of each order
OK: Final = 200
GATEWAY_TIMEOUT: Final = 504
_HANGING_TICKS: Final = 12  # longer than the timeout of any step

WORKER: Final = ContextVar("worker", default="")
SESSIONS: Final = sessionmaker()

Symptom = Literal["error", "hang", "504"]


class DeclinedError(Exception):
    """The declared way in which an order fails."""


class BusyError(Exception):
    """What a workflow makes of the status 504."""


@dataclass(frozen=True)
class Outage:
    """The first *calls* of a step go wrong. A charge has its effect then, and a refund has none."""

    calls: int = 0
    symptom: Symptom = "error"


@dataclass(frozen=True)
class Claim:
    """A request to give back what is paid for some items.

    Attributes:
        key: The provider acts once for each key.
        is_void: Whether the provider refuses later charges for these items.
    """

    order: str
    key: str
    items: tuple[int, ...]
    is_void: bool
    outage: Outage


class Trouble(NamedTuple):
    """What becomes of one call.

    Attributes:
        before: Ticks until its effect.
        after: Ticks from then to its answer.
        is_lost: Whether that answer is an error.
        symptom: That of the outage in which the call is made; None if there is no outage.
    """

    before: int = 0
    after: int = 0
    is_lost: bool = False
    symptom: Symptom | None = None


class Item(NamedTuple):
    order: str
    number: int


class Request(NamedTuple):
    item: Item
    key: str
    lands_at: float


class Caller(NamedTuple):
    order: str
    worker: str


class Payments(NamedTuple):
    """The items that an order has paid by card, net. An item occurs once for each payment.

    Attributes:
        overtaken: Those whose request was on its way when their refund was made.
        others: All other items.
    """

    overtaken: list[int]
    others: list[int]


class Provider:
    """Takes money once for each key. It survives all workers."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._calls = Counter[str]()  # by what they are for
        self._under_way: dict[str, Caller] = {}  # by the call
        self._sent: list[Request] = []
        self._payments: dict[str, Request] = {}  # by the key
        self._refunded: set[str] = set()  # the keys of payments and of claims
        self._voided: set[Item] = set()
        self._overtaken: set[str] = set()  # the keys of requests
        self._crowded: set[str] = set()  # orders
        self._open_cases: dict[str, Claim] = {}  # by the key

    def trouble(self, what: str, outage: Outage) -> Trouble:
        """Draw what becomes of a call. After the outage, only two more calls can have trouble."""
        self._calls[what] += 1
        number = self._calls[what]
        if number <= outage.calls:
            ticks = _HANGING_TICKS if outage.symptom == "hang" else 0
            return Trouble(before=ticks, symptom=outage.symptom)
        random = Random(f"{self._seed} {what} {number}")
        if number > outage.calls + 2 or random.random() < 0.4:
            return Trouble()
        before = random.choice((0, 1, 3, 12))
        after = random.choice((0, 1, 3, 12))
        return Trouble(before, after, is_lost=random.random() < 0.4)

    def enter(self, call: str, caller: Caller) -> None:
        """Record that a call with a permit begins."""
        self._under_way[call] = caller
        if sum(other.order == caller.order for other in self._under_way.values()) > PERMITS:
            self._crowded.add(caller.order)

    def leave(self, call: str) -> None:
        self._under_way.pop(call, None)

    def forget_worker(self, killed: str) -> None:
        for call, caller in list(self._under_way.items()):
            if caller.worker == killed:
                self.leave(call)

    def is_crowded(self, order: str) -> bool:
        return order in self._crowded

    def send(self, item: Item, key: str, seconds: float) -> None:
        """Take a charge that lands after some time, whatever becomes of its sender."""
        self._sent.append(Request(item, key, time.time() + seconds))

    def _land(self, now: float) -> None:
        for request in self._sent:
            if request.lands_at <= now and request.item not in self._voided:
                self._payments.setdefault(request.key, request)
        self._sent = [request for request in self._sent if request.lands_at > now]

    def refund(self, claim: Claim) -> None:
        if claim.key in self._refunded:
            return
        self._land(time.time())
        items = {Item(claim.order, number) for number in claim.items}
        self._refunded.add(claim.key)
        self._refunded.update(each.key for each in self._payments.values() if each.item in items)
        self._overtaken.update(each.key for each in self._sent if each.item in items)
        if claim.is_void:
            self._voided.update(items)

    def paid(self, order: str) -> Payments:
        self._land(float("inf"))
        paid = Payments(overtaken=[], others=[])
        for payment in self._payments.values():
            if payment.item.order != order or payment.key in self._refunded:
                continue
            if payment.key in self._overtaken:
                paid.overtaken.append(payment.item.number)
            else:
                paid.others.append(payment.item.number)
        return paid

    def open_case(self, claim: Claim) -> None:
        """Record that a cleanup has begun to refund these items."""
        self._open_cases[claim.key] = claim

    def close_case(self, claim: Claim) -> None:
        """Record that a cleanup has refunded all its items."""
        self._open_cases.pop(claim.key, None)

    def open_cases(self, order: str) -> list[Claim]:
        return [claim for claim in self._open_cases.values() if claim.order == order]


@dataclass
class Deployment:
    """What the code of a worker depends on."""

    provider: Provider = field(default_factory=lambda: Provider(0))
    tick: float = 1.0  # seconds
    has_bugs: bool = True


here: Final = Deployment()


async def sleep(ticks: float) -> None:
    await asyncio.sleep(ticks * here.tick)


# ------------------------------------------------------------ cards


def _trouble_of_charge(order: str, item: int, outage: Outage) -> Trouble:
    return here.provider.trouble(f"{order} {item}", outage)


def _status(trouble: Trouble) -> int:
    if trouble.symptom == "504":
        return GATEWAY_TIMEOUT
    if trouble.symptom is not None:
        raise ConnectionError("the provider is down")
    if trouble.is_lost:
        raise ConnectionError("the answer was lost")
    return OK


def _enter(order: str, *, has_permit: bool) -> str:
    call = uuid4().hex
    if has_permit:
        here.provider.enter(call, Caller(order, WORKER.get()))
    return call


async def charge_async(order: str, item: int, outage: Outage, *, has_permit: bool) -> int:
    provider = here.provider
    trouble = _trouble_of_charge(order, item, outage)
    call = _enter(order, has_permit=has_permit)
    try:
        provider.send(Item(order, item), step_key(), trouble.before * here.tick)
        await sleep(trouble.before + trouble.after)
    finally:
        provider.leave(call)
    return _status(trouble)


def charge_blocking(order: str, item: int, outage: Outage, *, has_permit: bool) -> int:
    provider = here.provider
    trouble = _trouble_of_charge(order, item, outage)
    call = _enter(order, has_permit=has_permit)
    try:
        time.sleep(trouble.before * here.tick)
        provider.send(Item(order, item), step_key(), 0)
        time.sleep(trouble.after * here.tick)
    finally:
        provider.leave(call)
    return _status(trouble)


async def refund_card(claim: Claim) -> int:
    trouble = here.provider.trouble(claim.key, claim.outage)
    await sleep(trouble.before)
    if trouble.symptom is None:
        here.provider.refund(claim)
    await sleep(trouble.after)
    return _status(trouble)


async def open_case(claim: Claim) -> None:
    here.provider.open_case(claim)


async def close_case(claim: Claim) -> None:
    here.provider.close_case(claim)


# ------------------------------------------------------------ bookings


@transaction(SESSIONS)
def book(session: Session, order: str, item: int) -> int:
    # Before the first statement, because SQLite has one writer.
    time.sleep(_trouble_of_charge(order, item, Outage()).before * here.tick / 4)
    session.execute(text("INSERT INTO bookings VALUES (:o, :i)"), {"o": order, "i": item})
    return OK


@transaction(SESSIONS)
def unbook(session: Session, claim: Claim) -> int:
    if here.provider.trouble(claim.key, claim.outage).symptom is not None:
        raise ConnectionError("the provider is down")
    delete = text("DELETE FROM bookings WHERE name = :o AND item = :i")
    session.execute(delete, [{"o": claim.order, "i": item} for item in claim.items])
    return OK


# ------------------------------------------------------------ wallets


@dataclass(frozen=True)
class Pay(Message[int]):
    order: str
    item: int


@dataclass(frozen=True)
class PayBack(Message[int]):
    claim: Claim


@dataclass(frozen=True)
class Paid(Message[list[int]]):
    pass


class Wallet(Actor[Pay | PayBack | Paid], persistent="wallet"):
    def __init__(self) -> None:
        self.items: list[int] = []

    @handler
    async def pay(self, message: Pay) -> int:
        await sleep(_trouble_of_charge(message.order, message.item, Outage()).before)
        self.items.append(message.item)
        return OK

    @handler
    async def pay_back(self, message: PayBack) -> int:
        """Refund the items. A wallet never raises: in any outage, it answers 504."""
        claim = message.claim
        trouble = here.provider.trouble(claim.key, claim.outage)
        await sleep(trouble.before)
        if trouble.symptom is not None:
            return GATEWAY_TIMEOUT
        self.items = [item for item in self.items if item not in claim.items]
        return OK

    @handler
    def paid(self, _: Paid) -> list[int]:
        return self.items

    def save_state(self) -> list[int]:
        return self.items

    def load_state(self, state: list[int]) -> None:
        self.items = state


# ------------------------------------------------------------ steps that move no money


async def print_label() -> None:
    await sleep(1)
    if here.has_bugs:
        raise KeyError("a bug in a step")


async def decline() -> None:
    await sleep(1)
    raise DeclinedError


async def send_receipt() -> None:
    await sleep(1)


async def close_connection() -> None:
    raise ConnectionError("the connection was closed already")
