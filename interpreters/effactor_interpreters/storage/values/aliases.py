"""Tells whether two objects hold the very same mutable part, such as one list.

We follow the references that the garbage collector knows, level by level, so no user code runs and
most loops run in C.

Invariant: we look into containers and into instances of the user's classes. We do not look into
other objects of the standard library or of the runtime, which lead to all of the process.
"""

import gc
import sys
from collections import ChainMap, UserDict, UserList, deque
from collections.abc import Iterator
from functools import lru_cache
from itertools import compress
from types import MappingProxyType, SimpleNamespace
from typing import Any, Final

from effactor._internal.standard_types import FROZENDICT
from effactor_interpreters.storage.values.snapshots import is_leaf

_FROZEN_CONTAINERS: Final = (tuple, frozenset, *([] if FROZENDICT is None else [FROZENDICT]))
_CONTAINERS: Final = (
    *(list, set, dict, deque, *_FROZEN_CONTAINERS),
    *(ChainMap, UserDict, UserList, MappingProxyType, SimpleNamespace),
)
_OPAQUE_PACKAGES: Final = sys.stdlib_module_names | {"effactor_interpreters"}


def shares_mutable_part(owner: object, value: object) -> bool:
    """Return whether an attribute of *owner* leads to *value* or to a part of it that can change.

    If *value* has no such part, the size of *owner* does not matter.
    """
    mutable = _mutable_parts(value)
    if not mutable:
        return False
    return any(not mutable.isdisjoint(level) for level in _levels(gc.get_referents(owner)))


def _mutable_parts(value: object) -> set[int]:
    mutable: set[int] = set()
    frozen_attributes: set[int] = set()
    for level in _levels([value]):
        for identity, part in level.items():
            cls: Any = type(part)  # mypy does not know that a class is hashable
            if _is_frozen(cls):
                frozen_attributes.add(id(getattr(part, "__dict__", None)))
            else:
                mutable.add(identity)
    return mutable - frozen_attributes


def _levels(parts: list[object]) -> Iterator[dict[int, object]]:
    """Yield *parts*, then their parts, and so on: each once, by its id, and without leaves."""
    visited: dict[int, object] = {}  # it keeps the parts alive, so that no id is used twice
    while parts:
        types = list(map(type, parts))
        inner_types = {cls for cls in set(types) if not is_leaf(cls)}
        parts = list(compress(parts, map(inner_types.__contains__, types)))
        level = dict(zip(map(id, parts), parts, strict=True))
        for identity in level.keys() & visited.keys():
            del level[identity]
        visited |= level
        yield level
        parts = list(level.values())
        if opaque := set(filter(_is_opaque, inner_types)):
            parts = [part for part in parts if type(part) not in opaque]
        parts = gc.get_referents(*parts)


@lru_cache(maxsize=1024)
def _is_opaque(cls: type[object]) -> bool:
    package = str(cls.__module__).partition(".")[0]
    return package in _OPAQUE_PACKAGES and not issubclass(cls, _CONTAINERS)


@lru_cache(maxsize=1024)
def _is_frozen(cls: Any) -> bool:
    is_frozen_dataclass = getattr(getattr(cls, "__dataclass_params__", None), "frozen", False)
    return bool(is_frozen_dataclass) or issubclass(cls, _FROZEN_CONTAINERS)
