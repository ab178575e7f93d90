"""The shapes of pydantic's models, secrets and other types. pydantic is loaded if they occur."""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.topics._json.records import JsonField, WithFields
from effactor.topics._json.shape import (
    MISFIT_ERRORS,
    Data,
    OwnShape,
    Shape,
    WithContent,
    all_shapes,
    kind_of,
    serialize,
    with_floats,
    within,
)

if TYPE_CHECKING:
    from collections.abc import Collection


class PydanticModel(WithFields):
    """A model, in pydantic's own JSON.

    pydantic would mask a secret, confuse the members of a union, and refuse a registered type. So
    shapes convert the fields with such types, and pydantic validates their values.
    """

    @override
    def _find_fields(self) -> list[JsonField]:
        if not self.cls.__pydantic_complete__:  # it names a class that was defined after it
            self.cls.model_rebuild(raise_errors=False)
        return [
            JsonField(name, info.serialization_alias or name, self._shape_of(info.annotation))
            for name, info in self.cls.__pydantic_fields__.items()
            if not info.exclude
        ]

    @cached_property
    def own_fields(self) -> list[JsonField]:
        """The fields that pydantic cannot convert without loss."""
        return [
            field
            for field in self.fields
            if not all(shape.is_known_to_pydantic() for shape in all_shapes(field.shape))
        ]

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        written: dict[str, Data] = {}
        for field in self.own_fields:
            # A validator may have changed the type of the value. Then pydantic writes the field.
            with suppress(*MISFIT_ERRORS):
                written[field.key] = field.shape.write(getattr(value, field.name))
        if written and self.cls.__pydantic_root_model__:
            return written["root"]
        left_out = {field.name for field in self.own_fields if field.key in written}
        data = value.model_dump(mode="json", by_alias=True, round_trip=True, exclude=left_out)
        if not written:
            return data  # which need not be a dict
        return data | written

    @override
    def read(self, data: Data) -> Any:
        is_root = self.cls.__pydantic_root_model__
        by_key = {"root": data} if is_root else data
        values: dict[JsonField, object] = {}
        for field in self.own_fields:
            if kind_of(by_key) is dict and field.key in by_key:
                values |= _read_field(field, by_key[field.key])
        if not values:
            return self.cls.model_validate_json(serialize(data))
        given = with_floats(by_key) | {field.key: value for field, value in values.items()}
        # Not strict, because the other fields are still JSON data: a date is text.
        model = self.cls.model_validate(given["root"] if is_root else given, strict=False)
        for field, value in values.items():
            # Of two named tuples with equal fields, pydantic takes the first class. So an equal
            # value is replaced by the one that was read.
            if getattr(model, field.name) == value:
                vars(model)[field.name] = value
        return model

    @override
    def kinds(self) -> Collection[type]:
        if self.cls.__pydantic_root_model__:
            return self.fields[0].shape.kinds()
        return (dict,)

    @override
    def is_known_to_msgspec(self) -> bool:
        return False


def _read_field(field: JsonField, data: Data) -> dict[JsonField, object]:
    """Return a field with its value; nothing if the model's own rules must read the data."""
    if b'"$type"' in serialize(data):  # pydantic would ignore it, and take another class
        return {field: within(field.name, field.shape.read, data)}
    with suppress(*MISFIT_ERRORS):
        return {field: field.shape.read(data)}
    return {}


class Secret(OwnShape, WithContent):
    """`SecretStr`, `SecretBytes` or `Secret[T]`: its value, in plain text."""

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        return self._content.write(value.get_secret_value())

    @override
    def read(self, data: Data) -> Any:
        return self.cls(self._content.read(data))

    @override
    def kinds(self) -> Collection[type]:
        return self._content.kinds()


class Adapted(Shape):
    """Another type that describes itself to pydantic, such as `HttpUrl`.

    Its values may have another class: those of `AwareDatetime` are datetimes.
    """

    def __init__(self, annotation: Any) -> None:
        self._annotation = annotation

    @cached_property
    def _adapter(self) -> Any:
        return sys.modules["pydantic"].TypeAdapter(self._annotation)

    @override
    def write(self, value: Any) -> Data:
        return self._adapter.dump_python(value, mode="json", round_trip=True, warnings="error")

    @override
    def read(self, data: Data) -> Any:
        return self._adapter.validate_json(serialize(data))

    @override
    def kinds(self) -> Collection[type]:
        return (str,)

    @override
    def is_known_to_msgspec(self) -> bool:
        return False
