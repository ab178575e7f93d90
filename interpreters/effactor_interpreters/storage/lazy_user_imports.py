"""Loads what the user's modules import with `lazy`, because stored names are only looked up.

We load all of it before we read any value, so stored data does not choose what is imported. The
lazy imports of libraries stay as they are, like the imports inside their functions. Our checks of a
workflow or a handler also load the lazy imports that it mentions.

Rejected: loading the module that a stored name asks for, if some `lazy` statement mentions it. A
forged name would then choose, and the class may lie in a module that the lazy one imports.
"""

import sys
from types import ModuleType

from effactor._internal.lazy_imports import HAS_LAZY_IMPORTS, LAZY_NAMES, resolving
from effactor._internal.module_names import is_effactor_module
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file

# How many modules and lazy names there were when we had last loaded everything. The names count,
# because a notebook can add a `lazy` statement without loading a module.
_loaded_at: tuple[int, int] | None = None


def load_lazy_imports() -> None:
    """Resolve the lazy imports of the user's modules, also of those that are loaded by that."""
    global _loaded_at  # noqa: PLW0603 - imports belong to the process
    while HAS_LAZY_IMPORTS and (count := (len(sys.modules), len(LAZY_NAMES))) != _loaded_at:
        for name, module in sys.modules.copy().items():
            if _is_users(name, module):
                _resolve_all(module)
        _loaded_at = count


def _is_users(name: str, module: object) -> bool:
    if type(module) is not ModuleType:  # to look into it could make it load itself
        return False
    file = vars(module).get("__file__")
    return name == "__main__" or (type(file) is str and is_user_file(file))


def _resolve_all(module: ModuleType) -> None:
    for variable, value in resolving(vars(module)).items():
        # `lazy import shop.models` binds only `shop`.
        is_package = type(value) is ModuleType and "__path__" in vars(value)
        is_stdlib_or_effactor = variable in sys.stdlib_module_names or is_effactor_module(variable)
        if is_package and not is_stdlib_or_effactor and value.__name__ == variable:
            for name in sorted(
                each for each in LAZY_NAMES.copy() if each.startswith(f"{variable}.")
            ):
                _load_submodules(value, name.split(".")[1:])


def _load_submodules(package: object, names: list[str]) -> None:
    for name in names:
        if type(package) is ModuleType:
            package = resolving(vars(package)).get(name)
