"""The tables of the service. `python models.py` creates them, in place of your migrations."""

import asyncio
import os
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from datetime import date

from sqlalchemy import ForeignKey
from sqlalchemy.ext.asyncio import AsyncEngine, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

sessions = async_sessionmaker()  # `connect` gives it an engine


class Base(DeclarativeBase):
    pass


class Customer(Base):
    __tablename__ = "customers"

    name: Mapped[str] = mapped_column(primary_key=True)
    renews_on: Mapped[int] = mapped_column(index=True)  # the day of the month
    cents: Mapped[int]  # the price of a month
    months_paid: Mapped[int] = mapped_column(default=0)


class Invoice(Base):
    __tablename__ = "invoices"

    id: Mapped[str] = mapped_column(primary_key=True)  # also the id of its run
    day: Mapped[date] = mapped_column(index=True)
    customer: Mapped[str] = mapped_column(ForeignKey(Customer.name))
    cents: Mapped[int]
    attempts: Mapped[int] = mapped_column(default=0)
    state: Mapped[str] = mapped_column(default="open")  # then "paid" or "declined"


def database_url() -> str:
    """For Postgres, set DATABASE_URL=postgresql+asyncpg://..."""
    return os.environ.get("DATABASE_URL", "sqlite+aiosqlite:///billing.db")


@asynccontextmanager
async def connect(url: str) -> AsyncGenerator[AsyncEngine]:
    engine = create_async_engine(url)
    sessions.configure(bind=engine)
    try:
        yield engine
    finally:
        await engine.dispose()


async def create_tables(url: str, *customers: Customer) -> None:
    async with connect(url) as engine:
        async with engine.begin() as connection:
            await connection.run_sync(Base.metadata.create_all)
        async with sessions.begin() as session:
            session.add_all(customers)


if __name__ == "__main__":
    asyncio.run(create_tables(database_url()))
