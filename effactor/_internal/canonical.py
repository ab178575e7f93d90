"""`canonical`: the text of a value that depends on the value alone.

Runs are compared by their digests, also between machines, hash seeds and versions of Python. So
this module does not use `repr`, which shows memory addresses, depends on the order of sets and
dicts, and escapes other characters in each version of Python.
"""

from __future__ import annotations

import types
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from collections.abc import Set as AbstractSet
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import lru_cache, partial
from hashlib import blake2b
from pathlib import PurePath
from typing import Any, Final
from uuid import UUID

from returns.primitives.container import BaseContainer

from effactor._internal.declared import content_of
from effactor._internal.fields import fields, hidden_names_of, names_of
from effactor._internal.module_names import with_public_modules
from effactor._internal.quoting import class_of, without_addresses

Ancestors = tuple[int, ...]  # identities of the containers that a value is inside of
# A writer is chosen by the class of the value, so each one takes another type.
Writer = Callable[[Any, Ancestors], str]

DEPTH: Final = 40
"""Containers inside containers that are written out; deeper ones are `...`."""

# Python refuses to write very long integers in decimal, so these are written in hexadecimal.
_MAX_DECIMAL_BITS: Final = 2_000


def canonical(value: object) -> str:
    """Write a value as text that depends on nothing but the value.

    Neither the hash seed, memory addresses, the insertion order of dicts and sets,
    the platform nor the version of Python show in it. Equal values of one type
    give equal text, save numbers and times that are equal in different notation
    (`Decimal("1.0")` and `Decimal("1.00")`).

    Args:
        value: Any value. Fields that take no part in its equality are left out; those that
            its class keeps out of its repr, such as passwords, stand as fingerprints;
            a ref is its path; a function or class its qualified name; an object
            without fields and without a repr of its own the name of its type.

    Returns:
        Text that looks like a repr. Cycles and what is nested deeper than 40
        levels are written `...`.
    """
    return _write(value, ())


def _write(value: object, ancestors: Ancestors) -> str:
    writer = _writer(class_of(value))
    return writer(value, ancestors)


def _integer(value: int) -> str:
    if value.bit_length() > _MAX_DECIMAL_BITS:
        return hex(value)
    return int.__repr__(value)


