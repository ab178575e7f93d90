"""`SignalType`: validates and converts a signal's value to the type that a wait declares."""

from types import NoneType
from typing import Any, Final, final, get_origin

from typing_extensions import is_typeddict

from effactor._internal.quoting import class_of, error_text, one_line
from effactor.programs._type_hints import format_type
from effactor.topics._json.formats import Formats, members_of
from effactor.topics._json.scalars import Unsupported
from effactor.topics._json.shape import MISMATCH_ERRORS, all_shapes
from effactor.topics._reasons import without_input
from effactor.topics._renames import Renames

_LONGEST_REASON: Final = 300  # error explanations are cut to this many characters


@final
class SignalType:
    """Checks and converts values for the type that a signal declares.

    It ignores any custom conversions that are registered with the actor system's codec.
    """

    def __init__(self, annotation: Any, renames: Renames) -> None:
        """Raise `TypeError` if JSON cannot be converted to this type."""
        self._name = repr(annotation) if isinstance(annotation, str) else format_type(annotation)
        refusal = (
            "free_wait_for_signal: type must consist of builtin types, standard values such as "
            f"datetime, enums, literals and classes with fields, got {self._name}"
        )
        way_out = "declare the type of its JSON, and convert that in the program"
        try:
            self._shape = Formats({}, renames).shape_of(annotation)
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
    text = str(error) if isinstance(error, MISMATCH_ERRORS) else error_text(error)
    return one_line(" ".join(without_input(text, value).split()), _LONGEST_REASON)
