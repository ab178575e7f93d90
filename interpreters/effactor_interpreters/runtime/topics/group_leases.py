"""`LeaseRenewals`: a member of a consumer group keeps its messages for as long as it lives.

The lease says how long a member may be silent, and not how long its work may take. So a timer
renews the lease of each partition in which the member has unacknowledged messages. A lease ends
only if that timer does not run: the process is paused or dead, or its event loop is blocked.

Rejected: renewing with `acknowledge`. That call gives a partition away if another member has
joined, and the message would then have two handlers at once.
"""

from contextvars import Context
from typing import TYPE_CHECKING, Final, final

if TYPE_CHECKING:
    from effactor.topics._broker import Batch, Member
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.world import World

RENEWALS_PER_LEASE: Final = 4


@final
class LeaseRenewals:
    """Renews the leases of one member. It has a timer only while the member has messages."""

    recurs: Final = True  # the simulator reads this, and does not wait for the timer to end

    def __init__(self, world: World, member: Member, group: str, lease: float) -> None:
        self._world = world
        self._member = member
        self._interval = lease / RENEWALS_PER_LEASE
        self._label = f"heartbeat of the group {group}"
        self._batches: dict[int, Batch] = {}  # the latest batch of each partition that we hold
        self._timer: TimerHandle | None = None

    def keep(self, batch: Batch) -> None:
        """Renew the lease of a batch until `forget` is called, or the lease is lost."""
        self._batches[batch.partition] = batch
        if self._timer is None:
            self._set_timer()

    def forget(self, batch: Batch) -> None:
        """Stop renewing the lease of a batch, unless we have taken a later one of its partition.

        Messages that are still unacknowledged are delivered again when the lease ends.
        """
        if self._batches.get(batch.partition) is batch:
            del self._batches[batch.partition]
        if not self._batches:
            self.stop()

    def stop(self) -> None:
        """Stop renewing all leases."""
        self._batches.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set_timer(self) -> None:
        # asyncio keeps up to 100 cancelled timers, each with a copy of its context. An agent's
        # context refers to its last event, and thereby to a whole batch. So use an empty context.
        self._timer = Context().run(
            self._world.call_later, self._interval, self._renew_all, self._label
        )

    def _renew_all(self) -> None:
        self._set_timer()
        for batch in list(self._batches.values()):
            if not self._member.renew(batch):
                self.forget(batch)
