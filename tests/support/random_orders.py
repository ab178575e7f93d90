"""Random orders, made only of what the guides recommend, and the provider that they pay.

An order is data, and the one workflow `fulfil` runs it. So the same orders run in the simulator and
in real workers. Their times are in ticks, which are seconds in the simulator.
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from contextvars import ContextVar
from dataclasses import dataclass, field
from random import Random
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple
from uuid import uuid4

from sqlalchemy import text
from sqlalchemy.orm import Session, sessionmaker
from typing_extensions import override

from effactor import (
    Actor,
    Do,
    Message,
    Program,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_log,
    free_run,
    free_signal,
    free_sleep,
    free_thread,
    gather,
    handler,
    program,
    race,
    recurs,
    spaced,
    virtual,
)
from effactor.coordination import Limit
from effactor.errors import AskFailed
from effactor.programs import free_cron, step_key
from effactor.sqlalchemy import transaction

if TYPE_CHECKING:
    from collections.abc import Iterator

HOUR: Final = 3_600
DAY: Final = 24 * HOUR
PERMITS: Final = 1  # of the limit of each order
BOUGHT: Final = "bought"
DECLINED: Final = "declined"

WORKER: Final = ContextVar("worker", default="")
SESSIONS: Final = sessionmaker()

Via = Literal["async", "thread", "transaction", "ask"]


class DeclinedError(Exception):
    """The declared way in which an order fails."""


# ------------------------------------------------------------ the provider


class Trouble(NamedTuple):
    """What becomes of one call.

    Attributes:
        before: Ticks until its effect.
        after: Ticks from then to its answer.
        is_lost: Whether that answer is an error.
    """

    before: int = 0
    after: int = 0
    is_lost: bool = False


class Request(NamedTuple):
    order: str
    item: int
    key: str
    lands_at: float


class Provider:
    """Takes money once for each key. It survives all workers."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self._calls = Counter[str]()  # by what they are for
        self._under_way: dict[str, tuple[str, str]] = {}  # the order and the worker, by the call
        self._sent: list[Request] = []
        self._payments: dict[str, Request] = {}  # by the key
        self._refunded: set[str] = set()  # the keys of payments and of refunds
        self._voided: set[str] = set()  # orders
        self._overtaken: set[str] = set()  # the keys of requests
        self._crowded: set[str] = set()

    def trouble(self, what: str) -> Trouble:
        """Draw what becomes of a call. Only the first two of a kind have trouble."""
        self._calls[what] += 1
        random = Random(f"{self._seed} {what} {self._calls[what]}")
        if self._calls[what] > 2 or random.random() < 0.4:
            return Trouble()
        before, after = (random.choice((0, 1, 3, 12)) for _ in range(2))
        return Trouble(before, after, is_lost=random.random() < 0.4)

    def enter(self, call: str, order: str, worker: str) -> None:
        """Learn that a call with a permit begins."""
        self._under_way[call] = order, worker
        if sum(other == order for other, _ in self._under_way.values()) > PERMITS:
            self._crowded.add(order)

    def leave(self, call: str) -> None:
        self._under_way.pop(call, None)

    def forget_worker(self, killed: str) -> None:
        for call, (_, worker) in list(self._under_way.items()):
            if worker == killed:
                self.leave(call)

    def send(self, order: str, item: int, key: str, seconds: float) -> None:
        """Take a charge that lands after some time, whatever becomes of its sender."""
        self._sent.append(Request(order, item, key, time.time() + seconds))

    def _land(self, now: float) -> None:
        for request in self._sent:
            if request.lands_at <= now and request.order not in self._voided:
                self._payments.setdefault(request.key, request)
        self._sent = [request for request in self._sent if request.lands_at > now]

    def refund(self, order: str, key: str, is_void: bool) -> None:
        """Give back what is paid. After a void, charges that come later are refused."""
        if key in self._refunded:
            return
        self._land(time.time())
        self._refunded.add(key)
        self._refunded.update(each.key for each in self._payments.values() if each.order == order)
        self._overtaken.update(each.key for each in self._sent if each.order == order)
        if is_void:
            self._voided.add(order)

    def paid(self, order: str) -> tuple[list[int], list[int]]:
        """List the items that are paid; and apart, those whose request a refund has overtaken."""
        self._land(float("inf"))
        kept = [
            each
            for each in self._payments.values()
            if each.order == order and each.key not in self._refunded
        ]
        on_time = [each.item for each in kept if each.key not in self._overtaken]
        return on_time, [each.item for each in kept if each.key in self._overtaken]

    def is_crowded(self, order: str) -> bool:
        return order in self._crowded


