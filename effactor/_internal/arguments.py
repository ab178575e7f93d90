"""Check arguments: counts, durations and other numbers, and types."""

import math
import sys
from collections.abc import Callable, Iterable
from datetime import timedelta
from inspect import iscoroutinefunction
from typing import Any, Final, TypeAlias

from effactor._internal.quoting import hiding_text, quoted

Duration: TypeAlias = float | timedelta  # noqa: UP040
"""A length of time that a user passes: seconds, or a `timedelta`. Internal code uses seconds."""

_LARGEST: Final = sys.float_info.max
_INSTALL_EXTRA: Final = "install effactor with its extra"

_BAD_ARGUMENT: Final = "__effactor_bad_argument__"
"""An exception's attribute that `bad_argument` sets and `problem_of` reads. It is not stored."""


def bad_argument[E: Exception](cls: type[E], where: str, problem: str) -> E:
    """Create the error `where: problem`, and keep the two parts for `problem_of`.

    Use this in each check that a flow's document can fail, because `from_dict` names the function
    *where* in its own way.
    """
    error = cls(f"{where}: {problem}")
    vars(error)[_BAD_ARGUMENT] = {where: problem}
    return error


def problem_of(error: Exception, where: str) -> str:
    """Return the message of *error*, for a report that already names the function *where*."""
    problems_by_function: dict[str, str] = vars(error).get(_BAD_ARGUMENT, {})
    return problems_by_function.get(where, str(error))


def count(
    where: str,
    argument: str,
    value: object,
    least: int = 1,
    *,
    most: float = math.inf,
    hint: str = "",
) -> int:
    """Check that *value* is an integer from *least* to *most*, and return it."""
    error: type[Exception]
    if isinstance(value, bool) or not isinstance(value, int):
        error = TypeError
    elif least <= value <= min(most, sys.maxsize):
        # The value is valid. The extra limit of `sys.maxsize` keeps out huge integers, because
        # printing them later would raise an error.
        return value
    else:
        error = ValueError
    if isinstance(value, int) and value > sys.maxsize:
        most = min(most, sys.maxsize)
    bounds = f">= {least}" if most == math.inf else f"from {least} to {most}"
    raise bad_argument(
        error, where, f"{argument} must be a whole number {bounds}, got {quoted(value)}{hint}"
    )


def number(
    where: str,
    argument: str,
    value: object,
    *,
    kind: str,
    least: float = 0,
    above: bool = False,
    most: float = _LARGEST,
) -> float:
    """Check that *value* is a finite number within the bounds, and return it.

    For a duration, use `in_seconds`.

    Args:
        above: If true, *value* must be strictly greater than *least*.
    """
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"{where}: {argument} must be a {kind}, got {quoted(value)}")
    if (value > least if above else value >= least) and value <= most:
        return value
    bounds = _bounds(least, most, above=above)
    raise ValueError(f"{where}: {argument} must be a finite {kind}{bounds}, got {quoted(value)}")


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
    """Convert a `Duration` to seconds, and check that it is finite and within the bounds.

    The bounds mean the same as for `number`. *others* is text for the error that names the other
    accepted values, such as `" or None"`.
    """
    if isinstance(value, (float, int)) and not isinstance(value, bool):
        length = value
    elif isinstance(value, timedelta):
        length = value.total_seconds()
    else:
        raise bad_argument(
            TypeError,
            where,
            f"{argument} must be a number of seconds or a timedelta, got {quoted(value)}",
        )
    if (length > least if above else length >= least) and length <= most:
        return length
    bounds = _bounds(least, most, above=above)
    raise bad_argument(
        ValueError,
        where,
        f"{argument} must be a finite number of seconds{bounds}{others}, got {quoted(value)}",
    )


