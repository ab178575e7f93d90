"""The times of a cron expression in a time zone.

cronsim matches the expression against the wall clock, and we apply the changes of that clock. The
last five fields choose minutes, and the seconds choose times within each of these minutes. As in
Debian's cron (https://manpages.debian.org/stable/cron/cron.8.en.html):

* A *fixed time* has no `*` at the start of its minute or its hour. If the clock skips it, it comes
  at the end of the gap. If the clock repeats it, it comes only the first time.
* Any other expression matches whenever the clock shows one of its times.

Rejected: giving the zone to cronsim. It has no fixed times with six fields, and it steps by whole
hours, so it misses a time after the clock has moved by half an hour. We can do so once both are
fixed: https://github.com/cuu508/cronsim/blob/2.9/cronsim/cronsim.py
"""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from itertools import takewhile
from typing import Final, final

from effactor._internal.arguments import check_type, did_you_mean, import_optional
from effactor._internal.quoting import quoted

# All of Debian's, except `@reboot`: https://manpages.debian.org/stable/cron/crontab.5.en.html
_NICKNAMES: Final = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_WITHOUT_SECONDS: Final = 5  # the number of fields
_WEEKDAY_AS_NUMBER: Final = re.compile(r"(^|[,-])\d")
_ANY_TIME: Final = datetime(2000, 1, 1, tzinfo=UTC)
_MAX_YEARS: Final = 50  # as in cronsim; each match may lie in a gap of the clock
_SECOND: Final = timedelta(seconds=1)
_MINUTE: Final = timedelta(minutes=1)


def check_cron(where: str, expression: str, zone: tzinfo | str) -> None:
    """Raise an error that begins with *where*, unless *expression* and *zone* are valid."""
    check_type(where, "expression", expression, str, "a string such as '30 6 * * MON'")
    check_type(where, "timezone", zone, tzinfo | str, "a name such as 'Europe/Berlin'")
    _ = CronTimes(where, expression, zone).next(_ANY_TIME)


