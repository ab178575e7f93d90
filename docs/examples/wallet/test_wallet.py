"""Ordinary tests, with one request at a time. `pytest --races` finds the race from these."""

import os
from collections.abc import AsyncIterator
from pathlib import Path

import httpx
import pytest
from sqlalchemy import insert
from sqlalchemy.ext.asyncio import create_async_engine

from wallet import Base, Wallet, app


@pytest.fixture
async def client(tmp_path: Path) -> AsyncIterator[httpx.AsyncClient]:
    """A client of the service, whose database has one wallet with 100 cents."""
    url = os.getenv("WALLET_DATABASE", f"sqlite+aiosqlite:///{tmp_path}/wallet.db")
    engine = app.state.engine = create_async_engine(url)
    async with engine.begin() as connection:
        await connection.run_sync(Base.metadata.drop_all)
        await connection.run_sync(Base.metadata.create_all)
        await connection.execute(insert(Wallet).values(id=1, balance=100))
    transport = httpx.ASGITransport(app)
    async with httpx.AsyncClient(transport=transport, base_url="http://wallet") as client:
        yield client
    await engine.dispose()


async def test_a_payment_lowers_the_balance(client: httpx.AsyncClient) -> None:
    response = await client.post("/wallets/1/payments", params={"amount": 30})
    assert response.json() == 70


async def test_a_payment_above_the_balance_is_refused(client: httpx.AsyncClient) -> None:
    response = await client.post("/wallets/1/payments", params={"amount": 101})
    assert response.status_code == 409
