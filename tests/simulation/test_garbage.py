"""The garbage collector does not start by itself during a run."""

import gc
import time

import pytest
from simulation.auditing import auditing

from effactor.interpreters import explore, simulate


class Pool:
    """Only the collector frees a pool, which then waits for its workers, as that of Pyro5 does."""

    def __init__(self) -> None:
        self.cycle = self

    def __del__(self) -> None:
        time.sleep(0.001)


def allocate() -> None:
    _ = [[] for _ in range(3 * max(gc.get_threshold()[0], 1000))]


@pytest.mark.parametrize("enables", [False, True])
def test_no_finalizer_of_a_cycle_runs_within_a_single_run(enables: bool) -> None:
    async def scenario() -> float:
        if enables:
            gc.enable()
        Pool()
        allocate()
        return time.monotonic()

    assert simulate(scenario).value == 0


def test_a_library_that_enables_the_collector_brings_no_garbage_of_earlier_runs() -> None:
    async def scenario() -> None:
        gc.enable()
        allocate()
        Pool()
        assert time.monotonic() == 0

    with auditing(1):
        verdict = explore(scenario, schedules=3)
    assert verdict.ok, verdict


def test_the_settings_of_the_collector_return_after_a_run() -> None:
    async def scenario() -> None:
        gc.set_threshold(7, 8, 9)

    before = gc.isenabled(), gc.get_threshold()
    simulate(scenario)
    assert (gc.isenabled(), gc.get_threshold()) == before
