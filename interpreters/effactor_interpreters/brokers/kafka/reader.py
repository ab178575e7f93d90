"""`TopicReader`: follows topics without a consumer group, on one thread.

- Each record is received once, and in order, even while topics are added or dropped.
- Offsets have gaps, so only Kafka's end-of-partition event shows that everything has been received.
- The new partitions of a topic, and a topic that was recreated, are read from their start.
- If records are deleted before we have read them, we report that gap, and read the oldest record.
"""

import asyncio
from collections.abc import Callable, Collection
from dataclasses import dataclass
from time import monotonic
from typing import TYPE_CHECKING, Any, Final, Literal, final

from effactor_interpreters.brokers.kafka.catalog import RECREATED
from effactor_interpreters.brokers.kafka.clients import kafka, poll, topic_partitions
from effactor_interpreters.brokers.kafka.errors import log
from effactor_interpreters.brokers.kafka.records import KafkaRecord
from effactor_interpreters.brokers.kafka.retries import is_retriable

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster

_IDLE_INTERVAL: Final = 0.5  # how often, in seconds, an idle thread checks in with the event loop


@dataclass
class _FollowedTopic:
    id: str
    offsets: dict[int, int]  # the next offset to read in each partition
    error: Exception | None = None  # the consumer's most recent error for this topic


