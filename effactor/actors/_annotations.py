"""Read the annotations of handlers: the message classes, and whether the reply type fits.

An annotation may be text (`from __future__ import annotations`), and may name
classes that are local to the function that defines the actor.
"""

from __future__ import annotations

import inspect
import sys
import types
import typing
from collections import ChainMap
from collections.abc import AsyncIterable
from typing import TYPE_CHECKING, Annotated, Any

from effactor._quoting import quoted
from effactor._type_hints import answer_of, fits, named, unaliased
from effactor.actors._message import Priority, declared

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping


def signature(function: Any) -> inspect.Signature:
    """Return the signature of a function, whose annotations may not be evaluable yet."""
    if sys.version_info >= (3, 14):
        import annotationlib

        unevaluated = annotationlib.Format.FORWARDREF  # pragma: no cover
        return inspect.signature(function, annotation_format=unevaluated)  # pragma: no cover
    return inspect.signature(function)


def evaluate(owner: type[Any], function: Any, annotation: Any) -> Any:
    """Evaluate an annotation that may be text.

    Args:
        function: The method it belongs to; None if it belongs to the class.

    Returns:
        What it means.

    Raises:
        NameError: If it is text with a name that is not known at run time.
    """
    if isinstance(annotation, typing.ForwardRef):
        annotation = annotation.__forward_arg__
    if not isinstance(annotation, str):
        return annotation
    source = inspect.unwrap(function) if function is not None else owner
    module = sys.modules[source.__module__]
    scope: dict[str, Any] = getattr(source, "__globals__", None) or vars(module)
    names = ChainMap[str, Any](*_enclosing(source.__qualname__, scope))
    try:
        return eval(annotation, scope, names)  # noqa: S307 - the class's own annotation
    except NameError:
        # A message class may be nested in the class of the actor.
        return eval(annotation, scope, ChainMap({}, dict(vars(owner)), *names.maps))  # noqa: S307


def _enclosing(qualname: str, scope: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the names of the running functions that *qualname* is local to, innermost first."""
    frame = sys._getframe(1)  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
    while True:
        function = f"{frame.f_code.co_qualname}.<locals>."
        if frame.f_globals is scope and qualname.startswith(function):
            yield frame.f_locals
        if frame.f_back is None:
            return
        frame = frame.f_back


def message_types(where: str, annotation: Any) -> Iterator[type[Any]]:
    """Yield the classes of messages in an annotation.

    Args:
        annotation: A class, a union of classes, a generic alias, a type alias, a
            new type or a type variable.

    Yields:
        Classes; of a generic message its class, of a type variable its bound.
    """
    for message_type, _ in with_priorities(where, annotation):
        yield message_type


def with_priorities(
    where: str, annotation: Any, priority: int | None = None
) -> Iterator[tuple[type[Any], int | None]]:
    """Yield the classes of messages in an annotation, each with the priority it states.

    Args:
        priority: What is stated around it; `Annotated[..., Priority(n)]` inside wins.

    Yields:
        Pairs of a class and its priority, None if there is none.
    """
    annotation = unaliased(annotation)
    origin: Any = typing.get_origin(annotation)
    members: tuple[Any, ...] = ()
    if annotation is None:
        yield types.NoneType, priority
    elif annotation is Any:
        yield object, priority
    elif isinstance(annotation, typing.TypeVar):
        bound = annotation.__bound__
        members = annotation.__constraints__ or (object if bound is None else bound,)
    elif origin in {typing.Union, types.UnionType}:
        members = typing.get_args(annotation)
    elif origin is Annotated:
        message, *notes = typing.get_args(annotation)
        for note in notes:
            priority = note.value if isinstance(note, Priority) else priority
        members = (message,)
    elif isinstance(origin, type):
        yield origin, priority
    elif isinstance(annotation, type):
        yield annotation, priority
    elif hasattr(annotation, "__supertype__"):
        members = (annotation.__supertype__,)
    else:
        raise TypeError(f"{where}: {quoted(annotation)} is not a message class")
    for member in members:
        yield from with_priorities(where, member, priority)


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
