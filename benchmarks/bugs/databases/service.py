"""A usual web service. Each endpoint has a classic race, and avoids it if `fixed` is set."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request
from redis.asyncio import Redis
from sqlalchemy import func, select, update
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"

    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


app = FastAPI()


async def new_session(request: Request) -> AsyncIterator[AsyncSession]:
    async with AsyncSession(request.app.state.engine, expire_on_commit=False) as session:
        yield session


async def the_cache(request: Request) -> Redis:
    cache: Redis = request.app.state.cache
    return cache


Session = Annotated[AsyncSession, Depends(new_session)]
Cache = Annotated[Redis, Depends(the_cache)]


@app.post("/pay/{number}")
async def pay(number: int, amount: int, session: Session, *, fixed: bool) -> None:
    """A double spend. The fix locks the row."""
    account = await session.get_one(Account, number, with_for_update=fixed or None)
    if account.balance < amount:
        raise HTTPException(409)
    account.balance -= amount
    await session.commit()


@app.post("/debit/{number}")
async def debit(number: int, amount: int, session: Session, *, fixed: bool) -> None:
    """The same double spend. SQLite locks no rows, so the fix is one conditional statement."""
    if not fixed:
        await pay(number, amount, session, fixed=False)
        return
    change = update(Account).where(Account.id == number, Account.balance >= amount)
    change = change.values(balance=Account.balance - amount)
    if await session.scalar(change.returning(Account.id)) is None:
        raise HTTPException(409)
    await session.commit()


@app.post("/transfer/{source}/{target}")
async def transfer(source: int, target: int, session: Session, *, fixed: bool) -> None:
    """A deadlock in the database. The fix locks the rows in the order of their keys."""
    numbers = sorted((source, target)) if fixed else (source, target)
    accounts = {n: await session.get_one(Account, n, with_for_update=True) for n in numbers}
    accounts[source].balance -= 1
    accounts[target].balance += 1
    await session.commit()


@app.post("/overdraw/{number}")
async def overdraw(number: int, amount: int, session: Session, *, fixed: bool) -> None:
    """Write skew: the sum of all accounts must not be negative. The fix is SERIALIZABLE."""
    level = "SERIALIZABLE" if fixed else "REPEATABLE READ"
    _ = await session.connection(execution_options={"isolation_level": level})
    change = update(Account).where(Account.id == number).values(balance=Account.balance - amount)
    try:
        total = await session.scalar(select(func.sum(Account.balance)))
        if (total or 0) < amount:
            raise HTTPException(409)
        await session.execute(change)
        await session.commit()
    except DBAPIError:
        raise HTTPException(409) from None


@app.get("/balance/{number}")
async def balance(number: int, session: Session, cache: Cache, *, fixed: bool) -> int:
    """A cache that stays stale. With the fix, a deposit moves the account to a new key."""
    version = await cache.incrby(f"version:{number}", 0) if fixed else ""
    key = f"balance:{number}:{version}"
    cached = await cache.get(key)
    if cached is not None:
        return int(cached)
    account = await session.get_one(Account, number)
    await cache.set(key, account.balance, ex=3600)
    return account.balance


@app.post("/deposit/{number}")
async def deposit(number: int, amount: int, session: Session, cache: Cache, *, fixed: bool) -> None:
    change = update(Account).where(Account.id == number).values(balance=Account.balance + amount)
    await session.execute(change)
    await session.commit()
    if fixed:
        await cache.incr(f"version:{number}")
    else:
        await cache.delete(f"balance:{number}:")