@final
class TopicReader:
    """Reads a changing set of topics, and passes each record to a callback on the event loop.

    *on_gap* gets the name of a topic and the reason, before any record that follows a gap.
    """

    def __init__(
        self,
        cluster: Cluster,
        receive: Callable[[KafkaRecord], None],
        on_gap: Callable[[str, str], None] = lambda _name, _reason: None,
    ) -> None:
        self._on_gap = on_gap
        self._cluster = cluster
        self._receive = receive
        self._topics: dict[str, _FollowedTopic] = {}
        self._has_changed = False  # whether `_topics` changed since we last assigned partitions
        self._first_topic = ""  # the topic that the current consumer was created for
        self._task: asyncio.Task[None] | None = None

    @property
    def names(self) -> Collection[str]:
        """The names of the topics that are being read."""
        return self._topics.keys()

    async def follow(self, name: str, which: Literal["earliest", "latest"] = "earliest") -> None:
        """Start reading a topic from its beginning or, with "latest", from its current end."""
        cluster = self._cluster
        known = cluster.topics.known.get(name) or await cluster.topics.look_up(name)
        self._topics[name] = _FollowedTopic(known.id, await cluster.admin.offsets(name, which))
        self._has_changed = True
        if self._task is None or self._task.done():
            self._task = cluster.tasks.spawn(cluster.tasks.retry(self._run))

    def drop(self, name: str) -> None:
        """Stop reading the topic *name*."""
        self._topics.pop(name, None)
        self._has_changed = True

    async def close(self) -> None:
        """Stop reading all topics, and wait for the thread to exit."""
        self._topics.clear()
        self._has_changed = True
        if self._task is not None:
            await asyncio.wait([self._task], timeout=self._cluster.settings.request_timeout)

    async def read_to_end(self, name: str) -> None:
        """Wait until we have read the topic up to its current end, or have stopped reading it."""
        topic = self._topics.get(name)
        if topic is None:
            return
        topic.error = None
        ends = await self._cluster.admin.offsets(name)
        asked_at = monotonic()
        while self._is_behind(name, ends):
            await asyncio.sleep(0.005)
            if topic.error is not None:
                raise topic.error
            if monotonic() > asked_at + 1:
                # Fetch the end offsets again, so that we cannot wait forever. This raises if the
                # server is gone, and lowers our target if the topic was recreated.
                present = await self._cluster.admin.offsets(name)
                ends = {number: min(end, present.get(number, 0)) for number, end in ends.items()}
                asked_at = monotonic()

    def _is_behind(self, name: str, ends: dict[int, int]) -> bool:
        offsets = self._topics[name].offsets if name in self._topics else {}
        return any(offset < ends.get(number, 0) for number, offset in offsets.items())

    async def _run(self) -> None:
        while self._topics:
            self._has_changed = True
            self._first_topic = next(iter(self._topics))
            await self._cluster.tasks.in_thread(self._read)

    def _read(self) -> None:
        cluster = self._cluster
        visit_at = 0.0
        with (
            cluster.errors.translating("cannot read"),
            cluster.reader(self._first_topic) as consumer,
        ):
            while True:
                if self._has_changed:
                    assignment = cluster.tasks.on_loop(self._assignment())
                    if not assignment:
                        return
                    consumer.assign(assignment)
                records, events = poll(consumer)
                if records or events or monotonic() > visit_at:
                    if not cluster.tasks.on_loop(self._deliver(records, events)):
                        return
                    visit_at = monotonic() + _IDLE_INTERVAL

    async def _assignment(self) -> list[Any]:
        """Return the partitions to assign to the consumer, each with its next offset."""
        self._has_changed = False
        return [
            position
            for name, topic in self._topics.items()
            for position in topic_partitions(name, topic.offsets)
        ]

    async def _deliver(self, records: list[KafkaRecord], events: list[KafkaRecord]) -> bool:
        """Deliver the polled records. Return False if a topic change requires a new consumer."""
        if self._notice_changed_topics():
            return False
        # A topic was added or dropped during the poll. Discard the polled records: the consumer is
        # about to get a new list of partitions, and will fetch these records again.
        if self._has_changed:
            return True
        topics = dict(self._topics)  # copy, because the callback may remove a topic
        for record in records:
            topics[record.topic()].offsets[record.partition()] = record.offset() + 1
            try:
                self._receive(record)
            except Exception:
                log.exception("cannot receive offset %d of %s", record.offset(), record.topic())
        for event in events:
            if event.topic() is not None:
                self._note_event(topics[event.topic()], event)
            else:
                # An error without a topic concerns the consumer group. We can read without the
                # group, so only log it.
                log.warning("%s", self._error(self._first_topic, event))
        return True

    def _note_event(self, topic: _FollowedTopic, event: KafkaRecord) -> None:
        if event.error().name() == "_PARTITION_EOF":
            offset = topic.offsets[event.partition()]
            topic.offsets[event.partition()] = max(offset, event.offset())
            return
        if event.error().name() == "_AUTO_OFFSET_RESET":
            reason = "retention has removed records that were not read, or the topic was recreated"
            log.error("%s: %s; reading resumes at the oldest record", event.topic(), reason)
            topic.offsets[event.partition()] = kafka.OFFSET_BEGINNING
            self._has_changed = True
            self._on_gap(event.topic(), reason)
            return
        error = self._error(event.topic(), event)
        if str(topic.error) != str(error):
            log.warning("%s", error)
        if not is_retriable(event.error()):  # otherwise the consumer fetches again
            topic.error = error

    def _error(self, name: str, event: KafkaRecord) -> Exception:
        needs = self._cluster.permissions_to_read(name)
        return self._cluster.errors.error(f"cannot read the topic {name!r}", event.error(), needs)

    def _notice_changed_topics(self) -> bool:
        """Detect topics that gained partitions or were recreated, and return whether any did.

        The new partitions are set to be read from offset 0.
        """
        has_noticed = False
        for name, topic in list(self._topics.items()):  # `on_gap` may remove a topic
            known = self._cluster.topics.known.get(name)
            if known is None or (known.id == topic.id and known.partitions <= len(topic.offsets)):
                continue
            if known.id != topic.id:
                log.error(RECREATED, name)
                topic.id = known.id
                topic.offsets.clear()
                self._on_gap(name, "the topic was deleted with its records, and created again")
            topic.offsets = dict.fromkeys(range(known.partitions), 0) | topic.offsets
            has_noticed = True
        return has_noticed
