"""`WaitingBatches`: the batches that a consumer has fetched, but is not reading yet.

A batch waits here while a list of another partition is collected, while its tables are restored,
and during the pause after its first event has failed. The batches of a partition stay in order.
"""

from collections.abc import Iterable
from typing import final

from effactor.stream_agents._records.batches import MemberPartition, TakenBatch


@final
class WaitingBatches:
    """A queue of fetched batches, in which individual partitions can be paused."""

    def __init__(self) -> None:
        self._batches: list[TakenBatch] = []
        # A partition is paused while we wait to retry a failed event. This maps each paused
        # partition to the batch that contains that event.
        self._paused: dict[MemberPartition, TakenBatch] = {}

    def add(self, batch: TakenBatch) -> None:
        """Add a batch that the broker has just handed out."""
        self._batches.append(batch)

    def put_back(self, batches: Iterable[TakenBatch]) -> None:
        """Return partly read batches to the front of the queue."""
        self._batches[:0] = batches

    def remove(self, batch: TakenBatch) -> None:
        self._batches.remove(batch)

    def remove_lease(self, batch: TakenBatch) -> None:
        """Discard all batches that have the same lease as *batch*, because that lease has ended."""
        self._batches = [other for other in self._batches if not other.shares_lease(batch)]
        failed = self._paused.get(batch.partition)
        if failed is not None and failed.shares_lease(batch):
            del self._paused[batch.partition]

    def first_batches(self) -> dict[MemberPartition, TakenBatch]:
        """Return the first batch of each partition, in the order in which they are to be read."""
        firsts: dict[MemberPartition, TakenBatch] = {}
        for batch in self._batches:
            firsts.setdefault(batch.partition, batch)
        return firsts

    def count_events(self) -> int:
        """Count the waiting events, excluding paused partitions."""
        return sum(batch.size for batch in self._batches if not self.is_paused(batch))

    # ------------------------------------------------------------ pausing and resuming

    @property
    def has_pauses(self) -> bool:
        """Whether any partition is paused."""
        return bool(self._paused)

    def is_paused(self, batch: TakenBatch) -> bool:
        """Return whether *batch*'s partition is paused."""
        return batch.partition in self._paused

    def pause(self, batch: TakenBatch) -> None:
        """Pause *batch*'s partition. *batch* must be the first waiting batch in that partition."""
        self._paused[batch.partition] = batch

    def is_paused_at(self, batch: TakenBatch) -> bool:
        """Return whether the pause that was started by `pause(batch)` is still in effect."""
        return self._paused.get(batch.partition) is batch

    def resume(self, batch: TakenBatch) -> None:
        """Resume *batch*'s partition."""
        del self._paused[batch.partition]
