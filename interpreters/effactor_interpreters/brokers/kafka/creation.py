"""Chooses the replication and the settings of the Kafka topics that we create.

- A derived topic gets the same replication as its source topic. Many clusters have a default of one
  replica, and the loss of that server would then lose a table whose source has survived.
- A compacted topic closes its segments early, because Kafka never compacts the open one. With the
  defaults, a restore would read up to a gigabyte of replaced values in each partition.
- A repartition topic has no retention. Its records keep the timestamps of their sources, so
  retention could remove old events before they are read. Its group deletes what it has committed.
- Hosted services limit or forbid some settings, and a client cannot ask which. So a topic has
  several plans, each with fewer of the settings that it can work without.
"""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from effactor.topics._topic import Topic
from effactor_interpreters.brokers.kafka.records import DEAD_LETTERS
from effactor_interpreters.brokers.kafka.settings import REPLICATION_FACTOR

LARGEST_RECORD: Final = 64 * 2**20
"""The size limit for records, in bytes. It is generous because a dead letter must hold the whole
original record plus extra headers.
"""

# The highest `max.message.bytes` of MSK Serverless, which also forbids `segment.bytes`,
# `segment.ms` and `min.insync.replicas`. It allows our other settings:
# https://docs.aws.amazon.com/msk/latest/developerguide/serverless-config.html
_LARGEST_HOSTED_RECORD: Final = 8 * 2**20

# Our values for the topic settings `segment.bytes` and `segment.ms`. Some hosted services reject
# lower values.
_SEGMENT_BYTES: Final = 50 * 2**20
_SEGMENT_MS: Final = 4 * 3600 * 1000


class Replication(NamedTuple):
    """A topic's replication factor and `min.insync.replicas`. None means the cluster's default."""

    factor: int | None = None
    min_insync: int | None = None

    def strength(self) -> tuple[int, int]:
        """Return a sort key that is greater for safer settings."""
        return self.factor or 0, self.min_insync or 0


class TopicPlan(NamedTuple):
    """The arguments of a request to create a topic. Kafka reads a factor of -1 as its default."""

    replication_factor: int
    config: dict[str, str]


def plans_for(
    topic: Topic[Any], like: Replication, topic_config: Mapping[str, str]
) -> list[TopicPlan]:
    """Return the settings to try for a new topic, best first. It is replicated as *like* says.

    The user's *topic_config* is in each plan, and takes precedence over all our choices.
    """
    chosen = dict(topic_config)
    factor = int(chosen.pop(REPLICATION_FACTOR, like.factor or -1))
    replications: list[dict[str, str]] = [{}]
    if like.min_insync is not None:
        replications.insert(0, {"min.insync.replicas": str(min(like.min_insync, factor))})
    plans: list[TopicPlan] = []
    for replication in replications:
        for sizes in _sizes(topic):
            plan = TopicPlan(factor, _essentials(topic) | sizes | replication | chosen)
            if plan not in plans:
                plans.append(plan)
    return plans


def is_repartition(topic: Topic[Any]) -> bool:
    """Return whether *topic* only carries events from one step of an agent to the next."""
    return bool(topic.source) and not topic.compact


def is_changelog(topic: Topic[Any]) -> bool:
    """Return whether *topic* holds a table's state, and so must never be recreated empty."""
    return bool(topic.source) and topic.compact and not topic.name.endswith(DEAD_LETTERS)


def _essentials(topic: Topic[Any]) -> dict[str, str]:
    """Return the settings without which *topic* would lose records."""
    if is_repartition(topic):
        return {
            "cleanup.policy": "delete",
            "message.timestamp.type": "CreateTime",
            "retention.ms": "-1",
            "retention.bytes": "-1",
        }
    return {"cleanup.policy": "compact"} if topic.compact else {}


def _sizes(topic: Topic[Any]) -> list[dict[str, str]]:
    """Return the choices for the sizes of segments and records, best first."""
    by_bytes = {"segment.bytes": str(_SEGMENT_BYTES)}
    by_time = {"segment.ms": str(_SEGMENT_MS)}
    if is_repartition(topic):
        return [by_bytes, {}]
    if not topic.compact:
        return [{}]
    if not topic.name.endswith(DEAD_LETTERS):
        return [by_bytes | by_time, by_bytes, by_time, {}]
    largest = {"max.message.bytes": str(LARGEST_RECORD)}
    large = {"max.message.bytes": str(_LARGEST_HOSTED_RECORD)}
    return [largest | by_time, largest, large | by_time, large, by_time, {}]
