"""`free_cron`: its times, also when the clocks change, and its errors."""

from datetime import UTC, datetime, timedelta, timezone
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from every_interpreter import Interpreter, dry, durable, live, simulation

from effactor import Do, free_now, free_sleep, handle, program
from effactor.programs import Sleep, free_cron

MINUTE = timedelta(minutes=1)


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
        ("@reboot", {}, "the known nicknames are @yearly"),
        ("0 0 12 ? * 2", {}, "write the weekday as a name"),
        ("0 12 * * ? *", {}, "none is the year"),
        ("0 3 * * *", {"timezone": "EUROPE/BERLIN "}, "did you mean .?Europe/Berlin"),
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


def times_after(expression, zone, start, end):
    found = []
    while (start := live(free_cron(expression, timezone=zone, after=start))) < end:
        found.append(start)
    return found


def times_of_a_clock(minutes, hours, zone, start, end, *, is_fixed):
    """Watch a clock minute by minute, as Debian's cron does."""
    found = []
    latest = start.astimezone(zone).replace(tzinfo=None)
    for number in range(1, (end - start) // MINUTE):
        now = start + number * MINUTE
        wall = now.astimezone(zone).replace(tzinfo=None)
        unseen = [latest + (n + 1) * MINUTE for n in range((wall - latest) // MINUTE)]
        latest = max(latest, wall)
        walls = unseen if is_fixed else [wall]
        if any(each.minute in minutes and each.hour in hours for each in walls):
            found.append(now)
    return found


@pytest.mark.search
@pytest.mark.parametrize(
    ("zone", "day"),
    [
        ("Europe/Berlin", "2023-03-26"),
        ("Europe/Berlin", "2023-10-29"),
        ("Australia/Lord_Howe", "2023-10-01"),  # by half an hour
        ("Australia/Lord_Howe", "2023-04-02"),
        ("America/Havana", "2023-03-12"),  # at midnight
        ("America/Havana", "2023-11-05"),
        ("Antarctica/Troll", "2023-03-26"),  # by two hours
        ("Antarctica/Troll", "2023-10-29"),
    ],
)
def test_with_and_without_seconds_the_times_are_those_of_a_watched_clock(zone, day):
    start = datetime.fromisoformat(f"{day}T00:07:00Z") - timedelta(hours=14)
    end = start + timedelta(hours=36)
    for fields, minutes, hours in [
        ("30 2", {30}, {2}),
        ("0,15,45 0-2", {0, 15, 45}, {0, 1, 2}),
        ("0 */12", {0}, {0, 12}),
        ("15 *", {15}, range(24)),
        ("*/20 0-3", {0, 20, 40}, range(4)),
    ]:
        is_fixed = "*" not in fields
        due = times_of_a_clock(minutes, hours, ZoneInfo(zone), start, end, is_fixed=is_fixed)
        assert times_after(f"{fields} * * *", zone, start, end) == due
        with_seconds = [time + timedelta(seconds=second) for time in due for second in (0, 30)]
        assert times_after(f"*/30 {fields} * * *", zone, start, end) == with_seconds


def test_a_repeated_hour_is_not_missed_when_the_next_match_is_a_year_away() -> None:
    after = datetime.fromisoformat("2023-10-29T02:45+02:00")
    due = live(free_cron("*/30 2 29 10 *", timezone="Europe/Berlin", after=after))
    assert due.isoformat() == "2023-10-29T02:00:00+01:00"


def test_an_expression_that_the_clock_always_skips_is_refused() -> None:
    with pytest.raises(ValueError, match="nothing matches it within 50 years"):
        _ = free_cron("* 2 * 3 0L", timezone="Europe/Berlin")


@pytest.mark.parametrize(
    ("typed", "due"),
    [
        ("@hourly", "2023-03-15T11:00"),
        ("@daily", "2023-03-16T00:00"),
        (" @DAILY\n", "2023-03-16T00:00"),
        ("@midnight", "2023-03-16T00:00"),
        ("@weekly", "2023-03-19T00:00"),
        ("@monthly", "2023-04-01T00:00"),
        ("@yearly", "2024-01-01T00:00"),
        ("@annually", "2024-01-01T00:00"),
        ("0 0 12 * * ?", "2023-03-15T12:00"),
        ("0 12 20 * ?", "2023-03-20T12:00"),
        ("0 0 12 ? * FRI#4", "2023-03-24T12:00"),
    ],
)
def test_nicknames_and_question_marks_have_their_usual_meaning(typed: str, due: str) -> None:
    after = datetime(2023, 3, 15, 10, 30, tzinfo=UTC)
    assert live(free_cron(typed, timezone="utc", after=after)) == datetime.fromisoformat(f"{due}Z")
