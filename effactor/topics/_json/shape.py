"""`Shape`, the interface that converts one type; and JSON data as shapes see it."""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from decimal import Decimal
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import msgspec
from typing_extensions import override

from effactor._internal.quoting import error_text

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator

Data: TypeAlias = Any
"""JSON data: None, bool, int, float, str, and lists and dicts of these. In what `parse` returns, a
number with a fraction is a `Decimal`, so that a field of this type gets all its digits."""

ALL_KINDS: Final = frozenset({NoneType, bool, int, float, str, list, dict})

_KIND_NAMES: Final[dict[type, str]] = {NoneType: "null", list: "array", dict: "object"}
_DECODER: Final = msgspec.json.Decoder(float_hook=Decimal)
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number")


class Shape(ABC):
    """Converts the values of one type. Its methods raise any exception for what does not fit.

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
        """Return the kinds of JSON data that it usually writes, out of `ALL_KINDS`."""

    def parts(self) -> Collection[Shape]:
        """Return the shapes directly inside it."""
        return ()

    def is_known_to_msgspec(self) -> bool:
        """Tell whether msgspec may convert it instead, apart from its parts."""
        return True

    def is_known_to_pydantic(self) -> bool:
        """Tell whether pydantic converts it without loss in a model, apart from its parts."""
        return True

    def check_class(self, value: object) -> None:
        """Refuse a value of another class."""
        if not isinstance(value, self.cls):
            raise TypeError(f"expected {self.cls.__name__}, got {type(value).__name__}")


class OwnShape(Shape):
    """A shape whose JSON is effactor's own, so that neither msgspec nor pydantic may replace it."""

    @override
    def is_known_to_msgspec(self) -> bool:
        return False

    @override
    def is_known_to_pydantic(self) -> bool:
        return False


class WithContent(Shape):
    """A shape whose values contain values of one other shape."""

    def __init__(self, cls: type[Any], content: Shape) -> None:
        self.cls = cls
        self._content = content


def all_shapes(root: Shape) -> Iterator[Shape]:
    """Yield a shape and all shapes inside it, each once. Types may be recursive."""
    seen = {root}
    waiting = [root]
    while waiting:
        shape = waiting.pop()
        yield shape
        new_parts = [part for part in shape.parts() if part not in seen]
        seen.update(new_parts)
        waiting += new_parts


class Mismatch(Exception):
    """A part of a value or of its data does not fit. The text says where, as that of msgspec."""

    def __init__(self, reason: str, path: str) -> None:
        super().__init__(reason, path)
        self.reason = reason
        self.path = path

    @override
    def __str__(self) -> str:
        return f"{self.reason} - at `${self.path}`"


MISFIT_ERRORS: Final = (ValueError, TypeError, Mismatch, msgspec.DecodeError)
"""What a shape raises for a value that does not fit. In older msgspec, its own is no ValueError."""


def within(step: str | int, convert: Callable[[Any], Any], part: Any) -> Any:
    """Convert the field or the item *step*, and add it to the path of any error."""
    try:
        return convert(part)
    except (MemoryError, RecursionError):
        raise
    except Exception as error:
        location = f"[{step}]" if isinstance(step, int) or step == "..." else f".{step}"
        if isinstance(error, Mismatch):
            raise Mismatch(error.reason, location + error.path) from error.__cause__
        raise Mismatch(error_text(error), location) from error


def kind_of(data: Data) -> type:
    """Return the kind of JSON data, out of `ALL_KINDS`."""
    cls: type = data.__class__
    return float if cls is Decimal else cls


def check_kind(data: Data, kind: type) -> None:
    """Refuse JSON data of another kind."""
    got = kind_of(data)
    if got is not kind:
        expected = _KIND_NAMES.get(kind, kind.__name__)
        raise TypeError(f"expected `{expected}`, got `{_KIND_NAMES.get(got, got.__name__)}`")


def with_floats(data: Data) -> Data:
    """Replace each `Decimal` of parsed data by a float, for code that expects ordinary JSON."""
    kind = kind_of(data)
    if kind is list:
        return [with_floats(item) for item in data]
    if kind is dict:
        return {key: with_floats(item) for key, item in data.items()}
    return float(data) if kind is float else data


def parse(text: bytes) -> Data:
    """Parse JSON. It may have the escape of a lone surrogate, which msgspec refuses."""
    try:
        return _DECODER.decode(text)
    except msgspec.DecodeError:
        if b"\\ud" not in text.lower():
            raise
    return json.loads(text.decode(), parse_float=Decimal, parse_constant=_refuse_constant)


def serialize(data: Data) -> bytes:
    """Write JSON. A lone surrogate, which UTF-8 does not have, is escaped."""
    try:
        return _ENCODER.encode(data)
    except UnicodeEncodeError:
        return json.dumps(data, separators=(",", ":"), allow_nan=False, default=float).encode()


def _refuse_constant(name: str) -> None:
    raise ValueError(f"JSON has no {name}")
