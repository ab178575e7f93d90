"""Find the source of a user's function, and the values of the names that it uses."""

import ast
import linecache
import warnings
from collections.abc import Mapping
from contextlib import nullcontext, suppress
from inspect import getattr_static
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final, NamedTuple, Self

from effactor._internal.lazy_imports import resolving
from effactor._internal.module_names import is_effactor_module

UNKNOWN: Final = object()
"""The value of a name that only a call of the function could show."""
_MAX_DECORATORS: Final = 20


class Function(NamedTuple):
    """The code of a function, with its global and closure variables."""

    code: CodeType
    module_variables: dict[str, Any]
    free_variables: Mapping[str, object]

    @classmethod
    def of(cls, function: Any) -> Self:
        """Read *function* itself, even if it is the wrapper of a decorator."""
        code: CodeType = function.__code__
        free_variables: dict[str, object] = {}
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # the variable has no value yet
                free_variables[name] = cell.cell_contents
        return cls(code, function.__globals__, free_variables)

    def outer_value(self, name: str, default: object = UNKNOWN) -> object:
        """Return the value of a variable of the closure or of the module."""
        if name in self.code.co_freevars:
            return self.free_variables.get(name, UNKNOWN)
        return resolving(self.module_variables).get(name, default)

    def lines(self) -> list[str]:
        """Return the lines of the function's file, also from a zip file or a notebook, or []."""
        # Python 3.15 warns if it must ask a module for its source, and the module has no loader.
        variables = self.module_variables
        has_loader = getattr(variables.get("__spec__"), "loader", None) is not None
        return linecache.getlines(self.code.co_filename, variables if has_loader else None)

    def parse(self) -> ast.FunctionDef | ast.AsyncFunctionDef | None:
        """Return the definition, with the line numbers of its file, or None if it is not there.

        `inspect.getsource` finds the end with a tokenizer, and the bytecode tells it sooner.
        """
        lines = self.lines()
        start = self.code.co_firstlineno - 1
        end = max((last or 0 for _, last, _, _ in self.code.co_positions()), default=0)
        if not 0 <= start < end <= len(lines):
            return None
        margin = len(lines[start]) - len(lines[start].lstrip())
        # A closing bracket has no bytecode.
        while end < len(lines) and lines[end][: margin + 1].isspace():
            end += 1
        above = "\n" * (start - 1) + "if True:\n" if margin else "\n" * start
        source = above + "".join(lines[start:end])
        try:
            # The compiler has already warned of each invalid escape sequence.
            with warnings.catch_warnings(action="ignore") if "\\" in source else nullcontext():
                module = ast.parse(source)
        except SyntaxError, ValueError, RecursionError:
            return None
        for node in ast.walk(module):
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                return node if node.name == self.code.co_name else None
        return None


def users_function(definition: object) -> Function | None:
    """Read the function below any decorators. Return None for effactor's, or for another value."""
    for _ in range(_MAX_DECORATORS):
        if type(definition) is not FunctionType:
            break
        if "__wrapped__" not in vars(definition):
            is_ours = is_effactor_module(str(definition.__module__))
            return None if is_ours else Function.of(definition)
        definition = vars(definition)["__wrapped__"]
    return None


def attribute_of(holder: object, name: str) -> object:
    """Return an attribute as its module, class or instance stores it, or `UNKNOWN`."""
    if type(holder) is ModuleType:
        return resolving(vars(holder)).get(name, UNKNOWN)
    return getattr_static(holder, name, UNKNOWN)
