"""JSON converters ("shapes") for numbers, text, dates, enums and types with custom functions."""

import math
from collections.abc import Callable, Collection
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from operator import attrgetter, methodcaller
from pathlib import Path, PurePath
from types import NoneType
from typing import Any, Final, NamedTuple, get_args, override
from uuid import UUID
from zoneinfo import ZoneInfo

from effactor._internal.quoting import class_of, outlined, quoted
from effactor._internal.standard_types import WRITTEN_AS_TEXT, is_sentinel, is_zone_name
from effactor._internal.subclasses import BASES, builtin_base
from effactor.actors._addresses import INBOX_SCHEME
from effactor.actors._ref import ActorRef
from effactor.actors._virtual import ROOT
from effactor.programs._type_hints import format_type
from effactor.topics._json.shape import (
    ALL_KINDS,
    Data,
    Shape,
    check_kind,
    kind_of,
    msgspec,
    with_floats,
)
from effactor.topics._reasons import NO_SENTINELS

# The first match wins, so a subclass must come before its base class, as `bool` before `int`.
SCALARS: Final = (
    NoneType,
    bool,
    int,
    float,
    str,
    bytes,
    bytearray,
    datetime,
    date,
    time,
    timedelta,
    UUID,
    Decimal,
)
# msgspec cannot encode most subclasses. So we first convert a subclass of these types to the base
# type.
# This workaround can be removed once msgspec supports subclasses:
# https://jcristharif.com/msgspec/supported-types.html
_WRITTEN_AS_BASE: Final = (int, str, bytes, Decimal, UUID, datetime)
_NOT_FINITE: Final = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}


class Scalar(Shape):
    """Converts a simple type such as `int`, `str` or `datetime`, or a subclass of such a type."""

    def __init__(self, base: type[Any], declared: type[Any]) -> None:
        self.cls = base
        self._declared = declared

    @override
    def write(self, value: Any) -> Data:
        if self.cls is float and isinstance(value, int | float):
            return _float_data(value)
        self.check_class(value)
        if type(value) is not self.cls and self.cls in _WRITTEN_AS_BASE:
            value = BASES[self.cls].plain(value)
        return msgspec.to_builtins(value)

    @override
    def read(self, data: Data) -> Any:
        value: object
        if self.cls is float and isinstance(data, str) and data in _NOT_FINITE:
            value = _NOT_FINITE[data]
        elif self.cls is Decimal:
            value = msgspec.convert(data, Decimal)
        else:
            value = msgspec.convert(with_floats(data), self.cls)
        if self._declared is self.cls:
            return value
        if self.cls in (int, float, str, bytes, Decimal):
            return self._declared(value)
        # Other constructors, such as `datetime`'s, do not accept an instance of the base type.
        base = builtin_base(self._declared)
        return value if base is None else base.derive(self._declared, value)

    @override
    def kinds(self) -> Collection[type]:
        return (self.cls if self.cls in ALL_KINDS else str,)

    @override
    def is_known_to_msgspec(self) -> bool:
        return self._declared is self.cls


def _float_data(value: float) -> Data:
    """Convert a float to JSON data. NaN and the infinities become strings, as in Protobuf."""
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "Infinity" if value > 0 else "-Infinity"
    return float(value)


class Undeclared(Shape):
    """Converts values that are annotated as `Any`.

    Only native JSON types survive a round trip unchanged, so the codec rejects all other values.
    """

    @override
    def write(self, value: Any) -> Data:
        return msgspec.to_builtins(value, str_keys=True, enc_hook=_refuse_undeclared)

    @override
    def read(self, data: Data) -> Any:
        return with_floats(data)

    @override
    def kinds(self) -> Collection[type]:
        return ALL_KINDS


def _refuse_undeclared(value: object) -> None:
    raise TypeError(f"its type is not declared; annotate it as {type(value).__name__}")


class Literals(Shape):
    """Converts a literal type such as `Literal["a", "b"]`.

    Attributes:
        values: The allowed values.
    """

    def __init__(self, annotation: Any) -> None:
        self.values = get_args(annotation)

    @override
    def write(self, value: Any) -> Data:
        if not any(value == allowed and type(value) is type(allowed) for allowed in self.values):
            raise ValueError(f"expected one of {quoted(self.values)}")
        return msgspec.to_builtins(value)

    @override
    def read(self, data: Data) -> Any:
        for value in self.values:
            written = msgspec.to_builtins(value)
            if written == data and kind_of(written) is kind_of(data):
                return value
        raise ValueError(f"expected one of {quoted(self.values)}")

    @override
    def kinds(self) -> Collection[type]:
        return {kind_of(msgspec.to_builtins(value)) for value in self.values}


