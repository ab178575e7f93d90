"""Reads and sets the attributes of an object, also those in slots and of classes written in C.

It knows the private attribute in which attrs caches a hash. That is not checked: under another
name, the hash would count as state.
"""

from __future__ import annotations

from functools import cached_property, lru_cache
from types import BuiltinFunctionType, MemberDescriptorType
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of

if TYPE_CHECKING:
    from collections.abc import Container, Mapping

ATTRS_HASH: Final = "_attrs_cached_hash"  # of `cache_hash=True`; it differs between processes
_NOT_STATE: Final = frozenset(
    {
        *(ATTRS_HASH, "__msgspec_cached_hash__", "__orig_class__", "__suppress_context__"),
        # A store keeps these of a pydantic model apart.
        *("__pydantic_extra__", "__pydantic_fields_set__", "__pydantic_private__"),
    }
)
# `AttributeError.obj` can be any object of the user's, which nobody has asked to store.
_OBJECT_OF_ATTRIBUTE_ERROR: Final = vars(AttributeError)["obj"]
_IMMUTABLE_TYPE: Final = 1 << 8  # a flag that no class statement sets


def native_base(cls: Any) -> Any:
    """Return the nearest class that is written in C: it decides what an instance consists of."""
    while not (cls.__flags__ & _IMMUTABLE_TYPE or has_native_allocator(cls)):
        cls = cls.__base__
    return cls


def has_native_allocator(cls: Any) -> bool:
    """Return whether the class itself has a `__new__` that is written in C."""
    allocator = cls.__dict__.get("__new__")
    return isinstance(allocator, BuiltinFunctionType) and allocator.__self__ is cls


@lru_cache(maxsize=1024)
def members_of(cls: Any) -> dict[str, Any]:
    """Return the attributes of a class, also the inherited ones, without calling a descriptor."""
    return {name: member for owner in cls.__mro__[::-1] for name, member in owner.__dict__.items()}


@lru_cache(maxsize=1024)
def slots_of(cls: Any) -> Mapping[str, MemberDescriptorType]:
    """Return the attributes that instances keep outside of `__dict__`, also such as `errno`."""
    members = members_of(cls)
    return {name: each for name, each in members.items() if type(each) is MemberDescriptorType}


def undeclared_attributes(
    value: object, fields: Container[str], slots: Mapping[str, MemberDescriptorType]
) -> dict[str, object]:
    """Return the attributes that are not among the *fields*; without caches."""
    cls = class_of(value)
    attributes: dict[str, object] = {}
    if cls.__dictoffset__:  # its instances have a `__dict__`
        for name, content in vars(value).items():
            if name in fields or name in _NOT_STATE:
                continue
            is_cache = type(getattr(cls, name, None)) is cached_property
            if not is_cache:
                attributes[name] = content
    for name, slot in slots.items():
        if name in fields or name in _NOT_STATE or slot is _OBJECT_OF_ATTRIBUTE_ERROR:
            continue
        content = getattr(value, name, NO_DEFAULT)
        # An OSError whose `filename` was set to None has another text than one that never had it.
        is_unset = content is None and native_base(slot.__objclass__) is slot.__objclass__
        if content is not NO_DEFAULT and not is_unset:
            attributes[name] = content
    return attributes


def can_be_attribute(name: str, cls: Any) -> bool:
    """Return False for a name under which a received attribute could change what code is run."""
    if name in _NOT_STATE or (name.startswith("__") and name.endswith("__")):
        return False
    member: object = members_of(cls).get(name)
    if hasattr(class_of(member), "__set__"):  # a slot, or a property, which wins anyway
        return True
    return not (hasattr(class_of(member), "__get__") or callable(member))


def set_attributes(
    instance: object, attributes: Mapping[str, object], slots: Mapping[str, MemberDescriptorType]
) -> None:
    """Set attributes without calling any `__setattr__` or property."""
    for name, content in attributes.items():
        if content is NO_DEFAULT:
            continue
        if name in slots:
            slots[name].__set__(instance, content)
        else:
            object.__getattribute__(instance, "__dict__")[name] = content


class Unannounced:
    """As the first base of a class, it keeps the `__init_subclass__` of the others from running."""

    __slots__ = ()

    @override
    def __init_subclass__(cls) -> None:
        """Do not register the class, and do not demand arguments."""
