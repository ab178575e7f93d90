"""An actor whose restart failed waits for its next message, and tries again then.

So a database that is away for a moment costs the messages of that moment, and not the actor.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.programs._mailbox import stash
from effactor_interpreters.runtime.lifecycle.instance import stop_children
from effactor_interpreters.runtime.mailbox.open_mailbox import take_messages
from effactor_interpreters.runtime.messages.dead_letters import UNSTARTED
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, opened
from effactor_interpreters.runtime.messages.outcomes import as_raised
from effactor_interpreters.runtime.messages.replies import handler_failed
from effactor_interpreters.runtime.messages.system_messages import Restart
from effactor_interpreters.runtime.scheduling.cold_state import instance_of

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.runtime.actors.cell import Cell

_FIRST: Final = 0.1
_LONGEST: Final = 10.0
"""Seconds from a restart that failed to the next one. They double each time."""


@final
class Unstarted(Actor[Any]):
    """Stands in for an actor whose latest instance failed to start."""

    def __init__(self, error: BaseException, again_at: float) -> None:
        self._error = error
        self._again_at = again_at

    @override
    async def on_receive(self, message: Any) -> Any:  # a `def` could run in a thread
        """Set the message aside, and begin a new instance, which gets it first."""
        cell: Any = self._cell
        delay = max(0.0, self._again_at - cell.clock())
        cell.fail_soon(Restart(self._error, instance_of(cell), delay, "wait"))
        return stash()

    @override
    def load_state(self, state: Any) -> None:
        """Refuse: there is no actor that could take it over."""
        raise self._error


def wait_unstarted(cell: Cell, error: BaseException) -> Generator[Any, Any, None]:
    """Fail the messages that wait, because of *error*, and let the next one start the actor."""
    keeps = cell.actor.keep_children
    if not keeps:
        yield from stop_children(cell, "now")
        if not cell.is_alive:
            return
    cold_state = cell.cold_state
    if cold_state.factory is None:
        cold_state.factory = type(cell.actor)
    recovery = cold_state.recovery
    delay = min(_LONGEST, _FIRST * 2 ** min(recovery.failed_starts, 10))
    recovery.failed_starts += 1
    stand_in: Any = Unstarted(error, cell.clock() + delay)
    stand_in.keep_children = keeps
    cell.adopt(stand_in)
    for item in take_messages(cell):
        message, reply = opened(item)
        about = message.message if type(message) is MessageEnvelope else message
        if reply is None:
            reason = f"failed to start: {quoted(error)}"
            cell.system.dead_letter(about, cell.full_path, reason, UNSTARTED)
        elif not reply.done():
            handler_failed(reply, as_raised(cell, about, error))
