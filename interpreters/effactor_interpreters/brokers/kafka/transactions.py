"""Kafka transactions: the queue of outputs, the size of a transaction, and the producer pool.

- The outputs of one acknowledgement go into one transaction, and transactions keep their order.
- A transaction should take a tenth of its timeout. We adapt the sizes of transactions and batches
  to the duration of recent transactions. The servers' latency is excluded, because a smaller
  transaction would have it too. While two transactions' worth of outputs are queued, no batch is
  delivered.
- Each transaction includes offsets, even unchanged ones, and names the group generation in which
  their partitions were assigned. Only this lets Kafka reject a former member. The consumer's
  current generation would not do: after a session has ended it is -1, which Kafka does not check.
- A transaction's records reach the server before its offsets. So the partition's next owner finds
  them before the end of the changelog.
- Groups share producers, but not transactions, so that one group's rebalance does not abort another
  group's work. A producer whose transaction has failed is never used again.

We must save the generation ourselves for as long as `validateOffsetCommit` accepts -1:
https://github.com/apache/kafka/blob/00b63173cd0a2fbd80afbca85fbc97f45d84b560/group-coordinator/src/main/java/org/apache/kafka/coordinator/group/classic/ClassicGroup.java
"""

from collections import deque
from collections.abc import Generator, Sequence
from contextlib import suppress
from functools import partial
from threading import Condition
from time import monotonic
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final
from uuid import uuid4

from effactor._internal.context_managers import contextmanager
from effactor.topics._broker import Output
from effactor.topics._consumer_group import MAX_BATCH_SIZE
from effactor_interpreters.brokers.kafka.changelogs import ChangelogEntry, ChangelogPosition
from effactor_interpreters.brokers.kafka.clients import kafka
from effactor_interpreters.brokers.kafka.errors import Permission
from effactor_interpreters.brokers.kafka.records import OutgoingRecord

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster
    from effactor_interpreters.brokers.kafka.partitions import AssignedPartition, Checkpoint

_MIN_BYTES: Final = 2**14
_FIRST_BYTES: Final = 2**18
_MAX_BYTES: Final = 2**22
_WAIT_FOR_PRODUCER: Final = 0.5  # seconds to wait for a free producer before creating another
_SPARE_LIFETIME: Final = 10  # seconds to keep an idle producer; the last one is always kept
# Extra seconds for the check at the start. A cluster creates its log of transactions at first use.
_FIRST_USE_SECONDS: Final = 20


class NoTransactions(ConnectionError):
    """The servers answer, but the check at the start has found no coordinator for transactions."""


class _Acknowledgement(NamedTuple):
    """The outputs of one acknowledgement, which must go into the same transaction."""

    partition: AssignedPartition
    # Until `outputs` are written, we must not commit a consumer offset higher than this.
    offset_before: int
    outputs: Sequence[Output]
    size: int  # in bytes


@final
class Commit:
    """The offsets and records of one commit. If there are records, it needs a transaction."""

    def __init__(self) -> None:
        self.checkpoints: Final[dict[AssignedPartition, Checkpoint]] = {}
        self.positions: Final[dict[tuple[str, int | None], ChangelogPosition]] = {}
        self.acknowledgements: int = 0
        self.size: int = 0
        self._records: dict[object, OutgoingRecord] = {}

    @property
    def records(self) -> list[OutgoingRecord]:
        """The records to write. For a compacted topic, only the last record per key is kept."""
        return list(self._records.values())

    def add(self, acknowledgement: _Acknowledgement) -> None:
        """Include the outputs of an acknowledgement."""
        self.acknowledgements += 1
        self.size += acknowledgement.size
        for record, _ in acknowledgement.outputs:
            if type(record) is ChangelogEntry:
                record, position = record  # noqa: PLW2901
                self.positions[record.topic.name, record.partition] = position
            if record.topic.compact:
                self._records[record.topic.name, record.partition, record.key] = record
            else:
                self._records[len(self._records)] = record


