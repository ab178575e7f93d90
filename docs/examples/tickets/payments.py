"""The client of the payment provider."""

from contextvars import ContextVar
from http import HTTPStatus

import httpx

request_id = ContextVar("request_id", default="none")


class Declined(Exception):
    """The provider has refused the card."""


class NoAnswer(Exception):
    """The provider may or may not have done it."""


class Payments:
    def __init__(self, client: httpx.AsyncClient) -> None:
        self.client = client

    async def charge(self, order: str, card: str, cents: int) -> None:
        await self.post("/charges", f"charge-{order}", order=order, card=card, cents=cents)

    async def refund(self, order: str) -> None:
        await self.post("/refunds", f"refund-{order}", order=order)

    async def post(self, path: str, key: str, **body: object) -> None:
        # The key comes from the order, so it is the same after a retry and after a crash.
        headers = {"Idempotency-Key": key, "X-Request-ID": request_id.get()}
        try:
            response = await self.client.post(path, json=body, headers=headers)
            if response.status_code == HTTPStatus.PAYMENT_REQUIRED:
                raise Declined("the card was declined")
            response.raise_for_status()
        except httpx.HTTPError as error:
            raise NoAnswer(repr(error)) from error
