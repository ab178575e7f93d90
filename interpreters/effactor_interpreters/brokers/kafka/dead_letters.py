"""`DeadLetterTopics`: lists the dead letters of consumer groups, sends them again, and drops them.

A dead letter is a record of a compact topic, and a tombstone removes it. When we resend a message,
we write the tombstone afterwards, so a failure between the two repeats the message, and does not
lose it.
"""

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.topics._broker import StoredDeadLetter, no_group
from effactor.topics._errors import Unencodable
from effactor_interpreters.brokers.kafka.reader import TopicReader
from effactor_interpreters.brokers.kafka.records import (
    KafkaRecord,
    OutgoingRecord,
    dead_letter_topic,
    may_have_dead_letters,
    read_dead_letter,
    resent,
    write_new_dead_letter,
)

if TYPE_CHECKING:
    from effactor_interpreters.brokers.kafka.cluster import Cluster
    from effactor_interpreters.brokers.kafka.publisher import Publisher


class _DeadLetterRecord(NamedTuple):
    dead_letter: StoredDeadLetter
    record: KafkaRecord


@final
class DeadLetterTopics:
    """Gives access to the dead-letter topics. Once a topic is queried, we keep reading it."""

    def __init__(self, cluster: Cluster, publisher: Publisher) -> None:
        self.reader: Final = TopicReader(cluster, self._receive)
        self._cluster = cluster
        self._publisher = publisher
        self._by_key: dict[bytes, _DeadLetterRecord] = {}

    def prepare(self, dead_letter: StoredDeadLetter) -> OutgoingRecord:
        """Encode a dead letter as a record. If its message is too large, omit the message."""
        topic = dead_letter_topic(dead_letter.topic, self._cluster.app_of(dead_letter.group))
        record = write_new_dead_letter(topic, dead_letter)
        try:
            self._cluster.writer.check(record)
        except Unencodable as error:
            reason = f"its message is lost ({error.reason}): {dead_letter.reason}"
            return write_new_dead_letter(topic, replace(dead_letter, message=None, reason=reason))
        return record

    async def find(self, topic: str | None, group: str | None) -> list[StoredDeadLetter]:
        """List the dead letters, oldest first, optionally filtered by *topic* and *group*."""
        await self._catch_up(topic)
        found = [
            dead_letter
            for dead_letter, _ in self._by_key.values()
            if topic in {None, dead_letter.topic} and group in {None, dead_letter.group}
        ]
        return sorted(found, key=lambda dead_letter: dead_letter.time)

    async def remove(self, dead_letter: StoredDeadLetter, *, resends: bool) -> bool:
        """Delete a dead letter, first resending it if *resends*. Return False if it was gone."""
        await self._catch_up(dead_letter.topic)
        key = dead_letter.entry.encode()
        if key not in self._by_key:
            return False
        record = self._by_key[key].record
        if resends:
            await self._resend(dead_letter, resent(record, dead_letter))
        topic = replace(dead_letter_topic(dead_letter.topic, ""), name=record.topic())
        await self._publisher.publish(OutgoingRecord(topic, None, key, {}))
        return True

    async def _resend(self, dead_letter: StoredDeadLetter, record: OutgoingRecord) -> None:
        cluster = self._cluster
        if not await cluster.committed_offsets.committed(dead_letter.group, dead_letter.topic):
            raise no_group(dead_letter)
        known = await cluster.topics.ensure(record.topic)
        if known.is_compact:
            raise LookupError(
                f"{dead_letter.id} cannot be sent again: it would replace its key's last value; "
                "publish a new message, and drop the dead letter"
            )
        # If the record exceeds the topic's size limit, its original producer must have compressed
        # it. So we have to compress it too.
        if record.size > known.limit:
            config = {"compression.type": "gzip", "compression.level": 9}
            await cluster.tasks.in_thread(
                lambda: cluster.writer.write(cluster.writer.producer(config), [record])
            )
        else:
            await self._publisher.publish(record)

    async def _catch_up(self, topic: str | None) -> None:
        """Read all existing dead letters for *topic*, or for all topics if it is None.

        We might lack permission to read other apps' dead-letter topics, so we skip forbidden topics
        with a warning. If all topics are forbidden, raise `PermissionError`.
        """
        names = await self._cluster.tasks.in_thread(self._cluster.admin.list_topics)
        wanted = [name for name in names if may_have_dead_letters(name, topic)]
        refusals = await asyncio.gather(*map(self._read, wanted))
        if refusals and all(refusals):
            raise PermissionError(refusals[0])

    async def _read(self, name: str) -> str | None:
        """Read a dead-letter topic to its end. Return the error text if permission is denied."""
        try:
            if name not in self.reader.names:
                await self.reader.follow(name)
            await self.reader.read_to_end(name)
        except LookupError:  # the topic has just been deleted
            pass
        except PermissionError as error:
            self.reader.drop(name)
            return str(error)
        return None

    def _receive(self, record: KafkaRecord) -> None:
        self._by_key.pop(record.key(), None)
        if record.value() is None:
            return
        dead_letter = read_dead_letter(record)
        if dead_letter is not None:
            self._by_key[record.key()] = _DeadLetterRecord(dead_letter, record)
