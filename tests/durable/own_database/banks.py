"""`Bank`: a user's database with one account, behind any driver of SQLAlchemy."""

import asyncio
import os
import threading
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import wraps
from importlib import import_module
from typing import TYPE_CHECKING, Any

import pytest
from sqlalchemy import Engine, create_engine, event, make_url, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import (
    DeclarativeBase,
    Mapped,
    MappedAsDataclass,
    Session,
    mapped_column,
    sessionmaker,
)
from sqlalchemy.util import await_only
from waiting import until

from effactor import ActorSystem, Program
from effactor.sqlalchemy import prune_transactions, transaction

if TYPE_CHECKING:
    from effactor.durable import Durable

POSTGRES = [
    pytest.param(f"postgresql+{driver}", marks=pytest.mark.process, id=driver)
    for driver in ("psycopg", "psycopg2", "asyncpg", "psycopg_async")
]
PG8000 = pytest.param("postgresql+pg8000", marks=pytest.mark.process, id="pg8000")
SQLITE = [pytest.param(f"sqlite+{driver}", id=driver) for driver in ("pysqlite", "aiosqlite")]

on_postgres = pytest.mark.parametrize("url", POSTGRES, indirect=True)
on_sqlite = pytest.mark.parametrize("url", SQLITE, indirect=True)
on_one = pytest.mark.parametrize("url", SQLITE[:1], indirect=True)


class Base(MappedAsDataclass, DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"

    id: Mapped[int] = mapped_column(primary_key=True)
    cents: Mapped[int]


def add(session: Session, cents: int = 1, account: int = 1) -> int:
    update = text("UPDATE account SET cents = cents + :cents WHERE id = :id RETURNING cents")
    return session.scalar(update, {"cents": cents, "id": account})


def reset(session: Session) -> None:
    Base.metadata.create_all(session.connection())
    session.execute(text("DELETE FROM account"))
    session.execute(text("INSERT INTO account VALUES (1, 0), (2, 0)"))


def at_commit(session: Any, moment: str, function: Callable[[Any], object]) -> None:
    """Call a function at the "before_commit" or the "after_commit" of either kind of session."""
    if hasattr(session, "at_commit"):
        session.at_commit(moment, function)
    else:
        event.listen(session, moment, function)


def driver_of(session: Any) -> Any:
    return session.driver() if hasattr(session, "driver") else session.connection().connection


async def in_a_system(body: Program[Any]) -> Any:
    async with ActorSystem() as system:
        return await system.run_free(body)


@dataclass
class Gate:
    """Holds the first who passes it, in a thread or in `run_sync`."""

    is_reached: threading.Event = field(default_factory=threading.Event)
    is_open: threading.Event = field(default_factory=threading.Event)

    def wait(self, *_: object) -> None:
        if self.is_reached.is_set():
            return
        self.is_reached.set()
        if threading.current_thread() is threading.main_thread():
            await_only(until(self.is_open.is_set))
        else:
            assert self.is_open.wait(60)


class Bank:
    """Tests write a `def` of a session, and this runs it with a sync or an async driver."""

    def __init__(self, url: str, **options: Any) -> None:
        self.url = url
        self.is_async = make_url(url).get_dialect().is_async
        self.engine: Any = (create_async_engine if self.is_async else create_engine)(url, **options)
        self.sync_engine: Engine = self.engine.sync_engine if self.is_async else self.engine
        self.sessions: Any = self.new_sessions()

    def new_sessions(self, **options: Any) -> Any:
        return (async_sessionmaker if self.is_async else sessionmaker)(self.engine, **options)

    def transaction(
        self, function: Callable[..., Any], sessions: Any = None
    ) -> Callable[..., Program[Any]]:
        @wraps(function)
        async def on_loop(session: Any, *args: object) -> object:
            return await session.run_sync(function, *args)

        return transaction(sessions or self.sessions)(on_loop if self.is_async else function)

    async def commit(self, function: Callable[[Session], Any]) -> Any:
        if self.is_async:
            async with self.sessions.begin() as session:
                return await session.run_sync(function)

        def in_thread() -> object:
            with self.sessions.begin() as session:
                return function(session)

        return await asyncio.to_thread(in_thread)

    async def create_tables(self) -> None:
        await self.commit(reset)

    async def prune(self, durable: Durable, seconds: float) -> int:
        return await prune_transactions(durable, self.sessions, seconds)

    async def value(self, query: str) -> Any:
        return await self.commit(lambda session: session.scalar(text(query)))

    async def cents(self) -> int:
        """Return the sum of all accounts, when no other transaction is open."""
        await until(lambda: self.sync_engine.pool.checkedout() == 0)
        return await self.value("SELECT sum(cents) FROM account")

    async def close(self) -> None:
        if self.is_async:
            await self.engine.dispose()
        else:
            self.engine.dispose()


@asynccontextmanager
async def opened(url: str, **options: Any) -> AsyncGenerator[Bank]:
    is_of_django = os.environ.get("BANK_LIBRARY") == "django"
    kind = import_module("durable.own_database.django_bank").DjangoBank if is_of_django else Bank
    bank = kind(url, **options)
    try:
        yield bank
    finally:
        await bank.close()
