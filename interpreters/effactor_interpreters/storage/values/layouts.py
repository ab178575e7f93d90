"""Describes a class's fields, and creates its instances without calling the constructor.

A constructor would repeat its validation, conversions and side effects, and could be given forged
arguments.
"""

import builtins
from collections.abc import Callable
from copy import deepcopy
from enum import EnumType
from functools import lru_cache
from types import FunctionType, MemberDescriptorType
from typing import Any, NamedTuple

from effactor._internal.attributes import (
    ATTRS_HASH,
    NOT_STATE,
    SkipInitSubclass,
    caches_hash,
    members_of,
    native_base,
    set_attributes,
    slots_of,
    undeclared_attributes,
)
from effactor._internal.declared import NO_DEFAULT, DeclaredField, declared_fields
from effactor._internal.lazy_imports import resolving
from effactor._internal.quoting import class_of, names_in_repr
from effactor._internal.standard_types import FROZENDICT
from effactor._internal.subclasses import (
    BASES,
    BuiltinBase,
    builtin_base,
)
from effactor_interpreters.storage.values.forms import FORMS
from effactor_interpreters.storage.values.refusal import RefusedPart


class Layout(NamedTuple):
    """What is known about a class whose instances can be stored."""

    cls: Any
    fields: dict[str, DeclaredField]
    names_by_key: dict[str, str]  # the fields by the keys that they usually have: see `objects`
    slots: dict[str, MemberDescriptorType]  # attributes stored outside `__dict__`, such as `errno`
    base: BuiltinBase | None  # the builtin base class such as `str`, if any; None for named tuples
    is_model: bool  # whether it is a pydantic model
    is_struct: bool  # whether it is a msgspec struct
    caches_hash: bool  # whether it uses attrs' `cache_hash=True`
    # Whether the class has a custom repr. If so, any field might be a secret that the repr hides.
    has_own_repr: bool
    hidden_fields: frozenset[str]


@lru_cache(maxsize=1024)
def layout_of(cls: Any) -> Layout | None:
    """Return the layout of a class; None if its instances cannot be stored by their attributes."""
    declared = declared_fields(cls)
    base = builtin_base(cls)
    is_exception = issubclass(cls, BaseException)
    if base is not None and base.cls is cls:
        return None
    if base is None and not is_exception:
        is_made_of_attributes = native_base(cls) is object or is_struct(cls)
        if declared is None or not is_made_of_attributes:
            return None
    if _is_named_tuple(cls):
        base = None
    members = members_of(cls)
    # Refuse classes with `__del__`, because forged data could make it run on arbitrary attributes.
    if "__del__" in members:
        return None
    covered_by_base = () if base is None else base.cls.__mro__
    slots = {
        name: slot
        for name, slot in slots_of(cls).items()
        if slot.__objclass__ not in covered_by_base
    }
    has_builtin_repr = base is not None and cls.__repr__ is base.cls.__repr__
    shown_fields = names_in_repr(cls)
    # We normally learn from a class's repr which fields may be displayed. An exception's repr shows
    # only its `args`, so use the field declarations instead.
    if is_exception:
        shown_fields = tuple(field.name for field in declared or () if not field.is_hidden)
    fields = {field.name: field for field in declared or ()}
    as_defaults = {f"?{name}": name for name in fields if name.isidentifier()}
    return Layout(
        cls=cls,
        fields=fields,
        names_by_key=as_defaults | {name: name for name in fields},
        slots=slots,
        base=base,
        is_model="__private_attributes__" in members and "__pydantic_validator__" in members,
        is_struct=is_struct(cls),
        caches_hash=caches_hash(cls),
        has_own_repr=shown_fields is None and not has_builtin_repr,
        hidden_fields=frozenset(field.name for field in declared or ()).difference(
            shown_fields or ()
        ),
    )


def is_struct(cls: Any) -> bool:
    """Return whether *cls* is a msgspec struct."""
    return bool(native_base(cls).__module__ == "msgspec._core")


def _is_named_tuple(cls: Any) -> bool:
    return tuple in cls.__mro__ and hasattr(cls, "_fields")


def other_attributes(value: object, layout: Layout) -> dict[str, object]:
    """Return undeclared attributes, such as those set in `__post_init__`, excluding caches."""
    return undeclared_attributes(value, layout.fields, layout.slots)


