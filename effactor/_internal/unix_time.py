"""Convert a Unix timestamp to a `datetime`, with the same range on every system."""

from datetime import UTC, datetime, timedelta
from typing import Final

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


def utc_datetime(timestamp: float) -> datetime:
    # On Windows, `datetime.fromtimestamp` raises `OSError` before 1970 and after the year 3000, but
    # a long timer can be due later:
    # https://docs.python.org/3/library/datetime.html#datetime.datetime.fromtimestamp
    return _EPOCH + timedelta(seconds=timestamp)
