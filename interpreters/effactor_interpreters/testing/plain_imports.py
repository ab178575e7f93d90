"""`PlainImports`: keeps pytest from rewriting the `assert` statements of effactor itself.

pytest rewrites each module of a package that has a plugin. It then ignores the bytecode that the
installer has compiled, so the first simulated test in a new environment waits for seconds while
pytest parses 400 modules. Its own cache is also slower to read than Python's.

pytest's way out is a word in the docstring of each module, which it finds only after it has parsed
that module. So we need this finder until a plugin can exempt a whole package:
https://docs.pytest.org/en/stable/how-to/writing_plugins.html#assertion-rewriting
"""

import sys
from collections.abc import Sequence
from contextlib import suppress
from types import ModuleType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec

    import pytest

_OUR_MODULES: Final = ("effactor.", "effactor_interpreters.")


class PlainImports:
    """A finder for `sys.meta_path` that passes our modules to all finders but pytest's."""

    @classmethod
    def install(cls, config: pytest.Config) -> None:
        finder = cls()
        sys.meta_path.insert(0, finder)
        config.add_cleanup(finder._uninstall)

    def _uninstall(self) -> None:
        with suppress(ValueError):  # a test may have replaced the list
            sys.meta_path.remove(self)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        if not name.startswith(_OUR_MODULES):
            return None
        # Those before us have had their turn.
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            is_of_pytest = type(finder).__module__.startswith("_pytest.")
            if not is_of_pytest and (spec := finder.find_spec(name, path, target)) is not None:
                return spec
        return None
