"""What production does with late replies, the simulator finds, or it claims no complete search."""

from typing import Final

import pytest
from effort import seeds
from simulation.interchange.late_replies import MAX_DELAY, scenario_with_timers
from simulation.interchange.oracle import live_history

from effactor.interpreters import explore
from effactor_interpreters.simulation.choices.conditions import TaskOrder

pytestmark = pytest.mark.search

_MOST_RUNS: Final = 150
_LIVE_RUNS: Final = 12


def histories_of_a_complete_search(seed: str, order: TaskOrder) -> set[tuple[str, ...]] | None:
    """Return the histories of all orders, or None if the verdict does not claim to have all."""
    scenario = scenario_with_timers(seed)
    histories: set[tuple[str, ...]] = set()

    async def play() -> None:
        history: list[str] = []
        await scenario.play(scenario.make_system(), history)
        histories.add(tuple(history))

    # Most scenarios that lose the claim lose it in their first runs.
    for runs in (5, _MOST_RUNS):
        verdict = explore(play, runs, strategy="exhaustive", order=order, max_delay=MAX_DELAY)
        assert verdict.ok, verdict
        if "all schedules tried" in str(verdict):
            return histories
        if verdict.left_out:
            break
    return None


@pytest.mark.parametrize("count", [30, pytest.param(200, marks=pytest.mark.campaign)])
@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_a_search_that_claims_all_schedules_has_each_live_history(
    order: TaskOrder, count: int
) -> None:
    claims = 0
    for number in seeds(count):
        seed = f"{order} {count} {number}"
        simulated = histories_of_a_complete_search(seed, order)
        if simulated is None:
            continue
        claims += 1
        for delay_seed in range(_LIVE_RUNS):
            delayed = scenario_with_timers(seed, delay_seed)
            assert tuple(live_history(delayed, "all")) in simulated, delayed
    assert claims, "no verdict has made the claim, so nothing was compared"
