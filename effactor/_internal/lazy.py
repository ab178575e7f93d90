"""Names and modules that load at their first use.

They load late for two reasons: the packages of values must not import an interpreter, and
`import effactor` must be quick.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from types import GenericAlias


def public_names(
    module: str, homes: Mapping[str, str] | None = None, submodules: Iterable[str] = ()
) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Make `__getattr__` and `__dir__` for a module that has an `__all__`.

    Hide the call from type checkers, as in `if not TYPE_CHECKING:`. They know all names, and would
    accept any other name if they saw a `__getattr__`.

    Args:
        homes: Names that load at their first use, each with the module that defines it.
        submodules: Modules of the package that load at their first use as an attribute.
    """
    lazy_names = homes or {}
    submodule_names = frozenset(submodules)

    def load(name: str) -> object:
        if name in lazy_names:
            value = getattr(import_module(lazy_names[name]), name)
            vars(sys.modules[module])[name] = value
            return value
        if name in submodule_names:
            try:
                return import_module(f"{module}.{name}")
            except ImportError as error:
                # An extra is missing. `help` and `hasattr` expect an AttributeError.
                raise AttributeError(str(error), name=name, obj=sys.modules[module]) from error
        text = f"module {module!r} has no attribute {name!r}"
        raise AttributeError(text, name=name, obj=sys.modules[module])

    def names() -> list[str]:
        return sorted({*sys.modules[module].__all__, *submodule_names})

    return load, names


def lazy_module(name: str) -> object:
    """Return a proxy of a module, for annotations that cannot import it at run time.

    `typing.get_type_hints` must find each name in a public signature. A plain import is best. If
    it would make a cycle, be slow or need an extra, write `topics.Topic` in the annotation, and::

        if TYPE_CHECKING:
            from effactor import topics
        else:
            topics = lazy_module("effactor.topics")

    The module is imported when someone evaluates the annotation. Use the proxy for nothing else.
    """
    return _LazyModule(name)


class _LazyModule:
    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> object:
        # Tools such as doctest probe every global for names like `__wrapped__`.
        if attribute.startswith("_"):
            raise AttributeError(attribute)
        try:
            module = import_module(self._name)
        except ModuleNotFoundError:
            if self._name.startswith("effactor"):
                raise
            # It has the name of the real class, so that signatures in the docs look the same.
            return type(attribute, (NotInstalled,), {"__module__": self._name})
        return getattr(module, attribute)


class NotInstalled:
    """In type hints, a subclass replaces each class of an optional package that is missing."""

    def __class_getitem__(cls, arguments: object) -> GenericAlias:
        return GenericAlias(cls, arguments)
