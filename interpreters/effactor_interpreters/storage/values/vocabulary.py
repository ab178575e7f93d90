"""`Vocabulary`: what one `Values` knows besides the builtin types."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol, final

from effactor._internal.quoting import SharedObjects

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor.topics._codecs import Conversion
    from effactor_interpreters.storage.values.class_names import ClassNames

MAX_BYTES: Final = 1 << 20
MAX_DEPTH: Final = 100


class ValueExtension(Protocol):
    """Stores what is no value, such as a function, as a list of values."""

    def to_parts(self, value: object) -> list[object] | None:
        """Return what is stored in the place of a value; None to store it as usual."""
        ...

    def from_parts(self, parts: list[object]) -> object:
        """Return the value again. The parts may be forged."""
        ...


@final
class Vocabulary:
    """The names of classes, the registered types, the shared objects, and an extension."""

    def __init__(
        self,
        classes: ClassNames,
        conversions: Mapping[type[Any], Conversion],
        shared: Mapping[str, object],
        extension: ValueExtension | None,
    ) -> None:
        self.classes = classes
        self.conversions = conversions
        self.conversions_by_name: dict[str, Conversion] = {
            conversion.name: conversion for conversion in conversions.values()
        }
        self.shared: SharedObjects = SharedObjects(shared)
        self.extension = extension

    def conversion_of(self, cls: type[Any]) -> Conversion | None:
        """Return the functions that are registered for a class or for its nearest base."""
        if self.conversions:
            for base in cls.__mro__:
                if base in self.conversions:
                    return self.conversions[base]
        return None
