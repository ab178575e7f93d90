"""A search ends when its time is spent, and tells how far it has come."""

from typing import Any

import pytest
from racing_scenarios import never_none

from effactor.interpreters import explore


def test_progress_is_told_after_each_run() -> None:
    seen: list[tuple[int, int]] = []
    verdict = explore(never_none, 10, progress=lambda runs, steps: seen.append((runs, steps)))
    assert [runs for runs, _ in seen] == list(range(1, 11))
    assert seen[-1] == (verdict.runs, verdict.steps)


@pytest.mark.parametrize("time_limit", [0, -1.0, float("nan"), True, "1"])
def test_a_time_limit_that_is_none_is_refused(time_limit: Any) -> None:
    with pytest.raises(ValueError, match="explore: time_limit must be a number of seconds above 0"):
        explore(never_none, time_limit=time_limit)


def test_no_schedule_begins_after_the_time_limit_is_spent() -> None:
    assert explore(never_none, 1_000_000, time_limit=1e-9).runs == 1
