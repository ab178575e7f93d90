"""Inspect JSON and YAML documents: kinds of data, lines, repeated keys, endless aliases.

A document may come from anybody. In YAML, aliases of aliases double its size with each line (the
"billion laughs" attack), so the size is checked before any value is made.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted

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
    try:
        json.dumps(value, allow_nan=False)
    except (TypeError, ValueError, RecursionError):
        return False
    work = [value]
    while work:
        each = work.pop()
        if is_list(each) and type(each) is list:
            work += each
        elif is_mapping(each) and type(each) is dict:
            if not all(type(key) is str for key in each):
                return False
            work += each.values()
        elif each is not None and type(each) not in {bool, int, float, str}:
            return False
    return True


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


TWICE: Final = "appears twice in one mapping"


def flaws(tree: Any) -> list[str]:
    """Find what must be refused before the text is turned into values.

    Args:
        tree: The first node; None for an empty text.

    Returns:
        Problems with their lines: aliases without an end, or else keys that a mapping has had
        before, of which YAML would keep the last.
    """
    found = None if tree is None else _too_much(tree, _inside, _length)
    if found is None:
        return [f"line {line}: {quoted(key)} {TWICE}" for line, key in _repeated(tree)]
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
    node = tree
    line = 1 if node is None else _line(node)
    for each in way:
        parts = _value(node)
        # Of a mapping the value is a list, too: of pairs of nodes.
        if parts and parts[0].__class__ is tuple:
            key = each if isinstance(each, str) else quoted(each)  # as a number is written
            found: Any = next((pair for pair in parts if pair[0].value == key), None)
            if found is None:
                break
            line, node = _line(found[0]), found[1]
        elif isinstance(each, int) and each < len(parts):
            node = parts[each]
            line = _line(node)
        else:
            break
    return line


def _length(node: Any) -> int:
    return 1 + (len(node.value) if isinstance(node.value, str) else 0)


def _repeated(tree: Any) -> list[tuple[int, str]]:
    found: list[tuple[int, str]] = []
    seen: set[int] = set()  # an alias stands for a node that stands elsewhere
    left: list[Any] = [] if tree is None else [tree]
    while left:
        node = left.pop()
        if id(node) in seen:
            continue
        seen.add(id(node))
        left += _inside(node)
        keys: set[str] = set()
        for part in _value(node):
            if part.__class__ is tuple and part[0].value.__class__ is str:
                key = part[0]
                if key.value in keys:
                    found.append((_line(key), key.value))
                keys.add(key.value)
    return sorted(found)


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
