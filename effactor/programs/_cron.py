"""`free_cron`: sleep until the next time of a cron expression."""

import inspect
from datetime import UTC, datetime, tzinfo
from typing import Final, NamedTuple, cast

from effactor._internal.arguments import check_type
from effactor._internal.quoting import quoted
from effactor.programs._cron_times import CronTimes, check_cron, name_in_pytz
from effactor.programs._do import Do, program
from effactor.programs._patched import free_patched
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spell_as, spelled
from effactor.programs._time_random_log import Sleep, free_now

_MARGIN: Final = 0.001  # extra seconds to sleep, so that clock rounding cannot wake us early


class OtherCron(NamedTuple):
    """Tells `free_cron` that a durable run began this sleep with a different cron expression.

    That happens when a deployment changes the expression or its time zone.

    Attributes:
        cron: The old expression and zone, in the format of `Sleep.cron`.
        has_fired: True if the old expression became due. False if the new expression replaced it
            first.
    """

    cron: str
    has_fired: bool


def free_cron(
    expression: str, *, timezone: tzinfo | str = "UTC", after: datetime | None = None
) -> Program[datetime]:
    """Sleep until the next time of a cron expression. It needs the extra `cron`.

    A schedule is a run that calls this, starts its job, and returns `Again`. After a downtime it
    fires once. To catch up on every time that was missed, pass the last result as *after*.

    If a deployment changes the expression or the zone while a durable run waits here, the next
    time counts from the first replay with the new code, even if *after* is given.

    Daylight saving is handled as by Debian's cron. A fixed time that the clock skips comes at the
    end of the gap, and one that the clock repeats comes once. A time is fixed if neither its minute
    nor its hour begins with `*`. Seconds move with their minute.

    Args:
        expression: Minute, hour, day, month and weekday, such as `"30 6 * * MON"`. With six fields,
            the first is the second. The day or the weekday may be `?`. It can also be a nickname:
            `@hourly`, `@daily`, `@midnight`, `@weekly`, `@monthly`, `@yearly` or `@annually`.
        timezone: The time zone of the expression: a name such as `"Europe/Berlin"`, a `ZoneInfo`,
            a zone of pytz, or `datetime.UTC`.
        after: The result is the first time after this one; by default after now. If the result has
            passed, the program does not wait.

    Returns:
        A program that returns the time that was due, with the zone's offset at that time.

    Raises:
        ValueError: If *expression* is invalid or never matches, *timezone* is unknown or has no
            name, or *after* has no time zone.
    """
    check_cron("free_cron", expression, timezone)
    zone = timezone if isinstance(timezone, str) else _name_of(timezone)
    check_type("free_cron", "after", after, datetime | None, "a datetime or None")
    if after is not None and after.utcoffset() is None:
        raise ValueError(
            f"free_cron: after must have a time zone, got {quoted(after)}; give it a tzinfo"
        )
    return cron(expression, zone, after)


@program
def cron(expression: str, zone: str, after: datetime | None) -> Do[datetime]:
    """The body of `free_cron`. This function's name appears in errors and traces."""
    now = yield from free_now()
    since = after or now
    while True:
        due = yield from _next_time(expression, zone, since)
        seconds = max((due - now).total_seconds(), 0.0)
        sleep = Sleep(seconds, cron=f"{expression} {zone}", _due=int(due.timestamp()))
        # A sleep normally returns None. In a durable run it returns an `OtherCron` if a deployment
        # has changed the expression.
        other = yield from cast("Program[object]", sleep)
        if not isinstance(other, OtherCron):
            break
        if other.has_fired:
            old_expression, _, old_zone = other.cron.rpartition(" ")
            due = yield from _next_time(old_expression, old_zone, since)
            break
        now = yield from free_now()
        since = max(since, now)
    now = yield from free_now()
    if now < due:
        # The timer fired before the wall clock reached `due`. Sleep for the remaining time, or the
        # next `free_cron` call would return the same time again. `is_pause=True` keeps a durable
        # run from counting this occasional sleep when it numbers its steps.
        yield from Sleep((due - now).total_seconds() + _MARGIN, is_pause=True)
    return due


def _spell_cron(expression: str, zone: str, after: datetime | None) -> Spelling:
    return spelled(free_cron, expression, timezone=zone, after=after)


spell_as(inspect.unwrap(cron), _spell_cron)


def _next_time(expression: str, zone: str, after: datetime) -> Do[datetime]:
    times = CronTimes("free_cron", expression, zone)
    due = times.next(after)
    # Near a change of the clock, a stored run may have begun this sleep with cronsim's rules. Its
    # replay must return the same time, which may be in the arguments of its further steps.
    by_cronsim = times.next_by_cronsim(after)
    if by_cronsim is None or by_cronsim == due:
        return due
    is_new = yield from free_patched(f"free_cron {expression} {zone} {int(after.timestamp())}")
    return due if is_new else by_cronsim


def _name_of(zone: tzinfo) -> str:
    if name := name_in_pytz(zone):
        return name
    if zone is UTC:
        return "UTC"
    from zoneinfo import ZoneInfo  # imported lazily to keep `import effactor` fast

    if isinstance(zone, ZoneInfo) and zone.key:
        return zone.key
    raise ValueError(
        "free_cron: timezone must have a name, which a durable run stores, "
        f"got {quoted(zone)}; write a name such as 'Europe/Berlin'"
    )
