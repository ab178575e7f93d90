"""Find out that a value is too large to encode, without encoding it.

JSON and digests write a part once for each place in which it occurs. So 30 lists that each hold the
next one twice, as a few lines of YAML with aliases make them, take gigabytes. We visit each
distinct part once instead, and add up the sizes.

The result is a lower bound, so a value that fits is never refused. It covers containers and the
`Attributes` of objects. Any other object counts as one byte.

A measurement costs more than many an encoding. So an encoder that can be stopped first tries to
write the value within a small budget, and measures only a value that needs more.
"""

import sys
from collections import deque
from collections.abc import Callable, Container, Iterable
from functools import lru_cache
from itertools import chain
from operator import attrgetter
from types import FunctionType, ModuleType, NoneType
from typing import Any, Final, Literal, final

from effactor._internal.declared import content_of, declared_fields, pydantic_extras
from effactor._internal.fields import names_of
from effactor._internal.standard_types import FROZENDICT, UNWRAP

type Attributes = Literal["compared", "declared", "all"]
"""What an encoder writes of an object.

A digest has the fields that `==` compares, JSON has each declared field, and pickle also has the
attributes of a class that declares no fields.
"""

_MAX_REPEATED_BYTES: Final = 16 << 20
# Shorter texts, such as the keys of rows, are shared by accident. Each counts as a new text.
SHORTEST_REPEATED_TEXT: Final = 100
_LARGEST_SHORT_INTEGER: Final = 10**SHORTEST_REPEATED_TEXT
_SHORT: Final = frozenset({float, bool, NoneType})
_TEXTS: Final = (str, bytes, bytearray)
_COLLECTIONS: Final = (list, tuple, set, frozenset, deque)


def over_limit(max_bytes: int) -> str:
    """Return the reason to refuse a value whose encoding has more than *max_bytes*."""
    limit = f"{max_bytes >> 20} MiB" if max_bytes >> 20 else f"{max_bytes:,} bytes"
    return f"it takes over {limit}; store the data elsewhere, and pass its key"


def why_too_large(
    value: object,
    max_bytes: int | None = None,
    *,
    attributes: Attributes = "compared",
    opaque_classes: Container[type[Any]] = (),
    opaque_ids: Container[int] = (),
) -> str:
    """Return why *value* must not be encoded, or "" if it may fit.

    Args:
        value: The value.
        max_bytes: The limit of its encoding. With None, only its repeated parts have a limit.
        attributes: Which attributes of objects count.
        opaque_classes: The classes that the user's own functions encode.
        opaque_ids: The ids of the objects that are written by name.
    """
    try:
        _Measurement(max_bytes, attributes, opaque_classes, opaque_ids).add((value,))
    except _TooLarge as refusal:
        return str(refusal)
    except Exception:  # the encoder explains a value that is too deep, or a property that raises
        return ""
    return ""


class _TooLarge(Exception):
    """Ends a measurement. Its text is the reason."""


@final
class _Measurement:
    """Adds up the sizes of the parts of one value."""

    def __init__(
        self,
        max_bytes: int | None,
        attributes: Attributes,
        opaque_classes: Container[type[Any]],
        opaque_ids: Container[int],
    ) -> None:
        self._max_bytes = sys.maxsize if max_bytes is None else max_bytes
        self._attributes: Attributes = attributes
        self._opaque_classes = opaque_classes
        self._opaque_ids = opaque_ids
        self._total = 0
        self._repeated = 0
        self._sizes: dict[int, int] = {}  # by the id of a part
        self._visited: list[object] = []  # keeps the parts alive, so that no id is used twice

    def add(self, parts: Iterable[Any]) -> None:
        """Add the sizes of *parts*, each with one byte for a comma or a bracket."""
        for part in parts:
            cls: Any = type(part)  # pyright: ignore[reportUnknownVariableType]
            if cls in _SHORT or (cls is int and abs(part) < _LARGEST_SHORT_INTEGER):
                self._total += 1
            elif cls is str and len(part) < SHORTEST_REPEATED_TEXT:
                self._total += len(part) + 1
            elif cls is int:
                self._add_long_integer(part)
            elif (identity := id(part)) in self._sizes:
                self._add_repetition(self._sizes[identity])
            elif cls in self._opaque_classes or identity in self._opaque_ids:
                self._total += 1
            else:
                self._visited.append(part)
                self._sizes[identity] = 1  # for a part inside itself, which the encoder refuses
                before = self._total
                parts_of = _parts_getter(cls, self._attributes)
                if parts_of is None:
                    self._total += len(part) + 1
                else:
                    self._total += 1
                    self.add(parts_of(part))
                self._sizes[identity] = self._total - before
            if self._total > self._max_bytes:
                raise _TooLarge(over_limit(self._max_bytes))

    def _add_long_integer(self, number: int) -> None:
        if id(number) in self._sizes:
            self._add_repetition(self._sizes[id(number)])
            return
        hex_digits = number.bit_length() // 4
        self._visited.append(number)
        self._sizes[id(number)] = hex_digits
        self._total += hex_digits

    def _add_repetition(self, size: int) -> None:
        self._total += size
        self._repeated += size
        if self._repeated > _MAX_REPEATED_BYTES and self._total <= self._max_bytes:
            raise _TooLarge(
                f"its parts that occur several times take over {_MAX_REPEATED_BYTES >> 20} MiB "
                "when they are written out; let each such part occur once, and refer to it by a key"
            )


@lru_cache(maxsize=1024)
def _parts_getter(cls: Any, attributes: Attributes) -> Callable[[Any], Iterable[object]] | None:
    """Return a function that lists the parts of an instance of *cls*; None for text and bytes."""
    if issubclass(cls, _TEXTS):
        return None
    if issubclass(cls, _COLLECTIONS):
        return iter
    if issubclass(cls, dict) or cls is FROZENDICT:
        return lambda entries: chain(entries, entries.values())
    if cls in UNWRAP:
        return lambda container: [content_of(container)]
    names = names_of(cls)
    if names is None:
        is_code = issubclass(cls, type | FunctionType | ModuleType)  # pickle writes only its name
        if attributes == "all" and not is_code:
            return lambda instance: getattr(instance, "__dict__", {}).values()
        return lambda _instance: ()
    if attributes != "compared" and (declared := declared_fields(cls)):
        names = tuple(field.name for field in declared)
    return _fields_getter(cls, names)


def _fields_getter(cls: Any, names: tuple[str, ...]) -> Callable[[Any], Iterable[object]]:
    def one_by_one(instance: object) -> Iterable[object]:
        extras = [content for _name, content in pydantic_extras(instance)]
        return [getattr(instance, name, None) for name in names] + extras

    def of_model(model: Any) -> Iterable[object]:
        variables: dict[str, object] = model.__dict__
        has_only_fields = len(variables) == len(names) and not model.__pydantic_extra__
        return variables.values() if has_only_fields else one_by_one(model)

    if hasattr(cls, "__pydantic_extra__"):
        return of_model
    # `attrgetter` is much quicker, but returns a tuple only for several names.
    if len(names) <= 1:
        return one_by_one
    get_all = attrgetter(*names)

    def all_at_once(instance: object) -> Iterable[object]:
        try:
            values: tuple[object, ...] = get_all(instance)
        except AttributeError:  # a field was never set
            return one_by_one(instance)
        return values

    return all_at_once
