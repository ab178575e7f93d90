"""huey with its defaults, on Redis or on Postgres. Its consumer has threads as workers."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from importlib import import_module
from typing import Any, Final

from benchmarks.commits import Work

# By name: only the environment of the benchmarks has it, and type checkers need not find it.
huey: Any = import_module("huey")

THREADS: Final = 1  # the default; with four, a job costs about as much


@asynccontextmanager
async def backlog(url: str, jobs: int) -> AsyncGenerator[Work]:
    queue = huey.RedisHuey(url=url) if url.startswith("redis:") else huey.PostgresHuey(dsn=url)
    consumer = queue.create_consumer(workers=THREADS, periodic=False)
    loop = asyncio.get_running_loop()
    has_ended = asyncio.Event()

    def job(*, is_last: bool) -> None:
        if is_last:
            loop.call_soon_threadsafe(has_ended.set)

    task = queue.task()(job)

    async def enqueue() -> None:
        for number in range(1, jobs + 1):
            task(is_last=number == jobs)

    async def work_off() -> None:
        consumer.start()
        await has_ended.wait()

    yield Work(jobs, work_off, enqueue)
    consumer.stop(graceful=True)  # not measured: it waits for a second until its read times out
