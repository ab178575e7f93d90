"""The client of the payment gateway. It blocks, as the SDKs of most providers do."""

from dataclasses import asdict, dataclass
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
    cents: int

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
    def __init__(self, client: httpx.Client) -> None:
        self.client = client

    def charge(self, charge: Charge) -> None:
        self.request("PUT", f"/charges/{charge.key}", asdict(charge))

    def outcome(self, charge: Charge) -> Outcome | None:
        """Return None while the charge is not decided."""
        outcome = self.request("GET", f"/charges/{charge.key}").json()
        return None if outcome is None else Outcome(outcome)

    def request(self, method: str, path: str, body: object = None) -> httpx.Response:
        try:
            response = self.client.request(method, path, json=body)
        except httpx.TransportError as error:
            raise NoAnswer(repr(error)) from error
        if response.is_server_error or response.status_code == HTTPStatus.TOO_MANY_REQUESTS:
            raise NoAnswer(f"the status is {response.status_code}")
        # Any other error makes the run stuck, until somebody fixes the cause and resumes it.
        return response.raise_for_status()
