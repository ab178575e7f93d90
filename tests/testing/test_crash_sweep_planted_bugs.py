"""Bugs that cost money. The sweep finds each, its token replays it, and its mended twin passes."""

import asyncio
import random
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from typing import Any, NamedTuple
from uuid import uuid4

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Effect,
    Message,
    Succeeded,
    Timeout,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    free_uuid,
    free_wait_for_signal,
    handler,
    perform,
    program,
    spaced,
    zip_,
)
from effactor.interpreters import Verdict
from effactor.programs import step_attempt, step_key
from effactor.schedules import recurs
from effactor.testing import crash_sweep

pytestmark = pytest.mark.search

PRICE = 500
DAY = 86_400


@dataclass
class Outside:
    """A payment provider and a warehouse. The provider ignores a key that it has seen."""

    moves: dict[str, int] = field(default_factory=dict[str, int])
    marks: set[str] = field(default_factory=set[str])

    def reset(self) -> None:
        self.moves.clear()
        self.marks.clear()

    async def move(self, key: str, cents: int) -> None:
        """Never wait, as most fakes do."""
        self.moves.setdefault(key, cents)

    async def move_slowly(self, key: str, cents: int) -> None:
        await asyncio.sleep(1)
        self.moves.setdefault(key, cents)

    @property
    def paid(self) -> int:
        return sum(self.moves.values())


outside = Outside()


def paid_once() -> None:
    assert outside.paid == PRICE


def paid_at_most_once() -> None:
    assert outside.paid in {0, PRICE}


def paid_if_shipped() -> None:
    assert outside.paid == PRICE * ("shipped" in outside.marks)


def charge() -> None:
    outside.moves["order"] = PRICE


def refund() -> None:
    if "order" in outside.moves:
        outside.moves["refund"] = -PRICE


def mark(text: object) -> None:
    outside.marks.add(str(text))


# ------------------------------------------------------------ steps that are repeated


async def pay_with_a_key(has_bug: bool) -> None:
    await outside.move(uuid4().hex if has_bug else step_key(), PRICE)


async def pay_unless_marked(has_bug: bool) -> None:
    if "paid" not in outside.marks:
        if has_bug:
            mark("paid")
        await outside.move_slowly(step_key(), PRICE)
        mark("paid")


async def pay_and_then_mark(has_bug: bool) -> None:
    if "paid" not in outside.marks:
        await outside.move(uuid4().hex if has_bug else step_key(), PRICE)
        mark("paid")


async def pay_under_a_lock(has_bug: bool) -> None:
    if has_bug and "locked" in outside.marks:
        return  # "somebody else is at it"
    mark("locked")
    try:
        await outside.move(step_key(), PRICE)
    finally:
        outside.marks.discard("locked")


async def pay_in_tasks(has_bug: bool) -> None:
    if has_bug and outside.moves:
        return
    await asyncio.gather(outside.move("goods", PRICE - 90), outside.move("postage", 90))


async def pay_with_the_hour(has_bug: bool) -> None:
    await outside.move(f"order-{datetime.now(UTC).hour}" if has_bug else "order", PRICE)


async def pay_with_the_date(has_bug: bool) -> None:
    await outside.move(f"order-{datetime.now(UTC).date()}" if has_bug else "order", PRICE)


STEPS = {
    each.__name__: each
    for each in (
        pay_with_a_key,
        pay_unless_marked,
        pay_and_then_mark,
        pay_under_a_lock,
        pay_in_tasks,
        pay_with_the_hour,
        pay_with_the_date,
    )
}


@program
def calls(has_bug: bool, step: str) -> Do[None]:
    yield from free_call(STEPS[step], has_bug)


@dataclass(frozen=True)
class Pay(Message[None]):
    has_bug: bool


class Cashier(Actor[Pay]):
    @handler
    async def pay(self, message: Pay) -> None:
        await pay_unless_marked(message.has_bug)


def spawn_cashier(system: ActorSystem) -> object:
    return system.spawn(Cashier, "cashier")


@program
def asks(has_bug: bool) -> Do[None, Any]:
    yield from free_ask(ActorRef[Pay].at("/cashier"), Pay(has_bug))


@dataclass(frozen=True)
class Payment(Effect[None]):
    has_bug: bool


async def handle_payment(effect: Payment) -> None:
    await pay_unless_marked(effect.has_bug)


@program
def performs(has_bug: bool) -> Do[None, Any, Any]:
    yield from perform(Payment(has_bug))


async def pay_for(order: str | None) -> None:
    await outside.move_slowly(order or f"{step_key()}/{step_attempt()}", PRICE)


