"""Names and modules that load at their first use.

They load late for two reasons: the packages of values must not import an interpreter, and
`import effactor` must be quick.
"""

import sys
import time
from collections.abc import Callable, Iterable, Mapping
from importlib import import_module
from types import GenericAlias
from typing import NamedTuple

from effactor._internal.arguments import import_optional


class Extra(NamedTuple):
    """An optional library: its package, its name in errors, and the extra that installs it."""

    package: str
    library: str
    name: str


class _NameInFrozenTime(str):
    """A name that `dir` has listed while freezegun was active. Reading it loads nothing.

    freezegun replaces `datetime`, and then reads each name that `dir` lists in each module. That
    would import all of effactor, whose tables of types would keep the fake class for good. See
    `_get_module_attributes` in https://github.com/spulec/freezegun/blob/1.5.5/freezegun/api.py
    This class can go once freezegun reads `vars(module)`.
    """

    __slots__ = ()


def public_names(
    module: str,
    homes: Mapping[str, str] | None = None,
    submodules: Iterable[str] = (),
    needs: Mapping[str, Extra] | None = None,
) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Return a lazy `__getattr__` and a `__dir__` for a module that defines `__all__`.

    Put the call under `if not TYPE_CHECKING:`. A type checker that sees a module-level
    `__getattr__` accepts every name, including misspelled ones.

    Args:
        homes: Maps each lazily loaded name to the module that defines it.
        submodules: Submodules to import when they are first accessed as attributes.
        needs: Maps a name to the extra without which it cannot be loaded. `dir` omits the name
            if that extra is missing, because `help` and completion would fail on it.
    """
    lazy_names = homes or {}
    submodule_names = frozenset(submodules)
    extras = needs or {}

    def load(name: str) -> object:
        if type(name) is _NameInFrozenTime:
            raise AttributeError(f"{module}.{name} is not loaded yet")
        if name in extras:
            import_optional(f"{module}.{name}", *extras[name])
        if name in lazy_names:
            value = getattr(import_module(lazy_names[name]), name)
            vars(sys.modules[module])[name] = value
            return value
        if name in submodule_names:
            try:
                return import_module(f"{module}.{name}")
            except ImportError as error:
                # The submodule needs an optional dependency that is not installed. Convert the
                # error to an `AttributeError`, because any other exception would break `help` and
                # `hasattr`.
                raise AttributeError(str(error), name=name, obj=sys.modules[module]) from error
        text = f"module {module!r} has no attribute {name!r}"
        raise AttributeError(text, name=name, obj=sys.modules[module])

    def names() -> list[str]:
        from importlib.util import find_spec  # imported late, to keep `import effactor` fast

        variables = vars(sys.modules[module])
        public: set[str] = {*variables["__all__"], *(submodule_names & variables.keys())}
        public -= {name for name, extra in extras.items() if not find_spec(extra.package)}
        if getattr(time.time, "__module__", None) == "freezegun.api":
            return sorted(map(_NameInFrozenTime, public))
        return sorted(public)

    return load, names


def lazy_module(name: str) -> object:
    """Return a proxy for a module that annotations refer to, but that we cannot import yet.

    `typing.get_type_hints` must find each name in a public signature. A plain import is best. If
    it would make a cycle, be slow or need an extra, write `topics.Topic` in the annotation, and::

        if TYPE_CHECKING:
            from effactor import topics
        else:
            topics = lazy_module("effactor.topics")

    The module is imported when someone evaluates the annotation. To call a function of such a
    module, import it in the calling function, unless that function is too frequent for an import.
    """
    return _LazyModule(name)


class _LazyModule:
    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> object:
        # Do not import the module for a name with a leading underscore. Tools such as doctest probe
        # every global for names like `__wrapped__`.
        if attribute.startswith("_"):
            raise AttributeError(attribute)
        try:
            module = import_module(self._name)
        except ModuleNotFoundError:
            if self._name.startswith("effactor"):
                raise
            # The optional package is not installed, so return a placeholder class. It has the real
            # class's name, so that signatures in the docs look the same.
            return type(attribute, (NotInstalled,), {"__module__": self._name})
        value = getattr(module, attribute)
        setattr(self, attribute, value)  # so that the next use does not come here
        return value


class NotInstalled:
    """Base class of the placeholders that type hints use for classes of a missing package."""

    def __class_getitem__(cls, arguments: object) -> GenericAlias:
        return GenericAlias(cls, arguments)
