"""`KafkaAdmin`: administrative requests to Kafka about topics, offsets and groups.

- Each request has a timeout, within which we repeat it after a retriable error. That is safe for
  the requests that change something too: each names the state that it wants, and it is no error if
  an earlier attempt has already brought that state about.
- We never return a negative offset. The client returns one instead of an error if a connection is
  cut.
- Servers learn of a new topic one after another. So while a topic is new, we retry when a server
  says that it does not exist.
- We replace the client when it gets no answer. After a server restart, the admin client of
  librdkafka 2.16 can no longer reach the coordinators of groups that it already knew.
- We never ask the client for a group's offsets. `CommittedOffsets` explains why.

Replacing the client can stop once librdkafka finds those coordinators again. This issue describes a
similar stale coordinator in the producer:
https://github.com/confluentinc/librdkafka/issues/5511

The check for negative offsets can go once `rd_kafka_ListOffsets_response_merge` passes on the error
of a failed request:
https://github.com/confluentinc/librdkafka/blob/4c3b017c3de8d9c10de12b9eec0ea688e8d5787d/src/rdkafka_admin.c
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, final

from effactor_interpreters.brokers.kafka.clients import (
    POLL_TIMEOUT,
    Client,
    ClientFactory,
    kafka,
    kafka_admin,
    topic_partitions,
)
from effactor_interpreters.brokers.kafka.errors import ErrorTranslator, Permission
from effactor_interpreters.brokers.kafka.retries import Attempts

if TYPE_CHECKING:
    # `confluent_kafka.admin` does not re-export these public classes in a way that type checkers
    # accept, so we import them from private modules. That can change once it lists them in
    # `__all__`:
    # https://github.com/confluentinc/confluent-kafka-python/blob/v2.16.2/src/confluent_kafka/admin/__init__.py
    from confluent_kafka.admin._group import MemberDescription
    from confluent_kafka.admin._topic import TopicDescription

    from effactor_interpreters.brokers.kafka.creation import TopicPlan

_PROPAGATION_SECONDS: Final = 3  # seconds that we allow for all servers to learn of a new topic
# For each request, the error that says that its work is already done.
_ALREADY_DONE: Final = {
    "create_topics": "TOPIC_ALREADY_EXISTS",
    "delete_topics": "UNKNOWN_TOPIC_OR_PART",
    "delete_consumer_groups": "GROUP_ID_NOT_FOUND",
}


class TopicLayout(NamedTuple):
    """A topic's id, its partition count, and the number of replicas per partition."""

    id: str
    partitions: int
    replicas: int


