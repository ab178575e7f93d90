"""What stores and topics both know about the types of the standard library and of returns.

Each writes its own JSON for them. A store also writes the names of these classes.
"""

from __future__ import annotations

import ipaddress
import re
from pathlib import PurePosixPath, PureWindowsPath
from typing import TYPE_CHECKING, Any, Final

from returns.io import IO, IOFailure, IOSuccess
from returns.maybe import Some
from returns.result import Failure, Success
from returns.unsafe import unsafe_perform_io

if TYPE_CHECKING:
    from collections.abc import Callable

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
"""The classes whose constructor reads what `str` writes."""

UNWRAP: Final[dict[type[Any], Callable[[Any], object]]] = {
    Success: Success[Any].unwrap,
    Failure: Failure[Any].failure,
    Some: Some[Any].unwrap,
    IO: unsafe_perform_io,
    IOSuccess: lambda result: unsafe_perform_io(result.unwrap()),
    IOFailure: lambda result: unsafe_perform_io(result.failure()),
}
"""For each container of returns, the function that returns the argument of its constructor."""


def is_zone_name(key: str) -> bool:
    """Tell whether a key that may be forged can safely be given to `ZoneInfo`."""
    # `ZoneInfo` imports `tzdata.zoneinfo.<folder>`; without dots, that is only data.
    return re.fullmatch(r"[A-Za-z][\w+/-]*", key) is not None
