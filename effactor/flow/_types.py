"""Read the input and output types of agents and functions, and compare them."""

from __future__ import annotations

import inspect
import typing
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, final

import effactor._type_hints as type_hints
from effactor.agents._agent import AgentActor
from effactor.agents._card import types_of


@final
@dataclass(frozen=True, slots=True)
class Halves:
    """What `zip` takes: a pair with a half for each, or one value for both."""

    left: Any
    right: Any


@final
@dataclass(frozen=True, slots=True)
class Shared:
    """What several flows take that get the same value."""

    takers: tuple[Any, ...]


@final
@dataclass(frozen=True, slots=True)
class Each:
    """What `zip_all` takes: a value for each flow."""

    takers: tuple[Any, ...]


def of_agent(agent: Any) -> tuple[Any, Any]:
    """Return the types of an agent's input and output.

    Returns:
        Both types; `Any` for what is not known.
    """
    made: Any = agent if isinstance(agent, type) else _hints(agent).get("return", Any)
    if not isinstance(made, type) or AgentActor not in made.__mro__:
        return Any, Any
    return types_of(made, AgentActor)


def of_function(function: Any) -> tuple[Any, Any]:
    """Return the types of a function's first argument and of its result.

    Returns:
        Both types; `Any` for what is not known.
    """
    if isinstance(function, type):
        return Any, function
    hints = _hints(function)
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except (TypeError, ValueError):
        return Any, hints.get("return", Any)
    takes = hints.get(parameters[0].name, Any) if parameters else Any
    answers = hints.get("return", Any)
    if origin_of(answers) is Generator:
        return takes, Any  # perhaps a do-block, perhaps a generator
    # What an `async def` returns has been awaited, and is not once more.
    awaited = inspect.iscoroutinefunction(function)
    return takes, answers if awaited else type_hints.answer_of(answers)


def _hints(function: Any) -> dict[str, Any]:
    try:
        return typing.get_type_hints(function)
    except Exception:  # whatever an annotation does that cannot be evaluated here
        return {}


def a_tuple(*kinds: Any) -> Any:
    """Return the type of a tuple of values of these types."""
    make: Any = tuple
    return make[kinds]


def origin_of(kind: Any) -> Any:
    """Return a generic type without its arguments; None for any other."""
    return typing.get_origin(kind)


def first_of(kind: Any) -> Any:
    """Return the type of the first part of a tuple; `Any` for what is none."""
    return typing.get_args(kind)[0] if origin_of(kind) is tuple else Any


def fits(given: Any, wanted: Any) -> bool:
    """Return whether a value of one type may stand where another is wanted.

    Returns:
        False only where it certainly may not.
    """
    match wanted:
        case Shared(takers):
            return all(fits(given, taker) for taker in takers)
        case Halves(left, right):
            parts = typing.get_args(given) if typing.get_origin(given) is tuple else ()
            if len(parts) == 2 and parts[1] is not Ellipsis:  # noqa: PLR2004 - a pair
                return fits(parts[0], left) and fits(parts[1], right)
            return fits(given, left) and fits(given, right)
        case Each(takers):
            parts = typing.get_args(given) if typing.get_origin(given) is tuple else ()
            if not parts or parts[-1] is Ellipsis:
                return True
            return len(parts) == len(takers) and all(map(fits, parts, takers))
        case _:
            return type_hints.fits(given, wanted)


def named(kind: Any) -> str:
    """Write a type as people do."""
    match kind:
        case Shared(takers):
            return " and ".join(dict.fromkeys(map(named, takers)))
        case Halves(left, right):
            return named(left) if left == right else f"tuple[{named(left)}, {named(right)}]"
        case Each(takers):
            return f"tuple[{', '.join(map(named, takers))}]"
        case _:
            return type_hints.named(kind)
