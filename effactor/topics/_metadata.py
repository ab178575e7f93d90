"""`MessageMetadata`: the timestamp and the headers that a message has besides its key and value.

Every broker keeps timestamps as Kafka does, in whole milliseconds since 1970.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple, TypeAlias, cast, final

from effactor._internal.quoting import outlined, quoted

Timestamp: TypeAlias = float | datetime  # noqa: UP040
"""Seconds since 1970, or a `datetime` with a time zone."""

Headers: TypeAlias = Mapping[str, bytes | str | None] | Sequence[tuple[str, bytes | str | None]]  # noqa: UP040
"""The headers of a message: a dict, or a list of pairs in which names may repeat."""

EFFACTOR_PREFIX: Final = "effactor-"
# The header in which a forwarded event carries its offsets in earlier topics.
ROUTE: Final = "effactor-route"
# The header with what the JSON of a message does not show: see `_details`.
DETAILS: Final = "effactor-details"
REPLY_TO: Final = "Faust-Ag-ReplyTo"
CORRELATION_ID: Final = "Faust-Ag-CorrelationId"

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
_LATEST: Final = (datetime.max.replace(tzinfo=UTC) - _EPOCH) // _MILLISECOND


@final
class MessageMetadata(NamedTuple):
    """The timestamp and the headers of a message that is to be sent.

    Attributes:
        timestamp: Milliseconds since 1970; None for the time of sending.
        headers: Pairs of name and value. The only reserved header allowed here is `ROUTE`.
    """

    timestamp: int | None = None
    headers: Sequence[tuple[str, bytes | None]] = ()


NO_METADATA: Final = MessageMetadata()


def is_reserved(header: str) -> bool:
    """Return whether the header name is reserved for effactor's own use."""
    return header.startswith(EFFACTOR_PREFIX) or header in {REPLY_TO, CORRELATION_ID}


def to_datetime(milliseconds: int | None) -> datetime | None:
    """Convert milliseconds since 1970 to a UTC datetime. Return None if missing or out of range."""
    if milliseconds is None or not 0 <= milliseconds <= _LATEST:
        return None
    return _EPOCH + milliseconds * _MILLISECOND


def to_milliseconds(timestamp: datetime | None) -> int | None:
    """Convert a datetime to whole milliseconds since 1970, rounding down."""
    return None if timestamp is None else (timestamp - _EPOCH) // _MILLISECOND


def checked_metadata(where: str, timestamp: object, headers: object) -> MessageMetadata:
    """Validate and convert the `timestamp=` and `headers=` arguments of a send.

    Raises:
        TypeError: If one of them has the wrong type.
        ValueError: If the timestamp has no time zone or is out of range, or a header name is
            reserved.
    """
    if timestamp is None and headers is None:
        return NO_METADATA
    return MessageMetadata(_checked_timestamp(where, timestamp), _checked_headers(where, headers))


def _checked_timestamp(where: str, timestamp: object) -> int | None:
    if timestamp is None:
        return None
    if isinstance(timestamp, datetime):
        if timestamp.utcoffset() is None:
            raise ValueError(
                f"{where}: timestamp must have a time zone, got {quoted(timestamp)}; write "
                "datetime(..., tzinfo=UTC)"
            )
        if timestamp >= _EPOCH:
            return to_milliseconds(timestamp)
    elif isinstance(timestamp, bool) or not isinstance(timestamp, int | float):
        raise TypeError(
            f"{where}: timestamp must be seconds since 1970 or a datetime, got {quoted(timestamp)}"
        )
    elif 0 <= timestamp <= _LATEST // 1000:
        # Convert through `timedelta`, which rounds to microseconds. Plain `int(1.001 * 1000)` would
        # give 1000 instead of 1001.
        return timedelta(seconds=timestamp) // _MILLISECOND
    raise ValueError(
        f"{where}: timestamp must be from 1970 to 9999, got {quoted(timestamp)}; a number is "
        "seconds, not milliseconds"
    )


def _checked_headers(where: str, headers: object) -> list[tuple[str, bytes | None]]:
    pairs: Sequence[object]
    if headers is None:
        pairs = ()
    elif isinstance(headers, Mapping):
        pairs = list(cast("Mapping[object, object]", headers).items())
    elif isinstance(headers, list | tuple):
        pairs = cast("Sequence[object]", headers)
    else:
        raise TypeError(
            f"{where}: headers must be a dict or a list of pairs, got {outlined(headers)}"
        )
    return [_checked_header(where, pair) for pair in pairs]


def _checked_header(where: str, pair: object) -> tuple[str, bytes | None]:
    match pair:
        case (str(name), bytes() | str() | None as value):
            pass
        case _:
            raise TypeError(
                f"{where}: headers must have names that are strings, and values that are bytes, "
                f"strings or None, got {outlined(pair)}"
            )
    if is_reserved(name):
        raise ValueError(f"{where}: the header {name!r} is reserved for effactor; use another name")
    if not name.isprintable():  # librdkafka would end the name at a zero byte
        raise ValueError(f"{where}: the name of a header must be printable, got {name!r}")
    return name, value.encode() if isinstance(value, str) else value
