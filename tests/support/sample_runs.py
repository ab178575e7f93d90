"""A week of billing and of the tickets example, with all that can go wrong, for the page of runs.

The runs are real: the simulator performs them up to the present time, and `fill` copies its tables.
"""

import asyncio
import logging
import random
import time
from collections.abc import Generator
from contextlib import contextmanager
from datetime import date
from functools import cache, partial
from typing import Any, override

import httpx
import sample_billing

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.interpreters import simulate
from effactor.programs import checkpoint, free_progress
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.storage.schema import table_names
from effactor_interpreters.storage.sqlite.database import SqliteDatabase, run_transaction
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many
from gateway import Charge, NoAnswer, Outcome
from payments import Declined
from payments import NoAnswer as NoPaymentAnswer
from payments import Payments as RealPayments
from purchase import Order, buy
from seats import Seat

MINUTE = 60
DAY = 86_400
CUSTOMERS = ("ada", "bob", "eve", "fay", "gus", "ivy", "jon")
EXPORTS = Limit("exports", 2)
_BOOLEAN_COLUMNS = {"effactor_events": 9, "effactor_children": 3}

Tables = dict[str, list[list[object]]]


async def _latency() -> None:
    await asyncio.sleep(random.uniform(0.05, 0.4))


class Gateway(sample_billing.Gateway):
    """Eve's requests are refused, and Fay's and Gus's cards are declined."""

    def __init__(self) -> None:
        self.durable: Durable | None = None
        self.has_outage = True

    @override
    async def customers_due(self, day: date) -> list[str]:
        await _latency()
        return list(CUSTOMERS)

    @override
    async def charge(self, charge: Charge) -> None:
        await _latency()
        if self.has_outage and charge.customer == "gus":
            self.has_outage = False
            raise NoAnswer("the status is 503")
        if charge.customer == "eve":
            request = httpx.Request("PUT", f"https://gateway.example/charges/{charge.key}")
            text = f"Client error '400 Bad Request' for url '{request.url}'"
            raise httpx.HTTPStatusError(text, request=request, response=httpx.Response(400))
        if charge.customer != "gus":  # whose webhooks are lost
            assert self.durable is not None
            name = sample_billing.outcome_signal(charge)
            await self.durable.signal(charge.invoice, name, await self.outcome(charge))

    @override
    async def outcome(self, charge: Charge) -> Outcome:
        await _latency()
        return Outcome.DECLINED if charge.customer in {"fay", "gus"} else Outcome.PAID


class Payments(RealPayments):
    """The number of a card says what happens."""

    def __init__(self) -> None:
        pass

    @override
    async def charge(self, order: str, card: str, cents: int) -> None:
        await _latency()
        if card == "declined":
            raise Declined("the card was declined")
        if card == "unanswered":
            raise NoPaymentAnswer("503 Service Unavailable")
        if card == "slow":
            await asyncio.sleep(11 * MINUTE)  # the hold of the seat ends meanwhile

    @override
    async def refund(self, order: str) -> None:
        await _latency()


async def _write_page(number: int) -> str:
    await _latency()
    return f"page-{number}.csv"


async def write_report(pages: int) -> list[str]:
    return [await checkpoint("write", _write_page, number) for number in range(pages)]


@program
def _approved_report() -> Do[None]:
    yield from free_call(write_report, 3)
    yield from free_progress({"pages": 3, "approved": False})
    yield from free_wait_for_signal("approved")


@program
def export(month: str) -> Do[None]:
    yield from EXPORTS.with_permit(_approved_report())


@program
def collect(gateway: Gateway, invoice: str, customer: str) -> Do[Outcome, NoAnswer]:
    """A bad deployment of `sample_billing.collect`: it counts the attempts from 0."""
    if customer == "eve":  # her runs stay stuck at their exception
        return (yield from sample_billing.collect(gateway, invoice, customer))
    charge = Charge(invoice, 0, customer, sample_billing.CENTS)
    yield from sample_billing.answered(free_call(gateway.charge, charge))
    return Outcome.PAID


async def _sell_tickets(durable: Durable, payments: Payments) -> None:
    async def order(number: int, seat: str, card: str) -> None:
        await durable.start(buy(payments, Order(f"t-{number}", seat, card)), id=f"t-{number}")
        await asyncio.sleep(20)

    await order(101, "A1", "slow")
    await asyncio.sleep(10 * MINUTE)
    await order(102, "A1", "visa")
    await order(103, "B4", "declined")
    await order(104, "B5", "declined")
    await order(105, "B7", "unanswered")
    await order(106, "C2", "visa")


def _read_tables() -> Transaction[Tables]:
    """Read the tables. The copy has no living owner of a run, and belongs to no service."""
    tables: Tables = {}
    for table in table_names():
        if table not in {"effactor_replicas", "effactor_service", "effactor_owners"}:
            rows = yield from execute(f"SELECT * FROM {table} ORDER BY 1, 2")  # noqa: S608
            tables[table] = [list(row) for row in rows]
    return tables


