"""Pickle the few values that would arrive changed if they were pickled in their own way."""

from __future__ import annotations

import sys
from decimal import Decimal
from operator import getitem
from typing import Any

from effactor._internal.declared import NO_DEFAULT, declared_fields


def of_instance(value: Any) -> tuple[object, ...] | None:
    """Return what `__reduce__` should return for *value*, or None if its own way is right."""
    cls: Any = type(value)
    if cls.__reduce__ is Decimal.__reduce__ and cls is not Decimal:
        return *value.__reduce__(), value.__getstate__()  # `Decimal` drops a subclass's attributes
    msgspec = sys.modules.get("msgspec")
    if msgspec is not None and cls.__reduce__ is msgspec.Struct.__reduce__:
        return _of_struct(value)
    return None


def of_generic_model(cls: Any) -> tuple[object, ...] | None:
    """Let the receiver evaluate `Page[Item]`, which is a class if `Page` is a model of pydantic.

    No module has that name, unless it has evaluated it at its top level. So the receiver would
    find no such class, or get a copy that is not its own. See `create_generic_submodel`:
    https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/_internal/_generics.py
    """
    generic = vars(cls).get("__pydantic_generic_metadata__") if isinstance(cls, type) else None
    if generic is None or generic["origin"] is None:
        return None
    return getitem, (generic["origin"], generic["args"])


def _of_struct(struct: Any) -> tuple[object, ...] | None:
    """Leave out the fields with their default, which `omit_defaults` recognizes by identity.

    With a copy of its default, such a field would appear in the struct's JSON.
    """
    cls: Any = type(struct)
    if not (cls.__struct_config__.omit_defaults or cls.__struct_config__.repr_omit_defaults):
        return None
    given = {
        field.name: getattr(struct, field.name)
        for field in declared_fields(cls) or ()
        if field.default is NO_DEFAULT or getattr(struct, field.name) is not field.default
    }
    return _struct, (cls, given)


def _struct(cls: type[Any], fields: dict[str, object]) -> object:
    return cls(**fields)
