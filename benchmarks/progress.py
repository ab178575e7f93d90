"""The progress log on Postgres, beside the streams of DBOS on the same server.

A step writes 50 entries a second, as a language model does. The writer and the readers are two
processes, and the cost is the processor time of each. An entry is the time at which it was written,
so a reader knows its delay. The readers of DBOS use LISTEN, which is its quickest form.
"""

import asyncio
import multiprocessing
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import asynccontextmanager
from importlib import import_module
from statistics import median
from threading import Barrier
from typing import Final, NamedTuple

from benchmarks.durable import MILLI, OURS, in_a_loop
from benchmarks.measuring import TIME_MARGIN, Comparison, Effort, Row, at_most, overhead
from benchmarks.on_postgres import SETTINGS, support
from effactor import ActorSystem, Do, free_call, program
from effactor.durable import Durable
from effactor.programs import step_progress

TOPIC = "progress"

PAUSE: Final = 0.02  # seconds between two entries of a run
MAY_WRITE: Final = asyncio.Event()
"""Each step writes one entry, and then waits for this, until all readers have connected."""
_TIMEOUT: Final = 300  # seconds

type Start = Callable[[str, int], Awaitable[object]]
"""Starts a run of this id, which writes so many entries."""
type Read = Callable[[str], AsyncIterator[float]]


class Load(NamedTuple):
    what: str
    runs: int
    readers_per_run: int
    entries: int

    def ids(self) -> list[str]:
        return [f"{self.what} {number}" for number in range(self.runs)]


LOADS: Final = (
    Load("one run", 1, 1, 200),
    Load("100 runs", 100, 1, 50),
    Load("300 readers", 1, 300, 50),
)
BASELINES: Final = {
    "one run": {"writer": 0.58 / 2.2, "reader": 0.41 / 1.7},
    "100 runs": {"writer": 0.09 / 0.65, "reader": 0.014 / 0.26},
    "300 readers": {"writer": 0.62 / 1.9, "reader": 0.008 / 0.10},
}
"""Our milliseconds for an entry, over those of DBOS."""


class Sample(NamedTuple):
    """Processor time for one entry, and the median delay of the entries, both in seconds."""

    cost: float
    delay: float = 0.0


async def tokens(entries: int) -> None:
    step_progress(0.0)
    await MAY_WRITE.wait()
    for _ in range(entries):
        await asyncio.sleep(PAUSE)
        step_progress(time.monotonic())


@program
def answer(entries: int) -> Do[None]:
    yield from free_call(tokens, entries)


@asynccontextmanager
async def stream_writer(url: str) -> AsyncGenerator[Start]:
    async with ActorSystem() as system, Durable(system, url, [answer]) as durable:
        yield lambda run, entries: durable.start(answer(entries), id=run)


@asynccontextmanager
async def stream_reader(url: str) -> AsyncGenerator[Read]:
    async with ActorSystem() as system:
        durable = Durable(system, url, [answer])
        yield lambda run: (entry.value async for entry in durable.read_progress(run))


async def _write(module: str, url: str, loads: Sequence[Load], barrier: Barrier) -> list[Sample]:
    samples: list[Sample] = []
    async with import_module(module).stream_writer(url) as start:
        await asyncio.to_thread(barrier.wait)  # the tables exist
        for load in loads:
            MAY_WRITE.clear()
            for run in load.ids():
                await start(run, load.entries)
            await asyncio.to_thread(barrier.wait)  # the runs exist
            await asyncio.to_thread(barrier.wait)  # the readers have connected
            before = time.process_time()
            MAY_WRITE.set()
            await asyncio.to_thread(barrier.wait)  # they have read everything
            samples.append(Sample((time.process_time() - before) / (load.runs * load.entries)))
    return samples


async def _read(module: str, url: str, loads: Sequence[Load], barrier: Barrier) -> list[Sample]:
    async def delays_of(reader: AsyncIterator[float]) -> list[float]:
        return [time.monotonic() - written async for written in reader]

    samples: list[Sample] = []
    await asyncio.to_thread(barrier.wait)
    async with import_module(module).stream_reader(url) as read:
        for load in loads:
            await asyncio.to_thread(barrier.wait)
            readers = [read(run) for run in load.ids() * load.readers_per_run]
            await asyncio.gather(*(anext(reader) for reader in readers))
            await asyncio.to_thread(barrier.wait)
            before = time.process_time()
            by_reader = await asyncio.gather(*map(delays_of, readers))
            cost = time.process_time() - before
            await asyncio.to_thread(barrier.wait)
            delays = [delay for of_reader in by_reader for delay in of_reader]
            if len(delays) != len(readers) * load.entries:
                raise AssertionError(f"{module} has lost or repeated entries in {load.what}")
            samples.append(Sample(cost / len(delays), median(delays)))
    return samples


def _measure(module: str, url: str, loads: Sequence[Load]) -> dict[str, list[Sample]]:
    """Return a sample of each load, for the writer and for the reader."""
    spawn = multiprocessing.get_context("spawn")
    with spawn.Manager() as manager, ProcessPoolExecutor(2, spawn) as pool:
        barrier = manager.Barrier(2, timeout=_TIMEOUT)
        writing = pool.submit(in_a_loop, _write, module, url, loads, barrier)
        reading = pool.submit(in_a_loop, _read, module, url, loads, barrier)
        for process in writing, reading:
            process.add_done_callback(lambda ended: ended.exception() and barrier.abort())
        return {"writer": writing.result(), "reader": reading.result()}


async def rows(effort: Effort) -> list[Row]:
    modules = {OURS: __name__, "DBOS": "benchmarks.with_dbos"}
    loads = effort.size(LOADS, tiny=(Load("two runs", 2, 2, 2),))
    repetitions: dict[str, list[dict[str, list[Sample]]]] = {side: [] for side in modules}
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:
        for _ in range(effort.times(3)):
            for side, module in modules.items():
                repetitions[side].append(_measure(module, node.new_database(), loads))
    made: list[Row] = []
    for index, load in enumerate(loads):
        for side, measured in repetitions.items():
            delay = median(each["reader"][index].delay for each in measured) * MILLI
            target = at_most(28, TIME_MARGIN) if side == OURS and index == 0 else None
            what = f"{side}: {load.what}, the median delay"
            made.append(Row(TOPIC, what, delay, "ms", "", target))
        for role in ("writer", "reader"):
            baseline = None if effort.is_tiny else BASELINES[load.what][role]
            costs = {
                side: [each[role][index].cost for each in repetitions[side]] for side in modules
            }
            what = f"DBOS: {load.what}, an entry for the {role}"
            made.append(overhead(TOPIC, what, Comparison(costs, {}), OURS, "DBOS", baseline))
    return made
