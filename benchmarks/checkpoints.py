"""A checkpoint against a step, on SQLite and on Postgres; both sync each commit.

The function does nothing. The processor time of Postgres is included.
"""

import time
from collections.abc import Callable
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.durable import MILLI, counting, nothing
from benchmarks.measuring import RATIO_MARGIN, Comparison, Effort, Row, at_most
from benchmarks.on_postgres import SETTINGS, Server, support
from effactor import ActorSystem, Do, free_call, program
from effactor.durable import Durable
from effactor.programs import checkpoint

TOPIC = "checkpoints"

CALLS: Final = 200


async def make_calls(calls: int) -> int:
    for number in range(calls):
        await checkpoint("nothing", nothing, number)
    return calls


@program
def in_one_step(calls: int) -> Do[int]:
    return (yield from free_call(make_calls, calls))


async def rows(effort: Effort) -> list[Row]:
    with TemporaryDirectory(prefix=".bench-", dir=".") as folder:
        on_file = await _costs(effort, "SQLite", str(Path(folder, "runs.db")), time.process_time)
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:
        server = Server(node.new_database(), node.process.pid)
        return [on_file, await _costs(effort, "Postgres", server.url, server.processor_time)]


async def _costs(
    effort: Effort, engine: str, where: str, processor_time: Callable[[], float]
) -> Row:
    calls = effort.size(CALLS, tiny=2)
    ways = {"step": counting, "checkpoint": in_one_step}
    processor = Comparison({name: [] for name in ways}, {})
    ids = map(str, count())
    async with ActorSystem() as system, Durable(system, where, [*ways.values()]) as durable:
        for way in ways.values():
            await durable.run(way(20), id=next(ids))  # prepares the statements
        for _ in range(effort.repetitions):
            for name, way in ways.items():
                used_before = processor_time()
                await durable.run(way(calls), id=next(ids))
                processor.samples[name].append((processor_time() - used_before) / calls)
    what = f"a checkpoint against a step, {engine}, CPU time"
    detail = f"{processor.seconds('checkpoint') * MILLI:.2g} ms"
    target = at_most(0.5, RATIO_MARGIN)
    return Row(TOPIC, what, processor.ratio("checkpoint", "step"), "x", detail, target)
