"""`TableRegistry`: metadata about an app's tables, stored in the broker's topic `APP-tables`.

The topic is compacted, and has three kinds of records:

- The *owner* of each changelog. An agent with another name has another consumer group, which would
  read its topic from the beginning and apply every event again.
- A changelog's *writers*: the topics whose events change it. A broker gives each partition of a
  topic to one worker at a time, and nothing else keeps two workers from writing to the same
  changelog partition. So there must be only one writer, but workers with different `group_by` calls
  would make two. The record also lists the topics that the agent fills itself, through `group_by`,
  `through` or a join, so that no event is stranded when a deployment drops such a topic.
- The changelog partitions that have entries. A partition keeps its metadata entries forever. So if
  they are missing, the changelog was deleted and recreated, which Kafka may do automatically. The
  record holds the total partition count, because we would look for keys in the wrong partition if
  an operator added partitions.

A worker joins its groups, records its own writer, and only then looks for other writers. So if two
workers start together, at least one sees the other. A worker removes another writer once no worker
updates the table from that topic any more.

A writer is recorded after its changelog was created. So a missing changelog that has a writer must
have been deleted, and we do not recreate it.
"""

import asyncio
import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final, final

from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._records.keys import MARK
from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor.topics._codecs import Encoded
from effactor.topics._errors import Undecodable
from effactor.topics._topic import topic
from effactor_interpreters.runtime.interface.services import Services

_WAIT_FOR_OTHERS: Final = 20
"""Seconds that a starting worker waits for workers with a different `group_by` to disappear.

A worker that was killed remains a member of its consumer group for a while.
"""


