"""Write and read schedules as texts, such as `exponential(0.1) & recurs(3)`.

The text of a schedule is what Python would write, but reading evaluates nothing: only the functions
and methods of `effactor.schedules` are known, with numbers for arguments.
"""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any, Final

from typing_extensions import TypeIs

from effactor._internal.quoting import quoted
from effactor.schedules._kinds import exponential, fixed, recurs, spaced
from effactor.schedules._schedule import Schedule

_FUNCTIONS: Final[dict[str, Callable[..., object]]] = {
    "exponential": exponential,
    "fixed": fixed,
    "recurs": recurs,
    "spaced": spaced,
}
_METHODS: Final = frozenset(("then", "up_to"))

_MAX_LENGTH: Final = 1_000
"""Characters of a text. Python's parser may crash on much longer ones."""


def write_schedule(schedule: Schedule[Any]) -> str | None:
    """Write a schedule as a text.

    Returns:
        Its text; None if no text says the same, as of a schedule with a function in it, or if it
        is longer than `read_schedule` permits.
    """
    text = repr(schedule)
    try:
        return text if read_schedule(text) == schedule else None
    except (TypeError, ValueError):
        return None


def read_schedule(text: str) -> Schedule[Any]:
    """Read a schedule from a text."""
    if len(text) > _MAX_LENGTH:
        raise ValueError(f"a schedule has at most {_MAX_LENGTH:,} characters, got {len(text):,}")
    try:
        value = _evaluated(ast.parse(text.strip(), mode="eval").body, text)
    except (SyntaxError, MemoryError, RecursionError):  # the last two if it is nested too deep
        raise ValueError(
            f"{quoted(text)} is not a schedule; write for example exponential(0.1) & recurs(3)"
        ) from None
    if not _is_schedule(value):
        raise ValueError(f"{quoted(text)} is not a schedule; write a number without quotes")
    return value


def _is_schedule(value: object) -> TypeIs[Schedule[Any]]:
    return isinstance(value, Schedule)


def _evaluated(expression: ast.expr, text: str) -> Any:
    """Return a schedule or a constant. With wrong operands, `&` and `|` raise a TypeError."""
    match expression:
        case ast.Constant(value=int() | float() | bool() | None as value):
            return value
        case ast.BinOp(left=left, op=ast.BitAnd(), right=right):
            return _evaluated(left, text) & _evaluated(right, text)
        case ast.BinOp(left=left, op=ast.BitOr(), right=right):
            return _evaluated(left, text) | _evaluated(right, text)
        case ast.Call(func=ast.Name(id=name)) if name in _FUNCTIONS:
            function = _FUNCTIONS[name]
        case ast.Call(func=ast.Attribute(value=owner, attr=name)) if name in _METHODS:
            schedule = _evaluated(owner, text)
            if not _is_schedule(schedule):
                what = quoted(ast.unparse(owner))
                raise ValueError(f"{what} in {quoted(text)} is not a schedule, and has no {name}")
            function = getattr(schedule, name)
        case _:
            what = f"{quoted(ast.unparse(expression))} in {quoted(text)}"
            raise ValueError(f"{what} is unknown; the functions are {', '.join(_FUNCTIONS)}")
    arguments = [_evaluated(argument, text) for argument in expression.args]
    # For `**options` the name is None, so that the call raises a TypeError.
    keywords: dict[Any, object] = {
        keyword.arg: _evaluated(keyword.value, text) for keyword in expression.keywords
    }
    return function(*arguments, **keywords)
