"""Check numeric arguments, such as counts and seconds."""

from __future__ import annotations

import math
import sys
from typing import Any

from effactor._quoting import quoted


def count(
    where: str,
    argument: str,
    value: Any,
    least: int = 1,
    *,
    most: float = math.inf,
    hint: str = "",
) -> int:
    """Return *value* if it is a whole number within bounds.

    Args:
        where: The function that received it, for the error.
        argument: The argument's name.
        value: What was given.
        least: The smallest it may be.
        most: The largest it may be.
        hint: What to write instead, for the error.

    Returns:
        The value.

    Raises:
        TypeError: If it is not a whole number.
        ValueError: If it is out of bounds.
    """
    error: type[Exception] = TypeError
    if isinstance(value, int) and not isinstance(value, bool):
        if least <= value <= min(most, sys.maxsize):  # more has too many digits to write out
            return value
        error = ValueError
    bounds = f">= {least}" if most == math.inf else f"from {least} to {most}"
    msg = f"{where}: {argument} must be a whole number {bounds}, got {quoted(value)}{hint}"
    raise error(msg)


def number(
    where: str,
    argument: str,
    value: Any,
    *,
    kind: str = "number of seconds",
    least: float = 0,
    above: bool = False,
    most: float = sys.float_info.max,
    others: str = "",
) -> float:
    """Return *value* if it is a finite number within bounds.

    Args:
        where: The function that received it, for the error.
        argument: The argument's name.
        value: What was given.
        kind: What it is, in words.
        least: The smallest it may be.
        above: Whether it must be more than *least*.
        most: The largest it may be.
        others: What else is allowed, for the error of a number out of bounds.

    Returns:
        The value.

    Raises:
        TypeError: If it is not a number.
        ValueError: If it is NaN, infinite or out of bounds.
    """
    if isinstance(value, bool) or not isinstance(value, int | float):
        hint = "; give its total_seconds()" if hasattr(value, "total_seconds") else ""
        msg = f"{where}: {argument} must be a {kind}, got {quoted(value)}{hint}"
        raise TypeError(msg)
    if least <= value <= most and not (above and value == least):
        return value
    low = f"{'>' if above else '>='} {least:g}"
    bounds = low if most == sys.float_info.max else f"from {least:g} to {most:g}"
    msg = f"{where}: {argument} must be a finite {kind} {bounds}{others}, got {quoted(value)}"
    raise ValueError(msg)


def seconds(where: str, argument: str, value: Any) -> float | None:
    """Return *value* if it is None or a duration; `number` says the rest."""
    return None if value is None else number(where, argument, value, others=" or None")


def waiting_time(where: str, value: float | None, argument: str = "timeout") -> float | None:
    """Return *value* if it says how long an ask waits: None, a duration, or infinity for ever."""
    if value is None or value == math.inf:
        return value
    return number(where, argument, value, others=", math.inf for ever, or None")
