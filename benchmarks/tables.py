"""The state of stream agents on Kafka: what a large table, a join and idle agents cost.

The server is that of `on_kafka.py`. Each sample has new processes, which restore the table. Their
time is processor time, from the start of Python until all of them have partitions and answer.
"""

import asyncio
import json
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from runpy import run_path
from statistics import median
from typing import Final
from uuid import uuid4

import psutil  # type: ignore[import-untyped]

from benchmarks.measuring import MEMORY_MARGIN, TIME_MARGIN, Effort, Row, at_most
from benchmarks.on_kafka import filled
from benchmarks.table_workers import Counting, Order, Usage, counting
from effactor.brokers import KafkaBroker
from effactor.stream_agents import App, StreamT

TOPIC = "tables"

ROOT: Final = Path(__file__).parents[1]
WORKER: Final = (sys.executable, "-m", "benchmarks.table_workers")
KEYS: Final = 300_000
PARTITIONS: Final = 6
WORKERS: Final = 3
IDLE_AGENTS: Final = 10
IDLE_SECONDS: Final = 10
JOINED_EVENTS: Final = 1_000_000
ASKED: Final = [f"customer {number}" for number in range(60)]  # some are in each partition


async def rows(effort: Effort) -> list[Row]:
    """Start the workers a third as often as elsewhere, and run the join once."""
    node = run_path(str(ROOT / "tests" / "support" / "kafka_node.py"))
    with node["any_kafka"]() as server:
        return [
            *await large_table(server.address, effort),
            join(server.address, effort),
            *await idle(server.address, effort.size(IDLE_SECONDS, tiny=0.1)),
        ]


async def idle(server: str, seconds: float) -> list[Row]:
    """Measure this process while agents with a table each wait for events."""
    app = App(uuid4().hex, broker=KafkaBroker(server))

    async def read(events: StreamT[int]) -> None:
        async for _ in events:
            pass

    agents = [
        app.agent(name=f"agent-{number}", tables=[app.Table(f"table-{number}", default=int)])(read)
        for number in range(IDLE_AGENTS)
    ]
    process = psutil.Process()
    threads_before = process.num_threads()
    async with app:
        await asyncio.gather(*(agent.cast(1, key="a") for agent in agents))
        await asyncio.sleep(seconds)  # the groups form
        began = time.process_time()
        await asyncio.sleep(seconds)
        share = 100 * (time.process_time() - began) / seconds
        threads = process.num_threads() - threads_before
    what = f"{IDLE_AGENTS} idle agents"
    return [
        Row(TOPIC, f"threads of {what}", threads, "threads", ""),
        Row(TOPIC, f"processor time of {what}", share, "% of a core", ""),
    ]


async def large_table(server: str, effort: Effort) -> list[Row]:
    """Fill a table, and measure the worker that needs most when several share it."""
    keys = max(len(ASKED), effort.times(KEYS))
    client = counting(server, filled(server, keys, keys=keys, partitions=PARTITIONS))
    try:
        await usage_of_workers(client, server, 1)  # which fills the table
        repetitions = range(max(1, effort.repetitions // 3))
        samples = [await usage_of_workers(client, server, WORKERS) for _ in repetitions]
        of_one_key = await cost_of_a_key(client, server, keys)
        totals = await client.totals.snapshot()
    finally:
        await client.app.stop()
    lost = keys - sum(total == 1 for total in totals.values())
    lost += sum(usage.total != 1 for sample in samples for usage in sample)
    memory = median(max(usage.memory for usage in sample) for sample in samples) / 1e6
    peak = median(max(usage.peak_memory for usage in sample) for sample in samples) / 1e6
    seconds = median(max(usage.seconds for usage in sample) for sample in samples)
    what = f"each of {WORKERS} workers with a table of {keys:,} keys"
    peak_detail = f"{peak:.0f} MB at its peak"
    return [
        Row(
            TOPIC,
            f"memory of {what}",
            memory,
            "MB",
            peak_detail,
            at_most(75, MEMORY_MARGIN),
            lost=lost,
        ),
        Row(
            TOPIC, f"start of {what}", seconds, "s", "of processor time", at_most(1.9, TIME_MARGIN)
        ),
        *of_one_key,
    ]


async def cost_of_a_key(client: Counting, server: str, keys: int) -> list[Row]:
    """Compare a worker that restores the whole table with a worker whose table is empty."""
    full = max(await usage_of_workers(client, server, 1), key=lambda usage: usage.seconds)
    other = counting(server, filled(server, 0, partitions=PARTITIONS))
    try:
        empty = max(await usage_of_workers(other, server, 1), key=lambda usage: usage.seconds)
    finally:
        await other.app.stop()
    size = (full.memory - empty.memory) / keys
    seconds = full.seconds - empty.seconds
    return [
        Row(TOPIC, "memory for each key of a table of numbers", size, "bytes", f"{keys:,} keys"),
        Row(TOPIC, f"restoring a table of {keys:,} keys", seconds, "s", "of processor time"),
    ]


async def usage_of_workers(client: Counting, server: str, workers: int) -> list[Usage]:
    """Start workers, and ask until each of them answers for some keys."""
    with ExitStack() as processes:
        for _ in range(workers):
            command = [*WORKER, "count", server, client.app.id]
            worker = subprocess.Popen(command, cwd=ROOT)  # noqa: ASYNC220 - nothing else runs
            processes.callback(worker.wait)
            processes.callback(worker.terminate)
        async with asyncio.timeout(600):
            while True:
                replies = await client.add.kvjoin((key, Order(key, 0)) for key in ASKED)
                if len({usage.process for usage in replies}) == workers:
                    return replies
                await asyncio.sleep(0.5)


def join(server: str, effort: Effort) -> Row:
    """Measure how much more memory a durable join needs after many events than after a tenth."""
    events = effort.times(JOINED_EVENTS)
    command = [*WORKER, "join", server, uuid4().hex, str(events)]
    used = json.loads(subprocess.check_output(command, cwd=ROOT, timeout=1800))
    more = (used["late"] - used["early"]) / 1e6
    what = f"memory after {events:,} events of a durable join"
    detail = f"{used['early'] / 1e6:.0f} MB after {events // 10:,} events"
    return Row(TOPIC, what, more, "MB more", detail, at_most(10), lost=used["lost"])
