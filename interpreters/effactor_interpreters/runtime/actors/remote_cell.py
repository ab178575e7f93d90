"""`RemoteCell`: the proxy of an actor in another process. It sends messages to that actor."""

from asyncio import Future
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Never, final, override

from effactor.actors._actor import Actor
from effactor.actors._checks import check_options
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import ActorStopped, AskLost
from effactor.actors._ref import ActorRef
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.runtime.actors.actor_cell import ActorCell
from effactor_interpreters.runtime.asking.ask import tell_in_envelope
from effactor_interpreters.runtime.asking.subtasks import new_envelope
from effactor_interpreters.runtime.state import replies
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.dead_letters import (
    NOBODY,
    UNDELIVERED,
    report_remote_delivery,
)
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.held_sends import try_hold
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.state.system import System

if TYPE_CHECKING:
    Send = Callable[[MessageEnvelope], None]


class _PlaceholderActor(Actor[Any]):
    """The dummy actor instance that a `RemoteCell` holds. It never receives a message."""


class RemoteCell(ActorCell):
    """The proxy of an actor in another process. It supports only ask and tell."""

    __slots__ = ("_empty_cell", "_path", "_send")

    is_elsewhere = True

    def __init__(self, send: Send, system: System, path: str) -> None:
        """Create the proxy.

        *send* transmits an envelope to the other process, and later completes
        `reply_or_delivery(envelope)` with the outcome.
        """
        super().__init__(system, _PlaceholderActor(), None, path)
        self.pause()  # stay suspended forever, because a proxy runs no handlers
        binding: Any = _RemoteBinding(self)
        self.ref: ActorRef[Any] = ActorRef(path, None, binding)
        self._send: Final = send
        self._path: Final = path
        self._empty_cell: Final = ActorCell(system, self.actor, None, path)

    @property
    @override
    def full_path(self) -> str:
        return self._path

    @property
    @override
    def front(self) -> Cell:
        """A dummy cell with an empty mailbox.

        When an ask is cancelled, the runtime tries to remove the message from the mailbox of
        `cell.front`. On the proxy itself that would raise an error, so we offer a dummy.
        """
        return self._empty_cell

    @override
    def accept(self, item: Any) -> None:
        """Send a message to the other process."""
        if type(item) is not MessageEnvelope:
            raise _only_messages(self._path)
        if item.reply is None and item.remote_delivery is None:
            item.tell_waiter = None
            delivery: Future[None] = self.system.loop.create_future()
            delivery.add_done_callback(partial(_on_tell_confirmed, self, item))
            item.remote_delivery = delivery
        self._send(item)

    @override
    async def tell(self, message: Any, options: SendOptions | None = None) -> None:
        """Send a message, and wait until it has reached the remote mailbox."""
        room = self.send(message, options, None)
        if room is not None:
            await replies.outcome(room)

    @override
    def send(self, message: Any, options: SendOptions | None, fiber: Fiber[Sender] | None) -> Any:
        if try_hold(self, message, options):
            return None
        envelope = tell_in_envelope(self, message, options, "tell")
        if envelope.remote_delivery is not None:
            envelope.tell_waiter = replies.new_reply(self, replies.ROOM_OF, fiber, replies.RoomWait)
            # If the sender stops waiting before the confirmation, the tell is cancelled.
            replies.when_settled(envelope.tell_waiter, envelope.remote_delivery.cancel)
        return envelope.tell_waiter

    @override
    def tell_nowait(self, message: Any, options: SendOptions | None = None) -> None:
        """Send a message. If the mailbox is full, the message becomes a dead letter."""
        if options is not None:
            check_options("tell_nowait", options)
        if try_hold(self, message, options):
            return
        envelope = new_envelope(self, message, "tell", self.system.actor_or_run(), options, None)
        envelope.may_wait = False
        self.system.world.deliver(self, envelope)

    @property
    @override
    def extras(self) -> Never:
        """Always raise. Stopping and watching read this attribute, and a proxy supports neither."""
        raise _only_messages(self._path)


def _on_tell_confirmed(cell: Cell, envelope: MessageEnvelope, confirmed: Future[Any]) -> None:
    """Report the outcome of a remote tell to its sender.

    If the receiver is gone, record a dead letter instead of raising, just as a local tell does.
    """
    error = None if confirmed.cancelled() else confirmed.exception()
    if not isinstance(error, ActorStopped | AskLost):
        report_remote_delivery(envelope, confirmed)
        return
    if isinstance(error, ActorStopped):
        cell.system.dead_letter(envelope.message, error.target, error.reason, NOBODY)
    else:
        reason = "its process did not confirm the message, which may be lost"
        cell.system.dead_letter(envelope.message, error.target, reason, UNDELIVERED)
    replies.settle(envelope.tell_waiter)


@final
class _RemoteBinding:
    """Exposes only the ask and tell methods of a `RemoteCell` to its `ActorRef`."""

    def __init__(self, cell: RemoteCell) -> None:
        self._cell = cell

    def __getattr__(self, name: str) -> Any:
        if name.startswith(("ask", "tell")):
            return getattr(self._cell, name)
        if name == "is_alive":  # a mailbox on a server always accepts messages
            return True
        # Pretend to have no `system` attribute, so that callers look the actor up by its address.
        if name == "system":
            raise AttributeError(name)
        raise _only_messages(self._cell.full_path)


def _only_messages(path: str) -> RuntimeError:
    return RuntimeError(
        f"{path} runs in another process, where only ask and tell work; to stop the actor, send it "
        "a message that it handles by stopping"
    )
