"""`OverdueTimers`: lets a persistent actor handle its overdue timers before a new message.

The outbox delivers a timer only after a poll, and only when the actor's previous timer is done. So
after a downtime, or if the actor is busy, a message could overtake the timer and cancel it. We
therefore put copies of the timers' messages in front of that message. A copy has the id of its
timer, so the outbox later gets the stored reply, and only removes the timer or moves it on.

Invariants:

* A message waits only for the timers that were due when it was sent. So slow ticks cannot keep it
  waiting for ever. A message from the outbox was sent when it was stored.
* We copy each timer once. If it fails, the messages proceed, and the outbox retries it.
* A message with no due timer in its actor costs no further statement.

Rejected: letting the message wait until the outbox has delivered the timers. Their track may be
held by a dead process, or by another replica whose copy of the actor waits for our lease.
"""

from functools import partial
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.outbox.entries import OutboxEntry

if TYPE_CHECKING:
    from effactor_interpreters.runtime.persistence.actor_record import Deliverer
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.storage.store import LeasedActor, Store

# A timer and a message within this many seconds have no order. We compare the times of two clocks.
_SAME_MOMENT: Final = 0.001


@final
class OverdueTimers:
    """Finds the stored timers of one actor that must come before a message."""

    def __init__(self, cell: Cell, store: Store, deliverer: Deliverer) -> None:
        self._cell = cell
        self._store = store
        self._deliverer = deliverer
        self._waiting: list[OutboxEntry] = []  # the earliest first
        self._copied: set[str] = set()

    async def load(self, actor: LeasedActor) -> None:
        """Read the overdue timers. The caller has just taken the actor's lease."""
        if not actor.has_due_timer:
            self._waiting = []
            return
        find = partial(timers.overdue, actor.lease.key, self._deliverer.now())
        overdue = await self._store.database.read(find)
        self._copied &= {entry.id for entry in overdue}
        self._waiting = [entry for entry in overdue if entry.id not in self._copied]

    def _cutoff(self, envelope: MessageEnvelope) -> float:
        """Return the time, on the database's clock, before which a timer precedes the message."""
        sent_at = self._deliverer.stored_at(self._cell, envelope.id) if envelope.key else None
        if sent_at is None:
            waited = self._cell.system.time() - envelope.sent
            sent_at = self._deliverer.now() - waited
        return sent_at - _SAME_MOMENT

    def precede(self, envelope: MessageEnvelope) -> bool:
        """Return whether a timer that we have loaded must come before the message."""
        return bool(self._waiting) and self._waiting[0].at < self._cutoff(envelope)

    def take_before(self, envelope: MessageEnvelope) -> list[MessageEnvelope]:
        """Return the messages of the timers that must come before *envelope*, in order."""
        if not self.precede(envelope):
            return []
        cutoff = self._cutoff(envelope)
        entries = [entry for entry in self._waiting if entry.at < cutoff]
        del self._waiting[: len(entries)]
        self._copied.update(entry.id for entry in entries)
        copies = (self._deliverer.copy_of_timer(self._cell, entry) for entry in entries)
        return [copy for copy in copies if copy is not None]
