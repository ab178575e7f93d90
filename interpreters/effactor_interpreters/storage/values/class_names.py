"""Maps classes to their stored names, such as `shop.orders:Receipt`, and back.

If a class is bound to a variable with a different name, both names are stored:
`shop.errors:Declined=CardError`.

A script that is also imported has one name for both of its copies, and `ScriptChoice` says which
copy that name means. If it means `__main__`, a class of the imported copy is stored with its name
repeated, as in `main:Order=Order`.

A name is only looked up in the dicts of loaded modules, so a forged name cannot import or run
anything. effactor's public modules are the exception, because they load their names lazily.

A stored name never contains a private effactor module. A class that effactor does not export is
named after its public package, as in `effactor.schedules:Recurs`. An exception class of that kind
is treated as having no name (see `exception_classes`), so that a release or a process which lacks
the class can still read the exception.
"""

import re
import sys
from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache
from importlib import import_module
from types import FunctionType, ModuleType
from typing import Any, Final, TypeVar, final
from urllib.parse import quote, unquote
from weakref import WeakKeyDictionary

from effactor._internal.attributes import variables_of
from effactor._internal.module_names import (
    ScriptChoice,
    importable_module,
    is_effactor_module,
    module_of,
    public_package,
    second_copy_of_script,
)
from effactor.actors._actor import Actor
from effactor.actors._methods import is_method_message, message_classes
from effactor.topics._renames import Renames
from effactor_interpreters.storage.django_databases import has_django_app
from effactor_interpreters.storage.values.refusal import MissingClass

# These begin the tags that hold the name of a class: that of a generic model with its arguments,
# and that of an enum's member which `_missing_` has made.
GENERIC: Final = "generic "
UNLISTED: Final = "unlisted "

_TAG_WITH_NAMES: Final = re.compile(rf'"\$((?:{GENERIC}|{UNLISTED})[^"]*)"')
_NAME_IN_TAG: Final = re.compile(r"[^ \[\],]*/[^\[\],]*")
_MODULE_OF_NAME: Final = re.compile(r'"\$?([^\W\d][\w.-]*):[\w.=]+"')
_PUBLIC_MODULE: Final = re.compile(r"effactor(\.(?!cli|testing)[a-z]\w*)*")


