"""`HELD_SENDS`: collects what the running handler of a persistent actor sends, until its commit.

Each way to tell, publish or start reads this context variable. So the tasks and threads of the
handler are included for as long as the handler runs. runtime/outbox has the rest.
"""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final, Protocol

from effactor.programs._step_keys import current_scope

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from effactor.actors._envelope import SendOptions
    from effactor.programs._program import Program
    from effactor.topics._topic import Key, Topic
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System


class SendCollector(Protocol):
    """Takes what one run of a handler sends.

    Attributes:
        sender: The actor.
        is_open: Whether the handler still runs.
    """

    sender: Cell
    is_open: bool

    def tell(self, receiver: Cell, message: object, options: SendOptions | None) -> None:
        """Hold a message for an actor."""

    def publish(self, system: System, topic: Topic[Any], message: object, key: Key | None) -> None:
        """Hold a message for a topic of a system."""

    def start(self, run: str, call: Program[Any, Any, Any], as_task: Callable[[], None]) -> None:
        """Hold the start of a run. *as_task* starts it in a system without a `Durable`."""


HELD_SENDS: Final[ContextVar[SendCollector | None]] = ContextVar("effactor_held", default=None)
"""Who collects the messages that the running code sends. `holding` sets it, and `System.drain`
clears it for the actors that it runs. Each way to send or publish reads it."""


@contextmanager
def holding(collector: SendCollector) -> Generator[None, None, None]:
    """Give the collector all that is sent within the `with` block."""
    HELD_SENDS.set(collector)
    try:
        yield
    finally:
        collector.is_open = False
        if HELD_SENDS.get() is collector:  # a driver may be closed in any context
            HELD_SENDS.set(None)


def held_sends(system: System) -> SendCollector | None:
    """Return the collector of the handler for which the running code acts, or None."""
    collector = HELD_SENDS.get()
    if collector is None or not collector.is_open:
        return None
    actor = system.current_cell()
    return collector if actor is None or actor is collector.sender else None


def is_held(receiver: Cell, message: object, options: SendOptions | None) -> bool:
    """Hold a told message if the handler of a persistent actor sends it; return whether so."""
    collector = held_sends(receiver.system)
    if collector is None:
        return False
    collector.tell(receiver, message, options)
    return True


def refuse_in_checkpoint(where: str) -> None:
    """Refuse to hold a send that is made inside a stored checkpoint."""
    scope = current_scope.get()
    if scope is not None and scope.within and scope.is_stored:
        raise RuntimeError(
            f"{where}: a persistent actor sends only with its commit, and a repeated handler would "
            "skip this checkpoint and so send nothing; send it after the checkpoint, or ask"
        )