class EnumMembers(Shape):
    """Converts an enum by value if its values are all strings or all integers, else by name."""

    def __init__(self, cls: type[Enum]) -> None:
        self.cls = cls
        self._members = cls.__members__
        value_types = {class_of(member.value) for member in self._members.values()}
        self._is_by_value = value_types in ({str}, {int})
        self._kind = int if value_types == {int} else str

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        return value.value if self._is_by_value else value.name

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, self._kind)
        return self.cls(data) if self._is_by_value else self._members[data]

    @override
    def kinds(self) -> Collection[type]:
        return (self._kind,)

    @override
    def is_known_to_msgspec(self) -> bool:
        return self._is_by_value


class Functions(NamedTuple):
    """Functions that convert a type to JSON data and back.

    `kinds` lists the JSON types that `encode` can return.
    """

    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]
    kinds: Collection[type] = ALL_KINDS
    is_known_to_pydantic: bool = False


class Converted(Shape):
    """Converts a type to and from JSON with a given pair of encode and decode functions.

    The functions come from `Codec.with_` or from `STANDARD`.
    """

    def __init__(self, cls: type[Any], functions: Functions) -> None:
        self.cls = cls
        self._functions = functions

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        data = msgspec.to_builtins(self._functions.encode(value), str_keys=True)
        return list(data) if kind_of(data) is tuple else data

    @override
    def read(self, data: Data) -> Any:
        if len(self._functions.kinds) == 1:
            check_kind(data, *self._functions.kinds)
        return self._functions.decode(with_floats(data))

    @override
    def kinds(self) -> Collection[type]:
        return self._functions.kinds

    @override
    def is_known_to_msgspec(self) -> bool:
        return False

    @override
    def is_known_to_pydantic(self) -> bool:
        return self._functions.is_known_to_pydantic


class Unsupported(Shape):
    """The placeholder for a type that we cannot convert.

    The type may appear in an annotation such as `Socket | None`, but converting a value of it
    raises.
    """

    def __init__(self, annotation: Any, cls: type[Any]) -> None:
        self.cls = cls
        self.annotation = annotation
        self._reason = unsupported_type_message(annotation)

    @override
    def write(self, value: Any) -> Data:
        raise TypeError(self._reason)

    @override
    def read(self, data: Data) -> Any:
        raise TypeError(self._reason)

    @override
    def kinds(self) -> Collection[type]:
        return ()

    @override
    def is_known_to_msgspec(self) -> bool:
        return self.cls is msgspec.Raw or self.cls is msgspec.UnsetType


def unsupported_type_message(annotation: Any) -> str:
    """Return the error message for a type that needs custom `encode` and `decode` functions."""
    if is_sentinel(annotation):
        return NO_SENTINELS
    name = format_type(annotation)
    return (
        f"{name} needs functions; write "
        f"ActorSystem(codec=Codec().with_({name}, encode=..., decode=...))"
    )


def _fraction(text: str) -> Fraction:
    # Parse the integers ourselves, because `Fraction("1e999999999")` would compute for hours.
    numerator, _, denominator = text.partition("/")
    return Fraction(int(numerator), int(denominator or 1))


def _range(numbers: list[int]) -> range:
    return range(*numbers)


def _fixed_zone(offset: str) -> timezone:
    return timezone(msgspec.convert(offset, timedelta))


def _zone(key: str) -> ZoneInfo:
    if not is_zone_name(key):
        raise ValueError(f"{outlined(key)} is not the name of a time zone")
    return ZoneInfo(key)


def _address(ref: ActorRef[Any]) -> str:
    """Return *ref*'s path. Raise if it would mean a different actor in another process."""
    if not ref.path.startswith((ROOT, INBOX_SCHEME)) and "://" not in ref.path:
        raise ValueError(
            f"{ref.path} would name another actor in another process; send the ref of a virtual "
            'actor, or one with an address such as ActorRef.at("redis://host/cart")'
        )
    return ref.path


_TEXT_TYPES: Final = (*WRITTEN_AS_TEXT, complex, Path, type(Path()), PurePath)
STANDARD: Final[dict[type[Any], Functions]] = {
    **{cls: Functions(str, cls, (str,), is_known_to_pydantic=True) for cls in _TEXT_TYPES},
    Fraction: Functions(str, _fraction, (str,), is_known_to_pydantic=True),
    ZoneInfo: Functions(str, _zone, (str,), is_known_to_pydantic=True),
    timezone: Functions(methodcaller("utcoffset", None), _fixed_zone, (str,)),
    range: Functions(attrgetter("start", "stop", "step"), _range, (list,)),
    ActorRef: Functions(_address, ActorRef[Any].at, (str,)),
}
"""Conversions for the types that effactor's stores support, but msgspec does not."""
