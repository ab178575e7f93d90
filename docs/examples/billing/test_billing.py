"""Tests the service in the simulator: a month on two replicas, and a crash at each step."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from datetime import date

import httpx
import pytest
from typing_extensions import override

from billing_repair import story
from billing_service import create_app, deliver
from effactor import Succeeded
from effactor.interpreters import Durable, Verdict, crash_sweep, simulate
from fake_gateway import Customer, FakeGateway
from gateway import Charge, Gateway, Outcome
from invoices import PROGRAMS, bill_day, day_id

pytestmark = pytest.mark.search

HOUR = 3600
DAY = 24 * HOUR


@pytest.fixture(autouse=True)
def _on_postgres(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DATABASE", "postgresql://db/billing")  # a simulation has it in memory


@asynccontextmanager
async def replica(gateway: FakeGateway) -> AsyncGenerator[httpx.AsyncClient]:
    """Run the service, send it webhooks, and return a client of it."""
    app = create_app(httpx.ASGITransport(gateway.create_app()))
    async with (
        app.router.lifespan_context(app),
        httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://billing") as client,
    ):
        sender = asyncio.create_task(gateway.send_webhooks(client))
        try:
            yield client
        finally:
            sender.cancel()


def in_the_simulator(scenario: Callable[[], Coroutine[None, None, None]]) -> None:
    run = simulate(scenario)
    assert run.ok, run.error


def test_each_customer_pays_once_in_a_month_with_a_downtime() -> None:
    paying = [
        Customer(f"customer-{n}", renews_on=2 + n % 7 * 2, declines=n % 3, webhooks=n // 3)
        for n in range(9)
    ]
    broke = Customer("broke", renews_on=2, declines=3)
    gateway = FakeGateway([*paying, broke])

    async def scenario() -> None:  # it begins on 1 January 2000
        async with replica(gateway), replica(gateway):
            await asyncio.sleep(7 * DAY)
        await asyncio.sleep(3 * DAY)
        async with replica(gateway) as client, replica(gateway):
            await asyncio.sleep(20 * DAY)
            day = (await client.get("/runs/day/2000-01-02")).json()
        assert day["state"] == "succeeded"
        assert day["progress"] == {"due": 3, "paid": 2, "declined": 1}

    in_the_simulator(scenario)
    assert gateway.payments == {customer.name: 1 for customer in paying}


def test_a_late_webhook_does_not_answer_for_the_next_attempt() -> None:
    gateway = FakeGateway([Customer("ada", renews_on=20, declines=1, webhooks=0)])
    invoice = "invoice/2030-01-20/ada"
    charge = {"invoice": invoice, "attempt": 1, "customer": "ada"}
    webhook = {"id": "event-1", "charge": charge, "outcome": "declined"}

    async def scenario() -> None:
        async with replica(gateway) as client:
            await client.put("/days/2030-01-20")
            await asyncio.sleep(3 * DAY + 1.5 * HOUR)  # the second attempt waits for its webhook
            for _ in range(2):
                assert (await client.post("/webhooks", json=webhook)).status_code == 200
            status = (await client.get(f"/runs/{invoice}")).json()
            assert status["progress"] == {"attempt": 2}
            assert status["unread_signals"] == ["outcome 1"]
            await asyncio.sleep(4 * DAY)
            assert (await client.post("/webhooks", json=webhook)).status_code == 200
            assert (await client.get("/runs/invoice/2030-01-20/bob")).status_code == 404

    in_the_simulator(scenario)
    assert gateway.payments == {"ada": 1}


def test_after_a_bug_and_its_repair_each_customer_has_paid_once(
    capsys: pytest.CaptureFixture[str],
) -> None:
    in_the_simulator(story)
    stuck, *rest = capsys.readouterr().out.splitlines()
    assert stuck.startswith("3 invoices are stuck: its step `GatewayWithBug.charge` has raised Key")
    assert rest == [
        "unread signals: outcome 1",
        "after the fix: {'due': 3, 'paid': 3}",
        "payments: {'ada': 1, 'bob': 1, 'eve': 1}",
    ]


class DirectGateway(Gateway):
    """Calls the fake without HTTP, which makes each trial of a sweep quicker."""

    def __init__(self, *customers: Customer) -> None:
        self.customers = customers
        self.fake = FakeGateway(customers)

    def reset(self) -> None:
        self.fake = FakeGateway(self.customers)

    @override
    async def customers_due(self, day: date) -> list[str]:
        return await self.fake.customers_due(day)

    @override
    async def charge(self, charge: Charge) -> None:
        await self.fake.charge(charge.key, charge)

    @override
    async def outcome(self, charge: Charge) -> Outcome | None:
        return await self.fake.outcome(charge.key)


def sweep(*customers: Customer) -> Verdict:
    """Crash at each point from the start of a day to its last retry."""
    gateway = DirectGateway(*customers)
    day = date(2000, 1, 1)

    async def send_webhooks(durable: Durable) -> None:
        while True:
            await deliver(durable, await gateway.fake.webhooks.get())

    async def client(durable: Durable) -> None:
        sender = asyncio.create_task(send_webhooks(durable))
        try:
            await durable.run(bill_day(gateway, day), id=day_id(day))
        finally:
            sender.cancel()

    def each_has_paid_once(exits: dict[str, object]) -> None:
        assert gateway.fake.payments == {customer.name: 1 for customer in customers}
        assert exits[day_id(day)] == Succeeded({"due": len(customers), "paid": len(customers)})

    return crash_sweep(
        client,
        each_has_paid_once,
        programs=PROGRAMS,
        shared={"gateway": gateway},
        setup=gateway.reset,
        orders=1,
    )


@pytest.mark.campaign
@pytest.mark.parametrize(("declines", "webhooks"), [(0, 2), (1, 0)])
def test_a_customer_pays_once_wherever_the_process_dies(declines: int, webhooks: int) -> None:
    verdict = sweep(Customer("ada", renews_on=1, declines=declines, webhooks=webhooks))
    print(verdict)
    assert verdict.ok, str(verdict)
