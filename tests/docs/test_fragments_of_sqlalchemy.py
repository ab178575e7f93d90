"""The engine that the page recommends for Postgres, with twice as many runs as connections."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any, Final

from fragments import define, fragment
from keepalives import Silence, silence_allowed_by
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from waiting import TIMEOUT

from effactor import ActorSystem, Do, Program, program
from effactor.durable import Durable
from effactor.sqlalchemy import transaction

RECIPE: Final = fragment("storage/postgres.md", "from sqlalchemy import make_url")
SIZE: Final = 20


def checked_backend(session: Session) -> int:
    """Check the keepalives of a session's connection, and return the id of its server process."""
    driver: Any = session.connection().connection.driver_connection
    assert silence_allowed_by(driver.fileno()) == Silence(60, 60)
    return driver.info.backend_pid


async def results_of_backlog(url: str, step: Callable[[], Program[int]]) -> set[int]:
    @program
    def job() -> Do[int]:
        return (yield from step())

    async with (
        ActorSystem(dispatchers={"free_thread": SIZE}) as system,
        Durable(system, url, [job]) as durable,
    ):
        return set(await asyncio.gather(*(durable.run(job(), id=str(n)) for n in range(2 * SIZE))))


async def test_async_steps_share_pooled_connections_with_keepalives(postgres_url: str) -> None:
    engine = define(RECIPE, URL=postgres_url, create_async_engine=create_async_engine)["engine"]
    full_pool = asyncio.Barrier(SIZE)

    @transaction(async_sessionmaker(engine))
    async def hold_connection(session: AsyncSession) -> int:
        await full_pool.wait()
        return await session.run_sync(checked_backend)

    try:
        assert len(await results_of_backlog(postgres_url, hold_connection)) == SIZE
    finally:
        await engine.dispose()


async def test_each_thread_gets_a_pooled_connection_with_keepalives(postgres_url: str) -> None:
    engine = define(RECIPE, URL=postgres_url, create_async_engine=create_engine)["engine"]
    full_pool = threading.Barrier(SIZE, timeout=TIMEOUT)
    threads: set[int] = set()

    @transaction(sessionmaker(engine))
    def hold_connection(session: Session) -> int:
        threads.add(threading.get_ident())
        full_pool.wait()
        return checked_backend(session)

    try:
        assert len(await results_of_backlog(postgres_url, hold_connection)) == SIZE
    finally:
        engine.dispose()
    assert len(threads) == SIZE
