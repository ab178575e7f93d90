"""`@transaction` keeps the parameters after the session, and the result."""

from typing import assert_type

from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import Session, sessionmaker

from effactor import Do, Program, program
from effactor.sqlalchemy import transaction


@transaction(sessionmaker[Session]())
def book(session: Session, order: str, *, cents: int = 0) -> int:
    return cents


@transaction(async_sessionmaker[AsyncSession]())
async def names(session: AsyncSession, limit: int) -> list[str]:
    return []


@program
def both() -> Do[None]:
    assert_type((yield from book("order-7", cents=5)), int)
    assert_type((yield from names(limit=3)), list[str])


def calls() -> None:
    assert_type(book("order-7"), Program[int])
    assert_type(names(3), Program[list[str]])
    book(7)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    names()  # type: ignore[call-arg]  # pyright: ignore[reportCallIssue]


async def on_loop(session: AsyncSession) -> None: ...


def wrong_kind(sessions: sessionmaker[Session]) -> None:
    transaction(sessions)(on_loop)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
