"""Stable module names for classes and functions, for stored values, traces and errors.

We leave `__module__` pointing to the defining module, because `inspect.getsource` and
`typing.get_type_hints` need that. But it is not stable: effactor's private modules may move, and a
script is `__main__` only in its own process. So anything that outlives a process, or is shown to
users, gets its module name from here. Only public errors have their `__module__` changed; see
`errors.py`.
"""

import re
import sys
from collections.abc import Callable, Collection, Mapping
from functools import lru_cache
from importlib import import_module
from inspect import CO_COROUTINE
from types import FrameType
from typing import Final, final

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


def second_copy_of_script() -> str | None:
    """Return the name under which the running script has also been imported, if it has."""
    script = sys.modules["__main__"]
    name = name_of_script(vars(script))
    imported = sys.modules.get(name)
    if imported is None or imported is script:
        return None
    # Under `python -m shop`, or a command such as `pytest`, the name is that of a package.
    files = {_module_in_file(str(vars(module).get("__file__"))) for module in (script, imported)}
    return name if len(files) == 1 else None


@final
class ScriptChoice:
    """Says which copy of the script a system works with, and so what a stored name in it means.

    A script that is also imported has each of its classes twice. With `uvicorn.run("main:app")`
    the imported copy does the work. If a module merely imports the script, `__main__` does.

    Attributes:
        prefers_import: Whether we have seen that the system works with the imported copy.
    """

    def __init__(self) -> None:
        self.prefers_import: bool = False

    def on_system_created(self) -> None:
        """Prefer the imported copy if its code is creating the system.

        If it does that for a coroutine of `__main__`, the system is still that of `__main__`. A
        system that is created at the top of a module belongs to that module, whoever imports it.
        """
        name = second_copy_of_script()
        frame: FrameType | None = None if name is None else sys._getframe()
        while frame is not None:
            module = frame.f_globals.get("__name__")
            if module == "__main__" and frame.f_code.co_flags & CO_COROUTINE:
                self.prefers_import = False
                return
            self.prefers_import |= module == name
            frame = None if frame.f_code.co_name == "<module>" else frame.f_back

    def on_workflows_listed(self, modules: Collection[str]) -> None:
        """Prefer the copy that is among the *modules* of the system's workflows, if one is."""
        if "__main__" in modules:
            self.prefers_import = False
        elif second_copy_of_script() in modules:
            self.prefers_import = True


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
