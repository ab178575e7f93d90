"""The service with its database and its cache, as the fixtures of a test suite would make them."""

from collections.abc import Generator
from contextlib import closing, contextmanager
from typing import Final

import redis
import redis.asyncio
from httpx import ASGITransport, AsyncClient
from sqlalchemy import create_engine, delete, insert, make_url
from sqlalchemy.ext.asyncio import create_async_engine

from benchmarks.bugs.databases.service import Account, Base, app

FIRST_BALANCE: Final = 100


class Deployment:
    """The clients that all runs share.

    Attributes:
        servers: The URLs that `explore` needs.
        engine: The service's engine.
        cache: The service's client of Redis.
        sync_engine: For `reset`. It keeps its connection, so that a reset adds little to a run.
        sync_cache: The same for Redis.
    """

    def __init__(self, database_url: str, redis_url: str) -> None:
        url = make_url(database_url)
        is_sqlite = url.get_backend_name() == "sqlite"
        async_driver = "sqlite+aiosqlite" if is_sqlite else "postgresql+asyncpg"
        sync_driver = "sqlite" if is_sqlite else "postgresql+psycopg"
        self.servers: Final = [redis_url] if is_sqlite else [database_url, redis_url]
        self.engine: Final = create_async_engine(url.set(drivername=async_driver))
        # redis-py gives no types to its keyword arguments.
        self.cache: Final = redis.asyncio.Redis.from_url(redis_url)  # pyright: ignore[reportUnknownMemberType]
        self.sync_engine: Final = create_engine(url.set(drivername=sync_driver))
        self.sync_cache: Final = redis.Redis.from_url(redis_url)  # pyright: ignore[reportUnknownMemberType]

    def reset(self) -> None:
        """Leave two accounts, and an empty cache."""
        accounts = [{"id": number, "balance": FIRST_BALANCE} for number in (1, 2)]
        with self.sync_engine.begin() as connection:
            connection.execute(delete(Account))
            connection.execute(insert(Account), accounts)
        self.sync_cache.flushdb()  # pyright: ignore[reportUnknownMemberType]

    def client(self, *, fixed: bool) -> AsyncClient:
        """Return a client of the service, with the fixes or without them."""
        app.state.engine = self.engine
        app.state.cache = self.cache
        transport = ASGITransport(app)
        return AsyncClient(transport=transport, base_url="http://test", params={"fixed": fixed})

    async def disconnect(self) -> None:
        """Close the service's connections, which belong to the running loop."""
        await self.cache.connection_pool.disconnect()
        await self.engine.dispose()

    def close(self) -> None:
        self.sync_engine.dispose()
        self.sync_cache.close()


@contextmanager
def deployed(database_url: str, redis_url: str) -> Generator[Deployment]:
    """Use the service, with its table."""
    with closing(Deployment(database_url, redis_url)) as deployment:
        Base.metadata.create_all(deployment.sync_engine)
        yield deployment
