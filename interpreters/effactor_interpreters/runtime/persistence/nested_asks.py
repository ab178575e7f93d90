"""`NestedAsks`: ends the cycles of asks that span several replicas.

Suppose that a handler of A asks B on one replica, while a handler of B asks A on another. Each
holds the lease that the other needs, and neither process can see the whole cycle. So we limit how
long an ask that is made under a lease waits for another replica's lease.

We know of two kinds of such asks:

* Those that the handler or its tasks send directly to a persistent actor.
* Those that lead there through other actors, each of which waits for nothing but its own ask. We
  follow the same edges as the detection of deadlocks within a process.

Invariant: an ask counts as waiting also while it is queued behind the message that awaits the
lease.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple, cast, final

from effactor.actors._errors import AskTimeout
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.envelope import MessageEnvelope
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.replies import Reply


def holder_behind(envelope: MessageEnvelope) -> Cell | None:
    """Return the actor whose handler is sending *envelope* now, perhaps from a task or a host."""
    system = envelope.cell.system
    if isinstance(envelope.sender_cell, Cell):
        return system.cells.get(envelope.sender_cell.ref.path)
    sends = held_sends(system)
    return None if sends is None else sends.sender


def reply_of(envelope: MessageEnvelope) -> Reply | None:
    """Return the object on which the sender of an ask waits, unless the ask has been handled."""
    driver = envelope.cell.driver
    if envelope.reply is None and envelope.is_being_handled and driver is not None:
        return cast("Reply | None", driver.reply)  # the sender has called the handler directly
    return envelope.reply


class _BlockedAsk(NamedTuple):
    holder: Cell
    target: Cell
    message: object
    reply: Reply


@final
class NestedAsks:
    """The asks without a timeout that the holders of leases have made in one system."""

    def __init__(self) -> None:
        self._direct_asks: dict[Cell, list[MessageEnvelope]] = {}  # by the holder that made them
        # For each actor that waits for its lease: since when it has blocked each ask.
        self._blocked_since: dict[Cell | None, dict[Reply, float]] = {}

    def add_holder(self, holder: Cell) -> None:
        self._direct_asks[holder] = []

    def forget_holder(self, holder: Cell) -> None:
        self._direct_asks.pop(holder, None)

    def forget_waiter(self, waiter: Cell | None) -> None:
        self._blocked_since.pop(waiter, None)

    def add(self, sender: Cell, envelope: MessageEnvelope) -> None:
        """Note an ask to a persistent actor, if its *sender* holds a lease."""
        if sender in self._direct_asks:
            self._direct_asks[sender].append(envelope)

    def fail_overdue(self, waiter: Cell, limit: float) -> float:
        """Fail the asks that *waiter* has blocked for *limit* seconds by waiting for its lease.

        Returns:
            The seconds after which to call this again. They are infinite if it blocks no ask.
        """
        now = waiter.system.clock()
        blocked_since = self._blocked_since.setdefault(waiter, {})
        pause = math.inf
        for ask in list(self._blocked_by(waiter)):
            if ask.reply.done():
                continue
            seconds_left = round(blocked_since.setdefault(ask.reply, now) + limit - now, 3)
            pause = min(pause, seconds_left)
            if seconds_left <= 0:
                _fail(ask, waiter, limit)
        return pause

    def _blocked_by(self, waiter: Cell) -> Iterator[_BlockedAsk]:
        for holder, envelopes in self._direct_asks.items():
            for envelope in envelopes:
                # An ask from a host gets its limit only after it was noted here.
                reply = reply_of(envelope) if envelope.limit is None else None
                if reply is not None and _waits_for(envelope.cell, waiter):
                    yield _BlockedAsk(holder, envelope.cell, envelope.message, reply)
            edge = holder.edge()
            if edge is not None and _waits_for(edge.target, waiter):
                # The edge of an actor that handles one message at a time is its reply object.
                yield _BlockedAsk(holder, edge.target, edge.message, cast("Reply", edge))


def _waits_for(cell: Cell, waiter: Cell) -> bool:
    """Return whether *cell* is *waiter*, or waits for it through a chain of ordinary actors.

    A persistent actor ends the chain, because its own ask fails, and it may recover from that.
    """
    for _ in range(len(cell.system.cells) + 1):
        if cell is waiter:
            return True
        edge = cell.edge()
        if edge is None or cell.actor.__effactor_persistent__:
            return False
        cell = edge.target
    return False


def _fail(ask: _BlockedAsk, waiter: Cell, limit: float) -> None:
    reason = (
        f"a handler of {ask.holder.full_path} has waited for {waiter.full_path}, which is busy on "
        "another replica, so their asks may form a cycle; replace one ask with a tell, or give "
        "this ask a longer timeout= if that handler is only slow"
    )
    ask.reply.set_exception(AskTimeout(ask.target.full_path, ask.message, limit, reason))
    ask.target.system.world.on_ask_cancelled(ask.target)
