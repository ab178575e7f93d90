"""End a process after a number of steps, which is the same on a slow machine as on a quick one.

A step is a call of one of effactor's functions, or a round of a loop in effactor, in an application
or in its tests. We count by compiling a call of `__step__()` into those places.

Invariants:

* Each line keeps its number, and `__step__` is written in C, so it has no frame. Tracebacks and
  effactor's trace functions therefore see what they see for a user.
* An application's functions without a loop keep their bytecode, which effactor inspects.
* Counting bytecode is cached under a name of its own, so no other process loads it.

Rejected:

* Counting calls with `sys.settrace`. That takes 1.8 times as long, and effactor replaces the trace
  function while it analyzes a failure.
* Counting the steps of the simulator. A loop can spin within one of those.
"""

import ast
import builtins
import sys
import zlib
from collections.abc import Buffer, Callable, Generator, Sequence
from contextlib import contextmanager
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from itertools import chain, repeat
from pathlib import Path
from types import CodeType
from typing import TYPE_CHECKING, Final, override
from unittest.mock import patch

# pytest compiles the files of tests itself, and has no hook for changing them. See `_rewrite_test`:
# https://github.com/pytest-dev/pytest/blob/9.0.0/src/_pytest/assertion/rewrite.py
from _pytest.assertion import rewrite

if TYPE_CHECKING:
    import pytest

_STEP: Final = "__step__"
_LOOPS: Final = (ast.While, ast.For, ast.AsyncFor)
_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef)
_PACKAGES: Final = ("effactor", "effactor_interpreters")
_CACHE_SUFFIX: Final = f".steps-{zlib.crc32(Path(__file__).read_bytes()):x}.pyc"
"""The ending of cached files. It changes with this module, so that they are compiled again."""

_Places = tuple[
    type[ast.While | ast.For | ast.AsyncFor | ast.FunctionDef | ast.AsyncFunctionDef], ...
]


def _insert_steps(node: ast.AST, places: _Places) -> None:
    """Begin the body of each of the *places* with a step, but keep its docstring first."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):  # an expression contains no statement
            _insert_steps(child, places)
    if isinstance(node, places):
        step = ast.Expr(ast.Call(ast.Name(_STEP, ast.Load()), [], []))
        ast.fix_missing_locations(ast.copy_location(step, node.body[0]))
        has_docstring = isinstance(node, _FUNCTIONS) and ast.get_docstring(node) is not None
        node.body.insert(1 if has_docstring else 0, step)


def _own_cache(path: str) -> str:
    return path.removesuffix(".pyc") + _CACHE_SUFFIX if path.endswith(".pyc") else path


class _Loader(SourceFileLoader):
    def __init__(self, name: str, path: str, places: _Places) -> None:
        super().__init__(name, path)
        self._places = places

    # The base classes also accept a tree or a text, which an import never passes.
    @override
    def source_to_code(self, data: bytes, path: str, *_: object) -> CodeType:  # type: ignore[override]  # pyright: ignore[reportIncompatibleMethodOverride]
        tree = ast.parse(data, path)
        _insert_steps(tree, self._places)
        return compile(tree, path, "exec", dont_inherit=True)

    @override
    def get_data(self, path: str) -> bytes:
        return super().get_data(_own_cache(path))

    @override
    def set_data(self, path: str, data: Buffer, **options: int) -> None:
        super().set_data(_own_cache(path), data, **options)


class _Finder:
    """Gives the modules in one folder a loader that inserts steps."""

    def __init__(self, folder: Path, places: _Places) -> None:
        self._folder = folder
        self._places = places

    def find_spec(
        self, name: str, path: Sequence[str] | None, _target: object = None
    ) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path)
        if spec is None or not isinstance(spec.loader, SourceFileLoader):
            return None
        if not Path(spec.loader.path).is_relative_to(self._folder):
            return None
        spec.loader = _Loader(name, spec.loader.path, self._places)
        return spec


def count_steps_of_effactor() -> None:
    """Insert steps into all modules of effactor. Call this before any of them is imported."""
    setattr(builtins, _STEP, repeat(None).__next__)
    for package in _PACKAGES:
        assert package not in sys.modules, f"{package} was imported without steps"
        spec = find_spec(package)
        assert spec is not None
        folder = Path(str(spec.origin)).parent
        sys.meta_path.insert(0, _Finder(folder, (*_LOOPS, *_FUNCTIONS)))


@contextmanager
def counting_loops_in(folder: Path) -> Generator[None]:
    """Insert steps into the modules and tests of *folder* that are imported during the block."""
    rewrite_asserts = rewrite.rewrite_asserts

    def rewrite_test(tree: ast.Module, source: bytes, path: str, config: pytest.Config) -> None:
        rewrite_asserts(tree, source, path, config)
        if Path(path).is_relative_to(folder):
            _insert_steps(tree, _LOOPS)

    finder = _Finder(folder, _LOOPS)
    sys.meta_path.insert(0, finder)
    try:
        with patch.object(rewrite, "rewrite_asserts", rewrite_test):
            yield
    finally:
        sys.meta_path.remove(finder)


def call_after(steps: int, stop: Callable[[], object]) -> None:
    """Allow this process so many further steps, and call *stop* at each later step."""
    setattr(builtins, _STEP, chain(repeat(None, steps), iter(stop, object())).__next__)
