"""The pool of connections to Postgres, with virtual time and a fake server."""

import asyncio
import os
import warnings
import weakref
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

import pytest
from lives import simulated

from effactor.interpreters import simulate
from effactor_interpreters.storage.postgres.pool import (
    TOO_MANY_CONNECTIONS,
    AsyncpgConnection,
    ConnectionPool,
)

TIMEOUT = 10


class ServerIsFull(Exception):
    sqlstate = TOO_MANY_CONNECTIONS


class Connection:
    def __init__(self) -> None:
        self.is_open = True
        self.has_transaction = False

    def is_closed(self) -> bool:
        return not self.is_open

    def is_in_transaction(self) -> bool:
        return self.has_transaction

    def terminate(self) -> None:
        if not self.is_open:
            raise RuntimeError("the connection has already ended")
        self.is_open = False


class Server:
    """Accepts up to *limit* connections at once, and takes *delay* seconds to answer each."""

    def __init__(self, limit: int = 100, delay: float = 0) -> None:
        self.made: list[Connection] = []
        self.attempts = 0
        self.error: Exception | None = None
        self._limit = limit
        self._delay = delay

    @property
    def open(self) -> list[Connection]:
        return [connection for connection in self.made if connection.is_open]

    async def connect(self) -> Any:  # the pool needs only a part of `AsyncpgConnection`
        self.attempts += 1
        await asyncio.sleep(self._delay)
        if self.error is not None:
            raise self.error
        if len(self.open) >= self._limit:
            raise ServerIsFull
        self.made.append(Connection())
        return self.made[-1]


async def use(pool: ConnectionPool, seconds: float) -> None:
    connection = await pool.acquire(TIMEOUT)
    await asyncio.sleep(seconds)
    pool.release(connection)


def with_a_pool(scenario: Callable[[ConnectionPool], Awaitable[object]]) -> Any:
    async def run() -> object:
        return await scenario(ConnectionPool(Server().connect, 1))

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
        pool.release(connection)
        await second

    with_a_pool(scenario)


@simulated
async def test_connections_that_are_no_longer_needed_are_closed_after_five_idle_minutes() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 3)
    await asyncio.gather(use(pool, 1), use(pool, 100), use(pool, 200))
    counts: list[int] = []
    for _ in range(5):  # at 200, 290, 380, 470 and 560 seconds
        await use(pool, 0)
        counts.append(len(server.open))
        await asyncio.sleep(90)
    assert counts == [3, 3, 2, 1, 1]
    assert len(server.made) == 3


@pytest.mark.parametrize("is_reserved", [False, True])
@simulated
async def test_only_a_reserved_connection_outlasts_five_idle_minutes(is_reserved: bool) -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 1, is_reserved=is_reserved)
    for seconds_in_use in 0, 1000, 0:
        await use(pool, 0)
        await use(pool, seconds_in_use)
        await asyncio.sleep(299)
        assert server.open
        await asyncio.sleep(2)
        assert bool(server.open) is is_reserved


async def test_all_releases_share_one_timer_which_keeps_no_variable_of_a_caller() -> None:
    loop: Any = asyncio.get_running_loop()  # only a private list has its timers
    ContextVar[str]("request").set("large")
    pool = ConnectionPool(Server().connect, 1)
    for _ in range(3):
        await use(pool, 0)
    [idle_timer] = [timer for timer in loop._scheduled if timer.when() > loop.time() + 200]
    assert not any(timer._context for timer in loop._scheduled)
    pool.close()
    assert idle_timer.cancelled()


@simulated
async def test_idle_connections_that_are_known_to_be_closed_are_skipped() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 3)
    await asyncio.gather(use(pool, 1), use(pool, 2), use(pool, 3))
    for connection in server.made:
        connection.terminate()
    assert not (await pool.acquire(TIMEOUT)).is_closed()


@simulated
async def test_a_connection_with_an_open_transaction_is_closed_when_it_is_released() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 1)
    connection = await pool.acquire(TIMEOUT)
    server.made[0].has_transaction = True
    pool.release(connection)
    assert not server.open


@simulated
async def test_expiry_closes_idle_connections_at_once_and_the_others_when_released() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 2)
    connection = await pool.acquire(TIMEOUT)
    await use(pool, 0)
    pool.expire()
    assert server.open == server.made[:1]
    pool.release(connection)
    assert not server.open
    await use(pool, 0)
    assert server.open
    await asyncio.sleep(301)
    assert not server.open


@pytest.mark.parametrize("is_cancelled", [False, True])
@simulated
async def test_a_pool_that_is_closed_while_it_connects_keeps_nothing(is_cancelled: bool) -> None:
    server = Server(delay=2)
    pool = ConnectionPool(server.connect, 2)
    connection = await pool.acquire(TIMEOUT)
    connecting = asyncio.create_task(use(pool, 0))
    await asyncio.sleep(1)
    pool.release(connection)
    pool.close()
    if is_cancelled:
        connecting.cancel()
    await asyncio.wait([connecting])
    assert not server.open


