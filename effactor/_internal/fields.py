"""List the fields of a value, whatever library made its class: dataclasses, attrs, pydantic ...

The library-specific code is in `effactor._internal.declared`. Refs, programs and timers name their
fields themselves, in the class method `__effactor_compared__`.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Any

from effactor._internal.declared import declared_fields, pydantic_extras
from effactor._internal.quoting import class_of, names_in_repr, repr_fields

_ABSENT = object()


@lru_cache(maxsize=1024)
def names_of(cls: Any) -> tuple[str, ...] | None:
    """Return the names of the fields that `==` compares, or None if they are unknown.

    They are known for dataclasses, attrs, pydantic, msgspec, named tuples, refs, programs and
    timers. For exceptions we use `args`.
    """
    declared = declared_fields(cls)
    if declared is None:
        return _names_of_undeclared(cls)
    return tuple(field.name for field in declared if field.is_compared)


@lru_cache(maxsize=1024)
def hidden_names_of(cls: Any) -> frozenset[str]:
    """Return the names of the fields that `==` compares but the repr hides."""
    shown = names_in_repr(cls)
    if shown is None:
        return frozenset()
    return frozenset(names_of(cls) or ()).difference(shown)


def _names_of_undeclared(cls: type[Any]) -> tuple[str, ...] | None:
    """Return the field names of a ref, program, timer or exception class, or else None."""
    own_fields: Callable[[], tuple[str, ...]] | None = getattr(cls, "__effactor_compared__", None)
    if own_fields is not None:
        return own_fields()
    if issubclass(cls, BaseException):
        return ("args",)
    return None


def fields(value: object) -> list[tuple[str, Any]] | None:
    """Return `(name, value)` for each field that `==` compares, in declaration order.

    Fields that were never set are skipped. Return None if the class's fields are unknown.
    """
    names = names_of(class_of(value))
    if names is None:
        return None
    return _values(value, names) + pydantic_extras(value)


def shown_fields(value: object) -> list[tuple[str, Any]] | None:
    """Return `(name, value)` for each field that the value's repr does not hide.

    Return None if the class's fields are unknown, or if it has a hand-written repr.
    """
    fields_in_repr = repr_fields(value)
    if fields_in_repr is not None:
        return fields_in_repr
    names = _names_of_undeclared(class_of(value))
    return None if names is None else _values(value, names)


def _values(value: object, names: tuple[str, ...]) -> list[tuple[str, object]]:
    """Return `(name, value)` for each of the named attributes that is set."""
    return [
        (name, content)
        for name in names
        if (content := getattr(value, name, _ABSENT)) is not _ABSENT
    ]
