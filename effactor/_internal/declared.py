"""Read the fields that a class declares: dataclasses, attrs, pydantic, msgspec and named tuples.

This is the only module that knows how these libraries describe fields. It imports none of them,
so their classes and descriptions of fields have the type `Any` here.

For msgspec and the `returns` library we need private names, which are checked on first use.
"""

import dataclasses
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final, NamedTuple

from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.private_names import Defined, PrivateNames

# We read a struct's defaults in the same way as `msgspec.structs.fields`. We can stop using these
# private names when that function works without evaluating annotations.
# https://github.com/msgspec/msgspec/blob/0.23.0/src/msgspec/structs.py
_MSGSPEC: Final = PrivateNames(
    "effactor",
    "msgspec",
    Defined("msgspec._core", "Factory"),
    Defined("msgspec._core", "NODEFAULT"),
)
# `_inner_value` is the value inside any container, such as a `Success`. We can stop using it when
# `BaseContainer` gets a public accessor.
# https://github.com/dry-python/returns/blob/0.30.0/returns/primitives/container.py
_RETURNS: Final = PrivateNames(
    "effactor", "returns", Defined("returns.primitives.container:BaseContainer", "_inner_value")
)


NO_DEFAULT: Final = dataclasses.MISSING
"""The value of `DeclaredField.default` if the field is required or has a default factory."""


class DeclaredField(NamedTuple):
    """A field of a class.

    Attributes:
        name: The name of the attribute, not an alias.
        annotation: Its type as the library keeps it, which may be a string; None if unknown.
        default: Its default, or `NO_DEFAULT`.
        factory: The function that creates its default, or None.
        factory_takes_argument: Whether the factory needs the object (attrs), or a dict of the
            earlier fields (pydantic).
        is_hidden: Whether it has `repr=False`, or (in attrs) a custom repr function.
        is_compared: Whether it takes part in equality.
    """

    name: str
    annotation: object = None
    default: object = NO_DEFAULT
    factory: Callable[..., object] | None = None
    factory_takes_argument: bool = False
    is_hidden: bool = False
    is_compared: bool = True


@lru_cache(maxsize=1024)
def declared_fields(cls: Any) -> tuple[DeclaredField, ...] | None:
    """Return the fields of a class in order, or None if no supported library created it."""
    # The substitute for a stored exception's class has this attribute: see `exception_classes`.
    if hasattr(cls, "__effactor_fields__"):
        return tuple(cls.__effactor_fields__)
    if hasattr(cls, "__attrs_attrs__"):
        return tuple(map(_of_attrs, cls.__attrs_attrs__))
    if hasattr(cls, "__dataclass_fields__"):
        return _of_dataclass(cls)
    if hasattr(cls, "__pydantic_fields__"):
        return tuple(_of_pydantic(name, info) for name, info in cls.__pydantic_fields__.items())
    if hasattr(cls, "__struct_fields__"):
        return _of_struct(cls)
    if tuple in cls.__mro__ and hasattr(cls, "_fields"):
        return _of_named_tuple(cls)
    return None


def pydantic_extras(value: object) -> list[tuple[str, object]]:
    """Return a pydantic model's extra (undeclared) fields and their values, sorted by name."""
    if not hasattr(type(value), "__pydantic_extra__"):
        return []  # the `__getattr__` of another class may raise or return anything
    extras: dict[str, object] = getattr(value, "__pydantic_extra__", None) or {}
    return sorted(extras.items())


def _of_dataclass(cls: Any) -> tuple[DeclaredField, ...]:
    # In a pydantic dataclass, a default may be a `Field(...)` object. We prefer pydantic's own
    # field descriptions, because they contain the real default.
    pydantic_fields = cls.__dict__.get("__pydantic_fields__", {})
    fields: list[DeclaredField] = []
    for native in dataclasses.fields(cls):
        if native.name in pydantic_fields:
            field = _of_pydantic(native.name, pydantic_fields[native.name])
        elif native.default_factory is dataclasses.MISSING:
            field = DeclaredField(native.name, native.type, default=native.default)
        else:
            field = DeclaredField(native.name, native.type, factory=native.default_factory)
        is_hidden = field.is_hidden or not native.repr
        fields.append(field._replace(is_hidden=is_hidden, is_compared=native.compare))
    return tuple(fields)


def _of_attrs(attribute: Any) -> DeclaredField:
    attr = sys.modules["attr"]
    field = DeclaredField(
        attribute.name,
        attribute.type,
        is_hidden=attribute.repr is not True,
        is_compared=bool(attribute.eq),
    )
    default = attribute.default
    if default is attr.NOTHING:
        return field
    if type(default) is attr.Factory:
        return field._replace(factory=default.factory, factory_takes_argument=default.takes_self)
    return field._replace(default=default)


def _of_pydantic(name: str, info: Any) -> DeclaredField:
    field = DeclaredField(name, info.annotation, is_hidden=not info.repr)
    if info.default_factory is not None:
        takes_data = bool(getattr(info, "default_factory_takes_validated_data", False))
        return field._replace(factory=info.default_factory, factory_takes_argument=takes_data)
    if info.is_required():
        return field
    return field._replace(default=info.default)


def content_of(container: Any) -> object:
    """Return the value inside a container from the `returns` library, such as a `Success`."""
    _RETURNS.check()
    return container._inner_value


def _of_struct(cls: Any) -> tuple[DeclaredField, ...]:
    # We avoid the public `msgspec.structs.fields`, because it evaluates the annotations, which can
    # fail.
    _MSGSPEC.check()
    core = sys.modules["msgspec._core"]
    # As with function defaults, `__struct_defaults__` lines up with the last fields.
    defaults = dict(zip(cls.__struct_fields__[::-1], cls.__struct_defaults__[::-1], strict=False))
    annotations = _annotations(cls)
    fields: list[DeclaredField] = []
    for name in cls.__struct_fields__:
        field = DeclaredField(name, annotations.get(name))
        default = defaults.get(name, core.NODEFAULT)
        if type(default) is core.Factory:
            field = field._replace(factory=default.factory)
        elif default is not core.NODEFAULT:
            field = field._replace(default=default)
        fields.append(field)
    return tuple(fields)


def _of_named_tuple(cls: Any) -> tuple[DeclaredField, ...]:
    annotations = _annotations(cls)
    defaults = getattr(cls, "_field_defaults", {})
    return tuple(
        DeclaredField(name, annotations.get(name), defaults.get(name, NO_DEFAULT))
        for name in cls._fields
    )


def _annotations(cls: Any) -> dict[str, object]:
    annotations: dict[str, object] = {}
    for base in reversed(cls.__mro__):
        annotations.update(annotations_of(base))
    return annotations
