"""The workflows: a schedule starts a run for each day, which has a child for each invoice."""

import os
from datetime import date, datetime, timedelta

from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession

from effactor import (
    Do,
    Program,
    free_run_child,
    free_sleep,
    free_start,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
)
from effactor.coordination import Limit
from effactor.programs import Again, free_cron
from effactor.schedules import exponential
from effactor.sqlalchemy import transaction
from gateway import Charge, Gateway, NoAnswer, Outcome
from models import Customer, Invoice, sessions

# A deployment may change these two durations, also for runs that wait. The demo shortens them.
WEBHOOK_TIMEOUT = timedelta(seconds=float(os.environ.get("WEBHOOK_TIMEOUT", "3600")))
RETRY_AFTER = timedelta(days=float(os.environ.get("RETRY_AFTER_DAYS", "3")))
MAX_ATTEMPTS = 3
GATEWAY_RATE = Limit("gateway", 100, per=1)  # for all replicas together
UNTIL_ANSWERED = exponential(1, factor=4, cap=3600, jitter=0.2)


def day_id(day: date) -> str:
    return f"day/{day}"


def outcome_signal(charge: Charge) -> str:
    """Each attempt has its own signal, so a late webhook cannot answer for the next attempt."""
    return f"outcome {charge.attempt}"


# Each of these steps commits exactly once, so none has to check whether it has run before.


@transaction(sessions)
async def open_invoices(session: AsyncSession, day: date) -> list[str]:
    due = await session.scalars(select(Customer).where(Customer.renews_on == day.day))
    invoices = [
        Invoice(id=f"invoice/{day}/{each.name}", day=day, customer=each.name, cents=each.cents)
        for each in due
    ]
    session.add_all(invoices)
    return [invoice.id for invoice in invoices]


@transaction(sessions)
async def begin_attempt(session: AsyncSession, invoice_id: str) -> Charge:
    invoice = await session.get_one(Invoice, invoice_id)
    invoice.attempts += 1
    return Charge(invoice.id, invoice.attempts, invoice.customer, invoice.cents)


@transaction(sessions)
async def close_invoice(session: AsyncSession, invoice_id: str, outcome: Outcome) -> None:
    invoice = await session.get_one(Invoice, invoice_id)
    invoice.state = outcome.value
    if outcome is Outcome.PAID:
        customer = await session.get_one(Customer, invoice.customer, with_for_update=True)
        customer.months_paid += 1


@program
def nightly(gateway: Gateway, after: datetime | None = None) -> Do[Again]:
    # With `after`, the nights of a downtime are billed late, and none is skipped.
    due = yield from free_cron("0 3 * * *", timezone="Europe/Berlin", after=after)
    # A day takes a week if cards are declined, so the schedule does not wait for it.
    yield from free_start(bill_day(gateway, due.date()), id=day_id(due.date()))
    return Again(nightly(gateway, due))


@program
def bill_day(gateway: Gateway, day: date) -> Do[None]:
    invoices = yield from open_invoices(day)
    # With `exit`, an invoice that fails or is cancelled does not cancel the others.
    yield from gather([free_run_child(collect(gateway, each), id=each).exit() for each in invoices])


@program
def collect(gateway: Gateway, invoice_id: str) -> Do[None]:
    while True:
        charge = yield from begin_attempt(invoice_id)
        yield from answered(free_thread(gateway.charge, charge))
        outcome = yield from wait_for_outcome(gateway, charge)
        if outcome is Outcome.PAID or charge.attempt >= MAX_ATTEMPTS:
            break
        yield from free_sleep(RETRY_AFTER)
    yield from close_invoice(invoice_id, outcome)


@program
def wait_for_outcome(gateway: Gateway, charge: Charge) -> Do[Outcome]:
    """Wait for the webhook, and ask if none comes. Silence is no reason to charge again."""
    webhook = free_wait_for_signal(outcome_signal(charge), Outcome).timeout(WEBHOOK_TIMEOUT)
    question = answered(free_thread(gateway.outcome, charge))
    while True:
        outcome = yield from webhook.or_else(question)
        if outcome is not None:
            return outcome


def answered[A](request: Program[A]) -> Program[A]:
    """Send a request within the gateway's rate, and repeat it until it is answered."""
    return GATEWAY_RATE.with_permit(request).retry(UNTIL_ANSWERED, on=NoAnswer)


PROGRAMS = (nightly, bill_day, collect)
