"""Start a run, signal it and read its result: in memory, by hand with asyncio, and on SQLite.

By hand, a run is a task with a queue, both in a dict. SQLite syncs each commit.
"""

import asyncio
from dataclasses import replace
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.measuring import Case, Effort, Row, at_most, compare, overhead
from effactor import ActorSystem, Do, Durable, Runs, free_wait_for_signal, program

TOPIC = "runs"

LIVE_RUNS: Final = 2000
DURABLE_RUNS: Final = 100


@program
def ride(rider: str) -> Do[str]:
    place: str = yield from free_wait_for_signal("stop")
    return rider + place


async def ride_by_hand(rider: str, signals: asyncio.Queue[str]) -> str:
    return rider + await signals.get()


async def rows(effort: Effort) -> list[Row]:
    live_runs = effort.times(LIVE_RUNS)
    durable_runs = effort.size(DURABLE_RUNS, tiny=2)
    ids = map(str, count())

    async def with_runs(runs: Runs, times: int) -> None:
        for _ in range(times):
            run = next(ids)
            await runs.start(ride("ada"), id=run)
            await runs.signal(run, "stop", "park")
            await runs.result(run)

    async def by_hand() -> None:
        queues: dict[str, asyncio.Queue[str]] = {}
        tasks: dict[str, asyncio.Task[str]] = {}
        for _ in range(live_runs):
            run = next(ids)
            queues[run] = asyncio.Queue()
            tasks[run] = asyncio.create_task(ride_by_hand("ada", queues[run]))
            await queues[run].put("park")
            await tasks.pop(run)
            del queues[run]

    with TemporaryDirectory(prefix=".bench-", dir=".") as folder:
        file = Path(folder, "runs.db")
        async with ActorSystem() as system, Durable(system, file, [ride]) as durable:
            comparison = await compare(
                effort,
                Case("memory", live_runs, partial(with_runs, system.runs, live_runs)),
                Case("by hand", live_runs, by_hand),
                Case("SQLite", durable_runs, partial(with_runs, durable, durable_runs)),
            )
    what = "start, signal and result in memory, against"
    on_sqlite = overhead(TOPIC, f"{what} Durable on SQLite", comparison, "memory", "SQLite")
    return [
        overhead(TOPIC, f"{what} a task and a queue", comparison, "memory", "by hand", baseline=16),
        replace(on_sqlite, target=at_most(0.1)),
    ]
