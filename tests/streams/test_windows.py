"""Windows of event time: which ones a time is in, and when they close."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st

from effactor.stream_agents import hopping, tumbling
from effactor.streams._event_fields import as_datetime, field_getter

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
times = st.datetimes(datetime(1900, 1, 1), datetime(2100, 1, 1), timezones=st.just(UTC))  # noqa: DTZ001


@given(times, st.integers(1, 50), st.integers(1, 50))
def test_a_time_is_in_all_windows_that_begin_before_it_and_end_after_it(
    time: datetime, size: int, step: int
) -> None:
    size, step = max(size, step), min(size, step)
    near = (time - EPOCH) // timedelta(seconds=step)
    around = [EPOCH + timedelta(seconds=n * step) for n in range(near - 60, near + 60)]
    expected = [start for start in around if start <= time < start + timedelta(seconds=size)]

    assert hopping(size, step).starts(time) == expected
    assert len(tumbling(size).starts(time)) == 1


@given(times, st.floats(1e-3, 1e6))
def test_tumbling_windows_leave_no_time_out_whatever_their_size(
    time: datetime, size: float
) -> None:
    windows = tumbling(size)
    (start,) = windows.starts(time)

    assert start <= time < start + windows.size


def test_a_window_closes_when_a_later_time_has_come_and_no_earlier() -> None:
    windows = tumbling(60, late=10)
    end = EPOCH + timedelta(seconds=60)

    assert windows.is_open(EPOCH, end + timedelta(seconds=9.999))
    assert not windows.is_open(EPOCH, end + timedelta(seconds=10))


def test_a_time_is_a_datetime_or_the_seconds_since_1970() -> None:
    assert as_datetime("test", 90) == as_datetime("test", EPOCH + timedelta(seconds=90))


class Transfer(NamedTuple):
    at: float


@pytest.mark.parametrize("item", [Transfer(5), {"at": 5}, SimpleNamespace(at=5)])
def test_a_field_has_a_name_in_objects_and_mappings(item: Any) -> None:
    assert field_getter("test", "time", "at")(item) == 5


@pytest.mark.parametrize(
    ("wrong", "error", "text"),
    [
        (lambda: as_datetime("f", 1_700_000_000_000), ValueError, "must be in seconds since 1970"),
        (lambda: as_datetime("f", datetime(2020, 1, 1)), TypeError, "datetime with a time zone"),  # noqa: DTZ001
        (lambda: as_datetime("f", "noon"), TypeError, "got <str>"),
        (lambda: tumbling(0), ValueError, "tumbling: size must be"),
        (lambda: tumbling(timedelta(0)), ValueError, "size"),
        (lambda: hopping(10, 11), ValueError, "hopping: step must be"),
        (lambda: hopping(3600, 1), ValueError, "from 3.6 to 3600"),
        (lambda: tumbling(10, late=-1), ValueError, "tumbling: late must be"),
        (lambda: tumbling(10, time=5), TypeError, "tumbling: time must be a function"),
    ],
)
def test_what_makes_no_sense_is_refused(
    wrong: Callable[[], Any], error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        wrong()
