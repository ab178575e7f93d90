"""Windows of event time: `tumbling` and `hopping`.

The latest event time closes windows, not the system clock. So old events are in the same windows
when they are processed again.
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import (
    Any,
    Final,
    final,
)

from effactor._internal.arguments import Duration, in_seconds
from effactor.streams._event_fields import EPOCH, MAX_DURATION, Field, field_getter

_MAX_WINDOWS_PER_EVENT: Final = 1000


@final
@dataclass(frozen=True, slots=True)
class Windows:
    """Windows of event time, from `tumbling` or `hopping`. A window is identified by its start.

    A window includes its start, but not its end. It closes when the event time is at least
    *late* after its end. An event whose windows are all closed is a dead letter.

    Attributes:
        size: Length of a window.
        step: Time from one start to the next, counted from 1970-01-01 in UTC.
        late: How long a window stays open after its end.
        time: Returns the time of an event; None for the timestamp of its record.
        ahead: How far the time of an event may be after the present.
    """

    size: timedelta
    step: timedelta
    late: timedelta
    time: Callable[[Any], Any] | None
    ahead: timedelta

    def starts(self, time: datetime) -> list[datetime]:
        """Return the starts of all windows that contain *time*, oldest first."""
        since = time - EPOCH
        first = (since - self.size) // self.step + 1
        last = since // self.step
        return [EPOCH + number * self.step for number in range(first, last + 1)]

    def is_open(self, start: datetime, clock: datetime) -> bool:
        """Return whether events may still change a window when the latest event time is *clock*."""
        return clock < start + self.size + self.late

    def oldest_open(self, clock: datetime) -> datetime:
        """Return the start of the oldest window that is still open at event time *clock*."""
        last_closed = (clock - EPOCH - self.size - self.late) // self.step
        return EPOCH + (last_closed + 1) * self.step


def tumbling(
    size: Duration, *, time: Field | None = None, late: Duration = 0, ahead: Duration = 900
) -> Windows:
    """Create windows that do not overlap. The arguments are those of `hopping`."""
    return _windows("tumbling", size, size, time, late, ahead)


def hopping(
    size: Duration,
    step: Duration,
    *,
    time: Field | None = None,
    late: Duration = 0,
    ahead: Duration = 900,
) -> Windows:
    """Create windows that overlap.

    Args:
        size: Length of a window, in seconds.
        step: Seconds from the start of one window to that of the next: *size* / 1000 to *size*.
        time: The time of an event: the name of a field, or a function of the event. It must be a
            `datetime` with a time zone, or the seconds since 1970. None for the timestamp of the
            event's record.
        late: Seconds that a window stays open after its end, in event time.
        ahead: Seconds by which the time of an event may be after the present, or after the
            latest time in the table if that is later. An event with a later time is a dead letter,
            because it would close the windows of all others.

    Raises:
        ValueError: If a length is out of range.
    """
    return _windows("hopping", size, step, time, late, ahead)


def _windows(
    where: str, size: Duration, step: Duration, time: Field | None, late: Duration, ahead: Duration
) -> Windows:
    least = timedelta.resolution.total_seconds()
    size = in_seconds(where, "size", size, least=least, most=MAX_DURATION)
    step = in_seconds(
        where, "step", step, least=max(least, size / _MAX_WINDOWS_PER_EVENT), most=size
    )
    late = in_seconds(where, "late", late, most=MAX_DURATION)
    ahead = in_seconds(where, "ahead", ahead, most=MAX_DURATION)
    return Windows(
        size=timedelta(seconds=size),
        step=timedelta(seconds=step),
        late=timedelta(seconds=late),
        time=None if time is None else field_getter(where, "time", time),
        ahead=timedelta(seconds=ahead),
    )