# These are the methods of the base classes, because a subclass may override them.
_SCALARS: Final[dict[type[Any], Callable[[Any], str]]] = {
    bool: bool.__repr__,
    int: _integer,
    float: float.__repr__,
    complex: complex.__repr__,
    str: lambda value: ascii(str.__str__(value)),
    bytes: bytes.__repr__,
    bytearray: lambda value: bytes.__repr__(bytes(value)),
    range: range.__repr__,
    slice: slice.__repr__,
    types.NoneType: repr,
    types.EllipsisType: repr,
    types.NotImplementedType: repr,
    Decimal: Decimal.__str__,
    Fraction: Fraction.__str__,
    datetime: datetime.isoformat,
    date: date.isoformat,
    time: time.isoformat,
    timedelta: lambda value: str(value // timedelta(microseconds=1)),
    UUID: UUID.__str__,
    PurePath: PurePath.as_posix,
}
_LITERALS: Final = frozenset(
    {bool, int, float, complex, str, bytes, range, slice}
    | {types.NoneType, types.EllipsisType, types.NotImplementedType}
)
_SEQUENCES: Final = (list, tuple, deque)


@lru_cache(maxsize=1024)
def _writer(cls: Any) -> Writer:
    """Choose how the instances of a class are written."""
    name = cls.__qualname__
    if issubclass(cls, Enum):
        return lambda value, _ancestors: f"{name}.{value.name}"
    if names_of(cls) is not None:
        return _nested(_error if issubclass(cls, BaseException) else _fields)
    for base in cls.__mro__:
        if base in _SCALARS:
            return _scalar(cls, base)
        if base in _SEQUENCES:
            return _nested(partial(_sequence, cls))
    if issubclass(cls, AbstractSet):
        return _nested(partial(_set, cls))
    if issubclass(cls, Mapping):
        return _nested(partial(_mapping, cls))
    if issubclass(cls, types.ModuleType):
        return lambda value, _ancestors: f"module {value.__name__}"
    if issubclass(cls, partial):
        return _nested(_partial)
    if issubclass(cls, BaseContainer):
        return _nested(lambda value, ancestors: f"{name}({_write(content_of(value), ancestors)})")
    return _other


def _nested(writer: Writer) -> Writer:
    """Write containers with *writer*, and `...` for a cycle or below the maximum depth."""

    def write(value: object, ancestors: Ancestors) -> str:
        if len(ancestors) >= DEPTH or id(value) in ancestors:
            return "..."
        return writer(value, (*ancestors, id(value)))

    return write


def _scalar(cls: type[Any], base: type[Any]) -> Writer:
    text = _SCALARS[base]
    if cls is base and base in _LITERALS:
        return lambda value, _ancestors: text(value)
    # Which class of paths a value has depends on the platform.
    name = "Path" if base is PurePath else cls.__qualname__
    return lambda value, _ancestors: f"{name}({text(value)})"


def _fields(value: object, ancestors: Ancestors) -> str:
    hidden = hidden_names_of(class_of(value))
    parts: list[str] = []
    for name, content in fields(value) or []:
        text = _write(content, ancestors)
        if name in hidden:
            text = _fingerprint(text)
        parts.append(f"{name}={text}")
    inside = ", ".join(parts)
    return f"{type(value).__qualname__}({inside})"


def _fingerprint(text: str) -> str:
    return f"#{blake2b(text.encode('utf-8', 'surrogatepass'), digest_size=8).hexdigest()}"


def _error(value: object, ancestors: Ancestors) -> str:
    # The message of an error may quote reprs with addresses, as pytest's assertion errors do.
    return without_addresses(_fields(value, ancestors))


def _wrapped(cls: type[object], plain: tuple[type[object], ...], text: str) -> str:
    """Put the name of the class around the text, unless the class is one of *plain*."""
    return text if cls in plain else f"{cls.__qualname__}({text})"


def _sequence(cls: type[object], value: Collection[object], ancestors: Ancestors) -> str:
    inside = ", ".join(_write(content, ancestors) for content in value)
    if tuple in cls.__mro__:
        if len(value) == 1:
            inside += ","
        return _wrapped(cls, (tuple,), f"({inside})")
    return _wrapped(cls, (list,), f"[{inside}]")


def _set(cls: type[object], value: Iterable[object], ancestors: Ancestors) -> str:
    inside = ", ".join(sorted(_write(content, ancestors) for content in value))
    text = "{" + inside + "}" if inside else "set()"
    return _wrapped(cls, (set, frozenset), text)


def _mapping(cls: type[object], value: Mapping[object, object], ancestors: Ancestors) -> str:
    pairs = sorted((_write(key, ancestors), _write(value[key], ancestors)) for key in value)
    inside = ", ".join(f"{key}: {content}" for key, content in pairs)
    return _wrapped(cls, (dict,), f"{{{inside}}}")


def _partial(value: partial[object], ancestors: Ancestors) -> str:
    inside = [_write(argument, ancestors) for argument in (value.func, *value.args)]
    for name, argument in sorted(value.keywords.items()):
        inside.append(f"{name}={_write(argument, ancestors)}")
    return f"partial({', '.join(inside)})"


def _other(value: object, _ancestors: Ancestors) -> str:
    cls = class_of(value)
    class_name = str(cls.__qualname__)
    name: object = getattr(value, "__qualname__", None)
    if isinstance(name, str):  # a function, a class, or what wraps one
        return name
    repr_method: object = cls.__repr__
    if repr_method is object.__repr__:
        return class_name
    try:
        return with_public_modules(without_addresses(repr(value)))
    except Exception:  # a user's repr may raise anything
        return class_name
