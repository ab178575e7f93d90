"""`RunTimers` on plain values."""

import pytest

from effactor import free_sleep, race
from effactor.interpreters import step
from effactor.programs import never
from effactor_interpreters.durable.machine.timers import RunTimer, RunTimers
from effactor_interpreters.durable.records.events import RunWait, TimeoutRank


def add(timers: RunTimers, key: str, seconds: float, position: str = "") -> RunTimer:
    """Open a timer at time 0. One with a *position* is a timeout."""
    timer = RunTimer(key, position or key, seconds, seconds, bool(position), lambda: None, timers)
    timers.add(timer)
    return timer


def test_timers_are_due_by_their_time_and_then_by_their_order_and_stay_open() -> None:
    timers = RunTimers()
    assert timers.next_due() is None
    late, first, closed, second, earliest = (
        add(timers, key, seconds) for key, seconds in zip("abcde", (9, 5, 1, 5, 2), strict=True)
    )
    closed.cancel()
    assert timers.due_by(1) == []
    assert timers.due_by(5) == timers.due_by(8) == [earliest, first, second]
    assert timers.next_due() == 2
    assert list(timers) == [late, first, second, earliest]
    assert timers.find_sleep("a") is late
    assert timers.find_sleep("c") is None
    assert next(timers.waits()) == RunWait("a", "timer", "timer 9.0 s", 9)


def test_timeouts_begin_anew_and_sleeps_keep_their_dates() -> None:
    timers = RunTimers()
    timeout = add(timers, "t", 5, "1")
    sleep = add(timers, "s", 20)
    timers.restart_timeouts(100)
    assert (sleep.due, timeout.due) == (20, 105)
    assert timers.due_by(104) == [sleep]
    assert timers.due_by(105) == [sleep, timeout]


def test_a_restarted_timeout_waits_for_the_losers_of_a_race_that_has_begun_since() -> None:
    stepping = step(free_sleep(1).then(race(free_sleep(1), never().ensure(never()))))
    timers = RunTimers()
    timeout = add(timers, "t", 5, "1")
    timeout.program = stepping._fiber
    assert not timeout.waits_for_losers()
    for _ in range(2):  # the two sleeps
        stepping.requests[0].answer()
    assert not timeout.waits_for_losers()
    timers.restart_timeouts(100)
    assert timeout.waits_for_losers()
    stepping.close()


def test_a_timeout_can_be_closed_twice() -> None:
    timers = RunTimers()
    outer = add(timers, "outer", 9, "1")
    inner = add(timers, "inner", 5, "1")
    add(timers, "sleep", 5).cancel()
    assert timers.rank_of(inner) == TimeoutRank(1, 2, 5)
    for timer in outer, inner:
        assert timers.has_timeouts
        timer.cancel()
        outer.cancel()
    assert not timers.has_timeouts
    assert timers.find_timeout("1", TimeoutRank(0, 1, 5)) is None


@pytest.mark.parametrize(
    ("stored", "key"),
    [
        (TimeoutRank(0, 5, 7), "a"),
        (TimeoutRank(0, 4, 5), "d"),
        (TimeoutRank(0, 6, 7), "b"),
        (TimeoutRank(0, 1, 60), "e"),
    ],
)
def test_a_stored_timeout_is_found_by_its_rank_or_else_by_its_length(
    stored: TimeoutRank, key: str
) -> None:
    timers = RunTimers()
    for each, seconds in zip("abcde", (5, 7, 5, 5, 1), strict=True):
        add(timers, each, seconds, "1")
    found = timers.find_timeout("1", stored)
    assert found is not None
    assert found.key == key
