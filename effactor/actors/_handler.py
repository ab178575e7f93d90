"""`@handler`, which marks a method as the handler of a message type."""

import inspect
import types
import typing
from collections.abc import AsyncIterator, Callable, Coroutine
from dataclasses import dataclass, replace
from typing import Any, Final, Never, Protocol, overload

from effactor._internal.arguments import check_type
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._annotations import (
    MessageType,
    MessageTypes,
    annotated_types,
    message_parameter,
)
from effactor.actors._generators import returns_generator
from effactor.actors._message import HandledMessage, check_priority
from effactor.actors._subscribed import TopicLike
from effactor.programs._program import Program

_MARK = "__effactor_handles__"
"""The name of the attribute in which `@handler` stores a method's `HandlerMark`. We read it when we
build the class's dispatch table.
"""

_ABSENT: Final[Any] = object()


@dataclass(frozen=True, slots=True)
class HandlerMark:
    """The data that `@handler` stores on a method.

    Attributes:
        messages: The handled message types with their priorities. Empty until the method's
            annotation has been read.
        named: The class in `@handler(MessageClass)`, or None.
        when: The `when=` guard, or None.
        priority: The `priority=` argument, or None.
        topic: The `topic=` argument, or None.
    """

    messages: MessageTypes = ()
    named: type[Any] | None = None
    when: Callable[..., Any] | None = None
    priority: int | None = None
    topic: TopicLike[Any] | None = None

    def priority_of(self, message_type: type[Any]) -> int | None:
        """Return the priority that this handler declares for *message_type*, or None."""
        return dict(self.messages)[message_type]


class HandlerOf[M, R, E](Protocol):
    """The type of the decorator `handler(M)`, if the message `M` declares a reply type `R`."""

    @overload
    def __call__[S](
        self, function: Callable[[S, M], Coroutine[Any, Any, R]], /
    ) -> Callable[[S, M], Coroutine[Any, Any, R]]: ...
    @overload
    def __call__[S](
        self, function: Callable[[S, M], Program[R, E, Never]], /
    ) -> Callable[[S, M], Program[R, E, Never]]: ...
    @overload
    def __call__[T, S](
        self: HandlerOf[M, list[T], E], function: Callable[[S, M], AsyncIterator[T]], /
    ) -> Callable[[S, M], AsyncIterator[T]]: ...
    @overload
    def __call__[S](self, function: Callable[[S, M], R], /) -> Callable[[S, M], R]: ...


class PlainHandlerOf[M](Protocol):
    """The type of the decorator `handler(M)`, if the message `M` declares no reply type."""

    def __call__[S, R](self, function: Callable[[S, M], R], /) -> Callable[[S, M], R]: ...


