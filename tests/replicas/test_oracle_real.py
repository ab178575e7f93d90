"""Generated applications on three real processes. checker.py says what must hold.

A seed repeats the plan of a trial, but not its timing. So a failure shows the whole history.
"""

import asyncio
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import Final

import pytest
from effort import seeds
from replicas.application import Ask, Job, WaitForFile
from replicas.checker import assert_is_right, events_of
from replicas.crashing_postgres import CrashingPostgres, new_crashing_postgres
from replicas.drawing import FaultKind, draw_plan
from replicas.history import Began, Raised
from replicas.real_cluster import Engine, open_cluster
from replicas.trial import read_final_logs, run_trial
from waiting import TIMEOUT, until

pytestmark = pytest.mark.process

ENGINES: Final[Sequence[Engine]] = ("postgres", "pgbouncer", "sqlite")
SEED_WITH_CYCLES: Final = 5


@pytest.fixture(scope="module")
def postgres() -> Iterator[CrashingPostgres]:
    with new_crashing_postgres() as server:
        yield server


async def real_trial(
    engine: Engine, seed: int, faults: Sequence[FaultKind], postgres: CrashingPostgres, folder: Path
) -> None:
    async with open_cluster(engine, postgres, folder) as cluster:
        await run_trial(cluster, draw_plan(seed, faults, cycle_timeout=0.5), seconds=TIMEOUT)


@pytest.mark.parametrize("engine", ENGINES)
async def test_healthy_processes_take_turns_and_handle_each_message_and_timer_once(
    engine: Engine, postgres: CrashingPostgres, tmp_path: Path
) -> None:
    assert draw_plan(SEED_WITH_CYCLES, (), cycle_timeout=None).has_cycles
    await real_trial(engine, SEED_WITH_CYCLES, (), postgres, tmp_path)


@pytest.mark.parametrize(
    ("engine", "faults"),
    [
        ("postgres", ("kill", "cut", "crash")),
        ("sqlite", ("kill", "pause")),
    ],
    ids=["postgres", "sqlite"],
)
async def test_failing_processes_lose_nothing_and_apply_nothing_twice(
    engine: Engine, faults: Sequence[FaultKind], postgres: CrashingPostgres, tmp_path: Path
) -> None:
    await real_trial(engine, 1, faults, postgres, tmp_path)


@pytest.mark.campaign
@pytest.mark.parametrize("seed", seeds(15))
async def test_the_history_of_a_real_trial_is_right(
    seed: int, postgres: CrashingPostgres, tmp_path: Path
) -> None:
    engine = ENGINES[seed % len(ENGINES)]
    kinds: list[FaultKind] = ["kill", "pause"]
    if engine != "sqlite":
        kinds.extend(["cut", "partition", "crash", "crash"])
    is_healthy = seed % 5 == 0
    faults = [] if is_healthy else Random(seed).choices(kinds, k=3)
    await real_trial(engine, seed, faults, postgres, tmp_path)


@pytest.mark.campaign
async def test_a_cycle_of_asks_without_timeouts_ends_across_three_processes(
    postgres: CrashingPostgres, tmp_path: Path
) -> None:
    """This takes 30 seconds, which is why the cycles of the other real trials have a timeout."""
    ring = ("ada", "bob", "cat")
    all_are_busy = tmp_path / "all are busy"
    async with open_cluster("postgres", postgres, tmp_path) as cluster:
        async with asyncio.TaskGroup() as clients:
            for replica, actor in enumerate(ring):
                nested = Ask(ring[replica - 1], Job(f"from {actor}", "write"))
                job = Job(f"to {actor}", "write", (WaitForFile(str(all_are_busy)), nested))
                clients.create_task(cluster.send(replica, Ask(actor, job)))
            await until(lambda: len(events_of(Began, cluster.history())) == len(ring))
            all_are_busy.touch()
        await read_final_logs(cluster, ring)
        history = cluster.history()
    assert_is_right(history, has_faults=False, has_cycles=True)
    assert {raised.error for raised in events_of(Raised, history)} == {"AskTimeout"}
