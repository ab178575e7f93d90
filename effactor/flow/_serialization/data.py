"""Tell what kind of JSON data a value is."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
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
