"""A pool grants devices to generated jobs, while replicas are killed. oracle.py says what holds."""

import asyncio
from asyncio.subprocess import PIPE, Process
from collections.abc import Generator
from contextlib import AsyncExitStack, contextmanager
from random import Random
from typing import Final

import pytest
from durable.device_pool import worker
from durable.device_pool.oracle import Model
from durable.device_pool.pool import ON_GRANT
from durable.device_pool.trial import SERVICE, Trial
from effort import SEED, seeds
from run_module import command_for
from temporal_node import TemporalNode

from effactor import ActorSystem
from effactor.interpreters import Simulation, simulate

SIMULATED_STORES: Final = ("postgresql://db/lab", "lab.db")
REPLICAS: Final = 2


@contextmanager
def event_of_grants() -> Generator[asyncio.Event]:
    granted = asyncio.Event()
    ON_GRANT.append(granted.set)
    try:
        yield granted
    finally:
        ON_GRANT.remove(granted.set)


class SimulatedWorkers:
    def __init__(self, sim: Simulation, random: Random, store: str, exits: AsyncExitStack) -> None:
        self._sim = sim
        self._random = random
        self._store = store
        self._exits = exits
        self._granted = exits.enter_context(event_of_grants())
        self._systems: list[ActorSystem] = []
        self._starts: list[asyncio.Task[None]] = []
        self._has_ended = asyncio.Event()
        exits.push_async_callback(self._stop)

    def start(self) -> None:
        self._starts.append(asyncio.create_task(self._serve()))

    async def _serve(self) -> None:
        async with (
            ActorSystem("worker", service=SERVICE) as system,
            worker.new_durable(system, self._store, self._store),
        ):
            self._systems.append(system)
            await self._has_ended.wait()

    async def _stop(self) -> None:
        self._has_ended.set()
        await asyncio.gather(*self._starts)

    async def kill_and_replace_one(self) -> None:
        self._granted.clear()
        await self._granted.wait()
        # No time passes between a grant and its arrival, so we count the turns of the loop.
        for _ in range(self._random.randrange(40)):
            await asyncio.sleep(0)
        if self._systems:
            self._sim.kill_replica(self._systems.pop(self._random.randrange(len(self._systems))))
            await asyncio.sleep(self._random.choice([0, 1, 10]))
            self.start()


def simulated_trial(seed: int) -> Model:
    random = Random(seed)
    store = SIMULATED_STORES[seed % len(SIMULATED_STORES)]

    async def scenario(sim: Simulation) -> Model:
        async with AsyncExitStack() as exits:
            workers = SimulatedWorkers(sim, random, store, exits)
            for _ in range(REPLICAS):
                workers.start()
            trial = Trial(random, store, store, tick=1, kill=sim.kill_replica)
            return await trial.run(workers, jobs_in_lane=3, kills=6)

    run = simulate(scenario, seed, max_steps=10**6)
    if run.error is not None:
        run.error.add_note(f"simulated_trial({seed}) repeats it")
        raise run.error
    assert run.value is not None, f"simulated_trial({seed}) has not ended: {run.outcome}"
    return run.value


@pytest.mark.search
def test_no_device_is_granted_twice_or_lost_and_a_late_grant_reaches_no_later_attempt() -> None:
    models = [simulated_trial(seed) for seed in range(6)]
    followed_by_another = [
        late
        for model in models
        for late in model.late
        for later in model.attempts.values()
        if later.job == late.job and later.number > late.number
    ]
    assert followed_by_another, "the trials have become too easy"


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds(40))
def test_the_log_of_a_simulated_pool_is_right(seed: int) -> None:
    simulated_trial(seed)


class RealWorkers:
    """Processes that get SIGKILL.

    Attributes:
        kills: How many have got it during the trial.
    """

    def __init__(self, random: Random, where: str, store: str, exits: AsyncExitStack) -> None:
        self.kills = 0
        self._random = random
        self._command = *command_for(worker.__name__), where, store
        self._exits = exits
        self._granted = exits.enter_context(event_of_grants())
        self._processes: list[Process] = []

    async def start(self) -> None:
        process = await asyncio.create_subprocess_exec(*self._command, stdin=PIPE, stdout=PIPE)
        self._processes.append(process)
        self._exits.push_async_callback(
            self._end, process, asyncio.create_task(self._read(process))
        )

    async def _read(self, process: Process) -> None:
        assert process.stdout is not None
        async for line in process.stdout:
            if line.decode().strip() == worker.GRANTED:
                self._processes.sort(key=lambda each: each is process)
                self._granted.set()

    async def _end(self, process: Process, reading: asyncio.Task[None]) -> None:
        has_ended_by_itself = process in self._processes and process.returncode is not None
        if process.returncode is None:
            process.kill()
        await process.wait()
        assert process.stdin is not None
        process.stdin.close()
        await reading
        assert not has_ended_by_itself

    async def kill_and_replace_one(self) -> None:
        self._granted.clear()
        await self._granted.wait()
        await asyncio.sleep(self._random.uniform(0, 0.03))
        self._processes.pop().kill()  # the latest one to grant, so it has runs
        self.kills += 1
        await self.start()


async def real_trial(seed: int, where: str, store: str, jobs_in_lane: int, kills: int) -> None:
    random = Random(seed)
    async with AsyncExitStack() as exits:
        workers = RealWorkers(random, where, store, exits)
        for _ in range(REPLICAS):
            await workers.start()
        await Trial(random, where, store, tick=0.1).run(workers, jobs_in_lane, kills)
    assert workers.kills


@pytest.mark.parametrize(
    ("jobs_in_lane", "kills"), [(2, 1), pytest.param(12, 8, marks=pytest.mark.campaign)]
)
async def test_the_log_is_right_if_real_replicas_on_postgres_are_killed(
    postgres_url: str, jobs_in_lane: int, kills: int
) -> None:
    await real_trial(SEED, postgres_url, postgres_url, jobs_in_lane, kills)


@pytest.mark.campaign
async def test_the_log_is_right_if_real_workers_on_temporal_are_killed(
    temporal_server: TemporalNode, postgres_url: str
) -> None:
    where = await asyncio.to_thread(temporal_server.url_in_new_namespace)
    await real_trial(SEED, where, postgres_url, jobs_in_lane=4, kills=2)
