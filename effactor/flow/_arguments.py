"""Check the arguments of the functions and methods that make flows."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.agents._agent import AgentActor
from effactor.flow._flow import Flow

if TYPE_CHECKING:
    from collections.abc import Iterable

    from typing_extensions import TypeIs

INSTEAD: Final = {
    "pure": "agent",
    "map": "flat_map",
    "flat_map": "flat_map",
    "filter": "guard",
    "and_then": "tap",
    "recover": "recover_with",
}
"""Of methods that take a function: the one that does the same with an agent or a flow."""


def is_flow(value: object) -> TypeIs[Flow[Any, Any]]:
    """Return whether *value* is a flow."""
    return isinstance(value, Flow)


def is_agent(value: object) -> bool:
    """Return whether *value* is an agent's class."""
    return isinstance(value, type) and issubclass(value, AgentActor)


def lacks(factory: Any) -> str | None:
    """Return the first argument that a call without arguments lacks; None if none is known."""
    inherited: Any = AgentActor
    if getattr(factory, "__init__", None) is inherited.__init__:
        return None  # the usual case, much faster
    try:
        parameters = inspect.signature(factory).parameters.values()
    except (TypeError, ValueError):
        return None
    free = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
    needed = (each for each in parameters if each.default is each.empty and each.kind not in free)
    return next((each.name for each in needed), None)


def a_factory(where: str, value: Any) -> Any:
    """Return *value* if it makes something without arguments."""
    lacking = lacks(value)
    if lacking is None:
        return value
    name = getattr(value, "__name__", None) or quoted(value)
    makes_none = f" if it makes an agent, or else map({name}) or pure({name})"
    raise TypeError(
        f"{where}: {name} needs the argument {lacking!r}, but agents are created without any; "
        f"write lambda: {name}(...){'' if isinstance(value, type) else makes_none}"
    )


def a_flow(where: str, argument: str, value: Any) -> Flow[Any, Any]:
    """Return *value* if it is a flow."""
    if is_flow(value):
        return value
    hint = ""
    if is_agent(value):
        hint = f"; write agent({value.__name__})"
    elif callable(value):
        hint = f"; write pure({value.__name__ if isinstance(value, type) else 'function'})"
    raise TypeError(f"{where}: {argument} must be a Flow, got {quoted(value)}{hint}")


def all_flows(where: str, flows: Iterable[Any], least: int = 1) -> tuple[Flow[Any, Any], ...]:
    """Return *flows* if they are flows, and at least *least*."""
    given = tuple(flows)
    if len(given) == 1 and isinstance(given[0], list | tuple):
        raise TypeError(
            f"{where}: expected flows as separate arguments, got a collection; write *flows"
        )
    if len(given) < least:
        plural = "s" if least > 1 else ""
        raise ValueError(f"{where}: expected at least {least} flow{plural}, got {len(given)}")
    return tuple(a_flow(where, f"flows[{index}]", flow) for index, flow in enumerate(given))


def a_function(where: str, argument: str, value: Any, result: str) -> Any:
    """Return *value* if it is a function; *result* says in words what it must return."""
    if callable(value) and not is_agent(value):
        return value
    hint = ""
    if where in INSTEAD and is_flow(value):
        hint = f"; {INSTEAD[where]} takes a flow"
    elif where in INSTEAD and is_agent(value):
        made = f"agent({value.__name__})"
        hint = f"; write {made if where == 'pure' else f'{INSTEAD[where]}({made})'}"
    raise TypeError(
        f"{where}: {argument} must be a function that returns {result}, got {quoted(value)}{hint}"
    )


def cases(mapping: Mapping[Any, Any]) -> tuple[tuple[type[Any], Flow[Any, Any]], ...]:
    """Return the pairs of a mapping of types to flows."""
    check_type("branch", "mapping", mapping, Mapping, "a dict of types and flows")
    if not mapping:
        raise ValueError("branch: mapping must not be empty")
    pairs: list[tuple[type[Any], Flow[Any, Any]]] = []
    for kind, flow in mapping.items():
        check_type("branch", "the keys of mapping", kind, type, "types")
        try:
            isinstance(None, kind)
        except TypeError as error:
            raise TypeError(
                f"branch: the keys of mapping must be types for isinstance, got {quoted(kind)}: "
                f"{error}"
            ) from None
        pairs.append((kind, a_flow("branch", f"mapping[{kind.__name__}]", flow)))
    return tuple(pairs)
