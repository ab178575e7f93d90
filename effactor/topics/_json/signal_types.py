"""`SignalType`: validates and converts a signal's value to the type that a wait declares."""

from __future__ import annotations

import re
from collections.abc import Iterator
from types import NoneType
from typing import Any, Final, final, get_origin

from typing_extensions import is_typeddict

from effactor._internal.quoting import class_of, error_text, one_line, quoted
from effactor.programs._type_hints import format_type
from effactor.topics._json.formats import Formats, members_of
from effactor.topics._json.scalars import Unsupported
from effactor.topics._json.shape import MISMATCH_ERRORS, all_shapes

_LONGEST_REASON: Final = 300  # error explanations are cut to this many characters
_LEFT_OUT: Final = "<value>"
# A shorter text is removed from an explanation only where it stands in quotes. Elsewhere it is more
# likely to be a limit or a word of that explanation.
_SHORTEST_SECRET: Final = 3  # as the security code of a card
_MOST_QUOTED_BITS: Final = 1000  # Python refuses to write much larger integers
# Matches the details that pydantic appends to each error. We remove them, because they quote the
# input, which may be a secret.
_DETAILS_OF_PYDANTIC: Final = re.compile(r" \[type=\w+, input_value=.*(\n +For further.*)?")


@final
class SignalType:
    """Checks and converts values for the type that a signal declares.

    It ignores any custom conversions that are registered with the actor system's codec.
    """

    def __init__(self, annotation: Any) -> None:
        """Raise `TypeError` if JSON cannot be converted to this type."""
        self._name = repr(annotation) if isinstance(annotation, str) else format_type(annotation)
        refusal = (
            "free_wait_for_signal: type must consist of builtin types, standard values such as "
            f"datetime, enums, literals and classes with fields, got {self._name}"
        )
        way_out = "declare the type of its JSON, and convert that in the program"
        try:
            self._shape = Formats({}, {}).shape_of(annotation)
            shapes = list(all_shapes(self._shape))  # this evaluates all annotations, and may fail
        except Exception as error:
            raise TypeError(f"{refusal}: {error_text(error)}") from error
        for shape in shapes:
            if isinstance(shape, Unsupported):
                part = (
                    ""
                    if shape is self._shape
                    else f", which contains {format_type(shape.annotation)}"
                )
                raise TypeError(f"{refusal}{part}; {way_out}")
        self._classes = tuple(member for member in members_of(annotation) if _is_class(member))

    def fit(self, value: object) -> object:
        """Convert plain JSON data to this type. Any other value is checked and returned as is.

        Raises:
            ValueError: If the value does not fit. The text says why, in one line, and quotes no
                part of the value, which may belong to a hidden field.
        """
        try:
            if _is_json(value):
                return self._shape.read(value)
            # Accept an instance of a declared class without checking its fields, which may hold
            # values that JSON cannot represent.
            if not isinstance(value, self._classes):
                self._shape.read(self._shape.write(value))
        except MemoryError:  # not the value's fault, so do not report it as a mismatch
            raise
        except Exception as error:  # a user's validator may raise any exception
            raise ValueError(f"it does not fit {self._name}: {_reason_of(error, value)}") from None
        return value


def _is_class(annotation: Any) -> bool:
    """Return whether *annotation* is a plain class that can be checked with `isinstance`."""
    is_plain_class = isinstance(annotation, type) and get_origin(annotation) is None
    return is_plain_class and annotation is not Any and not is_typeddict(annotation)


def _is_json(value: Any) -> bool:
    cls = class_of(value)
    if cls is list:
        return all(map(_is_json, value))
    if cls is dict:
        return all(type(key) is str and _is_json(item) for key, item in value.items())
    return cls in (NoneType, bool, int, float, str)


def _reason_of(error: Exception, value: object) -> str:
    if isinstance(error, MISMATCH_ERRORS):
        text = _DETAILS_OF_PYDANTIC.sub("", str(error))
    else:
        text = error_text(error)
    for scalar in sorted(_scalars_in(value), key=lambda each: -len(str(each))):
        is_long = len(str(scalar)) >= _SHORTEST_SECRET
        if isinstance(scalar, str):
            text = text.replace(repr(scalar), _LEFT_OUT).replace(quoted(scalar), _LEFT_OUT)
        if is_long and str(scalar) in text:
            text = re.sub(rf"(?<![\w.]){re.escape(str(scalar))}(?!\w)", _LEFT_OUT, text)
    return one_line(" ".join(text.split()), _LONGEST_REASON)


def _scalars_in(value: object) -> Iterator[str | int | float]:
    """Yield the strings and numbers in JSON data, without the keys of its objects."""
    unvisited: list[Any] = [value]
    while unvisited:
        part = unvisited.pop()
        cls = class_of(part)
        if cls is dict:
            unvisited += part.values()
        elif cls is list:
            unvisited += part
        elif cls in (str, float) or (cls is int and part.bit_length() <= _MOST_QUOTED_BITS):
            yield part
