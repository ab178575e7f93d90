"""Helpers to serialize types from the standard library and the `returns` library.

Stores and topics share these helpers, but each has its own JSON format. A store also writes the
class names.
"""

import builtins
import ipaddress
import re
from collections.abc import Callable
from pathlib import PurePosixPath, PureWindowsPath
from typing import Any, Final

from returns.io import IO, IOFailure, IOSuccess
from returns.maybe import Some
from returns.result import Failure, Success
from returns.unsafe import unsafe_perform_io

FROZENDICT: Final[Any] = getattr(builtins, "frozendict", None)
"""The builtin `frozendict`, or None before Python 3.15."""

SENTINEL: Final[Any] = getattr(builtins, "sentinel", None)
"""The builtin `sentinel`, or None before Python 3.15."""

WRITTEN_AS_TEXT: Final = (
    PurePosixPath,
    PureWindowsPath,
    ipaddress.IPv4Address,
    ipaddress.IPv4Network,
    ipaddress.IPv4Interface,
    ipaddress.IPv6Address,
    ipaddress.IPv6Network,
    ipaddress.IPv6Interface,
)
"""Classes that we serialize as a string, because `cls(str(value))` restores the value."""

UNWRAP: Final[dict[type[Any], Callable[[Any], object]]] = {
    Success: Success[Any].unwrap,
    Failure: Failure[Any].failure,
    Some: Some[Any].unwrap,
    IO: unsafe_perform_io,
    IOSuccess: lambda result: unsafe_perform_io(result.unwrap()),
    IOFailure: lambda result: unsafe_perform_io(result.failure()),
}
"""Maps each container class of the `returns` library to a function that extracts its value."""


def is_sentinel(value: object) -> bool:
    """Return whether the builtin `sentinel` has made *value*."""
    return type(value) is SENTINEL


def is_zone_name(key: str) -> bool:
    """Return whether it is safe to pass the untrusted *key* to `ZoneInfo`."""
    # `ZoneInfo` imports the package `tzdata.zoneinfo.<folder>` to find a key. We forbid dots, so
    # that a key can only name a package of time zone data.
    return re.fullmatch(r"[A-Za-z][\w+/-]*", key) is not None
