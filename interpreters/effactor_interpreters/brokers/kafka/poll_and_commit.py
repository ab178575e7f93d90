"""`ConsumerSession`: a thread that polls one group's Kafka consumer and commits its offsets.

- The consumer is polled all the time, so a slow handler keeps its partition. A partition with too
  many waiting records is paused.
- Acknowledgements are committed about every 0.1 s: in a transaction if there are outputs, and
  otherwise with a plain offset commit. Neither happens after the assignment's group generation has
  ended.
- The offsets of a new assignment are fetched after the previous owners' transactions have ended.
- Rebalancing is eager. On a revocation, we stop delivering, give running handlers 5 s, commit the
  acknowledgements, and discard all state.
- We react to every failure in the same way: abort, discard everything uncommitted, and rejoin.

Rejected: committing from another thread. Such commits hang while the rebalance callback waits for
them. For the same reason, groups do not share a thread: one group's rebalance would stop the
others.
"""

from collections.abc import Coroutine, Iterable, Mapping
from contextlib import AbstractContextManager, suppress
from itertools import groupby
from time import monotonic, sleep
from typing import TYPE_CHECKING, Any, Final, final

from effactor_interpreters.brokers.kafka.clients import POLL_TIMEOUT, kafka, poll, topic_partitions
from effactor_interpreters.brokers.kafka.errors import Permission, log
from effactor_interpreters.brokers.kafka.partitions import AssignedPartition, Checkpoint

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.consumer_group import LocalGroup
    from effactor_interpreters.brokers.kafka.records import KafkaRecord
    from effactor_interpreters.brokers.kafka.transactions import Commit
    from effactor_interpreters.brokers.kafka.writer import PartitionEnds


TOPIC_IN_CLIENT_ID: Final = ":topic="
"""We append this marker and the topic's name to each consumer's client id.

If a group member has no partitions, Kafka's group description has no other way to show which topic
it reads.
"""

_COMMIT_INTERVAL: Final = 0.1
_IDLE_INTERVAL: Final = 0.5  # how often, in seconds, an idle thread checks in with the event loop
_IDLE_DELAY: Final = 3  # after this many seconds without work, the thread polls less often
# Seconds to wait before pausing a partition whose buffer is full. We delay because pausing discards
# the records that librdkafka has prefetched.
_PAUSE_DELAY: Final = 0.25
# The maximum number of polls with which we empty the consumer's queue before closing it. Without a
# limit, a steady flow of errors would keep us polling forever.
_MAX_LAST_POLLS: Final = 100
_MAX_POLL_INTERVAL_MS: Final = 300_000  # librdkafka's default for `max.poll.interval.ms`


