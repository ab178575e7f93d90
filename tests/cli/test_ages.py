"""The ages and times of `--older-than` and `--since`."""

from datetime import UTC, datetime, timedelta

import pytest

from effactor.cli._ages import seconds_in, time_in
from effactor.cli._console import WrongInput

AGES = {
    "90": 90,
    "604800": 604_800,
    "1.5h": 5_400,
    "12H": 43_200,
    "30 days": 2_592_000,
    "1 Day": 86_400,
    "15min": 900,
    "15 MIN": 900,
    "1h30m": 5_400,
    "1 hour, 30 minutes": 5_400,
    " 2 weeks\n": 1_209_600,
}
NO_AGES = ["1M", "1h30M", "1 month", "1y", "5ms", "1h30", "1:30", "1,5h", "-1h", "h", "", "1e3"]


def test_an_age_may_have_words_and_several_units() -> None:
    assert {age: seconds_in(age) for age in AGES} == AGES
    assert seconds_in("31536000") == 365 * 86_400


def test_since_takes_the_same_ages() -> None:
    for age, seconds in AGES.items():
        earliest = datetime.now(UTC)
        then = time_in(age) + timedelta(seconds=seconds)
        assert earliest <= then <= datetime.now(UTC), age


def test_since_takes_a_date_with_or_without_dashes() -> None:
    for text in "20260304", "2026-03-04", "20260304T0000", "2026-03-04 01:00+01:00", "20260304\n":
        assert time_in(text) == datetime(2026, 3, 4, tzinfo=UTC), text


def test_since_takes_no_digits_of_a_time_for_seconds() -> None:
    for text in *NO_AGES, "20261340", "2026", "202603", "2026030412", "1772582400", "9" * 400 + "d":
        with pytest.raises(WrongInput, match="--since must be"):
            time_in(text)


def test_older_than_refuses_a_month_and_a_date() -> None:
    for text in *NO_AGES, "20260304", "2026-03-04", "1h" * 100_000 + "!":
        with pytest.raises(WrongInput, match="--older-than must be"):
            seconds_in(text)
