"""`WaitingBatches`: the batches that a consumer has taken, and does not read yet.

A batch waits here while a list of another partition is collected, while its tables are restored,
and during the pause after its first event has failed. The batches of a partition stay in order.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, final

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor.stream_agents._records.batches import MemberPartition, TakenBatch


@final
class WaitingBatches:
    """Batches whose events have no numbers."""

    def __init__(self) -> None:
        self._batches: list[TakenBatch] = []
        self._paused: dict[MemberPartition, TakenBatch] = {}  # with the batch that has failed

    def add(self, batch: TakenBatch) -> None:
        """Add a batch that the broker has just handed out."""
        self._batches.append(batch)

    def put_back(self, batches: Iterable[TakenBatch]) -> None:
        """Add batches that were read before. They come first."""
        self._batches[:0] = batches

    def remove(self, batch: TakenBatch) -> None:
        """Take a batch out, to read it."""
        self._batches.remove(batch)

    def remove_lease(self, batch: TakenBatch) -> None:
        """Forget all batches of the lease of this one, because it has ended."""
        self._batches = [other for other in self._batches if not other.shares_lease(batch)]
        failed = self._paused.get(batch.partition)
        if failed is not None and failed.shares_lease(batch):
            del self._paused[batch.partition]

    def firsts(self) -> dict[MemberPartition, TakenBatch]:
        """Return the first batch of each partition, in the order in which they are to be read."""
        firsts: dict[MemberPartition, TakenBatch] = {}
        for batch in self._batches:
            firsts.setdefault(batch.partition, batch)
        return firsts

    def count_events(self) -> int:
        """Count the events of the partitions that are not paused."""
        return sum(batch.size for batch in self._batches if not self.is_paused(batch))

    # ------------------------------------------------------------ pauses

    @property
    def has_pauses(self) -> bool:
        """Whether some partition is paused."""
        return bool(self._paused)

    def is_paused(self, batch: TakenBatch) -> bool:
        """Tell whether the partition of a batch is paused."""
        return batch.partition in self._paused

    def pause(self, batch: TakenBatch) -> None:
        """Pause the partition of which this is the first batch."""
        self._paused[batch.partition] = batch

    def is_paused_at(self, batch: TakenBatch) -> bool:
        """Tell whether the pause that began with a batch lasts."""
        return self._paused.get(batch.partition) is batch

    def resume(self, batch: TakenBatch) -> None:
        """End the pause that began with a batch."""
        del self._paused[batch.partition]

    def resume_all(self) -> None:
        """End all pauses."""
        self._paused.clear()
