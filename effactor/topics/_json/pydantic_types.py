"""JSON converters ("shapes") for pydantic's models, secrets and other types.

This module never imports pydantic: if one of these types occurs, pydantic is already loaded.
"""

import sys
from collections.abc import Collection
from contextlib import suppress
from functools import cached_property
from typing import Any, override

from effactor.topics._json.former_fields import FormerKeySearch, JsonField
from effactor.topics._json.records import WithFields
from effactor.topics._json.shape import (
    MISMATCH_ERRORS,
    Data,
    EffactorShape,
    Shape,
    WithContent,
    all_shapes,
    convert_at,
    kind_of,
    serialize,
    with_floats,
)


class PydanticModel(WithFields):
    """Converts a pydantic model, mostly through pydantic's own serialization.

    pydantic would mask secrets, confuse the members of a union, and reject types that are
    registered with our codec. So we convert those fields ourselves, and let pydantic validate the
    results.

    For secrets, this is needed as long as `_serialize_secret` always masks them in JSON:
    https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/types.py

    For unions, it is needed as long as pydantic guesses the member from the data, unless the user
    declares a discriminator:
    https://docs.pydantic.dev/latest/concepts/unions/
    """

    @override
    def _find_fields(self) -> list[JsonField]:
        if not self.cls.__pydantic_complete__:  # the model has an unresolved forward reference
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

    @cached_property
    def _changed_fields(self) -> dict[JsonField, FormerKeySearch]:
        """The fields that hold a class for which `renames=` has entries, at any depth."""
        searches = {field: FormerKeySearch(field.shape) for field in self.fields}
        return {field: search for field, search in searches.items() if search}

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        if not self.own_fields:
            return value.model_dump(mode="json", by_alias=True, round_trip=True)
        written: dict[str, Data] = {}
        for field in self.own_fields:
            # Our conversion can fail if a validator has changed the value's type. In that case,
            # leave the field to pydantic.
            with suppress(*MISMATCH_ERRORS):
                written[field.key] = field.shape.write(getattr(value, field.name))
        if written and self.cls.__pydantic_root_model__:
            return written["root"]
        left_out = {field.name for field in self.own_fields if field.key in written}
        data = value.model_dump(mode="json", by_alias=True, round_trip=True, exclude=left_out)
        if not written:
            # There is nothing to merge. Skip `data | written`, which would fail if `data` is not a
            # dict.
            return data
        return data | written

    @override
    def read(self, data: Data) -> Any:
        is_root = self.cls.__pydantic_root_model__
        if not is_root:
            data = self._updated(data)
        by_key = {"root": data} if is_root else data
        values = self._read_fields(by_key) if kind_of(by_key) is dict else {}
        if not values:
            return self.cls.model_validate_json(serialize(data))
        given = with_floats(by_key) | {field.key: value for field, value in values.items()}
        # Validate in lax mode, because the fields that we did not convert are still raw JSON data.
        # A date, for example, is still a string.
        model = self.cls.model_validate(given["root"] if is_root else given, strict=False)
        for field, value in values.items():
            # Validation chooses a union's member again. For two named tuples with the same fields,
            # pydantic may return an equal value of the wrong class, so put back the value that we
            # decoded. This can be removed once all pydantic versions that we support keep the
            # class, as 2.14 does for a plain union:
            # https://docs.pydantic.dev/latest/concepts/unions/
            if getattr(model, field.name) == value:
                vars(model)[field.name] = value
        return model

    def _read_fields(self, by_key: dict[str, Data]) -> dict[JsonField, object]:
        """Decode those fields that we cannot leave to pydantic."""
        values: dict[JsonField, object] = {}
        for field, search in self._changed_fields.items():
            if field.key in by_key and search.may_find_in(serialize(by_key[field.key])):
                values[field] = convert_at(field.name, field.shape.read, by_key[field.key])
        for field in self.own_fields:
            if field.key in by_key and field not in values:
                values |= _read_field(field, by_key[field.key])
        return values

    @override
    def kinds(self) -> Collection[type]:
        if self.cls.__pydantic_root_model__:
            return self.fields[0].shape.kinds()
        return (dict,)

    @override
    def is_known_to_msgspec(self) -> bool:
        return False


def _read_field(field: JsonField, data: Data) -> dict[JsonField, object]:
    """Decode one field and return `{field: value}`, or `{}` to leave the field to pydantic."""
    # Never fall back to pydantic for data with a "$type" tag. pydantic would ignore the tag, and
    # could pick the wrong class.
    if b'"$type"' in serialize(data):
        return {field: convert_at(field.name, field.shape.read, data)}
    with suppress(*MISMATCH_ERRORS):
        return {field: field.shape.read(data)}
    return {}


class Secret(EffactorShape, WithContent):
    """Converts `SecretStr`, `SecretBytes` and `Secret[T]` by writing the value unmasked."""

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
    """Converts any other pydantic type, such as `HttpUrl`, with a `TypeAdapter`.

    The values need not be instances of the type: an `AwareDatetime` is a plain `datetime`.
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
