"""Reads the source of a method's decorators, so that a class can be refused when it is defined.

We report only what the source shows. A decorator without source is accepted.
"""

import ast
import inspect
from collections.abc import Callable, Iterator, Mapping
from types import FunctionType
from typing import Any, NamedTuple

from effactor._internal.module_names import is_effactor_module
from effactor._internal.reader.functions import Function


class _Wrapper(NamedTuple):
    """The function that a decorator returns: its syntax tree, and the variables of its closure."""

    tree: ast.FunctionDef | ast.AsyncFunctionDef
    variables: Mapping[str, object]
    wrapped: Callable[..., Any]

    def calls_wrapped(self, call: ast.Call) -> bool:
        return isinstance(call.func, ast.Name) and self.value_of(call.func) is self.wrapped

    def value_of(self, node: ast.expr) -> object:
        """Return the value of a literal or of a variable of the closure, or else None."""
        if isinstance(node, ast.Name):
            return self.variables.get(node.id)
        return node.value if isinstance(node, ast.Constant) else None


def _read_wrapper(wrapper: object) -> _Wrapper | None:
    """Parse a function with `functools.wraps`. Return None for any other value."""
    if type(wrapper) is not FunctionType or "__wrapped__" not in vars(wrapper):
        return None
    function = Function.of(wrapper)
    tree = (
        None if is_effactor_module(str(wrapper.__globals__.get("__name__"))) else function.parse()
    )
    if tree is None:
        return None
    return _Wrapper(tree, function.free_variables, vars(wrapper)["__wrapped__"])


def supplied_arguments(function: object) -> set[object]:
    """Return the names of the parameters for which a decorator of *function* adds an argument."""
    names: set[object] = set()
    while type(function) is FunctionType:
        wrapper = _read_wrapper(function)
        # A wrapper that names more parameters than `self` may only pass those on.
        if wrapper is not None and function.__code__.co_argcount <= 1:
            added = {*_added_to_calls(wrapper), *_added_to_kwargs(wrapper)}
            names |= added - {*_read_keys(wrapper), *(k.arg for k in wrapper.tree.args.kwonlyargs)}
        function = vars(function).get("__wrapped__")
    return names


def _added_to_calls(wrapper: _Wrapper) -> Iterator[object]:
    """Yield the parameters that get `new` in `f(*args, db=new)` and in `f(self, new, *args)`."""
    rest = wrapper.tree.args.vararg
    nodes = list(ast.walk(wrapper.tree))
    mentions = [
        each for each in nodes if isinstance(each, ast.Name) and rest and each.id == rest.arg
    ]
    starred = [each.value for each in nodes if isinstance(each, ast.Starred)]
    # A wrapper that takes its `args` apart may pass one of them as a keyword.
    if not mentions or any(each not in starred for each in mentions):
        return
    for call in nodes:
        if not isinstance(call, ast.Call) or not wrapper.calls_wrapped(call):
            continue
        yield from (keyword.arg for keyword in call.keywords)
        match call.args:
            case [_, *added, ast.Starred()] if added:
                yield from _positional_parameters(wrapper.wrapped)[1 : 1 + len(added)]
            case _:
                pass


def _positional_parameters(function: Callable[..., Any]) -> tuple[str, ...]:
    inner = inspect.unwrap(function)
    if type(inner) is not FunctionType:
        return ()
    return inner.__code__.co_varnames[: inner.__code__.co_argcount]


def _added_to_kwargs(wrapper: _Wrapper) -> Iterator[object]:
    """Yield the keys in `kwargs[key] = ...` and `kwargs.setdefault(key, ...)`."""
    kwargs = getattr(wrapper.tree.args.kwarg, "arg", None)
    for node in ast.walk(wrapper.tree):
        match node:
            case ast.Subscript(ast.Name(name), key, ast.Store()) | ast.Call(
                ast.Attribute(ast.Name(name), "setdefault"), [key, *_]
            ) if name == kwargs and isinstance(text := wrapper.value_of(key), str):
                yield text
            case _:
                pass


def _read_keys(wrapper: _Wrapper) -> Iterator[object]:
    """Yield the keys whose values *wrapper* uses, as one does that only changes an argument."""
    for node in ast.walk(wrapper.tree):
        match node:
            case (
                ast.Subscript(_, key, ast.Load())
                | ast.AugAssign(ast.Subscript(_, key))
                | ast.Call(ast.Attribute(_, "get" | "pop"), [key, *_])
                | ast.Compare(key, [ast.In()])
            ) if isinstance(text := wrapper.value_of(key), str):
                yield text
            case _:
                pass


def returns_result_unchanged(wrapper: object) -> bool:
    """Return whether each `return` of a decorator's *wrapper* has the wrapped function's result."""
    source = _read_wrapper(wrapper)
    if source is None:
        return False
    nodes = list(ast.walk(source.tree))

    def is_result(expression: ast.expr | None) -> bool:
        match expression:
            case ast.Call():
                return source.calls_wrapped(expression)
            case ast.Name(variable):
                return is_result(_only_call_assigned_to(variable, nodes))
            case _:
                return False

    returned = [node.value for node in nodes if isinstance(node, ast.Return)]
    return bool(returned) and all(map(is_result, returned))


def _only_call_assigned_to(variable: str, nodes: list[ast.AST]) -> ast.Call | None:
    """Return the call in `variable = call(...)`, unless the variable is also set elsewhere."""
    uses = [node for node in nodes if isinstance(node, ast.Name) and node.id == variable]
    targets = [node for node in uses if isinstance(node.ctx, ast.Store)]
    for node in nodes:
        if isinstance(node, ast.Assign) and node.targets == targets:
            return node.value if isinstance(node.value, ast.Call) else None
    return None
