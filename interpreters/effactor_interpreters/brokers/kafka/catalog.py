"""`TopicCatalog`: caches metadata about Kafka topics, and creates missing topics.

- A topic that this process has never seen is created if it is missing. The exception is the reply
  topic of another process, because nobody would delete it.
- A topic that this process has seen before is not recreated for reading: whoever has deleted it is
  about to create it again, with settings of their own. For a write it is created as it was, unless
  it is a changelog.
- A new topic is replicated like its source, or else like the best replicated input of the apps.
- A topic that is declared compact is refused if the server removes its records by retention alone.
"""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from time import monotonic
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor.topics._topic import Topic, is_reply_topic
from effactor_interpreters.brokers.kafka.clients import POLL_TIMEOUT
from effactor_interpreters.brokers.kafka.creation import (
    LARGEST_RECORD,
    Replication,
    is_changelog,
    plans_for,
)
from effactor_interpreters.brokers.kafka.errors import log
from effactor_interpreters.brokers.kafka.settings import KafkaSettings

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.admin import KafkaAdmin

RECREATED: Final = "the topic %s was deleted with its records; the new one is read from its start"

# The record size limit that we assume if we lack permission to read a topic's settings. It is
# Kafka's default `max.message.bytes`.
_DEFAULT_LIMIT: Final = 2**20


class TopicMetadata(NamedTuple):
    """A topic's metadata from the server.

    Attributes:
        limit: The maximum size of a batch, in bytes.
        has_retention: Whether Kafka deletes old records. False if we may not read the settings.
    """

    id: str
    partitions: int
    limit: int
    is_compact: bool
    has_retention: bool
    replication: Replication


@final
class TopicCatalog:
    """The cached topic metadata of one connection.

    Attributes:
        known: The topics that existed at their last lookup. Remove an entry to force a new lookup.
    """

    def __init__(
        self, settings: KafkaSettings, admin: KafkaAdmin, apps: Mapping[str, Sequence[str]]
    ) -> None:
        self.known: Final[dict[str, TopicMetadata]] = {}
        self._seen: dict[str, TopicMetadata] = {}  # like `known`, but keeps deleted topics
        self._settings = settings
        self._admin = admin
        self._apps = apps

    async def look_up(self, name: str) -> TopicMetadata:
        """Fetch and cache a topic's metadata."""
        layout = await self._admin.describe(name)
        if name not in self._seen and name not in self.known:
            self._admin.note_new_topic(name)
        config = await self._admin.config(name)
        topic_limit = int(config.get("max.message.bytes", _DEFAULT_LIMIT))
        client_limit = int(self._settings.config.get("message.max.bytes", LARGEST_RECORD))
        min_insync = config.get("min.insync.replicas")
        policy = config.get("cleanup.policy", "")
        is_unlimited = config.get("retention.ms") == config.get("retention.bytes") == "-1"
        metadata = TopicMetadata(
            id=layout.id,
            partitions=layout.partitions,
            limit=min(topic_limit, client_limit),
            is_compact="compact" in policy,
            has_retention="delete" in policy and not is_unlimited,
            replication=Replication(layout.replicas, int(min_insync) if min_insync else None),
        )
        self.known[name] = metadata
        # Do not remember reply topics. Every client process has its own, so they would pile up.
        if not is_reply_topic(name):
            self._seen[name] = metadata
        return metadata

    async def ensure(self, topic: Topic[Any], *, is_own: bool = False) -> TopicMetadata:
        """Look up a topic, and create it if it is missing.

        Raise `LookupError` instead of creating it if we have seen it before, which means that it
        was deleted. Also raise for a missing reply topic, unless it belongs to this process
        (*is_own*). Raise `ValueError` if it is declared compact, and would lose old keys.
        """
        name = topic.name
        try:
            metadata = self.known.get(name) or await self.look_up(name)
        except LookupError:
            if is_reply_topic(name) and not is_own:
                raise
        else:
            self._check_compaction(topic, metadata)
            return metadata
        if name in self._seen:
            raise LookupError(f"the topic {name!r} was deleted; create it again")
        return await self._create(topic, topic.partitions, await self._replication_for(topic))

    def _check_compaction(self, topic: Topic[Any], metadata: TopicMetadata) -> None:
        if topic.compact and metadata.has_retention and not metadata.is_compact:
            # A write to a known topic does not come here, and the user may now change the policy.
            del self.known[topic.name]
            raise ValueError(
                f"the topic {topic.name!r} must keep the last record of each key, but Kafka would "
                "delete the keys that do not change; set its cleanup.policy to compact"
            )

    async def ensure_writable(self, topic: Topic[Any]) -> TopicMetadata:
        """Look up a topic for a write, and create it if it is new or was deleted."""
        try:
            return await self.ensure(topic)
        except LookupError:
            former = self._seen.get(topic.name)
            if former is None or is_changelog(topic):
                raise
        return await self._create(topic, former.partitions, former.replication)

    async def _replication_for(self, topic: Topic[Any]) -> Replication:
        found = await self._replications([topic.source] if topic.source else [])
        if not found:
            inputs = {name for names in self._apps.values() for name in names}
            found = await self._replications(sorted(inputs))
        return max(found, key=Replication.strength, default=Replication())

    async def _replications(self, names: Iterable[str]) -> list[Replication]:
        """Return the replication settings of the topics *names*, skipping inaccessible topics."""
        found: list[Replication] = []
        for name in names:
            with suppress(LookupError, PermissionError):
                metadata = self._seen.get(name) or await self.look_up(name)
                found.append(metadata.replication)
        return found

    async def check_can_exist(self, topic: Topic[Any]) -> None:
        """Raise unless *topic* exists and is usable, or we could create it. Create nothing.

        Kafka tells whether we may write to a topic only once it exists.
        """
        try:
            self._check_compaction(topic, await self.look_up(topic.name))
            await self._admin.check_may_write(topic.name)
        except LookupError:
            like = await self._replication_for(topic)
            await self._request_creation(topic, topic.partitions, like, validate_only=True)

    async def _request_creation(
        self, topic: Topic[Any], partitions: int, like: Replication, *, validate_only: bool = False
    ) -> None:
        name = topic.name
        if not self._settings.creates:
            missing = f"Kafka at {self._settings.servers} has no topic {name!r}"
            raise ValueError(f"{missing}; create it, or write KafkaBroker(..., creates=True)")
        *better, plainest = plans_for(topic, like, self._settings.topic_config)
        for plan in better:
            try:
                await self._admin.create_topic(name, partitions, plan, validate_only=validate_only)
            except ValueError as error:
                log.info("%s; trying again with fewer settings", error)
            else:
                return
        await self._admin.create_topic(name, partitions, plainest, validate_only=validate_only)

    async def _create(self, topic: Topic[Any], partitions: int, like: Replication) -> TopicMetadata:
        name = topic.name
        await self._request_creation(topic, partitions, like)
        deadline = monotonic() + self._settings.request_timeout
        while True:
            try:
                await self._admin.offsets(name)  # this fails until all partitions have leaders
                return await self.look_up(name)
            except LookupError, OSError:
                if monotonic() > deadline:
                    raise
            await asyncio.sleep(POLL_TIMEOUT)


def check_name(topic: Topic[Any]) -> None:
    """Raise if the topic's name is valid for `Topic`, but not for Kafka."""
    name = topic.name
    if ":" in name or "=" in name or name in {".", ".."}:
        allowed = "letters, digits or any of . _ -"
        raise ValueError(f"KafkaBroker: the name of a topic must be {allowed}, got {name!r}")
