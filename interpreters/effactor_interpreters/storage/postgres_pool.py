"""`ConnectionPool`: the pool of asyncpg, for a database that outlives loops and survives forks.

Invariants:

* Nothing lives in a session, which a pooler may change between two transactions. So a connection
  is not reset when it comes back.
* A connection on which a statement has failed or was canceled is cut. asyncpg would wait for the
  server to confirm the cancellation, which a frozen server never does.
* A forked child makes its own connections, and leaves those of its parent alone.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Protocol, final

from effactor_interpreters.storage.forks import never_finalize, watch_forks

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from contextlib import AbstractAsyncContextManager

    from effactor_interpreters.storage.transactions import Row


class AsyncpgConnection(Protocol):
    """What effactor uses of a connection of asyncpg, which has no type hints."""

    async def execute(self, query: str, /, *, timeout: float) -> object:
        """Run statements without parameters."""

    async def fetch(self, query: str, /, *arguments: object, timeout: float) -> Sequence[Row]:
        """Run one statement, and return its rows."""
        ...

    async def fetchmany(
        self, query: str, arguments: Sequence[Sequence[object]], /, *, timeout: float
    ) -> Sequence[Row]:
        """Run one statement for each of the arguments, and return all rows."""
        ...

    def transaction(self) -> AbstractAsyncContextManager[object]:
        """Begin a transaction, or a savepoint inside of one."""
        ...

    async def add_listener(self, channel: str, callback: Callable[..., None], /) -> None:
        """Call a function for each NOTIFY."""

    def add_termination_listener(self, callback: Callable[..., None], /) -> None:
        """Call a function when the connection has ended."""

    def terminate(self) -> None:
        """Cut the connection."""


class _AsyncpgPool(Protocol):
    async def acquire(self, *, timeout: float) -> AsyncpgConnection: ...
    async def release(self, connection: AsyncpgConnection, /) -> None: ...
    async def expire_connections(self) -> None: ...
    def terminate(self) -> None: ...


async def _keep_session(_connection: object) -> None:
    """Take the place of asyncpg's reset, which would be one more statement for each step."""


@final
class ConnectionPool:
    """Lends connections. It makes them when they are needed."""

    def __init__(self, create_pool: Callable[..., Awaitable[Any]], size: int) -> None:
        """*create_pool* is that of asyncpg, with the URL and its options."""
        self._create_pool = create_pool
        self._size = size
        self._pool: _AsyncpgPool | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._borrowers = 0
        self._is_closed = False
        watch_forks(self)

    async def acquire(self, timeout: float) -> AsyncpgConnection:
        """Borrow a connection. Give it back with `release` or `cut`."""
        loop = asyncio.get_running_loop()
        if self._pool is None or self._loop is not loop:
            self._terminate()
            # Without connections to make, this does not wait. So no other task makes a second pool.
            pool: _AsyncpgPool = await self._create_pool(
                min_size=0, max_size=self._size, reset=_keep_session
            )
            self._pool = pool
            self._loop = loop
        self._borrowers += 1
        try:
            return await self._pool.acquire(timeout=timeout)
        except BaseException:
            self._borrower_left()
            raise

    async def release(self, connection: AsyncpgConnection) -> None:
        """Take back a connection that is in no transaction."""
        try:
            if self._pool is not None:
                await self._pool.release(connection)
        finally:
            self._borrower_left()

    def cut(self, connection: AsyncpgConnection) -> None:
        """End a borrowed connection at once, which also undoes its transaction."""
        # asyncpg refuses each call on a connection that the server has closed already.
        with suppress(Exception):
            connection.terminate()
        self._borrower_left()

    async def expire(self) -> None:
        """Replace all connections: what has ended one has usually ended the others, too."""
        if self._pool is not None:
            await self._pool.expire_connections()

    def open(self) -> None:
        """Keep idle connections again, after `close`."""
        self._is_closed = False

    def close(self) -> None:
        """End the connections when none is borrowed any more. Later ones are not kept open."""
        self._is_closed = True
        if not self._borrowers:
            self._terminate()

    def after_fork(self) -> None:
        """Leave the connections to the parent."""
        if self._pool is not None:
            never_finalize(self._pool)
        self._pool = None
        self._borrowers = 0

    def _borrower_left(self) -> None:
        self._borrowers = max(0, self._borrowers - 1)  # after a fork, the count began anew
        if self._is_closed and not self._borrowers:
            self._terminate()

    def _terminate(self) -> None:
        pool = self._pool
        self._pool = None
        if pool is not None:
            with suppress(RuntimeError):  # its loop is closed
                pool.terminate()
