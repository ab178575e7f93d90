"""Reads stored records in a way that lets later releases add fields.

A record is stored as a JSON object with the names of its fields, or as a JSON list in the order of
its fields. A later release may add a field with a default, at the end. An earlier release then
ignores that field, and may drop it when it writes the record again. If that would give a wrong
result, the record needs a new format; see `durable/records/formats.py`.

Messages can grow in the same way. On Kafka, a release ignores the headers "effactor-*" that it does
not know. On Redis, it ignores unknown fields and options of an entry.
"""

from collections.abc import Callable
from typing import Any, NamedTuple, cast


def record_from[R: NamedTuple](cls: type[R], stored: object) -> R:
    """Make a record from decoded JSON, without the fields that this release does not know.

    Raises:
        ValueError: If *stored* is neither a list nor a dict, or lacks a field without a default.
    """
    make = cast("Callable[..., R]", cls)
    fields: Any = stored
    try:
        if type(stored) is list:
            return make(*fields[: len(cls._fields)])
        if type(stored) is dict:
            try:
                return make(**fields)  # fast path: almost no record has unknown fields
            except TypeError:
                return make(**{name: fields[name] for name in fields if name in cls._fields})
    except TypeError as error:
        raise ValueError(f"it is not a {cls.__name__}: {error}") from None
    raise ValueError(f"it is not a {cls.__name__}, but a {type(stored).__name__}")
