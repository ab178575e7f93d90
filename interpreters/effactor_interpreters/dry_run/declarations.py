"""Read from annotations what functions, effects and factories of actors return."""

from __future__ import annotations

import typing
from collections.abc import Awaitable
from functools import partial
from typing import TYPE_CHECKING, Any

from effactor._type_hints import arguments_of
from effactor.programs._effect import Effect

if TYPE_CHECKING:
    from collections.abc import Callable


def effect_answer(effect: Any) -> Any:
    """Return the type of an effect's result."""
    return (arguments_of(effect.__class__, Effect) or (Any,))[0]


def call_answer(function: Callable[..., Any]) -> Any:
    """Return the type that a function says it returns.

    Returns:
        The annotation, inside `Awaitable` and the like; `Any` if there is none.
    """
    while isinstance(function, partial):
        function = function.func
    if isinstance(function, type):
        return function
    target = function if hasattr(function, "__qualname__") else type(function).__call__
    try:
        annotation = typing.get_type_hints(target).get("return", Any)
    except Exception:  # an annotation may name what is only imported for type checkers
        return Any
    origin = typing.get_origin(annotation)
    if isinstance(origin, type) and issubclass(origin, Awaitable):
        return typing.get_args(annotation)[-1]
    return annotation


def actor_name(factory: Any) -> str:
    """Name the class of the actors that a factory makes."""
    while isinstance(factory, partial):
        factory = factory.func
    cls = factory if isinstance(factory, type) else call_answer(factory)
    return cls.__name__ if isinstance(cls, type) and cls is not Any else "Actor"
