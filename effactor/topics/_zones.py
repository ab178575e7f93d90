"""The detail of a `datetime` or a `time`, whose JSON has only the offset (see `_details`).

    "fold"                     it has `fold=1`
    "zone:Europe/Berlin"       the key of its `ZoneInfo`
    "name:CET"                 the name of its `timezone`
    "fold zone:Europe/Berlin"  both

Version 0.3 knows only the first form. It ignores the others, and so reads the offset.

Invariant: a detail never changes the offset, so the receiver gets the instant that other programs
read from the JSON. A receiver ignores a zone that it lacks, or that has another offset there.
"""

from datetime import datetime, time, timezone, tzinfo
from functools import lru_cache
from typing import Final, NamedTuple

from effactor._internal.quoting import class_of
from effactor._internal.standard_types import is_zone_name

_FOLD: Final = "fold"
_KEY: Final = "zone"
_NAME: Final = "name"


class _TimeDetail(NamedTuple):
    """A parsed detail. *zone* is a `ZoneInfo`, and *name* belongs to a fixed offset."""

    fold: int
    zone: tzinfo | None
    name: str | None


def detail_of_time(sent: datetime | time, arrived: datetime | time) -> str | None:
    """Return what the decoded copy *arrived* lacks. Return None if the zone cannot be sent."""
    zone = "" if sent.tzinfo is arrived.tzinfo else _text_of_zone(sent.tzinfo)
    if zone:
        return f"{_FOLD} {zone}" if sent.fold else zone
    if zone is None:
        return None
    return _FOLD if sent.fold != arrived.fold else ""


def _text_of_zone(zone: tzinfo | None) -> str | None:
    if type(zone) is timezone:
        name = zone.tzname(None)
        return "" if name == timezone(zone.utcoffset(None)).tzname(None) else f"{_NAME}:{name}"
    if not _is_zone_info(class_of(zone)):
        return ""
    text = f"{_KEY}:{getattr(zone, 'key', None) or ''}"
    return text if _parsed(text).zone is not None else None


@lru_cache(maxsize=64)
def _is_zone_info(cls: type[object]) -> bool:
    from zoneinfo import ZoneInfo  # imported late, because it is slow to load

    return issubclass(cls, ZoneInfo)


def restored_time(value: datetime | time, detail: str) -> datetime | time:
    """Give a value that has just been decoded the zone and the fold that its *detail* names."""
    fold, zone, name = _parsed(detail)
    offset = value.utcoffset()
    if name is not None and offset is not None:
        zone = timezone(offset, name)
    if zone is not None:
        in_zone = value.replace(tzinfo=zone, fold=fold)
        if in_zone.utcoffset() == offset:
            return in_zone
    return value.replace(fold=1) if fold else value


@lru_cache(maxsize=1024)
def _parsed(detail: str) -> _TimeDetail:
    fold = int(detail == _FOLD or detail.startswith(f"{_FOLD} "))
    kind, _, text = detail.removeprefix(f"{_FOLD} ").partition(":")
    zone = _zone_named(text) if kind == _KEY else None
    return _TimeDetail(fold, zone, text if kind == _NAME else None)


def _zone_named(key: str) -> tzinfo | None:
    from zoneinfo import ZoneInfo

    try:
        return ZoneInfo(key) if is_zone_name(key) else None
    except KeyError, ValueError, OSError:  # there is no such file, or it holds no zone
        return None
