"""Read the time and the key of an event, for windows and joins."""

from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta, timezone
from functools import partial
from typing import (
    Any,
    Final,
    TypeAlias,
)

from effactor._internal.arguments import check_not_async
from effactor._internal.quoting import class_of, outlined
from effactor.programs._structure import require_function

Field: TypeAlias = Any  # noqa: UP040
"""Selects a part of an item, either by a field name or by a function of the item.

The type is `Any` because of expressions such as `Transfer.cents`. At run time that is the string
"cents", but type checkers think that it is an `int`.
"""

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
MAX_DURATION: Final = 100 * 365 * 86400.0
"""The maximum for the durations of windows and joins, in seconds."""


def field_getter(where: str, argument: str, given: Field) -> Callable[[Any], Any]:
    """Return a function that extracts a value from an item.

    *given* is either the name of the field to extract, or already such a function.
    """
    if given == "":
        raise ValueError(f"{where}: {argument} must be the name of a field or a function, got ''")
    if isinstance(given, str):
        return partial(_field, given)
    part: Callable[[Any], Any] = given
    require_function(where, argument, part, "a part of an item")
    check_not_async(where, argument, part)
    return part


def field_as_written(getter: Field) -> Field:
    """Undo `field_getter`: return the name of the field, or the user's function."""
    is_name = class_of(getter) is partial and getter.func is _field
    return getter.args[0] if is_name else getter


def _field(name: str, item: object) -> object:
    if isinstance(item, Mapping):
        return item[name]  # pyright: ignore[reportUnknownVariableType]
    return getattr(item, name)


def as_datetime(where: str, value: object) -> datetime:
    """Convert an event time, an aware `datetime` or seconds since 1970, to a `datetime`.

    The result has a fixed offset. Python compares and subtracts two times of one `ZoneInfo` by
    their wall clocks, which is wrong by an hour when the clocks change.
    """
    if isinstance(value, datetime) and (offset := value.utcoffset()) is not None:
        return value if type(value.tzinfo) is timezone else value.replace(tzinfo=timezone(offset))
    if isinstance(value, int | float) and not isinstance(value, bool):
        try:
            return EPOCH + timedelta(seconds=value)
        except OverflowError, ValueError:
            raise ValueError(
                f"{where}: an event's time must be in seconds since 1970, got {outlined(value)}"
            ) from None
    raise TypeError(
        f"{where}: an event's time must be a datetime with a time zone, or the seconds since 1970, "
        f"got {outlined(value)}"
    )
