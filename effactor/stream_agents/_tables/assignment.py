"""`AssignedTables`: the partitions of an agent's tables that the broker has given to this worker.

The tables are partitioned like the agent's last topic, after any `group_by`. A *store* holds one
partition of one table. Before each batch, the topic's consumer calls `are_ready`, which compares
the stores with the member's assignment, and starts a restore if they differ. An *epoch* identifies
one uninterrupted assignment of a partition to this worker.

Invariants:

- A batch is handled only when each table has a complete store for the batch's epoch.
- A store is dropped when its partition is no longer assigned. If only its epoch changes, it reads
  the tail of its changelog, provided that the broker has confirmed all its writes. Otherwise it is
  restored from the beginning.
- A failed restore leaves nothing behind. It is retried if the broker could not be reached.
- After any other `failure`, no event commits or becomes a dead letter, and the agent ends.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from itertools import islice, starmap
from sys import maxsize
from typing import Any, Final, final

from effactor._internal.quoting import outlined, quoted
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._loop.routes import Route, path_of
from effactor.stream_agents._records.batches import MemberPartition, Position, TakenBatch
from effactor.stream_agents._records.keys import KeyPlacement, depth_of, event_keys_for
from effactor.stream_agents._tables.app_tables import AppTables, TableOwner
from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.offsets import ReplayDetector, marks_of
from effactor.stream_agents._tables.restores import Restore
from effactor.stream_agents._tables.stores import (
    BEGINNING,
    Entries,
    TableDefinition,
    TableStore,
    TimedStore,
)
from effactor.stream_agents._tables.ticks import Tick, TickMember, TickMessage, Ticks
from effactor.topics._broker import Batch, Output
from effactor.topics._changelog import Changelog, ChangelogPage

_RETRY_DELAY: Final = 1.0  # seconds to wait before retrying a failed restore
# The number of stored keys that `check_placement` samples to detect a change in how the agent
# partitions its keys. After such a change, each key stays in its old partition with a probability
# of at most 1/2, so 32 keys are enough.
_KEYS_TO_COMPARE: Final = 32


@final
class AssignedTables:
    """The tables of one agent in one worker. This class implements `AgentTables`.

    An agent that only reads global tables also gets an instance, with no `definitions`.

    Args:
        advance_watermarks: A background task that advances time in the tables. It is started as
            soon as we hold a table partition whose entries can expire.

    Attributes:
        definitions: The tables that the agent owns.
        with_windows: The owned tables that have windows.
        consumer: The consumer whose events use the tables: the last one, after any `group_by`.
        partitions: The tables' partition count, if it is declared or a changelog exists.
        sources: The number of paths through upstream partitions by which events can reach one table
            partition. It is `maxsize` until the real number is known.
        failure: A fatal error that must end the agent, or None.
        is_verified: Set once we have checked that the topic's partitions match the tables, and that
            no other version of the agent writes to them.
        path: The `Route.path` of the most recent event.
        unpaired: For a join, a function that lists a store's expired, unmatched events.
    """

    def __init__(
        self,
        app_tables: AppTables,
        agent: TableOwner,
        consumer: EventConsumer,
        advance_watermarks: Callable[[AssignedTables], Awaitable[None]],
    ) -> None:
        self.definitions: Final = app_tables.owned_by(agent)
        self.with_windows: Final = [table for table in self.definitions if table.has_windows]
        self.partitions: int | None = app_tables.partitions_of(agent)
        self.failure: Exception | None = None
        self.is_verified: Final = asyncio.Event()
        self.path: str = ""
        self.unpaired: Callable[[TimedStore], Iterable[TickMessage]] | None = None
        self._offsets = ReplayDetector()
        self._advance_watermarks = advance_watermarks
        self._app_tables = app_tables
        self._agent = agent
        self._here = consumer.topic.app._connected()
        self._system = consumer.system
        self._broker = consumer.system.groups.broker
        self._changelogs: dict[TableDefinition, Changelog] = {}
        self._stores: dict[int, dict[TableDefinition, TableStore]] = {}  # by partition
        # The changes to each store since the last acknowledgement.
        self._drafts: dict[TableStore, Draft] = {}
        self._is_restoring = False
        self._advances_watermarks = False
        self.move_to(consumer)

    def move_to(self, consumer: EventConsumer) -> None:
        """Attach the tables to *consumer*, to which the agent now forwards its events."""
        self.consumer: EventConsumer = consumer
        self.sources: int = maxsize if consumer.previous else 1
        self.allows_any_key: bool = consumer.topic._is_single
        self._ticks = TickMember(self._system, consumer.member)
        consumer.other_kinds[Tick] = Ticks()
        self.is_verified.clear()
        self.close()

    def belong_to(self, consumer: EventConsumer) -> bool:
        """Return whether the agent owns tables, and *consumer*'s events may change them."""
        return consumer is self.consumer and bool(self.definitions)

    def close(self) -> None:
        """Release the table partitions that this worker holds in memory."""
        for stores in self._stores.values():
            for store in stores.values():
                store.epoch = None
        self._stores = {}

    def fail(self, error: Exception) -> None:
        """End the agent because of an error that retrying cannot fix."""
        self.failure = self.failure or error
        self.consumer.wake()

    def raise_failure(self) -> None:
        """Raise the fatal error that was passed to `fail`, if any."""
        if self.failure is not None:
            raise self.failure

    # ------------------------------------------------------------ access to the table stores

    def store(self, table: TableDefinition, batch: Batch) -> TableStore | None:
        """Return the store that holds *table*'s entries for the partition of *batch*.

        Return None if there is no such store, or if its `epoch` differs from the batch's.
        """
        stores = self._stores.get(batch.partition)
        store = None if stores is None else stores.get(table)
        return store if store is not None and store.epoch == batch.epoch else None

    def draft(self, table: TableDefinition, batch: Batch) -> Draft | None:
        """Return the pending changes to *table* in *batch*'s partition.

        Return None if that partition's store is missing or stale.
        """
        store = self.store(table, batch)
        if store is None:
            return None
        draft = self._drafts.get(store)
        if draft is None:
            draft = self._drafts[store] = Draft(store, self.fail)
        return draft

    def are_valid_for(self, batch: Batch) -> bool:
        """Return whether all tables are loaded and up to date for the events in *batch*."""
        return self._are_valid(batch.partition, batch.epoch)

    def _are_valid(self, partition: int, epoch: int) -> bool:
        stores = self._stores.get(partition, {})
        return all(table in stores and stores[table].epoch == epoch for table in self.definitions)

    def table_with_callback(self, name: str) -> TableDefinition | None:
        """Return the agent's table *name* if it has `on_window_close`, otherwise None."""
        for table in self.definitions:
            if table.name == name and table.on_close is not None:
                return table
        return None

    def timed_stores(self, partition: int | None = None) -> list[TimedStore]:
        """Return the valid stores whose entries can expire, optionally only for *partition*."""
        return [
            store
            for number, stores in self._stores.items()
            if partition in {None, number}
            for store in stores.values()
            if isinstance(store, TimedStore) and store.epoch is not None
        ]

    def tick(self, store: TimedStore) -> None:
        """Queue an internal message (a tick) that removes the expired entries of *store*.

        The tick is handled between two events. Nothing happens if the partition already has a tick.
        """
        assert store.epoch is not None
        consumer = self.consumer
        if consumer.has_batch_of(MemberPartition(self._ticks, store.partition)):
            return
        unpaired = () if self.unpaired is None else self.unpaired(store)
        batch = self._ticks.batch(consumer.topic.name, store.partition, store.epoch, unpaired)
        consumer.add_own_batch(TakenBatch(self._ticks, batch))

    # ------------------------------------------------------------ checking incoming events

    def new_unit(self, consumer: EventConsumer, value: Any, position: Position) -> Changes:
        """Start an attempt at handling an event, during which the agent can use its tables."""
        return Changes(consumer, self, value, position)

    def partition_of(self, key: str) -> int:
        """Return the partition that the event key *key* hashes to."""
        assert self.partitions is not None
        return self._broker.partition_of(self.consumer.topic.parts[0], key, self.partitions)

    def check_partition(self, table: TableDefinition, key: str, batch: Batch) -> None:
        """End the agent if *key* does not hash to the partition in which its event arrived."""
        partition = self.partition_of(key)
        if partition != batch.partition:
            error = RuntimeError(
                f"{table.where}: the key {outlined(key)} belongs to partition {partition}, but its "
                f"event is in partition {batch.partition} of {batch.topic!r}. Its producer has "
                "another partitioner, or partitions were added; write stream.group_by()"
            )
            self.fail(error)
            raise error

    def check_placement(self, store: TableStore, placement: KeyPlacement) -> None:
        """End the agent if the tuple keys in *store* were partitioned in a different way.

        A tuple key is partitioned either as a whole or by its first item. If the agent switched
        between the two, it would look for existing keys in the wrong partition.
        """
        if placement in store.placements:
            return
        table = store.table
        alike = (text for text in store.key_texts() if depth_of(text) == placement.depth)
        for text in islice(alike, _KEYS_TO_COMPARE):
            event_keys = event_keys_for(table.where, table.key_of(text))
            event_key = event_keys[0] if placement.is_whole else event_keys[-1]
            if len(event_keys) > 1 and self.partition_of(event_key) != store.partition:
                former = "its first part" if placement.is_whole else "the whole tuple"
                error = RuntimeError(
                    f"{table.where}: the key {text} was stored by an event whose key was {former}, "
                    "and would not be found now; group by that, or give the table a new name"
                )
                self.fail(error)
                raise error
        store.placements.add(placement)

    def is_replayed(self, reading: TakenBatch, index: int) -> bool:
        """Return whether the event just read was already applied to the tables.

        Unless the agent has `skip_replayed`, raise `RuntimeError` instead of returning True.
        """
        consumer = self.consumer
        if not consumer.previous and reading.first_new is not None and index >= reading.first_new:
            # An earlier event in this batch was not a duplicate, and this event has a higher
            # offset, so it is not a duplicate either. This shortcut is not valid after `group_by`,
            # where a duplicate gets a new offset.
            return False
        if isinstance(reading.member, TickMember):
            # This event is a tick, which we create locally to remove expired table entries. It does
            # not come from a topic, so it cannot be a duplicate.
            return False
        route = consumer.route()
        self.path = route.path
        is_new = self._is_new(consumer.taken, route.known_part(), reading.batch)
        if is_new:
            reading.first_new = index
        return not is_new

    def on_redelivery(self, handled: int | None = None) -> None:
        """Forget the offsets of events that will be delivered again.

        Otherwise we would reject those events as duplicates.
        """
        self._offsets.on_redelivery(handled)

    def _is_new(self, number: int, route: Route, batch: Batch) -> bool:
        """Return True and record the event's offsets if the tables have not seen it before.

        Raises:
            RuntimeError: If the event is a duplicate and `skip_replayed` is off. The agent ends.
        """
        stores = self._stores.get(batch.partition, {}).values()
        counted = self._offsets.take(number, route, stores)
        if counted is None or self._agent._skip_replayed:
            return counted is None
        names = ", ".join(repr(table.name) for table in self.definitions)
        error = RuntimeError(
            f"the offsets of the group {self.consumer.group!r} have expired or were reset: "
            f"{route.describe_duplicate(counted)}, and would count again in {names}. To "
            "keep the tables, run the agent once with @app.agent(..., skip_replayed=True). To "
            "process all events again, give the agent and its tables new names"
        )
        self.fail(error)
        raise error

    def prepare(self, store: TableStore, key: str, data: bytes | None) -> Any:
        """Prepare an entry for the changelog, or raise `Unencodable`."""
        return self._broker.prepare_entry(
            store.changelog, store.partition, store.position, key, data
        )

    def outputs(self, together: list[TakenBatch]) -> list[Output]:
        """Return the changelog records for the table changes that the handled events have made.

        *together* lists the batches that are about to be acknowledged in one step.
        """
        consumer = self.consumer
        *earlier, taken = together
        _, batch, index = taken.position(consumer.handled)
        routes = self._offsets.pop_acknowledged(together[0].start, consumer.handled)
        is_new = taken.first_new is not None and index >= taken.first_new
        has_new_events = is_new or any(each.first_new is not None for each in earlier)
        if has_new_events and not consumer.previous:
            routes = [Route(path_of(batch), (batch.offset_of(index),))]
        return self._outputs_after(batch, routes)

    def _outputs_after(self, batch: Batch, routes: list[Route]) -> list[Output]:
        """Return the changelog records for the next acknowledgement, and mark them as saved.

        The records include the changed entries and each table's metadata, such as the last handled
        offsets, which are taken from *routes*.
        """
        unsaved = {store: draft.unsaved for store, draft in self._drafts.items()}
        offset_marks = marks_of(routes)
        for table in self.definitions:
            if (store := self.store(table, batch)) is not None:
                # Write the `BEGINNING` marker before anything else. A reader that sees entries
                # without it concludes that the start of the changelog was lost.
                first: Entries = (
                    {} if BEGINNING in store.marks else {BEGINNING: table.name.encode()}
                )
                marks = offset_marks | store.unsaved_marks()
                store.load(first | marks)
                unsaved[store] = first | unsaved.get(store, {}) | marks
        outputs: list[Output] = []
        for store, entries in unsaved.items():
            if entries:
                outputs += self._outputs_of(store, entries)
        self._drafts.clear()
        return outputs

    def _outputs_of(self, store: TableStore, entries: Entries) -> list[Output]:
        prepare = partial(
            self._broker.prepare_entry, store.changelog, store.partition, store.position
        )
        first, *others = starmap(prepare, entries.items())
        store.unconfirmed += len(entries)
        # The broker stores these entries atomically, so only the first one needs a result callback.
        return [
            Output(first, partial(self._on_write_result, store, len(entries))),
            *map(Output, others),
        ]

    def _on_write_result(self, store: TableStore, entries: int, is_stored: bool) -> None:  # noqa: FBT001 - as `Output.done`
        store.on_write_result(entries, is_stored=is_stored)
        if is_stored and not store.has_stored:
            self._record_filled(store)

    def _record_filled(self, store: TableStore) -> None:
        """Record in the registry that this store's changelog partition is not empty."""
        store.has_stored = True
        registry = self._app_tables.registry
        if not (registry.is_filled(store) or self._here.is_stopping):
            self._here.run(f"record of {store.table.where}", partial(registry.record_filled, store))

    # ------------------------------------------------------------ restoring tables from changelogs

    def are_ready(self) -> bool:
        """Return whether the consumer may start on its next batch.

        If the assigned partitions have changed, start restoring them and return False. The consumer
        is woken up when the restore ends.

        Raises:
            Exception: The error in `failure`, if it is set.
        """
        self.raise_failure()
        if self._is_restoring:
            return False
        assignment = self.consumer.member.assignment()
        if assignment is None or (self.is_verified.is_set() and self._match(assignment)):
            self._add_urgent_ticks()
            # During a rebalance (`assignment` is None), we do not know yet which table partitions
            # we need. Returning True is still safe, because the broker delivers no new batches
            # until the rebalance is over.
            return True
        self._is_restoring = True
        self._offsets.on_redelivery()
        epochs = dict(assignment)
        self._keep_usable_stores(epochs)
        self._here.run(f"restore of {self.consumer.group}", partial(self._restore, epochs))
        return False

    def _add_urgent_ticks(self) -> None:
        if self.unpaired is None:
            # This agent has no join, and only a join must remove expired entries between batches.
            # Return early to save time, because this method runs before every batch.
            return
        for store in self.timed_stores():
            if store.needs_tick_now:
                self.tick(store)

    def _match(self, assignment: Mapping[int, int]) -> bool:
        if self._stores.keys() != assignment.keys():
            return False
        return all(self._are_valid(partition, epoch) for partition, epoch in assignment.items())

    def _keep_usable_stores(self, epochs: dict[int, int]) -> None:
        former = self._stores
        self._stores = {partition: {} for partition in epochs}
        for partition, stores in former.items():
            for table, store in stores.items():
                if store.epoch != epochs.get(partition):
                    store.epoch = None
                if partition in epochs and (store.epoch is not None or store.can_resume):
                    self._stores[partition][table] = store

    async def _restore(self, epochs: dict[int, int]) -> None:
        consumer = self.consumer
        try:
            await self._verify(consumer)
            for table in self.definitions:
                await self._restore_table(table, epochs, consumer)
        except (ConnectionError, TimeoutError) as error:
            text = "%s: restoring its tables failed, so its events wait for a retry: %s"
            self._system.log.warning(text, consumer.group, quoted(error))
            await asyncio.sleep(_RETRY_DELAY)
        except Exception as error:
            self.fail(error)
        finally:
            self._is_restoring = False
            self.consumer.wake()
        if not self._advances_watermarks and self.timed_stores():
            self._advances_watermarks = True
            self._here.run(f"clock of {consumer.group}", partial(self._advance_watermarks, self))

    async def _verify(self, consumer: EventConsumer) -> None:
        """Create any missing changelogs, and check that the tables are safe to use.

        The tables must have as many partitions as *consumer*'s topic, and no other worker may
        update them from a different topic.
        """
        registry = self._app_tables.registry
        await registry.read()
        partitions = self._check_partitions(consumer)
        # Even if the checks have passed before, confirm that our topic is still registered as the
        # one that updates these tables. While this process was suspended, another version of the
        # agent may have taken them over.
        is_writer = all(registry.is_writer(table, consumer) for table in self.definitions)
        if self.is_verified.is_set() and is_writer:
            return
        for table in self.definitions:
            registry.check_owner(table, self._agent.name)
            await registry.record_owner(table, self._agent.name)
            wanted = Changelog(table.changelog, partitions, self._agent.topic.name)
            changelog = await registry.open(table, wanted, creates=True)
            assert changelog is not None
            self._changelogs[table] = changelog
            self.partitions = changelog.partitions
            self._check_partitions(consumer)
            self._app_tables.on_changelog_created(table)
        await registry.become_only_writer(self.definitions, consumer)
        if consumer is self.consumer:
            self.is_verified.set()

    def _check_partitions(self, consumer: EventConsumer) -> int:
        """Return the partition count of *consumer*'s topic. Raise if the tables do not fit it."""
        topic = consumer.topic
        where = self.definitions[0].where
        partitions = self._broker.count_partitions(topic.parts[0])
        if len(topic.topics) > 1:
            what = f"its agent reads several topics, {topic!r}, which may have a key in common"
            raise ValueError(f"{where}: {what}; write stream.group_by()")
        if topic._is_single and partitions > 1:
            raise ValueError(
                f"{where}: {topic!r} is declared with one partition, so that events may use any "
                f"key, but it has {partitions}; write stream.group_by(...), and use the event's key"
            )
        if self.partitions not in {None, partitions}:
            way_out = "write stream.group_by()"
            if self.unpaired is not None:
                way_out = "give the join a new name with join(..., name=...)"
            elif consumer.previous:
                way_out = "end with stream.group_by(..., name=...), with a name that is new"
            raise ValueError(
                f"{where} has {self.partitions} partitions, but its agent's last topic, {topic!r}, "
                f"has {partitions}; {way_out}"
            )
        return partitions

    async def _restore_table(
        self, table: TableDefinition, epochs: dict[int, int], consumer: EventConsumer
    ) -> None:
        changelog = self._changelogs[table]
        restore = Restore(self._system, table, changelog)
        positions: dict[int, object] = {}
        for partition, stores in self._stores.items():
            if table not in stores:
                positions[partition] = None
            elif stores[table].epoch is None:
                # Remove the store during the restore, so that a failure does not leave it half
                # updated.
                store = stores.pop(table)
                restore.incomplete[partition] = store
                positions[partition] = store.position if store.can_resume else None
        if not positions:
            return
        complete: dict[int, TableStore] = {}

        def receive(page: ChangelogPage) -> bool:
            assignment = consumer.member.assignment()
            if consumer.is_over or (assignment is not None and page.partition not in assignment):
                restore.abandon(page.partition)
                return False
            store = restore.receive(page)
            if store is not None:
                complete[page.partition] = store
            restore.show_progress()
            return True

        positions_reached: dict[int, object] = {}
        try:
            positions_reached = await self._broker.restore(changelog, positions, receive)
        finally:
            restore.show_end(is_complete=bool(positions_reached))
        for partition, store in complete.items():
            if partition in positions_reached and partition in self._stores:
                self._app_tables.registry.check_complete(store)
                if store.marks:
                    self._record_filled(store)
                store.position = positions_reached[partition]
                store.epoch = epochs[partition]
                self._stores[partition][table] = store