@program
def retries(has_bug: bool) -> Do[None, Any]:
    yield from free_call(pay_for, None if has_bug else "order").timeout(30).retry(recurs(2))


# ------------------------------------------------------------ time and signals


def ship_from_hold(held_at: datetime) -> bool:
    is_held = (datetime.now(UTC) - held_at).days < 7 or "shipped" in outside.marks
    if is_held:
        mark("shipped")
    return is_held


@program
def trusts_its_hold(has_bug: bool) -> Do[None]:
    held_at = yield from free_now()
    yield from free_call(charge)
    is_shipped = yield from free_call(ship_from_hold, held_at)
    if not is_shipped and not has_bug:
        yield from free_call(refund)


@program
def forgets_the_timeout(has_bug: bool) -> Do[None, Timeout]:
    yield from free_call(charge)
    try:
        yield from free_wait_for_signal("approved").timeout(DAY)
    except Timeout:
        if not has_bug:
            yield from free_call(refund)
        return
    yield from free_call(mark, "shipped")


@program
def charges_again_after_a_reminder(has_bug: bool) -> Do[None, Timeout]:
    yield from free_call(charge)
    try:
        yield from free_wait_for_signal("approved").timeout(DAY)
    except Timeout:
        try:
            yield from free_wait_for_signal("approved").timeout(7 * DAY)
        except Timeout:
            yield from free_call(refund)
            return
        if has_bug:
            yield from free_call(pay_for, "once more")
    yield from free_call(mark, "shipped")


def pay_back(has_bug: bool) -> None:
    if "order" in outside.moves:
        outside.moves[uuid4().hex if has_bug else "refund"] = -PRICE


@program
def refunds_after_its_timeout(has_bug: bool) -> Do[None, Timeout]:
    yield from free_call(charge)
    try:
        yield from free_wait_for_signal("approved").timeout(DAY)
    except Timeout:
        yield from free_call(pay_back, has_bug)


# ------------------------------------------------------------ cancellation


def refund_unless_shipped() -> None:
    if "shipped" not in outside.marks:
        refund()


@program
def has_no_compensation(has_bug: bool) -> Do[None]:
    sale = free_call(charge).then(free_sleep(DAY)).then(free_call(mark, "shipped"))
    yield from sale if has_bug else sale.on_interrupt(free_call(refund_unless_shipped))


@program
def refunds_in_its_finalizer(has_bug: bool) -> Do[None]:
    yield from free_call(charge).then(free_sleep(DAY)).on_interrupt(free_call(pay_back, has_bug))


@program
def guards_too_late(has_bug: bool) -> Do[None]:
    rest = free_sleep(DAY).then(free_call(mark, "shipped"))
    undo = free_call(refund_unless_shipped)
    if has_bug:
        yield from free_call(charge).then(rest.on_interrupt(undo))
    else:
        yield from free_call(charge).then(rest).on_interrupt(undo)


# ------------------------------------------------------------ bodies that do not repeat


@program
def stamps(has_bug: bool) -> Do[None]:
    now = time.monotonic() if has_bug else (yield from free_now()).timestamp()
    yield from free_call(mark, int(now))


@program
def has_a_sale_on_one_day(has_bug: bool) -> Do[None]:
    today = date.today() if has_bug else (yield from free_now()).date()  # noqa: DTZ011
    yield from free_call(mark, "half" if (today.month, today.day) == (11, 27) else "full")


@program
def makes_an_id(has_bug: bool) -> Do[None]:
    yield from free_call(mark, uuid4() if has_bug else (yield from free_uuid()))


@program
def audits_a_few_orders(has_bug: bool) -> Do[None]:
    draw = random.random() if has_bug else random.Random("order").random()
    yield from free_call(mark, "audited" if draw < 0.000_001 else "passed")


@program
def picks_a_shard(has_bug: bool) -> Do[None]:
    yield from free_call(mark, (hash("ada") if has_bug else zlib.crc32(b"ada")) % 4)


class Bug(NamedTuple):
    """A program that takes `has_bug`, what the sweep says of it, and the sweep's arguments."""

    function: Callable[..., Any]
    story: str
    arguments: dict[str, Any]
    step: str = ""

    def sweep(self, *, has_bug: bool, token: str | None = None) -> Verdict:
        call = self.function(has_bug, self.step) if self.step else self.function(has_bug)
        return crash_sweep(call, setup=outside.reset, token=token, **self.arguments)


def finishes(outcome: object) -> bool:
    return outcome == Succeeded(None)