@final
class OutputQueue:
    """The records that a consumer group's handlers have produced, until they are committed.

    Attributes:
        max_bytes: The size limit of a transaction. The outputs of a single acknowledgement may
            exceed it.
        max_batch_size: How many records a batch may have.
    """

    def __init__(self, transaction_timeout: float) -> None:
        self.max_bytes: int = _FIRST_BYTES
        self.max_batch_size: int = MAX_BATCH_SIZE
        self._target_seconds = transaction_timeout / 10
        self._waiting: deque[_Acknowledgement] = deque()
        self._size = 0

    def __bool__(self) -> bool:
        return bool(self._waiting)

    @property
    def is_full(self) -> bool:
        """Whether so many outputs are queued that members get no new batch until a commit."""
        return self._size >= 2 * self.max_bytes

    def add(self, partition: AssignedPartition, outputs: Sequence[Output]) -> None:
        """Queue the outputs of an acknowledgement.

        Call this before removing the acknowledged records from *partition*, because we save its
        current offset.
        """
        size = 0
        for publication, _ in outputs:
            record = publication.record if type(publication) is ChangelogEntry else publication
            size += record.size
        self._waiting.append(_Acknowledgement(partition, partition.offset, outputs, size))
        self._size += size
        partition.uncommitted += 1

    def next_commit(self) -> Commit:
        """Build a commit from as many queued outputs as fit into one transaction.

        If some of a partition's outputs do not fit, its committed offset stops before the records
        that produced them.
        """
        commit = Commit()
        for waiting in self._waiting:
            partition = waiting.partition
            fits = not commit.checkpoints and commit.size + waiting.size <= self.max_bytes
            if fits or not commit.acknowledgements:
                commit.add(waiting)
            elif partition not in commit.checkpoints:
                commit.checkpoints[partition] = partition.checkpoint(waiting.offset_before, 0)
        return commit

    def settle(self, acknowledgements: int | None = None, *, is_stored: bool) -> None:
        """Remove the oldest entries from the queue, and call `done(is_stored)` on their outputs.

        *acknowledgements* is the number of entries to remove, or None for all.
        """
        number = len(self._waiting) if acknowledgements is None else acknowledgements
        for _ in range(number):
            settled = self._waiting.popleft()
            self._size -= settled.size
            settled.partition.uncommitted -= 1
            for output in settled.outputs:
                output.done(is_stored)

    def adapt(self, size: int, seconds: float, latency: float = 0) -> None:
        """Adjust the size limits, so that a transaction takes about a tenth of its timeout.

        The last transaction, successful or not, took *seconds* to write *size* bytes. We allow
        extra time for a few round trips of *latency* seconds each, because even the smallest write
        needs them.
        """
        target = self._target_seconds + min(3 * latency, 3 * self._target_seconds)
        factor = min(2, target / max(seconds, 0.001))
        if factor < 1:
            # The transaction was too slow. If it also exceeded `max_bytes`, lowering that limit is
            # not enough: all its records came from one batch of events, and a batch cannot be
            # split. So reduce the batch size too.
            if size > self.max_bytes:
                self.max_batch_size = max(1, int(self.max_batch_size * factor))
            self.max_bytes = max(_MIN_BYTES, int(min(size, self.max_bytes) * factor))
        else:
            self.max_batch_size = min(MAX_BATCH_SIZE, int(self.max_batch_size * factor))
            self.max_bytes = min(_MAX_BYTES, max(self.max_bytes, int(size * factor)))


class _SpareProducer(NamedTuple):
    producer: Any
    since: float