# The first two overloads overlap on purpose. Type checkers use the first match, so the overload for
# messages with a declared reply type comes first.
@overload
def handler[M, R, E](  # type: ignore[overload-overlap]
    message_type: type[HandledMessage[M, R, E]],
    /,
    *,
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> HandlerOf[M, R, E]: ...
@overload
def handler[M](
    message_type: type[M],
    /,
    *,
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> PlainHandlerOf[M]: ...
@overload
def handler[M](
    *,
    topic: TopicLike[M],
    when: Callable[[Any, M], bool] | None = None,
    priority: int | None = None,
) -> PlainHandlerOf[M]: ...
@overload
def handler[Fn: Callable[..., Any]](function: Fn, /) -> Fn: ...
@overload
def handler[Fn: Callable[..., Any]](
    *, when: Callable[[Any, Any], bool] | None = None, priority: int | None = None
) -> Callable[[Fn], Fn]: ...
def handler(
    target: Any = _ABSENT,
    /,
    *,
    when: Callable[[Any, Any], bool] | None = None,
    priority: int | None = None,
    topic: TopicLike[Any] | None = None,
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
    target = unaliased(target)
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

        def mark[Fn: Callable[..., Any]](function: Fn) -> Fn:
            _mark(function, HandlerMark(named=named, when=when, priority=priority, topic=topic))
            return function

        return mark
    if callable(target):
        _mark(target, HandlerMark(when=when, priority=priority))
        return target
    hint = ""
    if origin is not None:
        hint = "; for a union write @handler without arguments and annotate the message"
    raise TypeError(f"@handler: expected a method or a message class, got {quoted(target)}{hint}")


def _mark(function: object, mark: HandlerMark) -> None:
    refuse_generator(getattr(function, "__qualname__", None) or quoted(function), function)
    setattr(function, _MARK, mark)


def _check_guard(when: Callable[..., object]) -> None:
    check_type("@handler", "when", when, Callable, "a function of the actor and the message")
    name = getattr(when, "__qualname__", None) or quoted(when)
    if (
        inspect.iscoroutinefunction(when)
        or inspect.isasyncgenfunction(when)
        or inspect.isgeneratorfunction(when)
    ):
        raise TypeError(
            f"@handler: the guard {name} must be a plain function that returns True or False; "
            "ask and await in the handler"
        )
    try:
        parameters = signature(when)
    except TypeError, ValueError:  # some builtins have no signature
        return
    try:
        parameters.bind(None, None)
    except TypeError:
        raise TypeError(
            f"@handler: the guard {name} must take the actor and the message, as in "
            f"when=lambda self, message: message.amount > 100"
        ) from None


def refuse_generator(where: str, function: object) -> None:
    """Raise `TypeError` if a handler is a generator function that lacks `@program`."""
    if returns_generator(function):
        raise TypeError(f"@handler: {where} is a generator function; put @program below @handler")


def handler_mark_of(function: Any) -> HandlerMark | None:
    """Return the data that `@handler` stored on *function*, or None if it is not a handler."""
    if isinstance(function, staticmethod | classmethod):
        function = function.__wrapped__  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]
    mark: HandlerMark | None = getattr(function, _MARK, None)
    return mark


def resolve_handler_mark(cls: type[Any], name: str, function: Any) -> HandlerMark:
    """Return a handler's `HandlerMark`, with `messages` filled in from the annotation.

    Raises:
        TypeError: If the annotation names no message class, or if the decorator and the annotation
            give different priorities.
    """
    mark = handler_mark_of(function) or HandlerMark()
    if not mark.messages:
        where = f"{cls.__qualname__}.{name}"
        # Cache the result. The annotation may refer to local variables that no longer exist when a
        # subclass is defined later.
        mark = replace(mark, messages=_messages(where, cls, function, mark))
        setattr(function, _MARK, mark)
    return mark


def _messages(where: str, cls: type[Any], function: Any, mark: HandlerMark) -> MessageTypes:
    if mark.named is None:
        priorities = dict(annotated_types(where, cls, function, message_parameter(function)))
    else:
        try:
            stated = dict(annotated_types(where, cls, function, message_parameter(function)))
        except Exception:  # `@handler` names the type, so the annotation need not be valid
            stated = {}
        priorities = {mark.named: stated.get(mark.named)}
    for message_type, priority in priorities.items():
        if mark.priority is not None and priority not in {None, mark.priority}:
            raise TypeError(
                f"@handler: {where} states the priority of {message_type.__name__} twice, "
                f"{mark.priority} and {priority}; leave one of them out"
            )
    if mark.priority is not None:
        priorities = dict.fromkeys(priorities, mark.priority)
    if mark.topic is not None:
        for published in mark.topic._classes:
            if not issubclass(published, tuple(priorities)):
                raise TypeError(
                    f"@handler: {where} does not handle {published.__name__}, which is a message "
                    f"of the topic {mark.topic.name!r}; it must take all of the topic's messages"
                )
    return tuple(
        MessageType(message_type, priority) for message_type, priority in priorities.items()
    )


def topics_of(cls: type[Any]) -> tuple[TopicLike[Any], ...]:
    """Return the topics from all `@handler(topic=...)` methods of a class, base classes first."""
    marks: dict[str, HandlerMark] = {}
    for base in reversed(cls.__mro__):
        for name, function in vars(base).items():
            mark = handler_mark_of(function)
            if mark is not None:
                marks[name] = mark
    return tuple(dict.fromkeys(mark.topic for mark in marks.values() if mark.topic is not None))
