"""`Vocabulary`: the classes, registered types and shared objects that stored values can use."""

from collections.abc import Mapping
from typing import Any, Final, Protocol, final

from effactor._internal.quoting import SharedObjects
from effactor._internal.sizes import why_too_large
from effactor.topics._codecs import Conversion
from effactor_interpreters.storage.values.class_names import ClassNames
from effactor_interpreters.storage.values.type_arguments import GenericTags

MAX_BYTES: Final = 1 << 20
MAX_DEPTH: Final = 100


class ValueExtension(Protocol):
    """A hook that stores a non-data object, such as a function, as a list of storable values."""

    def to_parts(self, value: object) -> list[object] | None:
        """Return the values to store instead of *value*, or None to store it in the usual way."""
        ...

    def from_parts(self, parts: list[object]) -> object:
        """Rebuild the object from *parts*, which come from storage and must not be trusted."""
        ...


@final
class Vocabulary:
    """The settings that encoding, decoding and hashing have in common."""

    def __init__(
        self,
        classes: ClassNames,
        conversions: Mapping[type[Any], Conversion],
        shared: Mapping[str, object],
        extension: ValueExtension | None,
    ) -> None:
        self.classes = classes
        self.generics: GenericTags = GenericTags(classes)
        self.conversions = conversions
        self.conversions_by_name: dict[str, Conversion] = {
            conversion.name: conversion for conversion in conversions.values()
        }
        self.shared: SharedObjects = SharedObjects(shared)
        self.extension = extension

    def why_too_large(self, value: object, max_bytes: int | None = None) -> str:
        """Return why *value* is too large to write or to hash, or "" if it may fit."""
        return why_too_large(
            value, max_bytes, opaque_classes=self.conversions, opaque_ids=self.shared.names_by_id
        )

    def conversion_of(self, cls: type[Any]) -> Conversion | None:
        """Return the registered encoder and decoder for *cls* or its nearest base, if any."""
        if self.conversions:
            for base in cls.__mro__:
                if base in self.conversions:
                    return self.conversions[base]
        return None