@dataclass
class Deployment:
    """What the code of a worker depends on."""

    provider: Provider = field(default_factory=lambda: Provider(0))
    tick: float = 1.0  # seconds
    has_bugs: bool = True


here: Final = Deployment()


# ------------------------------------------------------------ steps


def _answer(trouble: Trouble) -> None:
    if trouble.is_lost:
        raise ConnectionError("the answer was lost")


def _enter(order: str, *, has_permit: bool) -> str:
    call = uuid4().hex
    if has_permit:
        here.provider.enter(call, order, WORKER.get())
    return call


async def charge_async(order: str, item: int, *, has_permit: bool) -> None:
    provider = here.provider
    trouble = provider.trouble(f"{order} {item}")
    call = _enter(order, has_permit=has_permit)
    try:
        provider.send(order, item, step_key(), trouble.before * here.tick)
        await asyncio.sleep((trouble.before + trouble.after) * here.tick)
    finally:
        provider.leave(call)
    _answer(trouble)


def charge_blocking(order: str, item: int, *, has_permit: bool) -> None:
    provider = here.provider
    trouble = provider.trouble(f"{order} {item}")
    call = _enter(order, has_permit=has_permit)
    try:
        time.sleep(trouble.before * here.tick)
        provider.send(order, item, step_key(), 0)
        time.sleep(trouble.after * here.tick)
    finally:
        provider.leave(call)
    _answer(trouble)


async def refund(order: str, *, is_void: bool) -> None:
    trouble = here.provider.trouble(f"{order} refund")
    await asyncio.sleep(trouble.before * here.tick)
    here.provider.refund(order, f"refund-{order}", is_void)
    await asyncio.sleep(trouble.after * here.tick)
    _answer(trouble)


@transaction(SESSIONS)
def book(session: Session, order: str, item: int) -> None:
    # Before the first statement, because SQLite has one writer.
    time.sleep(here.provider.trouble(f"{order} {item}").before * here.tick / 4)
    session.execute(text("INSERT INTO bookings VALUES (:o, :i)"), {"o": order, "i": item})


@transaction(SESSIONS)
def unbook(session: Session, order: str) -> None:
    session.execute(text("DELETE FROM bookings WHERE name = :o"), {"o": order})


@dataclass(frozen=True)
class Pay(Message[None]):
    order: str
    item: int


@dataclass(frozen=True)
class PayBack(Message[None]):
    pass


@dataclass(frozen=True)
class Paid(Message[list[int]]):
    pass


class Wallet(Actor[Pay | PayBack | Paid], persistent="wallet"):
    def __init__(self) -> None:
        self.items: list[int] = []

    @handler
    async def pay(self, message: Pay) -> None:
        trouble = here.provider.trouble(f"{message.order} {message.item}")
        await asyncio.sleep(trouble.before * here.tick)
        self.items.append(message.item)

    @handler
    def pay_back(self, _: PayBack) -> None:
        self.items.clear()

    @handler
    def paid(self, _: Paid) -> list[int]:
        return self.items

    def save_state(self) -> list[int]:
        return self.items

    def load_state(self, state: list[int]) -> None:
        self.items = state


async def print_label() -> None:
    await asyncio.sleep(here.tick)
    if here.has_bugs:
        raise KeyError("a bug in a step")


async def decline() -> None:
    await asyncio.sleep(here.tick)
    raise DeclinedError


# ------------------------------------------------------------ the parts of an order

_TRY_AGAIN: Final = (ConnectionError, Timeout, AskFailed)


@dataclass(frozen=True)
class Part:
    def run(self, order: str) -> Program[Any, Any]:
        raise NotImplementedError

    def inner(self) -> tuple[Part, ...]:
        return ()

    def all_parts(self) -> Iterator[Part]:
        yield self
        for part in self.inner():
            yield from part.all_parts()


