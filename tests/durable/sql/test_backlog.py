"""More runs than threads: they wait, in the database or in line, and use up no timeout."""

import asyncio
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Any, Final

import pytest
from lives import SERVICE, outsider, simulated

from effactor import (
    ActorSystem,
    Do,
    Timeout,
    free_call,
    free_now,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    race,
)
from effactor.durable import Durable

RUNS: Final = "postgresql://db/runs"
THREADS: Final = 2


def block(seconds: float) -> None:
    time.sleep(seconds)


@program
def job(*, after: float = 0, width: int = 1, seconds: float = 10) -> Do[None, Timeout]:
    if after:
        yield from free_sleep(after)
    yield from gather([free_thread(block, seconds).timeout(15)] * width)


@program
def without_threads() -> Do[float]:
    began = yield from free_now()
    yield from free_wait_for_signal("go")
    return began.timestamp()


@program
def impatient() -> Do[object, Timeout]:
    return (yield from race(free_thread(block, 1).timeout(15), free_sleep(1).map(lambda _: "late")))


@program
def with_deadline() -> Do[None, Timeout]:
    yield from free_sleep(1).then(free_thread(block, 1)).timeout(5)


@program
def looping() -> Do[None]:
    while True:
        yield from free_thread(block, 10)


@program
def with_long_timeout() -> Do[object, Timeout]:
    return (yield from free_thread(block, 1).then(free_wait_for_signal("never")).timeout(1000))


@program
def after_a_call() -> Do[None, Timeout]:
    yield from free_call(int).then(free_thread(block, 10)).timeout(60)


PROGRAMS: Final = [
    after_a_call,
    job,
    without_threads,
    impatient,
    with_deadline,
    looping,
    with_long_timeout,
]


@asynccontextmanager
async def worker(*others: Any) -> AsyncGenerator[Durable]:
    async with (
        ActorSystem(dispatchers={"free_thread": THREADS}) as system,
        Durable(system, RUNS, [*PROGRAMS, *others], service=SERVICE, grace_period=60) as durable,
    ):
        yield durable


async def enqueue(count: int, **options: Any) -> None:
    async with outsider(*PROGRAMS, path=RUNS) as durable:
        for number in range(count):
            await durable.start(job(**options), id=str(number))


async def states(durable: Durable) -> list[str]:
    return [run.state for run in await durable.runs()]


@pytest.mark.thorough
@simulated
async def test_a_backlog_waits_in_the_database_and_keeps_the_threads_busy() -> None:
    await enqueue(12)
    await asyncio.sleep(3600)  # no worker runs
    async with worker() as durable:
        await asyncio.sleep(1)
        assert sum(bool(run.waits) for run in await durable.runs()) == THREADS + 1
        await asyncio.sleep(60)
        assert await states(durable) == ["succeeded"] * 12


@pytest.mark.thorough
@simulated
async def test_a_backlog_also_waits_there_if_its_first_steps_need_no_thread() -> None:
    async with outsider(*PROGRAMS, path=RUNS) as durable:
        for number in range(40):
            await durable.start(after_a_call(), id=str(number))
    async with worker() as durable:
        await asyncio.sleep(210)
        assert await states(durable) == ["succeeded"] * 40


@simulated
async def test_a_postponed_timeout_fires_although_code_without_it_has_run_its_step() -> None:
    def version(seconds: float | None) -> Any:
        @program
        def order() -> Do[object, Timeout]:
            steps = free_thread(block, 1).then(free_wait_for_signal("never"))
            return (yield from steps if seconds is None else steps.timeout(seconds))

        return order

    first = version(1000)
    async with worker(first) as durable:
        await durable.start(job(width=THREADS), id="blocks")
        await durable.start(first(), id="r")
        await asyncio.sleep(5)
    async with worker(version(None)):
        await asyncio.sleep(0.5)  # it leaves with the run in memory, so the next worker replays it
    async with worker(first) as durable:
        await asyncio.sleep(1100)
        assert (await durable.status("r")).state == "failed"


