"""The billing runs of `sample_runs`. Unlike the example, they have progress, and no tables."""

from collections import Counter
from datetime import date, datetime, timedelta
from typing import Protocol

from effactor import (
    Do,
    Program,
    Succeeded,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    program,
    traverse,
)
from effactor.coordination import Limit
from effactor.programs import Again, free_cron, free_progress
from effactor.schedules import exponential
from gateway import Charge, NoAnswer, Outcome

WEBHOOK_TIMEOUT = timedelta(hours=1)
RETRY_AFTER = timedelta(days=3)
CENTS = 900
MAX_ATTEMPTS = 3
GATEWAY_RATE = Limit("gateway", 100, per=1)  # for all replicas together
UNTIL_ANSWERED = exponential(1, factor=4, cap=3600, jitter=0.2)


class Gateway(Protocol):
    async def customers_due(self, day: date) -> list[str]: ...
    async def charge(self, charge: Charge) -> None: ...
    async def outcome(self, charge: Charge) -> Outcome | None: ...


def day_id(day: date) -> str:
    return f"day/{day}"


def invoice_id(day: date, customer: str) -> str:
    return f"invoice/{day}/{customer}"


def outcome_signal(charge: Charge) -> str:
    """Each attempt has its own signal, so a late webhook cannot answer for the next attempt."""
    return f"outcome {charge.attempt}"


@program
def nightly(gateway: Gateway, after: datetime | None = None) -> Do[Again]:
    # With `after`, the nights of a downtime are billed late, and none is skipped.
    due = yield from free_cron("0 3 * * *", timezone="Europe/Berlin", after=after)
    # A day takes a week if cards are declined, so the schedule does not wait for it.
    yield from free_start(bill_day(gateway, due.date()), id=day_id(due.date()))
    return Again(nightly(gateway, due))


@program
def bill_day(gateway: Gateway, day: date) -> Do[dict[str, int], NoAnswer]:
    customers = yield from answered(free_call(gateway.customers_due, day))
    counts = Counter(due=len(customers))

    @program
    def bill(customer: str) -> Do[None]:
        invoice = invoice_id(day, customer)
        # With `exit`, an invoice that fails or is cancelled does not cancel the others.
        end = yield from free_run_child(collect(gateway, invoice, customer), id=invoice).exit()
        counts[end.value.value if isinstance(end, Succeeded) else "failed"] += 1
        yield from free_progress(dict(counts))

    yield from free_progress(dict(counts))
    yield from traverse(customers, bill)
    return dict(counts)


@program
def collect(gateway: Gateway, invoice: str, customer: str) -> Do[Outcome, NoAnswer]:
    for attempt in range(1, MAX_ATTEMPTS + 1):
        if attempt > 1:
            yield from free_sleep(RETRY_AFTER)
        yield from free_progress({"attempt": attempt})
        charge = Charge(invoice, attempt, customer, CENTS)
        yield from answered(free_call(gateway.charge, charge))
        outcome = yield from wait_for_outcome(gateway, charge)
        if outcome is Outcome.PAID:
            return outcome
    return Outcome.DECLINED


@program
def wait_for_outcome(gateway: Gateway, charge: Charge) -> Do[Outcome, NoAnswer]:
    """Wait for the webhook, and ask if none comes. Silence is no reason to charge again."""
    webhook = free_wait_for_signal(outcome_signal(charge), Outcome).timeout(WEBHOOK_TIMEOUT)
    question = answered(free_call(gateway.outcome, charge))
    while True:
        outcome = yield from webhook.or_else(question)
        if outcome is not None:
            return outcome


def answered[A](request: Program[A]) -> Program[A, NoAnswer]:
    """Send a request within the gateway's rate, and repeat it until it is answered."""
    return GATEWAY_RATE.with_permit(request.refine(NoAnswer)).retry(UNTIL_ANSWERED)


PROGRAMS = (nightly, bill_day, collect)
