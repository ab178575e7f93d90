"""What a base class of actors, such as that of agents, can learn in its handler.

At run time this module imports nothing of the runtime, so defining such a class does not load it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from typing_extensions import TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from datetime import datetime

    from effactor.actors._actor import Actor
    from effactor.actors._ref import ActorRef
    from effactor_interpreters.runtime.actors.actor_cell import ActorCell

Trail = TypeVar("Trail")


class Outlet(Protocol):
    """Where the items of a streamed ask go; it has room for as many as its sender gave credits for.

    Attributes:
        follows: Whether its sender wants the events of a task, and not the result alone.
        generates: Whether the handler sends the items, so that its reply is none.
        credits: How many more may be sent before one is taken.
        closed: Whether the sender has left.
    """

    follows: bool
    generates: bool
    credits: int
    closed: bool

    def push(self, item: Any) -> None:
        """Send an item, whether there is room or not."""
        ...

    def room(self) -> Coroutine[Any, Any, None]:
        """Wait until the subscriber can receive another item, or has left."""
        ...


class MessageInHandler(Protocol[Trail]):
    """What comes with the message that is being handled.

    Attributes:
        trail: A value of the library. Each message that the handler sends inherits it, also through
            other actors. None unless a handler has set it.
    """

    trail: Trail | None

    @property
    def stream(self) -> Outlet | None:
        """Where the items go that its sender wants one by one; None if it wants a reply."""

    @property
    def time_of_day(self) -> Callable[[], datetime]:
        """A function that returns the time of day, which is virtual in a simulation."""
        ...


class HandlerSupport(Protocol):
    """What the runtime does for the running handler of an actor."""

    @property
    def ref(self) -> ActorRef[Any]:
        """The ref of the actor, without the cost of making `self.context`."""
        ...

    def next_task_id(self) -> str:
        """Return a name that no other task of the system has."""
        ...

    def current_envelope(self) -> MessageInHandler[Any] | None:
        """Return what comes with the message; it may be None if that has no stream or trail."""

    def threaded(self, method: Callable[..., Any], /) -> Callable[[Any], Any] | None:
        """Return an async function that calls a method where the actor's `def` handlers run.

        The result is None if they run on the event loop.
        """


def support_of(actor: Actor[Any]) -> HandlerSupport:
    """Return the support for the handlers of an actor that has been spawned."""
    # The package `effactor` cannot name the class of the cell, and `cast` would cost a call.
    cell: ActorCell = actor._cell  # type: ignore[assignment]  # noqa: SLF001  # pyright: ignore[reportAssignmentType, reportPrivateUsage]
    return cell
