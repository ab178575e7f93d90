"""`Changelogs`: stores the changelogs of tables in compacted Kafka topics, and reads them back.

- A partition gets its last page only after we have read it up to its high watermark, and have
  checked that the topic still has the same id. If in doubt, we raise.
- A previous owner's records reach the server before its offsets, and Kafka rejects its offsets
  after a rebalance. So everything that it can still commit lies before the high watermark.
- We read only the tail, unless the saved position belongs to a deleted topic, or is so old that
  compaction may have removed a later tombstone. A position beyond the end of the log is an error.
- Compaction leaves the start of a log at offset 0. If the log starts later, entries were deleted,
  and we refuse the changelog.
"""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from time import time
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.topics._changelog import DETAILS_FOLLOW, Changelog, ChangelogPage, ReceivePage
from effactor.topics._codecs import Codec
from effactor.topics._metadata import DETAILS
from effactor.topics._topic import Topic
from effactor_interpreters.brokers.kafka.catalog import check_name
from effactor_interpreters.brokers.kafka.errors import log
from effactor_interpreters.brokers.kafka.records import KafkaRecord, OutgoingRecord
from effactor_interpreters.brokers.kafka.scan import TopicScan

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster

# How long we assume that Kafka keeps tombstones, if we lack permission to read a topic's
# `delete.retention.ms`. The value is cautious: Kafka's default is a day.
_TOMBSTONE_RETENTION_MS: Final = 20 * 60 * 1000


@final
@dataclass(slots=True, kw_only=True)
class ChangelogPosition:
    """How far a worker has read a changelog partition, so that a restore can resume there.

    The position also advances when the worker's own entries are committed.

    Attributes:
        topic: The changelog topic.
        topic_id: Kafka's id for that topic.
        offset: The offset of the first record that the worker does not have.
        complete_at: When the worker was last fully up to date. This uses the wall clock, because
            the monotonic clock may stand still while a machine is suspended.
        lifetime: For how many seconds after `complete_at` it is safe to resume. After that,
            compaction may have removed tombstones that the worker has not seen.
    """

    topic: Topic[Any]
    topic_id: str
    offset: int
    complete_at: float
    lifetime: float

    @property
    def has_expired(self) -> bool:
        """Whether this position is so old that compaction may have removed unread tombstones."""
        return time() > self.complete_at + self.lifetime

    def advance(self, offset: int) -> None:
        """Record that the worker is fully up to date, and has all records before *offset*."""
        self.offset = max(self.offset, offset)
        self.complete_at = time()


class ChangelogEntry(NamedTuple):
    """A changelog record to write. Its commit advances `position`, the worker's read position."""

    record: OutgoingRecord
    position: ChangelogPosition


