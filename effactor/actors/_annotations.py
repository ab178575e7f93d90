"""Read the annotations of handlers: the types of their messages, priorities and replies.

An annotation may be text (`from __future__ import annotations`), and may name
classes that are local to the function that defines the actor.
"""

import inspect
import sys
import types
import typing
from collections import ChainMap
from collections.abc import AsyncIterable, Iterator, Mapping
from typing import Annotated, Any, NamedTuple, Never, NoReturn

from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._generators import streams
from effactor.actors._message import Priority, declaration_of
from effactor.programs._type_hints import fits, format_type, result_type_of


class MessageType(NamedTuple):
    """A message class and its declared priority, which is None if it has none."""

    cls: type[Any]
    priority: int | None


MessageTypes = tuple[MessageType, ...]


def message_parameter(function: Any) -> inspect.Parameter | None:
    """Return the parameter of a method that takes the message; None if there is none."""
    parameters = list(signature(function).parameters.values())
    positional = [
        parameter
        for parameter in parameters
        if parameter.kind in {parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD}
    ]
    if len(positional) > 1:
        return positional[1]  # the first is `self`
    for parameter in parameters:
        if parameter.kind is parameter.VAR_POSITIONAL:
            return parameter
    return None


def annotated_types(
    where: str, cls: type[Any], function: Any, parameter: inspect.Parameter | None
) -> MessageTypes:
    """Return the message classes in a parameter's annotation, with their priorities."""
    if parameter is None or parameter.annotation is parameter.empty:
        what = "the message" if parameter is None else repr(parameter.name)
        raise TypeError(
            f"@handler: {where} does not say which message it handles; annotate "
            f"{what}, or write @handler(MessageType)"
        )
    try:
        annotation = evaluate(cls, function, parameter.annotation)
    except NameError as error:
        raise TypeError(
            f"@handler: {where}: cannot evaluate the annotation {text(parameter.annotation)} "
            f"({error}); import the name at run time, not only under TYPE_CHECKING, or write "
            "@handler(MessageType)"
        ) from None
    return _require_message_types(where, annotation)


def text(annotation: object) -> str:
    """Format an unevaluated annotation for an error message."""
    if isinstance(annotation, typing.ForwardRef):
        annotation = annotation.__forward_arg__
    return repr(annotation)


def evaluate(owner: type[Any], function: Any, annotation: Any) -> Any:
    """Evaluate a string annotation. Any other annotation is returned unchanged.

    Args:
        function: The annotated method, or None if the annotation is on the class *owner* itself.

    Raises:
        NameError: If the annotation uses a name that is not defined at run time.
    """
    if isinstance(annotation, typing.ForwardRef):
        annotation = annotation.__forward_arg__
    if not isinstance(annotation, str):
        return annotation
    source = inspect.unwrap(function) if function is not None else owner
    module = sys.modules[source.__module__]
    scope: dict[str, Any] = getattr(source, "__globals__", None) or vars(module)
    names = ChainMap[str, Any](*_enclosing_locals(source.__qualname__, scope))
    try:
        return eval(annotation, scope, names)  # noqa: S307 - the class's own annotation
    except NameError:
        # Try the actor class's namespace too, because the message class may be nested in it.
        return eval(annotation, scope, ChainMap({}, dict(vars(owner)), *names.maps))  # noqa: S307


