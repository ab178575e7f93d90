"""Tests the service in the simulator, with its real database: a month, and each crash."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from datetime import UTC, date, datetime
from functools import partial
from pathlib import Path

import httpx
import pytest
from sqlalchemy import delete, select
from sqlalchemy.ext.asyncio import create_async_engine

from billing_repair import story
from billing_service import create_app, deliver
from effactor import Program
from effactor.durable import Durable
from effactor.interpreters import Verdict, simulate
from effactor.testing import crash_sweep
from fake_gateway import Card, FakeGateway
from gateway import Gateway
from invoices import PROGRAMS, bill_day, collect
from models import Customer, Invoice, create_tables, sessions

HOUR = 3600
DAY = 24 * HOUR
NEW_YEAR = date(2000, 1, 1)
INVOICE = "invoice/2000-01-01/ada"


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
def url(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """A real database with empty tables. The simulator keeps only the runs in memory."""
    url = f"sqlite+aiosqlite:///{tmp_path}/billing.db"
    if request.param == "postgres":
        url = request.getfixturevalue("postgres_url").replace("postgresql", "postgresql+asyncpg", 1)
    monkeypatch.setenv("DATABASE_URL", url)
    asyncio.run(create_tables(url))
    return url


def servers(url: str) -> list[str]:
    return [url] if url.startswith("postgres") else []


def in_the_simulator(scenario: Callable[[], Coroutine[None, None, None]], url: str) -> None:
    run = simulate(scenario, servers=servers(url))
    assert run.ok, run.error


async def sleep_until_new_year() -> int:
    """Return the year. A simulation with servers begins today, and billing depends on the day."""
    now = datetime.now(UTC)
    new_year = datetime(now.year + 1, 1, 1, tzinfo=UTC)
    await asyncio.sleep((new_year - now).total_seconds())
    return new_year.year


@asynccontextmanager
async def replica(gateway: FakeGateway) -> AsyncGenerator[httpx.AsyncClient]:
    """Run the service, send it webhooks, and return a client of it."""
    app = create_app(httpx.MockTransport(gateway.respond))
    async with (
        app.router.lifespan_context(app),
        httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://billing") as client,
    ):
        sender = asyncio.create_task(gateway.send_webhooks(client))
        try:
            yield client
        finally:
            sender.cancel()


async def subscribe(client: httpx.AsyncClient, name: str, renews_on: int) -> None:
    response = await client.put(f"/customers/{name}", json={"renews_on": renews_on, "cents": 900})
    response.raise_for_status()


async def months_paid() -> dict[str, int]:
    async with sessions() as session:
        return {each.name: each.months_paid for each in await session.scalars(select(Customer))}


@pytest.mark.search
@pytest.mark.parametrize(
    "url",
    [
        pytest.param("sqlite", marks=pytest.mark.campaign),
        pytest.param("postgres", marks=pytest.mark.process),
    ],
    indirect=True,
)
def test_each_customer_pays_once_in_a_month_with_a_downtime(url: str) -> None:
    paying = {f"customer-{n}": Card(n % 3, webhooks=n // 3, errors=n % 2) for n in range(9)}

    async def scenario() -> None:
        day = date(await sleep_until_new_year(), 1, 2)
        gateway = FakeGateway({**paying, "broke": Card(declines=3)})
        async with replica(gateway) as client, replica(gateway):
            await subscribe(client, "broke", renews_on=2)
            for number, name in enumerate(paying):
                await subscribe(client, name, renews_on=2 + number % 7 * 2)
            await asyncio.sleep(7 * DAY)
        await asyncio.sleep(3 * DAY)
        async with replica(gateway) as client, replica(gateway):
            await asyncio.sleep(20 * DAY)
            assert (await client.get(f"/runs/day/{day}")).json()["state"] == "succeeded"
            assert (await client.get(f"/days/{day}")).json() == {"paid": 2, "declined": 1}
            assert await months_paid() == {**dict.fromkeys(paying, 1), "broke": 0}
        assert gateway.payments == dict.fromkeys(paying, 1)

    in_the_simulator(scenario, url)


@pytest.mark.search
def test_a_late_webhook_does_not_answer_for_the_next_attempt(url: str) -> None:
    invoice = "invoice/2030-01-20/ada"
    charge = {"invoice": invoice, "attempt": 1, "customer": "ada", "cents": 900}
    webhook = {"id": "event-1", "charge": charge, "outcome": "declined"}

    async def scenario() -> None:
        await sleep_until_new_year()
        gateway = FakeGateway({"ada": Card(declines=1, webhooks=0)})
        async with replica(gateway) as client:
            await subscribe(client, "ada", renews_on=20)
            await client.put("/days/2030-01-20")
            await asyncio.sleep(3 * DAY + 1.5 * HOUR)  # the second attempt waits for its webhook
            for _ in range(2):
                assert (await client.post("/webhooks", json=webhook)).status_code == 200
            assert (await client.get(f"/runs/{invoice}")).json()["unread_signals"] == ["outcome 1"]
            await asyncio.sleep(4 * DAY)
            assert (await client.get("/days/2030-01-20")).json() == {"paid": 1}
            assert (await client.post("/webhooks", json=webhook)).status_code == 200
            assert (await client.get("/runs/invoice/2030-01-20/bob")).status_code == 404
        assert gateway.payments == {"ada": 1}

    in_the_simulator(scenario, url)


@pytest.mark.search
def test_a_client_cannot_name_another_kind_of_run(url: str) -> None:
    charge = {"invoice": "nightly", "attempt": 1, "customer": "ada", "cents": 900}
    webhook = {"id": "event-1", "charge": charge, "outcome": "paid"}

    async def scenario() -> None:
        async with replica(FakeGateway({})) as client:
            await client.post("/webhooks", json=webhook)
            assert (await client.get("/runs/nightly")).json()["unread_signals"] == []
            response = await client.put("/customers/ada%3F", json={"renews_on": 1, "cents": 900})
            assert response.status_code == 422

    in_the_simulator(scenario, url)


def test_after_a_bug_and_its_repair_each_customer_has_paid_once(
    url: str, capsys: pytest.CaptureFixture[str]
) -> None:
    in_the_simulator(partial(story, url), url)
    stuck, *rest = capsys.readouterr().out.splitlines()
    assert stuck.startswith("3 invoices are stuck: its step `GatewayWithBug.charge` has raised Key")
    assert rest == [
        "unread signals: outcome 1",
        "before the fix: {'open': 3}",
        "after the fix: {'paid': 3}",
        "payments: {'ada': 1, 'bob': 1, 'eve': 1}",
    ]


def sweep(
    url: str, card: Card, workflow: Callable[[Gateway], Program[None]], *, has_invoice: bool
) -> Verdict:
    """Kill the process at each point of a workflow that bills Ada."""
    fake: FakeGateway
    transport = httpx.MockTransport(lambda request: fake.respond(request))  # noqa: PLW0108
    gateway = Gateway(httpx.Client(transport=transport, base_url="http://gateway"))
    sessions.configure(bind=create_async_engine(url))

    async def reset_tables() -> None:
        async with sessions.begin() as session:
            await session.execute(delete(Invoice))
            await session.execute(delete(Customer))
            session.add(Customer(name="ada", renews_on=1, cents=900))
            if has_invoice:
                await session.flush()
                session.add(Invoice(id=INVOICE, day=NEW_YEAR, customer="ada", cents=900))

    async def new_fake() -> None:
        nonlocal fake
        fake = FakeGateway({"ada": card})

    async def send_webhooks(durable: Durable) -> None:
        while True:
            await deliver(durable, await fake.webhooks.get())

    async def client(durable: Durable) -> None:
        sender = asyncio.create_task(send_webhooks(durable))
        try:
            await durable.run(workflow(gateway), id=INVOICE if has_invoice else "day")
        finally:
            sender.cancel()

    async def has_paid_once() -> None:
        assert fake.payments == {"ada": 1}
        assert await months_paid() == {"ada": 1}
        async with sessions() as session:
            invoice = (await session.scalars(select(Invoice))).one()
        assert invoice.state == "paid"
        assert invoice.attempts == card.declines + 1

    return crash_sweep(
        client,
        has_paid_once,
        programs=PROGRAMS,
        shared={"gateway": gateway},
        servers=servers(url),
        reset=reset_tables,
        setup=new_fake,
        orders=1,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
def test_an_invoice_is_paid_once_wherever_the_process_dies(url: str) -> None:
    verdict = sweep(url, Card(), lambda gateway: collect(gateway, INVOICE), has_invoice=True)
    assert verdict.ok, str(verdict)


@pytest.mark.campaign
@pytest.mark.process
@pytest.mark.parametrize("url", ["postgres"], indirect=True)
@pytest.mark.parametrize(
    "card",
    [
        pytest.param(Card(), id="paid"),
        pytest.param(Card(webhooks=2, errors=1), id="repeated"),
        pytest.param(Card(declines=1, webhooks=0), id="declined"),
    ],
)
def test_a_day_is_billed_once_wherever_the_process_dies(url: str, card: Card) -> None:
    verdict = sweep(url, card, lambda gateway: bill_day(gateway, NEW_YEAR), has_invoice=False)
    print(verdict)
    assert verdict.ok, str(verdict)
