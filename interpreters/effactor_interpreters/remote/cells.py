"""`RemoteCell`: represents an actor of another process, and sends messages to it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Never, final

from typing_extensions import override

from effactor.actors._actor import Actor
from effactor.actors._ref import ActorRef
from effactor.programs._operation import check_options
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.asking.ask import tell_in_envelope
from effactor_interpreters.runtime.messages import replies
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.scheduling.states import SUSPENDED

if TYPE_CHECKING:
    from effactor.actors._envelope import SendOptions
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.remote.actors import RemoteActors
    from effactor_interpreters.runtime.system.system import System


class _Elsewhere(Actor[Any]):
    """The actor of a cell whose real one is elsewhere. No message reaches it."""


@final
@known_as("ActorRef")
class RemoteCell(Cell):
    """An actor in another process: it can be asked and told, and nothing else."""

    __slots__ = ("_actors", "_empty", "_path")

    is_elsewhere = True

    def __init__(self, actors: RemoteActors, system: System, path: str) -> None:
        super().__init__(system, _Elsewhere(), None, path)
        self.state = SUSPENDED  # for ever: nothing is handled here
        binding: Any = _RemoteBinding(self)
        self.ref: ActorRef[Any] = ActorRef(path, None, binding)
        self._actors: Final = actors
        self._path: Final = path
        self._empty: Final = Cell(system, self.actor, None, path)

    @property
    @override
    def full_path(self) -> str:
        return self._path

    @property
    @override
    def front(self) -> Cell:
        """Where the runtime looks for the message of a sender that has left: none waits here."""
        return self._empty

    @override
    def accept(self, item: Any) -> None:
        """Send a message to the other process."""
        if type(item) is MessageEnvelope:
            self._actors.send(item)
        else:
            raise _only_messages(self._path)

    @override
    async def tell(self, message: Any, options: SendOptions | None = None) -> None:
        """Send a message, and wait until the mailbox has it."""
        room = self.send(message, options, None)
        if room is not None:
            await replies.outcome(room)

    @override
    def send(self, message: Any, options: SendOptions | None, fiber: Fiber | None) -> Any:
        envelope = tell_in_envelope(self, message, options, "tell")
        if envelope.under_way is not None:
            envelope.room = replies.new_reply(self, replies.ROOM_OF, fiber, replies.RoomWait)
            replies.when_settled(
                envelope.room, envelope.under_way.cancel
            )  # if the sender leaves first
        return envelope.room

    @override
    def tell_nowait(self, message: Any, options: SendOptions | None = None) -> None:
        """Send a message. If the mailbox has no room for it, it is a dead letter."""
        if options is not None:
            check_options("tell_nowait", options)
        envelope = MessageEnvelope(self, message, "tell", self.system.actor_or_run(), options, None)
        envelope.may_wait = False
        self.system.world.deliver(self, envelope)

    # What needs more than messages comes here.

    @property
    @override
    def cold_state(self) -> Never:
        raise _only_messages(self._path)


_ASKING: Final = frozenset({"ask", "ask_nowait", "ask_stream", "ask_threadsafe"})
_SENDING: Final = _ASKING | {"tell", "tell_nowait", "tell_threadsafe"}


@final
class _RemoteBinding:
    """What a ref to an actor in another process is bound to: the methods that send messages."""

    def __init__(self, cell: RemoteCell) -> None:
        self._cell = cell

    def __getattr__(self, name: str) -> Any:
        if name in _SENDING:
            return getattr(self._cell, name)
        if name == "system":  # so the runtime finds the actor by its address
            raise AttributeError(name)
        raise _only_messages(self._cell.full_path)


def _only_messages(path: str) -> RuntimeError:
    return RuntimeError(
        f"{path} runs in another process, where only ask and tell work; to stop the actor, send it "
        "a message that it handles by stopping"
    )