def _enclosing_locals(qualname: str, scope: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the locals of each running function that encloses *qualname*, innermost first."""
    # `sys._getframe` is documented. We need it as long as we inspect the stack:
    # https://docs.python.org/3/library/sys.html#sys._getframe
    frame = sys._getframe(1)
    while True:
        function = f"{frame.f_code.co_qualname}.<locals>."
        if frame.f_globals is scope and qualname.startswith(function):
            yield frame.f_locals
        if frame.f_back is None:
            return
        frame = frame.f_back


def message_types(where: str, annotation: Any) -> Iterator[type[Any]]:
    """Yield the message classes in an annotation.

    The annotation may be a class, a union, a generic alias, a type alias, a `NewType` or a type
    variable. `Box[int]` yields `Box`, and a type variable yields its bound.
    """
    for message_type, _ in _require_message_types(where, annotation):
        yield message_type


def _require_message_types(where: str, annotation: Any) -> MessageTypes:
    """Return the message classes in *annotation*. Raise `TypeError` if there are none."""
    found = tuple(with_priorities(where, annotation))
    if not found:
        raise TypeError(f"{where}: {quoted(annotation)} is not a message class")
    return found


def with_priorities(
    where: str, annotation: Any, priority: int | None = None
) -> Iterator[MessageType]:
    """Yield the message classes in an annotation, each with its declared priority.

    Args:
        priority: The default for classes that are not wrapped in `Annotated[..., Priority(n)]`.
    """
    annotation = unaliased(annotation)
    if annotation is Never or annotation is NoReturn:
        return
    origin: Any = typing.get_origin(annotation)
    members: tuple[Any, ...] = ()
    if annotation is None:
        yield MessageType(types.NoneType, priority)
    elif annotation is Any:
        yield MessageType(object, priority)
    elif isinstance(annotation, typing.TypeVar):
        bound = object if annotation.__bound__ is None else annotation.__bound__
        members = annotation.__constraints__ or (bound,)
    elif origin in {typing.Union, types.UnionType}:
        members = typing.get_args(annotation)
    elif origin is Annotated:
        message, *notes = typing.get_args(annotation)
        for note in notes:
            if isinstance(note, Priority):
                priority = note.value
        members = (message,)
    elif isinstance(origin, type):
        yield MessageType(origin, priority)
    elif isinstance(annotation, type):
        yield MessageType(annotation, priority)
    elif hasattr(annotation, "__supertype__"):  # a `NewType`
        members = (annotation.__supertype__,)
    else:
        raise TypeError(f"{where}: {quoted(annotation)} is not a message class")
    for member in members:
        yield from with_priorities(where, member, priority)


def check_reply(owner: type[Any], name: str, function: Any, message_type: type[Any]) -> None:
    """Check that a handler's return annotation matches its message's declared reply type.

    We leave to type checkers the cases that cannot be decided at run time: type variables,
    protocols, and names imported under TYPE_CHECKING.
    """
    declaration = declaration_of(message_type)
    if declaration.reply is Any:
        return
    try:
        reply = annotated_reply(owner, function)
    except NameError:
        return
    if reply is not Any and not fits(reply, declaration.reply):
        raise TypeError(
            f"{owner.__qualname__}.{name} replies {format_type(reply)}, but "
            f"{message_type.__name__} declares {format_type(declaration.reply)}; change the "
            f"handler's return annotation, or the message to Message[{format_type(reply)}]"
        )


def annotated_reply(owner: type[Any], function: Any) -> Any:
    """Return the type of the reply that a handler's return annotation states, or else `Any`.

    Raises:
        NameError: If the annotation uses a name that is not defined at run time.
    """
    annotation = signature(function).return_annotation
    if annotation is inspect.Signature.empty:
        return Any
    evaluated = evaluate(owner, function, annotation)
    items = _stream_as_list(evaluated) if streams(function) else None
    if items is not None:
        return items
    # A decorator of an async generator may return something else, such as the number of its items.
    return list if inspect.isasyncgenfunction(function) else result_type_of(evaluated)


def _stream_as_list(annotation: Any) -> Any:
    """Convert `AsyncIterator[T]` or `AsyncGenerator[T, ...]` to `list[T]`, and others to None.

    A plain ask of a streaming handler returns all items as a list.
    """
    annotation = unaliased(annotation)
    origin: Any = typing.get_origin(annotation) or annotation
    if not (isinstance(origin, type) and issubclass(origin, AsyncIterable)):
        return None
    arguments = typing.get_args(annotation)
    return list.__class_getitem__(arguments[0]) if arguments else list
