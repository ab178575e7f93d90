"""`StableSet`: gives the sets of installed libraries the same order in each run.

Libraries keep connections, jobs and cancel scopes in sets, and close or cancel them in a loop. That
order depends on memory addresses, so two runs of a schedule would differ, and no user could fix it.
So while the patches are installed, the name `set` refers to `StableSet` in `weakref.WeakSet`, and
in each library module that

* has imported asyncio or anyio, or one of their modules, classes or functions, and
* has no function with `set` in a comparison by `is`, as in `type(x) is set`.

A real set could have the same order, and `StableSet` passes for `set` in `isinstance`, `==`, `in`,
as the key of a dict, and in `set[int]`. Only `is` cannot be imitated. We look for it in the code
objects of the module's functions, so no source file is needed. We miss a comparison through a
variable, in C code, or in another module. So `replaced_set_note` tells where `StableSet` may have
caused an error. Code that accepts only the exact class, as `marshal` does, notices the subclass.

Set literals, comprehensions and `field(default_factory=set)` do not look the name up during a run,
so they keep their unstable order.

Rejected:

* Replacing only the calls `set(...)`. That means rewriting bytecode, makes `type(set()) is set`
  false, and leaves `defaultdict(set)` unstable.
* Hashing objects by a serial number. An object that outlives the patches would change its hash, and
  could no longer be found in dicts.
* Replacing `set` in all modules. Libraries that inspect types, such as pydantic, keep `set` in
  tables and variables.
* One table of positions for all sets. Adding an item to one set would move it in the others.
* Only warning about the difference. A failure could then be neither shrunk nor replayed.
* Asking the module's loader for its code, which compiles the source if there is no `.pyc` file; or
  asking `gc.get_objects` for the functions, which misses them after `gc.freeze`.
"""

import dis
from collections.abc import Callable, Iterable, Iterator
from gc import get_referents, is_tracked
from itertools import chain, count
from traceback import walk_tb
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType, ModuleType
from typing import Any, Final, Self, override

from effactor._internal.lazy_imports import lazy_target
from effactor._internal.quoting import class_of
from effactor_interpreters.fibers.diagnosis.user_code import is_stdlib_or_effactor, is_user_file

_ASYNC_PACKAGES: Final = frozenset(("asyncio", "_asyncio", "anyio"))

_MAX_WRAPPERS: Final = 3
"""Through how many nested objects, such as a decorator and its `__dict__`, we look for a function.
Without a limit, we would search all the data that a module can reach.
"""

_numbers: Final = count(1)


class ProxyMeta(type):
    """Makes a class behave like its base class in `isinstance`, `issubclass`, `==` and `hash`."""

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
    """Return the class that the proxy class *cls* imitates, such as `set` for `StableSet`.

    A subclass of a proxy imitates nothing, and is returned unchanged.
    """
    return cls if any(isinstance(base, ProxyMeta) for base in cls.__bases__) else cls.__base__


def _operator(method: str, *, is_in_place: bool = False) -> Any:
    """Return the operator for a method of `StableSet`. Unlike the method, it accepts only sets."""

    def apply(self: StableSet, other: object, /) -> Any:
        if not isinstance(other, set | frozenset):
            return NotImplemented
        result = getattr(StableSet, method)(self, other)
        return self if is_in_place else result

    return apply