@final
class CronTimes:
    """The times of one expression in one zone. Its errors begin with *where*.

    Each time has a fixed offset from UTC. With the zone itself, the two occurrences of a repeated
    time would compare as equal.
    """

    def __init__(self, where: str, expression: str, zone: tzinfo | str) -> None:
        self._cronsim = import_optional(where, "cronsim", "cronsim", "cron")
        self._where = where
        self._expression = expression
        zone = name_in_pytz(zone) or zone
        self._zone = _zone_named(where, zone) if isinstance(zone, str) else zone
        self._fields = self._read_fields()

    def next(self, after: datetime) -> datetime:
        """Return the first time that is later than *after*."""
        seconds = self._fields[:-_WITHOUT_SECONDS]
        each_minute = " ".join([*seconds, "* * * * *"])
        # Begin with the minute that contains *after*, because some of its seconds may be left.
        minute = self._next_minute(after.astimezone(UTC) - _MINUTE)
        while True:
            start = max(after, minute - _SECOND).astimezone(minute.tzinfo)
            due = next(self._matches(each_minute, start))
            if due < minute + _MINUTE:
                return due
            minute = self._next_minute(minute)

    def next_by_cronsim(self, after: datetime) -> datetime | None:
        """Like `next`, but with cronsim's own rules for the zone, which stored runs have used."""
        matches = self._matches(" ".join(self._fields), after.astimezone(self._zone))
        return next((due for due in map(_with_fixed_offset, matches) if due > after), None)

    def _next_minute(self, after: datetime) -> datetime:
        fields = self._fields[-_WITHOUT_SECONDS:]
        minute, hour, *_ = fields
        is_fixed = not minute.startswith("*") and not hour.startswith("*")
        # If the clock is about to go back, earlier times of the day will come again.
        local = after.astimezone(self._zone)
        setback = _with_fixed_offset(local.replace(fold=1)) - after
        walls = self._matches(" ".join(fields), local.replace(tzinfo=None, fold=0) - setback)
        coming: list[datetime] = []
        for wall in takewhile(lambda wall: wall.year <= after.year + _MAX_YEARS, walls):
            times = [self._first_time_from(wall)] if is_fixed else self._times_of(wall)
            coming += [time for time in times if time > after]
            # No later time of the wall clock can come before the first occurrence of this one.
            if times and times[0] > after:
                return min(coming)
        raise self._refusal(f"nothing matches it within {_MAX_YEARS} years")

    def _times_of(self, wall: datetime) -> list[datetime]:
        """List the times at which the clock shows *wall*: none in a gap, and two if it repeats."""
        local = wall.replace(tzinfo=self._zone)
        if local.astimezone(UTC).astimezone(self._zone) != local:
            return []
        first = _with_fixed_offset(local)
        second = _with_fixed_offset(local.replace(fold=1))
        return [first] if second == first else [first, second]

    def _first_time_from(self, wall: datetime) -> datetime:
        """Return the first time at which the clock shows *wall*, or the end of its gap."""
        while not (times := self._times_of(wall)):
            wall += _MINUTE
        return times[0]

    def _matches(self, expression: str, after: datetime) -> Iterator[datetime]:
        try:
            matches: Iterator[datetime] = self._cronsim.CronSim(expression, after)
        except self._cronsim.CronSimError as error:
            raise self._refusal(str(error).lower()) from None
        return matches

    def _read_fields(self) -> list[str]:
        """Return the five or six fields, in the spelling that cronsim knows."""
        text = self._expression.strip().lower()
        fields = _NICKNAMES.get(text, text).split()
        if fields and fields[0].startswith("@"):
            raise self._refusal(f"the known nicknames are {', '.join(_NICKNAMES)}")
        if len(fields) not in {_WITHOUT_SECONDS, _WITHOUT_SECONDS + 1}:
            raise self._refusal(
                "wrong number of fields; write minute, hour, day, month and weekday, or put the "
                "second before them"
            )
        *time, day, month, weekday = fields
        if day == "?" and _WEEKDAY_AS_NUMBER.search(weekday):
            # Both of these have `?`, and they count differently.
            raise self._refusal(
                "with '?', write the weekday as a name such as MON, because 1 is Sunday in Quartz, "
                "and Monday in Spring"
            )
        fields = [*time, "*" if day == "?" else day, month, "*" if weekday == "?" else weekday]
        if any("?" in field for field in fields):
            raise self._refusal(
                "'?' can only be the day or the weekday; of six fields, the first is the second, "
                "and none is the year"
            )
        return fields

    def _refusal(self, problem: str) -> ValueError:
        return ValueError(
            f"{self._where}: expression must be a cron expression with a time to come, such as "
            f"'30 6 * * MON', got {quoted(self._expression)}: {problem}"
        )


def _with_fixed_offset(local: datetime) -> datetime:
    offset = local.utcoffset()
    assert offset is not None
    return local.replace(tzinfo=timezone(offset), fold=0)


def name_in_pytz(zone: object) -> str | None:
    """Return the name of a zone of pytz, whose offset would not follow `datetime.replace`."""
    return getattr(zone, "zone", None) if type(zone).__module__.startswith("pytz") else None


def _zone_named(where: str, zone: str) -> tzinfo:
    if zone.upper() == "UTC":  # UTC works even if no time zone database is installed
        return UTC
    from zoneinfo import ZoneInfo, available_timezones  # lazily, to keep `import effactor` fast

    try:
        return ZoneInfo(zone)
    except KeyError, OSError, ValueError:
        known = sorted(available_timezones())
    if not known:
        advice = "; this machine knows no zones, so pip install tzdata"
    else:
        same_letters = [name for name in known if name.lower() == zone.strip().lower()]
        advice = did_you_mean(zone, same_letters, 1, cutoff=0) or did_you_mean(zone, known, 1)
    raise ValueError(
        f"{where}: timezone must be a name such as 'Europe/Berlin', got {quoted(zone)}{advice}"
    )
