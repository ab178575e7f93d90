"""procrastinate with an `async def` task, and a worker that runs many jobs at once."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from importlib import import_module
from typing import Any, Final

from benchmarks.commits import COUNTDOWN, Work, step

# By name: only the environment of the benchmarks has it, and type checkers need not find it.
procrastinate: Any = import_module("procrastinate")

CONCURRENCY: Final = 100  # cheaper than 1, 10 or 30
CONNECTIONS: Final = 10  # as many as our pool has


@asynccontextmanager
async def backlog(url: str, jobs: int) -> AsyncGenerator[Work]:
    connector = procrastinate.PsycopgConnector(conninfo=url, max_size=CONNECTIONS)
    app = procrastinate.App(connector=connector)
    task = app.task(name="job")(step)

    async def enqueue() -> None:
        async with app.open_async():
            await app.schema_manager.apply_schema_async()
            await asyncio.gather(*(task.defer_async() for _ in range(jobs)))

    async def work_off() -> None:
        COUNTDOWN.restart(jobs)
        async with app.open_async():
            await app.run_worker_async(concurrency=CONCURRENCY, wait=False)
        if not COUNTDOWN.has_ended.is_set():
            raise AssertionError("procrastinate has left some jobs")

    yield Work(jobs, work_off, enqueue)
