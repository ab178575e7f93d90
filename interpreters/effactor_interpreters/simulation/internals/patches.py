"""Replace attributes of modules for a while.

After `from time import time` a module has a name of its own for the function, which a
patch of `time.time` does not reach. So these names are looked for, in the modules of the
user and of what the user has installed, and replaced too. A copy that is no global of a
module (a default argument, a class attribute, a closure) stays what it is: the audit of
`explore` finds out if that matters.

Libraries keep connections, jobs and cancel scopes in sets, and close or cancel them in a loop. That
order depends on addresses, so two runs of a schedule would differ, and no user could fix it. So
during a campaign the name `set` stands for `StableSet` in installed modules that import asyncio
or anyio, and in `weakref.WeakSet`. Its order is one that a real set can have too.

Rejected for sets:

* Hashing objects by a number: one that outlives the campaign would be lost in its dicts.
* All modules: those that inspect types, such as pydantic, ask whether something `is set`.
* Only a remark about the difference: a failure could be neither shrunk nor replayed.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from functools import cache
from itertools import count
from pathlib import Path
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Concatenate, Final, TypeVar
from weakref import ref

from typing_extensions import override

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterator

    from effactor_interpreters.simulation.internals.current import Current

T = TypeVar("T")

added: Final[dict[int, int]] = {}
"""When each object was last added in this run, by its address. One for all, so copies agree."""

_numbers: Final = count(1)

_IMMUTABLE: Final = 1 << 8
"""The flag of a class that is written in C, and whose attributes cannot be set."""


class ProxyMeta(type):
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
    return cls if any(isinstance(base, ProxyMeta) for base in cls.__bases__) else cls.__base__


class StableSet(set[Any], metaclass=ProxyMeta):
    """A set that yields objects in the order of `add`, and numbers and texts as any set does."""

    __class_getitem__: Any = set.__class_getitem__  # an annotation names the real class

    @override
    def add(self, item: Any, /) -> None:
        if not isinstance(item, int | str) and item not in self:
            added[id(item)] = next(_numbers)
        super().add(item)

    @override
    def __iter__(self) -> Any:
        # Numbers and texts have no entry, and keep their order, because the sort is stable.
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


def _set_in_c_class(cls: type, name: str, value: object) -> None:
    """Do what `setattr` refuses to do for a class that is written in C."""
    (attributes,) = gc.get_referents(vars(cls))  # the dict behind the read-only view
    attributes[name] = value
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))  # Python caches what it has looked up.


class Patches:
    """Attributes that were replaced, to put back.

    Attributes:
        after_import: Patches what is newly imported; None if there is nothing to do then.
    """

    def __init__(self) -> None:
        self.after_import: Callable[[], None] | None = None
        self._saved: list[tuple[Any, str, Any, bool]] = []
        self._saved_of_c_classes: list[tuple[type, str, object]] = []
        self._functions: dict[int, tuple[Any, Any]] = {}

    def put(self, owner: Any, name: str, value: Any) -> None:
        """Replace an attribute."""
        real = getattr(owner, name, None)
        # A function in C is replaced by one in Python.
        if isinstance(owner, ModuleType) and type(value) is FunctionType is not type(real):
            value = staticmethod(value)  # as the real one, it is no method if a class keeps it
        self._saved.append((owner, name, real, name in vars(owner)))
        setattr(owner, name, value)
        if isinstance(owner, ModuleType) and real is not None:
            self._functions[id(real)] = (real, value)

    def put_in_c_class(self, cls: type, name: str, method: object) -> None:
        """Replace a method of a class that is written in C, also for its existing instances."""
        self._saved_of_c_classes.append((cls, name, vars(cls)[name]))
        _set_in_c_class(cls, name, method)

    def put_inside(
        self,
        current: Current[T],
        owner: Any,
        name: str,
        simulated: Callable[Concatenate[T, ...], Any],
    ) -> None:
        """Replace a function, if it exists, within simulations.

        Args:
            current: The part of the running simulation that *simulated* gets as its first argument.
        """

        def call(*args: Any, **kwargs: Any) -> Any:
            part = current.get()
            return real(*args, **kwargs) if part is None else simulated(part, *args, **kwargs)

        real: Any = getattr(owner, name, None)
        if isinstance(owner, type) and owner.__flags__ & _IMMUTABLE:
            self.put_in_c_class(owner, name, call)
        elif real is not None:
            self.put(owner, name, call)

    def put_names(self, is_machinery: Callable[[str], bool]) -> None:
        """Replace the names that modules have for what was replaced."""
        for module, names in _holders(self._functions, is_machinery):
            space = vars(module)
            for name in names:
                real = space.get(name)
                found = self._functions.get(id(real))
                if name == "set" and name not in space:
                    self.put(module, name, StableSet)
                elif found is not None:
                    self._saved.append((module, name, real, True))
                    setattr(module, name, found[1])

    def undo(self) -> None:
        """Put everything back, also if Ctrl-C comes meanwhile."""
        try:
            self._put_back()
        except KeyboardInterrupt:
            self._put_back()
            raise

    def _put_back(self) -> None:
        for cls, name, method in reversed(self._saved_of_c_classes):
            _set_in_c_class(cls, name, method)
        for owner, name, value, own in reversed(self._saved):
            if own:
                setattr(owner, name, value)
            elif name in vars(owner):
                delattr(owner, name)


class _Holders:
    """The modules that have names for what is replaced.

    Looking through all globals of all modules takes longer than a small campaign. So that is
    done when there are other modules than before; and for the user's own modules, when they
    have other globals than before.
    """

    def __init__(self) -> None:
        self._modules = 0
        self._found: dict[str, tuple[ref[ModuleType], int, tuple[str, ...]]] = {}
        self._own: tuple[str, ...] = ()

    def __call__(
        self, known: Container[int], is_machinery: Callable[[str], bool]
    ) -> Iterator[tuple[ModuleType, tuple[str, ...]]]:
        """Go through them, with the names."""
        if len(sys.modules) != self._modules:
            self._modules = len(sys.modules)
            for name in list(sys.modules):
                self._look(name, known, is_machinery)
            self._own = tuple(name for name in self._found if _is_own(sys.modules.get(name)))
        else:
            for name in self._own:
                self._look(name, known, is_machinery)
        for each, _, names in list(self._found.values()):
            if names and (module := each()) is not None:
                yield module, names

    def _look(self, name: str, known: Container[int], is_machinery: Callable[[str], bool]) -> None:
        module = sys.modules.get(name)
        kind: type[Any] = type(module)  # what cffi puts there only claims to be a module
        if module is None or not issubclass(kind, ModuleType):
            self._found.pop(name, None)  # whatever somebody has put there
            return
        space = object.__getattribute__(module, "__dict__")  # a lazy module stays unloaded
        before = self._found.get(name)
        # The same module with as many globals as before is taken to be unchanged.
        if before is not None and before[1] == len(space) and before[0]() is module:
            return
        file = space.get("__file__")
        # Of the modules without a file, only `__main__` is the user's, as in a notebook.
        if name == "__main__" if file is None else not is_machinery(str(file)):
            names = tuple(n for n, v in space.items() if id(v) in known)
            names += ("set",) if is_wanted_in(space) else ()
            self._found[name] = ref(module), len(space), names
        else:
            self._found.pop(name, None)


def _is_own(module: ModuleType | None) -> bool:
    return module is not None and "site-packages" not in (module.__dict__.get("__file__") or "")


_holders: Final = _Holders()
