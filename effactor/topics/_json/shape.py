"""`Shape`: the interface for converting one type to and from JSON data, with shared helpers."""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator
from decimal import Decimal
from functools import cached_property
from importlib import import_module
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, cast, override

from effactor._internal.quoting import error_text

if TYPE_CHECKING:
    from effactor.topics._json.former_fields import FormerKeys

type Data = Any
"""JSON data: None, bool, int, float, str, and lists and dicts of these.

`parse` returns non-integer numbers as `Decimal`, so that `Decimal` fields lose no digits.
"""

ALL_KINDS: Final = frozenset({NoneType, bool, int, float, str, list, dict})

_KIND_NAMES: Final[dict[type, str]] = {NoneType: "null", list: "array", dict: "object"}
msgspec: Final[Any] = import_module("msgspec")  # see `extra_types`
_DECODER: Final = msgspec.json.Decoder(float_hook=Decimal)
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number")


class Shape(ABC):
    """Converts the values of one type to and from JSON data.

    `write` and `read` may raise any exception if their input does not match the type.

    Attributes:
        cls: The class of the values.
    """

    cls: Any = object

    @abstractmethod
    def write(self, value: Any) -> Data:
        """Convert a value to JSON data."""

    @abstractmethod
    def read(self, data: Data) -> Any:
        """Convert JSON data to a value."""

    @abstractmethod
    def kinds(self) -> Collection[type]:
        """Return the JSON types, such as `str` or `dict`, that `write` normally produces."""

    def parts(self) -> Collection[Shape]:
        """Return the directly nested shapes, such as the shape of a list's items."""
        return ()

    def resolved(self) -> Shape:
        """Return the shape of an alias's value. Any other shape returns itself."""
        return self

    @cached_property
    def former_keys(self) -> FormerKeys | None:
        """The keys from earlier versions of the class; None unless `renames=` has its fields."""
        return None

    def is_known_to_msgspec(self) -> bool:
        """Return whether msgspec can convert this type. Nested types are checked separately."""
        return True

    def is_created_by_msgspec(self) -> bool:
        """Return whether msgspec makes complete objects of this type, if it knows the type."""
        return True

    def is_known_to_pydantic(self) -> bool:
        """Return whether pydantic converts this type without loss, ignoring nested types."""
        return True

    def check_class(self, value: object) -> None:
        """Raise `TypeError` unless *value* is an instance of `cls`."""
        if not isinstance(value, self.cls):
            raise TypeError(f"expected {self.cls.__name__}, got {type(value).__name__}")


class EffactorShape(Shape):
    """A shape with an effactor-specific JSON format, which msgspec and pydantic cannot produce."""

    @override
    def is_known_to_msgspec(self) -> bool:
        return False

    @override
    def is_known_to_pydantic(self) -> bool:
        return False


class WithContent(Shape):
    """The base of shapes that wrap one inner type, such as `list[T]`."""

    def __init__(self, cls: type[Any], content: Shape) -> None:
        self.cls = cls
        self._content = content


def all_shapes(root: Shape, except_inside: type[Shape] | tuple[()] = ()) -> Iterator[Shape]:
    """Yield a shape and all shapes inside it, each once. Types may be recursive."""
    seen = {root}
    waiting = [root]
    while waiting:
        shape = waiting.pop()
        yield shape
        if isinstance(shape, except_inside):
            continue
        new_parts = [part for part in shape.parts() if part not in seen]
        seen.update(new_parts)
        waiting += new_parts


class Mismatch(Exception):
    """A nested value does not match its type. The message gives its path in msgspec's format."""

    def __init__(self, reason: str, path: str) -> None:
        super().__init__(reason, path)
        self.reason = reason
        self.path = path

    @override
    def __str__(self) -> str:
        return f"{self.reason} - at `${self.path}`"


MISMATCH_ERRORS: Final = (ValueError, TypeError, Mismatch, msgspec.DecodeError)
"""The errors that a shape raises for a value of the wrong type.

`DecodeError` is listed because it is not a `ValueError` in older versions of msgspec. It can be
removed once we require a newer version, such as 0.23:
https://github.com/msgspec/msgspec/blob/0.23.0/src/msgspec/_core.c
"""


def convert_at(step: str | int, convert: Callable[[Any], Any], part: Any) -> Any:
    """Return `convert(part)`. On failure, add *step* (a field or index) to the error's path."""
    try:
        return convert(part)
    except MemoryError, RecursionError:
        raise
    except Exception as error:
        location = f"[{step}]" if isinstance(step, int) or step == "..." else f".{step}"
        if isinstance(error, Mismatch):
            raise Mismatch(error.reason, location + error.path) from error.__cause__
        raise Mismatch(error_text(error), location) from error


def kind_of(data: Data) -> type:
    """Return the JSON type of *data*. A `Decimal` counts as `float`."""
    cls: type = data.__class__
    return float if cls is Decimal else cls


def check_kind(data: Data, kind: type) -> None:
    """Raise `TypeError` unless *data* has the JSON type *kind*."""
    got = kind_of(data)
    if got is not kind:
        expected = _KIND_NAMES.get(kind, kind.__name__)
        raise TypeError(f"expected `{expected}`, got `{_KIND_NAMES.get(got, got.__name__)}`")


def with_floats(data: Data) -> Data:
    """Convert each `Decimal` in parsed JSON to a float, for code that expects ordinary JSON."""
    kind = kind_of(data)
    if kind is list:
        return [with_floats(item) for item in data]
    if kind is dict:
        return {key: with_floats(item) for key, item in data.items()}
    return float(data) if kind is float else data


def parse(text: bytes) -> Data:
    """Parse JSON. Fall back to `json` for escaped lone surrogates, which msgspec rejects.

    The fallback can be removed once msgspec no longer raises "invalid utf-16 surrogate pair":
    https://github.com/msgspec/msgspec/blob/0.23.0/src/msgspec/_core.c
    """
    try:
        return _DECODER.decode(text)
    except msgspec.DecodeError:
        if b"\\ud" not in text.lower():
            raise
    return json.loads(text.decode(), parse_float=Decimal, parse_constant=_refuse_constant)


def serialize(data: Data) -> bytes:
    """Write JSON. Fall back to `json` to escape lone surrogates, which UTF-8 cannot encode."""
    try:
        return cast("bytes", _ENCODER.encode(data))
    except UnicodeEncodeError:
        return json.dumps(data, separators=(",", ":"), allow_nan=False, default=float).encode()


def _refuse_constant(name: str) -> None:
    raise ValueError(f"JSON has no {name}")
