"""Inspect the function of an agent without calling it."""

from __future__ import annotations

import ast
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator
from functools import partial
from inspect import (
    getclosurevars,
    getsource,
    isasyncgenfunction,
    iscoroutinefunction,
    isroutine,
    signature,
    unwrap,
)
from textwrap import dedent
from types import SimpleNamespace
from typing import Any, Final, get_args, get_origin, get_type_hints

from effactor._quoting import quoted
from effactor.stream_agents._streams import StreamT
from effactor.stream_agents._tables import Table, WindowedTable

_STREAMS: Final[dict[str, Any]] = {
    each.__name__: each for each in (AsyncIterable, AsyncIterator, AsyncGenerator, StreamT)
}


def check_parameter(where: str, function: Any) -> None:
    """Refuse a function that cannot be called with a stream."""
    try:
        signature(function).bind(None)
    except TypeError as error:
        raise TypeError(
            f"{where}: the function must have one parameter, the stream ({error})"
        ) from None


def yields(where: str, function: Any) -> bool:
    """Tell whether an async function is a generator."""
    called: Any = function
    if not isroutine(function) and not isinstance(function, partial):
        called = type(function).__call__
    called = unwrap(called)
    if not isasyncgenfunction(called) and not iscoroutinefunction(called):
        raise TypeError(f"{where}: the function must be `async def`, got {quoted(function)}")
    return isasyncgenfunction(called)


def types_of(function: Any) -> list[Any]:
    """List the types of the events that a function takes and of what it yields, if it says them."""
    found: list[Any] = []
    for annotation in getattr(function, "__annotations__", {}).values():
        # Each alone: others may have names that only type checkers import.
        alone: Any = SimpleNamespace(__annotations__={"it": annotation})
        try:
            hint = get_type_hints(alone, function.__globals__, _STREAMS)["it"]
        except (AttributeError, NameError, TypeError):
            continue
        if get_origin(hint) in _STREAMS.values():
            found.append(get_args(hint)[0])
    return found


def needs_order(function: Any) -> str | None:
    """Return what the code of a function does for which events must come in order, if it shows."""
    try:
        definition = ast.parse(dedent(getsource(function)))
        known = getclosurevars(function)
        stream = next(iter(signature(function).parameters))
    except (OSError, SyntaxError, TypeError, ValueError):
        return None
    for node in ast.walk(definition):
        if isinstance(node, ast.Attribute) and node.attr in {"group_by", "through"}:
            if _root(node) == stream:
                return node.attr
        elif isinstance(node, ast.Subscript) and not isinstance(node.ctx, ast.Load):
            name = _root(node)
            changed = known.nonlocals.get(name, known.globals.get(name))
            if isinstance(changed, Table | WindowedTable):
                return f"a change of {changed!r}"
    return None


def _root(node: Any) -> str:
    """Return the name with which an expression such as `stream.map(f).through` begins."""
    while not isinstance(node, ast.Name):
        node = getattr(node, "value", None) or getattr(node, "func", None)
        if node is None:
            return ""
    return node.id
