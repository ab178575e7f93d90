"""`RecordWriter`: creates Kafka producers, and keeps one bad record from failing the others.

- `check` rejects a record that we know its topic would reject, before it enters a transaction.
- If a bad record gets past that check, Kafka rejects its whole batch. The next time, we write that
  batch's records one by one. From then on, `check` rejects the record that failed on its own.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from time import monotonic
from typing import Final, NamedTuple, final

from confluent_kafka import KafkaError

from effactor.topics._broker import no_partition
from effactor.topics._errors import unencodable_as
from effactor_interpreters.brokers.kafka.catalog import TopicCatalog, check_name
from effactor_interpreters.brokers.kafka.clients import POLL_TIMEOUT, Client, ClientFactory, kafka
from effactor_interpreters.brokers.kafka.creation import LARGEST_RECORD
from effactor_interpreters.brokers.kafka.errors import ErrorTranslator, Permission
from effactor_interpreters.brokers.kafka.records import KafkaRecord, OutgoingRecord
from effactor_interpreters.brokers.kafka.settings import KafkaSettings

type PartitionEnds = dict[tuple[str, int | None], int]
"""The offset just after the last written record, keyed by topic and requested partition."""

# We still encode a message that seems to pass its limit by less than this. A user's serializer may
# make it smaller, and otherwise `check` can name its exact size.
_MARGIN: Final = 16 * 2**20
# If a Kafka error's name contains one of these strings, a record itself is at fault.
_BAD_RECORD: Final = ("TOO_LARGE", "INVALID_RECORD", "INVALID_TIMESTAMP")
# Seconds to remember that Kafka rejected a record. After that we try again, because the topic's
# settings may have been fixed.
_REFUSAL_LIFETIME: Final = 60


class _Fingerprint(NamedTuple):
    """Identifies a rejected record, so that we recognize it when a retry produces it again."""

    topic: str
    key: bytes | None
    size: int


class _RecordRefusal(NamedTuple):
    """A note that Kafka rejected a batch that contained this record.

    *reason* is set only if the record was sent alone, and so is known to be the cause.
    """

    expires_at: float
    reason: str


class _FailedWrite(NamedTuple):
    topic: str
    error: Exception


@final
class RecordWriter:
    """Writes the records of a connection. Any thread may call it."""

    def __init__(
        self,
        settings: KafkaSettings,
        clients: ClientFactory,
        errors: ErrorTranslator,
        topics: TopicCatalog,
    ) -> None:
        self._settings = settings
        self._clients = clients
        self._errors = errors
        self._topics = topics
        self._refusals: dict[_Fingerprint, _RecordRefusal] = {}

    def producer(self, tuning: Mapping[str, object] | None = None, /, **fixed: object) -> Client:
        """Create a producer. Its size limit is so high that only each topic's own limit matters."""
        limits = [topic.limit for topic in list(self._topics.known.values())]
        defaults = {
            "linger.ms": 5 if fixed else 0,
            "batch.size": min([2**18, *limits]) // 2,
            "message.max.bytes": LARGEST_RECORD,
            "queue.buffering.max.kbytes": LARGEST_RECORD // 2**10,
            "message.timeout.ms": int(3000 * self._settings.session_timeout),
            "topic.metadata.propagation.max.ms": 3000,
            "topic.metadata.refresh.interval.ms": int(1000 * self._settings.refresh_interval),
            # Set this explicitly. Otherwise librdkafka would derive it from our very short
            # `topic.metadata.refresh.interval.ms`, and cached metadata would expire too soon.
            "metadata.max.age.ms": 900_000,
            "partitioner": "murmur2_random",
            **(tuning or {}),
        }
        return self._clients.make(kafka.Producer, defaults, fixed | {"enable.idempotence": True})

    def max_encoded_bytes(self, name: str) -> int:
        """Return the size above which a message for a topic is refused before it is encoded.

        Compression makes no difference, because `check` too looks at the uncompressed record.
        """
        if known := self._topics.known.get(name):
            return known.limit + _MARGIN
        return int(self._settings.config.get("message.max.bytes", LARGEST_RECORD)) + _MARGIN

    def check(self, record: OutgoingRecord) -> OutgoingRecord:
        """Return *record*, or raise if we already know that Kafka would reject it."""
        name = record.topic.name
        size = record.size
        subject = f"{size} bytes"
        if self._refusals and (refusal := self._refusal_of(record)) and refusal.reason:
            raise unencodable_as(subject, subject, refusal.reason)
        known = self._topics.known.get(name)
        if known is None:
            check_name(record.topic)
        elif record.partition is not None and record.partition >= known.partitions:
            raise no_partition(record.topic, record.partition, known.partitions)
        elif size > known.limit:
            what = f"the topic {name!r} accepts at most {known.limit}"
            raise unencodable_as(subject, subject, f"{what}; raise its max.message.bytes")
        elif record.key is None and known.is_compact:
            raise unencodable_as(subject, subject, f"the topic {name!r} is compact; give it a key")
        return record

    def try_enqueue(
        self,
        producer: Client,
        record: OutgoingRecord,
        report: Callable[[KafkaError | None, KafkaRecord], object],
    ) -> bool:
        """Try to queue *record* in the producer. Return False if the caller must retry later.

        *report* is the delivery callback, and receives Kafka's error or None.
        """
        name = record.topic.name
        partition = -1 if record.partition is None else record.partition
        try:
            producer.produce(
                name,
                record.value,
                record.key,
                partition,
                report,
                timestamp=record.timestamp,
                headers=record.all_headers(),
            )
        except kafka.KafkaException as error:
            known = self._topics.known.get(name)
            has_partition = known is not None and partition < known.partitions
            if error.args[0].name() == "_UNKNOWN_PARTITION" and has_partition:
                # The partition is new; retry after the producer refreshes its metadata.
                return False
            report(error.args[0], None)
        except BufferError:
            return False
        return True

    def write(self, producer: Client, records: Iterable[OutgoingRecord]) -> PartitionEnds:
        """Write *records*, block until they are stored, and return each partition's end offset."""
        ends: PartitionEnds = {}
        failures: list[_FailedWrite] = []
        alone: OutgoingRecord | None = None

        def report(record: OutgoingRecord, error: KafkaError | None, stored: KafkaRecord) -> None:
            if error is not None:
                failure = self.failure(record, error)
                failures.append(_FailedWrite(record.topic.name, failure))
                if any(code in error.name() for code in _BAD_RECORD):
                    self._note_refusal(record, str(failure) if record is alone else "")
            elif (offset := stored.offset()) is not None:
                ends[record.topic.name, record.partition] = offset + 1

        for record in records:
            if self._refusals and self._refusal_of(record):
                self._flush(producer, failures)
                alone = record
            while not failures and not self.try_enqueue(producer, record, partial(report, record)):
                producer.poll(POLL_TIMEOUT)
            if record is alone:
                self._flush(producer, failures)
        self._flush(producer, failures)
        return ends

    def failure(self, record: OutgoingRecord, cause: KafkaError) -> Exception:
        """Return the exception for a record that Kafka did not store.

        Also discard the topic's cached metadata, in case a change to the topic caused the failure.
        """
        name = record.topic.name
        self._topics.known.pop(name, None)
        needs = [Permission("Write", "topic", name)]
        return self._errors.error(f"cannot write to the topic {name!r}", cause, needs)

    def _flush(self, producer: Client, failures: list[_FailedWrite]) -> None:
        unsent = producer.flush(self._settings.session_timeout)
        # Look for the root cause first. After one record fails, the producer discards the others
        # with errors that look like connection failures.
        for failure in failures:
            if not isinstance(failure.error, ConnectionError):
                raise failure.error
        if failures:
            self._check_permissions(producer, sorted({failure.topic for failure in failures}))
            raise failures[0].error
        if unsent:
            raise self._errors.error("cannot write records")

    def _check_permissions(self, producer: Client, topics: list[str]) -> None:
        """Raise `PermissionError` if the transaction failed for lack of an ACL on *topics*."""
        try:
            # We do not want a new transaction. If the current transaction has failed, this call
            # raises the error that caused the failure, and there is no other harmless way to get
            # that error. This trick can be removed once the producer exposes the error directly.
            # See `rd_kafka_txn_require_states0`:
            # https://github.com/confluentinc/librdkafka/blob/4c3b017c3de8d9c10de12b9eec0ea688e8d5787d/src/rdkafka_txnmgr.c
            producer.begin_transaction()
        except kafka.KafkaException as error:
            if error.args[0].name() == "TOPIC_AUTHORIZATION_FAILED":
                needs = [Permission("Write", "topic", name) for name in topics]
                raise self._errors.error("cannot write records", error.args[0], needs) from None

    def _refusal_of(self, record: OutgoingRecord) -> _RecordRefusal | None:
        fingerprint = _fingerprint_of(record)
        refusal = self._refusals.get(fingerprint)
        if refusal is not None and monotonic() > refusal.expires_at:
            self._refusals.pop(fingerprint, None)
            return None
        return refusal

    def _note_refusal(self, record: OutgoingRecord, reason: str) -> None:
        expires_at = monotonic() + _REFUSAL_LIFETIME
        self._refusals[_fingerprint_of(record)] = _RecordRefusal(expires_at, reason)


def _fingerprint_of(record: OutgoingRecord) -> _Fingerprint:
    return _Fingerprint(record.topic.name, record.key, len(record.value or b""))
