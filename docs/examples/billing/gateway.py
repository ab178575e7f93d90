"""The client of the payment gateway, which also knows the subscriptions."""

from dataclasses import asdict, dataclass
from datetime import date
from enum import StrEnum
from http import HTTPStatus

import httpx


class Outcome(StrEnum):
    PAID = "paid"
    DECLINED = "declined"


class NoAnswer(Exception):
    """The gateway may or may not have done it."""


@dataclass(frozen=True)
class Charge:
    invoice: str
    attempt: int
    customer: str

    @property
    def key(self) -> str:
        """The idempotency key. It is the same after a lost answer, and after a crash."""
        return f"{self.invoice}/{self.attempt}"


@dataclass(frozen=True)
class Webhook:
    """What the gateway sends when a charge is decided: once, twice, late or never."""

    id: str
    charge: Charge
    outcome: Outcome


class Gateway:
    def __init__(self, client: httpx.AsyncClient) -> None:
        self.client = client

    async def customers_due(self, day: date) -> list[str]:
        response = await self.request("GET", f"/renewals/{day}")
        customers: list[str] = response.json()
        return customers

    async def charge(self, charge: Charge) -> None:
        await self.request("PUT", f"/charges/{charge.key}", asdict(charge))

    async def outcome(self, charge: Charge) -> Outcome | None:
        """Return None while the charge is not decided."""
        response = await self.request("GET", f"/charges/{charge.key}")
        outcome = response.json()
        return None if outcome is None else Outcome(outcome)

    async def request(self, method: str, path: str, body: object = None) -> httpx.Response:
        try:
            response = await self.client.request(method, path, json=body)
        except httpx.TransportError as error:
            raise NoAnswer(repr(error)) from error
        if response.is_server_error or response.status_code == HTTPStatus.TOO_MANY_REQUESTS:
            raise NoAnswer(f"the status is {response.status_code}")
        # Any other error makes the run stuck, until somebody fixes the cause and resumes it.
        return response.raise_for_status()
