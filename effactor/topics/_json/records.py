"""JSON converters ("shapes") for dataclasses, attrs, structs, named tuples and typed dicts."""

import sys
from abc import abstractmethod
from collections.abc import Callable, Collection
from functools import cached_property
from typing import Any, get_args, get_origin, get_type_hints, override

from effactor._internal.attributes import ATTRS_HASH, caches_hash
from effactor._internal.declared import NO_DEFAULT, DeclaredField, declared_fields
from effactor._internal.exception_parts import ExceptionParts, put_together, take_apart
from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.type_aliases import substitute
from effactor.actors._method_calls import SPELLING
from effactor.programs._type_hints import arguments_of
from effactor.topics._json.former_fields import SPELLING_KEY, FormerKeys, JsonField
from effactor.topics._json.scalars import Undeclared
from effactor.topics._json.shape import Data, EffactorShape, Shape, check_kind, convert_at, msgspec
from effactor.topics._renames import Renames


class WithFields(Shape):
    """The base of the converters for classes with fields.

    The fields are resolved on first use, because a class may refer to itself.
    """

    def __init__(self, annotation: Any, shape_of: Callable[[Any], Shape], renames: Renames) -> None:
        self.cls = get_origin(annotation) or annotation
        self._arguments = get_args(annotation)
        self._shape_of = shape_of
        self._renames = renames

    @cached_property
    def fields(self) -> list[JsonField]:
        return self._find_fields()

    @cached_property
    @override
    def former_keys(self) -> FormerKeys | None:
        changes = self._renames.changes_of(self.cls)
        return None if changes is None else FormerKeys(self.cls, self.fields, changes)

    def _updated(self, data: Data) -> Data:
        """Apply `renames=` to the JSON of an instance."""
        return data if self.former_keys is None else self.former_keys.updated(data)

    def _find_fields(self) -> list[JsonField]:
        hints = get_type_hints(self.cls, include_extras=True)
        json_fields: list[JsonField] = []
        for field in self._declared():
            # An attrs field may have no annotation, but a type from `attr.ib(type=...)`.
            annotation = hints.get(field.name, field.annotation or Any)
            annotation = substitute(annotation, self._type_variables(field.name))
            json_fields.append(JsonField(field.name, field.name, self._shape_of(annotation)))
        return json_fields

    def _declared(self) -> Collection[DeclaredField]:
        return declared_fields(self.cls) or ()

    def _type_variables(self, name: str) -> dict[Any, Any]:
        """Map type variables to actual types, for the class that declares the field *name*."""
        of_class = dict(zip(getattr(self.cls, "__parameters__", ()), self._arguments, strict=False))
        for base in self.cls.__mro__:
            if name not in annotations_of(base):
                continue
            if base is self.cls:
                return of_class
            arguments = [
                substitute(argument, of_class) for argument in arguments_of(self.cls, base) or ()
            ]
            return dict(zip(getattr(base, "__parameters__", ()), arguments, strict=False))
        return of_class

    @override
    def kinds(self) -> Collection[type]:
        return (dict,)

    @override
    def parts(self) -> Collection[Shape]:
        return [field.shape for field in self.fields]


class JsonObject(WithFields):
    """Converts a class to a JSON object with one key per field. Unknown keys are ignored."""

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        present = self._values_of(value)
        return {
            field.key: convert_at(field.name, field.shape.write, present[field.name])
            for field in self.fields
            if field.name in present
        }

    @override
    def read(self, data: Data) -> Any:
        return self._read_current(self._updated(data))

    def _read_current(self, data: Data) -> Any:
        """Decode data that has no former fields."""
        check_kind(data, dict)
        values = {
            field.name: convert_at(field.name, field.shape.read, data[field.key])
            for field in self.fields
            if field.key in data
        }
        return self._create(values)

    def _values_of(self, value: Any) -> dict[str, Any]:
        """Return *value*'s field values by name, omitting unset fields."""
        values = {field.name: getattr(value, field.name, msgspec.UNSET) for field in self.fields}
        return {name: content for name, content in values.items() if content is not msgspec.UNSET}

    def _as_array(self, data: dict[str, Data]) -> list[Data]:
        return list(data.values())

    def _as_object(self, data: list[Data]) -> dict[str, Data]:
        return {field.key: item for field, item in zip(self.fields, data, strict=False)}

    @abstractmethod
    def _create(self, values: dict[str, Any]) -> Any:
        """Create an instance from decoded field *values*. Some fields may be missing."""


class Dataclass(JsonObject):
    """Converts a dataclass or an attrs class.

    Like msgspec, we do not call `__init__`, because its parameters may differ from the fields. We
    do call the validators, and hooks such as `__post_init__`.
    """

    @override
    def _create(self, values: dict[str, Any]) -> Any:
        instance = self.cls.__new__(self.cls)
        if caches_hash(self.cls):
            object.__setattr__(instance, ATTRS_HASH, None)
        _call_hook(instance, "__attrs_pre_init__")
        for field in self._declared():
            if field.name not in values:
                values[field.name] = _default(field, instance)
            object.__setattr__(instance, field.name, values[field.name])
        if hasattr(self.cls, "__attrs_attrs__"):
            sys.modules["attr"].validate(instance)
        _call_hook(instance, "__attrs_post_init__")
        _call_hook(instance, "__post_init__")
        return instance

    @override
    def is_created_by_msgspec(self) -> bool:
        # `hash` raises for an object that msgspec 0.23 has made, because it lacks the cache.
        # Its exceptions lack `args`, so `str` crashes Python.
        return not caches_hash(self.cls) and not issubclass(self.cls, BaseException)

    @override
    def is_known_to_pydantic(self) -> bool:
        return not hasattr(self.cls, "__attrs_attrs__")


