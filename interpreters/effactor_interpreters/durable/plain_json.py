"""Any stored value as plain JSON, for a status endpoint and for `effactor runs --json`.

The JSON is for readers, and cannot be decoded again. Like every text, it has no hidden field.
"""

from __future__ import annotations

import math
from collections import deque
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Annotated, Any, Final, TypeAlias, cast, final
from uuid import UUID

from effactor._declared import declared_fields
from effactor._fields import shown_fields
from effactor._quoting import class_of, quoted

_LONGEST_TEXT: Final = 1000  # characters of a value for which JSON has no form


def plain_json(value: Any) -> object:
    """Convert a value to JSON data. A part for which JSON has no usual form becomes its repr."""
    cls = class_of(value)
    if issubclass(cls, Enum):
        return plain_json(value.value)
    if value is None or issubclass(cls, int):
        return cast("object", value)
    if issubclass(cls, float) and math.isfinite(value):
        return float(value)
    if issubclass(cls, str | Decimal | UUID | PurePath):
        return str(value).encode(errors="backslashreplace").decode()  # UTF-8 has no surrogates
    if issubclass(cls, date | time):
        return cast("str", value.isoformat())
    if issubclass(cls, timedelta):
        return cast("float", value.total_seconds())
    if declared_fields(cls) is not None:
        fields = shown_fields(value)  # None if the class has its own repr, which may hide some
        if fields is not None:
            return plain_json(dict(fields))
    elif issubclass(cls, dict):
        return {_key(key): plain_json(item) for key, item in value.items()}
    elif issubclass(cls, list | tuple | deque):
        return [plain_json(item) for item in value]
    elif issubclass(cls, set | frozenset):
        return sorted(map(plain_json, value), key=repr)
    return plain_json(quoted(value, _LONGEST_TEXT))


def _key(key: object) -> str:
    return str(plain_json(key))


@final
class _WrittenAsPlainJson:
    """Tells pydantic, and so FastAPI, how to write a field. It would refuse many stored values."""

    def __get_pydantic_core_schema__(self, _source: object, _handler: object) -> dict[str, object]:
        serialization = {"type": "function-plain", "function": plain_json, "when_used": "json"}
        return {"type": "any", "serialization": serialization}


StoredValue: TypeAlias = Annotated[Any, _WrittenAsPlainJson()]
"""Any value that can be stored."""
