"""Two payments race for one balance. These tests use SQLite, and demo_database.py Postgres."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import httpx
from sqlalchemy import delete, insert
from sqlalchemy.ext.asyncio import create_async_engine

from effactor.interpreters import Verdict, explore
from wallet import Base, Wallet, app


async def reset() -> None:
    """Leave one wallet with 100 cents. This runs before each schedule."""
    async with app.state.engine.begin() as connection:
        await connection.run_sync(Base.metadata.create_all)
        await connection.execute(delete(Wallet))
        await connection.execute(insert(Wallet).values(id=1, balance=100))


async def a_balance_is_spent_once() -> None:
    """Send two payments of the whole balance at the same time."""
    transport = httpx.ASGITransport(app)
    async with httpx.AsyncClient(transport=transport, base_url="http://wallet") as client:
        payments = [client.post("/wallets/1/payments", params={"amount": 100}) for _ in range(2)]
        responses = await asyncio.gather(*payments)
    assert sorted(each.status_code for each in responses) == [200, 409], "paid twice"


def search(url: str, *, locks_rows: bool, servers: Sequence[str] = ()) -> Verdict:
    """Point the service at a database, and explore the payments."""
    app.state.engine = create_async_engine(url)
    app.state.locks_rows = locks_rows
    return explore(a_balance_is_spent_once, schedules=100, servers=servers, reset=reset)


def test_the_double_spend_is_found(tmp_path: Path) -> None:
    verdict = search(f"sqlite+aiosqlite:///{tmp_path}/wallet.db", locks_rows=False)
    assert verdict.failure is not None
    assert "paid twice" in str(verdict.failure.error)
    assert "committed `UPDATE wallet SET balance=0 WHERE id = 1`" in verdict.failure.conflict


def test_for_update_does_not_help_on_sqlite_which_has_no_row_locks(tmp_path: Path) -> None:
    verdict = search(f"sqlite+aiosqlite:///{tmp_path}/wallet.db", locks_rows=True)
    assert "paid twice" in str(verdict)
