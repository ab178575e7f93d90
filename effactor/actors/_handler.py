"""`@handler`, which marks a method as the handler of a message type, and reading its annotations.

An annotation may be text (`from __future__ import annotations`), and may name
classes that are local to the function that defines the actor.
"""

from __future__ import annotations

import inspect
import sys
import types
import typing
from collections import ChainMap
from collections.abc import AsyncIterable, AsyncIterator, Callable, Coroutine, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, Final, Never, Protocol, overload

from typing_extensions import TypeVar

from effactor._arguments import check_type
from effactor._lazy import lazy_module
from effactor._quoting import quoted
from effactor._type_hints import answer_of, fits, named, unaliased
from effactor.actors._message import Priority, Request, check_priority, declared
from effactor.programs._program import Program
from effactor.programs._typevars import E, M, R, T

if TYPE_CHECKING:
    from effactor import topics
else:
    topics = lazy_module("effactor.topics")


Fn = TypeVar("Fn", bound=Callable[..., Any])
S = TypeVar("S")

_MARK = "__effactor_handles__"
_ABSENT: Final[Any] = object()


@dataclass(frozen=True, slots=True)
class Mark:
    """The data that `@handler` stores on a method.

    Attributes:
        messages: The types of its messages, each with the priority that is stated for
            it; empty until it is read from the annotation.
        named: The type given to `@handler`, or None.
        when: Its guard, or None.
        priority: The priority given to `@handler`, or None.
        topic: The topic whose messages it receives, or None.
    """

    messages: tuple[tuple[type[Any], int | None], ...] = ()
    named: type[Any] | None = None
    when: Callable[..., Any] | None = None
    priority: int | None = None
    topic: topics.Topic[Any] | None = None


class HandlerOf(Protocol[M, R, E]):
    """Decorates a method that handles an `M` and returns an `R`."""

    @overload
    def __call__(
        self, function: Callable[[S, M], Coroutine[Any, Any, R]], /
    ) -> Callable[[S, M], Coroutine[Any, Any, R]]: ...
    @overload
    def __call__(
        self, function: Callable[[S, M], Program[R, E, Never]], /
    ) -> Callable[[S, M], Program[R, E, Never]]: ...
    @overload
    def __call__(
        self: HandlerOf[M, list[T], E], function: Callable[[S, M], AsyncIterator[T]], /
    ) -> Callable[[S, M], AsyncIterator[T]]: ...
    @overload
    def __call__(self, function: Callable[[S, M], R], /) -> Callable[[S, M], R]: ...


class PlainHandlerOf(Protocol[M]):
    """Decorates a method that handles an `M` that declares no reply."""

    def __call__(self, function: Callable[[S, M], R], /) -> Callable[[S, M], R]: ...