@dataclass(frozen=True)
class Charge(Part):
    """One item. The permit and the timeout stand around its step in the order of *wrappers*."""

    item: int
    via: Via
    wrappers: tuple[Literal["permit", "timeout"], ...]
    retries: int

    def _step(self, order: str) -> Program[Any, Any]:
        has_permit = "permit" in self.wrappers
        match self.via:
            case "async":
                return free_call(charge_async, order, self.item, has_permit=has_permit)
            case "thread":
                return free_thread(charge_blocking, order, self.item, has_permit=has_permit)
            case "transaction":
                return book(order, self.item)
            case "ask":
                return free_ask(virtual(Wallet, order), Pay(order, self.item))

    @override
    def run(self, order: str) -> Program[Any, Any]:
        attempt = self._step(order)
        for wrapper in self.wrappers:
            if wrapper == "permit":
                attempt = Limit(order, PERMITS).with_permit(attempt)
            else:
                attempt = attempt.timeout(2.5 * here.tick)
        schedule = spaced(here.tick) & recurs(self.retries)
        return attempt.retry(schedule, on=_TRY_AGAIN).or_defect()


@dataclass(frozen=True)
class Bug(Part):
    """It raises until a deployment."""

    is_in_step: bool
    is_logged: bool

    @override
    def run(self, order: str) -> Program[Any, Any]:
        return with_bug(self)


@program
def with_bug(bug: Bug) -> Do[None]:
    try:
        if bug.is_in_step:
            yield from free_call(print_label)
        elif here.has_bugs:
            raise KeyError("a bug in a body")
    except KeyError as error:
        if bug.is_logged:
            yield from free_log("info", "no label", error=repr(error))
        raise


@dataclass(frozen=True)
class Decline(Part):
    is_refined: bool

    @override
    def run(self, order: str) -> Program[Any, Any]:
        if self.is_refined:
            return free_call(decline).refine(DeclinedError)
        return fail(DeclinedError())


@dataclass(frozen=True)
class Wait(Part):
    what: Literal["sleep", "signal", "cron"]
    name: str

    @override
    def run(self, order: str) -> Program[Any, Any]:
        match self.what:
            case "sleep":
                return free_sleep(2 * here.tick)
            case "signal":
                return free_signal(self.name).timeout(HOUR)
            case "cron":
                return free_cron("* * * * *")


@dataclass(frozen=True)
class Around(Part):
    """Some parts, one after another unless it says otherwise."""

    kind: Literal["sequence", "gather", "race", "deadline", "short deadline", "child"]
    parts: tuple[Part, ...]

    @override
    def inner(self) -> tuple[Part, ...]:
        return self.parts

    @override
    def run(self, order: str) -> Program[Any, Any]:
        sequence = in_sequence(order, self.parts)
        match self.kind:
            case "sequence":
                return sequence
            case "gather":
                return gather([part.run(order) for part in self.parts])
            case "race":
                return race(sequence, free_sleep(6 * here.tick).then(fail(DeclinedError())))
            case "deadline":
                return sequence.timeout(HOUR)
            case "short deadline":
                return sequence.timeout(6 * here.tick)
            case "child":
                return free_run(sequence)


@program
def in_sequence(order: str, parts: tuple[Part, ...]) -> Do[None, Any]:
    for part in parts:
        yield from part.run(order)