async def _a_week(end: float) -> Tables:
    await asyncio.sleep(end - time.time() - 5 * DAY)
    gateway = Gateway()
    payments = Payments()
    options: dict[str, Any] = {"shared": {"gateway": gateway, "payments": payments}}
    options["actors"] = [Seat]
    programs: list[Any] = [*sample_billing.PROGRAMS, buy, export]
    async with ActorSystem() as system, Durable(system, "shop.db", programs, **options) as durable:
        gateway.durable = durable
        await durable.start(sample_billing.nightly(gateway), id="nightly")
        await asyncio.sleep(5 * DAY - 60 * MINUTE)
        for month in ("09", "10", "11"):
            await durable.start(export(month), id=f"export/{month}")
            await asyncio.sleep(MINUTE)
        await durable.signal("export/09", "aproved", {"by": "ada"})
        await asyncio.sleep(43 * MINUTE)
        await _sell_tickets(durable, payments)
    programs = [sample_billing.nightly, sample_billing.bill_day, collect, buy, export]
    async with ActorSystem() as system, Durable(system, "shop.db", programs, **options) as durable:
        waiting = await durable.runs("running", program="collect")
        for run in waiting[:3]:
            await durable.signal(run.id, "card changed")
        await asyncio.sleep(end - time.time() - 20)
        return await sql_engine_of("fill", durable).database.read(_read_tables)


def _end_of_week() -> float:
    """Return the present time, or an earlier one at night: the billing must not meet the end."""
    hour = time.gmtime().tm_hour
    return time.time() - ((hour + 1) * 60 * MINUTE if hour < 4 else 0)


@cache
def _tables() -> Tables:
    logging.disable()
    try:
        run = simulate(partial(_a_week, _end_of_week()), max_steps=1_000_000, jitter=0)
    finally:
        logging.disable(logging.NOTSET)
    assert run.value is not None, run.error
    return run.value


def _insert_all(*, is_postgres: bool) -> Transaction[None]:
    overriding = "OVERRIDING SYSTEM VALUE" if is_postgres else ""
    for table, rows in _tables().items():
        boolean = _BOOLEAN_COLUMNS.get(table)
        values = [tuple(bool(v) if n == boolean else v for n, v in enumerate(row)) for row in rows]
        parameters = ", ".join(f"${n + 1}" for n in range(len(rows[0]) if rows else 0))
        yield from execute_many(f"INSERT INTO {table} {overriding} VALUES ({parameters})", values)  # noqa: S608
    yield from execute("UPDATE effactor_runs SET owner = NULL")


async def _copy_to(where: str) -> None:
    async with ActorSystem() as system:
        database = sql_engine_of("fill", Durable(system, where, [])).database
        await database.write(partial(_insert_all, is_postgres="://" in where))


def fill(where: str) -> None:
    """Put the runs and actors into an empty file or database of Postgres."""
    _tables()  # a simulation needs a thread without an event loop
    asyncio.run(_copy_to(where))


# Of 100 runs, so many are copies of the first one that fits each condition.
_SHARES = {
    "id = 't-106'": 70,
    "id = 'export/10'": 20,
    "id LIKE '%eve'": 5,
    "id = 't-105'": 2,
    "id = 't-103'": 2,
    "state = 'stuck' AND id LIKE '%gus'": 1,
}
_COPIES = """
    WITH RECURSIVE copies(number) AS (
        SELECT 1 UNION ALL SELECT number + 1 FROM copies WHERE number < CAST($2 AS integer)
    )
"""
_COPY_RUN = f"""{_COPIES}
    INSERT INTO effactor_runs
        (id, program, call, state, started, state_changed, reason, difference, exception)
    SELECT id || '-' || number, program, call, state, started - number, state_changed,
        replace(reason, id, id || '-' || number), difference, exception
    FROM copies, effactor_runs WHERE id = $1
"""  # noqa: S608
_COPY_EVENTS = f"""{_COPIES}
    INSERT INTO effactor_events
    SELECT run || '-' || number, n, at, kind, key, what, body, detail, reaction, is_settled, waits
    FROM copies, effactor_events WHERE run = $1
"""  # noqa: S608
_COPY_ACTOR = f"""{_COPIES}
    INSERT INTO effactor_actors (name, version, state, kind, id, whole_id)
    SELECT name || '-' || number, version, state, kind, id || '-' || number, NULL
    FROM copies, effactor_actors WHERE id = $1
"""  # noqa: S608
_ADOPT = """
    INSERT INTO effactor_children
    SELECT id, 'nightly', '1', false FROM effactor_runs WHERE id LIKE '%eve-%'
"""


def add_copies(runs: int) -> Transaction[None]:
    """Add so many runs to the sample, and as many actors. A twentieth are jobs of the schedule."""
    for condition, share in _SHARES.items():
        [[run]] = yield from execute(f"SELECT min(id) FROM effactor_runs WHERE {condition}")  # noqa: S608
        for statement in (_COPY_RUN, _COPY_EVENTS):
            yield from execute(statement, run, runs * share // 100)
    yield from execute(_COPY_ACTOR, "B7", runs)
    yield from execute(_ADOPT)


@contextmanager
def idle_owner(file: str) -> Generator[None]:
    """Let a file have a living replica, which performs nothing."""
    database = SqliteDatabase(file)
    join = partial(
        execute, "INSERT INTO effactor_replicas VALUES ('5f0c1be27a94', 9e999, '', NULL, 6)"
    )
    try:
        assert database.own()
        database.apply(partial(run_transaction, join))
        yield
    finally:
        database.disown()
        database.disconnect()
