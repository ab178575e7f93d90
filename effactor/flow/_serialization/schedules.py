"""Write and read the schedule of `retry` as text, such as `exponential(0.1) & recurs(3)`.

The text is what Python would write, but reading evaluates nothing: only the functions and methods
of `effactor.schedules` are known, with numbers for arguments.
"""

from __future__ import annotations

import ast
from typing import Any, Final

from effactor._quoting import quoted
from effactor.schedules._kinds import exponential, fixed, recurs, spaced
from effactor.schedules._schedule import Schedule

_FUNCTIONS: Final[dict[str, Any]] = {f.__name__: f for f in (exponential, fixed, recurs, spaced)}
_METHODS: Final = frozenset(("then", "up_to"))

_LONGEST: Final = 1_000
"""Characters of a text. Python's parser may crash on much longer ones."""


def written(schedule: Schedule[Any]) -> str | None:
    """Write a schedule down.

    Returns:
        Its text; None if no text says the same, as of a schedule with a function in it, or if it
        is longer than `read` permits.
    """
    text = repr(schedule)
    try:
        return text if read(text) == schedule else None
    except (TypeError, ValueError):
        return None


def read(text: str) -> Schedule[Any]:
    """Read a schedule, such as `exponential(0.1) & recurs(3)`."""
    if len(text) > _LONGEST:
        raise ValueError(f"a schedule has at most {_LONGEST:,} characters, got {len(text):,}")
    try:
        value = _evaluated(ast.parse(text.strip(), mode="eval").body, text)
    except (SyntaxError, MemoryError, RecursionError):  # the last two if it is nested too deep
        raise ValueError(
            f"{quoted(text)} is not a schedule; write for example exponential(0.1) & recurs(3)"
        ) from None
    if not isinstance(value, Schedule):
        raise ValueError(f"{quoted(text)} is not a schedule; write a number without quotes")  # noqa: TRY004 - it is the text that is wrong
    return value  # pyright: ignore[reportUnknownVariableType]


def _evaluated(expression: ast.expr, text: str) -> Any:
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
            schedule: Any = _evaluated(owner, text)
            if Schedule not in type(schedule).__mro__:
                what = quoted(ast.unparse(owner))
                raise ValueError(f"{what} in {quoted(text)} is not a schedule, and has no {name}")
            function = getattr(schedule, name)
        case _:
            what = f"{quoted(ast.unparse(expression))} in {quoted(text)}"
            raise ValueError(f"{what} is unknown; the functions are {', '.join(_FUNCTIONS)}")
    arguments = [_evaluated(argument, text) for argument in expression.args]
    # Of **names the keyword is None, which no function takes.
    named: Any = {each.arg: _evaluated(each.value, text) for each in expression.keywords}
    return function(*arguments, **named)
