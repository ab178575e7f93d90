"""`PrivateNames`: the one way to check that another library still has the private names we use.

If a library renames a private name, our code usually fails silently: a method that we override or
replace is just no longer called, and `getattr` returns its default. So a module that uses private
names says so in its docstring, lists them, and checks the list before the first use.

A list contains only names that every supported release has. A name that only some releases have is
checked only for those releases. Two kinds of names are not listed:

* Names that their library documents, such as `sys._getframe`, `os._exit`, a named tuple's
  `_replace`, and the flag `_asyncio_future_blocking`.
* Names whose absence does not justify an error, for example because they only improve a report.
  The module that uses them says what happens without them.

`make test-newest` tries the newest release of each library.

Rejected: searching the library's live function objects for uses of a name. Tests and monitoring
tools replace those functions, so we read the compiled module instead.
"""

import inspect
import sys
from collections.abc import Callable, Sequence
from functools import cache
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import CodeType
from typing import TYPE_CHECKING, Final, NamedTuple, cast, final

from effactor._internal.lazy_annotations import signature

if TYPE_CHECKING:
    from importlib.abc import InspectLoader

PYTHON: Final = "Python"
"""The `library` argument of `PrivateNames` for names in the standard library."""


class Defined(NamedTuple):
    """A name that another library's module or class must define.

    Attributes:
        owner: `"module"` or `"module:Class"`.
        arguments: If the name is a function that we call or replace, the number of positional
            arguments that it must accept, including `self`.
    """

    owner: str
    name: str
    arguments: int | None = None

    def problem(self) -> str:
        """Return an error text if the name is missing or its signature has changed, else ""."""
        full_name = f"{self.owner.replace(':', '.')}.{self.name}"
        module, _, cls = self.owner.partition(":")
        try:
            owner = import_module(module)
            if cls:
                owner = getattr(owner, cls)
            found = getattr(owner, self.name)
        except ImportError, AttributeError:
            return f"{full_name} is missing"
        if self.arguments is not None and not _accepts_arguments(found, self.arguments):
            return f"{full_name} has other parameters"
        return ""


class Used(NamedTuple):
    """A name that must appear in the code of another library's class or function.

    Use it to check for instance attributes, dict keys, and calls of methods that we override.

    Attributes:
        owner: `"module:Class"` or `"module:function"`.
    """

    owner: str
    name: str

    def problem(self) -> str:
        """Return an error text if the library's code no longer uses the name, else ""."""
        try:
            if self.name in _names_used_by(self.owner):
                return ""
        except OSError, SyntaxError:
            # Skip the check if we cannot read the code, as in an application bundled into one file.
            return ""
        return f"{self.owner.replace(':', '.')} does not use {self.name}"


@final
class PrivateNames:
    """The private names that one effactor feature needs from one library.

    Args:
        user: The name of the feature, for the error message.
        library: The library's distribution name, or `PYTHON` for the standard library.
        way_out: Advice that replaces the default advice in the error message.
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
        """Raise `RuntimeError` if a name is missing or has changed. A passed check is cached."""
        if self._has_passed:
            return
        problems = self.problems()
        if problems:
            raise RuntimeError(self.explain(problems))
        self._has_passed = True

    def problems(self) -> list[str]:
        """Return an error text for each name that is missing or has changed."""
        return [problem for name in self.names if (problem := name.problem())]

    def explain(self, problems: Sequence[str]) -> str:
        """Build the error message from *problems*, the library's version and our advice."""
        release = f"{self.library} {_version_of(self.library)}"
        return (
            f"{self._user} needs private names that differ in {release}: {'; '.join(problems)}. "
            f"{self._way_out}"
        )


def _version_of(library: str) -> str:
    from importlib import metadata  # slow to import, and needed only for error messages

    if library == PYTHON:
        return sys.version.split()[0]
    try:
        return metadata.version(library)
    except metadata.PackageNotFoundError:
        # The library is installed under a different name, such as psycopg2-binary.
        return str(getattr(sys.modules.get(library), "__version__", "(of an unknown version)"))


def _accepts_arguments(function: Callable[..., object], arguments: int) -> bool:
    try:
        signature(function).bind(*range(arguments))
    except TypeError:
        return False
    except ValueError:
        pass  # a function in C may have no signature
    return True


@cache
def _names_used_by(owner: str) -> frozenset[str]:
    """Return the attribute names, global names and string constants in *owner*'s bytecode.

    *owner* is `"module:function"` or `"module:Class"`. For a class, all methods are searched.
    """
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
    # Some loaders cannot return a module's bytecode, such as pytest's loader for plugins.
    if not hasattr(loader, "get_code"):
        loader = SourceFileLoader(module, str(imported.__file__))
    compiled = loader.get_code(module)
    if compiled is None:
        raise OSError(f"{module} is not written in Python")
    found = [compiled]
    for code in found:  # the loop also visits the nested code objects that it appends
        found.extend(each for each in code.co_consts if isinstance(each, CodeType))
    # Keep only functions. A class body mentions every name that it defines, and a definition must
    # not count as a use.
    return [code for code in found if code.co_flags & inspect.CO_OPTIMIZED]
