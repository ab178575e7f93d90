"""`message_handler`, `event` and `rpc`: decorators for the handlers of a `RoutedAgent`."""

from __future__ import annotations

from dataclasses import dataclass, replace
from dis import opmap
from inspect import iscoroutinefunction, unwrap
from typing import TYPE_CHECKING, Any, Final, final, overload

from effactor._quoting import quoted
from effactor.actors._handler import annotated_types, message_parameter

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from typing_extensions import TypeVar

    from effactor.compat.autogen._contexts import MessageContext

    Method = Callable[[Any, Any, MessageContext], Coroutine[Any, Any, Any]]
    F = TypeVar("F", bound=Method)
    Match = Callable[[Any, MessageContext], bool]

_SEND: Final = opmap["SEND"]
"""The instruction behind each `await`, also those of `async with` and `async for`."""

_MARK: Final = "__effactor_engine_handler__"


@final
@dataclass(frozen=True, slots=True)
class HandlerDecorator:
    """Marks an `async def` method of an agent as the handler of its messages.

    The annotation of its first parameter defines the messages: a class, or a union of classes. If
    several methods handle the same class, they are tried in alphabetical order.

    Attributes:
        is_rpc: True for messages sent to the agent, False for published messages, None for both.
    """

    is_rpc: bool | None

    @overload
    def __call__(self, method: F, /) -> F: ...
    @overload
    def __call__(self, /, *, match: Match | None = None) -> Callable[[F], F]: ...
    def __call__(self, method: Any = None, /, *, match: Match | None = None) -> Any:
        """Mark a method.

        Args:
            method: The method.
            match: A function of the message and its `MessageContext` that returns whether the
                method handles the message.

        Returns:
            The method; without one, a decorator.
        """

        def marked(method: Any) -> Any:
            handler = Handler(method, self.is_rpc, match)
            if not iscoroutinefunction(unwrap(method)):
                raise TypeError(
                    f"@message_handler: expected an `async def` method, got {quoted(method)}; "
                    "write a condition as match=..."
                )
            setattr(method, _MARK, handler)
            return method

        return marked if method is None else marked(method)


message_handler: Final = HandlerDecorator(None)
event: Final = HandlerDecorator(is_rpc=False)
rpc: Final = HandlerDecorator(is_rpc=True)


@final
@dataclass(frozen=True, slots=True)
class Handler:
    """A marked method, and what it takes."""

    method: Method
    is_rpc: bool | None
    match: Match | None

    @property
    def takes_all(self) -> bool:
        """Whether it is for all messages of its classes."""
        return self.is_rpc is None and self.match is None

    def takes(self, message: Any, context: MessageContext) -> bool:
        """Return whether it is for this message, whose class fits."""
        return self.is_rpc in {None, context.is_rpc} and (
            self.match is None or self.match(message, context)
        )


def never_waits(method: Any) -> bool:
    """Return whether an `async def` function has no `await`, so that its calls cannot overlap."""
    code = getattr(method, "__code__", None)
    return iscoroutinefunction(method) and code is not None and _SEND not in code.co_code[::2]


def handlers_of(cls: type[Any]) -> dict[type[Any], tuple[Handler, ...]]:
    """Find the handlers of a class, inherited ones included."""
    found: dict[type[Any], tuple[Handler, ...]] = {}
    for name in dir(cls):
        method: Any = getattr(cls, name, None)
        handler: Handler | None = getattr(method, _MARK, None)
        if handler is None:
            continue
        where = f"{cls.__qualname__}.{name}"
        try:
            kinds = annotated_types(where, cls, method, message_parameter(method))
        except TypeError as error:
            raise TypeError(
                f"@message_handler: the annotation of the first parameter of {where} must name "
                "its messages, as in `message: Order`, by classes that are known at run time"
            ) from error
        for kind, _priority in kinds:
            # Not the marked function: another decorator may have wrapped it.
            found[kind] = (*found.get(kind, ()), replace(handler, method=method))
    return found
