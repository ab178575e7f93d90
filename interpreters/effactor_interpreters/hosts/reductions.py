"""Pickle the few values that would arrive changed if they were pickled in their own way."""

import sys
from collections.abc import Callable
from decimal import Decimal
from operator import getitem
from typing import Any

from effactor._internal.declared import NO_DEFAULT, declared_fields

type Reduction = tuple[object, ...]
"""What `__reduce__` returns."""


def reducer_of(cls: Any) -> Callable[[Any], Reduction] | None:
    """Return the function that reduces the instances of *cls*, or None if their own is right."""
    msgspec = sys.modules.get("msgspec")
    if msgspec is not None and cls.__reduce__ is msgspec.Struct.__reduce__:
        config = cls.__struct_config__
        return _of_struct if config.omit_defaults or config.repr_omit_defaults else None
    if cls.__reduce__ is Decimal.__reduce__ and cls is not Decimal:
        return _of_decimal
    return None


def _of_decimal(number: Decimal) -> Reduction:
    """Add the attributes of a subclass, which `Decimal` leaves out."""
    return *number.__reduce__(), number.__getstate__()


def of_generic_model(cls: type[Any]) -> Reduction | None:
    """Let the receiver evaluate `Page[Item]`, which is a class if `Page` is a model of pydantic.

    No module has that name, unless it has evaluated it at its top level. So the receiver would
    find no such class, or get a copy that is not its own. See `create_generic_submodel`:
    https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/_internal/_generics.py
    """
    generic = vars(cls).get("__pydantic_generic_metadata__")
    if generic is None or generic["origin"] is None:
        return None
    return getitem, (generic["origin"], generic["args"])


def _of_struct(struct: object) -> Reduction:
    """Leave out the fields with their default, which `omit_defaults` recognizes by identity.

    With a copy of its default, such a field would appear in the struct's JSON.
    """
    cls: Any = type(struct)
    given = {
        field.name: getattr(struct, field.name)
        for field in declared_fields(cls) or ()
        if field.default is NO_DEFAULT or getattr(struct, field.name) is not field.default
    }
    return _struct, (cls, given)


def _struct(cls: type[Any], fields: dict[str, object]) -> object:
    return cls(**fields)
