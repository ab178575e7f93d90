"""`canonical`: format a value as text that is identical in every process.

Runs are compared by their digests, even across machines, hash seeds and Python versions. `repr` is
not good enough for that: it shows memory addresses, depends on the order of sets and dicts, and
escapes different characters in different Python versions.
"""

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
from types import UnionType
from typing import Any, Final
from uuid import UUID

from returns.primitives.container import BaseContainer

from effactor._internal.annotated_text import AnnotatedText
from effactor._internal.declared import content_of
from effactor._internal.fields import fields, hidden_names_of, names_of
from effactor._internal.module_names import with_public_modules
from effactor._internal.quoting import class_of, stable_repr, without_addresses

Ancestors = tuple[int, ...]  # the `id` of each container that encloses the current value
# A function that formats the values of one class. The class varies, hence the `Any`.
Writer = Callable[[Any, Ancestors], str]

DEPTH: Final = 40
"""How many levels of nested containers are formatted. Deeper levels become `...`."""

# Integers with more bits than this are written in hexadecimal, because Python refuses to write very
# long integers in decimal.
_MAX_DECIMAL_BITS: Final = 2_000


def canonical(value: object) -> str:
    """Format a value as text that depends on nothing but the value.

    The text does not depend on the hash seed, memory addresses, the insertion order of dicts and
    sets, the platform or the Python version. Equal values of one type give equal text, except for
    numbers and times that differ in notation, such as `Decimal("1.0")` and `Decimal("1.00")`.

    Some values get special treatment:

    * Fields that `==` ignores are left out.
    * Fields that are hidden from the repr, such as passwords, are replaced by a hash.
    * A ref is shown by its path, and a function or class by its qualified name.
    * An object with neither fields nor a custom repr is shown by the name of its type.

    Returns:
        Text that looks like a repr. Cycles, and values nested more than 40 levels deep, become
        `...`.
    """
    return _write(value, ())


def _write(value: object, ancestors: Ancestors) -> str:
    writer = _writer(class_of(value))
    return writer(value, ancestors)


def _integer(value: int) -> str:
    if value.bit_length() > _MAX_DECIMAL_BITS:
        return hex(value)
    return int.__repr__(value)


# How to format each scalar type. We call the base class's method explicitly, as in
# `float.__repr__(value)`, so that an override in a subclass has no effect.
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
    """Return the function that formats instances of *cls*."""
    name = cls.__qualname__
    if issubclass(cls, Enum):
        return lambda value, _ancestors: f"{name}.{value.name}"
    if issubclass(cls, AnnotatedText):
        return _scalar(str, str)
    if names_of(cls) is not None:
        return _with_recursion_limit(_error if issubclass(cls, BaseException) else _fields)
    for base in cls.__mro__:
        if base in _SCALARS:
            return _scalar(cls, base)
        if base in _SEQUENCES:
            return _with_recursion_limit(partial(_sequence, cls))
    if issubclass(cls, AbstractSet):
        return _with_recursion_limit(partial(_set, cls))
    if issubclass(cls, Mapping):
        return _with_recursion_limit(partial(_mapping, cls))
    if issubclass(cls, types.ModuleType):
        return lambda value, _ancestors: f"module {value.__name__}"
    if issubclass(cls, partial):
        return _with_recursion_limit(_partial)
    if issubclass(cls, BaseContainer):
        return _with_recursion_limit(
            lambda value, ancestors: f"{name}({_write(content_of(value), ancestors)})"
        )
    return _other


def _with_recursion_limit(writer: Writer) -> Writer:
    """Wrap *writer* so that it returns `...` for a cycle, or when the nesting is too deep."""

    def write(value: object, ancestors: Ancestors) -> str:
        if len(ancestors) >= DEPTH or id(value) in ancestors:
            return "..."
        return writer(value, (*ancestors, id(value)))

    return write


def _scalar(cls: type[Any], base: type[Any]) -> Writer:
    text = _SCALARS[base]
    if cls is base and base in _LITERALS:
        return lambda value, _ancestors: text(value)
    # `PosixPath` or `WindowsPath` would make the text depend on the platform.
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
    # Remove memory addresses, which differ between runs. An error's message may contain them, as
    # pytest's assertion errors do.
    return without_addresses(_fields(value, ancestors))


def _with_class_name(cls: type[object], plain: tuple[type[object], ...], text: str) -> str:
    """Return `ClassName(text)`, or just *text* if *cls* is in *plain*."""
    return text if cls in plain else f"{cls.__qualname__}({text})"


def _sequence(cls: type[object], value: Collection[object], ancestors: Ancestors) -> str:
    inside = ", ".join(_write(content, ancestors) for content in value)
    if tuple in cls.__mro__:
        if len(value) == 1:
            inside += ","
        return _with_class_name(cls, (tuple,), f"({inside})")
    return _with_class_name(cls, (list,), f"[{inside}]")


def _set(cls: type[object], value: Iterable[object], ancestors: Ancestors) -> str:
    inside = ", ".join(sorted(_write(content, ancestors) for content in value))
    text = "{" + inside + "}" if inside else "set()"
    return _with_class_name(cls, (set, frozenset), text)


def _mapping(cls: type[object], value: Mapping[object, object], ancestors: Ancestors) -> str:
    pairs = sorted((_write(key, ancestors), _write(value[key], ancestors)) for key in value)
    inside = ", ".join(f"{key}: {content}" for key, content in pairs)
    return _with_class_name(cls, (dict,), f"{{{inside}}}")


def _partial(value: partial[object], ancestors: Ancestors) -> str:
    inside = [_write(argument, ancestors) for argument in (value.func, *value.args)]
    for name, argument in sorted(value.keywords.items()):
        inside.append(f"{name}={_write(argument, ancestors)}")
    return f"partial({', '.join(inside)})"


def _other(value: object, _ancestors: Ancestors) -> str:
    cls = class_of(value)
    class_name = str(cls.__qualname__)
    name: object = getattr(value, "__qualname__", None)
    # Each union has the name "Union", which would hide its members.
    if isinstance(name, str) and cls is not UnionType:
        return name  # a function, a class, or a decorator's wrapper
    repr_method: object = cls.__repr__
    if repr_method is object.__repr__:
        return class_name
    try:
        return with_public_modules(without_addresses(stable_repr(value)))
    except Exception:  # a user's repr may raise anything
        return class_name
