"""`DeadLetterTopics`: lists the dead letters of consumer groups, sends them again, and drops them.

A dead letter is a record of a compact topic, and a tombstone removes it. That is written after the
message was sent again, so a failure between the two repeats the message, and does not lose it.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.topics._broker import no_group
from effactor.topics._errors import Unencodable
from effactor_interpreters.brokers.kafka.reader import TopicReader
from effactor_interpreters.brokers.kafka.records import (
    OutgoingRecord,
    dead_letter_topic,
    may_have_dead_letters,
    read_dead_letter,
    resent,
    write_new_dead_letter,
)

if TYPE_CHECKING:
    from effactor.topics._broker import StoredDeadLetter
    from effactor_interpreters.brokers.kafka.cluster import Cluster
    from effactor_interpreters.brokers.kafka.publisher import Publisher
    from effactor_interpreters.brokers.kafka.records import KafkaRecord


class _DeadLetterRecord(NamedTuple):
    dead_letter: StoredDeadLetter
    record: KafkaRecord


@final
class DeadLetterTopics:
    """The topics of dead letters. Each is followed from the first question about it on."""

    def __init__(self, cluster: Cluster, publisher: Publisher) -> None:
        self.reader: Final = TopicReader(cluster, self._receive)
        self._cluster = cluster
        self._publisher = publisher
        self._by_key: dict[bytes, _DeadLetterRecord] = {}

    def prepare(self, dead_letter: StoredDeadLetter) -> OutgoingRecord:
        """As `Broker.prepare_dead_letter`. A message that is too large is left out."""
        topic = dead_letter_topic(dead_letter.topic, self._cluster.app_of(dead_letter.group))
        record = write_new_dead_letter(topic, dead_letter)
        try:
            self._cluster.writer.check(record)
        except Unencodable as error:
            reason = f"its message is lost ({error.reason}): {dead_letter.reason}"
            return write_new_dead_letter(topic, replace(dead_letter, message=None, reason=reason))
        return record

    async def find(self, topic: str | None, group: str | None) -> list[StoredDeadLetter]:
        """As `Broker.dead_letters`."""
        await self._catch_up(topic)
        found = [
            dead_letter
            for dead_letter, _ in self._by_key.values()
            if topic in {None, dead_letter.topic} and group in {None, dead_letter.group}
        ]
        return sorted(found, key=lambda dead_letter: dead_letter.time)

    async def remove(self, dead_letter: StoredDeadLetter, *, resends: bool) -> bool:
        """Delete a dead letter, after it was sent again if that is wanted; say if it was there."""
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
        if record.size > known.limit:  # it has come compressed
            config = {"compression.type": "gzip", "compression.level": 9}
            await cluster.tasks.in_thread(
                lambda: cluster.writer.write(cluster.writer.producer(**config), [record])
            )
        else:
            await self._publisher.publish(record)

    async def _catch_up(self, topic: str | None) -> None:
        """Read the dead letters of one topic, or of all, up to now.

        Those of other apps may be visible and not readable. The reader then logs a warning.
        """
        names = await self._cluster.tasks.in_thread(self._cluster.admin.list_topics)
        wanted = [name for name in names if may_have_dead_letters(name, topic)]
        refusals = await asyncio.gather(*map(self._read, wanted))
        if refusals and all(refusals):
            raise PermissionError(refusals[0])

    async def _read(self, name: str) -> str | None:
        """Read a topic of dead letters, or return why this process may not."""
        try:
            if name not in self.reader.names:
                await self.reader.follow(name)
            await self.reader.reach(name)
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
