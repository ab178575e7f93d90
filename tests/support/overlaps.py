"""Force two transactions on Postgres to overlap: one is held open just before its commit."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import NamedTuple

from postgres_node import with_search_path
from waiting import until

from effactor._internal.arguments import import_optional
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.transactions import Transaction, execute
from effactor_interpreters.storage.user_connections import OfAsyncpg

asyncpg = import_optional("these tests", "asyncpg", "asyncpg", "postgres")

_BLOCKED_BY_THIS_SESSION = """
    SELECT 1 FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY(pg_blocking_pids(pid))
"""


class Tables(NamedTuple):
    """The tables of effactor on Postgres. No replica uses them, so only the test changes them."""

    url: str
    database: PostgresDatabase

    async def write[A](self, transaction: Transaction[A]) -> A:
        """Commit a transaction."""
        return await self.database.write(lambda: transaction)

    async def value(self, query: str) -> object:
        """Return the only value that a query finds."""
        [[value]] = await self.database.read(partial(execute, query))
        return value

    async def overlap[A](self, first: Transaction[object], second: Callable[[], Awaitable[A]]) -> A:
        """Run *second* before the commit of *first*, until it has ended or waits for that commit.

        Returns:
            The result of *second*.
        """
        connection = await asyncpg.connect(with_search_path(self.url))
        try:
            async with connection.transaction():
                await self.database.write_within(OfAsyncpg(connection), lambda: first)
                running = asyncio.ensure_future(second())

                async def has_ended_or_waits() -> bool:
                    return running.done() or bool(await connection.fetch(_BLOCKED_BY_THIS_SESSION))

                await until(has_ended_or_waits)
        finally:
            await connection.close()
        return await running

    async def write_during[A](self, first: Transaction[object], second: Transaction[A]) -> A:
        """Do what `overlap` does, for two transactions."""
        return await self.overlap(first, partial(self.write, second))


@asynccontextmanager
async def new_tables(url: str) -> AsyncGenerator[Tables]:
    """Create the tables, and keep a pool of connections to them."""
    database = PostgresDatabase("test", url)
    try:
        await database.start()
        yield Tables(url, database)
    finally:
        await database.close()
