"""Which errors of a transaction are tried again, when, and for how long; on plain values."""

import sqlite3
from types import SimpleNamespace
from typing import Any

import pytest

from effactor_interpreters.durable.transactions import attempts
from effactor_interpreters.durable.transactions.attempts import ClaimedElsewhere, Retries


class DriverError(Exception):
    """It is its own error of the driver."""

    def __init__(self, **facts: object) -> None:
        vars(self).update(facts)


def of_sqlite(code: int) -> Exception:
    error = sqlite3.OperationalError()
    error.sqlite_errorcode = code
    return error


CONFLICT = DriverError(sqlstate="40001")
LOST = DriverError(is_lost=True)
BUSY = DriverError(is_busy=True, has_connected=False)
REFUSED = DriverError(has_connected=False)
CLAIMED = ClaimedElsewhere()


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    clock = SimpleNamespace(now=1000.0)
    monkeypatch.setattr(attempts, "time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


def retries(attempt: int | None = 1) -> Retries:
    call: Any = None if attempt is None else SimpleNamespace(step=SimpleNamespace(attempt=attempt))
    return Retries(call)


def pause(failures: Retries, error: Exception) -> float | None:
    attempt: Any = SimpleNamespace(
        has_connected=getattr(error, "has_connected", True),
        error_of_driver=lambda error: error,
        has_lost_connection=lambda error: hasattr(error, "is_lost"),
        may_connect_later=lambda error: hasattr(error, "is_busy"),
    )
    return failures.pause_after(error, attempt)


@pytest.mark.parametrize(
    ("errors", "in_a_run", "outside"),
    [
        ([CONFLICT], True, True),
        ([DriverError(pgcode="40P01")], True, True),
        ([DriverError(sqlstate="23505")], False, False),
        ([of_sqlite(sqlite3.SQLITE_BUSY_SNAPSHOT)], True, True),
        ([of_sqlite(sqlite3.SQLITE_LOCKED_SHAREDCACHE)], True, True),
        ([of_sqlite(sqlite3.SQLITE_ERROR)], False, False),
        ([sqlite3.OperationalError()], False, False),
        ([CLAIMED], True, True),
        ([LOST], True, False),
        ([BUSY], True, False),
        ([REFUSED], False, False),
        ([LOST, REFUSED], True, False),
        ([LOST, KeyError()], False, False),
    ],
)
def test_what_is_tried_again(errors: list[Exception], in_a_run: bool, outside: bool) -> None:
    for failures, expected in (retries(), in_a_run), (retries(None), outside):
        *_, last = [pause(failures, error) for error in errors]
        assert (last is not None) == expected


def test_the_pauses_double_up_to_half_a_second_and_end_after_a_minute(
    clock: SimpleNamespace, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "random", SimpleNamespace(uniform=lambda *bounds: bounds))
    failures = retries()
    pauses = [pause(failures, CONFLICT) for _ in range(9)]
    assert pauses[:2] == [(0.0025, 0.005), (0.005, 0.01)]
    assert pauses[-1] == (0.25, 0.5)
    clock.now += 59
    assert pause(failures, CONFLICT) is not None
    clock.now += 1
    assert pause(failures, CONFLICT) is None


def test_another_attempt_is_ended_after_it_has_kept_the_step_for_five_seconds(
    clock: SimpleNamespace,
) -> None:
    failures = retries()
    for error, seconds, takes_over in [
        (CLAIMED, 4, False),
        (CLAIMED, 1, True),
        (CONFLICT, 5, False),
        (CLAIMED, 4, False),
    ]:
        pause(failures, error)
        clock.now += seconds
        assert failures.may_take_over == takes_over


def test_a_retry_ends_another_attempt_at_once_unless_it_may_have_been_ended_itself() -> None:
    assert not retries(None).may_take_over
    assert not retries(1).may_take_over
    failures = retries(2)
    assert failures.may_take_over
    pause(failures, LOST)
    assert not failures.may_take_over
