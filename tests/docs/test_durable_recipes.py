"""The recipes of the pages on durable workflows keep their promises.

Each test reads the code from its page, and supplies the provider, the tables or the login.
"""

import asyncio
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

import httpx
import pytest
from common import outcome
from fastapi import FastAPI
from fragments import blocks, define
from lives import DAY, process, simulated
from sqlalchemy import text

from effactor import ActorSystem, Durable, Timeout, free_call, free_wait_for_signal, program
from effactor.interpreters import simulate

if TYPE_CHECKING:
    from starlette.types import Receive, Scope, Send


def recipe(page: str, mark: str, **names: object) -> dict[str, Any]:
    """Execute the block of a page that contains *mark*, and return its names."""
    [code] = [block for block in blocks(f"durable/{page}.md", "python") if mark in block]
    return define(code, program=program, Durable=Durable, **names)


@pytest.mark.parametrize(
    ("delay", "is_signal_lost", "state"),
    [(DAY, False, "shipped"), (DAY, True, "shipped"), (2 * DAY + 1, False, "refunded")],
    ids=["in time", "killed before its signal", "during the refund"],
)
def test_the_row_and_the_run_agree_whenever_the_webhook_comes(
    delay: int, is_signal_lost: bool, state: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    names = {"free_wait_for_signal": free_wait_for_signal, "Timeout": Timeout}
    shop = recipe("signals", "def close_order", timedelta=timedelta, **names)
    refunds: list[str] = []

    async def refund(order: str) -> None:
        await asyncio.sleep(60)
        refunds.append(order)

    shop["refund"] = refund

    async def scenario() -> None:
        async with shop["sessions"].begin() as session:
            await session.execute(text("CREATE TABLE orders (id text, state text)"))
            await session.execute(text("INSERT INTO orders VALUES ('order-7', 'open')"))
        async with process(shop["fulfil"]) as durable:
            await durable.start(shop["fulfil"]("order-7"), id="order-7")
            await asyncio.sleep(delay)
            if is_signal_lost:
                async with shop["sessions"].begin() as session:
                    await shop["close_order"](session, "order-7", "shipped")
            else:
                await shop["on_webhook"](durable, "order-7")
            assert await durable.result("order-7") == state
        await shop["sessions"].kw["bind"].dispose()

    result = simulate(scenario)
    assert result.ok, str(result)
    assert refunds == (["order-7"] if state == "refunded" else [])


@simulated
async def test_a_cancelled_payment_is_voided_by_its_id_and_never_captured() -> None:
    names = {"free_call": free_call, "free_wait_for_signal": free_wait_for_signal}
    shop = recipe("compensation", "def authorize", **names)
    states: dict[str, str] = {}

    async def authorize(order: str) -> str:
        states[f"payment of {order}"] = "authorized"
        return f"payment of {order}"

    async def capture(payment: str) -> None:
        states[payment] = "captured"

    async def void(payment: str) -> None:
        states[payment] = "voided"

    shop.update(authorize=authorize, capture=capture, void=void)
    pay = shop["pay_when_shipped"]
    async with process(pay) as durable:
        for order in ("a", "b"):
            await durable.start(pay(order), id=order)
        await asyncio.sleep(DAY)
        await durable.cancel("a")
        await durable.signal("b", "shipped")
        for order in ("a", "b"):
            await outcome(durable.result(order))
    assert states == {"payment of a": "voided", "payment of b": "captured"}


@pytest.mark.parametrize(("user", "status"), [("bob", 200), ("eve", 403), (None, 403)])
async def test_the_mounted_dashboard_admits_only_staff(
    user: str | None, status: int, tmp_path: Path
) -> None:
    app = FastAPI()

    async def logged_in(scope: Scope, receive: Receive, send: Send) -> None:
        await app({**scope, "session": {"user": user}}, receive, send)

    async with ActorSystem() as system, Durable(system, tmp_path / "runs.db", []) as durable:
        recipe("dashboard", "def add_dashboard")["add_dashboard"](app, durable)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(logged_in)) as browser:
            assert (await browser.get("http://shop/ops/")).status_code == status
