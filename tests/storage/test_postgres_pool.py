"""The line for the connections of Postgres, with virtual time and a fake of asyncpg's pool."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from effactor.interpreters import simulate
from effactor_interpreters.storage.postgres_pool import ConnectionPool

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

TIMEOUT = 10


class PoolOfOne:
    """As in asyncpg, the connections are in a queue, where a newcomer can overtake."""

    def __init__(self) -> None:
        self.idle: asyncio.LifoQueue[object] = asyncio.LifoQueue()
        self.idle.put_nowait(object())

    async def acquire(self) -> object:
        return await self.idle.get()

    async def release(self, connection: object, *, timeout: float) -> None:
        self.idle.put_nowait(connection)


async def create_pool(**_options: object) -> PoolOfOne:
    return PoolOfOne()


async def use(pool: ConnectionPool, seconds: float) -> None:
    connection = await pool.acquire(TIMEOUT)
    await asyncio.sleep(seconds)
    await pool.release(connection)


def with_a_pool(scenario: Callable[[ConnectionPool], Awaitable[object]]) -> Any:
    async def run() -> object:
        return await scenario(ConnectionPool(create_pool, 1))

    result = simulate(run)
    assert result.ok, result.error
    return result.value


def test_a_long_line_is_served_in_order_and_without_a_timeout() -> None:
    served: list[int] = []

    async def use_twice(pool: ConnectionPool, number: int) -> None:
        for _ in range(2):
            await use(pool, TIMEOUT / 2)
            served.append(number)

    with_a_pool(lambda pool: asyncio.gather(*(use_twice(pool, number) for number in range(5))))
    assert served[:5] == served[5:]


def test_the_whole_line_times_out_together_if_the_server_is_silent() -> None:
    async def scenario(pool: ConnectionPool) -> float:
        await pool.acquire(TIMEOUT)
        for waiter in [asyncio.create_task(use(pool, 0)) for _ in range(5)]:
            with pytest.raises(TimeoutError):
                await waiter
        return asyncio.get_running_loop().time()

    assert with_a_pool(scenario) == pytest.approx(TIMEOUT)


@pytest.mark.parametrize("has_its_turn", [False, True])
def test_a_cancelled_borrower_passes_its_turn_on(has_its_turn: bool) -> None:
    async def scenario(pool: ConnectionPool) -> None:
        connection = await pool.acquire(TIMEOUT)
        first = asyncio.create_task(use(pool, 0))
        second = asyncio.create_task(use(pool, 0))
        await asyncio.sleep(1)
        first.cancel()
        if not has_its_turn:
            await asyncio.wait([first])
        await pool.release(connection)
        await second

    with_a_pool(scenario)
