"""`sets_in_order`: lets sets yield their items in a chosen order, as another hash seed would.

The order of a set of strings differs between processes. A replay in the ascending and one in the
descending order of the hashes show whether it matters to a program. So `sorted(names)`, `len`, `in`
and a sum raise no alarm, and the result does not depend on the seed of this process.

Python has no option for this. So for the time of one replay, which never waits, `__iter__` and
`pop` of the built-in classes are replaced through CPython's C API. Other threads get the originals.

Rejected:

* A second process with another seed. The programs of tests and notebooks cannot be sent to it, and
  two strings keep their order under every second seed.
* A subclass under the name `set`. Literals, comprehensions and `keys() - other` make real sets.
* Reporting each loop over a set. Most of them are harmless.
"""

from __future__ import annotations

import ctypes
import gc
import sys
import threading
from contextlib import ExitStack, contextmanager
from dataclasses import fields, is_dataclass
from decimal import Decimal
from functools import cache
from typing import TYPE_CHECKING, Any, Final, cast
from uuid import UUID

from effactor._quoting import class_of
from effactor_interpreters.simulation.sandbox.patches import ProxyMeta

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Iterator

LISTS_READ_SETS_DIRECTLY: Final = sys.version_info >= (3, 13)

_TP_ITER: Final = 62  # the number of this slot in the stable ABI
_HASH: Final = hash  # the audit replaces the built-in name
_SET_ITERATOR: Final[Any] = vars(set)["__iter__"]
_FROZENSET_ITERATOR: Final[Any] = vars(frozenset)["__iter__"]
_POP: Final[Any] = vars(set)["pop"]


def has_fixed_hash(value: Any) -> bool:
    """Tell whether a value has the same hash in each process."""
    if isinstance(value, int | float | Decimal | UUID):  # a check for `Number` iterates over sets
        return True
    if isinstance(value, tuple):
        return all(map(has_fixed_hash, cast("tuple[object, ...]", value)))
    cls = class_of(value)
    if is_dataclass(cls) and cls.__hash__ is not object.__hash__:
        return all(has_fixed_hash(getattr(value, it.name)) for it in fields(cls) if it.compare)
    return False


@contextmanager
def sets_in_order(
    modules: Iterable[dict[str, Any]], *, is_descending: bool, used: Callable[[], None]
) -> Generator[None]:
    """Order sets by the hashes of their items, and call *used* whenever that has an effect.

    Where `LISTS_READ_SETS_DIRECTLY`, a call of `list` is affected only in *modules*, by their
    globals, and `[*names]` and `extend` are not affected.
    """
    thread = threading.get_ident()

    def ordered(collection: Any) -> list[Any] | None:
        if threading.get_ident() != thread or len(collection) <= 1:
            return None
        items = list(_real_iterator(collection))
        if all(map(has_fixed_hash, items)):
            return None
        used()
        return sorted(items, key=_HASH, reverse=is_descending)

    def iterate(collection: Any) -> Iterator[Any]:
        items = ordered(collection)
        return _real_iterator(collection) if items is None else iter(items)

    def pop(collection: set[Any]) -> Any:
        items = ordered(collection)
        if items is None:
            return _POP(collection)
        collection.remove(items[0])
        return items[0]

    with ExitStack() as undo:
        if can_order_sets():
            undo.enter_context(_method(set, "pop", pop))
            for cls in (set, frozenset):
                undo.enter_context(_method(cls, "__iter__", iterate))
                undo.enter_context(_iterated_by_method(cls))
        for names in modules:
            if LISTS_READ_SETS_DIRECTLY and "list" not in names:
                names["list"] = _IteratingList
                undo.callback(names.pop, "list")
        yield


class _IteratingList(list[Any], metaclass=ProxyMeta):
    """It makes real lists, but asks its argument for an iterator."""

    def __new__(cls, items: Iterable[Any] = (), /) -> Any:
        return list(iter(items))


def _real_iterator(collection: object) -> Iterator[Any]:
    method = _SET_ITERATOR if isinstance(collection, set) else _FROZENSET_ITERATOR
    iterator: Iterator[Any] = method(collection)
    return iterator


@contextmanager
def _method(cls: type[Any], name: str, function: Callable[..., Any]) -> Generator[None]:
    """Replace a method of a built-in class."""
    [namespace] = gc.get_referents(vars(cls))
    real = namespace[name]
    try:
        namespace[name] = function
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))
        yield
    finally:
        namespace[name] = real
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))


class _Iterable:
    """Its slot has the function of CPython that looks up `__iter__` and calls it."""

    def __iter__(self) -> Iterator[object]:
        return iter(())


@contextmanager
def _iterated_by_method(cls: type[Any]) -> Generator[None]:
    """Let loops call the `__iter__` of a built-in class, as they do for a class of Python code."""
    offset = _offset_of_slot()
    assert offset is not None
    slot = ctypes.c_void_p.from_address(id(cls) + offset)
    real = slot.value
    try:
        slot.value = _slot_of(_Iterable)
        yield
    finally:
        slot.value = real


def _slot_of(cls: type[Any]) -> int:
    prototype = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_int)
    return int(prototype(("PyType_GetSlot", ctypes.pythonapi))(cls, _TP_ITER))


@cache
def _offset_of_slot() -> int | None:
    """Find the one place in the memory of classes at which the C API says that the slot is."""
    size = ctypes.sizeof(ctypes.c_void_p)
    offsets = [
        offset
        for offset in range(0, type.__sizeof__(set), size)
        if all(
            ctypes.c_void_p.from_address(id(cls) + offset).value == _slot_of(cls)
            for cls in (set, frozenset, _Iterable)
        )
    ]
    return offsets[0] if len(offsets) == 1 else None


def can_order_sets() -> bool:
    """Tell whether `sets_in_order` works on this Python: on CPython with its global lock."""
    has_lock: Callable[[], bool] = getattr(sys, "_is_gil_enabled", lambda: True)
    return sys.implementation.name == "cpython" and has_lock() and _offset_of_slot() is not None
