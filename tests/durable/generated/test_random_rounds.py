"""The oracle in `tenant_jobs`, while workers of one kind or of two are killed and deployed."""

import asyncio
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import pytest
import replica_programs
from durable.generated.unreliable_workers import (
    SIMULATED_LEASE,
    with_real_workers,
    with_simulated_workers,
)
from effort import SEED, seeds
from postgres_node import PostgresNode
from real_replicas import new_cluster, new_launcher
from tenant_jobs import JOBS, KINDS_OF_WORKERS, RoundNote, Tenant, jobs_named

from effactor import ActorSystem
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate

POSTGRES = "postgresql://db/shop"


def run_trial(seed: int) -> None:
    notes: list[tuple[str, str]] = []
    random = Random(seed)

    async def scenario(sim: Simulation) -> None:
        tenant = Tenant(Durable(sim.system, POSTGRES, JOBS), "ada", random, pace=1)

        async def use() -> None:
            await tenant.use(actions=4)
            await tenant.check(lambda: notes)

        def worker(system: ActorSystem, only: Any) -> Durable:
            return Durable(system, POSTGRES, JOBS, lease=SIMULATED_LEASE, only=only)

        kinds = KINDS_OF_WORKERS if seed % 2 else (None, None)
        workers = [partial(worker, only=jobs_named(names)) for names in kinds]
        await with_simulated_workers(sim, random, workers, use(), pace=10)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica_programs, "note", lambda _, text, key: notes.append((key, text)))
        run = simulate(scenario, seed, max_steps=10**6)
    if run.error is not None:
        run.error.add_note(f"run_trial({seed}) repeats it")
        raise run.error


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(4, gate=1))
@pytest.mark.parametrize("size", [8, pytest.param(40, marks=pytest.mark.campaign)])
def test_no_signal_is_lost_repeated_or_reordered_in_the_simulator(batch: int, size: int) -> None:
    for number in range(size):
        run_trial(batch * size + number)


@pytest.mark.parametrize(
    ("tenants", "actions"), [(4, 10), pytest.param(12, 90, marks=pytest.mark.campaign)]
)
async def test_no_signal_is_lost_repeated_or_reordered_on_two_kinds_of_real_workers(
    postgres_server: PostgresNode, tmp_path: Path, tenants: int, actions: int
) -> None:
    random = Random(SEED)

    async def use(name: str) -> None:
        tenant = Tenant(cluster.client, name, random, pace=0.05)
        await tenant.use(actions)
        await tenant.check(lambda: [(n.key, n.subject) for n in cluster.notes.find("round")])

    async def use_all() -> None:
        await asyncio.gather(*(use(f"tenant-{number}") for number in range(tenants)))

    with new_launcher() as launcher:
        async with new_cluster(launcher, postgres_server.new_schema(), tmp_path) as cluster:
            kinds = KINDS_OF_WORKERS * 2
            only_of = await with_real_workers(cluster, random, kinds, use_all(), actions // 3)
    for note in cluster.notes.find("round"):
        assert RoundNote(*note.subject.split()).workflow in (only_of[note.pid] or ())
