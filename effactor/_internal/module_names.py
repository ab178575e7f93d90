"""Stable module names for classes and functions, for stored values, traces and errors.

We leave `__module__` pointing to the defining module, because `inspect.getsource` and
`typing.get_type_hints` need that. But it is not stable: effactor's private modules may move, and a
script is `__main__` only in its own process. So anything that outlives a process, or is shown to
users, gets its module name from here. Only public errors have their `__module__` changed; see
`errors.py`.
"""

import re
import sys
from collections.abc import Callable, Mapping
from functools import lru_cache
from importlib import import_module
from typing import Final

_DOTTED_NAME_IN_EFFACTOR: Final = re.compile(r"\b(effactor(?:_interpreters)?(?:\.\w+)+)\.(\w+)")

_EXPORTED_BY: Final = {
    "effactor.actors._task": "effactor.agents",
    "effactor.actors._task_events": "effactor.agents",
    "effactor.flow._mixture_steps": "effactor.moa",
    "effactor_interpreters.runtime.asking.channel": "effactor.streams",
}
"""Maps a private module to the public module from which users import its names. It lists only
modules that live outside of their public package, because lower-level code needs them too.
"""

_OTHER_FACES: Final = ("brokers", "durable", "hosts", "redis", "testing")
"""The modules beside `effactor.interpreters` that hand on names of `effactor_interpreters`."""


def module_of(definition: type[object] | Callable[..., object]) -> str:
    """Return a module name for *definition* that is valid in other processes and releases.

    For a private class of effactor, this is the enclosing public package, such as
    `effactor.schedules`.
    """
    module = public_module(definition.__module__, definition.__qualname__)
    return importable_module(public_package(module))


def is_effactor_module(module: str) -> bool:
    """Return whether a module is part of effactor or its interpreters."""
    return module.partition(".")[0] in {"effactor", "effactor_interpreters"}


def public_package(module: str) -> str:
    """Return the public package that contains one of effactor's modules.

    Modules outside of effactor are returned unchanged.
    """
    if not is_effactor_module(module):
        return module
    if module.startswith("effactor_interpreters"):
        return "effactor.interpreters"
    return module.partition("._")[0]


def importable_module(module: str) -> str:
    """Replace `"__main__"` with the name under which other processes can import the script.

    Any other module name is returned unchanged.
    """
    if module != "__main__":
        return module
    return name_of_script(vars(sys.modules["__main__"]))


def name_of_script(variables: Mapping[str, object]) -> str:
    """Return the importable name of the script with these global variables, or `"__main__"`."""
    name: str = getattr(variables.get("__spec__"), "name", "__main__")
    if name != "__main__":  # it was started with `python -m`
        return name.removesuffix(".__main__")
    return _module_in_file(str(variables.get("__file__") or "__main__"))


@lru_cache(maxsize=16)  # a store asks for each value that it writes
def _module_in_file(file: str) -> str:
    file_name = file.replace("\\", "/").rpartition("/")[2]
    # In the cache of bytecode, the file has a name such as "shop.cpython-311.pyc".
    return re.sub(r"(\.cpython-.*)?\.pyc?$", "", file_name)


def public_module(module: str, qualname: str) -> str:
    """Return the public effactor module that exports *qualname*, or *module* if none does."""
    if not is_effactor_module(module) or module not in sys.modules:
        return module
    return _exporting_module(module, qualname.partition(".")[0])


def with_public_modules(text: str) -> str:
    """Replace effactor's private module paths in *text* with the public ones.

    For example, `effactor.actors._ref.ActorRef` becomes `effactor.ActorRef`.
    """
    if "effactor" not in text:
        return text

    def public_name(match: re.Match[str]) -> str:
        module, name = match.groups()
        return f"{public_module(module, name)}.{name}"

    return _DOTTED_NAME_IN_EFFACTOR.sub(public_name, text)


@lru_cache(maxsize=1024)
def _exporting_module(module: str, name: str) -> str:
    if module in _EXPORTED_BY:
        return _EXPORTED_BY[module]
    for candidate in ("effactor", public_package(module)):
        exporter = import_module(candidate)
        if name not in getattr(exporter, "__all__", ()):
            continue
        # Check that the exported object really comes from *module*. Two packages may export
        # different objects under one name, such as `pure`.
        if getattr(getattr(exporter, name), "__module__", None) == module:
            return candidate
    if module.startswith("effactor_interpreters"):
        for face in _OTHER_FACES:
            # Read the table instead of the name, whose import may need an extra.
            if vars(import_module(f"effactor.{face}"))["_LAZY_NAMES"].get(name) == module:
                return f"effactor.{face}"
    return module
