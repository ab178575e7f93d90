"""The endpoint of the page on webhooks, under requests that its page does not send."""

import hmac
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any, Final

import httpx
import pytest
from fragments import blocks, define
from lives import process, simulated

from effactor import Do, free_wait_for_signal, program

[CODE] = [block for block in blocks("durable/signals.md", "python") if "def signed_body" in block]
GUIDE: Final = define(CODE)
SECRET: Final = b"of the provider"


def signature_of(body: bytes) -> bytes:
    return hmac.new(SECRET, body, "sha256").hexdigest().encode()


async def post(body: bytes | AsyncIterator[bytes], signature: bytes) -> httpx.Response:
    GUIDE["app"].state.secret = SECRET
    async with httpx.AsyncClient(transport=httpx.ASGITransport(GUIDE["app"])) as client:
        headers = {b"X-Signature": signature}
        return await client.post("http://shop/webhooks/shipped", content=body, headers=headers)


async def test_a_body_without_a_length_is_read_only_up_to_the_limit() -> None:
    sent: list[int] = []

    async def megabyte() -> AsyncIterator[bytes]:
        for number in range(1024):
            sent.append(number)
            yield b"[" * 1024

    response = await post(megabyte(), b"")
    assert "Content-Length" not in response.request.headers
    assert response.status_code == 413
    assert len(sent) == 65


@pytest.mark.parametrize("signature", [b"", b"\xff", signature_of(b"another body")])
async def test_a_wrong_signature_is_refused_before_the_body_is_parsed(signature: bytes) -> None:
    assert (await post(b"no JSON", signature)).status_code == 401


@pytest.mark.parametrize(
    "body", [b'{"event": "e", "order": "nightly", "address": "Elm"}', b"[" * 60_000], ids=len
)
async def test_a_signed_body_that_does_not_fit_is_refused_and_not_quoted(body: bytes) -> None:
    response = await post(body, signature_of(body))
    assert response.status_code == 422
    assert "Elm" not in response.text


@dataclass(frozen=True)
class Shipment:
    address: str = field(repr=False)


@program
def deliver() -> Do[None, Any]:
    yield from free_wait_for_signal("shipped", Shipment)


@simulated
async def test_plain_json_does_not_show_what_the_type_of_its_wait_hides() -> None:
    async with process(deliver) as durable:
        await durable.start(deliver(), id="order-7")
        await durable.signal("order-7", "shipped", {"address": "Elm"})
        await durable.result("order-7")
        assert "Elm" not in str(await durable.history("order-7"))
