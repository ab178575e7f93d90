"""Reads the variables of a module as its own code does, which resolves Python 3.15's `lazy import`.

A module's dict holds a placeholder for such a name until its first use. So all code that looks at
the values in `__globals__`, `f_globals` or `vars(module)` goes through `resolving`.

Invariant: an import that fails raises nothing here. Its name keeps the placeholder, which no check
knows, and the user's code gets the error when it uses that name.
"""

import sys
import types
from collections.abc import Container, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final, final, override

_PLACEHOLDER: Final[Any] = getattr(types, "LazyImportType", None)
HAS_LAZY_IMPORTS: Final = _PLACEHOLDER is not None
LAZY_NAMES: Final[set[str]] = getattr(sys, "lazy_modules", set[str]())
"""The dotted names that `lazy` statements have mentioned. Python keeps this set up to date."""


def resolving(variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a view of a module's *variables* in which a lazy import has its value."""
    return _ResolvingView(variables) if HAS_LAZY_IMPORTS else variables


def lazy_target(value: object) -> str:
    """Return the dotted name that a placeholder stands for, or "" for any other value.

    This imports nothing. Only the `repr` of a placeholder, `<lazy_import 'a.b'>`, has the name.
    """
    return repr(value).split("'")[1] if type(value) is _PLACEHOLDER else ""


def import_eagerly(packages: Container[str]) -> None:
    """Undo `-X lazy_imports=all` for the loaded modules of *packages* and all that they load."""
    if not HAS_LAZY_IMPORTS or vars(sys)["get_lazy_imports"]() != "all":
        return
    done: set[str] = set()
    while left := [name for name in list(sys.modules) if name not in done]:
        done.update(left)
        for name in left:
            module = sys.modules.get(name)
            if name.partition(".")[0] in packages and module is not None:
                for variable, value in list(vars(module).items()):
                    if type(value) is _PLACEHOLDER:
                        with suppress(Exception):
                            getattr(module, variable)


@final
class _ResolvingView(Mapping[str, Any]):
    def __init__(self, variables: Mapping[str, Any]) -> None:
        self._variables = variables

    @override
    def __getitem__(self, name: str) -> Any:
        if name not in self._variables:
            return self._submodule(name)
        value = self._variables[name]
        if type(value) is _PLACEHOLDER:
            with suppress(Exception):
                return value.resolve()
        return value

    def _submodule(self, name: str) -> object:
        """Load the `models` of `lazy import shop.models`, for which `shop` has no placeholder."""
        package = self._variables.get("__name__")
        if type(package) is str and f"{package}.{name}" in LAZY_NAMES:
            with suppress(Exception):
                return getattr(sys.modules[package], name)
        raise KeyError(name)

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(list(self._variables))  # an import may add a variable

    @override
    def __len__(self) -> int:
        return len(self._variables)