ONCE: dict[str, Any] = {"check": paid_once}
APPROVAL: dict[str, Any] = {"signals": {"approved": True}, "cancel": False}
BUGS = [
    Bug(calls, "ran twice, the second time with the same step_key()", ONCE, "pay_with_a_key"),
    Bug(calls, "inside a step, when pay_unless_marked awaited move", ONCE, "pay_unless_marked"),
    Bug(calls, "inside a step, when move had returned to", ONCE, "pay_and_then_mark"),
    Bug(calls, "inside a step, when pay_under_a_lock awaited move", ONCE, "pay_under_a_lock"),
    Bug(calls, "inside a step, when the task move had ended", ONCE, "pay_in_tasks"),
    Bug(calls, "was down for", ONCE | {"max_downtime": DAY - 1}, "pay_with_the_hour"),
    Bug(calls, "was down for 34,", ONCE, "pay_with_the_date"),
    Bug(asks, "died inside a step", ONCE | {"on_start": spawn_cashier}),
    Bug(performs, "died inside a step", ONCE | {"handlers": {Payment: handle_payment}}),
    Bug(retries, "its retry was `call pay_for(None)`, with the same step_key()", ONCE),
    Bug(trusts_its_hold, "was down for 34,", {"check": paid_if_shipped, "cancel": False}),
    Bug(forgets_the_timeout, "'approved' never came", APPROVAL | {"check": paid_if_shipped}),
    Bug(
        charges_again_after_a_reminder,
        "came late: after it stored the timeout of 86400 s",
        APPROVAL | {"check": paid_if_shipped},
    ),
    Bug(refunds_after_its_timeout, "ran twice", APPROVAL | {"check": paid_at_most_once}),
    Bug(has_no_compensation, "pass cancel=False", {"check": paid_if_shipped}),
    Bug(refunds_in_its_finalizer, "`call pay_back(True)` ran twice", {"check": paid_at_most_once}),
    Bug(
        guards_too_late,
        "cancelled before it stored the result of the step `call charge()`",
        {"check": paid_if_shipped},
    ),
    Bug(stamps, "a body reads the clock at test_crash", {"check": finishes}),
    Bug(has_a_sale_on_one_day, "a body reads the clock at test_crash", {"check": finishes}),
    Bug(makes_an_id, "a body draws a random value at test_crash", {"check": finishes}),
    Bug(audits_a_few_orders, "a body draws a random value at test_crash", {"check": finishes}),
    Bug(picks_a_shard, "a body calls hash() at test_crash", {"check": finishes}),
]
each_bug = pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.step or bug.function.__name__)


@each_bug
def test_it_finds_and_explains_the_bug_and_its_token_replays_it(bug: Bug) -> None:
    failure = bug.sweep(has_bug=True).failure
    assert failure is not None
    assert bug.story in "\n".join(failure.deviations)
    replayed = bug.sweep(has_bug=True, token=failure.token)
    assert replayed.runs == 1
    assert replayed.failure is not None
    assert replayed.failure.deviations[0] == failure.deviations[0]


@pytest.mark.campaign
@each_bug
def test_it_passes_the_mended_twin(bug: Bug) -> None:
    verdict = bug.sweep(has_bug=False)
    assert verdict.ok, str(verdict)


def test_an_error_that_the_policy_takes_for_a_refusal_is_no_lost_answer() -> None:
    paid: list[None] = []

    async def pay() -> None:
        paid.append(None)

    policy = spaced(1).while_(lambda error: isinstance(error, IndexError))

    @program
    def order() -> Do[None, KeyError | IndexError]:
        yield from free_call(pay).refine(KeyError, IndexError).retry(policy)

    verdict = crash_sweep(order(), lambda end: end == Succeeded(None), setup=paid.clear)
    assert verdict.ok, str(verdict)


def test_the_same_function_in_another_branch_is_no_retry_of_a_lost_answer() -> None:
    paid: set[str] = set()
    shipped: set[str] = set()

    async def pay(customer: str) -> None:
        paid.add(customer)

    async def ship(customer: str) -> None:
        shipped.add(customer)

    @program
    def order(customer: str) -> Do[None, OSError]:
        never = spaced(1).while_(lambda _: False)
        yield from free_call(pay, customer).refine(OSError).retry(never)
        yield from free_call(ship, customer)

    @program
    def orders() -> Do[None]:
        yield from zip_(order("ada").attempt(), order("bob").delayed(1).attempt())

    def reset() -> None:
        paid.clear()
        shipped.clear()

    verdict = crash_sweep(orders(), lambda: paid == shipped, setup=reset, cancel=False)
    assert "no retry has repeated that step" in str(verdict.failure)
