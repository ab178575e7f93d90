"""`SeparateMemory`: let two requests in one process each have their own variables.

Before a request gets a turn, we put back the contents that the user's objects had when its last
turn ended. Those objects are the user's modules, classes, instances and closures, the `state` of a
Starlette application, and the dicts, lists, sets and deques in them. If they hold an object of a
library, such as a cache or a pipeline, its attributes count too. Deeper objects stay shared.

Rejected:

* Doing this in every run. A fake of another service is in memory too, but two workers would share
  that service. So the search shares all memory, and this only confirms its findings.
* Following the objects of libraries to any depth. They lead to the simulator's own state.
"""

import gc
import sys
from collections import deque
from collections.abc import Container
from contextlib import suppress
from functools import cache
from itertools import chain
from operator import is_
from types import CellType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, Final

from effactor._internal.attributes import variables_of
from effactor._internal.quoting import class_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.exploration.trials import without_gc
from effactor_interpreters.storage.lazy_user_imports import load_lazy_imports

type _Holder = Any
"""An object of any class, whose contents `_contents_of` can read."""

type _Contents = list[object]
"""The items of a collection. For a dict or a class, names and values take turns."""

_CACHED_FUNCTION: Final[type[object]] = type(cache(len))
"""The class of a function with `@cache` or `@lru_cache`."""


class SeparateMemory:
    """The variables of each request. Both begin with the values that the variables have now."""

    def __init__(self) -> None:
        self._holders = _holders_of_user()
        self._initial = self._read()
        self._saved: dict[str, list[_Contents]] = {}
        self._request = ""

    def switch_to(self, request: str) -> None:
        """Save the variables of the request that ran last, and put back those of *request*."""
        if request != self._request:
            self._saved[self._request] = self._read()
            self._write(self._saved.get(request, self._initial))
            self._request = request

    def _read(self) -> list[_Contents]:
        return [_contents_of(holder) for holder in self._holders]

    def _write(self, memory: list[_Contents]) -> None:
        for holder, contents in zip(self._holders, memory, strict=True):
            current = _contents_of(holder)
            if len(current) != len(contents) or not all(map(is_, current, contents, strict=False)):
                _refill(holder, contents)


def _holders_of_user() -> list[_Holder]:
    """Find the objects that hold the user's variables."""
    load_lazy_imports()  # a module that a request loads would be shared
    modules = {name: each for name, each in list(sys.modules.items()) if _is_user_module(each)}
    pending: list[_Holder] = [vars(each) for each in modules.values()]
    classes: set[int] = set()
    for each in _all_objects():
        kind = class_of(each)  # `isinstance` would evaluate a lazy object
        if kind is FunctionType and each.__module__ in modules:
            pending += [*(each.__closure__ or ()), each.__defaults__]
        elif issubclass(kind, type) and _has_variables(each, modules):
            classes.add(id(each))
            pending.append(each)
        elif _has_variables(kind, modules):
            pending.append(each)
    holders: list[_Holder] = []
    seen = {id(sys.modules)}
    # We visit these last, so that we know when we are inside of a library's object.
    of_libraries: list[_Holder] = []
    is_in_library = False
    while pending or of_libraries:
        is_in_library |= not pending
        each = (pending or of_libraries).pop()
        kind = class_of(each)
        if id(each) in seen:
            continue
        seen.add(id(each))
        if issubclass(kind, dict | list | set | deque | CellType) or id(each) in classes:
            holders.append(each)
            pending += _contents_of(each)
        elif issubclass(kind, tuple):
            pending += each
        elif kind is SimpleNamespace or _has_variables(kind, modules):
            pending.append(variables_of(each))
        elif kind is _CACHED_FUNCTION:
            pending += _results_cached_by(each)
        elif not is_in_library and _is_class_of_library(kind):
            of_libraries.append(variables_of(each))
    return holders


def _results_cached_by(function: object) -> list[object]:
    """List what a cached function refers to, without its dicts, which we must not refill."""
    results: list[object] = []
    for each in gc.get_referents(function):
        results += each.values() if class_of(each) is dict else [each]
    return results


def _is_class_of_library(kind: type) -> bool:
    """Return whether a class is neither effactor's, nor that of a module, function or class."""
    if issubclass(kind, type | ModuleType | FunctionType):
        return False
    return not str(kind.__module__).startswith("effactor")


def _all_objects() -> list[Any]:
    """List all objects, also those that `child_process` has frozen, which must not be collected."""
    gc.collect()
    with without_gc():
        gc.unfreeze()
        objects = gc.get_objects()
        gc.freeze()
    return objects


def _is_user_module(module: object) -> bool:
    file = vars(module).get("__file__") if type(module) is ModuleType else None
    return isinstance(file, str) and is_user_file(file)


def _has_variables(kind: type, modules_of_user: Container[str]) -> bool:
    """Return whether the attributes of a class and of its instances are variables of the user."""
    module = vars(kind).get("__module__")
    if module == "starlette.datastructures":
        return kind.__name__ == "State"
    return isinstance(module, str) and module in modules_of_user


def _contents_of(holder: _Holder) -> _Contents:
    if isinstance(holder, CellType):
        with suppress(ValueError):  # the variable has no value yet
            return [holder.cell_contents]
        return []
    if isinstance(holder, type):
        return list(chain.from_iterable(vars(holder).items()))
    source: _Holder = holder
    return list(chain.from_iterable(source.items()) if isinstance(holder, dict) else source)


def _refill(holder: _Holder, contents: _Contents) -> None:
    kind = class_of(holder)
    if kind is CellType and contents:
        holder.cell_contents = contents[0]
    elif kind is CellType:
        del holder.cell_contents
    elif issubclass(kind, type):
        _refill_class(holder, _by_name(contents))
    elif issubclass(kind, dict):
        holder.clear()
        for name, value in _by_name(contents).items():
            holder[name] = value
    elif issubclass(kind, set):
        holder.clear()
        holder.update(contents)
    else:
        holder.clear()
        holder.extend(contents)


def _by_name(contents: _Contents) -> dict[Any, object]:
    return dict(zip(contents[::2], contents[1::2], strict=True))


def _refill_class(kind: type, attributes: dict[str, object]) -> None:
    # Bypass the metaclass, because that of an ORM would take the attribute for a new column.
    for name in vars(kind).keys() - attributes.keys():
        type.__delattr__(kind, name)
    for name, value in attributes.items():
        if name not in vars(kind) or vars(kind)[name] is not value:
            type.__setattr__(kind, name, value)
