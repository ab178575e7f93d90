"""The oracle in `restored_shop`, on SQLite in the simulator, and on a real Postgres."""

from __future__ import annotations

from random import Random

import pytest
from durable.restored_shop import Shop, SimulatedBackups
from effort import seeds

from effactor.interpreters import simulate


def run_trial(seed: int) -> None:
    async def scenario() -> bool:
        shop = Shop(SimulatedBackups(), Random(seed), pace=1)
        for _ in range(2):
            await shop.lose_some_work(actions=12)
        await shop.finish(actions=8)
        shop.check()
        return True

    run = simulate(scenario, seed, max_steps=10**7)
    if run.error is not None:
        run.error.add_note(f"run_trial({seed}) repeats it")
        raise run.error
    assert run.value


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(4))
@pytest.mark.parametrize("size", [2, pytest.param(20, marks=pytest.mark.campaign)])
def test_after_restores_each_invoice_is_charged_once(batch: int, size: int) -> None:
    for number in range(size):
        run_trial(batch * size + number)
