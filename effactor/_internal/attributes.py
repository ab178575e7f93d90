"""Read and set an object's attributes, including slots and attributes defined in C.

This module uses the names of the private attributes in which attrs and msgspec cache a hash. We do
not check those names: after a rename, the cached hash would just be treated as part of the object's
state.
"""

from collections import deque
from collections.abc import Container, Mapping
from functools import cached_property, lru_cache
from keyword import iskeyword
from types import BuiltinFunctionType, FunctionType, MappingProxyType, MemberDescriptorType
from typing import Any, Final, override

from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of

MUTABLE_CONTAINERS: Final = (list, dict, set, deque)

# The attribute in which attrs caches the hash with `cache_hash=True`. We must not store that hash,
# because it differs between processes. This constant can be removed if attrs makes
# `_HASH_CACHE_FIELD` public:
# https://github.com/python-attrs/attrs/blob/26.1.0/src/attr/_make.py
ATTRS_HASH: Final = "_attrs_cached_hash"
NOT_STATE: Final = frozenset(
    {
        # msgspec caches a struct's hash in the private slot `__msgspec_cached_hash__`. We must skip
        # that slot by name for as long as msgspec lists it in `__slots__`:
        # https://github.com/msgspec/msgspec/blob/3b2543b838a01dfac23e0b8d8746ebb273254e2d/src/msgspec/_core.c
        *(ATTRS_HASH, "__msgspec_cached_hash__", "__orig_class__", "__suppress_context__"),
        # These three attributes of a pydantic model are serialized by separate code.
        *("__pydantic_extra__", "__pydantic_fields_set__", "__pydantic_private__"),
    }
)
# We never store `AttributeError.obj`. It is the object on which the lookup failed, so it can be
# anything, and the user has not asked us to store it.
_OBJECT_OF_ATTRIBUTE_ERROR: Final = vars(AttributeError)["obj"]
# The methods that these packages give to a class say nothing about its undeclared attributes.
_LIBRARIES: Final = frozenset({"attr", "dataclasses", "pydantic", "uuid"})
_NO_VARIABLES: Final = MappingProxyType[str, Any]({})
_IMMUTABLE_TYPE: Final = 1 << 8  # `Py_TPFLAGS_IMMUTABLETYPE`, which only C types have


def native_base(cls: Any) -> Any:
    """Return the nearest base class written in C, which may be *cls* itself.

    That class determines the memory layout of instances.
    """
    while not (cls.__flags__ & _IMMUTABLE_TYPE or has_native_allocator(cls)):
        cls = cls.__base__
    return cls


def has_native_allocator(cls: Any) -> bool:
    """Return whether the class itself has a `__new__` that is written in C."""
    allocator = cls.__dict__.get("__new__")
    return isinstance(allocator, BuiltinFunctionType) and allocator.__self__ is cls


@lru_cache(maxsize=1024)
def members_of(cls: Any) -> dict[str, Any]:
    """Return a class's own and inherited attributes, without invoking any descriptor."""
    return {name: member for owner in cls.__mro__[::-1] for name, member in owner.__dict__.items()}


@lru_cache(maxsize=1024)
def slots_of(cls: Any) -> Mapping[str, MemberDescriptorType]:
    """Return the descriptors of the attributes that instances keep outside of `__dict__`.

    These are the `__slots__`, and the members of C types, such as `OSError.errno`.
    """
    members = members_of(cls)
    return {name: each for name, each in members.items() if type(each) is MemberDescriptorType}


def variables_of(value: object) -> Mapping[str, Any]:
    """Return the `__dict__` of *value*, or an empty one.

    Unlike `getattr` and `vars`, this runs no `__getattr__`, and loads no lazy module.
    """
    try:
        variables: Mapping[str, Any] = object.__getattribute__(value, "__dict__")
    except AttributeError:
        return _NO_VARIABLES
    return variables


def caches_hash(cls: Any) -> bool:
    """Return whether attrs has generated a caching `__hash__` for the class."""
    code = getattr(cls.__hash__, "__code__", None)
    return code is not None and ATTRS_HASH in code.co_names


