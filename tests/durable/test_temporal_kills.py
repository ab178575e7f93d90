"""Real workers of Temporal are killed in the middle of their steps. See `make chaos-temporal`."""

from __future__ import annotations

import asyncio
import sys
from asyncio.subprocess import PIPE, Process
from typing import TYPE_CHECKING
from uuid import uuid4

import temporal_worker
from effort import scaled
from lives import Book, Read, process, ticking, until
from temporal_servers import connected, replay
from temporal_worker import rounds

from effactor import ActorSystem, free_ask, virtual
from effactor.interpreters import Durable

if TYPE_CHECKING:
    from temporal_node import TemporalNode


async def test_killed_workers_cause_no_wrong_result(
    temporal_server: TemporalNode, postgres_url: str
) -> None:
    url = temporal_server.new_url()
    kills = scaled(2)
    ids = [uuid4().hex for _ in range(24)]
    workers: list[Process] = []
    readers: list[asyncio.Task[None]] = []
    busy: dict[int, Process] = {}  # the worker that was killed in a step of each round

    async def start_worker() -> None:
        command = sys.executable, temporal_worker.__file__, url, postgres_url
        workers.append(await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE))
        readers.append(asyncio.create_task(read(workers[-1])))

    async def read(worker: Process) -> None:
        assert worker.stdout is not None
        async for line in worker.stdout:
            if int(line) not in busy:
                busy[int(line)] = worker
                worker.kill()
                return

    try:
        for _ in range(2):
            await start_worker()
        async with ActorSystem() as system:
            durable = Durable(system, url, [rounds])
            for run, run_id in enumerate(ids):
                await durable.start(rounds(run, kills), id=run_id)
            for round_ in range(kills):
                await asyncio.gather(*(durable.signal(run_id, "go") for run_id in ids))
                await until(lambda: round_ in busy)  # noqa: B023 - it is awaited at once
                await start_worker()
            client = await connected(url)
            for run_id in ids:
                await ticking(client.get_workflow_handle(run_id).result())
    finally:
        for worker in workers:
            if worker.returncode is None:
                worker.kill()
            await worker.wait()
            assert worker.stdin is not None
            worker.stdin.close()
        await asyncio.gather(*readers)

    async with process(rounds, path=url, store=postgres_url) as durable:
        for run, run_id in enumerate(ids):
            assert await durable.run(rounds(run, kills), id=run_id) == list(range(kills))
    async with ActorSystem(store=postgres_url) as system:
        books = [await system.run_free(free_ask(virtual(Book, str(n)), Read())) for n in range(4)]
    notes = [note for book in books for note in book]
    assert sorted(notes) == sorted(f"{run}.{n}" for run in range(24) for n in range(kills))
    await replay(url, ids)
