"""Middleware: code between an actor's mailbox and its handlers."""

from __future__ import annotations

from inspect import iscoroutinefunction
from types import FunctionType
from typing import TYPE_CHECKING, Any, NoReturn, Protocol

from typing_extensions import override

from effactor.actors._envelope import Envelope

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from effactor.actors._ref import ActorRef


class MiddlewareContext(Envelope, Protocol):
    """The envelope of the message, with a method to drop the message."""

    def drop(self, reason: str = "") -> NoReturn:
        """Drop the message.

        An ask fails with `MessageDropped`. A message sent with `tell` becomes a dead letter.

        Args:
            reason: The reason, for errors and logs.

        Raises:
            MessageDropped: Always. Do not catch it.
        """
        ...

    @property
    def stashed(self) -> bool:
        """Whether the handler has stashed the message. It has no reply yet and arrives again."""
        ...

    @property
    def streamed(self) -> bool:
        """Whether items of a streamed reply are already sent. A second call would repeat them."""
        ...


class Next(Protocol):
    """The rest of the chain: the next middleware, and finally the handler."""

    def __call__(self, ctx: MiddlewareContext, message: Any, /) -> Awaitable[Any]:
        """Pass on *message*, which may be a changed one, and return the reply."""
        ...


class Middleware:
    """Base class of middleware, for `spawn(Worker, middlewares=[...])`.

    The first in the list is the outermost. Several actors may share one object. To keep state for
    each actor, use `ctx.actor_ref` as a key. All methods are `async def`.
    """

    @override
    def __init_subclass__(cls, **kwargs: Any) -> None:
        """Check that the overridden methods are coroutine functions."""
        super().__init_subclass__(**kwargs)
        for name in ("on_receive", "on_started", "on_stopped", "on_restart"):
            hook = getattr(cls, name)
            # A decorator's function or object may return what can be awaited.
            may_be_awaited = iscoroutinefunction(hook) or hasattr(hook, "__wrapped__")
            if isinstance(hook, FunctionType) and not may_be_awaited:
                raise TypeError(
                    f"{cls.__qualname__}.{name} must be an `async def`, because it is awaited; "
                    f"write async def {name}(...)"
                )

    async def on_receive(self, ctx: MiddlewareContext, message: Any, next_fn: Next) -> Any:
        """Process a message before its handler, and the reply after its handler.

        Args:
            ctx: The envelope of the message.
            message: The message.
            next_fn: The rest of the chain. `await next_fn(ctx, message)` returns the reply, or
                raises the exception of the handler. It may be called several times, one after the
                other. To reply without the handler, return a value without calling it.
                `ctx.drop(reason)` drops the message.

        Returns:
            The reply.
        """
        return await next_fn(ctx, message)

    async def on_started(self, ref: ActorRef[Any]) -> None:
        """Run when an actor starts, before its own `on_started`.

        Args:
            ref: The actor. `spawn` raises the exceptions of this method, and stops the middleware
                that has already started.
        """

    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        """Run when an actor stops, before its own `on_stopped`.

        Args:
            ref: The actor. Exceptions of this method are logged.
        """

    async def on_restart(self, ref: ActorRef[Any], error: BaseException) -> None:
        """Run when an actor restarts, between the end of the old instance and the start of the new.

        Args:
            ref: The actor. An exception of this method stops the actor.
            error: The exception that caused the restart.
        """
