"""Workers that are killed, paused and deployed at random while a test runs: simulated, or real."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from random import Random
from signal import SIGCONT, SIGKILL, SIGSTOP
from typing import TYPE_CHECKING, Final

from lives import engine_of
from real_replicas import SHORT_LEASE, Cluster, RealReplica
from waiting import until

from effactor.durable import Durable
from effactor.interpreters import ActorSystem

if TYPE_CHECKING:
    from effactor.interpreters import Simulation

SIMULATED_LEASE: Final = 3
_MOST_SIMULATED_FAULTS: Final = 6  # ten crashes without progress would set a run aside


async def with_simulated_workers(
    sim: Simulation,
    random: Random,
    workers: Sequence[Callable[[ActorSystem], Durable]],
    test: Awaitable[object],
    pace: float,
) -> None:
    """Run a test. Each worker is disturbed and replaced about every *pace* seconds."""
    testing = asyncio.ensure_future(test)

    async def keep_running(make: Callable[[ActorSystem], Durable]) -> None:
        for _ in range(_MOST_SIMULATED_FAULTS // len(workers)):
            async with ActorSystem() as system, make(system) as worker:
                # A fault of an idle worker would test nothing.
                while not testing.done() and not engine_of(worker).has_runs:
                    await asyncio.wait([testing], timeout=min(pace, 1))
                await asyncio.wait([testing], timeout=random.uniform(0, 2 * pace))
                fault = random.choice(["kill", "kill", "pause", "deploy"])
                if testing.done():
                    return
                if fault == "kill":
                    sim.kill_replica(system)
                elif fault == "pause":
                    sim.pause_replica(system)
                    await asyncio.sleep(SIMULATED_LEASE + 1)
                    sim.resume_replica(system)
                    await asyncio.sleep(pace)
        async with ActorSystem() as system, make(system):
            await asyncio.wait([testing])

    await asyncio.gather(*map(keep_running, workers))
    await testing


async def with_real_workers(
    cluster: Cluster,
    random: Random,
    kinds: Sequence[list[str] | None],
    test: Awaitable[object],
    faults: int,
) -> dict[int, list[str] | None]:
    """Run a test with a process for each `only=` in *kinds*; return the kind of each pid."""
    by_pid: dict[int, list[str] | None] = {}

    async def start(only: list[str] | None) -> RealReplica:
        worker = await cluster.start(2 * SHORT_LEASE, has_network=False, only=only)
        by_pid[worker.pid] = only
        return worker

    workers = [await start(only) for only in kinds]
    testing = asyncio.ensure_future(test)
    for number in range(faults):
        await asyncio.wait([testing], timeout=random.uniform(0.2, 1.5))
        if testing.done():
            break
        index = random.randrange(len(kinds))
        old = workers[index]
        if number % 3 == 0:
            old.send(SIGKILL)
            workers[index] = await start(kinds[index])
        elif number % 3 == 1:
            workers[index] = await start(kinds[index])
            await cluster.terminate(old)
        else:
            old.send(SIGSTOP)
            await asyncio.wait([testing], timeout=3 * SHORT_LEASE)
            old.send(SIGCONT)
    await until(testing.done, seconds=600)
    await testing
    return by_pid
