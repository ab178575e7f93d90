"""`TopicScan`: reads partitions of one topic from given offsets, without a consumer group.

- The end of a partition is its high watermark, which lies beyond any open transactions. The
  consumer reads only committed records, so it waits for those transactions before it gets there.
- Offsets have gaps, for commit markers and compacted records. So only a later record, or Kafka's
  end-of-partition event, shows that the end is reached.
- A scan returns only when each partition has reached its end or is not wanted. An offset that is
  out of range, and a long time without progress, are errors.
"""

from collections.abc import Callable, Mapping
from itertools import groupby
from math import inf
from time import monotonic
from typing import TYPE_CHECKING, Final, final

from effactor_interpreters.brokers.kafka.clients import kafka, poll, topic_partitions
from effactor_interpreters.brokers.kafka.retries import is_retriable

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster
    from effactor_interpreters.brokers.kafka.records import KafkaRecord

# How many bytes we fetch at a time, for all partitions together. We keep this small, because each
# fetched record takes an extra 300 bytes in memory.
_FETCH_BYTES: Final = 2**18
_QUEUED_RECORDS: Final = 10_000
# How often, in seconds, we call `receive` for a partition without new records, so that the caller
# can cancel the scan.
_CANCEL_CHECK_INTERVAL: Final = 0.25


@final
class TopicScan:
    """One pass over some partitions of a topic, with its own consumer and thread.

    Attributes:
        offsets: The next offset to read in each partition that the caller has not abandoned.
    """

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        starts: Mapping[int, int],
        ends: Mapping[int, int] | None,
        receive: Callable[[int, list[KafkaRecord]], bool],
    ) -> None:
        """Prepare to read from *starts* up to *ends*, or indefinitely if *ends* is None.

        `receive(partition, records)` is called on the event loop, occasionally with an empty list.
        It returns False to stop reading that partition.
        """
        self.offsets: Final = dict(starts)
        self._cluster = cluster
        self._name = name
        self._ends = ends
        self._receive = receive
        self._unfinished = {partition for partition in starts if not self._is_at_end(partition)}
        self._progressed_at = monotonic()
        self._asked_at = monotonic()

    async def run(self) -> None:
        """Run the scan. If this is cancelled, no further records are delivered."""
        try:
            if self._unfinished:
                await self._cluster.tasks.in_thread(self._read)
        finally:
            self._unfinished.clear()

    def _is_at_end(self, partition: int) -> bool:
        end = inf if self._ends is None else self._ends[partition]
        return self.offsets[partition] >= end

    def _read(self) -> None:
        cluster = self._cluster
        starts = dict(self.offsets)
        tuning = {
            "max.partition.fetch.bytes": max(_FETCH_BYTES // len(starts), 2**12),
            "queued.min.messages": _QUEUED_RECORDS,
        }
        if self._ends is not None:
            # Keep fetches short, because the end of a partition is reported only after a fetch
            # comes back empty.
            tuning["fetch.wait.max.ms"] = 10
        what = f"cannot read the topic {self._name!r}"
        with (
            cluster.errors.translating(what),
            cluster.reader(self._name, tuning=tuning) as consumer,
        ):
            consumer.assign(topic_partitions(self._name, starts))
            reading = set(starts)
            while reading:
                records, events = poll(consumer)
                if not records and not events and not self._is_cancel_check_due():
                    continue
                unfinished = cluster.tasks.on_loop(self._deliver(records, events))
                if finished := reading - unfinished:
                    consumer.pause(topic_partitions(self._name, dict.fromkeys(finished, 0)))
                reading = unfinished

    def _is_cancel_check_due(self) -> bool:
        return monotonic() > self._asked_at + _CANCEL_CHECK_INTERVAL

    async def _deliver(self, records: list[KafkaRecord], events: list[KafkaRecord]) -> set[int]:
        """Deliver the polled records, and return the partitions that still have to be read."""
        # After a retriable error the consumer fetches again. `_check_progress` limits how long.
        events = [event for event in events if not is_retriable(event.error())]
        self._check_events(events)
        pages: dict[int, list[KafkaRecord]] = {}
        if self._is_cancel_check_due():
            self._asked_at = monotonic()
            pages = {partition: [] for partition in self._unfinished}
        for partition, some in groupby(records, kafka.Message.partition):
            pages.setdefault(partition, []).extend(some)
        for partition, page in pages.items():
            if page:
                self._advance(partition, page[-1].offset() + 1)
            if partition in self._unfinished and not self._receive(partition, page):
                self._unfinished.remove(partition)
                del self.offsets[partition]
        for event in events:
            self._advance(event.partition(), event.offset())
        self._unfinished = {number for number in self._unfinished if not self._is_at_end(number)}
        self._check_progress()
        return set(self._unfinished)

    def _advance(self, partition: int, offset: int) -> None:
        if partition in self._unfinished and offset > self.offsets[partition]:
            self.offsets[partition] = offset
            self._progressed_at = monotonic()

    def _check_events(self, events: list[KafkaRecord]) -> None:
        for event in events:
            if event.error().name() == "_PARTITION_EOF":
                continue
            what = f"cannot read the topic {self._name!r}"
            needs = self._cluster.permissions_to_read(self._name)
            error = self._cluster.errors.error(what, event.error(), needs)
            if type(error) is OSError:
                raise ConnectionError(str(error))
            raise error

    def _check_progress(self) -> None:
        if self._ends is None or not self._unfinished:
            return
        timeout = self._cluster.settings.abort_timeout
        if monotonic() > self._progressed_at + timeout:
            partition = min(self._unfinished)
            raise ConnectionError(
                f"cannot read partition {partition} of the topic {self._name!r} up to offset "
                f"{self._ends[partition]}: it has stayed at {self.offsets[partition]} for "
                f"{timeout:g} s, because its leader does not answer or a transaction is still open"
            )
