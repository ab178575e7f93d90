"""`TableRegistry`: what the broker remembers of the tables of an app, in the topic `APP-tables`.

The topic is compacted, and has three kinds of records:

- The *owner* of each changelog. An agent of another name is another consumer group, which would
  read its topic from the beginning and count every event again.
- Its *writers*: the topics whose events change it. A broker gives a partition of a topic to one
  worker at a time, and that is all that keeps two workers from writing one partition of a
  changelog. So there must be only one writer, and workers whose `group_by` differs would be two.
  The record lists the topics that the agent fills itself, by `group_by`, `through` or a join, so
  that no event is left in one that a deployment drops.
- Its partitions that have entries. Each keeps its marks for ever. So if one of them has none, the
  changelog was deleted and created again, which Kafka may do by itself. The record has the number
  of all partitions, because keys would be looked for elsewhere if an operator added some.

A worker joins its groups, adds its own writer, and only then looks for others. So of two workers
that start together, at least one sees the other. It removes another writer once nobody reads that
topic as the last one.

A writer is recorded after its changelog was created. So a changelog that has a writer and does not
exist was deleted, and is not created again.
"""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final, final

from effactor.stream_agents._records.keys import MARK
from effactor.topics._codecs import Encoded
from effactor.topics._errors import Undecodable
from effactor.topics._topic import topic

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._tables.stores import TableDefinition, TableStore
    from effactor.topics._changelog import Changelog, ChangelogPage
    from effactor_interpreters.runtime.interface.services import Services

_WAIT_FOR_OTHERS: Final = 20
"""Seconds that a worker waits for those with another `group_by`: a killed one is listed a while."""


