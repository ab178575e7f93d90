"""The public names of a module: which `dir` shows, and which load at their first use.

Names load late for two reasons: the packages of values must not import an interpreter, and
`import effactor` must be quick.
"""

from __future__ import annotations

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping


def public_names(
    module: str, homes: Mapping[str, str] | None = None, submodules: Iterable[str] = ()
) -> tuple[Callable[[str], Any], Callable[[], list[str]]]:
    """Make `__getattr__` and `__dir__` for a module that has an `__all__`.

    Hide the call from type checkers, as in `if not TYPE_CHECKING:`. They know all names, and would
    take any other name for `Any`.

    Args:
        homes: Names that load at their first use, each with the module that has it.
    """
    late, parts = homes or {}, frozenset(submodules)

    def load(name: str) -> Any:
        if name in late:
            home = import_module(late[name])
            value = getattr(home, name)
            # Reprs, tracebacks and the docs show the public module. A home with an `__all__` is a
            # public module itself, and has set this already.
            if not hasattr(home, "__all__"):
                value.__module__ = module
            vars(sys.modules[module])[name] = value
            return value
        if name in parts:
            try:
                return import_module(f"{module}.{name}")
            except ImportError as error:  # of an extra: `help` and `hasattr` expect this class
                raise AttributeError(str(error), name=name, obj=sys.modules[module]) from error
        text = f"module {module!r} has no attribute {name!r}"
        raise AttributeError(text, name=name, obj=sys.modules[module])

    def names() -> list[str]:
        return sorted({*sys.modules[module].__all__, *parts})

    return load, names