@pytest.mark.thorough
@simulated
async def test_a_second_worker_takes_a_part_of_the_backlog() -> None:
    await enqueue(12)
    async with worker(), worker() as durable:
        await asyncio.sleep(11)
        assert (await states(durable)).count("succeeded") == 4  # all threads of both are in use
        await asyncio.sleep(10)
        assert (await states(durable)).count("succeeded") == 8
        await asyncio.sleep(10)
        # Each claims one run more than it has free threads, so the last may wait in one of them.
        assert (await states(durable)).count("succeeded") >= 11
        await asyncio.sleep(10)
        assert await states(durable) == ["succeeded"] * 12


@simulated
async def test_the_time_of_a_run_begins_with_its_program_and_is_stored() -> None:
    async with outsider(*PROGRAMS, path=RUNS) as durable:
        await durable.start(without_threads(), id="r")
    await asyncio.sleep(3600)
    began = time.time()
    async with worker():
        await asyncio.sleep(3600)
    async with worker() as durable:
        await durable.signal("r", "go")
        assert abs(await durable.result("r") - began) < 1
        assert abs((await durable.status("r")).started.timestamp() + 3600 - began) < 1


@pytest.mark.thorough
@simulated
async def test_runs_that_wake_together_use_up_no_timeout() -> None:
    await enqueue(12, after=3600)
    async with worker() as durable:
        await asyncio.sleep(3601)
        await asyncio.sleep(60)
        assert await states(durable) == ["succeeded"] * 12


@simulated
async def test_the_steps_of_one_run_wait_in_line_and_then_have_their_whole_timeout() -> None:
    async with worker() as durable:
        await durable.start(job(width=8, seconds=14), id="in time")
        await durable.start(job(seconds=16), id="too slow")
        await asyncio.sleep(100)
        assert await states(durable) == ["succeeded", "failed"]


@simulated
async def test_the_other_timers_of_a_run_fire_while_its_step_waits_for_a_thread() -> None:
    async with worker() as durable:
        await durable.start(job(width=THREADS), id="blocks")
        await durable.start(with_deadline(), id="deadline")
        assert await durable.run(impatient(), id="race") == "late"
        await asyncio.sleep(5)
        assert await states(durable) == ["running", "failed", "succeeded"]


@simulated
async def test_a_run_that_has_begun_continues_while_steps_wait_for_threads() -> None:
    async with worker() as durable:
        await durable.start(without_threads(), id="r")
        await asyncio.sleep(60)
        await enqueue(3, width=8)
        await asyncio.sleep(1)
        await durable.signal("r", "go")
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "succeeded"


@pytest.mark.thorough
@simulated
async def test_runs_that_never_leave_the_threads_keep_no_new_run_out() -> None:
    async with worker() as durable:
        for number in range(3 * THREADS):
            await durable.start(looping(), id=f"loop {number}")
        await asyncio.sleep(200)
        await enqueue(2)
        await asyncio.sleep(100)
        assert await states(durable) == ["running"] * 3 * THREADS + ["succeeded"] * 2


@pytest.mark.thorough
@simulated
async def test_a_step_that_was_in_line_at_a_deploy_has_its_whole_timeout_afterwards() -> None:
    await enqueue(12, after=1)
    async with worker():
        await asyncio.sleep(25)
    await asyncio.sleep(3600)
    async with worker() as durable:
        await asyncio.sleep(100)
        assert await states(durable) == ["succeeded"] * 12


@simulated
async def test_a_replay_counts_a_timeout_from_when_its_step_has_got_a_thread() -> None:
    async with worker() as durable:
        await durable.start(job(width=THREADS), id="blocks")
        await asyncio.sleep(1)  # in some orders, the next run would get a thread first
        await durable.start(with_long_timeout(), id="r")
        await asyncio.sleep(4)
        assert "timer 1000.0 s" in (await durable.status("r")).waits  # without a date
        await asyncio.sleep(95)
    async with worker() as durable:
        await asyncio.sleep(909)
        assert (await durable.status("r")).state == "running"
        await asyncio.sleep(2)
        assert (await durable.status("r")).state == "failed"


@simulated
async def test_while_steps_wait_a_workers_own_start_is_left_to_any_worker() -> None:
    async with worker() as busy:
        await busy.start(job(width=8), id="wide")
        await asyncio.sleep(1)
        async with worker():
            await busy.start(job(), id="r")
            await asyncio.sleep(11)
            assert (await busy.status("r")).state == "succeeded"
