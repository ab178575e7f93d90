"""A test for each bug. It uses the library as an application would, and arranges no order.

The tests were written with the reports at hand, so they use the feature that has the bug. Each gets
its library as an argument: only the process that searches has it installed.
"""

import asyncio
import random
import signal
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import contextmanager
from types import FrameType
from typing import Any, Final

from benchmarks.bugs.published_bugs import fakes
from benchmarks.bugs.published_bugs.fakes import HOST, WORK, server, work

Cancel = Callable[[asyncio.Task[None]], Awaitable[None]]
"""Lets the tool cancel a task at a moment of its choice, or not at all."""

SPINNING: Final = 0.2
"""Seconds of processor time after which one run counts as an endless loop."""


async def one_may_be_cancelled(cancel: Cancel, *jobs: Coroutine[Any, Any, None]) -> None:
    """Run jobs concurrently. Any one of them may be cancelled, and the others must succeed."""
    tasks = [asyncio.create_task(job) for job in jobs]
    chosen = random.choice(tasks)
    await cancel(chosen)
    await asyncio.wait(tasks)
    for task in tasks:
        if not (task is chosen and task.cancelled()):
            task.result()


@contextmanager
def no_endless_loop() -> Generator[None]:
    """Interrupt a loop without a real `await`, which neither tool can notice."""

    def interrupt(_number: int, frame: FrameType | None) -> None:
        if frame is None or not frame.f_globals["__name__"].startswith("asyncio."):
            # The library may just have taken a lock, which an error would leave held. Try again.
            signal.setitimer(signal.ITIMER_VIRTUAL, SPINNING / 100)
            return
        raise AssertionError("the event loop is blocked")

    signal.signal(signal.SIGVTALRM, interrupt)
    signal.setitimer(signal.ITIMER_VIRTUAL, SPINNING)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)


async def close_code(aiohttp: Any, _: Cancel) -> None:
    web = aiohttp.web
    code = 4001
    closers: list[asyncio.Task[None]] = []

    async def close_later(connection: Any) -> None:
        await work()
        await connection.close(code=code)

    async def chat(request: Any) -> Any:
        connection = web.WebSocketResponse()
        await connection.prepare(request)
        closers.append(asyncio.create_task(close_later(connection)))
        async for _message in connection:
            pass
        return connection

    application = web.Application()
    application.router.add_get("/", chat)
    runner = web.AppRunner(application)
    await runner.setup()
    try:
        await web.TCPSite(runner, HOST, 0).start()
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout()) as session,
            session.ws_connect(f"http://{HOST}:{runner.addresses[0][1]}/") as client,
        ):
            message = await client.receive()
        assert message.data == code, f"the client got {message}"
    finally:
        await runner.cleanup()


async def one_writer(aiorwlock: Any, _: Cancel) -> None:
    lock = aiorwlock.RWLock()
    writers = 0

    async def write() -> None:
        nonlocal writers
        await work()
        async with lock.writer_lock:
            writers += 1
            await work()
            assert writers == 1, "two writers have the lock"
            writers -= 1

    async def update() -> None:
        async with lock.reader_lock:
            await work()
        await write()

    await asyncio.gather(write(), write(), update())


async def stays_usable(guard: Any, cancel: Cancel) -> None:
    async def use() -> None:
        for _ in range(2):
            async with guard:
                await work()

    await one_may_be_cancelled(cancel, use(), use(), use())
    await use()


async def limiter(anyio: Any, cancel: Cancel) -> None:
    await stays_usable(anyio.CapacityLimiter(1), cancel)


async def lock(anyio: Any, cancel: Cancel) -> None:
    await stays_usable(anyio.Lock(), cancel)


async def cleared_cache(async_lru: Any, _: Cancel) -> None:
    async def load(key: int) -> int:
        await work()
        return key

    cached = async_lru.alru_cache(load)

    async def clear() -> None:
        await asyncio.sleep(1.5 * WORK)
        cached.cache_clear()

    jobs: list[Awaitable[object]] = [cached(1), cached(2), clear()]
    assert await asyncio.gather(*jobs) == [1, 2, None]


async def http_pool(httpcore: Any, cancel: Cancel) -> None:
    async with server(fakes.http) as port, httpcore.AsyncConnectionPool(max_connections=1) as pool:

        async def get() -> None:
            response = await pool.request("GET", f"http://{HOST}:{port}/")
            assert response.content == b"ok"

        await one_may_be_cancelled(cancel, get(), get(), get())
        await get()


async def joined_queue(janus: Any, _: Cancel) -> None:
    queue = janus.Queue()
    jobs = range(2)

    async def produce() -> None:
        for job in jobs:
            await queue.async_q.put(job)
            await work()
        await queue.async_q.join()

    async def consume() -> None:
        for _job in jobs:
            await queue.async_q.get()
            await work()
            await asyncio.to_thread(queue.sync_q.task_done)

    with no_endless_loop():
        await asyncio.gather(produce(), consume())


async def database_pool(psycopg_pool: Any, cancel: Cancel) -> None:
    pool = psycopg_pool.AsyncConnectionPool(connection_class=fakes.Postgres, min_size=1, open=False)

    async def query() -> None:
        async with pool.connection():
            await work()

    async with pool:
        await one_may_be_cancelled(cancel, query(), query(), query())
        await query()


async def own_reply(redis: Any, cancel: Cancel) -> None:
    async with server(fakes.redis) as port, redis.asyncio.Redis(host=HOST, port=port) as client:

        async def get(key: bytes) -> None:
            for _ in range(2):
                value = await client.get(key)
                assert value == key, f"asked for {key!r}, got {value!r}"

        await one_may_be_cancelled(cancel, get(b"a"), get(b"b"))
        await get(b"c")


async def last_message(websockets: Any, _: Cancel) -> None:
    async def greet(connection: Any) -> None:
        await connection.send("hello")
        await work()
        await work()

    async with websockets.serve(greet, HOST, 0, ping_interval=None) as listening:
        address = f"ws://{HOST}:{listening.sockets[0].getsockname()[1]}"
        async with websockets.connect(address, ping_interval=None) as client:
            await work()
            assert await client.recv() == "hello"
