"""`StepCatalog`: the allowlist of functions, classes and topics that a step on Temporal may use.

Whoever can write to the namespace can make a worker call anything on the list. So the list is made
once, at the start, and has only what the programs and their effect handlers can put into a step:

- what their code uses as a value: `charge` in `free_call(charge)`, `billing.charge`, or a function
  in a dict that it mentions. What it only calls, as `run` in `run(["ls"])`, is not listed;
- the same for the user's functions and classes that this code mentions, and so on. The code of
  `async def` functions and of libraries is not searched, as it builds no steps. An installed
  package that defines workflows or actors is no library: see `user_code`;
- the public methods of shared objects.

A function has the same name in all processes, also after a deployment: the name in its definition,
or else the name of the variable that holds it. A function that has neither, such as a lambda in a
list, is not listed.

Rejected: listing everything that the modules of the programs define or import, which may be
`os.system`; looking names up when a step arrives, which reaches any attribute, and so `eval`.
"""

import inspect
import sys
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from types import (
    BuiltinMethodType,
    FunctionType,
    MappingProxyType,
    MethodDescriptorType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any, Final, NamedTuple, final

from effactor._internal.attributes import variables_of
from effactor._internal.fields import fields
from effactor._internal.lazy_imports import resolving
from effactor._internal.module_names import importable_module, module_of
from effactor._internal.quoting import class_of
from effactor._internal.reader.bytecode import Read, reads_in
from effactor._internal.reader.functions import Function
from effactor.actors._methods import ActorMethod
from effactor.programs._structure import ProgramNode
from effactor.topics._topic import Topic
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file

_ATOMS: Final = frozenset({str, bytes, int, float, bool, type(None)})
_ABSENT: Final = object()
# If an object in `shared=` has one of these types, we search it for more functions to allow.
_SEARCHED_TYPES: Final = (FunctionType, dict)
_METHOD_KINDS: Final = (
    FunctionType,
    staticmethod,
    classmethod,
    MethodDescriptorType,
    BuiltinMethodType,
)


class _Mention(NamedTuple):
    """An object that the programs' code refers to, directly or indirectly."""

    target: Any
    # The object's name, such as "shop:HANDLERS['card']"; None if it has no stable name.
    path: str | None
    is_only_called: bool = False


@final
class StepCatalog:
    """Maps the objects that steps may use to stable names, and back."""

    def __init__(
        self,
        bodies: Iterable[object],
        modules: Mapping[str, Mapping[str, object]],
        shared: Mapping[str, object],
    ) -> None:
        """Build the catalog by searching *bodies*: the programs' generators, and effect handlers.

        *modules* maps the name of each program's module to its globals.
        """
        self._modules = set(modules)
        # The ids of the objects that the user passed in `shared=`, such as clients. We do not
        # search their attributes, and add only their public methods to the allowlist.
        self._opaque_ids = {
            id(value) for value in shared.values() if type(value) not in _SEARCHED_TYPES
        }
        self._by_name: dict[str, object] = {}
        self._names: dict[object, str] = {}  # the keys come from `_identity(value)`
        self._user_classes: set[type[Any]] = set()
        # The visited objects, by `id`. We keep them alive so that Python cannot reuse their ids.
        self._searched: dict[int, object] = {}
        roots = list(bodies)
        for name, value in shared.items():
            self._add_methods(name, value)
            roots.append(value if type(value) in _SEARCHED_TYPES else type(value))
        for variables in modules.values():
            # Search all classes of the module, because a program may call a method on an argument
            # without ever naming the argument's class.
            roots += [value for value in list(variables.values()) if issubclass(type(value), type)]
        self._pending = deque(_Mention(root, None, is_only_called=True) for root in roots)
        while self._pending:
            self._visit(self._pending.popleft())

    def name_of(self, value: object) -> str | None:
        """Return the name of *value* in the catalog, or None if it is not listed."""
        return self._names.get(_identity(value))

    def find(self, name: str) -> object | None:
        """Return the object that is listed under *name*, or None."""
        return self._by_name.get(name)

    def has_class(self, cls: type[Any]) -> bool:
        """Return whether *cls* is a user-defined class that the programs can reach."""
        return cls in self._user_classes

    def _add(self, name: str, value: object) -> None:
        listed = self._by_name.setdefault(name, value)
        if _identity(listed) == _identity(value):
            self._names.setdefault(_identity(value), name)

    def _add_methods(self, shared_name: str, owner: object) -> None:
        # If `owner` is an ordinary instance, list the methods of its class. This leaves out
        # functions that are stored in instance attributes.
        is_namespace = issubclass(type(owner), type | ModuleType | SimpleNamespace)
        scope = owner if is_namespace else type(owner)
        for name in dir(scope):
            # `getattr_static` avoids running properties.
            member = inspect.getattr_static(scope, name, None)
            is_method = issubclass(type(member), _METHOD_KINDS)
            if is_method and not name.startswith("_"):
                self._add(f"<{shared_name}>.{name}", getattr(owner, name))

    def _visit(self, mention: _Mention) -> None:
        target = mention.target
        cls = class_of(target)
        if cls in _ATOMS or id(target) in self._opaque_ids:
            return
        is_function = callable(target) and not mention.is_only_called
        if cls is Topic or (is_function and not _is_private_method(target)):
            for name in (_defined_name(target), mention.path):
                if name is not None:
                    self._add(name, target)
            if cls is Topic:
                self._add(f"topic {mention.target.name}", target)
        if id(target) not in self._searched:
            self._searched[id(target)] = target
            self._pending += self._reachable_from(target, mention.path)

    def _reachable_from(self, target: Any, path: str | None) -> Iterator[_Mention]:
        """Yield the objects that code can reach through *target*."""
        cls = class_of(target)
        if cls is FunctionType:
            yield from self._used_by(target)
            # Calling a `@transaction` function creates a step that runs a different, inner
            # function. List that function too.
            name = _defined_name(target) or path
            if name is not None and "__effactor_step__" in vars(target):
                yield _Mention(vars(target)["__effactor_step__"], f"{name}()")
        elif cls is MethodType:
            yield _Mention(target.__func__, None, is_only_called=True)
        elif issubclass(cls, type):
            yield from self._members_of(target)
        elif issubclass(cls, dict | MappingProxyType):
            for key, item in list(target.items()):
                yield _Mention(key, None)
                if path is not None and type(key) is str:
                    yield _Mention(item, f"{path}[{key!r}]")
                else:
                    yield _Mention(item, None)
        elif issubclass(cls, list | tuple | set | frozenset):
            yield from (_Mention(item, None) for item in list(target))
        elif cls is partial:
            parts = (target.func, target.args, target.keywords)
            yield from (_Mention(item, None) for item in parts)
        elif issubclass(cls, ProgramNode):  # a prebuilt program that is stored in a variable
            yield from (_Mention(item, None) for _, item in fields(target) or ())
        elif cls is ModuleType:
            yield from self._functions_of(target)
        else:
            yield from self._attributes_of(target, path)

    def _used_by(self, function: FunctionType) -> Iterator[_Mention]:
        body = vars(function).get("__effactor_program__")
        wrapped = vars(function).get("__wrapped__") if body is None else body.function
        yield _Mention(wrapped, None, is_only_called=True)
        is_asynchronous = function.__code__.co_flags & (
            inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
        )
        if is_asynchronous or not self._is_user_module(function.__globals__.get("__name__")):
            return
        yield _Mention(function.__defaults__, None)
        yield _Mention(function.__kwdefaults__, None)
        yield from (_Mention(each, None) for each in Function.of(function).free_variables.values())
        module = importable_module(function.__globals__.get("__name__", ""))
        for read in reads_in(function.__code__):
            if read.is_global:
                yield from _resolve_read(read, module, resolving(function.__globals__))

    def _members_of(self, cls: type[Any]) -> Iterator[_Mention]:
        if not self._is_user_module(cls.__module__):
            return
        self._user_classes.add(cls)
        yield from (_Mention(base, None, is_only_called=True) for base in cls.__bases__)
        for name, member in list(vars(cls).items()):
            # Skip `__init__`, which builds no steps. Otherwise a line such as
            # `self.run = os.system` would put `os.system` on the allowlist.
            if name == "__init__":
                continue
            if type(member) in {staticmethod, classmethod, ActorMethod}:
                yield _Mention(member.__func__, None, is_only_called=True)
            elif type(member) is property:
                yield _Mention(member.fget, None, is_only_called=True)
            elif type(member) is FunctionType:
                yield _Mention(member, None, is_only_called=True)
            elif not name.startswith("_"):
                yield _Mention(member, f"{module_of(cls)}:{cls.__qualname__}.{name}")

    def _functions_of(self, module: ModuleType) -> Iterator[_Mention]:
        """Yield the public functions of a user's module, which code may look up with `getattr`."""
        if self._is_user_module(module.__name__):
            for name, value in list(resolving(vars(module)).items()):
                is_defined_here = (
                    type(value) is FunctionType and value.__module__ == module.__name__
                )
                if is_defined_here and not name.startswith("_"):
                    yield _Mention(value, None)

    def _attributes_of(self, target: object, path: str | None) -> Iterator[_Mention]:
        cls = class_of(target)
        attributes = variables_of(target)
        yield _Mention(attributes.get("__wrapped__"), None, is_only_called=True)
        if cls is SimpleNamespace or self._is_user_module(cls.__module__):
            yield _Mention(cls, None, is_only_called=True)
            for name, value in [*attributes.items(), *(fields(target) or ())]:
                yield _Mention(value, None if path is None else f"{path}.{name}")

    def _is_user_module(self, module: object) -> bool:
        """Return whether the module named *module* is user code, as opposed to a library."""
        if type(module) is not str:
            return False
        if module == "__main__" or module in self._modules:
            return True
        file = variables_of(sys.modules.get(module)).get("__file__")
        return type(file) is str and is_user_file(file)


def _identity(value: Any) -> object:
    """Like `id`, but stable for bound methods, which Python creates anew on each access."""
    if type(value) is MethodType:
        return id(value.__self__), id(value.__func__)
    if type(value) is BuiltinMethodType:
        return id(value.__self__), value.__name__
    return id(value)


def _is_private_method(value: Any) -> bool:
    return type(value) is MethodType and getattr(value, "__name__", "_").startswith("_")


def _defined_name(value: Any) -> str | None:
    """Return "module:qualname" for a function or class, if that name still resolves to it."""
    if not issubclass(class_of(value), FunctionType | type):
        return None
    member: object = sys.modules.get(value.__module__)
    if value.__module__ == "effactor.errors":
        # `effactor.errors` imports lazily, so trigger the import.
        getattr(member, value.__qualname__, None)
    for part in value.__qualname__.split("."):
        member = _member(member, part)
    name = f"{module_of(value)}:{value.__qualname__}"
    return name if member is value else None


def _member(scope: Any, name: str) -> object:
    """Return an attribute of a module or a class; `_ABSENT` for other objects."""
    if issubclass(type(scope), ModuleType):
        return resolving(variables_of(scope)).get(name, _ABSENT)
    if not issubclass(type(scope), type):
        return _ABSENT
    member = inspect.getattr_static(scope, name, _ABSENT)
    if type(member) in {staticmethod, classmethod}:
        return getattr(scope, name)
    return member


def _resolve_read(read: Read, module: str, variables: Mapping[str, object]) -> Iterator[_Mention]:
    """Yield the objects that an expression such as `billing.Cards.charge` refers to."""
    target = variables.get(read.variable)
    path = f"{module}:{read.variable}"
    for name in read.attributes:
        member = _member(target, name)
        # Yield *target* unless it is a module. Yielding a module would add all its functions to the
        # catalog.
        if not issubclass(type(target), ModuleType):
            yield _Mention(target, path, is_only_called=True)
        if member is _ABSENT:
            return
        target = member
        path = f"{path}.{name}"
    yield _Mention(target, path, read.is_called)
