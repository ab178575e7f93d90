"""`Operations`: what an operator does with the groups and dead letters on Kafka."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, final

from effactor.topics._broker import Group, check_removed, no_group
from effactor_interpreters.brokers.kafka import records
from effactor_interpreters.brokers.kafka.reader import Reader

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.topics._broker import StoredLetter
    from effactor_interpreters.brokers.kafka.cluster import Cluster


@final
class Operations:
    """Lists and removes groups and dead letters."""

    def __init__(self, cluster: Cluster, publish: Callable[..., Awaitable[None]]) -> None:
        self.reader: Final = Reader(cluster, self._receive)  # from the first question on
        self._cluster = cluster
        self._publish = publish
        self._letters: dict[bytes, tuple[StoredLetter, Any]] = {}  # with their records, by key

    async def groups(self, topic: str | None) -> list[Group]:
        """As `Broker.groups`."""
        (listed,) = await self._cluster.ask("cannot list the groups", "list_consumer_groups")
        if listed.errors:
            raise self._cluster.error("cannot list the groups", listed.errors[0])
        found = await asyncio.gather(*(self.group(it.group_id, topic) for it in listed.valid))
        return sorted(group for groups in found for group in groups)

    async def group(self, name: str, wanted: str | None) -> list[Group]:
        """Describe a group for each topic that it has offsets of."""
        cluster, found = self._cluster, list[Group]()
        offsets = await cluster.committed(name)
        for topic in {topic for topic, _ in offsets if wanted in {None, topic}}:
            with suppress(LookupError):  # the topic has just been deleted
                what = f"cannot look up the group {name!r}"
                (group,) = await cluster.ask(what, "describe_consumer_groups", [name])
                held = [{at.topic for at in it.assignment.topic_partitions} for it in group.members]
                firsts = await cluster.offsets(topic, "earliest")
                ends = dict(sorted((await cluster.offsets(topic)).items()))
                read = {n: max(firsts.get(n, 0), offsets.get((topic, n), 0)) for n in ends}
                behind = tuple(max(0, end - read[number]) for number, end in ends.items())
                members = sum(topic in it or not it for it in held)
                found.append(Group(topic, name, members, behind, ends=tuple(ends.values())))
        return found

    async def remove_group(self, topic: str, name: str) -> None:
        """As `Broker.remove_group`."""
        groups = {it.topic: it.members for it in await self.group(name, None)}
        check_removed(topic, name, groups.pop(topic, None))
        if groups:
            raise ValueError(
                f"the group {name!r} also reads {', '.join(sorted(groups))}; to remove it from one "
                "topic, use kafka-consumer-groups.sh --delete-offsets"
            )
        await self._cluster.ask(f"cannot remove {name!r}", "delete_consumer_groups", [name])

    def _receive(self, record: Any) -> None:
        self._letters.pop(record.key(), None)
        if record.value() is not None and (letter := records.read_letter(record)) is not None:
            self._letters[record.key()] = letter, record

    async def _read(self, name: str) -> None:
        """Read a topic of dead letters to its end, if it exists."""
        with suppress(LookupError):
            if name not in self.reader.next:
                self.reader.follow(name, await self._cluster.offsets(name, "earliest"))
            await self.reader.reach(name)

    async def dead_letters(self, topic: str | None) -> list[StoredLetter]:
        """Return the dead letters of a topic or of all, and maybe those of other topics."""
        cluster, names = self._cluster, [records.letters_of(topic).name] if topic else list[str]()

        def list_topics() -> None:
            with cluster.explained("cannot list the topics"):
                names.extend(cluster.admins[-1].list_topics(timeout=cluster.timeout).topics)

        if not topic:
            await cluster.in_thread(list_topics)
        await asyncio.gather(
            *(self._read(name) for name in names if name.endswith(records.LETTERS))
        )
        return sorted((letter for letter, _ in self._letters.values()), key=lambda it: it.time)

    async def remove_letter(self, letter: StoredLetter, *, resends: bool) -> bool:
        """Delete a dead letter, after it was sent again if that is wanted."""
        cluster, topic, key = self._cluster, records.letters_of(letter.topic), letter.entry.encode()
        await self._read(topic.name)
        if key not in self._letters:
            return False
        if resends:
            record = records.resent(self._letters[key][1], letter)
            if all(name != letter.topic for name, _ in await cluster.committed(letter.group)):
                raise no_group(letter)
            await cluster.ensure(record.topic)
            if cluster.topics[letter.topic].is_compact:
                what = f"{letter.id} cannot be sent again: it would replace its key's last value"
                raise LookupError(f"{what}; publish a new message, and drop the dead letter")
            await self._publish(record)
        await self._publish(records.Record(topic, None, key, {}))
        return True
