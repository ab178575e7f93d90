"""`ClosedMailbox`: the mailbox of an actor that stops, and what its senders are told."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, final

from effactor.actors._errors import ActorStopped
from effactor_interpreters.runtime.state.system_messages import describe_stop_request
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell


@final
@dataclass(eq=False, repr=False, slots=True)
class ClosedMailbox:
    """The mailbox of a stopping or stopped actor. It rejects every item."""

    cell: Cell
    reason: str  # why the actor stopped
    at: float  # the time at which the mailbox was closed, from `World.clock`

    def append(self, item: object) -> None:
        """Reject *item* instead of queueing it, because the actor is stopping."""
        self.cell.refuse(item)

    appendleft = append

    def __len__(self) -> int:
        return 0


def why_stopped(cell: Cell) -> str:
    """Describe when and why the actor stopped."""
    system = cell.system
    reason = cell.ended
    if not reason:
        # Fall back to a generic reason. The cell has no reason yet if its stop request is still
        # queued, or if a shutdown has ended the actor's handlers but not yet stopped the actor.
        by = f"the shutdown of /{system.name}" if system.closing else ""
        reason = describe_stop_request(by)
    mailbox = cell.mailbox
    if cell.state != STOPPED or type(mailbox) is not ClosedMailbox:
        return f"is stopping ({reason})"
    ago = system.world.clock() - mailbox.at
    return f"stopped {ago:.1f} s ago ({reason})"


def stopped_error(cell: Cell, message: object) -> ActorStopped:
    """Build the error for an ask to an actor that is stopping or has stopped."""
    return ActorStopped(cell.full_path, message, why_stopped(cell))