class StableSet(set[Any], metaclass=ProxyMeta):
    """A set that iterates in insertion order. Ints keep set order, on which code may rely.

    The methods of `set` do not call each other, so we override each one that adds items or returns
    a new set.
    """

    __slots__ = ("_positions",)

    # The sequence number of each item's insertion, by the item's `id`. The entry of a removed item
    # stays, and is overwritten when an item with that `id` is added.
    _positions: dict[int, int]

    # Keep annotations such as `set[int]` pointing at the real `set`.
    __class_getitem__: Any = set.__class_getitem__

    def __new__(cls, *_args: Any, **_kwargs: Any) -> Self:
        self = super().__new__(cls)
        self._positions = {}
        return self

    def __init__(self, items: Iterable[Any] = (), /) -> None:
        super().__init__()
        StableSet.update(self, items)

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        # Leave out `_positions`, because the items of a deep copy have other ids.
        return type(self), (list(self),), getattr(self, "__dict__", None)

    @override
    def add(self, item: Any, /) -> None:
        size = len(self)
        super().add(item)
        if len(self) > size:
            self._positions[id(item)] = 0 if isinstance(item, int) else next(_numbers)

    @override
    def update(self, *others: Iterable[Any]) -> None:
        for item in chain(*others):
            StableSet.add(self, item)

    @override
    def intersection_update(self, *others: Iterable[Any]) -> None:
        # The inherited method may swap an item for an equal one, whose `id` has no position.
        super().difference_update(super().difference(super().intersection(*others)))

    @override
    def symmetric_difference_update(self, other: Iterable[Any], /) -> None:
        items = list(other)
        added = [item for item in items if item not in self]
        super().difference_update(items)
        StableSet.update(self, added)

    def _changed_copy(self, change: Callable[..., None], *others: Iterable[Any]) -> StableSet:
        result = StableSet(self)
        change(result, *others)
        return result

    @override
    def union(self, *others: Iterable[Any]) -> StableSet:
        return self._changed_copy(StableSet.update, *others)

    @override
    def intersection(self, *others: Iterable[Any]) -> StableSet:
        return self._changed_copy(StableSet.intersection_update, *others)

    @override
    def difference(self, *others: Iterable[Any]) -> StableSet:
        return self._changed_copy(StableSet.difference_update, *others)

    @override
    def symmetric_difference(self, other: Iterable[Any], /) -> StableSet:
        return self._changed_copy(StableSet.symmetric_difference_update, other)

    __or__: Any = _operator("union")
    __and__: Any = _operator("intersection")
    __sub__: Any = _operator("difference")
    __xor__: Any = _operator("symmetric_difference")
    __ior__: Any = _operator("update", is_in_place=True)
    __iand__: Any = _operator("intersection_update", is_in_place=True)
    __ixor__: Any = _operator("symmetric_difference_update", is_in_place=True)

    @override
    def __iter__(self) -> Any:
        # All ints have the position 0, so the stable sort leaves them in their usual set order.
        ordered = sorted(super().__iter__(), key=lambda item: self._positions.get(id(item), 0))
        # Advance a real iterator too, so that changing the set during iteration still raises an
        # error.
        return (item for _, item in zip(super().__iter__(), ordered, strict=False))

    @override
    def copy(self) -> StableSet:
        return StableSet(self)

    @override
    def pop(self) -> Any:
        item = next(iter(self)) if self else super().pop()  # an empty set raises `KeyError`
        self.remove(item)
        return item


# ------------------------------------------------------------ which modules get it


def needs_stable_set(module: dict[str, Any]) -> bool:
    """Return whether to replace `set` with `StableSet` in the module with these globals."""
    if module.get("set", StableSet) is not StableSet or is_user_module(module):
        return False
    is_async = not _ASYNC_PACKAGES.isdisjoint(map(_package_of, list(module.values())))
    return is_async and not any(map(_has_set_in_identity_test, _code_with_set(module)))


def is_user_module(module: dict[str, Any]) -> bool:
    """Return whether the module with these globals is the user's code."""
    return is_user_file(str(module.get("__file__", "")))


def _package_of(value: Any) -> str:
    """Return the top-level package of a module, class or function, or "" for other values."""
    # `isinstance` and normal attribute access would evaluate lazy objects and lazy modules.
    kind = class_of(value)
    name: object = lazy_target(value)
    if kind is FunctionType or kind is BuiltinFunctionType:
        name = value.__module__
    elif issubclass(kind, type):
        name = getattr(value, "__module__", None)
    elif issubclass(kind, ModuleType):
        name = object.__getattribute__(value, "__dict__").get("__name__")
    return name.partition(".")[0] if type(name) is str else ""


def _functions_of(module: dict[str, Any]) -> Iterator[FunctionType]:
    """Yield the functions of a module, also those in classes, decorators and tables."""
    package = str(module.get("__name__")).partition(".")[0]
    seen: dict[int, object] = {id(module): module}  # holds the objects, so that no id is reused
    values: list[object] = [value for name, value in module.items() if name != "__builtins__"]
    while values:
        found = _functions_and_classes_in(values, seen)
        values = []
        for value in found:
            if class_of(value) is FunctionType:
                if value.__globals__ is module:
                    yield value
                values += [*(value.__closure__ or ()), *value.__dict__.values()]
            # Compare only the package, because libraries give their classes a public `__module__`.
            elif _package_of(value) == package:
                values += value.__dict__.values()


