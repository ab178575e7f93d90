"""`ActorRecord`: loads and saves one persistent actor, and lets its messages leave after a commit.

Invariant: a commit whose outcome is unknown is looked for at the next load. If it was stored after
all, the messages that are only held in memory leave then.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, final

from effactor_interpreters.runtime.state.held_sends import SendCollector
from effactor_interpreters.storage.store import ActorCommit

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.storage.outbox import ChannelLease, HeldChannel, NewEntry
    from effactor_interpreters.storage.store import Store, StoredActor, StoredName, StoredReply


class CollectedSends(SendCollector, Protocol):
    """What one run of a handler has sent.

    Attributes:
        entries: What is to be stored.
    """

    entries: list[NewEntry]

    def release(self) -> None:
        """Send what cannot be stored, because the commit is done."""

    def discard_for_stash(self) -> None:
        """Forget everything with a warning, because the handler has stashed its message."""

    def discard(self) -> None:
        """Forget everything, because the handler has failed."""


class Deliverer(Protocol):
    """Delivers the outbox of one store. See `Courier`."""

    def collect(self, sender: Cell) -> CollectedSends:
        """Begin to collect for one run of a handler."""
        ...

    def new_lease(self) -> ChannelLease:
        """Make the lease for the channels that a commit opens."""
        ...

    def deliver(self, lease: ChannelLease, channels: Sequence[HeldChannel] | None) -> None:
        """Deliver the channels of a commit; None if it has failed, or may have."""


class Outboxes(Protocol):
    """The outboxes of a system. See `Couriers`."""

    def courier_of(self, store: Store) -> Deliverer:
        """Return what delivers the outbox of a store."""
        ...


class Handled(NamedTuple):
    """What is to be stored of one message: its reply, the state after it, and what was sent."""

    reply: StoredReply
    state: str
    sends: CollectedSends


@final
class ActorRecord:
    """One actor in its store."""

    def __init__(self, name: StoredName, store: Store, deliverer: Deliverer) -> None:
        self.name: Final = name
        self.store: Final = store
        self._deliverer = deliverer
        self._unconfirmed: Sequence[Handled] = ()

    async def load(self, message_ids: Sequence[str]) -> StoredActor:
        """Return the stored state, and the replies to those of these messages that have one."""
        unconfirmed_ids = [handled.reply.id for handled in self._unconfirmed]
        stored = await self.store.load(self.name, [*message_ids, *unconfirmed_ids])
        for handled in self._unconfirmed:
            if stored.replies.get(handled.reply.id) == handled.reply:
                handled.sends.release()
        self._unconfirmed = ()
        return stored

    async def save(self, loaded: StoredActor, messages: Sequence[Handled]) -> bool:
        """Store messages in one commit; False if another writer has won, or a lease has ended."""
        replies = [handled.reply for handled in messages]
        entries = [entry for handled in messages for entry in handled.sends.entries]
        lease = self._deliverer.new_lease() if entries else None
        commit = ActorCommit(messages[-1].state, replies, entries, lease)
        self._unconfirmed = messages
        channels = None
        try:
            channels = await self.store.save(self.name, loaded, commit)
        finally:
            if lease is not None:
                self._deliverer.deliver(lease, channels)
        if channels is None:
            return False
        self._unconfirmed = ()
        for handled in messages:
            handled.sends.release()
        return True
