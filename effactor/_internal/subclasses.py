"""Serialize subclasses of builtin types, such as `class Email(str)`.

A store saves an instance of a Python subclass as its builtin value plus its attributes, and
restores it with its class. An instance of a C subclass cannot be created without calling its
constructor. If it equals a plain number, string or UUID, as numpy's and asyncpg's values do, it is
restored as that plain value. A topic sends only the builtin value.

We call only the builtin type's methods, because a subclass may override any of them.
"""

from collections import OrderedDict
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple
from uuid import UUID

from effactor._internal.attributes import native_base


class BuiltinBase(NamedTuple):
    """Conversions between a builtin type and its subclasses, used to store their instances."""

    cls: type[Any]
    plain: Callable[[Any], object]  # converts a subclass's instance to the builtin type
    # The inverse of `plain`: `derive(subclass, builtin_value)` creates an instance of the subclass.
    derive: Callable[[Any, Any], object]


def _immutable(base: Any, plain: Callable[[Any], object]) -> BuiltinBase:
    return BuiltinBase(base, plain, base.__new__)


def _mutable(base: Any, plain: Callable[[Any], object]) -> BuiltinBase:
    def derive(cls: Any, value: object) -> object:
        instance = base.__new__(cls)
        base.__init__(instance, value)
        return instance

    return BuiltinBase(base, plain, derive)


def _of_attributes(base: Any, *names: str) -> BuiltinBase:
    def derive(cls: Any, value: object) -> object:
        return base.__new__(cls, **{name: getattr(base, name).__get__(value) for name in names})

    return BuiltinBase(base, partial(derive, base), derive)


def _ordered_dict(cls: Any, value: Any) -> object:
    base = OrderedDict[object, object]
    instance: OrderedDict[object, object] = OrderedDict.__new__(cls)
    for key, item in base.items(value):
        base.__setitem__(instance, key, item)
    return instance


def _uuid(cls: Any, value: UUID) -> object:
    instance = object.__new__(cls)
    UUID.__init__(instance, int=value.int)
    return instance


_DAY: Final = ("year", "month", "day")
_TIME: Final = ("hour", "minute", "second", "microsecond", "tzinfo", "fold")

BASES: Final = {
    base.cls: base
    for base in (
        _immutable(str, str.__str__),
        _immutable(bytes, bytes.__bytes__),
        _immutable(int, int.__int__),
        _immutable(float, float.__float__),
        _immutable(Decimal, Decimal),
        _immutable(tuple, lambda value: tuple(tuple[Any, ...].__iter__(value))),
        _immutable(frozenset, frozenset),
        _mutable(list, list[Any].copy),
        _mutable(set, set),
        _mutable(dict, lambda value: dict(dict[Any, Any].items(value))),
        BuiltinBase(OrderedDict, partial(_ordered_dict, OrderedDict), _ordered_dict),
        BuiltinBase(UUID, partial(_uuid, UUID), _uuid),
        _of_attributes(date, *_DAY),
        _of_attributes(time, *_TIME),
        _of_attributes(datetime, *_DAY, *_TIME),
        _of_attributes(timedelta, "days", "seconds", "microseconds"),
    )
}


def builtin_base(cls: Any) -> BuiltinBase | None:
    """Return the conversions for a Python subclass of a supported builtin type, else None."""
    native = native_base(cls)
    if native is object and UUID in cls.__mro__:
        return BASES[UUID]
    return BASES.get(native)


def as_builtin_value(value: object) -> object | None:
    """Convert an instance of a C subclass, such as `numpy.float64`, to an equal builtin value.

    Return None if there is no equal builtin value.
    """
    for cls in (str, bytes, int, float, UUID):
        if issubclass(type(value), cls):
            plain = BASES[cls].plain(value)
            return plain if value == plain else None
    return None
