"""Compare a handler's return annotation with the reply that its message declares."""

from __future__ import annotations

import inspect
import typing
from collections.abc import AsyncIterable
from typing import Any

from effactor._type_hints import answer_of, fits, named, unaliased
from effactor.actors._annotations import evaluate, signature
from effactor.actors._message import declared


def check_reply(owner: type[Any], name: str, function: Any, message_type: type[Any]) -> None:
    """Check that a handler's return type is the reply that its message declares.

    What cannot be decided at run time (type variables, protocols, names imported under
    TYPE_CHECKING) is left to the type checkers.
    """
    declaration = declared(message_type)
    annotation = signature(function).return_annotation
    if declaration.reply is Any or annotation is inspect.Signature.empty:
        return
    try:
        evaluated = evaluate(owner, function, annotation)
    except NameError:
        return
    streams = inspect.isasyncgenfunction(function)
    reply = _streamed(evaluated) if streams else answer_of(evaluated)
    if reply is not Any and not fits(reply, declaration.reply):
        raise TypeError(
            f"{owner.__qualname__}.{name} replies {named(reply)}, but {message_type.__name__} "
            f"declares {named(declaration.reply)}; change the handler's return annotation, or "
            f"the message to Message[{named(reply)}]"
        )


def _streamed(annotation: Any) -> Any:
    """Make list[T] of AsyncIterator[T] and AsyncGenerator[T, ...]: the reply to an ask."""
    annotation = unaliased(annotation)
    origin: Any = typing.get_origin(annotation)
    if isinstance(origin, type) and issubclass(origin, AsyncIterable):
        return list[typing.get_args(annotation)[0]]  # type: ignore[misc]  # a type made at run time
    return list
