"""The oracle in `progress_writers`, while workers are killed, paused and deployed."""

import asyncio
from pathlib import Path
from random import Random

import pytest
from durable.generated.unreliable_workers import (
    SIMULATED_LEASE,
    with_real_workers,
    with_simulated_workers,
)
from effort import SEED, seeds
from postgres_node import PostgresNode
from progress_writers import Scribe, write_and_check, write_stages
from real_replicas import new_cluster, new_launcher

from effactor import ActorSystem
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate


def run_trial(seed: int) -> None:
    random = Random(seed)
    where = "postgresql://db/shop" if seed % 3 else "shop.db"

    def durable(system: ActorSystem) -> Durable:
        return Durable(
            system, where, [write_stages], actors=[Scribe], lease=SIMULATED_LEASE, grace_period=0.02
        )

    async def scenario(sim: Simulation) -> None:
        test = write_and_check(durable(sim.system), "r", random, stage_count=3)
        await with_simulated_workers(sim, random, [durable] * (1 + seed % 2), test, pace=0.15)

    run = simulate(scenario, seed, max_steps=10**6)
    if run.error is not None:
        run.error.add_note(f"run_trial({seed}) repeats it")
        raise run.error


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(4, gate=1))
@pytest.mark.parametrize("size", [8, pytest.param(40, marks=pytest.mark.campaign)])
def test_each_reader_gets_the_last_attempt_of_each_key_in_the_simulator(
    batch: int, size: int
) -> None:
    for number in range(size):
        run_trial(batch * size + number)


@pytest.mark.parametrize(
    ("runs", "stages"), [(4, 8), pytest.param(16, 60, marks=pytest.mark.campaign)]
)
async def test_each_reader_gets_the_last_attempt_of_each_key_from_real_workers(
    postgres_server: PostgresNode, tmp_path: Path, runs: int, stages: int
) -> None:
    random = Random(SEED)

    async def check_all() -> None:
        checks = [write_and_check(cluster.client, f"r{n}", random, stages) for n in range(runs)]
        await asyncio.gather(*checks)

    with new_launcher() as launcher:
        async with new_cluster(launcher, postgres_server.new_schema(), tmp_path) as cluster:
            await with_real_workers(cluster, random, [None, None], check_all(), stages // 2)