@final
class KafkaAdmin:
    """Wraps Kafka's admin client, and converts its errors with `ErrorTranslator`."""

    def __init__(self, clients: ClientFactory, errors: ErrorTranslator, timeout: float) -> None:
        self._clients = clients
        self._errors = errors
        self._timeout = timeout
        self._client: Client = self._new_client()
        self._replaced: list[Client] = []  # replaced clients that are not closed yet, oldest first
        self._has_several_servers = False
        # For each new topic, the time until which we retry "unknown topic" errors.
        self._new_until: dict[str, float] = {}
        self._first_failure: Exception | None = None
        self._failed_at = 0.0

    def poll(self) -> None:
        """Run the client's pending callbacks, and close old clients that we have replaced.

        The most recently replaced client stays open, so that its requests can finish or time out.
        """
        self._client.poll(0)
        if len(self._replaced) > 1:
            self._replaced.pop(0).__exit__(None, None, None)

    def close(self) -> None:
        """Close all clients. This blocks."""
        for client in [*self._replaced, self._client]:
            client.__exit__(None, None, None)

    async def connect(self) -> None:
        """Wait until a server answers."""
        (cluster,) = await self._request("cannot connect", "describe_cluster")
        self._has_several_servers = len(cluster.nodes) > 1

    # ------------------------------------------------------------ topics

    def note_new_topic(self, name: str) -> None:
        """Record that the topic may be new, so "unknown topic" errors are retried for a while."""
        now = monotonic()
        self._new_until = {name: end for name, end in self._new_until.items() if end > now}
        if self._has_several_servers:
            self._new_until[name] = now + _PROPAGATION_SECONDS

    def list_topics(self) -> dict[str, int]:
        """Return the partition count of every topic that this process may see. This blocks."""
        with self._errors.translating("cannot list the topics"):
            topics = self._client.list_topics(timeout=self._timeout).topics
        return {name: len(topic.partitions) for name, topic in topics.items()}

    async def describe(self, name: str) -> TopicLayout:
        """Fetch a topic's current id, partition count and replica count."""
        what = f"cannot look up the topic {name!r}"
        permission = Permission("Describe", "topic", name)
        wanted = kafka.TopicCollection([name])
        (topic,) = await self._request_about_topic(what, "describe_topics", wanted, permission)
        return _layout_of(topic)

    async def check_may_write(self, name: str) -> None:
        """Raise `PermissionError` if Kafka says that we may not write to an existing topic."""
        what = f"cannot use the topic {name!r}"
        (topic,) = await self._request_about_topic(
            what,
            "describe_topics",
            kafka.TopicCollection([name]),
            Permission("Describe", "topic", name),
            include_authorized_operations=True,
        )
        # A server may leave the list out, and then we cannot tell.
        allowed = {operation.name for operation in topic.authorized_operations or ()}
        if allowed and allowed.isdisjoint({"WRITE", "ALL"}):
            refusal = kafka.KafkaError(kafka.KafkaError.TOPIC_AUTHORIZATION_FAILED)
            raise self._errors.error(what, refusal, [Permission("Write", "topic", name)])

    async def describe_all(self, names: list[str]) -> dict[str, TopicLayout]:
        """Describe several topics in one request. An error for any topic fails the whole call."""
        wanted = kafka.TopicCollection(names)
        topics = await self._request("cannot look up the topics", "describe_topics", wanted)
        return {topic.name: _layout_of(topic) for topic in topics}

    async def config(self, name: str) -> dict[str, str]:
        """Return a topic's settings, or an empty dict if we lack permission to read them."""
        what = f"cannot look up the topic {name!r}"
        permission = Permission("DescribeConfigs", "topic", name)
        wanted = [kafka_admin.ConfigResource("topic", name)]
        try:
            (config,) = await self._request_about_topic(
                what, "describe_configs", wanted, permission
            )
        except PermissionError:
            return {}
        return {key: entry.value for key, entry in config.items()}

    async def offsets(
        self, name: str, which: Literal["earliest", "latest"] = "latest"
    ) -> dict[int, int]:
        """Return each partition's first or end offset. The end includes open transactions."""
        what = f"cannot look up the offsets of the topic {name!r}"
        permission = Permission("Describe", "topic", name)
        spec = getattr(kafka_admin.OffsetSpec, which)()
        numbers = range((await self.describe(name)).partitions)
        wanted = {kafka.TopicPartition(name, number): spec for number in numbers}
        for _ in range(3):
            answers = await self._request_about_topic(what, "list_offsets", wanted, permission)
            offsets = [answer.offset for answer in answers]
            if all(offset >= 0 for offset in offsets):
                return dict(enumerate(offsets))
            await asyncio.sleep(0.2)
        raise self._errors.error(what)

    async def create_topic(
        self, name: str, partitions: int, plan: TopicPlan, *, validate_only: bool = False
    ) -> None:
        """Create a topic. It is not an error if another process has just created it.

        With *validate_only*, Kafka raises the same errors, but creates nothing.
        """
        what = f"cannot create the topic {name!r}"
        new = kafka_admin.NewTopic(name, partitions, plan.replication_factor, config=plan.config)
        needs = [Permission("Create", "topic", name)]
        await self._request(what, "create_topics", [new], needs, validate_only=validate_only)

    async def delete_topic(self, name: str) -> None:
        """Delete a topic with its records."""
        what = f"cannot delete the topic {name!r}"
        await self._request(what, "delete_topics", [name], [Permission("Delete", "topic", name)])

    async def delete_records(self, name: str, offsets: Mapping[int, int]) -> None:
        """For each partition in *offsets*, delete the records before the given offset."""
        what = f"cannot delete the handled records of the topic {name!r}"
        wanted = topic_partitions(name, offsets)
        await self._request(what, "delete_records", wanted, [Permission("Delete", "topic", name)])

    # ------------------------------------------------------------ consumer groups

    async def list_groups(self) -> list[str]:
        """Return the names of the consumer groups that this process may see."""
        (listed,) = await self._request("cannot list the groups", "list_consumer_groups")
        return [group.group_id for group in listed.valid]

    async def members(self, group: str) -> list[MemberDescription]:
        """Return the members of a group."""
        what = f"cannot look up the group {group!r}"
        needs = [Permission("Describe", "group", group)]
        (found,) = await self._request(what, "describe_consumer_groups", [group], needs)
        return list(found.members)

    async def set_offsets(self, group: str, topic: str, offsets: Mapping[int, int]) -> None:
        """Commit offsets for a group that has no members."""
        what = f"cannot set the offsets of the group {group!r}"
        wanted = [kafka.ConsumerGroupTopicPartitions(group, topic_partitions(topic, offsets))]
        needs = [Permission("Read", "group", group), Permission("Read", "topic", topic)]
        await self._request(what, "alter_consumer_group_offsets", wanted, needs)

    async def delete_group(self, group: str) -> None:
        """Delete a group with its offsets."""
        what = f"cannot remove the group {group!r}"
        needs = [Permission("Delete", "group", group)]
        await self._request(what, "delete_consumer_groups", [group], needs)

    # ------------------------------------------------------------ sending admin requests

    def _new_client(self) -> Client:
        return self._clients.make(kafka_admin.AdminClient, {}, {})

    async def _request_about_topic(
        self, what: str, method: str, argument: object, permission: Permission, **options: object
    ) -> list[Any]:
        while True:
            try:
                return await self._request(what, method, argument, [permission], **options)
            except LookupError:
                if monotonic() > self._new_until.get(permission.name, 0):
                    raise
            await asyncio.sleep(POLL_TIMEOUT)

    async def _request(
        self,
        what: str,
        method: str,
        argument: object = None,
        needs: Sequence[Permission] = (),
        **options: object,
    ) -> list[Any]:
        """Call the admin client's *method*, and return one result per item in *argument*."""
        # If the initial connection has just failed, fail immediately with the same error. Otherwise
        # every request that was queued at startup would wait for its own timeout.
        if self._first_failure is not None and monotonic() < self._failed_at + 0.5:
            raise self._first_failure
        client = self._client
        arguments = [] if argument is None else [argument]
        try:
            with self._errors.translating(what, *needs):
                call = partial(getattr(client, method), *arguments, **options)
                answers = await _send_with_retries(method, call, self._timeout)
        except (ConnectionError, PermissionError) as error:
            if not self._errors.has_connected and self._errors.last_report is not None:
                self._first_failure = error
                self._failed_at = monotonic()
            if isinstance(error, ConnectionError) and client is self._client:
                self._client = self._new_client()
                self._replaced.append(client)
            raise
        self._errors.on_response()
        return answers


async def _send_with_retries(method: str, call: Callable[..., Any], timeout: float) -> list[Any]:
    attempts = Attempts(timeout)
    while True:
        try:
            return await _send(method, call, attempts.timeout)
        except kafka.KafkaException as error:
            if error.args[0].name() == _ALREADY_DONE.get(method):
                return []
            pause = attempts.pause_after(error.args[0])
            if pause is None:
                raise
        await asyncio.sleep(pause)


async def _send(method: str, call: Callable[..., Any], timeout: float) -> list[Any]:
    asked = call(request_timeout=timeout)
    futures: list[Any] = [asked] if isinstance(asked, Future) else list(asked.values())
    answers = await asyncio.gather(*map(asyncio.wrap_future, futures))
    # This request goes to every server, and returns their errors instead of raising them.
    if method == "list_consumer_groups" and answers[0].errors:
        raise kafka.KafkaException(answers[0].errors[0])
    return answers


def _layout_of(topic: TopicDescription) -> TopicLayout:
    # Take the minimum, because a partition has extra replicas while it is being moved between
    # servers.
    replicas = min(len(partition.replicas) for partition in topic.partitions)
    return TopicLayout(str(topic.topic_id), len(topic.partitions), replicas)