def _functions_and_classes_in(values: list[object], seen: dict[int, object]) -> list[Any]:
    """Return the functions and classes among *values* and their wrappers, and add them to *seen*.

    A module may hold large tables, and this search delays the first simulation of each process.
    So we take a whole level of wrappers at once, which leaves most of the work to C.
    """
    found: list[Any] = []
    for depth in range(_MAX_WRAPPERS + 1):
        # An object that the collector does not track, such as a string, holds no function.
        level = {id(value): value for value in filter(is_tracked, values)}
        wrappers: list[object] = []
        for key, value in level.items():
            if key in seen:
                continue
            kind = class_of(value)
            if kind is FunctionType or issubclass(kind, type):
                seen[key] = value
                found.append(value)
            elif not issubclass(kind, ModuleType):
                wrappers.append(value)
        if depth < _MAX_WRAPPERS:
            values = get_referents(*wrappers)
    return found


def _code_with_set(module: dict[str, Any]) -> Iterator[CodeType]:
    """Yield the code of the module's functions, also of nested ones, that has the name `set`."""
    pending = [function.__code__ for function in _functions_of(module)]
    while pending:
        code = pending.pop()
        pending += [each for each in code.co_consts if type(each) is CodeType]
        if "set" in code.co_names:
            yield code


def _reads_set(instruction: dis.Instruction) -> bool:
    """Return whether this reads the name `set`, and not an attribute, as `event.set()` does."""
    return instruction.opname in {"LOAD_GLOBAL", "LOAD_NAME"} and instruction.argval == "set"


def _has_set_in_identity_test(code: CodeType) -> bool:
    if dis.opmap["IS_OP"] not in code.co_code:  # a quick check, because `dis` is slow
        return False
    instructions = list(dis.get_instructions(code))
    names = [each.positions for each in instructions if _reads_set(each)]
    tests = [each.positions for each in instructions if each.opname == "IS_OP"]
    return any(_encloses(test, name) for test in tests for name in names)


def _encloses(outer: dis.Positions | None, inner: dis.Positions | None) -> bool:
    """Return whether *inner* begins within *outer*. Without columns, compare only the lines."""
    if outer is None or inner is None:
        return False
    start = outer.lineno or 0, outer.col_offset or 0
    end = outer.end_lineno or 0, outer.end_col_offset or 0
    return start <= (inner.lineno or 0, inner.col_offset or 0) <= end


# ------------------------------------------------------------ errors that it may have caused


def replaced_set_note(error: BaseException) -> str | None:
    """Return a note if `StableSet` may have caused *error*. The patches must still be installed."""
    for frame in _raising_frames(error):
        module = frame.f_globals
        name = module.get("__name__")
        if module.get("set") is StableSet and _uses_set(module):
            fact = f"the simulator has replaced `set` in {name} with a subclass"
        elif any(type(value) is StableSet for value in frame.f_locals.values()):
            fact = f"{name} has got the simulator's subclass of `set`"
        else:
            continue
        return (
            f"{fact}, which keeps its order; that can cause this error only if the code needs "
            "exactly the class `set`, so if in doubt, try the same calls without the simulator"
        )
    return None


def _uses_set(module: dict[str, Any]) -> bool:
    return any(any(map(_reads_set, dis.get_instructions(code))) for code in _code_with_set(module))


def _raising_frames(error: BaseException) -> Iterator[FrameType]:
    """Yield the frames in which libraries have raised *error*, its causes and its members."""
    pending: list[Any] = [error]
    seen: set[int] = set()
    while pending:
        each = pending.pop()
        if each is None or id(each) in seen:
            continue
        seen.add(id(each))
        pending.append(each.__cause__)
        if issubclass(type(each), BaseExceptionGroup):
            pending += each.exceptions
        frames = [frame for frame, _ in walk_tb(each.__traceback__)]
        frames = [frame for frame in frames if not is_stdlib_or_effactor(frame.f_code.co_filename)]
        if frames and not is_user_file(frames[-1].f_code.co_filename):
            yield frames[-1]
