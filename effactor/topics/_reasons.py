"""Says which part of a value cannot be encoded, or would change, without showing hidden fields."""

from __future__ import annotations

import re
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

from effactor._internal.fields import fields, hidden_names_of
from effactor._internal.quoting import class_of, error_text, one_line, quoted

if TYPE_CHECKING:
    from collections.abc import Callable

_MAX_DEPTH: Final = 50
_STEP: Final = re.compile(r"\.(\w+)|\[(\d+)\]")

Path: TypeAlias = list[object]
"""The way to a part of a message: names of fields, indexes of lists, and keys of dicts."""


class _Located(NamedTuple):
    """A part of a message, as text."""

    location: str  # such as `lines[0].price`; "" for the whole message
    value: str


def why_not(message: object, error: Exception, encode: Callable[[Any], object] | None) -> str:
    """Return why a message cannot be encoded or decoded. *encode* finds the part that fails."""
    text = error_text(error)
    # When msgspec decodes, it says where: "Expected `float`, got `str` - at `$.lines[0].price`".
    _, _, where = text.partition(" - at `")
    where, _, _ = where.partition("[...]")  # which stands for an unknown key of a dict
    path: Path = [name or int(index) for name, index in _STEP.findall(where)]
    if encode is not None and not where and not isinstance(error, RecursionError):
        path = _path_to_failure(message, encode)
    part = _locate(message, path)
    if not part.location:
        return text
    return f"{part.location} is {part.value}: {text}"


def _path_to_failure(message: object, encode: Callable[[Any], object]) -> Path:
    """Return the path to the innermost part of a message that cannot be encoded."""
    path: Path = []
    part = message
    while len(path) < _MAX_DEPTH:
        failing = [(step, inner) for step, inner in _parts(part).items() if _fails(encode, inner)]
        if not failing:
            break
        step, part = failing[0]
        path.append(step)
    return path


def why_changed(message: object, arrived: object) -> str:
    """Return which part of a message changes by encoding and decoding; "" if it is equal."""
    path = _change(message, arrived)
    if path is None:
        return ""
    sent = _locate(message, path)
    received = _locate(arrived, path)
    return f"{sent.location or 'it'} is {sent.value}, and would arrive as {received.value}"


def _fails(function: Callable[[Any], object], value: object) -> bool:
    try:
        function(value)
    except Exception:
        return True
    return False


def _parts(value: Any) -> dict[object, object]:
    """Return the fields of an object, or the items of a container."""
    named_values = fields(value)
    if named_values is not None:
        return dict(named_values)
    cls = class_of(value)
    if issubclass(cls, list | tuple):
        items: list[object] = list(value)
        return dict(enumerate(items))
    return dict(value) if issubclass(cls, dict) else {}


def _change(one: object, other: object) -> Path | None:
    """Return the path to the first part that is not equal; None if all are."""
    if _is_equal(one, other):
        return None
    if isinstance(one, datetime) and isinstance(other, datetime):
        # In the hour that a time zone repeats, `==` is false for the same instant in another zone.
        return None if one.isoformat() == other.isoformat() else []
    parts = _parts(one)
    others = _parts(other)
    if type(one) is not type(other) or parts.keys() != others.keys():
        return []
    from effactor._internal.canonical import (
        canonical,  # it loads slowly, and equal values never need it
    )

    # The texts are compared because `==` is false for two NaNs, and for objects without `__eq__`.
    if not parts and canonical(one) != canonical(other):
        return []
    for step, part in parts.items():
        path = _change(part, others[step])
        if path is not None:
            return [step, *path]
    return None


def _is_equal(one: object, other: object) -> bool:
    try:
        return bool(one == other)
    except Exception:  # such as arrays, whose parts are compared one by one
        return False


def _locate(message: object, path: Path) -> _Located:
    """Write where a part of a message is, and the part, unless its class hides it."""
    location = ""
    part = message
    is_hidden = False
    for step in path:
        parts = _parts(part)
        if step not in parts:  # a field that has another name in JSON
            break
        if fields(part) is None:
            location += f"[{quoted(step, 50)}]"
        else:
            if step in hidden_names_of(class_of(part)):
                is_hidden = True
            location += f".{step}"
        part = parts[step]
    value = f"<{type(part).__name__}>" if is_hidden else quoted(part)
    return _Located(one_line(location.removeprefix("."), 200), value)