def to_seconds(duration: Duration) -> float:
    """Convert a duration to seconds, without validating it."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def seconds(where: str, argument: str, value: object) -> float | None:
    """Convert a duration to seconds, and check that it is not negative. None stays None."""
    return None if value is None else in_seconds(where, argument, value, others=" or None")


def checked_delay(where: str, argument: str, value: object) -> float:
    """Validate a delay and convert it to seconds. A negative delay becomes 0."""
    if (type(value) is float or type(value) is int) and 0 <= value <= _LARGEST:
        return value  # fast path for a plain, non-negative number
    return max(in_seconds(where, argument, value, least=-_LARGEST), 0)


def checked_timeout(where: str, value: Duration | None, argument: str = "timeout") -> float | None:
    """Validate an ask's timeout and convert it to seconds. None and `math.inf` are allowed."""
    if value is None:
        return None
    if (type(value) is float or type(value) is int) and 0 <= value <= _LARGEST:
        # Fast path: this runs for every ask with a timeout, so we avoid the call to `in_seconds`.
        return value
    if value == math.inf:
        return math.inf
    return in_seconds(where, argument, value, others=", math.inf for ever, or None")


def check_type(
    where: str, argument: str, value: object, kind: Any, expected: str, hint: str = ""
) -> None:
    """Raise `TypeError` unless *value* is an instance of *kind*.

    *expected* describes the type in the error message, for example "a string".
    """
    if not isinstance(value, kind):
        raise bad_argument(
            TypeError, where, f"{argument} must be {expected}, got {quoted(value)}{hint}"
        )


def check_data(
    where: str, argument: str, value: object, kind: Any, expected: str, hint: str = ""
) -> None:
    """Like `check_type`, for a request's data, whose text the error must not show."""
    if not isinstance(value, kind):
        with hiding_text():
            check_type(where, argument, value, kind, expected, hint)


def check_callable(
    where: str, argument: str, value: object, expected: str, *, optional: bool = False
) -> None:
    """Raise `TypeError` unless *value* is callable. If *optional* is true, accept None too."""
    if optional and value is None:
        return
    check_type(where, argument, value, Callable, expected)


def check_not_async(where: str, argument: str, value: object, hint: str = "") -> None:
    """Raise `TypeError` if the callback *value* is an `async def`: we would never await it."""
    if iscoroutinefunction(value):
        name = getattr(value, "__qualname__", None) or quoted(value)
        got = f"got the coroutine function {name}"
        raise TypeError(f"{where}: {argument} must be a plain function, {got}{hint}")


def check_choice(where: str, argument: str, value: object, choices: tuple[str, ...]) -> None:
    """Raise `ValueError` unless *value* is one of *choices*."""
    # *choices* is a tuple, because a lookup in a set would raise if *value* is unhashable.
    if value not in choices:
        all_but_last = ", ".join(f'"{choice}"' for choice in choices[:-1])
        allowed = f'{all_but_last} or "{choices[-1]}"'
        raise ValueError(f"{where}: {argument} must be {allowed}, got {quoted(value)}")


def describe_missing_extra(where: str, package: str, extra: str) -> str:
    """Say that *where* needs *package*, and name the extra that brings it.

    The text has no command. The right one depends on where the user has installed effactor from,
    and a command with only the name would fetch whatever PyPI has under that name.
    """
    return f"{where} needs {package}: {_INSTALL_EXTRA} `{extra}`"


def import_optional(where: str, module: str, package: str, extra: str) -> Any:
    """Import an optional dependency. If it is missing, raise an error that names its extra."""
    try:
        return __import__(module, fromlist=["__name__"])  # quicker than `import_module`
    except ModuleNotFoundError:
        text = describe_missing_extra(where, package, extra)
        raise ModuleNotFoundError(text, name=module.partition(".")[0]) from None


def is_missing_extra(error: object) -> bool:
    """Return whether *error* is our `ImportError` for a missing optional dependency.

    We recognize the error by its message. We avoid a subclass or a marker attribute, because
    durable runs save exceptions to the database, so either would become part of the stored format.
    """
    return isinstance(error, ImportError) and _INSTALL_EXTRA in str(error)


def did_you_mean(name: str, names: Iterable[str], most: int, cutoff: float = 0.6) -> str:
    """Return "; did you mean ...?" with the *names* closest to *name*, or "" if none is close."""
    import difflib  # imported lazily to keep `import effactor` fast

    nearest = difflib.get_close_matches(name, list(names), most, cutoff)
    return f"; did you mean {' or '.join(map(repr, nearest))}?" if nearest else ""
