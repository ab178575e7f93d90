"""`free_cron`: its times, also when the clocks change, and its errors."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, timezone
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo

import pytest
from every_interpreter import dry, durable, live, simulation

from effactor import Do, free_now, free_sleep, handle, program
from effactor.programs import Sleep, free_cron

if TYPE_CHECKING:
    from every_interpreter import Interpreter


@program
def times(expression: str, start: str, number: int) -> Do[list[str]]:
    yield from free_sleep((datetime.fromisoformat(start) - (yield from free_now())).total_seconds())
    fired: list[str] = []
    for _ in range(number):
        due = yield from free_cron(expression, timezone="Europe/Berlin")
        assert due == (yield from free_now())
        fired.append(f"{due:%d %H:%M%z}")
    return fired


@pytest.mark.parametrize("interpreter", [simulation, dry, durable])
def test_it_sleeps_until_each_time_and_returns_it_in_its_zone(interpreter: Interpreter) -> None:
    fired = interpreter(times("30 0 * * *", "2000-01-01T12:00Z", 2))
    assert fired == ["02 00:30+0100", "03 00:30+0100"]


def test_a_time_that_the_clock_skips_comes_at_the_end_of_the_gap() -> None:
    fired = dry(times("30 2 * * *", "2026-03-28T00:00Z", 3))
    assert fired == ["28 02:30+0100", "29 03:00+0200", "30 02:30+0200"]


@pytest.mark.parametrize(
    ("expression", "start", "expected"),
    [
        ("30 2 * * *", "2026-10-25T00:00Z", ["25 02:30+0200", "26 02:30+0100"]),
        ("30 2 * * *", "2026-10-25T01:10Z", ["26 02:30+0100", "27 02:30+0100"]),
        ("30 * * * *", "2026-10-25T00:00Z", ["25 02:30+0200", "25 02:30+0100"]),
    ],
)
def test_in_a_repeated_hour_a_fixed_time_comes_once_and_an_hourly_one_twice(
    expression: str, start: str, expected: list[str]
) -> None:
    assert dry(times(expression, start, 2)) == expected


def test_a_time_that_was_missed_comes_at_once() -> None:
    last = datetime(1999, 5, 1, 3, tzinfo=UTC)
    assert live(free_cron("0 3 * * *", after=last)) == last + timedelta(days=1)


def test_a_timer_that_fires_early_does_not_make_a_time_come_twice() -> None:
    def early(sleep: Sleep) -> Any:
        return sleep if sleep.is_pause else Sleep(sleep.seconds - 0.5)

    twice = free_cron("0 3 * * *").then(free_cron("0 3 * * *"))
    assert dry(handle(Sleep)(early)(twice)) == datetime(2000, 1, 2, 3, tzinfo=UTC)


@pytest.mark.parametrize(
    ("expression", "options", "text"),
    [
        ("0 25 * * *", {}, r"must be a cron expression.*got '0 25 \* \* \*': bad hour"),
        ("daily", {}, "wrong number of fields"),
        ("0 0 31 2 *", {}, "with a time to come"),
        ("0 0 */30 2 MON#2", {}, "with a time to come"),
        ("0 3 * * *", {"timezone": "Europe/Berlim"}, "timezone must be a name.*'Europe/Berlim'"),
        ("0 3 * * *", {"timezone": "../x"}, "timezone must be a name"),
        ("0 3 * * *", {"timezone": timezone(timedelta(hours=1))}, "timezone must have a name"),
        ("0 3 * * *", {"after": datetime.fromisoformat("2026-01-01")}, "must have a time zone"),
    ],
)
def test_a_wrong_argument_is_refused_at_the_call(
    expression: str, options: dict[str, Any], text: str
) -> None:
    with pytest.raises(ValueError, match=text):
        _ = free_cron(expression, **options)


def test_a_zone_may_be_an_object_as_for_the_crontab_of_an_app() -> None:
    for zone, name in ((ZoneInfo("Asia/Tokyo"), "Asia/Tokyo"), (UTC, "UTC")):
        assert free_cron("0 3 * * *", timezone=zone) == free_cron("0 3 * * *", timezone=name)
