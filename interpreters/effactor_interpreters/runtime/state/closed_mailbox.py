"""`ClosedMailbox`: the mailbox of an actor that stops, and the errors that say why it stopped."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, final

from effactor.errors import ActorStopped
from effactor_interpreters.runtime.turns.turn import STOPPED

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.runs import Sender


@final
@dataclass(eq=False, repr=False, slots=True)
class ClosedMailbox:
    """The mailbox of an actor that stops: whatever arrives is refused."""

    cell: Cell
    _why: str | Sender  # the reason in words, or who has sent the stop request
    at: float  # since when, on the world's clock

    @property
    def reason(self) -> str:
        """Why it stops, in words. The text is made on first use, because most are never read."""
        if not isinstance(self._why, str):
            self._why = asked_to_stop(self._why.full_path)
        return self._why

    def append(self, item: object) -> None:
        """Refuse *item*."""
        cell = self.cell
        cell.system.world.record_found_closed(cell)
        cell.refuse(item)

    appendleft = append

    def __len__(self) -> int:
        return 0


def asked_to_stop(by: str) -> str:
    """Describe a stop request; *by* is the path of its sender, or "" for code outside of actors."""
    return f"asked to stop by {by}" if by else "asked to stop"


def why_stopped(cell: Cell) -> str:
    """Say when and why the actor stopped."""
    system = cell.system
    reason = cell.ended
    if not reason:
        # A graceful stop is still in the mailbox, or a shutdown has ended the actor's work.
        by = f"the shutdown of /{system.name}" if system.closing else ""
        reason = asked_to_stop(by)
    mailbox = cell.mailbox
    if cell.state != STOPPED or type(mailbox) is not ClosedMailbox:
        return f"is stopping ({reason})"
    ago = system.world.clock() - mailbox.at
    return f"stopped {ago:.1f} s ago ({reason})"


def stopped_error(cell: Cell, message: object) -> ActorStopped:
    """Make the error of an ask that comes too late."""
    return ActorStopped(cell.full_path, message, why_stopped(cell))
