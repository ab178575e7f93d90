"""Any stored value as plain JSON, for a status endpoint and for `effactor runs --json`.

The JSON is only for display, and cannot be decoded again. Like all our output, it omits hidden
fields.
"""

import math
from collections import deque
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Annotated, Any, Final, TypeAlias, cast, final
from uuid import UUID

from effactor._internal.declared import declared_fields
from effactor._internal.fields import shown_fields
from effactor._internal.quoting import class_of, quoted

_LONGEST_TEXT: Final = 1000  # the maximum length of the repr of a value that JSON cannot express
# Only integers below this size become JSON numbers. Python refuses to convert much larger integers
# to decimal strings.
_LARGEST_INTEGER: Final = 10**_LONGEST_TEXT
_MAX_DEPTH: Final = 100  # pydantic refuses to write much deeper JSON


def plain_json(value: Any) -> object:
    """Convert *value* to JSON data. Any part that JSON cannot express becomes its repr."""
    return _plain(value, _MAX_DEPTH)


def _plain(value: Any, depth: int) -> object:
    if depth == 0:
        return "..."
    cls = class_of(value)
    if issubclass(cls, Enum):
        return _plain(value.value, depth)
    if value is None or (issubclass(cls, int) and abs(value) < _LARGEST_INTEGER):
        return cast("object", value)
    if issubclass(cls, float) and math.isfinite(value):
        return float(value)
    if issubclass(cls, str | Decimal | UUID | PurePath):
        # Escape lone surrogates, which UTF-8 cannot encode.
        return str(value).encode(errors="backslashreplace").decode()
    if issubclass(cls, date | time):
        return cast("str", value.isoformat())
    if issubclass(cls, timedelta):
        return cast("float", value.total_seconds())
    if declared_fields(cls) is not None:
        # `fields` is None if the class defines its own repr. We then fall back to that repr,
        # because it might hide fields on purpose.
        fields = shown_fields(value)
        if fields is not None:
            return _plain(dict(fields), depth)
    elif issubclass(cls, dict):
        return {_key(key): _plain(item, depth - 1) for key, item in value.items()}
    elif issubclass(cls, list | tuple | deque):
        return [_plain(item, depth - 1) for item in value]
    elif issubclass(cls, set | frozenset):
        return sorted((_plain(item, depth - 1) for item in value), key=repr)
    return plain_json(quoted(value, _LONGEST_TEXT))


def _key(key: object) -> str:
    return str(plain_json(key))


@final
class _WrittenAsPlainJson:
    """An annotation that makes pydantic, and so FastAPI, serialize a field with `plain_json`.

    pydantic's own serializer would reject many stored values.
    """

    def __get_pydantic_core_schema__(self, _source: object, _handler: object) -> dict[str, object]:
        serialization = {"type": "function-plain", "function": plain_json, "when_used": "json"}
        return {"type": "any", "serialization": serialization}


StoredValue: TypeAlias = Annotated[Any, _WrittenAsPlainJson()]  # noqa: UP040
"""Any value that can be stored."""
