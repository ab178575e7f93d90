"""`@handler`, which marks a method of an actor as the handler of a message type."""

from __future__ import annotations

import inspect
import types
import typing
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final, Never, Protocol, overload

from typing_extensions import TypeVar

from effactor._arguments import check_type
from effactor._quoting import quoted
from effactor.actors._annotations import evaluate, signature, with_priorities
from effactor.actors._message import check_priority
from effactor.programs._typevars import E, M, R, T

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Coroutine

    from effactor.actors._message import Request
    from effactor.programs._program import Program
    from effactor.topics._topic import Topic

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
    topic: Topic[Any] | None = None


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


class BareHandler(Protocol):
    """Decorates a method whose annotation names its message."""

    def __call__(self, function: Fn, /) -> Fn: ...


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
    *, topic: Topic[M], when: Callable[[Any, M], bool] | None = None, priority: int | None = None
) -> PlainHandlerOf[M]: ...
@overload
def handler(function: Fn, /) -> Fn: ...
@overload
def handler(
    *, when: Callable[[Any, Any], bool] | None = None, priority: int | None = None
) -> BareHandler: ...
def handler(
    target: Any = _ABSENT,
    /,
    *,
    when: Callable[[Any, Any], bool] | None = None,
    priority: int | None = None,
    topic: Topic[Any] | None = None,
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
        if mark.priority is not None:
            found[message_type] = mark.priority
    if mark.topic is not None:
        left = [each for each in mark.topic.classes if not issubclass(each, tuple(found))]
        if left:
            raise TypeError(
                f"@handler: {where} does not handle {left[0].__name__}, which is a message of the "
                f"topic {mark.topic.name!r}; it must take all of the topic's messages"
            )
    return found


def topics_of(cls: type[Any]) -> tuple[Topic[Any], ...]:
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
