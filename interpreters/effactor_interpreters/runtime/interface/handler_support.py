"""Runtime information for the handlers of a library's actor classes, such as agents.

At run time this module imports nothing of the runtime, so defining such a class does not load it.
"""

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from datetime import datetime

    from effactor.actors._actor import Actor
    from effactor.actors._ref import ActorRef
    from effactor_interpreters.runtime.actors.actor_cell import ActorCell


class Outlet(Protocol):
    """Receives the items of a streamed reply. The asker's credits limit how many are buffered.

    Attributes:
        follows: Whether the asker wants a task's events as well as its result.
        generates: True if the handler streams items. Otherwise its return value is the only item.
        credits: How many more items may be sent before the handler must wait.
        closed: Whether the asker has stopped reading.
    """

    follows: bool
    generates: bool
    credits: int
    closed: bool

    def push(self, item: Any) -> None:
        """Send an item, whether there is room or not."""
        ...

    def room(self) -> Coroutine[Any, Any, None]:
        """Wait until the asker can receive another item, or has stopped reading."""
        ...


class MessageInHandler[Trail](Protocol):
    """The metadata of the message that is being handled.

    Attributes:
        trail: A value that the library may attach. Each message that the handler sends inherits it,
            also through other actors. None unless a handler has set it.
    """

    trail: Trail | None

    @property
    def stream(self) -> Outlet | None:
        """Where to send streamed items, or None if the sender wants a single reply."""

    @property
    def time_of_day(self) -> Callable[[], datetime]:
        """A function that returns the time of day, which is virtual in a simulation."""
        ...


class HandlerSupport(Protocol):
    """The runtime's services for an actor's running handler."""

    @property
    def ref(self) -> ActorRef[Any]:
        """The ref of the actor, without the cost of making `self.context`."""
        ...

    def next_task_id(self) -> str:
        """Return a task id that is unique within the system."""
        ...

    def current_envelope(self) -> MessageInHandler[Any] | None:
        """Return the current message's envelope, which holds its metadata.

        The result might be None, but not for a message whose envelope has a `stream` or `trail`.
        """

    def threaded(self, method: Callable[..., Any], /) -> Callable[[Any], Any] | None:
        """Wrap *method* in an async function that runs it in the actor's thread pool.

        Return None if the actor's `def` handlers run on the event loop instead.
        """


def support_of(actor: Actor[Any]) -> HandlerSupport:
    """Return the `HandlerSupport` of an actor. The actor must have been spawned."""
    # `actor._cell` is loosely typed, because `effactor` cannot import `ActorCell`. We avoid `cast`
    # to save a function call.
    cell: ActorCell = actor._cell  # type: ignore[assignment]  # pyright: ignore[reportAssignmentType]
    return cell