@final
class TableRegistry:
    """The records of an app, as they were at the last `read`."""

    def __init__(self, system: Services, app: str) -> None:
        self._system = system
        self._broker = system.groups.broker
        self._topic = replace(topic(f"{app}-tables", str | None, compact=True), external=True)
        self._records: dict[str, str] = {}

    async def read(self) -> None:
        """Read all records from the broker."""
        latest = await self._broker.latest(self._topic)
        self._records = {
            str(key): self._topic.decode(value) if isinstance(value, Encoded) else value
            for key, value in latest.items()
        }

    async def _write(self, key: str, value: str | None) -> None:
        stored = self._broker.publish(self._topic, value, key, None)
        if stored is not None:
            await stored

    # ------------------------------------------------------------ owners

    def check_owner(self, table: TableDefinition, agent: str) -> None:
        """Raise `ValueError` if the table has belonged to an agent of another name."""
        former = self._records.get(table.changelog, agent)
        if former != agent:
            raise ValueError(
                f"{table.where} belongs to the agent {former!r}, and {agent!r} would count each "
                f"event again; keep the old name with @app.agent(..., name={former!r}), or give "
                f"the {table.kind} a new name to count anew"
            )

    async def record_owner(self, table: TableDefinition, agent: str) -> None:
        """Record the owner of a table, unless it has one."""
        if table.changelog not in self._records:
            await self._write(table.changelog, agent)

    # ------------------------------------------------------------ changelogs

    def _writers(self, table: TableDefinition) -> list[str]:
        prefix = f"{table.changelog}/"
        return [key.removeprefix(prefix) for key in self._records if key.startswith(prefix)]

    async def open(
        self, table: TableDefinition, changelog: Changelog, *, creates: bool
    ) -> Changelog | None:
        """Return a changelog with its true number of partitions; None if it is not created yet.

        Raises:
            LookupError: If it was deleted, got more partitions, or may not be created.
        """
        was_written = bool(self._writers(table))
        try:
            count = await self._broker.open_changelog(
                changelog, creates=creates and not was_written
            )
        except LookupError as error:
            if was_written:
                raise table.lost(str(error)) from None
            if creates:
                raise  # it never had values, and the broker says why it cannot be created
            return None
        self._check_count(table, count)
        changelog = replace(changelog, partitions=count)
        if not was_written:
            await self._refuse_foreign_entries(table, changelog)
        return changelog

    def _check_count(self, table: TableDefinition, count: int) -> None:
        """Raise if a changelog has another number of partitions than when it got its entries."""
        for key, former in self._records.items():
            if key.startswith(f"{table.changelog}#") and former != str(count):
                what = f"{table.changelog!r} has {count} partitions, but its keys are in {former}"
                raise table.lost(what)

    async def _refuse_foreign_entries(self, table: TableDefinition, changelog: Changelog) -> None:
        """Raise if a changelog has entries of another program. Faust uses the same names."""
        values: list[bytes] = []
        has_marks = False

        def receive(page: ChangelogPage) -> bool:
            nonlocal has_marks
            has_marks = has_marks or any(key.startswith(MARK) for key in page.entries)
            if not values:
                values.extend(filter(None, page.entries.values()))
            return not has_marks

        await self._broker.restore(changelog, dict.fromkeys(range(changelog.partitions)), receive)
        if has_marks or not values:
            return
        await self.read()  # another worker may just have begun to write
        if not self._writers(table):
            reason = "another program has written its changelog; give the table a new name"
            raise Undecodable("JSON", values[0], f"{table.where}: {reason}")

    def is_filled(self, store: TableStore) -> bool:
        """Tell whether the partition of a store is recorded as having entries."""
        return _partition_key(store) in self._records

    async def record_filled(self, store: TableStore) -> None:
        """Record that the changelog has entries in the partition of a store."""
        with suppress(ConnectionError, TimeoutError):  # the next restore does it again
            await self._write(_partition_key(store), str(store.changelog.partitions))

    def check_complete(self, store: TableStore) -> None:
        """Raise `LookupError` if a restored store lacks what its partition has had."""
        if self.is_filled(store) and not store.marks:
            table = store.table
            what = (
                f"partition {store.partition} of {table.changelog!r} is empty, and was not before"
            )
            raise table.lost(what)

    # ------------------------------------------------------------ writers

    def is_writer(self, table: TableDefinition, consumer: EventConsumer) -> bool:
        """Tell whether the topic of a consumer is recorded as a writer of a table."""
        return consumer.topic.name in self._writers(table)

    async def become_only_writer(
        self, tables: Sequence[TableDefinition], consumer: EventConsumer
    ) -> None:
        """Record the topic of a consumer that has joined its group, and wait until no other writes.

        Raises:
            RuntimeError: If other workers still write, or events wait in a topic that they filled.
        """
        own = consumer.topic.name
        filled = [stage.topic.name for stage in consumer.stages() if stage.previous]
        topics = json.dumps(filled)
        new = [table for table in tables if not self.is_writer(table, consumer)]
        for table in new:
            await self._write(f"{table.changelog}/{own}", topics)
        if new:
            await self.read()
        for table in tables:
            for other in self._writers(table):
                key = f"{table.changelog}/{other}"
                former = self._records.get(key)  # another agent may have read the records anew
                if former is not None and (other != own or former != topics):
                    await self._wait_until_unused(table, other, json.loads(former), consumer)
                    await self._write(key, topics if other == own else None)

    async def _wait_until_unused(
        self, table: TableDefinition, other: str, filled: list[str], consumer: EventConsumer
    ) -> None:
        """Wait until the agent can leave an *other* writer, and the topics that were *filled*."""
        own = consumer.topic.name
        for waited in range(_WAIT_FOR_OTHERS + 1):
            problem = await self._writing(other, consumer) or await self._backlog(filled, consumer)
            if problem is None:
                return
            if waited == 1:
                text = "%s is not used here while another version may change it from %s"
                self._system.log.warning(text, table.where, other)
            if waited == _WAIT_FOR_OTHERS:
                what = f"this worker would change it from {own!r}, but {problem}"
                raise RuntimeError(f"{table.where}: {what}")
            await asyncio.sleep(1)

    async def _writing(self, other: str, consumer: EventConsumer) -> str | None:
        """Describe the workers that still use another writer; None if there are none."""
        if other == consumer.topic.name:
            return None
        group = await self._broker.group(other, consumer.group)
        if group is None:
            return None
        strangers = group.members
        if other in _topics_of(consumer):  # workers like this one have a member in both topics
            ours = await self._broker.group(consumer.topic.name, consumer.group)
            strangers -= 0 if ours is None else ours.members
        if strangers > 0:
            return (
                f"{strangers} other workers change it from {other!r}, because their group_by or "
                "their topic differs; stop all workers of one version before you start the other"
            )
        return None

    async def _backlog(self, filled: list[str], consumer: EventConsumer) -> str | None:
        """Describe the events in a filled topic that is read no more; None if there are none."""
        for name in filled:
            if name not in _topics_of(consumer):
                group = await self._broker.group(name, consumer.group)
                if group is not None and any(group.behind):
                    return (
                        f"{sum(group.behind)} events still wait in {name!r}, which the former "
                        "group_by or through has filled; run that version until it has handled "
                        "them, and stop it first. To drop them, remove the offsets of the group "
                        f"{consumer.group!r} in that topic"
                    )
        return None


def _topics_of(consumer: EventConsumer) -> list[str]:
    """List the topics through which events come to a consumer. Its own is the last."""
    return [name for stage in consumer.stages() for name in stage.topic.topics]


def _partition_key(store: TableStore) -> str:
    return f"{store.table.changelog}#{store.partition}"
