"""List the fields of a value, whatever library made its class: dataclasses, attrs, pydantic ...

What a class declares about its fields is read by `effactor._internal.declared.declared_fields`.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any

import effactor.programs._structure as structure
from effactor._internal.declared import declared_fields, pydantic_extras
from effactor._internal.quoting import class_of, names_in_repr, one_line, repr_fields
from effactor.actors._ref import ActorRef
from effactor.actors._timers import Timer
from effactor.programs._names import shown

_ABSENT = object()


@lru_cache(maxsize=1024)
def names_of(cls: Any) -> tuple[str, ...] | None:
    """List the fields of a class's instances that take part in equality.

    Returns:
        The names, for dataclasses, attrs, pydantic, msgspec, named tuples, refs,
        programs, timers and exceptions (their `args`); None for any other class.
    """
    declared = declared_fields(cls)
    if declared is None:
        return _names_of_undeclared(cls)
    return tuple(field.name for field in declared if field.is_compared)


@lru_cache(maxsize=1024)
def hidden_names_of(cls: Any) -> frozenset[str]:
    """List those of the names of `names_of` that the class keeps out of its repr."""
    shown = names_in_repr(cls)
    if shown is None:
        return frozenset()
    return frozenset(names_of(cls) or ()).difference(shown)


def _names_of_undeclared(cls: type[Any]) -> tuple[str, ...] | None:
    """List the fields of effactor's own values and of exceptions; None for any other class."""
    if issubclass(cls, ActorRef):
        return ("path",)
    if issubclass(cls, structure.ProgramNode):
        return tuple(slot for base in cls.__mro__ for slot in base.__dict__.get("__slots__", ()))
    if issubclass(cls, Timer):
        return ("message", "ref", "delay")
    if issubclass(cls, BaseException):
        return ("args",)
    return None


def fields(value: object) -> list[tuple[str, Any]] | None:
    """List the fields of a value that take part in equality, in the order of its class.

    Returns:
        Pairs of name and value, without those that were never set; None if its
        class has no fields that can be known.
    """
    names = names_of(class_of(value))
    if names is None:
        return None
    return _values(value, names) + pydantic_extras(value)


def shown_fields(value: object) -> list[tuple[str, Any]] | None:
    """List the fields of a value that people may see: what its class hides stays hidden.

    Returns:
        As `fields` does; None also if its class has a repr of its own.
    """
    fields_in_repr = repr_fields(value)
    if fields_in_repr is not None:
        return fields_in_repr
    names = _names_of_undeclared(class_of(value))
    return None if names is None else _values(value, names)


def _values(value: object, names: tuple[str, ...]) -> list[tuple[str, object]]:
    """List these attributes with their values, without those that were never set."""
    pairs = [(name, getattr(value, name, _ABSENT)) for name in names]
    return [(name, content) for name, content in pairs if content is not _ABSENT]


def brief(value: object, width: int = 60) -> str:
    """Return the short text of a message, without the names of its fields.

    Args:
        width: The maximum number of characters.

    Returns:
        `Look('tea')` for what `shown` writes as `Look(sku='tea')`; for values
        without fields the same as `shown`.
    """
    if isinstance(value, BaseException):
        return shown(value, width)
    fields = shown_fields(value)
    if fields is None:
        return shown(value, width)
    inside = ", ".join(shown(content, width) for _, content in fields)
    return one_line(f"{type(value).__name__}({inside})", width)
