"""Read the ages and the times of `--older-than` and `--since`, such as "1h30m" or "20260304".

Rejected: a library such as pytimeparse. It reads "1M" as a minute, so whoever means a month would
prune nearly everything.
"""

import re
from datetime import UTC, date, datetime, timedelta
from typing import Final

from effactor._internal.quoting import quoted
from effactor.cli._console import WrongInput

_UNITS: Final = {
    1: ("s", "sec", "secs", "second", "seconds"),
    60: ("m", "min", "mins", "minute", "minutes"),
    3_600: ("h", "hr", "hrs", "hour", "hours"),
    86_400: ("d", "day", "days"),
    604_800: ("w", "week", "weeks"),
}
_SECONDS_PER_UNIT: Final = {name: seconds for seconds, names in _UNITS.items() for name in names}
_NUMBER: Final = r"\d++(?:\.\d++)?"
_PART: Final = re.compile(rf"({_NUMBER})\s*+([A-Za-z]++)[\s,]*+")
_PARTS: Final = re.compile(f"(?:{_PART.pattern})++")
# Digits that more likely mean a time than seconds: a year, a month, a date or a Unix time.
_DIGITS_OF_A_TIME: Final = re.compile(r"(?:19|20)\d\d(?:\d\d)?|\d{8,}")


def seconds_in(age: str) -> float:
    """Convert the value of `--older-than` to seconds, or raise `WrongInput`."""
    text = age.strip()
    seconds = None if _is_date(text) else _seconds_of(text)
    if seconds is None:
        raise WrongInput(
            "--older-than must be seconds, or such as 15m, 1h30m or 30d, and neither months nor a "
            f"date, got {quoted(age)}"
        )
    return seconds


def time_in(since: str) -> datetime:
    """Convert the value of `--since` to a time, or raise `WrongInput`."""
    text = since.strip()
    is_ambiguous = _DIGITS_OF_A_TIME.fullmatch(text) and not _is_date(text)
    time = None if is_ambiguous else _time_of(text)
    if time is None:
        raise WrongInput(
            "--since must be an age such as 12h or 30d, or a time such as 2030-01-31, got "
            f"{quoted(since)}"
        )
    return time if time.tzinfo else time.replace(tzinfo=UTC)


def _time_of(text: str) -> datetime | None:
    seconds = None if _is_date(text) else _seconds_of(text)
    try:
        if seconds is None:
            return datetime.fromisoformat(text)
        return datetime.now(UTC) - timedelta(seconds=seconds)
    except ValueError, OverflowError:
        return None


def _is_date(text: str) -> bool:
    if len(text) != len("20260304"):  # `fromisoformat` would ignore two further digits
        return False
    try:
        date.fromisoformat(text)
    except ValueError:
        return False
    return True


def _seconds_of(age: str) -> float | None:
    """Convert an age such as "90", "30 days" or "1h30m" to seconds; None if it is no age."""
    if re.fullmatch(_NUMBER, age):
        return float(age)
    if not _PARTS.fullmatch(age):
        return None
    seconds = 0.0
    for number, unit in _PART.findall(age):
        if unit == "M" or unit.lower() not in _SECONDS_PER_UNIT:  # "M" may mean months
            return None
        seconds += float(number) * _SECONDS_PER_UNIT[unit.lower()]
    return seconds