@dataclass(frozen=True)
class Order:
    """An order, and what people do to it.

    Attributes:
        is_void: Whether the provider refuses a charge that comes after the refund.
        catches: Whether a declared failure ends it with a result.
        verb: What the operator first answers if it is stuck, after *patience* ticks.
        cancelled_at: When the customer cancels it, in ticks; None for never.
    """

    id: str
    body: Part
    is_void: bool
    catches: bool
    verb: Literal["resume", "cancel", "fail"]
    patience: int
    cancelled_at: float | None

    def charges(self) -> list[Charge]:
        return [part for part in self.body.all_parts() if isinstance(part, Charge)]

    def signals(self) -> list[str]:
        waits = (part for part in self.body.all_parts() if isinstance(part, Wait))
        return [wait.name for wait in waits if wait.what == "signal"]

    def certain_result(self) -> str | None:
        """Return how it must end, however long it is stuck; None if that depends on timing."""
        parts = list(self.body.all_parts())
        kinds = {part.kind for part in parts if isinstance(part, Around)}
        is_left_alone = self.verb == "resume" and self.cancelled_at is None
        # The timeout of a parent counts on while its child is stuck.
        if (
            not is_left_alone
            or kinds & {"race", "short deadline"}
            or {"child", "deadline"} <= kinds
        ):
            return None
        return DECLINED if any(isinstance(part, Decline) for part in parts) else BOUGHT


@program
def undo(order: Order) -> Do[None]:
    steps: dict[Via, Program[Any, Any]] = {
        "async": free_call(refund, order.id, is_void=order.is_void),
        "transaction": unbook(order.id),
        "ask": free_ask(virtual(Wallet, order.id), PayBack()),
    }
    ways = {"async" if charge.via == "thread" else charge.via for charge in order.charges()}
    for way, step in steps.items():
        if way in ways:
            attempt = step.timeout(5 * here.tick)
            yield from attempt.retry(spaced(here.tick), on=_TRY_AGAIN).or_defect()


@program
def fulfil(order: Order) -> Do[str, Any]:
    try:
        yield from order.body.run(order.id).on_error(undo(order))
    except (DeclinedError, Timeout):
        if order.catches:
            return DECLINED
        raise
    return BOUGHT


PROGRAMS: Final[list[Any]] = [fulfil, in_sequence]


# ------------------------------------------------------------ drawing


class Draw:
    """Draws orders. Live, nothing takes days or waits for a cron schedule."""

    def __init__(self, seed: int, *, is_live: bool, has_database: bool) -> None:
        self._random = Random(seed)
        self._is_live = is_live
        self._vias: list[Via] = ["async", "async", "thread", "thread", "ask"]
        if has_database:
            self._vias += ["transaction"] * 2
        self._numbers = iter(range(10**6))

    def _flag(self) -> bool:
        return self._random.random() < 0.5

    def _charge(self) -> Charge:
        wrappers: list[Any] = self._random.sample(["permit", "timeout"], self._random.randint(0, 2))
        via = self._random.choice(self._vias)
        return Charge(next(self._numbers), via, tuple(wrappers), self._random.choice((0, 1, 4)))

    def _part(self, depth: int, *, is_in_child: bool) -> Part:
        chance = self._random.random()
        if chance < 0.35 and depth:
            kinds = ("sequence", "gather", "gather", "race", "deadline", "short deadline", "child")
            kind: Any = self._random.choice(kinds)
            return Around(kind, self._parts(depth - 1, is_in_child=is_in_child or kind == "child"))
        if chance < 0.7:
            return self._charge()
        if chance < 0.83:
            return Bug(self._flag(), self._flag())
        if chance < 0.88:
            return Decline(self._flag())
        waits: list[Any] = ["sleep"]
        waits += [] if is_in_child else ["signal"]
        waits += [] if self._is_live else ["cron"]
        return Wait(self._random.choice(waits), f"signal {next(self._numbers)}")

    def _parts(self, depth: int, *, is_in_child: bool) -> tuple[Part, ...]:
        count = self._random.randint(1, 3)
        return tuple(self._part(depth, is_in_child=is_in_child) for _ in range(count))

    def order(self, name: str) -> Order:
        parts = [self._charge(), *self._parts(2, is_in_child=False)]
        if self._flag():
            self._random.shuffle(parts)
        kind: Any = self._random.choice(("sequence", "sequence", "gather", "deadline"))
        verb: Any = self._random.choice(("resume", "resume", "cancel", "fail"))
        is_cancelled = self._random.random() < 0.25
        return Order(
            name,
            Around(kind, tuple(parts)),
            is_void=self._flag(),
            catches=self._flag(),
            verb=verb,
            patience=self._random.choice((0, 20, 40 if self._is_live else 3 * DAY)),
            cancelled_at=self._random.uniform(0, 20) if is_cancelled else None,
        )