@final
class ClassNames:
    """Converts between classes and their stored names, taking `renames=` into account."""

    def __init__(self, renames: Renames, script: ScriptChoice | None = None) -> None:
        self.renames: Final = renames
        self.script: Final = script or ScriptChoice()
        self._original_names: dict[type[Any], list[str]] = {}  # the parts of each dotted name
        for former, cls in renames.classes.items():
            self._original_names.setdefault(cls, former.split("."))
        self._classes_by_name: dict[str, type[Any]] = {}
        self._names: WeakKeyDictionary[type[Any], str | None] = WeakKeyDictionary()

    def short_name(self, cls: Any) -> str:
        """Return the class name to use in hashes: its name before any rename, without a module."""
        cls = origin_of(cls)
        original = self._original_names.get(cls)
        return str(cls.__name__) if original is None else original[-1]

    def name_with_owner(self, cls: Any) -> str:
        """Like `short_name`, but name an `@actormethod` after its actor too, as in `Cart.clear`."""
        if not is_method_message(cls):
            return self.short_name(cls)
        original = self._original_names.get(cls)
        if original is not None:
            return ".".join(original[-2:])
        return f"{self.short_name(cls.__effactor_owner__)}.{cls.__name__}"

    def stored_name(self, cls: Any) -> str | None:
        """Return a name that `find` resolves to *cls*, or None if there is no such name."""
        cls = origin_of(cls)
        if cls in self._names:
            name = self._names[cls]
            # Verify the cached name, because a notebook may have redefined the class.
            if name is None or self._look_up(name) is cls:
                return name
        name = self._first_name_that_finds(cls)
        # Do not cache a miss for a module-level class. Its module may still be importing, so a
        # later lookup can succeed.
        if name is not None or "<locals>" in cls.__qualname__:
            self._names[cls] = name
        return name

    def _first_name_that_finds(self, cls: type[Any]) -> str | None:
        if issubclass(cls, BaseException) and public_package(cls.__module__) != cls.__module__:
            return None
        for name in _possible_names(cls):
            if self._look_up(name) is cls:
                return name
        return None

    def find(self, name: str) -> Any:
        """Return the class with this stored name, or raise `MissingClass`."""
        cls = self._classes_by_name.get(name) or self._look_up(name)
        if cls is None:
            former = name.partition("=")[0]
            way_out = f"import its module, or {advice_to_add(_entry_of_renames(former))}"
            if is_effactor_module(name.partition(":")[0]):
                way_out = (
                    "import its module, or upgrade if a later release of effactor has written it"
                )
            raise MissingClass(f"no class {name} is loaded; {way_out}")
        return cls

    def find_if_loaded(self, name: str) -> type[Any] | None:
        """Like `find`, but return None if the class is missing because its module is not loaded."""
        if name in self._classes_by_name:
            return self._classes_by_name[name]
        # Ask about the module first, because another thread may finish its import at any time.
        if is_always_found(name) or is_loaded(name.partition(":")[0]):
            cls: type[Any] = self.find(name)
            return cls
        return self._look_up(name)

    def name_of_variable(self, value: object) -> str | None:
        """Return a name under which `variable_at` finds *value*, such as an alias or a sentinel."""
        names = _names_of_variable(value)
        return next((name for name in names if self.variable_at(name) is value), None)

    def variable_at(self, name: str) -> object:
        """Return the variable or type parameter with a name such as `shop:Cart.EMPTY`, or None."""
        return _variable_at(name, prefers_import=self.script.prefers_import)

    def why_unnamed(self, cls: type[Any]) -> str:
        """Say why *cls* has no stored name, and what to do."""
        if cls.__module__ == "__main__" and self.script.prefers_import:
            name = second_copy_of_script()
            return (
                f"{cls.__qualname__} is from the script, but this system works with the copy that "
                f"has been imported as {name}; move the class to a module that both import"
            )
        return f"{cls.__qualname__} is not found in {cls.__module__}; define it at top level"

    def _renamed(self, dotted: str) -> type[Any] | None:
        """Follow `renames=`. A renamed class takes along what is in it, such as `@actormethod`s."""
        renamed = self.renames.classes
        if dotted in renamed:
            return renamed[dotted]
        outer, _, inner = dotted.rpartition(".")
        member: Any = _member(renamed.get(outer), inner)
        return member if issubclass(type(member), type) else None

    def _look_up(self, name: str) -> type[Any] | None:
        variable, _, own_name = name.partition("=")
        cls = self._renamed(variable.replace(":", ".")) if self.renames.classes else None
        if cls is None:
            cls = _loaded_class(variable, prefers_import=self.script.prefers_import)
            if own_name and cls is not None and cls.__qualname__ == variable.rpartition(":")[2]:
                cls = _loaded_class(variable, prefers_import=True)
            if cls is not None and own_name and cls.__name__ != own_name:
                # The module variable now refers to a different class than when the name was stored.
                # That can happen with a loop variable, for example.
                return None
        if cls is not None:
            self._classes_by_name[name] = cls
        return cls


@lru_cache(maxsize=1024)
def origin_of(cls: Any) -> Any:
    """Map a generated subclass to the class that we store, such as `Page[int]` to `Page`."""
    attributes = cls.__dict__
    generic = attributes.get("__pydantic_generic_metadata__", {})
    return generic.get("origin") or attributes.get("__stored_as__", cls)


def declared_name(cls: type[Any]) -> str:
    """Return `module:qualname` for *cls*, without checking that this name resolves to it."""
    return f"{module_of(cls)}:{cls.__qualname__}".removeprefix("builtins:")


def name_in_tag(name: str) -> str:
    """Write a stored name without a colon, so that earlier releases take its tag for a new one."""
    return quote(name, safe=":=").replace(":", "/")


