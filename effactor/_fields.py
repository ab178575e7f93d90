"""List the fields of a value, whatever library made its class: dataclasses, attrs, pydantic ...

What a class declares about its fields is read by `effactor._declared.declared_fields`.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any

import effactor.programs._structure as structure
from effactor._declared import declared_fields
from effactor._quoting import class_of, names_in_repr, repr_fields
from effactor.actors._ref import ActorRef
from effactor.programs._timers import Timer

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
        return _own_names(cls)
    return tuple(field.name for field in declared if field.is_compared)


@lru_cache(maxsize=1024)
def hidden_names_of(cls: Any) -> frozenset[str]:
    """List those of the names of `names_of` that the class keeps out of its repr."""
    shown = names_in_repr(cls)
    return frozenset() if shown is None else frozenset(names_of(cls) or ()).difference(shown)


def _own_names(cls: type[Any]) -> tuple[str, ...] | None:
    """List the fields that are shown although the repr is another one."""
    if issubclass(cls, ActorRef):
        return ("path",)
    if issubclass(cls, structure.ProgramNode):
        return tuple(n for base in cls.__mro__ for n in base.__dict__.get("__slots__", ()))
    if issubclass(cls, Timer):
        return ("message", "ref", "delay")
    return ("args",) if issubclass(cls, BaseException) else None


def fields(value: object) -> list[tuple[str, Any]] | None:
    """List the fields of a value that take part in equality, in the order of its class.

    Returns:
        Pairs of name and value, without those that were never set; None if its
        class has no fields that can be known.
    """
    found = _values(value, names_of(class_of(value)))
    if found is not None:
        # What a pydantic model was given beyond its fields.
        extra: dict[str, Any] | None = getattr(value, "__pydantic_extra__", None)
        found += sorted((extra or {}).items())
    return found


def shown_fields(value: object) -> list[tuple[str, Any]] | None:
    """List the fields of a value that people may see: what its class hides stays hidden.

    Returns:
        As `fields` does; None also if its class has a repr of its own.
    """
    found = repr_fields(value)
    return _values(value, _own_names(class_of(value))) if found is None else found


def _values(value: object, names: tuple[str, ...] | None) -> list[tuple[str, Any]] | None:
    if names is None:
        return None
    found = [(name, getattr(value, name, _ABSENT)) for name in names]
    return [(name, content) for name, content in found if content is not _ABSENT]
