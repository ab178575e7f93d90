"""Converts schedules to and from strings, such as `exponential(0.1) & recurs(3)`.

The syntax is Python's, but reading never calls `eval`. Only the functions and methods of
`effactor.schedules` are allowed, with numbers as arguments.
"""

import ast
from collections.abc import Callable
from typing import Any, Final, TypeIs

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
"""The maximum length of a schedule string. Python's parser may crash on much longer input."""


def write_schedule(schedule: Schedule[Any]) -> str | None:
    """Convert a schedule to a string.

    Returns:
        None if `read_schedule` could not read the string back, for example because the schedule
        contains a function or is too long.
    """
    text = repr(schedule)
    try:
        return text if read_schedule(text) == schedule else None
    except TypeError, ValueError:
        return None


def read_schedule(text: str) -> Schedule[Any]:
    """Parse a string such as `exponential(0.1) & recurs(3)`."""
    if len(text) > _MAX_LENGTH:
        raise ValueError(f"a schedule has at most {_MAX_LENGTH:,} characters, got {len(text):,}")
    try:
        value = _evaluate(ast.parse(text.strip(), mode="eval").body, text)
    except SyntaxError, MemoryError, RecursionError:
        # Excessive nesting causes a `MemoryError` or a `RecursionError`.
        raise ValueError(
            f"{quoted(text)} is not a schedule; write for example exponential(0.1) & recurs(3)"
        ) from None
    if not _is_schedule(value):
        raise ValueError(f"{quoted(text)} is not a schedule; write a number without quotes")
    return value


def _is_schedule(value: object) -> TypeIs[Schedule[Any]]:
    return isinstance(value, Schedule)


def _evaluate(expression: ast.expr, text: str) -> Any:
    """Evaluate an expression to a schedule or a constant, allowing only known functions.

    Invalid operands of `&` and `|` raise `TypeError`.
    """
    match expression:
        case ast.Constant(value=int() | float() | bool() | None as value):
            return value
        case ast.BinOp(left=left, op=ast.BitAnd(), right=right):
            return _evaluate(left, text) & _evaluate(right, text)
        case ast.BinOp(left=left, op=ast.BitOr(), right=right):
            return _evaluate(left, text) | _evaluate(right, text)
        case ast.Call(func=ast.Name(id=name)) if name in _FUNCTIONS:
            function = _FUNCTIONS[name]
        case ast.Call(func=ast.Attribute(value=owner, attr=name)) if name in _METHODS:
            schedule = _evaluate(owner, text)
            if not _is_schedule(schedule):
                what = quoted(ast.unparse(owner))
                raise ValueError(f"{what} in {quoted(text)} is not a schedule, and has no {name}")
            function = getattr(schedule, name)
        case _:
            what = f"{quoted(ast.unparse(expression))} in {quoted(text)}"
            raise ValueError(f"{what} is unknown; the functions are {', '.join(_FUNCTIONS)}")
    arguments = [_evaluate(argument, text) for argument in expression.args]
    # `keyword.arg` is None for `**options`. The call below then rejects it with a `TypeError`.
    keywords: dict[Any, object] = {
        keyword.arg: _evaluate(keyword.value, text) for keyword in expression.keywords
    }
    return function(*arguments, **keywords)
