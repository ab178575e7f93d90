"""System messages: start, stop, failure and restart, which the runtime puts into mailboxes.

They travel like users' messages. So the mailbox decides the order of both, and the simulator
explores it. `Wiring.reactions` maps each of them to the function that handles it.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, final, override

from effactor._internal.quoting import quoted
from effactor.actors._message import Terminated
from effactor.actors._ref import ActorRef, HowToStop
from effactor_interpreters.runtime.state.cell_extras import instance_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.turns.current_task import Steps


class SystemMessage:
    """A mailbox item for the runtime itself, and not for a handler."""

    __slots__ = ()

    @property
    def carries_message(self) -> bool:
        """Whether `about` is a user's message, which may become a dead letter."""
        return False

    @property
    def about(self) -> object:
        """The message that errors, events and handlers see. By default it is this object."""
        return self


@final
class Start(SystemMessage):
    """Run `on_started`, before any message."""

    @override
    def __repr__(self) -> str:
        return "start"


START = Start()


@final
class HandleWaiting(SystemMessage):
    """Makes a persistent actor handle its waiting messages as a batch, with a single commit."""

    @override
    def __repr__(self) -> str:
        return "the waiting messages"


HANDLE_WAITING = HandleWaiting()


@final
class RunInThread(SystemMessage):
    """Makes an actor's own thread take the waiting messages. See `ThreadRun`."""

    @override
    def __repr__(self) -> str:
        return "the waiting messages"


RUN_IN_THREAD = RunInThread()


@dataclass(eq=False, repr=False, slots=True)
class StopRequest(SystemMessage):
    """Stop the actor."""

    mode: HowToStop  # how much work the actor may finish before it stops
    by: str  # the path of the actor that requested the stop, or "" for code outside of actors
    why: str = ""  # an optional reason, which replaces the default "asked to stop by ..."

    @property
    def reason(self) -> str:
        """The reason for the stop, for error messages."""
        return self.why or describe_stop_request(self.by)

    @override
    def __repr__(self) -> str:
        return "stop" if self.mode == "graceful" else f"stop ({self.mode})"


@final
class EndWork(StopRequest):
    """Ends an actor's handler and refuses its waiting messages, but does not stop the actor.

    An urgent shutdown sends it first, and then stops the actors in order.
    """


def stop_of_interrupted_spawn() -> StopRequest:
    """Build the request that stops a starting actor after its `spawn` call was cancelled."""
    return StopRequest("now", "", "its spawn was interrupted")


@dataclass(eq=False, repr=False, slots=True)
class FailureNotice(SystemMessage):
    """Triggers supervision for an exception from a handler or a child.

    The notice is ignored if another failure has already restarted the actor.
    """

    error: BaseException
    message: object  # the message whose handler raised; None if a child failed
    instance: int  # which instance of the actor failed; each restart adds one
    # The server mailboxes and consumer groups that the failed child was reading. Set only if a
    # child escalated the failure.
    unread: tuple[str, ...] = field(default=(), kw_only=True)

    def is_over(self, cell: Cell) -> bool:
        """Return whether the actor has been restarted since this failure."""
        return self.instance != instance_of(cell)

    @override
    def __repr__(self) -> str:
        return f"failure {quoted(self.error)}"


type IfRestartFails = Literal["supervise", "wait", "stop"]
"""What to do if a restart fails: apply supervision again ("supervise"), retry when the next message
arrives ("wait"), or stop the actor ("stop").
"""


@dataclass(eq=False, repr=False, slots=True)
class Restart(FailureNotice):
    """Restarts an actor without asking its supervisor, for example together with a sibling."""

    delay: float  # seconds to wait before creating the new instance
    if_it_fails: IfRestartFails

    @override
    def __repr__(self) -> str:
        return f"restart after {quoted(self.error)}"


@dataclass(eq=False, repr=False, slots=True)
class StateDeleted(SystemMessage):
    """Replaces the instance of a persistent actor that has found its stored state deleted."""

    instance: int  # the notice is ignored if a restart has already replaced this instance

    @override
    def __repr__(self) -> str:
        return "new instance after the deletion of its state"


class Probe(SystemMessage):
    """A no-op message. Its reply proves that all earlier messages have been handled."""

    @override
    def __repr__(self) -> str:
        return "probe"


PROBE = Probe()


@dataclass(eq=False, repr=False, slots=True)
class BetweenMessages(SystemMessage):
    """Makes an actor run `action` between two messages, and reply with the result.

    It waits for all earlier messages, even if the mailbox reorders messages.
    """

    _name: str
    action: Callable[[Cell], Steps[Any]]

    @override
    def __repr__(self) -> str:
        return self._name


class DeathNotice(SystemMessage):
    """Tells a watcher that an actor has stopped, unless the watch was cancelled."""

    def __init__(self, watcher: Cell, ref: ActorRef[Any], watched: Cell | None) -> None:
        self.watcher: Cell = watcher
        self.ref: ActorRef[Any] = ref  # the ref that the user passed to `watch`
        self.watched: Cell | None = watched
        # The key of this notice in the watcher's `watching` dict.
        self.key: ActorRef[Any] = ref if watched is None else watched.ref
        self.reason: str = ""  # why the watched actor stopped

    @property
    def source(self) -> str:
        """The path of the stopped actor, which counts as the sender of this notice."""
        return self.key.path

    @property
    @override
    def about(self) -> Terminated:
        return Terminated(self.ref, self.reason)

    @property
    def is_wanted(self) -> bool:
        """Whether the watcher is still running and has not called `unwatch`."""
        return self.watcher.extras.watching.get(self.key) is self

    @property
    def ends_with_instance(self) -> bool:
        """Whether the watch is of a descendant that a restart of the watcher would stop."""
        watcher = self.watcher
        if self.watched is not None and self.watched.system is not watcher.system:
            return False
        # Compare paths, because a child that had stopped before the watch may have no cell.
        is_descendant = self.key.path.startswith(f"{watcher.ref.path}/")
        return is_descendant and not watcher.actor.keep_children

    @override
    def __repr__(self) -> str:
        return quoted(self.about)


def describe_stop_request(by: str) -> str:
    """Describe a stop request; *by* is the path of its sender, or "" for code outside of actors."""
    return f"asked to stop by {by}" if by else "asked to stop"
