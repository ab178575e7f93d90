"""Real workers are killed under children, limits, reminders, bugs and repairs."""

import asyncio
from asyncio.subprocess import PIPE, Process
from contextlib import suppress
from itertools import accumulate
from uuid import uuid4

import pytest
from durable import temporal_worker
from durable.temporal_worker import REMINDERS, ROOM, VISITS, remind, rounds, short_timeouts
from effort import scaled
from lives import Read, ticking
from postgres_node import PostgresNode
from run_module import command_for
from temporal_node import TemporalNode
from temporal_servers import replay
from waiting import until

from effactor import ActorSystem
from effactor.durable import Durable

pytestmark = pytest.mark.campaign


async def test_killed_workers_cause_no_wrong_result(
    temporal_server: TemporalNode, postgres_server: PostgresNode, postgres_url: str
) -> None:
    url = temporal_server.new_url()
    kills = scaled(2)
    ids = [uuid4().hex for _ in range(8)]
    names = sorted(f"{run_id}.{round_}" for run_id in ids for round_ in range(kills))
    workers: list[Process] = []
    readers: list[asyncio.Task[None]] = []
    busy: dict[int, Process] = {}  # the worker that was killed in each round

    async def start_worker() -> None:
        command = *command_for(temporal_worker.__name__), url, postgres_url
        workers.append(await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE))
        readers.append(asyncio.create_task(read(workers[-1])))

    async def read(worker: Process) -> None:
        assert worker.stdout is not None
        async for line in worker.stdout:
            # Temporal's own warnings, as of a task that has timed out, go to the same stream.
            if line.strip().isdigit() and int(line) not in busy:
                busy[int(line)] = worker
                worker.kill()
                return

    async def keep_repairing(durable: Durable) -> None:
        while True:
            await asyncio.sleep(0.5)
            for status in await durable.runs("stuck", program="child"):
                with suppress(ValueError):  # it has been resumed already
                    await durable.resume(status.id)

    try:
        for _ in range(2):
            await start_worker()
        async with ActorSystem() as system, asyncio.TaskGroup() as staff:
            durable = Durable(system, url, [rounds])
            operator = staff.create_task(keep_repairing(durable))
            with short_timeouts():
                for run_id in ids:
                    await durable.start(rounds(run_id, kills), id=run_id)
            for round_ in range(kills):
                await asyncio.gather(*(durable.signal(run_id, "go") for run_id in ids))
                await until(lambda: round_ in busy)  # noqa: B023 - it is awaited at once
                await start_worker()

            async def have_all_succeeded() -> bool:
                return len(await durable.runs("succeeded", program=rounds)) >= len(ids)

            # Until then, `result` may raise for a child that the operator has not resumed yet.
            await until(have_all_succeeded)
            for run_id in ids:
                assert await ticking(durable.result(run_id)) == list(range(kills))

            async def have_all_ended() -> bool:
                return len(await durable.runs("succeeded", program=remind)) >= len(names)

            await until(have_all_ended)
            operator.cancel()
    finally:
        for worker in workers:
            if worker.returncode is None:
                worker.kill()
            await worker.wait()
            assert worker.stdin is not None
            worker.stdin.close()
        await asyncio.gather(*readers)

    async with ActorSystem(store=postgres_url) as system:
        visits = await system.ask(VISITS, Read())
        reminders = await system.ask(REMINDERS, Read())
    assert sorted(reminders) == names
    assert sorted(visits) == [sign + name for sign in "+-" for name in names]
    inside = accumulate(1 if note.startswith("+") else -1 for note in visits)
    assert max(inside) <= ROOM.size
    assert postgres_server.sql("SELECT * FROM effactor_tickets", postgres_url) == []
    await replay(url, ids)