@final
class ConsumerSession:
    """Runs one Kafka consumer for a group, until it fails or the last local member leaves."""

    def __init__(self, group: LocalGroup) -> None:
        self._group = group
        self._cluster = group.cluster
        self._topic = group.topic.name
        self._consumer: Any = None
        # The consumer group metadata from our current assignment. None when we have no assignment,
        # and so must not commit.
        self._generation: bytes | None = None
        self._paused: set[int] = set()
        self._polled_at = 0.0
        self._active_at = monotonic()  # when this thread last had work to do
        self._loop_responded_at = monotonic()  # when our last call into the event loop returned
        self._is_blocked = False
        self._is_closing = False
        config = self._cluster.settings.config
        self._poll_interval = int(config.get("max.poll.interval.ms", _MAX_POLL_INTERVAL_MS)) / 1000

    def run(self) -> None:
        """Join the group, and read until the last member has left."""
        group = self._group
        client_id = self._cluster.clients.id + TOPIC_IN_CLIENT_ID + self._topic
        self._consumer = self._cluster.consumer(group.name, settings={"client.id": client_id})
        try:
            with self._translating_errors(
                f"cannot read the topic {self._topic!r} as {group.name!r}"
            ):
                if group.is_temporary:
                    starts = dict(group.starts)
                    self._assign({number: Checkpoint(offset) for number, offset in starts.items()})
                else:
                    self._consumer.subscribe(
                        [self._topic], self._on_assign, self._on_revoke, self._on_lost
                    )
                self._consume()
                self._on_revoke()
        finally:
            self._is_closing = True
            with suppress(Exception):
                self._on_lost()
            with suppress(Exception):
                self._finish_rebalances()
            with suppress(Exception):
                self._consumer.close()

    def _finish_rebalances(self) -> None:
        """Leave the group, and run any pending rebalance callbacks before `close` is called.

        If `close` itself runs a rebalance callback, librdkafka may hang forever. It holds the GIL
        then, so no timeout could rescue the process. This method can be removed when that bug is
        fixed:
        https://github.com/confluentinc/librdkafka/issues/4884
        """
        self._consumer.unsubscribe()
        for _ in range(_MAX_LAST_POLLS):
            found, errors = poll(self._consumer, 0)
            if not found and not errors:
                return

    def _translating_errors(self, what: str) -> AbstractContextManager[None]:
        group = self._group.name
        needs = self._cluster.permissions_to_read(self._topic, group)
        needs.append(Permission("Write", "transactional id", f"{group}-*"))
        return self._cluster.errors.translating(what, *needs)

    def _consume(self) -> None:
        group = self._group
        full: set[int] = set()
        commit_at = 0.0
        while group.keeps_polling:
            records = self._poll(full)
            if (
                not records
                and group.is_idle
                and monotonic() < self._loop_responded_at + _IDLE_INTERVAL
            ):
                continue
            positions = self._consumer.position(self._consumer.assignment())
            ends = {position.partition: position.offset for position in positions}
            full = self._on_loop(group.receive(records, ends, self._oldest_offsets(records)))
            if monotonic() > commit_at or group.waits_for_commit:
                self._commit()
                commit_at = monotonic() + _COMMIT_INTERVAL

    def _oldest_offsets(self, numbers: Iterable[int]) -> dict[int, int]:
        """Return each partition's oldest offset, as of the latest fetch. This sends no request."""
        return {
            partition.partition: self._consumer.get_watermark_offsets(partition, cached=True)[0]
            for partition in self._partitions(numbers)
        }

    def _poll(self, full: set[int]) -> dict[int, list[KafkaRecord]]:
        """Fetch new records, grouped by partition. Pause the partitions in *full*."""
        if full - self._paused and monotonic() < self._polled_at + _PAUSE_DELAY:
            sleep(0.01)
            return {}
        if full != self._paused:
            self._consumer.pause(self._partitions(full - self._paused))
            self._consumer.resume(self._partitions(self._paused - full))
            self._paused = full
        found, errors = poll(self._consumer, self._poll_timeout())
        self._polled_at = monotonic()
        if found or not self._group.is_idle:
            self._active_at = self._polled_at
        if errors:
            self._cluster.topics.known.pop(self._topic, None)  # the topic may have been deleted
            raise kafka.KafkaException(errors[0].error())
        records: dict[int, list[KafkaRecord]] = {}
        for number, some in groupby(found, kafka.Message.partition):
            records.setdefault(number, []).extend(some)
        return records

    def _poll_timeout(self) -> float:
        """Return how many seconds the next poll may block.

        Other work, such as a pending commit, cannot interrupt a poll. So the timeout is long only
        while the group is idle.
        """
        if self._group.waits_for_commit:
            return 0.005
        if self._group.is_idle and monotonic() > self._active_at + _IDLE_DELAY:
            return _IDLE_INTERVAL
        return POLL_TIMEOUT

    def _partitions(self, numbers: Iterable[int]) -> list[Any]:
        return [kafka.TopicPartition(self._topic, number) for number in numbers]

    # ------------------------------------------------------------ rebalances
    # The consumer calls `_on_assign`, `_on_revoke` and `_on_lost` during `poll` or `close`. They
    # must not let a `KafkaException` escape, because confluent-kafka would re-raise it as an object
    # that cannot be caught.
    # This rule can go when `cfl_exception_fetch` keeps the exception's class on all Python versions
    # that we support:
    # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/src/confluent_kafka.h

    def _on_assign(self, consumer: Any, given: list[Any]) -> None:
        if self._is_closing:
            return
        self._paused = set()
        with self._translating_errors(f"cannot look up the offsets of {self._group.name!r}"):
            self._generation = consumer.consumer_group_metadata()
            self._assign(self._fetch_checkpoints(given))
            consumer.resume(given)

    def _fetch_checkpoints(self, given: list[Any]) -> dict[int, Checkpoint]:
        """Return each partition's committed checkpoint, committing an initial one if needed."""
        if not given:
            return {}
        checkpoints: dict[int, Checkpoint] = {}
        missing: list[int] = []
        # `committed` blocks until the partitions' previous owners have ended their transactions.
        # That is because the consumer asks Kafka for "stable" offsets, which no open transaction
        # can change.
        for found in self._consumer.committed(given, self._cluster.settings.abort_timeout):
            if found.error is not None:
                raise kafka.KafkaException(found.error)
            if found.offset < 0:
                missing.append(found.partition)
            else:
                checkpoints[found.partition] = Checkpoint.parse(found.offset, found.metadata)
        starts = self._on_loop(self._group.first_offsets(missing))
        if starts:
            self._commit_without_transaction(topic_partitions(self._topic, starts))
        return checkpoints | {number: Checkpoint(offset) for number, offset in starts.items()}

    def _assign(self, checkpoints: dict[int, Checkpoint]) -> None:
        self._on_loop(self._group.assign(checkpoints))
        offsets = {number: checkpoint.offset for number, checkpoint in checkpoints.items()}
        self._consumer.assign(topic_partitions(self._topic, offsets))

    def _on_revoke(self, *_: object) -> None:
        if self._is_closing:
            return
        self._on_loop(self._group.revoke())
        self._commit()
        while self._group.outputs:
            self._commit()
        self._on_lost()

    def _on_lost(self, *_: object) -> None:
        self._generation = None
        self._on_loop(self._group.release_partitions())

    # ------------------------------------------------------------ committing offsets

    def _commit(self) -> None:
        group = self._group
        commit = self._on_loop(group.next_commit())
        if not commit.checkpoints:
            return
        offsets = self._offsets(commit.checkpoints)
        ends: PartitionEnds = {}
        what = f"cannot commit what {group.name!r} has read of {self._topic!r}"
        with self._translating_errors(what):
            if commit.acknowledgements:
                ends = self._transact(commit, offsets)
            elif offsets:
                self._commit_without_transaction(offsets)
        for partition, checkpoint in commit.checkpoints.items():
            partition.committed = checkpoint
            group.suspect_checkpoints.pop(partition.number, None)
        self._on_loop(group.on_committed(commit, ends))

    def _offsets(self, checkpoints: Mapping[AssignedPartition, Checkpoint]) -> list[Any]:
        if self._group.is_temporary:
            return []
        return [
            checkpoint.for_commit(self._topic, partition.number)
            for partition, checkpoint in checkpoints.items()
        ]

    def _commit_without_transaction(self, offsets: list[Any]) -> None:
        # Refuse to commit if our group membership has changed since we were assigned these
        # partitions. Kafka does not always catch this: a consumer that has dropped out sends the
        # generation number -1, which Kafka accepts if the group is empty. This check can be removed
        # if `validateOffsetCommit` stops accepting that:
        # https://github.com/apache/kafka/blob/00b63173cd0a2fbd80afbca85fbc97f45d84b560/group-coordinator/src/main/java/org/apache/kafka/coordinator/group/classic/ClassicGroup.java
        if self._consumer.consumer_group_metadata() != self._generation:
            raise kafka.KafkaException(kafka.KafkaError(kafka.KafkaError.ILLEGAL_GENERATION))
        for result in self._consumer.commit(offsets=offsets, asynchronous=False):
            if result.error is not None:
                raise kafka.KafkaException(result.error)

    def _transact(self, commit: Commit, offsets: list[Any]) -> PartitionEnds:
        """Write records and *offsets* in one transaction. Return each destination's end offset."""
        producers = self._cluster.transactional_producers
        with producers.transaction(self._group.name) as producer:
            began_at = monotonic()
            latency = 0.0
            try:
                ends = self._cluster.writer.write(producer, commit.records)
                if offsets:
                    written_at = monotonic()
                    producers.send_offsets(producer, offsets, self._generation)
                    # The `send_offsets` request is tiny, so its duration is a good estimate of the
                    # server's latency.
                    latency = monotonic() - written_at
            finally:
                self._group.outputs.adapt(commit.size, monotonic() - began_at - latency, latency)
        return ends

    # ------------------------------------------------------------ a blocked event loop

    def _on_loop[T](self, work: Coroutine[Any, Any, T]) -> T:
        try:
            return self._cluster.tasks.on_loop(work, while_waiting=self._check_event_loop)
        finally:
            self._loop_responded_at = monotonic()
            self._is_blocked = False

    def _check_event_loop(self) -> None:
        """If the event loop is blocked, commit a note of which records may be responsible.

        We do this after half of `max.poll.interval.ms`, while we still own our partitions.
        """
        seconds = monotonic() - self._loop_responded_at
        if self._is_blocked or seconds < self._poll_interval / 2:
            return
        self._is_blocked = True
        suspect_checkpoints: dict[AssignedPartition, Checkpoint] = {}
        for partition in self._group.partitions:
            if checkpoint := self._cluster.suspects.flag_suspects(partition):
                suspect_checkpoints[partition] = checkpoint
                self._group.suspect_checkpoints[partition.number] = checkpoint
        if not suspect_checkpoints:
            return
        log.warning(
            "the event loop has not answered for %.0f s, and the group %s loses its partitions of "
            "%s after %g s (max.poll.interval.ms); a handler that blocks uses up its attempts",
            seconds,
            self._group.name,
            self._topic,
            self._poll_interval,
        )
        if self._generation is not None:
            # Record in Kafka which records we suspect of having a handler that blocks the event
            # loop. If this commit fails, other processes will not know the suspects, but this
            # process still has them in `LocalGroup.suspect_checkpoints`.
            with suppress(kafka.KafkaException):
                self._commit_without_transaction(self._offsets(suspect_checkpoints))
                for partition, checkpoint in suspect_checkpoints.items():
                    partition.committed = checkpoint
