"""What travels with a message: its `Envelope`, `SendOptions` and `CancellationToken`.

`Middleware`, which sees the envelope on the way to the handler, is here too.
"""

from collections import OrderedDict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, fields
from datetime import datetime
from inspect import iscoroutinefunction
from types import FunctionType
from typing import (
    TYPE_CHECKING,
    Any,
    Literal,
    Never,
    NoReturn,
    Protocol,
    Self,
    TypedDict,
    cast,
    final,
    override,
)

from effactor._internal.arguments import (
    Duration,
    check_callable,
    check_not_async,
    check_type,
    seconds,
)
from effactor._internal.input_limits import check_key
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import outlined, quoted
from effactor.actors._message import check_priority
from effactor.programs._spelling import Spelling, spelled

if TYPE_CHECKING:
    from effactor import actors
else:
    actors = lazy_module("effactor.actors")


class CancellationToken:
    """Cancels the messages that were sent with it, their handlers and asks, and calls callbacks.

    Send a message with a token: `ref.ask(Get(), options=SendOptions(cancellation=token))`. After
    `token.cancel()`, a waiting message is never handled, and a running handler is cancelled
    immediately. The ask fails with `AskCancelled`. Asks of the handler use the same token by
    default.

    A token cannot be reset. Tokens are compared by identity. Use a token only on the thread of the
    event loop; other threads call `loop.call_soon_threadsafe(token.cancel)`.

    Args:
        parent: A token whose cancellation also cancels this token, or None.
    """

    __slots__ = ("_callbacks", "_cancelled", "_parent", "_reason", "_unlink")

    def __init__(self, parent: CancellationToken | None = None) -> None:
        """Create a token. If the parent is cancelled, the new token is cancelled, too."""
        optional = CancellationToken | None
        check_type("CancellationToken", "parent", parent, optional, "a CancellationToken")
        # An OrderedDict, because we pop from the front. In a plain dict, that gets slow after many
        # removals.
        self._callbacks: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._cancelled: bool = False
        self._reason: str = ""
        self._parent: CancellationToken | None = parent
        # A function that unregisters this token from its parent, or None if it is not registered. A
        # token is registered only while it has callbacks, so that a long-lived parent does not keep
        # all its children in memory.
        self._unlink: Callable[[], None] | None = None

    def _source(self) -> CancellationToken | None:
        """Return the nearest cancelled token among this token and its ancestors, or None."""
        token: CancellationToken | None = self
        while token is not None and not token._cancelled:
            token = token._parent
        return token

    @property
    def cancelled(self) -> bool:
        """Whether this token or one of its parents was cancelled."""
        return self._source() is not None

    @property
    def reason(self) -> str:
        """The reason given to `cancel`; may be empty."""
        source = self._source()
        return "" if source is None else source._reason

    def cancel(self, reason: str = "") -> bool:
        """Cancel the linked messages and call the callbacks, in the order they were added.

        Callbacks may add and remove callbacks, and call `cancel` again. If a callback raises, the
        others are still called.

        Args:
            reason: The reason, for errors.

        Returns:
            Whether this call was the first one.

        Raises:
            ExceptionGroup: The exceptions of the callbacks.
        """
        check_type("cancel", "reason", reason, str, "a string")
        if self.cancelled:
            return False
        self._cancelled = True
        self._reason = reason
        self._call()
        return True

    def _call(self) -> None:
        """Call each callback once, and raise their exceptions together at the end."""
        self._unlink_from_parent()
        errors: list[Exception] = []
        while self._callbacks:
            _, callback = self._callbacks.popitem(last=False)
            try:
                callback()
            except Exception as error:
                errors.append(error)
        if errors:
            raise ExceptionGroup("callbacks of a CancellationToken raised", errors)

    def on_cancel(self, callback: Callable[[], object]) -> Callable[[], None]:
        """Call *callback* when the token is cancelled, or immediately if it already is.

        Args:
            callback: A function without arguments.

        Returns:
            A function that removes the callback.
        """
        check_callable("on_cancel", "callback", callback, "a function")
        check_not_async(
            "on_cancel", "callback", callback, "; write a `def`, which may start a task"
        )
        key = object()
        if self.cancelled:
            callback()
            return _nothing
        self._callbacks[key] = callback
        if self._parent is not None and self._unlink is None:
            self._unlink = self._parent.on_cancel(self._call)

        def remove_callback() -> None:
            self._callbacks.pop(key, None)
            if not self._callbacks:
                self._unlink_from_parent()

        return remove_callback

    def _unlink_from_parent(self) -> None:
        unlink = self._unlink
        if unlink is not None:
            self._unlink = None
            unlink()

    def child(self) -> Self:
        """Create a child token. It is cancelled with this token, and can be cancelled alone."""
        return type(self)(self)

    @override
    def __repr__(self) -> str:
        if not self.cancelled:
            return "<CancellationToken not cancelled>"
        why = f" {quoted(self.reason)}" if self.reason else ""
        return f"<CancellationToken cancelled{why}>"

    @override
    def __reduce__(self) -> Never:
        raise TypeError(
            f"{self!r} cannot be pickled: it belongs to this process; send a message to cancel"
        )


def _nothing() -> None:
    """The no-op that `on_cancel` returns when there is no callback left to remove."""


MessageKind = Literal["ask", "tell", "publish"]


