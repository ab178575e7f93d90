"""Let the sets of installed asyncio libraries keep the order in which their items were added.

Libraries keep connections, jobs and cancel scopes in sets, and close or cancel them in a loop. That
order depends on addresses, so two runs of a schedule would differ, and no user could mend it. So
during a campaign the name `set` stands for `StableSet` in installed modules that import asyncio
or anyio, and in `weakref.WeakSet`. Its order is one that a real set can have too.

Rejected:

* Hashing objects by a number: one that outlives the campaign would be lost in its dicts.
* All modules: those that inspect types, such as pydantic, ask whether something `is set`.
* Only a remark about the difference: a failure could be neither shrunk nor replayed.
"""

from __future__ import annotations

from functools import cache
from itertools import count
from pathlib import Path
from typing import Any, Final

from typing_extensions import override

added: Final[dict[int, int]] = {}
"""When each object was last added in this run, by its address. One for all, so copies agree."""

_numbers: Final = count(1)


class StandIn(type):
    """Lets a class stand for its base class in every comparison but `is`."""

    @override
    def __instancecheck__(cls, instance: object) -> bool:
        return type.__instancecheck__(_real(cls), instance)

    @override
    def __subclasscheck__(cls, subclass: type) -> bool:
        return type.__subclasscheck__(_real(cls), subclass)

    @override
    def __eq__(cls, other: object) -> bool:
        return other is cls or other is _real(cls)

    @override
    def __hash__(cls) -> int:
        return object.__hash__(_real(cls))

    @override
    def __repr__(cls) -> str:
        return type.__repr__(_real(cls))


def _real(cls: type) -> Any:
    """Return the class that *cls* stands for; a user's subclass stands for itself."""
    return cls if any(isinstance(base, StandIn) for base in cls.__bases__) else cls.__base__


class StableSet(set[Any], metaclass=StandIn):
    """A set that yields objects in the order of `add`, and numbers and texts as any set does."""

    __class_getitem__: Any = set.__class_getitem__  # an annotation names the real class

    @override
    def add(self, item: Any, /) -> None:
        if not isinstance(item, int | str) and item not in self:
            added[id(item)] = next(_numbers)
        super().add(item)

    @override
    def __iter__(self) -> Any:
        ordered = sorted(super().__iter__(), key=lambda item: added.get(id(item), 0))
        # The real iterator raises if the set changes meanwhile, which is a bug worth finding.
        return (item for _, item in zip(super().__iter__(), ordered, strict=False))

    @override
    def copy(self) -> StableSet:
        return StableSet(self)

    @override
    def pop(self) -> Any:
        item = next(iter(self)) if self else super().pop()  # which raises
        self.remove(item)
        return item


def is_wanted_in(module: dict[str, Any]) -> bool:
    """Tell from the globals of a module whether it gets `StableSet`."""
    is_async = "asyncio" in module or "anyio" in module
    folders = Path(str(module.get("__file__"))).parents if is_async else ()
    return module.get("set", StableSet) is StableSet and any(map(_has_packages, folders))


@cache
def _has_packages(folder: Path) -> bool:
    return any(folder.glob("*.dist-info"))  # whatever its name is, as after `pip --target`
