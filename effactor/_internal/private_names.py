"""`PrivateNames`: the one way to check that another library still has the private names we use.

Most of them would not raise an error if they were renamed: a method that is overridden or replaced
is just not called any more, and `getattr` returns its default. So a module that uses such names
says so in its docstring, lists them, and checks the list before the first use.

A list has only what each supported release has. A name that only some releases have is checked
only in those. Two kinds of names are in no list:

* Those that their library documents, such as `sys._getframe`, `os._exit`, `_replace` of a named
  tuple, and the flag `_asyncio_future_blocking`.
* Those that are not worth a refusal, such as one that only improves a report. The module says what
  happens without them.

`make test-newest` tries the newest release of each library.

Rejected: looking for uses of a name in the functions that a library has at the moment. Tests and
monitoring tools replace them. The compiled module is read instead.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Sequence
from functools import cache
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import CodeType
from typing import TYPE_CHECKING, Final, NamedTuple, cast, final

if TYPE_CHECKING:
    from importlib.abc import InspectLoader

PYTHON: Final = "Python"
"""Stands for the standard library."""


class Defined(NamedTuple):
    """A name that a module or class must have.

    Attributes:
        owner: The module; or the module, a colon, and the class.
        arguments: For a function that we call or replace: how many it takes, with `self`.
    """

    owner: str
    name: str
    arguments: int | None = None

    def problem(self) -> str:
        """Say what differs; empty if nothing does."""
        full_name = f"{self.owner.replace(':', '.')}.{self.name}"
        module, _, cls = self.owner.partition(":")
        try:
            owner = import_module(module)
            if cls:
                owner = getattr(owner, cls)
            found = getattr(owner, self.name)
        except (ImportError, AttributeError):
            return f"{full_name} is missing"
        if self.arguments is not None and not _takes(found, self.arguments):
            return f"{full_name} has other parameters"
        return ""


class Used(NamedTuple):
    """A name that a class or function must use: a field, a key, or a method that we override.

    Attributes:
        owner: The module that defines it, a colon, and the class or function.
    """

    owner: str
    name: str

    def problem(self) -> str:
        """Say what differs; empty if nothing does."""
        try:
            if self.name in _names_used_by(self.owner):
                return ""
        except (OSError, SyntaxError):
            return ""  # An application that was compiled to one file has no code to read.
        return f"{self.owner.replace(':', '.')} does not use {self.name}"


@final
class PrivateNames:
    """What a part of effactor needs of one library.

    Args:
        user: That part, as the error calls it.
        library: The name under which the library is installed, or `PYTHON`.
        way_out: What the error advises, if not the usual.
    """

    def __init__(self, user: str, library: str, *names: Defined | Used, way_out: str = "") -> None:
        self.library: Final = library
        self.names: Final = names
        self._user = user
        self._way_out = way_out or (
            f"Upgrade effactor, or use another release of {library} and report this message"
        )
        self._has_passed = False

    def check(self) -> None:
        """Raise `RuntimeError` unless all names are there. Only a success is remembered."""
        if self._has_passed:
            return
        problems = self.problems()
        if problems:
            raise RuntimeError(self.explain(problems))
        self._has_passed = True

    def problems(self) -> list[str]:
        """Say of each name that differs how it does."""
        return [problem for name in self.names if (problem := name.problem())]

    def explain(self, problems: Sequence[str]) -> str:
        """Write the text of the error."""
        release = f"{self.library} {_version_of(self.library)}"
        return (
            f"{self._user} needs private names that differ in {release}: {'; '.join(problems)}. "
            f"{self._way_out}"
        )


def _version_of(library: str) -> str:
    from importlib import metadata  # Its import is slow, and only an error needs it.

    if library == PYTHON:
        return sys.version.split()[0]
    try:
        return metadata.version(library)
    except metadata.PackageNotFoundError:  # It has another name there, as psycopg2-binary has.
        return str(getattr(sys.modules.get(library), "__version__", "(of an unknown version)"))


def _takes(function: Callable[..., object], arguments: int) -> bool:
    try:
        inspect.signature(function).bind(*range(arguments))
    except TypeError:
        return False
    except ValueError:
        pass  # a function in C may have no signature
    return True


@cache
def _names_used_by(owner: str) -> frozenset[str]:
    """List the attributes, globals and strings in a function, or in the methods of a class."""
    module, _, name = owner.partition(":")
    names: set[str] = set()
    for code in _functions_of(module):
        if code.co_qualname.partition(".")[0] == name:
            names.update(code.co_names)
            names.update(each for each in code.co_consts if isinstance(each, str))
    return frozenset(names)


@cache
def _functions_of(module: str) -> list[CodeType]:
    try:
        imported = import_module(module)
    except ImportError:
        return []
    loader = cast("InspectLoader", imported.__loader__)
    if not hasattr(loader, "get_code"):  # as pytest's own loader, which imports its plugins
        loader = SourceFileLoader(module, str(imported.__file__))
    compiled = loader.get_code(module)
    if compiled is None:
        raise OSError(f"{module} is not written in Python")
    found = [compiled]
    for code in found:  # it grows meanwhile
        found.extend(each for each in code.co_consts if isinstance(each, CodeType))
    # The body of a class has the names that it defines, which is no use of them.
    return [code for code in found if code.co_flags & inspect.CO_OPTIMIZED]
