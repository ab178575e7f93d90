"""`CommittedOffsets`: looks up the offsets that a consumer group has committed.

We ask through a consumer that never joins the group. The admin client of librdkafka 2.16 crashes
the process with a segmentation fault if a server answers that it is not the group's coordinator,
and every failover causes that answer. The admin client can replace this module once that is fixed:
https://github.com/confluentinc/librdkafka/issues/5040
https://github.com/confluentinc/confluent-kafka-python/issues/1982
"""

from collections.abc import Mapping, Sequence
from functools import partial
from threading import Lock
from time import monotonic, sleep
from typing import TYPE_CHECKING, Final, NamedTuple, final

from confluent_kafka import TopicPartition

from effactor_interpreters.brokers.kafka.clients import Client, kafka
from effactor_interpreters.brokers.kafka.errors import Permission
from effactor_interpreters.brokers.kafka.retries import Attempts

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster

type Offsets = dict[str, dict[int, int]]
"""A group's committed offsets, as `{topic: {partition: offset}}`."""

# Seconds to keep an idle consumer for reuse. An agent with windows looks up offsets about once a
# second.
_SPARE_LIFETIME: Final = 3


class _SpareConsumer(NamedTuple):
    consumer: Client
    since: float


@final
class CommittedOffsets:
    """Looks up committed offsets, and caches one consumer per group for that purpose."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._lock = Lock()
        self._spare: dict[str, _SpareConsumer] = {}
        self._is_closed = False

    async def committed(self, group: str, topic: str) -> dict[int, int]:
        """Return *group*'s committed offsets by partition, or {} if the topic does not exist."""
        try:
            partitions = (await self._cluster.admin.describe(topic)).partitions
        except LookupError:
            return {}
        fetch = partial(self._fetch, group, {topic: partitions})
        return (await self._cluster.tasks.in_thread(fetch)).get(topic, {})

    async def of_groups(self, groups: Sequence[str], wanted: str | None) -> dict[str, Offsets]:
        """Return each group's offsets in the topic *wanted*, or in all visible topics if None."""
        in_thread = self._cluster.tasks.in_thread
        topics = await in_thread(self._cluster.admin.list_topics)
        partitions = {name: count for name, count in topics.items() if wanted in {None, name}}
        found: dict[str, Offsets] = {}
        # Query one group at a time, because each query creates a consumer with its own threads.
        for group in groups:
            found[group] = await in_thread(partial(self._fetch, group, partitions, keeps=False))
        return found

    def _fetch(self, group: str, partitions: Mapping[str, int], *, keeps: bool = True) -> Offsets:
        """Fetch *group*'s committed offsets. This blocks.

        *partitions* maps each topic to its partition count. If *keeps* is true, the consumer is
        cached for reuse.
        """
        cluster = self._cluster
        what = f"cannot look up the group {group!r}"
        wanted = [
            kafka.TopicPartition(topic, number)
            for topic, count in partitions.items()
            for number in range(count)
        ]
        if not wanted:
            return {}
        consumer = self._borrow(group)
        try:
            with cluster.errors.translating(what, Permission("Describe", "group", group)):
                answers = _ask_with_retries(consumer, wanted, cluster.settings.request_timeout)
        except BaseException:
            consumer.close()
            raise
        if keeps:
            self._give_back(group, consumer)
        else:
            consumer.close()
        offsets: Offsets = {}
        for answer in answers:
            if answer.offset >= 0:
                offsets.setdefault(answer.topic, {})[answer.partition] = answer.offset
        return offsets

    def _borrow(self, group: str) -> Client:
        with self._lock:
            spare = self._spare.pop(group, None)
        if spare is not None:
            return spare.consumer
        # Use `read_uncommitted`. With `read_committed`, fetching the offsets would block until the
        # group's open transactions have ended.
        return self._cluster.consumer(group, settings={"isolation.level": "read_uncommitted"})

    def _give_back(self, group: str, consumer: Client) -> None:
        with self._lock:
            if not self._is_closed and group not in self._spare:
                self._spare[group] = _SpareConsumer(consumer, monotonic())
                return
        consumer.close()

    def close_idle(self) -> None:
        """Close the consumers that have not been needed for a while. This blocks."""
        with self._lock:
            unused = [
                self._spare.pop(group)
                for group, spare in list(self._spare.items())
                if self._is_closed or monotonic() > spare.since + _SPARE_LIFETIME
            ]
        for spare in unused:
            spare.consumer.close()

    def close(self) -> None:
        """Close the idle consumers now, and the busy ones when they finish. This blocks."""
        self._is_closed = True
        self.close_idle()


def _ask_with_retries(
    consumer: Client, wanted: list[TopicPartition], timeout: float
) -> list[TopicPartition]:
    attempts = Attempts(timeout)
    while True:
        try:
            return _ask(consumer, wanted, attempts.timeout)
        except kafka.KafkaException as error:
            pause = attempts.pause_after(error.args[0])
            if pause is None:
                raise
        sleep(pause)


def _ask(consumer: Client, wanted: list[TopicPartition], timeout: float) -> list[TopicPartition]:
    try:
        answers: list[TopicPartition] = consumer.committed(wanted, timeout)
    except kafka.KafkaException:
        # If we lack permission for the group, the request just times out. The real error arrives as
        # a separate event, so raise that instead.
        if (event := consumer.poll(0)) is not None:
            raise kafka.KafkaException(event.error()) from None
        raise
    consumer.poll(0)  # run the pending log and error callbacks, which would otherwise pile up
    for answer in answers:
        if answer.error is not None:
            raise kafka.KafkaException(answer.error)
    return answers
