"""Format durations and times for the web UI."""

from typing import Final, NamedTuple

from effactor._internal.unix_time import utc_datetime
from effactor_interpreters.durable.records.damage import EARLIEST_TIME
from effactor_interpreters.durable.records.events import LATEST_TIME

_TWO_DIGITS: Final = 10


class _TimeUnit(NamedTuple):
    name: str
    seconds: int


_DAY: Final = _TimeUnit("d", 86_400)
_HOUR: Final = _TimeUnit("h", 3_600)
_MINUTE: Final = _TimeUnit("min", 60)
_SECOND: Final = _TimeUnit("s", 1)


def duration_text(seconds: float, *, one_unit: bool = False) -> str:
    """Format a duration with at most two units, such as "3 h 20 min", or with *one_unit*."""
    seconds = min(max(seconds, 0), LATEST_TIME)
    for major, minor in ((_DAY, _HOUR), (_HOUR, _MINUTE), (_MINUTE, _SECOND)):
        if seconds >= major.seconds - minor.seconds / 2:
            whole, rest = divmod(round(seconds / minor.seconds), major.seconds // minor.seconds)
            if rest and whole < _TWO_DIGITS and not one_unit:
                return f"{whole} {major.name} {rest} {minor.name}"
            return f"{whole} {major.name}"
    if round(seconds, 3) >= 1:
        return f"{seconds:.2g} s"
    return f"{seconds * 1000:.0f} ms"


def relative_text(at: float, now: float) -> str:
    """Format a time as "3 h ago" or "in 3 h"."""
    duration = duration_text(max(1, abs(now - at)))
    return f"in {duration}" if at > now else f"{duration} ago"


def utc_text(at: float, layout: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Format a Unix timestamp in UTC."""
    possible = min(max(at, EARLIEST_TIME), LATEST_TIME)
    return format(utc_datetime(possible), layout)
