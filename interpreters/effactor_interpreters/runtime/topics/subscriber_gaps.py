"""`SubscriberGaps`: fails an actor at the place where it has missed messages of a topic.

A loop raises at a gap. An actor gets the same error through its supervisor, which by default
restarts it, so that `on_started` can load the current state.

Invariants:

* The actor first handles the messages from before the gap.
* An actor that was too slow gets no further published message until it has reached its gap.
  Otherwise it could apply an older message to the state that it has just loaded.

Rejected: making the publisher wait. One slow subscriber would hold up all others, two actors that
hear each other would deadlock, and a publisher in another process cannot be made to wait.
"""

from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor.actors._errors import MessageDropped
from effactor_interpreters.runtime.state import dead_letters
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.replies import Callback
from effactor_interpreters.runtime.state.system_messages import BetweenMessages, FailureNotice
from effactor_interpreters.runtime.turns.current_task import Steps

if TYPE_CHECKING:
    from effactor.topics._broker import Batch
    from effactor_interpreters.runtime.state.cell import Cell


@final
class SubscriberGaps:
    """The actors of one system that were too slow, and have yet to reach their gaps."""

    def __init__(self) -> None:
        self.overrun: Final[set[Cell]] = set()

    def on_overrun(self, cell: Cell, name: str, message: object) -> None:
        """Dead-letter a message of the topic *name* for which *cell* has no room, and fail it."""
        reason = (
            f"the actor is too slow for the topic {name}, which does not wait for its subscribers; "
            "give the subscription a group, whose messages wait at the broker, or give the actor "
            'a mailbox with overflow="drop_oldest"'
        )
        cell.system.dead_letter(message, cell.full_path, reason, dead_letters.SLOW)
        if cell in self.overrun:
            return
        self.overrun.add(cell)

        def on_gap_reached(_outcome: object) -> None:
            self.overrun.discard(cell)

        gap = _gap(MessageDropped(cell.full_path, message, reason))
        reply = Callback(on_gap_reached, set_exception=on_gap_reached)
        cell.system.world.deliver(cell, Question((gap, reply)))


def fail_at_gap(cell: Cell, error: Exception) -> None:
    """Supervise the actor for *error*, once it has handled the messages that it has by now."""
    cell.system.world.deliver(cell, _gap(error))


def gap_before(batch: Batch, target: str) -> MessageDropped:
    """Return the error for the member *target* of a group, whose *batch* follows a gap."""
    reason = (
        f"the broker has deleted records before {batch.position_of(0)} that the group had not "
        "read; the group continues there, so repair what is missing, and raise the topic's "
        "retention or add members"
    )
    return MessageDropped(target, None, reason)


def _gap(error: Exception) -> BetweenMessages:
    return BetweenMessages("a gap in a topic", partial(_fail, error))


def _fail(error: Exception, cell: Cell) -> Steps[Any]:
    cell.front.fail_soon(FailureNotice(error, None, instance_of(cell.front)))
    return cell.finish(None)
