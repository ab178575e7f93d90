"""The events of an actor system: messages sent and handled, actors started and stopped.

`system.events.subscribe(print)` receives all events. Without a subscriber, no events are created.
Each message has a number, called its span. An event about a message has that span, and also the
span of the message that the sender was handling, so you can trace each message to its cause.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final, override

from effactor._internal.lazy import public_names
from effactor._internal.quoting import quoted
from effactor.actors._envelope import Envelope

__all__ = [
    "ActorEvent",
    "DeadLettered",
    "Delivered",
    "Dropped",
    "HandlerRaised",
    "MessageEvent",
    "Replied",
    "Restarted",
    "Sent",
    "SpawnFailed",
    "Started",
    "Stopped",
    "SystemEvent",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)


class SystemEvent:
    """Base class of events.

    Attributes:
        at: The time, in seconds on the clock of the system's event loop.
    """

    at: float

    @property
    def target(self) -> str:
        """Path of the actor."""
        raise NotImplementedError

    @override
    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.target} at {self.at:g}>"


@dataclass(eq=False, repr=False)
class MessageEvent(SystemEvent):
    """Base class of events about a message.

    Attributes:
        envelope: The message's envelope.
        message: The message.
    """

    envelope: Envelope
    message: Any
    at: float

    @property
    @override
    def target(self) -> str:
        """Path of the receiver."""
        return self.envelope.actor_ref.path

    @property
    def sender(self) -> str | None:
        """Path of the sender, an actor or a run; None for other code."""
        sender = self.envelope.sender
        return None if sender is None else sender.path

    @property
    def span(self) -> int:
        """Number of the message, the same in all its events; unique in its system."""
        return self.envelope.span

    @property
    def parent(self) -> int | None:
        """The span of the message that the sender was handling, or None."""
        return self.envelope._parent_span

    @override
    def __repr__(self) -> str:
        parent = "" if self.parent is None else f" in {self.parent}"
        what = f"{self.span}{parent}: {quoted(self.message)}"
        return f"<{type(self).__name__} {what} to {self.target} at {self.at:g}>"


@final
class Sent(MessageEvent):
    """A message was sent."""


@final
class Delivered(MessageEvent):
    """A handler started to handle a message."""


@final
@dataclass(eq=False, repr=False)
class Replied(MessageEvent):
    """A handler returned without an exception.

    Attributes:
        reply: The result of the handler. It is ignored if the message was sent with `tell`.
    """

    reply: Any


@final
@dataclass(eq=False, repr=False)
class HandlerRaised(MessageEvent):
    """A handler raised an exception.

    Attributes:
        error: The exception.
        declared: Whether the message declares it. Then it is a reply, and not a defect.
    """

    def __init__(
        self, envelope: Envelope, message: Any, at: float, error: BaseException, *, declared: bool
    ) -> None:
        super().__init__(envelope, message, at)
        self.error: BaseException = error
        self.declared: bool = declared


@final
@dataclass(eq=False, repr=False)
class Dropped(MessageEvent):
    """A message was not handled: middleware or the mailbox dropped it, or it expired.

    Attributes:
        error: The reason.
    """

    error: BaseException


@dataclass(eq=False, repr=False)
class ActorEvent(SystemEvent):
    """Base class of events about an actor."""

    _target: str
    at: float

    @property
    @override
    def target(self) -> str:
        """Path of the actor."""
        return self._target


@final
class Started(ActorEvent):
    """An actor has started: its `on_started` has finished."""


@final
@dataclass(eq=False, repr=False)
class SpawnFailed(ActorEvent):
    """An actor did not start.

    Attributes:
        error: The exception that its `on_started` raised.
    """

    error: BaseException


@final
@dataclass(eq=False, repr=False)
class Restarted(ActorEvent):
    """An actor has restarted with a new instance.

    Attributes:
        error: The exception that caused the restart.
    """

    error: BaseException


@final
@dataclass(eq=False, repr=False)
class Stopped(ActorEvent):
    """An actor has stopped.

    Attributes:
        reason: The reason, as text.
    """

    reason: str


@final
@dataclass(eq=False, repr=False)
class DeadLettered(ActorEvent):
    """A message sent with `tell` was not handled.

    Attributes:
        message: The message.
        reason: The reason, as text.
    """

    message: Any
    reason: str