@simulated
async def test_refused_borrowers_are_served_in_order() -> None:
    pool = ConnectionPool(Server(limit=1).connect, 5)
    served: list[int] = []

    async def use_twice(number: int) -> None:
        await asyncio.sleep(number / 10)
        for _ in range(2):
            await use(pool, 1)
            served.append(number)

    await asyncio.gather(*map(use_twice, range(4)))
    assert served == [0, 1, 2, 3] * 2


@simulated
async def test_a_refused_borrower_takes_a_connection_that_was_released_meanwhile() -> None:
    pool = ConnectionPool(Server(limit=1, delay=2).connect, 2)
    await use(pool, 0)
    await asyncio.gather(use(pool, 1), use(pool, 1))


@pytest.mark.parametrize(("error", "in_use"), [(OSError(), 1), (ServerIsFull(), 0)])
@simulated
async def test_a_borrower_gets_the_error_unless_a_connection_of_the_pool_can_help(
    error: Exception, in_use: int
) -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 3)
    pool.abort(await pool.acquire(TIMEOUT))
    await use(pool, 0)
    server.made[-1].terminate()  # while it is idle
    for _ in range(in_use):
        await pool.acquire(TIMEOUT)
    server.error = error
    with pytest.raises(type(error)) as raised:
        await pool.acquire(TIMEOUT)
    assert raised.value is error


@simulated
async def test_a_full_server_is_asked_again_only_when_no_refused_borrower_waits() -> None:
    server = Server(limit=1)
    pool = ConnectionPool(server.connect, 3)
    await pool.acquire(TIMEOUT)
    for attempts in 2, 3:
        refused: list[asyncio.Task[None]] = []
        for _ in range(2):
            refused.append(asyncio.create_task(use(pool, 0)))
            await asyncio.sleep(1)
        assert server.attempts == attempts
        for task in refused:
            task.cancel()
        await asyncio.wait(refused)
        assert all(task.cancelled() for task in refused)


@pytest.mark.parametrize("size", [2, 1], ids=["full server", "full pool"])
@pytest.mark.parametrize("end", ["aborted", "broken"])
@simulated
async def test_the_end_of_a_connection_makes_room_for_a_borrower(size: int, end: str) -> None:
    server = Server(limit=1)
    pool = ConnectionPool(server.connect, size)
    connection = await pool.acquire(TIMEOUT)
    waiting = asyncio.create_task(pool.acquire(TIMEOUT))
    await asyncio.sleep(1)
    if end == "aborted":
        pool.abort(connection)
    else:
        connection.terminate()
        pool.release(connection)
    assert server.open == []
    assert [await waiting] == server.open


@simulated
async def test_a_closed_pool_shares_connections_until_its_last_use_and_can_be_reopened() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 2)
    pool.close()
    connection = await pool.acquire(TIMEOUT)
    await use(pool, 0)
    assert len(server.open) == 2
    pool.abort(connection)
    assert not server.open
    pool.open()
    await use(pool, 0)
    assert server.open


@simulated
async def test_a_forked_child_neither_uses_nor_closes_the_connections_of_its_parent() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 2)
    connection = await pool.acquire(TIMEOUT)
    await use(pool, 0)
    pool.after_fork()
    await use(pool, 0)
    pool.release(connection)
    pool.close()
    assert [made.is_open for made in server.made] == [True, True, False]


async def test_a_forked_child_forgets_a_connection_but_does_not_finalize_it() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 1)
    await pool.acquire(TIMEOUT)
    connection = weakref.ref(server.made.pop())
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        child = os.fork()  # since Python 3.12, it warns in a process with threads
    if not child:
        os._exit(pool.is_in_use or connection() is None)
    assert await asyncio.to_thread(os.waitpid, child, 0) == (child, 0)


@pytest.mark.parametrize("limit", [1, 2], ids=["full server", "full pool"])
@pytest.mark.parametrize("victim", range(3))
@simulated
async def test_a_cancellation_at_any_await_loses_no_connection(limit: int, victim: int) -> None:
    async def borrow(pool: ConnectionPool) -> None:
        connection = await pool.acquire(TIMEOUT)
        try:
            await asyncio.sleep(0)
            await asyncio.sleep(0)
        finally:
            pool.release(connection)

    for iterations in range(20):
        server = Server(limit)
        pool = ConnectionPool(server.connect, 2)
        tasks = [asyncio.create_task(borrow(pool)) for _ in range(3)]
        for _ in range(iterations):
            await asyncio.sleep(0)
        tasks.pop(victim).cancel()
        await asyncio.gather(*tasks)
        await asyncio.sleep(1)
        assert not pool.is_in_use
        pool.close()
        assert not server.open


def test_a_new_event_loop_gets_new_connections_and_no_more_than_the_size() -> None:
    server = Server()
    pool = ConnectionPool(server.connect, 2)

    async def on_the_first_loop() -> AsyncpgConnection:
        connection = await pool.acquire(TIMEOUT)
        await use(pool, 0)
        return connection

    async def on_the_second_loop() -> None:
        await use(pool, 0)
        pool.abort(abandoned)
        await asyncio.gather(*(use(pool, 0) for _ in range(4)))

    abandoned = asyncio.run(on_the_first_loop())
    asyncio.run(on_the_second_loop())
    assert [connection.is_open for connection in server.made] == [False, False, True, True]