@final
class Changelogs:
    """Implements the changelog methods of `BrokerBackend` for Kafka."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    async def open(self, changelog: Changelog, *, creates: bool) -> int:
        """Return a changelog's partition count. If *creates* is true, create it if necessary."""
        cluster = self._cluster
        topic = changelog_topic(changelog)
        check_name(topic)
        try:
            known = await cluster.topics.look_up(topic.name)
        except LookupError:
            if not creates:
                raise
            if not cluster.settings.creates:
                raise LookupError(
                    f"Kafka has no topic {topic.name!r}; create it with {topic.partitions} "
                    "partitions and cleanup.policy=compact, or write KafkaBroker(..., creates=True)"
                ) from None
            cluster.topics.known.pop(topic.name, None)
            known = await cluster.topics.ensure(topic)
        if known.has_retention:
            policy = "compact,delete" if known.is_compact else "delete"
            raise ValueError(
                f"the changelog {topic.name!r} has cleanup.policy={policy}, so Kafka would delete "
                "the keys that do not change; set its cleanup.policy to compact"
            )
        return known.partitions

    def prepare_entry(
        self, partition: int, position: ChangelogPosition, key: str, data: bytes | None
    ) -> ChangelogEntry:
        """Build the record for a changelog entry. Raise if Kafka would reject it."""
        encoded_key = key.encode(errors="surrogatepass")
        headers: dict[str, bytes | None] = {}
        if data is not None and data.find(DETAILS_FOLLOW) >= 0:
            data, _, headers[DETAILS] = data.partition(DETAILS_FOLLOW)
        record = OutgoingRecord(position.topic, data, encoded_key, headers, partition)
        return ChangelogEntry(self._cluster.writer.check(record), position)

    async def restore(
        self,
        changelog: Changelog,
        positions: Mapping[int, ChangelogPosition | None],
        receive: ReceivePage,
    ) -> dict[int, ChangelogPosition]:
        """Read each partition from its position to its end, and return the new positions."""
        cluster = self._cluster
        name = changelog.name
        began_at = time()
        topic_id = (await cluster.topics.look_up(name)).id
        firsts, ends, config = await asyncio.gather(
            cluster.admin.offsets(name, "earliest"),
            cluster.admin.offsets(name),
            cluster.admin.config(name),
        )
        starts: dict[int, int] = {}
        for partition, position in positions.items():
            _check_log_start(name, partition, firsts)
            if position is not None and _can_resume(position, partition, topic_id, ends[partition]):
                starts[partition] = position.offset
            elif receive(ChangelogPage(partition, {}, is_first=True, remaining=ends[partition])):
                starts[partition] = 0

        def receive_records(partition: int, records: list[KafkaRecord]) -> bool:
            remaining = max(0, ends[partition] - scan.offsets[partition])
            return receive(ChangelogPage(partition, _entries(records), remaining=remaining))

        scan = TopicScan(cluster, name, starts, ends, receive_records)
        await scan.run()
        if (await cluster.admin.describe(name)).id != topic_id:
            raise ConnectionError(f"the changelog {name!r} was recreated while it was read")
        retention = int(config.get("delete.retention.ms", _TOMBSTONE_RETENTION_MS)) / 1000
        return {
            partition: ChangelogPosition(
                topic=changelog_topic(changelog),
                topic_id=topic_id,
                offset=offset,
                complete_at=began_at,
                # Kafka removes deletion markers (tombstones) after `retention` seconds, so resuming
                # from an older position could miss deletions. Trust the position for only half that
                # time, to allow for clock skew and for the duration of the next restore.
                lifetime=retention / 2,
            )
            for partition, offset in scan.offsets.items()
            if receive(ChangelogPage(partition, {}, is_last=True))
        }

    async def follow(self, changelog: Changelog, receive: ReceivePage) -> None:
        """Read the whole changelog, and then keep reading new entries until cancelled."""
        known = await self._cluster.topics.look_up(changelog.name)
        positions = await self.restore(changelog, dict.fromkeys(range(known.partitions)), receive)
        while positions:
            await self._read_commits(changelog.name, positions, receive)
            await asyncio.sleep(1)
            positions = await self.restore(changelog, positions, receive)
        await asyncio.Event().wait()

    async def _read_commits(
        self, name: str, positions: dict[int, ChangelogPosition], receive: ReceivePage
    ) -> None:
        """Keep reading new changelog entries, and advance *positions* accordingly.

        The method returns when it is no longer safe to continue, for example because the topic was
        recreated.
        """

        def receive_records(partition: int, records: list[KafkaRecord]) -> bool:
            position = positions[partition]
            known = self._cluster.topics.known.get(name)
            if known is None or known.id != position.topic_id or position.has_expired:
                raise ConnectionError(f"the position in the changelog {name!r} is in doubt")
            position.advance(scan.offsets[partition])
            if records and not receive(ChangelogPage(partition, _entries(records))):
                del positions[partition]
            return partition in positions

        starts = {partition: position.offset for partition, position in positions.items()}
        scan = TopicScan(self._cluster, name, starts, None, receive_records)
        # On these errors, just return. `follow` then calls `restore` again, which raises if the
        # problem persists.
        with suppress(ConnectionError, LookupError):
            await scan.run()


def changelog_topic(changelog: Changelog) -> Topic[Any]:
    """Return the compacted topic that stores *changelog*."""
    return Topic(
        changelog.name,
        object,
        None,
        changelog.partitions,
        Codec(),
        compact=True,
        source=changelog.source,
    )


def _check_log_start(name: str, partition: int, firsts: dict[int, int]) -> None:
    if partition not in firsts:
        raise LookupError(f"the changelog {name!r} has no partition {partition}")
    if firsts[partition] > 0:
        raise ValueError(
            f"partition {partition} of the changelog {name!r} has lost its records before offset "
            f"{firsts[partition]}, so the table would be incomplete; give it a new name to "
            "continue with an empty one. To process all events again, rename its agent too"
        )


def _can_resume(position: ChangelogPosition, partition: int, topic_id: str, end: int) -> bool:
    name = position.topic.name
    if position.topic_id != topic_id:
        log.error("the changelog %s was deleted with its entries; the new one is read", name)
        return False
    if position.offset > end:
        raise LookupError(
            f"partition {partition} of the changelog {name!r} has lost its entries from offset "
            f"{end} to {position.offset}, perhaps in an unclean leader election; to start over, "
            "give the agent and its tables new names. A restart continues without these changes"
        )
    return position.offset == end or not position.has_expired


def _entries(records: list[KafkaRecord]) -> dict[str, bytes | None]:
    entries: dict[str, bytes | None] = {}
    for record in records:
        try:
            key = record.key().decode(errors="surrogatepass")
        except AttributeError, UnicodeDecodeError:
            raise ValueError(
                f"the record {record.topic()}/{record.partition()}/{record.offset()} has no key in "
                "UTF-8, so another program has written this changelog; give the table a new name"
            ) from None
        data = record.value()
        for name, details in record.headers() or ():
            if name == DETAILS and data is not None:
                data += DETAILS_FOLLOW + (details or b"")
        entries[key] = data
    return entries
