"""Durable runs in an ordinary month: a long run with many signals, and a run behind a batch."""

import asyncio
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.durable import counting, nothing
from benchmarks.measuring import TIME_MARGIN, Effort, Row, at_most
from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.durable import Durable, RunStatus

TOPIC = "busy-runs"

LONG_RUN: Final = 5_000  # steps
SIGNAL_INTERVAL: Final = 2.0  # seconds
QUEUED: Final = 1_500
IN_FLIGHT: Final = 900  # runs of a batch that one replica takes
SIGNALLED: Final = 3  # runs behind one batch


@program
def listener(steps: int) -> Do[None]:
    yield from counting(steps)
    while True:
        yield from free_call(nothing, (yield from free_wait_for_signal("tick")))


@program
def order() -> Do[float]:
    yield from free_wait_for_signal("paid")
    return (yield from free_call(time.perf_counter))


@program
def job(seconds: float) -> Do[None]:
    yield from free_call(asyncio.sleep, seconds)


PROGRAMS: Final = (listener, order, job)


async def rows(effort: Effort) -> list[Row]:
    with TemporaryDirectory(prefix=".bench-", dir=".") as name:
        folder = Path(name)
        jobs = effort.size(QUEUED + IN_FLIGHT, tiny=10)
        return [
            await _long_run(effort, folder / "long.db"),
            await _behind_a_batch(effort, folder / "slow.db", "take a minute", 60, jobs),
            # Twice as many, so that enough of them are still queued at the signals.
            await _behind_a_batch(effort, folder / "quick.db", "end at once", 0, 2 * jobs),
        ]


async def _until_it_waits(durable: Durable, run: str, signal: str) -> None:
    while f"signal {signal!r}" not in (await durable.status(run)).waits:  # noqa: ASYNC110
        await asyncio.sleep(0.05)


async def _long_run(effort: Effort, path: Path) -> Row:
    """Measure the whole process, after the one replay of a deployment."""
    async with ActorSystem() as system, Durable(system, path, PROGRAMS) as durable:
        await durable.start(listener(effort.size(LONG_RUN, tiny=5)), id="long")
        await _until_it_waits(durable, "long", "tick")
    async with ActorSystem() as system, Durable(system, path, PROGRAMS) as durable:
        await durable.signal("long", "tick", 0)
        while (await durable.status("long")).unread_signals:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        began = time.perf_counter()
        used = time.process_time()
        for number in range(effort.repetitions):
            await durable.signal("long", "tick", number)
            await asyncio.sleep(effort.size(SIGNAL_INTERVAL, tiny=0.01))
        share = (time.process_time() - used) / (time.perf_counter() - began)
    what = f"a run of {LONG_RUN:,} steps, signalled every {SIGNAL_INTERVAL:g} s"
    detail = f"{effort.repetitions} signals, on SQLite"
    return Row(TOPIC, what, 100 * share, "% of a core", detail, at_most(0.4, TIME_MARGIN))


async def _behind_a_batch(
    effort: Effort, path: Path, kind: str, job_seconds: float, jobs: int
) -> Row:
    """Measure by the clock, from the call of `signal` to the next step of its run."""
    orders = [f"order/{number}" for number in range(SIGNALLED)]
    async with ActorSystem() as system, Durable(system, path, PROGRAMS) as durable:
        for run in orders:
            await durable.start(order(), id=run)
            await _until_it_waits(durable, run, "paid")
        await asyncio.sleep(effort.size(1.5, tiny=0))  # until they have left memory
    delays: list[float] = []
    last_in_flight = f"job/{effort.size(IN_FLIGHT, tiny=5) - 1}"
    async with ActorSystem() as system:
        durable = Durable(system, path, PROGRAMS, grace_period=0)
        await asyncio.gather(*(durable.start(job(job_seconds), id=f"job/{n}") for n in range(jobs)))
        async with durable:
            while not _has_begun(await durable.status(last_in_flight)):  # noqa: ASYNC110
                await asyncio.sleep(0.05)

            async def signal(run: str) -> None:
                signalled = time.perf_counter()
                await durable.signal(run, "paid")
                delays.append(await durable.result(run) - signalled)

            await asyncio.gather(*map(signal, orders))
            queued = sum(not _has_begun(each) for each in await durable.runs("running"))
    what = f"a signalled run behind {QUEUED:,} runs that {kind}"
    detail = f"{queued:,} were still queued after it, on SQLite"
    return Row(TOPIC, what, median(delays), "s", detail, at_most(1))


def _has_begun(status: RunStatus) -> bool:
    return bool(status.waits) or status.state != "running"
