"""Users' transactions stay open while workers are killed. `open_transactions` has the oracle."""

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest
from durable.own_database.open_transactions import run_trial
from effort import SEED
from real_replicas import Launcher, new_cluster, new_launcher
from waiting import until

IN_GATE = 3
IN_CAMPAIGN = 50


@pytest.fixture(scope="module")
def launcher() -> Iterator[Launcher]:
    with new_launcher() as started:
        yield started


@pytest.mark.parametrize(
    "trial",
    [
        *range(IN_GATE),
        *(pytest.param(n, marks=pytest.mark.campaign) for n in range(IN_GATE, IN_CAMPAIGN)),
    ],
)
async def test_open_transactions_hold_up_no_run_and_each_commit_counts_once(
    launcher: Launcher, postgres_url: str, tmp_path: Path, trial: int
) -> None:
    async with new_cluster(launcher, postgres_url, tmp_path) as cluster:
        running = asyncio.ensure_future(run_trial(cluster, SEED + trial))
        await until(running.done, seconds=600, interval=0.1)  # a busy machine is silent for long
        seen = await running
    print(dict(seen))  # noqa: T201 - shows with -s whether the hard cases still occur
    assert seen["read"]