def name_from_tag(text: str) -> str:
    """Undo `name_in_tag`."""
    return unquote(text.replace("/", ":"))


def names_in(tag: str) -> list[str]:
    """List the stored names with a module in *tag*, beginning with that of the value's class."""
    if tag.startswith((GENERIC, UNLISTED)):
        return [name_from_tag(text) for text in _NAME_IN_TAG.findall(tag)]
    return [tag] if ":" in tag else []


def is_always_found(name: str) -> bool:
    """Return whether a stored name is that of a builtin or of effactor, and so needs no import."""
    return ":" not in name or is_effactor_module(name.partition(":")[0])


def is_loaded(module: str) -> bool:
    """Return whether a module has been imported to its end."""
    if module == importable_module("__main__"):
        return True
    found = sys.modules.get(module)
    if found is None:
        return False
    # A module is in `sys.modules` while it is still being executed, and only the private attribute
    # `_initializing` tells. Should Python rename it, such a module counts as loaded, so a run gets
    # stuck and never takes a wrong turn. This can go when importlib has a public test. See
    # `_load_unlocked` in: https://github.com/python/cpython/blob/v3.14.8/Lib/importlib/_bootstrap.py
    return not getattr(_variables(found).get("__spec__"), "_initializing", False)


def unloaded_modules(text: str) -> list[str]:
    """List the modules for whose exceptions a reader of the stored *text* would use substitutes.

    The list may have more names, such as those of strings that look like the name of a class.
    """
    if '"!class"' not in text and '"!unnamed"' not in text:
        return []
    modules: list[str] = _MODULE_OF_NAME.findall(text)
    for tag in _TAG_WITH_NAMES.findall(text):
        modules += [name.partition(":")[0] for name in names_in(tag)]
    return [name for name in modules if not is_effactor_module(name) and not is_loaded(name)]


def _possible_names(cls: type[Any]) -> Iterator[str]:
    """Yield candidate names for a class, the most stable ones first."""
    yield declared_name(cls)
    # A class that was created by a function, or in C, may be bound to any variable, so search all
    # modules.
    for module, variable, content in _all_variables(cls.__module__, sorted(sys.modules)):
        if content is cls:
            yield f"{importable_module(module)}:{variable}={cls.__name__}"
    if cls.__module__ == second_copy_of_script():
        yield f"{declared_name(cls)}={cls.__name__}"


def _all_variables(home: str, modules: list[str]) -> Iterator[tuple[str, str, object]]:
    """Yield the module, name and content of each variable in *home*, and then in *modules*."""
    others = [module for module in modules if module not in {"__main__", "builtins", "sys"}]
    for module in (home, *others, "__main__"):
        if not is_effactor_module(module):
            for variable, content in list(_variables(sys.modules.get(module)).items()):
                yield module, variable, content


def _names_of_variable(value: object) -> Iterator[str]:
    """Yield candidate names for a value that is no class, the most stable ones first."""
    home = getattr(value, "__module__", "")
    yield f"{importable_module(home)}:{getattr(value, '__name__', '')}"
    # A module is listed when its import has ended, so one that defines the value comes before those
    # that import it.
    for module, variable, content in _all_variables(home, list(sys.modules)):
        if content is value and variable.isidentifier():
            yield f"{importable_module(module)}:{variable}"
        if type(value) is TypeVar:
            for path, scope in _scopes_in(variable, content):
                if _type_parameter(scope, value.__name__) is value:
                    yield f"{importable_module(module)}:{path}.{value.__name__}"


def _scopes_in(variable: str, content: object) -> list[tuple[str, object]]:
    """List what may declare type parameters in a variable: itself, and the methods of a class."""
    members = _variables(content).items() if issubclass(type(content), type) else ()
    return [(variable, content), *((f"{variable}.{name}", member) for name, member in members)]


