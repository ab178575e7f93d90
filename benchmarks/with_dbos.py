"""DBOS as it comes. On SQLite that is a rollback journal with full sync, which is the default."""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from importlib import import_module
from pathlib import Path
from typing import Any

from benchmarks.on_postgres import QUEUE_WIDTH, Workflows
from benchmarks.progress import MAY_WRITE, PAUSE, Read, Start

# By name: it is in the group `bench` only, and type checkers need not find it.
DBOS: Any = import_module("dbos").DBOS

FULL_SYNC = 2
THREADS = 20  # as many as its pool has connections
QUEUE_POLL_INTERVAL = 0.05  # seconds; with its default, a queue starts runs once a second


def _nothing(number: int) -> int:
    return number


async def _async_nothing(number: int) -> int:
    return number


def _count(steps: int) -> int:
    for number in range(steps):
        _step(number)
    return steps


async def _async_count(steps: int) -> int:
    for number in range(steps):
        await _async_step(number)
    return steps


def _parent(children: int) -> int:
    handles = [DBOS.start_workflow(_workflow, 1) for _ in range(children)]
    return sum(handle.get_result() for handle in handles)


async def _async_parent(children: int) -> int:
    handles = [await DBOS.start_workflow_async(_async_workflow, 1) for _ in range(children)]
    return sum([await handle.get_result() for handle in handles])


_step = DBOS.step()(_nothing)
_async_step = DBOS.step()(_async_nothing)
_workflow = DBOS.workflow()(_count)
_async_workflow = DBOS.workflow()(_async_count)
_parent_workflow = DBOS.workflow()(_parent)
_async_parent_workflow = DBOS.workflow()(_async_parent)


@contextmanager
def launched(path: Path) -> Generator[dict[str, Callable[[int], Awaitable[int]]]]:
    """Give both of its forms: each runs a workflow with a number of steps."""
    url = f"sqlite:///{path}"
    dbos = DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    DBOS.launch()
    try:
        with dbos._sys_db.engine.connect() as connection:  # noqa: SLF001 - each has its own setting
            if connection.exec_driver_sql("PRAGMA synchronous").scalar() != FULL_SYNC:
                raise AssertionError("DBOS does not use full sync")
        yield {
            "def": lambda steps: asyncio.to_thread(_workflow, steps),
            "async def": _async_workflow,
        }
    finally:
        DBOS.destroy()


class _Queue:
    """It is registered at its first use, so that its polling adds nothing to the other loads."""

    def __init__(self) -> None:
        self._queue: Any = None
        self._registering = asyncio.Lock()

    async def _registered(self) -> Any:
        async with self._registering:
            if self._queue is None:
                self._queue = await DBOS.register_queue_async(
                    "queue",
                    global_concurrency=QUEUE_WIDTH,
                    polling_interval_sec=QUEUE_POLL_INTERVAL,
                )
        return self._queue

    async def run(self, steps: int) -> Any:
        queue = await self._registered()
        handle = await asyncio.to_thread(queue.enqueue, _workflow, steps)
        return await asyncio.to_thread(handle.get_result)

    async def run_async(self, steps: int) -> Any:
        queue = await self._registered()
        handle = await queue.enqueue_async(_async_workflow, steps)
        return await handle.get_result()


@asynccontextmanager
async def on_postgres(url: str, form: str) -> AsyncGenerator[Workflows]:
    """Give the workflows of one form: "def" or "async def"."""
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    DBOS.launch()
    try:
        if form == "async def":
            yield Workflows(_async_workflow, _async_parent_workflow, _Queue().run_async)
        else:
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(THREADS))
            yield Workflows(
                lambda steps: asyncio.to_thread(_workflow, steps),
                lambda children: asyncio.to_thread(_parent_workflow, children),
                _Queue().run,
            )
    finally:
        DBOS.destroy()


@asynccontextmanager
async def transactions(
    url: str, engine: object, function: Callable[[Any], int]
) -> AsyncGenerator[Callable[[int], Awaitable[int]]]:
    """Give a workflow of so many transactions, each of which calls a function of the session."""
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    datasource = import_module("dbos").SQLAlchemyDatasource.create(url, engine=engine)

    def in_session() -> int:
        return function(datasource.sql_session())

    def save_up(steps: int) -> int:
        for _ in range(steps):
            step()
        return steps

    step = datasource.transaction(isolation_level="READ COMMITTED")(in_session)
    workflow = DBOS.workflow()(save_up)
    DBOS.launch()
    try:
        yield lambda steps: asyncio.to_thread(workflow, steps)
    finally:
        DBOS.destroy()


def enqueuer(url: str) -> Callable[[str], object]:
    """Create the tables, and give what a web process calls to start the workflow of an id."""
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    DBOS.launch()
    DBOS.destroy()
    client = import_module("dbos").DBOSClient(system_database_url=url)
    options = {"queue_name": "queue", "workflow_name": "_count"}
    return lambda run: client.enqueue({**options, "workflow_id": run}, 1)


@contextmanager
def deduplicated_queue(url: str) -> Generator[Callable[[str], Awaitable[object]]]:
    """Give a client's function that enqueues a job unless its tenant has one."""
    DBOS(config={"name": "bench", "system_database_url": url, "log_level": "CRITICAL"})
    DBOS.launch()  # which creates the tables
    DBOS.destroy()
    client = import_module("dbos").DBOSClient(system_database_url=url)

    async def enqueue(tenant: str) -> object:
        # It blocks the loop, because the async form only adds a thread.
        options = {"workflow_name": "sync", "queue_name": "jobs", "deduplication_id": tenant}
        return client.enqueue(options)

    try:
        yield enqueue
    finally:
        client.destroy()


async def _tokens(entries: int) -> None:
    await DBOS.write_stream_async("tokens", 0.0)
    await MAY_WRITE.wait()
    for _ in range(entries):
        await asyncio.sleep(PAUSE)
        await DBOS.write_stream_async("tokens", time.monotonic())


async def _answer(entries: int) -> None:
    await _tokens_step(entries)
    await DBOS.close_stream_async("tokens")


_tokens_step = DBOS.step()(_tokens)
_answer_workflow = DBOS.workflow()(_answer)


@asynccontextmanager
async def stream_writer(url: str) -> AsyncGenerator[Start]:
    async def start(run: str, entries: int) -> None:
        with import_module("dbos").SetWorkflowID(run):
            await DBOS.start_workflow_async(_answer_workflow, entries)

    async with on_postgres(url, "async def"):
        yield start


@asynccontextmanager
async def stream_reader(url: str) -> AsyncGenerator[Read]:
    client = import_module("dbos").DBOSClient(system_database_url=url, use_listen_notify=True)
    try:
        yield lambda run: client.read_stream_async(run, "tokens")
    finally:
        client.destroy()
