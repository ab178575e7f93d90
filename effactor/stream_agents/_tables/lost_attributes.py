"""Finds public attributes of a dataclass that are not fields, and that a table would not store.

We check a class by inspecting its body and the bytecode of its methods. That needs no instance, so
it also covers the item type of a list that is still empty. Attributes that other code sets can be
found only on an instance.

Rejected: searching every value after every event, which takes as long as encoding it.
"""

import inspect
from collections import deque
from collections.abc import Container, Iterator
from dataclasses import fields, is_dataclass
from functools import cached_property, lru_cache
from types import CodeType, FunctionType, MemberDescriptorType
from typing import Any, NamedTuple, cast

from effactor._internal.attributes import members_of
from effactor._internal.declared import declared_fields
from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.quoting import class_of
from effactor._internal.reader.bytecode import instructions_of, variables_read


class LostAttribute(NamedTuple):
    """A public attribute of a dataclass that is not a field, and so would not be stored."""

    cls: type[Any]
    name: str

    def describe(self) -> str:
        """Return an error message that explains the problem and how to fix it."""
        return (
            f"{self.cls.__name__} has no field {self.name!r}, so that would not be stored; declare "
            "the field with an annotation, or make it a property or a ClassVar"
        )


@lru_cache(maxsize=1024)
def lost_in_class(cls: Any) -> LostAttribute | None:
    """Find an attribute that the dataclass's body or methods set, but that is not a field."""
    if not hasattr(cls, "__dataclass_fields__"):
        return None
    names = [name for name, member in members_of(cls).items() if _is_variable(cls, name, member)]
    for base in cls.__mro__:
        for name, member in cast("dict[str, object]", vars(base)).items():
            # Skip the `__init__` of base classes, because the dataclass's own `__init__` replaces
            # it.
            if type(member) is FunctionType and (name != "__init__" or base is cls):
                code = getattr(inspect.unwrap(member), "__code__", member.__code__)
                names += _set_on_self(code)
    return next((LostAttribute(cls, name) for name in names if _is_lost(cls, name)), None)


def lost_in_value(value: object, registered: Container[type[Any]]) -> LostAttribute | None:
    """Search all dataclass instances inside *value* for an attribute that is not a field.

    Classes in *registered* are skipped, because they have custom encoders.
    """
    pending: list[Any] = [value]
    # The objects visited so far, keyed by `id()`. Storing each object keeps it alive, so Python
    # cannot reuse its id.
    seen: dict[int, object] = {}
    while pending:
        part = pending.pop()
        cls = class_of(part)
        if id(part) in seen or cls in registered:
            continue
        seen[id(part)] = part
        if is_dataclass(class_of(part)):
            for name in getattr(part, "__dict__", ()):
                if _is_lost(cls, name):
                    return LostAttribute(cls, name)
        if issubclass(cls, dict):
            pending += part.values()
        elif issubclass(cls, list | tuple | set | frozenset | deque):
            pending += part
        else:
            pending += [getattr(part, field.name, None) for field in declared_fields(cls) or ()]
    return None


def _is_lost(cls: Any, name: str) -> bool:
    """Return whether the instance attribute *name* is public, but not a field or property."""
    if name.startswith("_") or any(field.name == name for field in fields(cls)):
        return False
    kind = class_of(members_of(cls).get(name))
    has_setter = hasattr(kind, "__set__") and kind is not MemberDescriptorType
    return not has_setter and not issubclass(kind, cached_property)


def _is_variable(cls: Any, name: str, member: object) -> bool:
    """Return whether a class attribute is public data that is neither a field nor a constant."""
    if name.startswith("_") or name.isupper() or name in cls.__dataclass_fields__:
        return False  # `__dataclass_fields__` also lists `ClassVar` and `InitVar` names
    if hasattr(type(member), "__get__") or callable(member):
        return False
    annotations = [str(annotations_of(base).get(name)) for base in cls.__mro__]
    return not any("ClassVar" in text or "Final" in text for text in annotations)


def _set_on_self(method: CodeType) -> Iterator[str]:
    """Yield the attribute names that *method* sets on `self`, directly or with `setattr`."""
    if method.co_argcount == 0:
        return
    steps = instructions_of(method, "PUSH_NULL")
    for before, load, after in zip(steps, steps[1:], steps[2:], strict=False):
        if variables_read(load)[-1:] != method.co_varnames[:1]:
            continue
        calls_setattr = before.argval in ("setattr", "__setattr__") and after.opname == "LOAD_CONST"
        if after.opname == "STORE_ATTR" or calls_setattr:
            yield str(after.argval)