def _type_parameter(scope: Any, name: str) -> object:
    """Return the `T` of a function or class that is defined like `def first[T]`, or None."""
    if issubclass(type(scope), classmethod | staticmethod):
        scope = scope.__func__
    parameters = _variables(scope).get("__type_params__")
    if type(scope) is FunctionType:
        parameters = scope.__type_params__
    if type(parameters) is not tuple:
        return None
    declared: tuple[Any, ...] = parameters  # pyright: ignore[reportUnknownVariableType]
    return next((each for each in declared if each.__name__ == name), None)


def _variable_at(name: str, *, prefers_import: bool) -> object:
    module, _, path = name.rpartition(":")
    homes = [module or "builtins"]
    if module == importable_module("__main__"):
        homes = [module, "__main__"] if prefers_import else ["__main__", module]
    for home in homes:
        found: object = sys.modules.get(home)
        for part in path.split("."):
            member = _member(found, part)
            found = _type_parameter(found, part) if member is None else member
        if found is not None:
            return found
    return None


def _variables(scope: object) -> Mapping[str, object]:
    return variables_of(scope) if issubclass(type(scope), type | ModuleType) else {}


def _member(scope: Any, name: str) -> object:
    """Return a variable of a module or class. An `@actormethod` may have moved to a base class."""
    messages = message_classes(scope, name) if issubclass(type(scope), type) else []
    return messages[0] if messages else _variables(scope).get(name)


def advice_to_add(entry: str) -> str:
    """Say where the user must add *entry*, which is the text of a dict for `renames=`."""
    if has_django_app():
        return f"add {entry} to the setting EFFACTOR_RENAMES"
    return f"add ActorSystem(renames={entry})"


def classes_at(dotted: str) -> list[type[Any]]:
    """List the loaded classes or `@actormethod`s with a name such as `shop.orders.Cart.add`.

    There are two if the name is in a script that is also imported.
    """
    parts = dotted.split(".")
    for length in range(len(parts) - 1, 0, -1):
        name = f"{'.'.join(parts[:length])}:{'.'.join(parts[length:])}"
        copies = [_loaded_class(name), _loaded_class(name, prefers_import=True)]
        if found := [cls for cls in dict.fromkeys(copies) if cls is not None]:
            return found
    return []


def _entry_of_renames(former: str) -> str:
    """Suggest the entry of `renames=` that finds the missing class with this stored name."""
    module, _, path = former.partition(":")
    outer, _, _ = path.rpartition(".")
    if not outer:
        return f"{{{former!r}: NewClass}}"
    # The name may be that of an `@actormethod`. Then either the method or its actor was renamed.
    name_of_outer = f"{module}:{outer}"
    outer_class = _loaded_class(name_of_outer)
    if outer_class is None:
        return f"{{{name_of_outer!r}: NewClass}}"
    new = f"{outer}.new_name" if issubclass(outer_class, Actor) else "NewClass"
    return f"{{{former!r}: {new}}}"


def _loaded_class(name: str, *, prefers_import: bool = False) -> Any:
    module, _, path = name.rpartition(":")
    if _PUBLIC_MODULE.fullmatch(module) and path in _exported_names(module):
        getattr(sys.modules[module], path)
    found = _variable_at(name, prefers_import=prefers_import)
    if issubclass(type(found), type):
        return found
    return _private_class(module, path) if is_effactor_module(module) else None


def _exported_names(module: str) -> Collection[str]:
    """Import a public module of effactor, and list its names. A later release has more modules."""
    try:
        return getattr(import_module(module), "__all__", ())
    except ModuleNotFoundError as error:
        if not is_effactor_module(error.name or ""):
            raise  # an extra is not installed
        return ()


def _private_class(package: str, name: str) -> object:
    """Find a class in the loaded submodules of *package*.

    Return None unless the match is unique.
    """
    classes: list[object] = []
    for module_name, module in sys.modules.copy().items():
        if public_package(module_name) == package:
            found = _variables(module).get(name)
            if issubclass(type(found), type) and found.__module__ == module_name:
                classes.append(found)
    return classes[0] if len(classes) == 1 else None