@final
class TransactionalProducers:
    """A pool of transactional producers, shared by the consumer threads of all groups."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._has_changed = Condition()
        self._spare: list[_SpareProducer] = []  # the idle producers, most recently used last
        self._in_use = 0

    @contextmanager
    def transaction(self, group: str) -> Generator[Any]:
        """Yield a producer with an open transaction. Commit on success, and abort on error."""
        producer = self._borrow()
        try:
            if producer is None:
                producer = self._new_producer(group, self._cluster.settings.session_timeout)
            producer.begin_transaction()
            yield producer
            producer.commit_transaction(self._cluster.settings.session_timeout)
        except BaseException:
            if producer is not None:
                with suppress(kafka.KafkaException):
                    producer.abort_transaction(2)
            # Destroy the producer by dropping the reference. `Producer.close` flushes without a
            # timeout, so it could wait for the server forever. Switch to `close` if it ever gains a
            # timeout parameter:
            # https://github.com/confluentinc/confluent-kafka-python/blob/8b1c7a613434eee3d0e1287d624d7af04932f410/src/confluent_kafka/src/Producer.c
            producer = None
            raise
        finally:
            self._give_back(producer)

    async def check(self, group: str) -> None:
        """Raise unless the cluster lets *group* use transactions."""
        cluster = self._cluster
        timeout = cluster.settings.session_timeout + _FIRST_USE_SECONDS

        def try_producer() -> None:  # destroying a producer blocks too
            self._new_producer(group, timeout)

        try:
            await cluster.tasks.in_thread(try_producer)
        except ConnectionError as error:
            await cluster.admin.connect()  # raises if the cause is that the servers have gone away
            raise NoTransactions(str(error)) from None

    def send_offsets(self, producer: Any, offsets: list[Any], generation: bytes | None) -> None:
        """Add offsets to a transaction."""
        timeout = self._cluster.settings.session_timeout
        # This call can ignore its timeout, so we enforce our own until this bug is fixed:
        # https://github.com/confluentinc/librdkafka/issues/5456
        sending = partial(producer.send_offsets_to_transaction, offsets, generation, timeout)
        what = f"cannot commit the offsets of {offsets[0].topic!r}"
        self._cluster.tasks.within_session_timeout(what, sending)

    def _borrow(self) -> Any:
        """Return a spare producer, or None if a new one has to be made."""
        with self._has_changed:
            self._has_changed.wait_for(lambda: self._spare or not self._in_use, _WAIT_FOR_PRODUCER)
            self._in_use += 1
            return self._spare.pop().producer if self._spare else None

    def _give_back(self, producer: Any) -> None:
        with self._has_changed:
            self._in_use -= 1
            if producer is not None:
                self._spare.append(_SpareProducer(producer, monotonic()))
            self._has_changed.notify()

    def _new_producer(self, group: str, init_timeout: float) -> Any:
        timeout = self._cluster.settings.session_timeout
        settings = {
            "transactional.id": f"{group}-{uuid4().hex}",
            "transaction.timeout.ms": int(1000 * timeout),
            "message.timeout.ms": int(1000 * timeout),
            # After reconnecting through the bootstrap servers, a producer can wait forever for a
            # coordinator that it has dropped. So we turn that recovery off; we replace a failed
            # producer anyway. This setting can be removed when the bug is fixed:
            # https://github.com/confluentinc/librdkafka/issues/5511
            "metadata.recovery.strategy": "none",
        }
        producer = self._cluster.writer.producer(**settings)
        needs = Permission("Write", "transactional id", f"{group}-*")
        try:
            with self._cluster.errors.translating("cannot begin a transaction", needs):
                producer.init_transactions(init_timeout)
        except ConnectionError as error:
            # Kafka does not say why it has no coordinator for transactions.
            raise ConnectionError(
                f"{error}; if the cluster has fewer than three nodes, lower its "
                "transaction.state.log.replication.factor and transaction.state.log.min.isr"
            ) from None
        return producer

    def close_idle(self) -> None:
        """Discard a producer that has been idle for too long, unless it is the only idle one."""
        with self._has_changed:
            if len(self._spare) > 1 and monotonic() > self._spare[0].since + _SPARE_LIFETIME:
                del self._spare[0]

    def close(self) -> None:
        """Discard all idle producers."""
        with self._has_changed:
            self._spare.clear()