@final
class TableRegistry:
    """An app's table metadata, cached as of the last call to `read`."""

    def __init__(self, system: Services, app: str) -> None:
        self._system = system
        self._broker = system.groups.broker
        self._topic = replace(topic(f"{app}-tables", str | None, compact=True), external=True)
        self._records: dict[str, str] = {}

    async def read(self) -> None:
        """Read all records from the broker."""
        latest = await self._broker.latest(self._topic)
        self._records = {
            str(key): self._topic._decode(value) if isinstance(value, Encoded) else value
            for key, value in latest.items()
        }

    async def _write(self, key: str, value: str | None) -> None:
        stored = self._broker.publish(self._topic, value, key, None)
        if stored is not None:
            await stored

    # ------------------------------------------------------------ which agent owns a table

    def check_owner(self, table: TableDefinition, agent: str) -> None:
        """Raise `ValueError` if the recorded owner of *table* is not *agent*."""
        former = self._records.get(table.changelog, agent)
        if former != agent:
            raise ValueError(
                f"{table.where} belongs to the agent {former!r}, and {agent!r} would count each "
                f"event again; keep the old name with @app.agent(..., name={former!r}), or give "
                f"the {table.kind} a new name to start over"
            )

    async def record_owner(self, table: TableDefinition, agent: str) -> None:
        """Record *agent* as the owner of *table*, unless an owner is already recorded."""
        if table.changelog not in self._records:
            await self._write(table.changelog, agent)

    # ------------------------------------------------------------ opening and checking changelogs

    def _writers(self, table: TableDefinition) -> list[str]:
        prefix = f"{table.changelog}/"
        return [key.removeprefix(prefix) for key in self._records if key.startswith(prefix)]

    async def open(
        self, table: TableDefinition, changelog: Changelog, *, creates: bool
    ) -> Changelog | None:
        """Return *changelog* with its actual partition count, or None if it does not exist yet.

        Raises:
            LookupError: If the changelog was deleted, has gained partitions, or cannot be created.
        """
        was_written = bool(self._writers(table))
        try:
            count = await self._broker.open_changelog(
                changelog, creates=creates and not was_written
            )
        except LookupError as error:
            if was_written:
                raise table.lost_changelog_error(str(error)) from None
            if creates:
                # The changelog has never existed, and the broker could not create it. Pass on the
                # broker's error, which says why.
                raise
            return None
        self._check_count(table, count)
        changelog = replace(changelog, partitions=count)
        if not was_written:
            await self._refuse_foreign_entries(table, changelog)
        return changelog

    def _check_count(self, table: TableDefinition, count: int) -> None:
        """Raise if the changelog's partition count has changed since it was first written."""
        for key, former in self._records.items():
            if key.startswith(f"{table.changelog}#") and former != str(count):
                what = f"{table.changelog!r} has {count} partitions, but its keys are in {former}"
                raise table.lost_changelog_error(what)

    async def _refuse_foreign_entries(self, table: TableDefinition, changelog: Changelog) -> None:
        """Raise if another program wrote this changelog. Faust names its changelogs as we do."""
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
        # The entries seem to come from another program, but another worker of this app might have
        # just written them. A worker registers before it writes, so reread the registry before we
        # raise.
        await self.read()
        if not self._writers(table):
            reason = "another program has written its changelog; give the table a new name"
            raise Undecodable("JSON", values[0], f"{table.where}: {reason}")

    def is_filled(self, store: TableStore) -> bool:
        """Return whether the registry says that *store*'s changelog partition has data."""
        return _partition_key(store) in self._records

    async def record_filled(self, store: TableStore) -> None:
        """Record that *store*'s changelog partition is not empty."""
        # Ignore a failure, because we try again the next time this partition is loaded.
        with suppress(ConnectionError, TimeoutError):
            await self._write(_partition_key(store), str(store.changelog.partitions))

    def check_complete(self, store: TableStore) -> None:
        """Raise `LookupError` if a restored partition is empty, although it once had entries."""
        if self.is_filled(store) and not store.marks:
            table = store.table
            what = f"partition {store.partition} of {table.changelog!r} is empty, but once had data"
            raise table.lost_changelog_error(what)

    # ------------------------------------------------------------ ensuring a single writer

    def is_writer(self, table: TableDefinition, consumer: EventConsumer) -> bool:
        """Return whether *consumer*'s topic is registered as a topic that updates *table*."""
        return consumer.topic.name in self._writers(table)

    async def become_only_writer(
        self, tables: Sequence[TableDefinition], consumer: EventConsumer
    ) -> None:
        """Register *consumer*'s topic as the only topic whose events update *tables*.

        Wait for any workers that still use another topic. *consumer* must have joined its group.

        Raises:
            RuntimeError: If those workers keep running, or events remain in their internal topics.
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
                # The record may be gone, because another agent can refresh `_records` while we
                # await.
                former = self._records.get(key)
                if former is not None and (other != own or former != topics):
                    await self._wait_until_unused(table, other, json.loads(former), consumer)
                    await self._write(key, topics if other == own else None)

    async def _wait_until_unused(
        self, table: TableDefinition, other: str, filled: list[str], consumer: EventConsumer
    ) -> None:
        """Wait until a previous version of the agent has finished with *table*.

        The old version updated the table from the topic *other*, and forwarded its events through
        the topics in *filled*. We wait until the old workers are gone, and until no events remain
        in the topics that only the old version reads.
        """
        own = consumer.topic.name
        for waited in range(_WAIT_FOR_OTHERS + 1):
            problem = await self._other_writer_problem(
                other, consumer
            ) or await self._backlog_problem(filled, consumer)
            if problem is None:
                return
            if waited == 1:
                text = "%s is not used here while another version may change it from %s"
                self._system.log.warning(text, table.where, other)
            if waited == _WAIT_FOR_OTHERS:
                what = f"this worker would change it from {own!r}, but {problem}"
                raise RuntimeError(f"{table.where}: {what}")
            await asyncio.sleep(1)

    async def _other_writer_problem(self, other: str, consumer: EventConsumer) -> str | None:
        """Check whether other workers are still updating the table from the topic *other*.

        Return an error message if they are, or else None.
        """
        if other == consumer.topic.name:
            return None
        group = await self._broker.group(other, consumer.group)
        if group is None:
            return None
        other_workers = group.members
        # Count only the workers that run a different version of the agent. If our version also
        # reads the topic `other` (only to forward its events), our own workers are in the count, so
        # subtract them.
        if other in consumer.topics_so_far():
            ours = await self._broker.group(consumer.topic.name, consumer.group)
            other_workers -= 0 if ours is None else ours.members
        if other_workers > 0:
            return (
                f"{other_workers} other workers change it from {other!r}, because their "
                "group_by or their topic differs; stop all workers of one version before you "
                "start the other"
            )
        return None

    async def _backlog_problem(self, filled: list[str], consumer: EventConsumer) -> str | None:
        """Return an error message if a topic that we no longer read still has unhandled events.

        *filled* names the topics to check: those that an earlier `group_by` or `through` wrote to.
        """
        for name in filled:
            if name not in consumer.topics_so_far():
                group = await self._broker.group(name, consumer.group)
                if group is not None and any(group.behind):
                    return (
                        f"{sum(group.behind)} events still wait in {name!r}, which the former "
                        "group_by or through has filled; run that version until it has handled "
                        "them, and stop it first. To drop them, remove the offsets of the group "
                        f"{consumer.group!r} in that topic"
                    )
        return None


def _partition_key(store: TableStore) -> str:
    return f"{store.table.changelog}#{store.partition}"
