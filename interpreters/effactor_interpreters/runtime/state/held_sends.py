"""`HELD_SENDS`: holds back a persistent actor's outgoing messages until its state is committed.

Every function that tells, publishes or starts a run reads this context variable. So sends from the
handler's tasks and threads are held too, while the handler runs. See runtime/outbox for delivery.
"""

from collections.abc import Generator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from effactor._internal.context_managers import contextmanager
from effactor._steps.scopes import current_scope
from effactor.actors._envelope import SendOptions
from effactor.programs._program import Program

if TYPE_CHECKING:
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


class TimerRequest(NamedTuple):
    """A timer that a persistent actor sets. *seconds* is its delay or its interval."""

    name: str | None
    seconds: float
    message: object
    recurs: bool


class SendCollector(Protocol):
    """Collects the messages that one call of a handler sends.

    Attributes:
        sender: The actor.
        is_open: Whether the handler still runs.
    """

    sender: Cell
    is_open: bool

    def tell(self, receiver: Cell, message: object, options: SendOptions | None) -> None:
        """Hold back a message to an actor until the commit."""

    def publish(self, system: System, topic: Topic[Any], message: object, key: Key | None) -> None:
        """Hold back a message to a topic until the commit."""

    def new_run_id(self, program: str) -> str:
        """Return the unique part of the id of a run for which the handler has chosen none."""
        ...

    def start(self, run: str, call: Program[Any, Any, Any]) -> None:
        """Store the start of a durable run with the commit."""

    def set_timer(self, timer: TimerRequest) -> None:
        """Store a timer with the commit, in place of one with the same name."""

    def cancel_timer(self, name: str) -> None:
        """Delete a stored timer with the commit, if it exists."""

    def delete_state(self) -> None:
        """Delete the actor's state and all of its timers with the commit."""


HELD_SENDS: Final[ContextVar[SendCollector | None]] = ContextVar("effactor_held", default=None)
"""The collector for the messages that the current handler sends. `holding_sends` sets it, and
`System.drain` clears it before running other actors. Every function that sends or publishes reads
it.
"""


@contextmanager
def holding_sends(collector: SendCollector) -> Generator[None]:
    """Pass every message that is sent within the `with` block to *collector*."""
    HELD_SENDS.set(collector)
    try:
        yield
    finally:
        collector.is_open = False
        # Clear the context variable only if it still has our value. If the handler is closed from
        # outside, this `finally` block may run in some other code's context.
        if HELD_SENDS.get() is collector:
            HELD_SENDS.set(None)


def held_sends(system: System) -> SendCollector | None:
    """Return the current handler's collector, or None if messages should be sent immediately."""
    collector = HELD_SENDS.get()
    if collector is None or not collector.is_open:
        return None
    actor = system.current_cell()
    return collector if actor is None or actor is collector.sender else None


def sends_of_handler(where: str, cell: Cell, action: str) -> SendCollector:
    """Return the collector of the persistent actor's running handler, for `context.<where>`.

    Raise if no handler of *cell* is the caller. The error says that only handlers can do *action*.
    """
    sends = held_sends(cell.system)
    if sends is None or sends.sender is not cell:
        raise RuntimeError(
            f"{where}: {cell.full_path} is persistent, so only its handlers can {action}, and not "
            "a hook such as on_started, which runs on each replica, or a task that outlives its "
            f"handler; move self.context.{where}(...) into the handler of a message, and send that "
            "message: `await ref.ask(Start())`"
        )
    refuse_in_checkpoint(where)
    return sends


def try_hold(receiver: Cell, message: object, options: SendOptions | None) -> bool:
    """Hold *message* back if a persistent actor's handler is sending it. Return True if held."""
    collector = held_sends(receiver.system)
    if collector is None:
        return False
    collector.tell(receiver, message, options)
    return True


def refuse_in_checkpoint(where: str) -> None:
    """Raise if a persistent actor sends a message from inside a stored checkpoint.

    The message would be held until the actor's commit. If the handler were repeated before that
    commit, it would skip the finished checkpoint, and the message would never be sent.
    """
    scope = current_scope.get()
    if scope is not None and scope.within and scope.is_stored:
        raise RuntimeError(
            f"{where}: a persistent actor sends only with its commit, and a repeated handler would "
            "skip this checkpoint and so send nothing; send it after the checkpoint, or ask"
        )