def undeclared_attributes(
    value: object, fields: Container[str], slots: Mapping[str, MemberDescriptorType]
) -> dict[str, object]:
    """Return the attributes of *value* that are not in *fields*, skipping cached values."""
    cls = class_of(value)
    attributes: dict[str, object] = {}
    if cls.__dictoffset__:  # its instances have a `__dict__`
        for name, content in vars(value).items():
            if name in fields or name in NOT_STATE:
                continue
            is_cache = type(getattr(cls, name, None)) is cached_property
            if not is_cache:
                attributes[name] = content
    for name, slot in slots.items():
        if name in fields or name in NOT_STATE or slot is _OBJECT_OF_ATTRIBUTE_ERROR:
            continue
        content = getattr(value, name, NO_DEFAULT)
        # An unset member of a C type reads as None. We skip it, because restoring it as None is not
        # the same: an OSError prints differently once its `filename` has been set to None.
        is_unset = content is None and native_base(slot.__objclass__) is slot.__objclass__
        if content is not NO_DEFAULT and not is_unset:
            attributes[name] = content
    return attributes


def attribute_in_source(owner: str, name: str) -> str:
    """Return the expression with which generated code reads an attribute of any *name*."""
    # Python's parser normalizes the names that are not ASCII.
    is_plain = name.isascii() and name.isidentifier() and not iskeyword(name)
    return f"{owner}.{name}" if is_plain else f"getattr({owner}, {name!r})"


def has_own_method(cls: Any, name: str) -> bool:
    """Return whether the author of *cls*, or of one of its bases, has written the method *name*."""
    method = members_of(cls).get(name)
    if type(method) is not FunctionType:
        return False
    return method.__globals__.get("__name__", "").partition(".")[0] not in _LIBRARIES


def attributes_in_state(state: Any, *, is_model: bool) -> dict[str, object] | None:
    """Return the attributes in the result of `__getstate__`; None if it does not name them."""
    if state is None:
        return {}
    if issubclass(class_of(state), dict):
        variables: dict[str, object] = state.get("__dict__", state) if is_model else state
        return variables
    if class_of(state) is tuple and len(state) == 2:  # noqa: PLR2004 - the `__dict__`, and the slots
        parts: list[Any] = [part for part in state if part is not None]
        if all(class_of(part) is dict for part in parts):
            return {name: content for part in parts for name, content in part.items()}
    return None


def can_be_attribute(name: str, cls: Any) -> bool:
    """Return whether it is safe to set the attribute *name* from untrusted data.

    Dunder names and names that would shadow a method are unsafe, because setting them could change
    which code runs.
    """
    if name in NOT_STATE or (name.startswith("__") and name.endswith("__")):
        return False
    member: object = members_of(cls).get(name)
    # A slot or a property is safe, because it cannot be shadowed. It has a `__set__` method, so it
    # takes precedence over the instance's `__dict__`.
    if hasattr(class_of(member), "__set__"):
        return True
    return not (hasattr(class_of(member), "__get__") or callable(member))


def set_attributes(
    instance: object, attributes: Mapping[str, object], slots: Mapping[str, MemberDescriptorType]
) -> None:
    """Set attributes without calling any `__setattr__` or property."""
    variables: Any = None  # the `__dict__`, which an instance with slots may lack
    for name, content in attributes.items():
        if content is NO_DEFAULT:
            continue
        if name in slots:
            slots[name].__set__(instance, content)
            continue
        if variables is None:
            variables = object.__getattribute__(instance, "__dict__")
        variables[name] = content


class SkipInitSubclass:
    """A mixin that, as the first base, keeps the other bases' `__init_subclass__` from running."""

    __slots__ = ()

    @override
    def __init_subclass__(cls) -> None:
        """Skip the other bases' hooks, which might register the class or require arguments."""


def is_special_or_constant(name: str, cls: type[Any]) -> bool:
    """Return whether *name* is like `__slots__` or `_fields_`, or was written in capitals."""
    if name.startswith("_") and name.endswith("_"):
        return True
    written = (name.removeprefix(f"_{base.__name__.lstrip('_')}__") for base in cls.__mro__)
    return any(each.isupper() for each in written)  # Python turns `__ITEMS` into `_Cart__ITEMS`
