"""Check arguments: counts, durations and other numbers, and types."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable
from datetime import timedelta
from inspect import iscoroutinefunction
from typing import Any, Final, TypeAlias

from effactor._internal.quoting import quoted

Duration: TypeAlias = float | timedelta
"""A length of time in a public signature: seconds, or a `timedelta`. Inside, it is seconds."""

_LARGEST: Final = sys.float_info.max


def count(
    where: str,
    argument: str,
    value: object,
    least: int = 1,
    *,
    most: float = math.inf,
    hint: str = "",
) -> int:
    """Return *value* if it is a whole number within bounds."""
    error: type[Exception]
    if isinstance(value, bool) or not isinstance(value, int):
        error = TypeError
    elif least <= value <= min(most, sys.maxsize):  # a larger one may be too long to write out
        return value
    else:
        error = ValueError
    bounds = f">= {least}" if most == math.inf else f"from {least} to {most}"
    raise error(f"{where}: {argument} must be a whole number {bounds}, got {quoted(value)}{hint}")


def number(
    where: str,
    argument: str,
    value: object,
    *,
    kind: str,
    least: float = 0,
    above: bool = False,
    most: float = _LARGEST,
    others: str = "",
) -> float:
    """Return *value* if it is a finite number within bounds. For a duration, use `in_seconds`.

    Args:
        above: Whether it must be more than *least*.
        others: For the error: which other values the caller accepts, such as `" or None"`.
    """
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"{where}: {argument} must be a {kind}, got {quoted(value)}")
    if (value > least if above else value >= least) and value <= most:
        return value
    bounds = _bounds(least, most, above=above)
    raise ValueError(
        f"{where}: {argument} must be a finite {kind}{bounds}{others}, got {quoted(value)}"
    )


def _bounds(least: float, most: float, *, above: bool) -> str:
    if most != _LARGEST:
        return f" from {least:g} to {most:g}"
    if least == -_LARGEST:
        return ""
    return f" > {least:g}" if above else f" >= {least:g}"


def in_seconds(
    where: str,
    argument: str,
    value: object,
    *,
    least: float = 0,
    above: bool = False,
    most: float = _LARGEST,
    others: str = "",
) -> float:
    """Return a `Duration` in seconds, if it is finite and within bounds, as for `number`."""
    if isinstance(value, (float, int)) and not isinstance(value, bool):
        length = value
    elif isinstance(value, timedelta):
        length = value.total_seconds()
    else:
        raise TypeError(
            f"{where}: {argument} must be a number of seconds or a timedelta, got {quoted(value)}"
        )
    if (length > least if above else length >= least) and length <= most:
        return length
    bounds = _bounds(least, most, above=above)
    raise ValueError(
        f"{where}: {argument} must be a finite number of seconds{bounds}{others}, got "
        f"{quoted(value)}"
    )


def to_seconds(duration: Duration) -> float:
    """Return a duration in seconds without checking it, for one that is checked elsewhere."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def seconds(where: str, argument: str, value: object) -> float | None:
    """Return None, or a duration of at least 0 in seconds."""
    return None if value is None else in_seconds(where, argument, value, others=" or None")


def time_left(where: str, argument: str, value: object) -> float:
    """Return the time until something is due, in seconds; 0 if it is overdue."""
    if (type(value) is float or type(value) is int) and 0 <= value <= _LARGEST:
        return value  # the usual case needs no further checks
    return max(in_seconds(where, argument, value, least=-_LARGEST), 0)


def waiting_time(where: str, value: Duration | None, argument: str = "timeout") -> float | None:
    """Return how long an ask waits: None, a duration in seconds, or infinity for ever."""
    if value is None:
        return None
    if (type(value) is float or type(value) is int) and 0 <= value <= _LARGEST:
        return value  # each ask with a timeout comes here, and this saves it a call
    if value == math.inf:
        return math.inf
    return in_seconds(where, argument, value, others=", math.inf for ever, or None")


def check_type(
    where: str, argument: str, value: object, kind: Any, expected: str, hint: str = ""
) -> None:
    """Raise `TypeError` unless *value* is of *kind*, which *expected* says in words."""
    if not isinstance(value, kind):
        raise TypeError(f"{where}: {argument} must be {expected}, got {quoted(value)}{hint}")


def check_callable(
    where: str, argument: str, value: object, expected: str, *, optional: bool = False
) -> None:
    """Raise `TypeError` unless *value* is callable, or is None and *optional*."""
    if optional and value is None:
        return
    check_type(where, argument, value, Callable, expected)


def check_plain(where: str, argument: str, value: object, hint: str = "") -> None:
    """Raise `TypeError` for a coroutine function, whose result nobody would await."""
    if iscoroutinefunction(value):
        name = getattr(value, "__qualname__", None) or quoted(value)
        got = f"got the coroutine function {name}"
        raise TypeError(f"{where}: {argument} must be a plain function, {got}{hint}")


def check_choice(where: str, argument: str, value: object, choices: tuple[str, ...]) -> None:
    """Raise `ValueError` unless *value* is one of *choices*."""
    if value not in choices:  # with a set, this would raise for an unhashable value
        all_but_last = ", ".join(f'"{choice}"' for choice in choices[:-1])
        allowed = f'{all_but_last} or "{choices[-1]}"'
        raise ValueError(f"{where}: {argument} must be {allowed}, got {quoted(value)}")


def imported(where: str, module: str, package: str, extra: str) -> Any:
    """Import a module of an optional package, or say how to install it."""
    try:
        return __import__(module, fromlist=["__name__"])  # quicker than `import_module`
    except ModuleNotFoundError:
        text = f"{where} needs {package}: pip install 'effactor[{extra}]'"
        raise ModuleNotFoundError(text, name=module.partition(".")[0]) from None


def did_you_mean(name: str, names: Iterable[str], most: int, cutoff: float = 0.6) -> str:
    """Return the end of an error that lists the *names* nearest to *name*, if there are any."""
    import difflib  # here, because `import effactor` must be quick

    nearest = difflib.get_close_matches(name, list(names), most, cutoff)
    return f"; did you mean {' or '.join(map(repr, nearest))}?" if nearest else ""
