"""`Publisher`: writes records outside of transactions.

- Records are queued in the order of their publication, even if a topic has to be created first, or
  the producer's queue is full. The event loop never waits for that.
- Every publish completes eventually: when Kafka has stored or refused its record, or when the
  connection ends.
- The producer is created only when the first record is published, because Kafka rejects a producer
  whose user may only read. After a fatal error, the next record gets a new one.
"""

import asyncio
from collections import deque
from contextlib import suppress
from functools import partial
from threading import Lock
from time import sleep
from typing import TYPE_CHECKING, Final, NamedTuple, final

from confluent_kafka import KafkaError

from effactor_interpreters.brokers.kafka.clients import Client, kafka
from effactor_interpreters.brokers.kafka.errors import log

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster
    from effactor_interpreters.brokers.kafka.records import OutgoingRecord


class _DeliveryReport(NamedTuple):
    stored: asyncio.Future[None]
    record: OutgoingRecord
    error: KafkaError | None


@final
class Publisher:
    """The producer that all systems of one event loop share."""

    def __init__(self, cluster: Cluster) -> None:
        self.unfinished: Final[set[asyncio.Future[None]]] = set()
        self._cluster = cluster
        self._producer: Client | None = None
        # Keeps the polling thread from closing the producer while we are queueing a record.
        self._producer_lock = Lock()
        # Delivery results, passed from the polling thread to the event loop.
        self._reports: deque[_DeliveryReport] = deque()

    def publish(self, record: OutgoingRecord) -> asyncio.Future[None]:
        """Send a record, and return a future that completes when Kafka has stored it."""
        cluster = self._cluster
        stored: asyncio.Future[None] = cluster.loop.create_future()
        self.unfinished.add(stored)
        stored.add_done_callback(self.unfinished.discard)
        must_wait = cluster.tasks.queued or record.topic.name not in cluster.topics.known
        if must_wait or not self._try_enqueue(record, stored):
            queueing = cluster.tasks.enqueue(self._queue_later, record, stored)
            queueing.add_done_callback(partial(_pass_error, stored))
        return stored

    def _try_enqueue(self, record: OutgoingRecord, stored: asyncio.Future[None]) -> bool:
        def report(error: KafkaError | None, _: object) -> None:
            self._reports.append(_DeliveryReport(stored, record, error))

        with self._producer_lock:
            if self._producer is None:
                self._producer = self._cluster.writer.producer()
            return self._cluster.writer.try_enqueue(self._producer, record, report)

    async def _queue_later(self, record: OutgoingRecord, stored: asyncio.Future[None]) -> None:
        await self._cluster.topics.ensure_writable(record.topic)
        self._cluster.writer.check(record)
        while not stored.done() and not self._try_enqueue(record, stored):  # noqa: ASYNC110
            await asyncio.sleep(0.01)

    def _settle(self) -> None:
        while self._reports:
            stored, record, error = self._reports.popleft()
            if stored.done():
                continue
            if error is None:
                stored.set_result(None)
            else:
                stored.set_exception(self._cluster.writer.failure(record, error))

    def fail_unfinished(self) -> None:
        """Fail all publishes that are still pending after `close`."""
        self._settle()
        for stored in list(self.unfinished):
            if not stored.done():
                stored.set_exception(
                    self._cluster.errors.error("a message was not stored before the shutdown")
                )

    # ------------------------------------------------------------ on the connection's thread

    def poll(self, timeout: float) -> None:
        """Wait for delivery reports, and pass them to the event loop."""
        if self._producer is None:
            sleep(timeout)
            return
        try:
            self._producer.poll(timeout)
        except kafka.KafkaException as error:  # `poll` raises only for fatal errors
            log.warning(
                "%s", self._cluster.errors.error("the producer is being replaced", error.args[0])
            )
            # Record the error, so that it is given as the cause when the queued records fail.
            self._cluster.errors.report(error.args[0])
            self.close()
        if self._reports:
            with suppress(RuntimeError):  # raised if the event loop is closed
                self._cluster.loop.call_soon_threadsafe(self._settle)

    def close(self) -> None:
        """Close the producer. Unsent records are reported as failed."""
        with self._producer_lock:
            producer = self._producer
            self._producer = None
        if producer is not None:
            with suppress(kafka.KafkaException):
                producer.purge()
                producer.__exit__(None, None, None)


def _pass_error(stored: asyncio.Future[None], task: asyncio.Task[None]) -> None:
    if task.cancelled():
        return
    error = task.exception()
    if error is not None and not stored.done():
        stored.set_exception(error)