# A class that is a `Request` is a class too: the overloads overlap, and the first wins.
@overload
def handler(  # type: ignore[overload-overlap]
    message_type: type[Request[M, R, E]],
    /,
    *,
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> HandlerOf[M, R, E]: ...
@overload
def handler(
    message_type: type[M],
    /,
    *,
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> PlainHandlerOf[M]: ...
@overload
def handler(
    *,
    topic: topics.Topic[M],
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> PlainHandlerOf[M]: ...
@overload
def handler(function: Fn, /) -> Fn: ...
@overload
def handler(
    *, when: Callable[[Any, Any], bool] | None = None, priority: int | None = None
) -> Callable[[Fn], Fn]: ...
def handler(
    target: Any = _ABSENT,
    /,
    *,
    when: Callable[[Any, Any], bool] | None = None,
    priority: int | None = None,
    topic: topics.Topic[Any] | None = None,
) -> Any:
    """Mark a method as the handler of a message type.

    Without arguments, `@handler` reads the type from the annotation of the message parameter, which
    may be a union. `@handler(Get)` names the type; then type checkers compare the method's return
    type with the reply that `Get` declares. An `async def` with `yield` streams its reply. For a
    plain ask, the reply is the list of the items.

    Several methods may handle one message type if at most one of them has no guard. The guards are
    tried in the order of definition, a subclass before its bases. The method without a guard is
    last. If no guard returns true, the handler of a base class of the message gets the message,
    else `on_receive`, else the message is unhandled.

    Args:
        target: The method, or the class of the messages.
        when: The guard, a function of the actor and the message. It returns whether this handler
            takes the message. An exception of the guard counts as an exception of the handler.
        priority: The priority of these messages, by default 0. It is the same as `Annotated[...,
            Priority(n)]` in the annotation. See `Priority`.
        topic: A topic to which actors of the class subscribe when they start. The method must
            accept all message types of the topic. `Actor.subscriptions` has more options.

    Returns:
        The method, or a decorator for a method.

    Raises:
        TypeError: If an argument has a wrong type, or *when* does not take two arguments.
    """
    origin: Any = typing.get_origin(target)
    if isinstance(origin, type) and origin is not types.UnionType:
        target = origin  # dispatch goes by class: Fetch[int] is handled as Fetch
    if when is not None:
        _check_guard(when)
    if priority is not None:
        check_priority("@handler", "priority", priority)
    if topic is not None and not hasattr(topic, "partitions"):
        raise TypeError(
            f"@handler: topic must be a Topic such as topic(name, type), got {quoted(topic)}"
        )
    if target is _ABSENT or isinstance(target, type):
        named = None if target is _ABSENT else target

        def mark(function: Fn) -> Fn:
            _mark(function, Mark(named=named, when=when, priority=priority, topic=topic))
            return function

        return mark
    if callable(target):
        _mark(target, Mark(when=when, priority=priority))
        return target
    union = "; for a union write @handler without arguments and annotate the message"
    hint = "" if origin is None else union
    raise TypeError(f"@handler: expected a method or a message class, got {quoted(target)}{hint}")


def _mark(function: Any, mark: Mark) -> None:
    refuse_generator(getattr(function, "__qualname__", None) or quoted(function), function)
    setattr(function, _MARK, mark)


def _check_guard(when: Any) -> None:
    check_type("@handler", "when", when, Callable, "a function of the actor and the message")
    name = getattr(when, "__qualname__", None) or quoted(when)
    kinds = inspect.iscoroutinefunction, inspect.isasyncgenfunction, inspect.isgeneratorfunction
    if any(is_kind(when) for is_kind in kinds):
        raise TypeError(
            f"@handler: the guard {name} must be a plain function that returns True or False; "
            "ask and await in the handler"
        )
    try:
        parameters = signature(when)
    except (TypeError, ValueError):  # some builtins have none
        return
    try:
        parameters.bind(None, None)
    except TypeError:
        raise TypeError(
            f"@handler: the guard {name} must take the actor and the message, as in "
            f"when=lambda self, message: message.amount > 100"
        ) from None


def refuse_generator(where: str, function: Any) -> None:
    """Reject a generator function that is not a do-block."""
    if inspect.isgeneratorfunction(function):
        raise TypeError(f"@handler: {where} is a generator function; put @program below @handler")


def marked(function: Any) -> Mark | None:
    """Return what `@handler` noted on a function; None if it is not a handler."""
    if isinstance(function, staticmethod | classmethod):
        function = function.__wrapped__  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
    found: Mark | None = getattr(function, _MARK, None)
    return found


def completed(cls: type[Any], name: str, function: Any) -> Mark:
    """Return the mark of a handler, with its messages read from the annotation.

    Raises:
        TypeError: If the annotation does not say which messages it handles, or its
            priority is stated twice, differently.
    """
    mark = marked(function) or Mark()
    if not mark.messages:
        where = f"{cls.__qualname__}.{name}"
        # Noted, because the names may be out of reach when a subclass is made.
        mark = replace(mark, messages=tuple(_messages(where, cls, function, mark).items()))
        setattr(function, _MARK, mark)
    return mark


def _messages(where: str, cls: type[Any], function: Any, mark: Mark) -> dict[type[Any], int | None]:
    if mark.named is None:
        found = dict(annotated_types(where, cls, function, message_parameter(function)))
    else:
        try:
            stated = dict(annotated_types(where, cls, function, message_parameter(function)))
        except Exception:  # the type is named: what stands there need not be evaluable
            stated = {}
        found = {mark.named: stated.get(mark.named)}
    for message_type, priority in found.items():
        if mark.priority is not None and priority not in {None, mark.priority}:
            raise TypeError(
                f"@handler: {where} states the priority of {message_type.__name__} twice, "
                f"{mark.priority} and {priority}; leave one of them out"
            )
        found[message_type] = priority if mark.priority is None else mark.priority
    if mark.topic is not None:
        left = [each for each in mark.topic.classes if not issubclass(each, tuple(found))]
        if left:
            raise TypeError(
                f"@handler: {where} does not handle {left[0].__name__}, which is a message of the "
                f"topic {mark.topic.name!r}; it must take all of the topic's messages"
            )
    return found


def topics_of(cls: type[Any]) -> tuple[topics.Topic[Any], ...]:
    """List the topics that the handlers of a class name, those of its bases first."""
    marks: dict[str, Mark] = {}
    for base in reversed(cls.__mro__):
        for name, function in vars(base).items():
            if (mark := marked(function)) is not None:
                marks[name] = mark
    return tuple(dict.fromkeys(mark.topic for mark in marks.values() if mark.topic is not None))


def message_parameter(function: Any) -> inspect.Parameter | None:
    """Return the parameter of a method that takes the message; None if there is none."""
    parameters = list(signature(function).parameters.values())
    positional = [p for p in parameters if p.kind in {p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD}]
    if len(positional) > 1:
        return positional[1]
    return next((p for p in parameters if p.kind is p.VAR_POSITIONAL), None)


def annotated_types(
    where: str, cls: type[Any], function: Any, parameter: inspect.Parameter | None
) -> tuple[tuple[type[Any], int | None], ...]:
    """Return the types of messages in the annotation of a parameter, with their priorities.

    Returns:
        Pairs of a type and its priority, which may be None.
    """
    if parameter is None or parameter.annotation is parameter.empty:
        of = f"{parameter.name!r}" if parameter is not None else "the message"
        raise TypeError(
            f"@handler: {where} does not say which message it handles; annotate "
            f"{of}, or write @handler(MessageType)"
        )
    try:
        annotation = evaluate(cls, function, parameter.annotation)
    except NameError as error:
        raise TypeError(
            f"@handler: {where}: cannot evaluate the annotation {text(parameter.annotation)} "
            f"({error}); import the name at run time, not only under TYPE_CHECKING, or write "
            "@handler(MessageType)"
        ) from None
    return tuple(with_priorities(where, annotation))


def text(annotation: Any) -> str:
    """Show an annotation that cannot be evaluated."""
    if isinstance(annotation, typing.ForwardRef):
        annotation = annotation.__forward_arg__
    return repr(annotation)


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
