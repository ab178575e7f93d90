"""Says which part of a value cannot be encoded, or would change, without showing hidden fields."""

from __future__ import annotations

import re
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final

from effactor._fields import fields, hidden_names_of
from effactor._quoting import class_of, error_text, one_line, quoted
from effactor.traces._canonical import canonical

if TYPE_CHECKING:
    from collections.abc import Callable

_DEEPEST: Final = 50
_STEP: Final = re.compile(r"\.(\w+)|\[(\d+)\]")


def why_not(message: object, error: Exception, encode: Callable[[Any], object] | None) -> str:
    """Return why a message cannot be encoded or decoded. *encode* finds the part that fails."""
    text = error_text(error)
    # When msgspec decodes, it says where: "Expected `float`, got `str` - at `$.lines[0].price`".
    where = text.partition(" - at `")[2].partition("[...]")[0]
    path: list[Any] = [name or int(index) for name, index in _STEP.findall(where)]
    part = message
    while encode and not where and len(path) < _DEEPEST and not isinstance(error, RecursionError):
        failing = [step for step, inner in _parts(part).items() if _fails(encode, inner)]
        if not failing:
            break
        path.append(failing[0])
        part = _parts(part)[failing[0]]
    place, value = _found(message, path)
    return f"{place} is {value}: {text}" if place else text


def why_changed(message: object, arrived: object) -> str:
    """Return which part of a message changes by encoding and decoding; "" if it is equal."""
    path = _change(message, arrived)
    if path is None:
        return ""
    place, value = _found(message, path)
    return f"{place or 'it'} is {value}, and would arrive as {_found(arrived, path)[1]}"


def _fails(function: Callable[[Any], object], value: Any) -> bool:
    try:
        function(value)
    except Exception:
        return True
    return False


def _parts(value: Any) -> dict[Any, Any]:
    """Return the fields of an object, or the items of a container."""
    found = fields(value)
    if found is not None:
        return dict(found)
    cls = class_of(value)
    if issubclass(cls, list | tuple):
        items: list[Any] = list(value)
        return dict(enumerate(items))
    return dict(value) if issubclass(cls, dict) else {}


def _change(one: Any, other: Any) -> list[Any] | None:
    """Return the way to the first part that is not equal; None if all are."""
    if _is_equal(one, other):
        return None
    if isinstance(one, datetime) and isinstance(other, datetime):
        # In the hour that a time zone repeats, `==` is false for the same instant in another zone.
        return None if one.isoformat() == other.isoformat() else []
    parts = _parts(one)
    others = _parts(other)
    if type(one) is not type(other) or parts.keys() != others.keys():
        return []
    # Equal text have NaN and NaN, and objects whose class does not say when they are equal.
    if not parts and canonical(one) != canonical(other):
        return []
    for step, part in parts.items():
        path = _change(part, others[step])
        if path is not None:
            return [step, *path]
    return None


def _is_equal(one: Any, other: Any) -> bool:
    try:
        return bool(one == other)
    except Exception:  # such as arrays, whose parts are compared one by one
        return False


def _found(message: object, path: list[Any]) -> tuple[str, str]:
    """Write where a part of a message is, and the part, unless its class hides it."""
    place = ""
    part = message
    is_hidden = False
    for step in path:
        parts = _parts(part)
        if step not in parts:  # a field that has another name in JSON
            break
        if fields(part) is None:
            place += f"[{quoted(step, 50)}]"
        else:
            is_hidden |= step in hidden_names_of(class_of(part))
            place += f".{step}"
        part = parts[step]
    value = f"<{type(part).__name__}>" if is_hidden else quoted(part)
    return one_line(place.removeprefix("."), 200), value
