"""Finds a field of a dataclass whose annotation was forgotten, as in `items = []`.

Python makes that an attribute of the class. So `cart.items.append(...)` changes no instance, and
the comparison of a value with its decoded copy cannot notice the loss.
"""

from typing import Any

from effactor._internal.attributes import MUTABLE_CONTAINERS, is_special_or_constant, members_of
from effactor._internal.lazy_annotations import annotations_of


def unannotated_attribute(cls: Any) -> str | None:
    """Return the name of a class attribute of the dataclass *cls* that looks like a field."""
    if not hasattr(cls, "__dataclass_fields__"):
        return None
    names = (name for name, member in members_of(cls).items() if _is_variable(cls, name, member))
    return next(names, None)


def _is_variable(cls: Any, name: str, member: object) -> bool:
    """Return whether a class attribute is data that is neither a field nor a constant."""
    if is_special_or_constant(name, cls) or name in cls.__dataclass_fields__:
        return False  # `__dataclass_fields__` also lists `ClassVar` and `InitVar` names
    # Libraries keep private data in classes, so of such names we refuse only containers.
    if name.startswith("_") and not issubclass(type(member), MUTABLE_CONTAINERS):
        return False
    if hasattr(type(member), "__get__") or callable(member):
        return False
    annotations = [str(annotations_of(base).get(name)) for base in cls.__mro__]
    return not any("ClassVar" in text or "Final" in text for text in annotations)
