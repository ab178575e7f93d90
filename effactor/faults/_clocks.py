"""Check the skew and the drift of a faulty clock."""

from __future__ import annotations

from typing import Final

from effactor._quoting import quoted

_MOST: Final = 1e9
"""Seconds, some 30 years; and how often as slow. No date is too late for Python then."""


def check_clock(where: str, skew: object, drift: object) -> None:
    """Check the skew and the drift of a clock."""
    for name, number in (("skew", skew), ("drift", drift)):
        if (
            isinstance(number, bool)
            or not isinstance(number, int | float)
            or not abs(number) <= _MOST
        ):
            raise ValueError(
                f"{where}: {name} must be a number from {-_MOST:g} to {_MOST:g}, got "
                f"{quoted(number)}"
            )
    if isinstance(drift, int | float) and drift <= -1:
        raise ValueError(
            f"{where}: drift must be > -1, or time would run backwards, got {quoted(drift)}"
        )
    if not skew and not drift:
        raise ValueError(f"{where}: set skew= in seconds, or drift= as a fraction")
