"""Draws jobs for one pool, runs them while processes are killed, and asks the oracle."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from random import Random
from typing import Final, Protocol

import pytest
from durable.device_pool.oracle import Model, check
from durable.device_pool.pool import Job, Pool, run_job
from waiting import TIMEOUT, until

from effactor import ActorSystem, Durable, virtual
from effactor.errors import ActorStopped, RunCancelled

SERVICE: Final = "lab"
LANES: Final = 4
_MOST_TICKS: Final = 3000
# In seconds. With 0, a reply that is stored during `prune` would be old, if the clock stands still.
_AGE_TO_PRUNE: Final = 0.001


class Workers(Protocol):
    """The two replicas that have the durable runs."""

    async def kill_and_replace_one(self) -> None:
        """Kill a replica soon after the pool has granted a device, and start another."""
        ...


class Trial:
    """Several lanes, each of which runs one job after the other.

    A job is durable, or runs in the memory of a script that has no `Durable`. A lane's durable jobs
    have the same id, which the lane frees by pruning. All times are whole ticks, so that grants and
    timeouts often come together.

    Args:
        where: The database of the runs.
        store: The database of the pool.
        tick: In seconds.
        kill: Kills the system of a script, if the test can do that.
    """

    def __init__(
        self,
        random: Random,
        where: str,
        store: str,
        tick: float,
        kill: Callable[[ActorSystem], object] | None = None,
    ) -> None:
        self._random = random
        self._where = where
        self._store = store
        self._tick = tick
        self._kill = kill
        self._pool = virtual(Pool, "lab")
        self._devices = [f"device-{number}" for number in range(random.randint(1, 2))]
        self._jobs: list[Job] = []
        self._interrupted: set[str] = set()

    async def run(self, workers: Workers, jobs_in_lane: int, kills: int) -> Model:
        async with self._new_system() as system:
            client = Durable(system, self._where, [run_job], store=self._store)
            lanes = [self._run_lane(client, lane, jobs_in_lane) for lane in range(LANES)]
            working = [asyncio.create_task(each) for each in (self._add_devices(), *lanes)]
            killing = asyncio.create_task(self._keep_killing(workers, kills))
            try:
                await self._wait_for_all(working, system)
                if killing.done():
                    killing.result()
            finally:
                for task in *working, killing:
                    task.cancel()
                await asyncio.wait([*working, killing], timeout=TIMEOUT)
            state = await system.ask(self._pool, Pool.look())
        return check(state, self._devices, self._jobs, self._interrupted)

    async def _wait_for_all(self, tasks: list[asyncio.Task[None]], system: ActorSystem) -> None:
        def have_ended() -> bool:
            return len([task.result() for task in tasks if task.done()]) == len(tasks)

        seconds = _MOST_TICKS * self._tick
        try:
            await until(have_ended, seconds=seconds, interval=5 * self._tick)
        except TimeoutError as error:
            state = await system.ask(self._pool, Pool.look())
            raise AssertionError(f"jobs hang: {state.granted=}, {state.line=}") from error

    def _new_system(self) -> ActorSystem:
        return ActorSystem("script", store=self._store, service=SERVICE)

    def _ticks(self, *choices: int) -> float:
        return self._random.choice(choices) * self._tick

    async def _keep_killing(self, workers: Workers, kills: int) -> None:
        for _ in range(kills):
            await asyncio.sleep(self._ticks(0, 3, 10))
            await workers.kill_and_replace_one()

    async def _add_devices(self) -> None:
        for device in self._devices:
            await asyncio.sleep(self._ticks(1, 2, 5, 15))
            async with self._new_system() as script:
                await script.ask(self._pool, Pool.add(device))

    def _draw_job(self, name: str) -> Job:
        random = self._random
        timeouts: list[float | None] = [
            self._ticks(0, 1, 2, 5) for _ in range(random.randint(1, 3))
        ]
        if random.random() < 0.6:
            timeouts[-1] = None
        work = self._ticks(0, 1, 2, 12)
        delay = self._ticks(0, 1, 3)
        job = Job(name, "lab", tuple(timeouts), work, delay, uses_again=random.random() < 0.5)
        self._jobs.append(job)
        return job

    async def _run_lane(self, client: Durable, lane: int, jobs: int) -> None:
        for number in range(jobs):
            job = self._draw_job(f"job-{lane}.{number}")
            lifetime = self._ticks(0, 1, 2, 5, 10) if self._random.random() < 0.25 else None
            if lifetime is not None:
                self._interrupted.add(job.name)
            if self._random.random() < 0.3:
                await self._run_in_script(job, lifetime)
            elif self._where.startswith("temporal:"):
                # Temporal deletes a pruned run in the background, so its id is not free at once.
                await self._run_durably(client, job, job.name, lifetime)
                await client.prune(_AGE_TO_PRUNE)
            else:
                await self._run_durably(client, job, f"lane-{lane}", lifetime)
                await self._prune(client, f"lane-{lane}")

    async def _run_durably(
        self, client: Durable, job: Job, run: str, lifetime: float | None
    ) -> None:
        await client.start(run_job(job), id=run)
        # Another lane may prune the run as soon as it has ended. The log shows what it has done.
        with suppress(LookupError):
            if lifetime is None:
                await client.result(run)
                return
            await asyncio.sleep(lifetime)
            await client.cancel(run)
            with suppress(RunCancelled):
                await client.result(run)

    async def _prune(self, client: Durable, run: str) -> None:
        async def is_pruned() -> bool:
            await client.prune(_AGE_TO_PRUNE)
            return not await client.runs(prefix=run)

        await until(is_pruned)

    async def _run_in_script(self, job: Job, lifetime: float | None) -> None:
        async with self._new_system() as script:
            running = asyncio.create_task(script.run_free(run_job(job)))
            try:
                await asyncio.wait([running], timeout=lifetime)
                if running.done():
                    await running
                elif self._kill is not None and self._random.random() < 0.5:
                    self._kill(script)
                    with pytest.raises((RuntimeError, ActorStopped), match="was killed"):
                        await running
                    await self._evict(job)
            finally:
                if running.cancel():
                    await asyncio.wait([running])
                    assert running.cancelled() or running.exception() is None

    async def _evict(self, job: Job) -> None:
        """Leave in the name of a job whose process has died, as an operator would."""
        await asyncio.sleep(self._ticks(1, 5, 40))  # a grant for it expires after 30 seconds
        async with self._new_system() as script:
            state = await script.ask(self._pool, Pool.look())
            holders = {waiter: grant.attempt for waiter, grant in state.granted.items()}
            for waiter, attempt in (state.line | holders).items():
                if attempt.job == job.name:
                    await script.ask(self._pool, Pool.leave(waiter))
