"""Windows of event time.

The latest event time closes windows, not the system clock. So old events are in the same windows
when they are processed again.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

from effactor._arguments import number
from effactor._quoting import quoted
from effactor.programs._structure import a_function

if TYPE_CHECKING:
    from collections.abc import Callable


Field: TypeAlias = Any
"""A part of an item: the name of a field, or a function of the item.

It is `Any` because type checkers take `Transfer.cents`, the name of a field, for its value.
"""

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MOST: Final = 1000
LONGEST: Final = 100 * 365 * 86400.0


def part_of(where: str, argument: str, given: Field) -> Callable[[Any], Any]:
    """Return the function that returns a part of an item."""
    part: Callable[[Any], Any] = partial(_field, given) if isinstance(given, str) else given
    a_function(where, argument, part, "a part of an item")
    return part


def _field(name: str, item: Any) -> Any:
    return item[name] if isinstance(item, Mapping) else getattr(item, name)  # pyright: ignore[reportUnknownVariableType]


def moment(where: str, value: Any) -> datetime:
    """Return an event's time: a `datetime` with a time zone, or the seconds since 1970 in UTC."""
    if isinstance(value, datetime) and value.tzinfo is not None:
        return value
    if isinstance(value, int | float) and not isinstance(value, bool):
        try:
            return _EPOCH + timedelta(seconds=value)
        except (OverflowError, ValueError):
            raise ValueError(
                f"{where}: an event's time must be in seconds since 1970, got {quoted(value)}"
            ) from None
    raise TypeError(
        f"{where}: an event's time must be a datetime with a time zone, or the seconds since 1970, "
        f"got {quoted(value)}"
    )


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
        time: Returns the time of an event; None for the time when it was received.
        ahead: How far the time of an event may be after the present.
    """

    size: timedelta
    step: timedelta
    late: timedelta
    time: Callable[[Any], Any] | None
    ahead: timedelta

    def starts(self, time: datetime) -> list[datetime]:
        """List the windows that a time is in, the oldest first."""
        since = time - _EPOCH
        first, last = (since - self.size) // self.step + 1, since // self.step
        return [_EPOCH + number * self.step for number in range(first, last + 1)]

    def is_open(self, start: datetime, clock: datetime) -> bool:
        """Return whether events may still change a window when the latest event time is *clock*."""
        return clock < start + self.size + self.late

    def oldest_open(self, clock: datetime) -> datetime:
        """Return the start of the oldest window that is open at a time."""
        return _EPOCH + ((clock - _EPOCH - self.size - self.late) // self.step + 1) * self.step


def tumbling(
    size: float, *, time: Field | None = None, late: float = 0, ahead: float = 900
) -> Windows:
    """Create windows that do not overlap. The arguments are those of `hopping`."""
    return _windows("tumbling", size, size, time, late, ahead)


def hopping(
    size: float, step: float, *, time: Field | None = None, late: float = 0, ahead: float = 900
) -> Windows:
    """Create windows that overlap.

    Args:
        size: Length of a window, in seconds.
        step: Seconds from the start of one window to that of the next: *size* / 1000 to *size*.
        time: The time of an event: the name of a field, or a function of the event. It must be a
            `datetime` with a time zone, or the seconds since 1970. None for the time when the event
            was received.
        late: Seconds that a window stays open after its end, in event time.
        ahead: Seconds by which the time of an event may be after the present, or after the
            latest time in the table if that is later. An event with a later time is a dead letter,
            because it would close the windows of all others.

    Raises:
        ValueError: If a length is out of range.
    """
    return _windows("hopping", size, step, time, late, ahead)


def _windows(
    where: str, size: float, step: float, time: Field | None, late: float, ahead: float
) -> Windows:
    least = timedelta.resolution.total_seconds()
    number(where, "size", size, least=least, most=LONGEST)
    number(where, "step", step, least=max(least, size / _MOST), most=size)
    number(where, "late", late, most=LONGEST)
    number(where, "ahead", ahead, most=LONGEST)
    part = None if time is None else part_of(where, "time", time)
    span = partial(timedelta, 0)
    return Windows(span(size), span(step), span(late), part, span(ahead))
