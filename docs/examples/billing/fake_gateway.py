"""A fake payment gateway, for the tests and the demo."""

import asyncio
from collections import Counter
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from datetime import date

import httpx
from fastapi import FastAPI

from gateway import Charge, Outcome, Webhook


@dataclass(frozen=True)
class Customer:
    name: str
    renews_on: int  # the day of the month
    declines: int = 0  # so many of their attempts are declined
    webhooks: int = 1  # so many times each of their webhooks is sent


class FakeGateway:
    def __init__(self, customers: Iterable[Customer]) -> None:
        self.customers = {customer.name: customer for customer in customers}
        self.outcomes: dict[str, Outcome] = {}  # by the key of the charge
        self.requests: Counter[str] = Counter()  # by the key of the charge
        self.payments: Counter[str] = Counter()  # by customer
        self.webhooks: asyncio.Queue[Webhook] = asyncio.Queue()

    async def customers_due(self, day: date) -> list[str]:
        return [each.name for each in self.customers.values() if each.renews_on == day.day]

    async def charge(self, key: str, charge: Charge) -> None:
        self.requests[key] += 1
        if key in self.outcomes:
            return
        customer = self.customers[charge.customer]
        outcome = Outcome.DECLINED if charge.attempt <= customer.declines else Outcome.PAID
        self.outcomes[key] = outcome
        if outcome is Outcome.PAID:
            self.payments[customer.name] += 1
        webhook = Webhook(f"event-{len(self.outcomes)}", charge, outcome)
        for _ in range(customer.webhooks):
            self.webhooks.put_nowait(webhook)

    async def outcome(self, key: str) -> Outcome | None:
        return self.outcomes[key]

    def create_app(self) -> FastAPI:
        app = FastAPI()
        app.add_api_route("/renewals/{day}", self.customers_due)
        app.add_api_route("/charges/{key:path}", self.charge, methods=["PUT"])
        app.add_api_route("/charges/{key:path}", self.outcome)
        return app

    async def send_webhooks(self, service: httpx.AsyncClient) -> None:
        """Send them until this is cancelled. One that meets an error is lost."""
        while True:
            webhook = await self.webhooks.get()
            try:
                await service.post("/webhooks", json=asdict(webhook))
            except httpx.TransportError:
                continue
