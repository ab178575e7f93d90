"""A wallet service: ordinary FastAPI and SQLAlchemy."""

import os
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column


class Base(DeclarativeBase):
    """The tables of the service."""


class Wallet(Base):
    """The money of one customer, in cents."""

    __tablename__ = "wallet"

    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


app = FastAPI()
app.state.engine = create_async_engine(
    os.getenv("WALLET_DATABASE", "sqlite+aiosqlite:///wallet.db")
)
app.state.locks_rows = bool(os.getenv("WALLET_LOCKS_ROWS"))  # the fix: SELECT ... FOR UPDATE


async def new_session() -> AsyncIterator[AsyncSession]:
    """Give each request a session."""
    async with AsyncSession(app.state.engine, expire_on_commit=False) as session:
        yield session


Session = Annotated[AsyncSession, Depends(new_session)]


@app.post("/wallets/{wallet_id}/payments")
async def pay(wallet_id: int, amount: int, session: Session) -> int:
    """Take an amount out of a wallet, and return what is left."""
    # Missing: a login, and a check that the wallet belongs to the caller.
    if amount <= 0:
        raise HTTPException(422, "the amount must be positive")
    wallet = await session.get(Wallet, wallet_id, with_for_update=app.state.locks_rows)
    if wallet is None:
        raise HTTPException(404, "there is no such wallet")
    if wallet.balance < amount:
        raise HTTPException(409, "the balance is too low")
    wallet.balance -= amount
    await session.commit()
    return wallet.balance
