"""Inspect JSON and YAML documents: kinds of data, lines, endless aliases, schedules.

A document may come from anybody. In YAML, aliases of aliases double its size with each line (the
"billion laughs" attack), so the size is checked before any value is made.
"""

from __future__ import annotations

import ast
import json
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted
from effactor.schedules._kinds import exponential, fixed, recurs, spaced
from effactor.schedules._schedule import Schedule

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from typing_extensions import TypeIs


def is_mapping(value: object) -> TypeIs[dict[str, Any]]:
    """Return whether a value is a mapping."""
    return isinstance(value, dict)


def is_list(value: object) -> TypeIs[list[Any]]:
    """Return whether a value is a list."""
    return isinstance(value, list)


def is_data(value: object) -> bool:
    """Return whether JSON gives back the same value."""
    try:  # by repr, because an `IntEnum` is equal to its number
        return repr(json.loads(json.dumps(value, allow_nan=False))) == repr(value)
    except (TypeError, ValueError, RecursionError):
        return False


MOST_REPEATED: Final = 100_000
"""How much may be repeated. Without a bound, forty lines can be more than any machine can read."""


def _too_much(
    whole: Any, inside: Callable[[Any], Iterable[Any]], size: Callable[[Any], int]
) -> tuple[Any, bool] | None:
    """Find a part that repeats too much or contains itself; True stands for the latter."""
    sizes: dict[int, int] = {}  # of the parts as they would be if each object stood in one place
    written = 0
    around: set[int] = set()
    work = [(whole, False)]
    while work:
        part, ready = work.pop()
        if ready:
            around.discard(id(part))
            own = size(part)
            written += own
            sizes[id(part)] = own + sum(sizes[id(each)] for each in inside(part))
            if sizes[id(part)] > written + MOST_REPEATED:
                return part, False
        elif id(part) in around:
            return part, True
        elif id(part) not in sizes:
            around.add(id(part))
            work.append((part, True))
            work += [(each, False) for each in inside(part)]
    return None


def endless_data(data: Any) -> str | None:
    """Say why no reader comes to the end of a dictionary; None if it does."""
    found = _too_much(data, _mappings_and_lists, lambda _: 1)
    if found is None:
        return None
    if found[1]:
        return "it contains itself"
    what = f"more than {MOST_REPEATED:,} of its mappings and lists are repeats"
    return f'{what}; name the flow under "flows", and write {{"flow": name}}'


def _mappings_and_lists(form: Any) -> list[Any]:
    values = form.values() if is_mapping(form) else form if is_list(form) else []
    return [each for each in values if is_mapping(each) or is_list(each)]


def endless_aliases(tree: Any) -> list[str]:
    """Say why no reader comes to the end of a tree of YAML nodes; *tree* is None for no text."""
    found = None if tree is None else _too_much(tree, _inside, _length)
    if found is None:
        return []
    node, is_in_itself = found
    if is_in_itself:
        return [f"line {_line(node)}: this contains an alias of itself"]
    what = f"aliases repeat more than {MOST_REPEATED:,} characters"
    return [f'line {_line(node)}: {what}; name the flow under "flows", and write {{flow: name}}']


def line_of(tree: Any, way: tuple[object, ...]) -> int:
    """Find the line of a place, or of the last thing on the way to it that is there.

    Args:
        tree: The first node; None for an empty text.

    Returns:
        The line's number, from 1.
    """
    node, line = tree, 1 if tree is None else _line(tree)
    for each in way:
        if getattr(node, "id", None) == "mapping":
            key = each if isinstance(each, str) else quoted(each)  # as a number is written
            found = [pair for pair in node.value if pair[0].value == key]
        else:
            found = [(part, part) for index, part in enumerate(_value(node)) if index == each]
        if not found:
            break
        line, node = _line(found[0][0]), found[0][1]
    return line


def _length(node: Any) -> int:
    return 1 + (len(node.value) if isinstance(node.value, str) else 0)


def _inside(node: Any) -> list[Any]:
    """List the nodes in a node; of a mapping, the keys, too."""
    parts = _value(node)
    return [each for part in parts for each in (part if part.__class__ is tuple else (part,))]


def _value(node: Any) -> list[Any]:
    value: Any = getattr(node, "value", None)
    return value if is_list(value) else []


def _line(node: Any) -> int:
    line: int = node.start_mark.line + 1
    return line


# ---------------------------------------------------------------- schedules

# The text of a schedule is what Python would write, but reading evaluates nothing: only the
# functions and methods of `effactor.schedules` are known, with numbers for arguments.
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