def has_undeclared_slots(layout: Layout) -> bool:
    """Return whether `other_attributes` may find something outside an instance's `__dict__`."""
    return not NOT_STATE.issuperset(layout.slots.keys() - layout.fields.keys())


def default_of(field: DeclaredField, layout: Layout) -> object:
    """Return the default for a field that was added to the class after the object was stored."""
    if field.factory is not None and not field.factory_takes_argument:
        return field.factory()
    if field.default is NO_DEFAULT:
        name = layout.cls.__name__
        raise RefusedPart(
            f"give the new field {field.name!r} of {name} a default that needs no other fields"
        )
    is_mutable = class_of(field.default).__hash__ is None
    return deepcopy(field.default) if is_mutable else field.default


def constant_defaults(cls: Any) -> dict[str, object]:
    """Return the defaults of a class's fields that are the same for each instance."""
    defaults: dict[str, object] = {}
    for field in declared_fields(cls) or ():
        if field.default is not NO_DEFAULT:
            defaults[field.name] = field.default
        elif field.factory is not None:
            try:
                if _is_constant(field.factory):
                    defaults[field.name] = field.factory()
            except Exception:  # noqa: S112 - the factory needs an argument, or recurses
                continue
    return defaults


def _is_constant(factory: Any) -> bool:
    """Return whether a default factory always gives an equal value.

    `list` and `lambda: [1]` do, but `date.today` does not.
    """
    if type(factory) is FunctionType:
        variables = resolving(vars(builtins) | factory.__globals__)
        unknown_names = set(factory.__code__.co_names)
        for name in factory.__code__.co_names:
            used = variables.get(name)
            if isinstance(used, EnumType):
                unknown_names -= {name, *used.__members__}
            elif _is_constant(used):
                unknown_names.discard(name)
        return not unknown_names and not factory.__closure__
    cls = getattr(factory, "__origin__", factory)  # `list[str]` becomes `list`
    if not isinstance(cls, type):
        return False
    declared = declared_fields(cls)
    if declared is None:
        # The digests of format 7 have a field that `frozendict` is the factory of.
        return cls is list or (cls in FORMS and cls is not FROZENDICT)
    return all(field.factory is None or _is_constant(field.factory) for field in declared)


def instance_maker(layout: Layout) -> Callable[[dict[str, object], object], object]:
    """Return a function that creates an object, bypassing its constructor. Not for exceptions.

    It takes the attributes and, for a subclass of a builtin such as `str`, the builtin value.
    """
    cls = layout.cls
    base = layout.base
    is_tuple = tuple in cls.__mro__
    is_msgspec = layout.is_struct
    has_hash_cache = layout.caches_hash
    slots = layout.slots

    def make(attributes: dict[str, object], plain: object) -> object:
        if base is not None:
            instance = base.derive(cls, plain)
        elif is_tuple:
            instance = BASES[tuple].derive(cls, [attributes.pop(name) for name in layout.fields])
        elif is_msgspec:
            instance = _struct(cls, {name: attributes.pop(name) for name in layout.fields})
        else:
            instance = object.__new__(cls)
        if has_hash_cache:
            attributes[ATTRS_HASH] = None
        set_attributes(instance, attributes, slots)
        return instance

    return make


def _struct(cls: Any, fields: dict[str, object]) -> object:
    """Create a msgspec struct without running its `__post_init__`.

    `object.__new__` rejects struct classes (observed in msgspec 0.23), so we must call a
    constructor. We construct a subclass whose `__post_init__` does nothing, and then change the
    instance's class. This workaround can be removed if msgspec offers a way to skip
    `__post_init__`. The constructor is `Struct_vectorcall` in:
    https://github.com/msgspec/msgspec/blob/3b2543b838a01dfac23e0b8d8746ebb273254e2d/src/msgspec/_core.c
    """
    if not hasattr(cls, "__post_init__"):
        return cls(**fields)
    struct = _without_post_init(cls)(**fields)
    vars(object)["__class__"].__set__(struct, cls)
    return struct


@lru_cache(maxsize=1024)
def _without_post_init(cls: Any) -> Any:
    def do_nothing(_self: object) -> None:
        pass

    return class_of(cls)(cls.__name__, (SkipInitSubclass, cls), {"__post_init__": do_nothing})