class MethodCall(EffactorShape, Dataclass):
    """Converts the message of an `@actormethod`, with the spelling of its arguments."""

    @override
    def write(self, value: Any) -> Data:
        data = super().write(value)
        spelling = getattr(value, SPELLING)
        return data if spelling is None else {**data, SPELLING_KEY: spelling}

    @override
    def _read_current(self, data: Data) -> Any:
        message = super()._read_current(data)
        if SPELLING_KEY in data:
            check_kind(data[SPELLING_KEY], str)
            vars(message)[SPELLING] = data[SPELLING_KEY]
        return message


def _call_hook(instance: object, name: str) -> None:
    if hasattr(type(instance), name):
        getattr(instance, name)()


def _default(field: DeclaredField, instance: object) -> object:
    if field.factory is not None:
        if field.factory_takes_argument:
            return field.factory(instance)
        return field.factory()
    if field.default is NO_DEFAULT:
        raise ValueError(f"the field `{field.name}` is missing")
    return field.default


class Struct(JsonObject):
    """Converts a `msgspec.Struct`, honoring options such as `rename`, `tag` and `array_like`."""

    @override
    def _find_fields(self) -> list[JsonField]:
        pairs = zip(super()._find_fields(), self.cls.__struct_encode_fields__, strict=True)
        return [field._replace(key=key) for field, key in pairs]

    @override
    def write(self, value: Any) -> Data:
        config = self.cls.__struct_config__
        data = super().write(value)
        if config.tag is not None:
            data = {config.tag_field: config.tag, **data}
        return self._as_array(data) if config.array_like else data

    @override
    def _read_current(self, data: Data) -> Any:
        config = self.cls.__struct_config__
        check_kind(data, *self.kinds())
        data = data.copy()
        if config.tag is not None:
            tag = data.pop(0) if config.array_like else data.pop(config.tag_field, config.tag)
            if tag != config.tag:
                raise ValueError(f"expected the tag {config.tag!r}")
        given_count = len(data)
        if config.array_like:
            data = self._as_object(data)
        known_count = sum(1 for field in self.fields if field.key in data)
        if config.forbid_unknown_fields and given_count > known_count:
            raise ValueError(f"{self.cls.__name__} forbids unknown fields")
        return super()._read_current(data)

    @override
    def _create(self, values: dict[str, Any]) -> Any:
        return self.cls(**values)

    @override
    def kinds(self) -> Collection[type]:
        return (list,) if self.cls.__struct_config__.array_like else (dict,)

    @override
    def is_known_to_pydantic(self) -> bool:
        return False


class TupleWithNames(JsonObject):
    """Converts a named tuple to and from a JSON array."""

    @override
    def write(self, value: Any) -> Data:
        return self._as_array(super().write(value))

    @override
    def _read_current(self, data: Data) -> Any:
        check_kind(data, list)
        if len(data) > len(self.fields):
            raise ValueError(f"expected at most {len(self.fields)} items, got {len(data)}")
        return super()._read_current(self._as_object(data))

    @override
    def _create(self, values: dict[str, Any]) -> Any:
        return self.cls(**values)

    @override
    def kinds(self) -> Collection[type]:
        return (list,)


class DictWithTypes(JsonObject):
    """Converts a `TypedDict` to and from a JSON object."""

    @override
    def check_class(self, value: object) -> None:
        check_kind(value, dict)

    @override
    def _declared(self) -> Collection[DeclaredField]:
        return [DeclaredField(name) for name in annotations_of(self.cls)]

    @override
    def _values_of(self, value: Any) -> dict[str, Any]:
        return dict(value)

    @override
    def _create(self, values: dict[str, Any]) -> Any:
        missing = sorted(self.cls.__required_keys__ - values.keys())
        # With `from __future__ import annotations`, `__required_keys__` wrongly includes
        # `NotRequired` keys, so check the annotation's text.
        # This check can be removed once CPython fixes the bug:
        # https://github.com/python/cpython/issues/97727
        for name in missing:
            if "NotRequired[" not in str(annotations_of(self.cls)[name]):
                raise ValueError(f"the field `{name}` is missing")
        return values


class Error(EffactorShape):
    """Converts an exception's `args` and attributes. It is decoded as the declared class."""

    def __init__(self, cls: type[Exception]) -> None:
        self.cls = cls
        self._plain = Undeclared()

    @override
    def write(self, value: Any) -> Data:
        self.check_class(value)
        parts = take_apart(value)
        attributes = dict(parts.attributes)
        if parts.notes:
            attributes["__notes__"] = list(parts.notes)
        data: dict[str, Any] = {"args": list(parts.arguments), "attributes": attributes}
        written = self._plain.write(data)
        # Check here that the attributes survive the conversion. `Codec.encode` does compare each
        # message with its decoded copy, but for exceptions it compares only `args`.
        if written["attributes"] != attributes:
            raise TypeError("its attributes are not all of JSON's types; make it a dataclass")
        return written

    @override
    def read(self, data: Data) -> Any:
        check_kind(data, dict)
        check_kind(data["args"], list)
        check_kind(data["attributes"], dict)
        plain = self._plain.read(data)
        return put_together(ExceptionParts(self.cls, plain["args"], plain["attributes"]))

    @override
    def kinds(self) -> Collection[type]:
        return (dict,)