class Envelope(Protocol):
    """The metadata of the message that is being handled: `self.context.message`."""

    @property
    def id(self) -> str:
        """Id of the message; by default a random UUID in hex."""
        ...

    @property
    def correlation_id(self) -> str:
        """Id of the conversation to which the message belongs.

        By default it is the correlation id of the message that the sender was handling. Without
        such a message, it is the message's own id.
        """
        ...

    @property
    def sender(self) -> actors.ActorRef[Any] | None:
        """The sender, an actor or a run; None for other code."""
        ...

    @property
    def kind(self) -> MessageKind:
        """Whether the message was asked, told or published."""
        ...

    @property
    def sent_at(self) -> datetime:
        """The time when the message was sent, in UTC."""
        ...

    @property
    def deadline(self) -> datetime | None:
        """The time when the ask times out, in UTC; None without a timeout."""
        ...

    @property
    def headers(self) -> Mapping[str, Any]:
        """The sender's headers, by name."""
        ...

    @property
    def cancellation(self) -> CancellationToken | None:
        """The cancellation token of the message, or None."""
        ...

    @property
    def actor_ref(self) -> actors.ActorRef[Any]:
        """The receiver."""
        ...

    @property
    def span(self) -> int:
        """Number of the message in events, unique in its system; 0 without a listener."""
        ...

    @property
    def _parent_span(self) -> int | None:
        """The span of the message that the sender was handling, or None."""
        ...

    @property
    def priority(self) -> int:
        """The priority, for mailboxes ordered by priority. A higher number is handled earlier."""
        ...


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class SendOptions:
    """Options of one message: `await ref.ask(Get(), options=SendOptions(priority=5))`.

    Attributes:
        id: The id of the message; None to let effactor make one. A persistent actor gives a
            repeated id its first reply, and raises `ValueError` if the message is another.
        correlation_id: The id of the conversation; None for that of the message that the sender is
            handling.
        headers: Data for handlers, middleware or brokers, by name.
        priority: The priority, for mailboxes ordered by priority. None for the priority that the
            receiver's handler declares, or 0.
        time_to_live: The message is dropped if its handler has not started after this number of
            seconds; None for no limit.
        cancellation: A token that cancels the message or its handler.
    """

    id: str | None = None
    correlation_id: str | None = None
    headers: Mapping[str, Any] = field(default_factory=dict[str, Any])
    priority: int | None = None
    time_to_live: Duration | None = None
    cancellation: CancellationToken | None = None

    def __post_init__(self) -> None:
        for name in ("id", "correlation_id"):
            value = getattr(self, name)
            if value is not None:
                check_type("SendOptions", name, value, str, "a string")
                check_key("SendOptions", name, value)
            if value == "":
                raise ValueError(f"SendOptions: {name} must not be empty; use None to generate one")
        # Copy the headers, so that later changes to the sender's dict do not affect the message.
        object.__setattr__(self, "headers", _copy_of_headers(self.headers))
        if self.priority is not None:
            check_priority("SendOptions", "priority", self.priority)
        token = cast("object", self.cancellation)
        if token is not None and (isinstance(token, type) or not hasattr(token, "on_cancel")):
            hint = f"; write {token.__name__}()" if isinstance(token, type) else ""
            raise TypeError(
                f"SendOptions: cancellation must be a CancellationToken, got {quoted(token)}{hint}"
            )
        if self.time_to_live is not None:
            time_to_live = seconds("SendOptions", "time_to_live", self.time_to_live)
            object.__setattr__(self, "time_to_live", time_to_live)

    @override
    def __hash__(self) -> int:
        # Leave out the headers, because their values may be unhashable.
        return hash((self.id, self.correlation_id, self.priority, self.time_to_live))

    def __effactor_spelling__(self) -> Spelling:
        """Return the call that builds these options, for the repr of a program."""
        options = {each.name: getattr(self, each.name) for each in fields(self)}
        if not self.headers:
            del options["headers"]
        return spelled(SendOptions, **options)


class Asking(TypedDict, total=False):
    """The keyword arguments that the overloads of `ask` and similar methods share."""

    timeout: Duration | None
    options: SendOptions | None


class Streaming(Asking, total=False):
    """The keyword arguments that the overloads of `ask_stream` and similar methods share."""

    credits: int


def _copy_of_headers(headers: object) -> dict[str, Any]:
    """Check and copy headers."""
    if isinstance(headers, Mapping):
        copied: dict[Any, Any] = {**headers}
        if all(isinstance(name, str) for name in copied):
            return copied
    raise TypeError(
        f"SendOptions: headers must be a mapping from names to values, got {outlined(headers)}"
    )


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
        """Whether the handler has stashed the message. It has no reply yet and arrives again.

        This is also true if the message has to wait for an overdue timer of a persistent actor.
        Such a message passes through the middleware twice.
        """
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
            # Accept a decorated hook too, because its plain `def` wrapper may return an awaitable.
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

    async def on_started(self, ref: actors.ActorRef[Any]) -> None:
        """Run when an actor starts, before its own `on_started`.

        Args:
            ref: The actor. `spawn` raises the exceptions of this method, and stops the middleware
                that has already started.
        """

    async def on_stopped(self, ref: actors.ActorRef[Any]) -> None:
        """Run when an actor stops, before its own `on_stopped`.

        Args:
            ref: The actor. Exceptions of this method are logged.
        """

    async def on_restart(self, ref: actors.ActorRef[Any], error: BaseException) -> None:
        """Run when an actor restarts, between the end of the old instance and the start of the new.

        Args:
            ref: The actor. An exception of this method stops the actor.
            error: The exception that caused the restart.
        """
