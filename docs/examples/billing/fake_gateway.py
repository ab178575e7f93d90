"""A fake payment gateway, for the tests and the demo."""

import asyncio
import json
from collections import Counter
from collections.abc import Mapping
from dataclasses import asdict, dataclass

import httpx

from gateway import Charge, Outcome, Webhook


@dataclass(frozen=True)
class Card:
    declines: int = 0  # so many of its attempts are declined
    webhooks: int = 1  # so many times each of its webhooks is sent
    errors: int = 0  # so many requests for each charge get a 503, although it is booked


class FakeGateway:
    def __init__(self, cards: Mapping[str, Card]) -> None:
        self.cards = cards  # by customer
        self.outcomes: dict[str, Outcome] = {}  # by the key of the charge
        self.requests: Counter[str] = Counter()  # by the key of the charge
        self.payments: Counter[str] = Counter()  # by customer
        self.webhooks: asyncio.Queue[Webhook] = asyncio.Queue()
        self.loop = asyncio.get_running_loop()

    def respond(self, request: httpx.Request) -> httpx.Response:
        """Answer a request. With `httpx.MockTransport`, this runs in the thread of the step."""
        key = request.url.path.removeprefix("/charges/")
        if request.method == "GET":
            return httpx.Response(200, json=self.outcomes[key])
        charge = Charge(**json.loads(request.content))
        if key not in self.outcomes:
            self.book(key, charge)
        self.requests[key] += 1
        has_error = self.requests[key] <= self.cards[charge.customer].errors
        return httpx.Response(503 if has_error else 202)

    def book(self, key: str, charge: Charge) -> None:
        card = self.cards[charge.customer]
        outcome = Outcome.DECLINED if charge.attempt <= card.declines else Outcome.PAID
        self.outcomes[key] = outcome
        if outcome is Outcome.PAID:
            self.payments[charge.customer] += 1
        webhook = Webhook(f"event-{len(self.outcomes)}", charge, outcome)
        for _ in range(card.webhooks):
            self.loop.call_soon_threadsafe(self.webhooks.put_nowait, webhook)

    async def send_webhooks(self, service: httpx.AsyncClient) -> None:
        """Send them until this is cancelled. One that meets an error is lost."""
        while True:
            webhook = await self.webhooks.get()
            try:
                await service.post("/webhooks", json=asdict(webhook))
            except httpx.TransportError:
                continue
