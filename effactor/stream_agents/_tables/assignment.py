"""`AssignedTables`: the partitions of an agent's tables that the broker has given to this worker.

The tables are partitioned like the agent's last topic. Before each batch, the consumer of that
topic asks `are_ready`, which compares the stores with the member's assignment, and begins a restore
if they differ.

Invariants:

- A batch is handled only when each table has a complete store for the epoch of that batch.
- A store is dropped when an assignment lacks its partition. If its epoch changes, it reads the tail
  of its changelog, provided that the broker has confirmed all its writes. Otherwise it is read
  anew.
- A restore that has failed leaves nothing behind. It is repeated if the broker could not be
  reached.
- After any other `failure`, no event counts or becomes a dead letter, and the agent ends.
"""

from __future__ import annotations

import asyncio
from functools import partial
from itertools import islice, starmap
from sys import maxsize
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.quoting import quoted
from effactor.stream_agents._loop.routes import Route, path_of
from effactor.stream_agents._records.batches import MemberPartition, Position, TakenBatch
from effactor.stream_agents._records.keys import KeyPlacement, depth_of, event_keys_for
from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.offsets import CountedOffsets, marks_of
from effactor.stream_agents._tables.restores import Restore
from effactor.stream_agents._tables.stores import BEGINNING, TimedStore
from effactor.stream_agents._tables.ticks import Tick, TickMember, TickMessage, Ticks
from effactor.topics._broker import Batch, Output
from effactor.topics._changelog import Changelog, ChangelogPage

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._tables.app_tables import AppTables, TableOwner
    from effactor.stream_agents._tables.stores import Entries, TableDefinition, TableStore

_RETRY: Final = 1.0  # seconds after a restore that has failed
_KEYS_TO_COMPARE: Final = 32  # each is in the right partition by chance at most half of the time


@final
class AssignedTables:
    """The tables of one agent in one worker. An agent that only reads replicas has none.

    It is the `AgentTables` of its consumers.

    Args:
        keep_time: Runs from the first store on whose entries end, and makes their ticks.

    Attributes:
        definitions: The tables that the agent owns.
        with_windows: Those of them that have windows.
        consumer: The consumer of its last topic, whose events use them.
        partitions: Their number of partitions, if it is declared or a changelog exists.
        sources: By how many ways events reach a partition. It is too high until it is known.
        failure: Why the agent must end, or None.
        is_verified: Is set when the topic fits the tables, and no other version writes them.
        path: That of the last event that may change them.
        unpaired: For a join, lists the messages that follow the tick of a store; else None.
    """

    def __init__(
        self,
        app_tables: AppTables,
        agent: TableOwner,
        consumer: EventConsumer,
        keep_time: Callable[[AssignedTables], Awaitable[None]],
    ) -> None:
        self.definitions: Final = app_tables.owned_by(agent)
        self.with_windows: Final = [table for table in self.definitions if table.has_windows]
        self.partitions: int | None = app_tables.partitions_of(agent)
        self.failure: Exception | None = None
        self.is_verified: Final = asyncio.Event()
        self.path: str = ""
        self.unpaired: Callable[[TimedStore], Iterable[TickMessage]] | None = None
        self._offsets = CountedOffsets()
        self._keep_time = keep_time
        self._app_tables = app_tables
        self._agent = agent
        self._here = consumer.topic.app.connected()
        self._system = consumer.system
        self._broker = consumer.system.groups.broker
        self._changelogs: dict[TableDefinition, Changelog] = {}
        self._stores: dict[int, dict[TableDefinition, TableStore]] = {}  # by partition
        self._drafts: dict[TableStore, Draft] = {}  # of the events since the last acknowledgement
        self._is_restoring = False
        self._keeps_time = False
        self.move_to(consumer)

    def move_to(self, consumer: EventConsumer) -> None:
        """Let the events of another topic use the tables, because the agent sends its own there."""
        self.consumer: EventConsumer = consumer
        self.sources: int = maxsize if consumer.previous else 1
        self.allows_any_key: bool = consumer.topic.is_single
        self._ticks = TickMember(self._system, consumer.member)
        consumer.other_kinds[Tick] = Ticks()
        self.is_verified.clear()
        self.close()

    def are_of(self, consumer: EventConsumer) -> bool:
        """Tell whether there are tables, and the events of a consumer use them."""
        return consumer is self.consumer and bool(self.definitions)

    def close(self) -> None:
        """Drop all stores."""
        for stores in self._stores.values():
            for store in stores.values():
                store.epoch = None
        self._stores = {}

    def fail(self, error: Exception) -> None:
        """End the agent with an error that no other attempt would fix."""
        self.failure = self.failure or error
        self.consumer.wake()

    def raise_failure(self) -> None:
        """Raise the failure, if there is one."""
        if self.failure is not None:
            raise self.failure

    # ------------------------------------------------------------ stores

    def store(self, table: TableDefinition, batch: Batch) -> TableStore | None:
        """Return the store that the events of a batch use; None if it is not valid for them."""
        stores = self._stores.get(batch.partition)
        store = None if stores is None else stores.get(table)
        return store if store is not None and store.epoch == batch.epoch else None

    def draft(self, table: TableDefinition, batch: Batch) -> Draft | None:
        """Return the draft that the events of a batch share; None if their store is not valid."""
        store = self.store(table, batch)
        if store is None:
            return None
        draft = self._drafts.get(store)
        if draft is None:
            draft = self._drafts[store] = Draft(store, self.fail)
        return draft

    def serve(self, batch: Batch) -> bool:
        """Tell whether all stores are valid for the events of a batch."""
        return self._are_valid(batch.partition, batch.epoch)

    def _are_valid(self, partition: int, epoch: int) -> bool:
        stores = self._stores.get(partition, {})
        return all(table in stores and stores[table].epoch == epoch for table in self.definitions)

    def reporting_table(self, name: str) -> TableDefinition | None:
        """Return the table of this name, if the agent has it and it has `on_window_close`."""
        for table in self.definitions:
            if table.name == name and table.on_close is not None:
                return table
        return None

    def timed_stores(self, partition: int | None = None) -> list[TimedStore]:
        """List the valid stores whose entries end, of one partition or of all."""
        return [
            store
            for number, stores in self._stores.items()
            if partition in {None, number}
            for store in stores.values()
            if isinstance(store, TimedStore) and store.epoch is not None
        ]

    def tick(self, store: TimedStore) -> None:
        """Let time pass in the partition of a valid store, between two of its events."""
        assert store.epoch is not None
        consumer = self.consumer
        if consumer.has_batch_of(MemberPartition(self._ticks, store.partition)):
            return
        unpaired = () if self.unpaired is None else self.unpaired(store)
        batch = self._ticks.batch(consumer.topic.name, store.partition, store.epoch, unpaired)
        consumer.add_own_batch(TakenBatch(self._ticks, batch))

    # ------------------------------------------------------------ events

    def new_unit(self, consumer: EventConsumer, value: Any, position: Position) -> Changes:
        """Make an attempt at an event."""
        return Changes(consumer, self, value, position)

    def partition_of(self, key: str) -> int:
        """Return the partition to which the key of an event belongs."""
        assert self.partitions is not None
        return self._broker.partition_of(self.consumer.topic.parts[0], key, self.partitions)

    def check_partition(self, table: TableDefinition, key: str, batch: Batch) -> None:
        """End the agent if an event is not in the partition of its key."""
        partition = self.partition_of(key)
        if partition != batch.partition:
            error = RuntimeError(
                f"{table.where}: the key {quoted(key)} belongs to partition {partition}, but its "
                f"event is in partition {batch.partition} of {batch.topic!r}. Its producer has "
                "another partitioner, or partitions were added; write stream.group_by()"
            )
            self.fail(error)
            raise error

    def check_placement(self, store: TableStore, placement: KeyPlacement) -> None:
        """End the agent if the tuples of a store were placed otherwise, and would not be found."""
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
        """Tell whether they have counted the last event. If they have, it may raise."""
        consumer = self.consumer
        if not consumer.previous and reading.first_new is not None and index >= reading.first_new:
            return False  # there is only one path, and on it the offsets grow
        if isinstance(reading.member, TickMember):
            return False  # its events have no offsets that could come again
        route = consumer.route()
        self.path = route.path
        is_new = self._is_new(consumer.taken, route.known_part(), reading.batch)
        if is_new:
            reading.first_new = index
        return not is_new

    def forget(self, handled: int | None = None) -> None:
        """Learn that events will come again."""
        self._offsets.forget(handled)

    def _is_new(self, number: int, route: Route, batch: Batch) -> bool:
        """Note that the event of this number is taken; return False if it is to be skipped.

        Raises:
            RuntimeError: If the tables have counted it before. The agent ends.
        """
        stores = self._stores.get(batch.partition, {}).values()
        counted = self._offsets.take(number, route, stores)
        if counted is None or self._agent.skip_replayed:
            return counted is None
        names = ", ".join(repr(table.name) for table in self.definitions)
        error = RuntimeError(
            f"the offsets of the group {self.consumer.group!r} have expired or were reset: "
            f"{route.first_not_after(counted)}, and would count again in {names}. To "
            "keep the tables, run the agent once with @app.agent(..., skip_replayed=True). To "
            "count anew, give the agent and its tables new names"
        )
        self.fail(error)
        raise error

    def prepare(self, store: TableStore, key: str, data: bytes | None) -> Any:
        """Prepare an entry for the changelog, or raise `Unencodable`."""
        return self._broker.prepare_entry(
            store.changelog, store.partition, store.position, key, data
        )

    def outputs(self, together: list[TakenBatch]) -> list[Output]:
        """Return what the handled events of these batches write to the changelogs."""
        consumer = self.consumer
        *earlier, taken = together
        _, batch, index = taken.position(consumer.handled)
        routes = self._offsets.acknowledged(together[0].start, consumer.handled)
        is_new = taken.first_new is not None and index >= taken.first_new
        has_new_events = is_new or any(each.first_new is not None for each in earlier)
        if has_new_events and not consumer.previous:
            routes = [Route(path_of(batch), (batch.offset_of(index),))]
        return self._outputs_after(batch, routes)

    def _outputs_after(self, batch: Batch, routes: list[Route]) -> list[Output]:
        """Return the entries to store with an acknowledgement of events that came by *routes*.

        These are the unsaved entries of the drafts, which end here, and the marks.
        """
        unsaved = {store: draft.unsaved for store, draft in self._drafts.items()}
        offset_marks = marks_of(routes)
        for table in self.definitions:
            if (store := self.store(table, batch)) is not None:
                # This mark comes first, so that no reader sees other entries without it.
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
        # The broker stores all of them or none, so one can tell the outcome.
        return [Output(first, partial(self._settle, store, len(entries))), *map(Output, others)]

    def _settle(self, store: TableStore, entries: int, is_stored: bool) -> None:  # noqa: FBT001 - as `Output.done`
        store.settle(entries, is_stored=is_stored)
        if is_stored and not store.has_stored:
            self._note_entries(store)

    def _note_entries(self, store: TableStore) -> None:
        """Let the registry know that the changelog of a store has entries."""
        store.has_stored = True
        registry = self._app_tables.registry
        if not (registry.is_filled(store) or self._here.is_stopping):
            self._here.run(f"record of {store.table.where}", partial(registry.record_filled, store))

    # ------------------------------------------------------------ restoring

    def are_ready(self) -> bool:
        """Tell whether the consumer may continue. If not, it is woken when it may.

        Raises:
            Exception: The `failure`.
        """
        self.raise_failure()
        if self._is_restoring:
            return False
        assignment = self.consumer.member.assignment()
        if assignment is None or (self.is_verified.is_set() and self._match(assignment)):
            self._add_urgent_ticks()
            return True  # during a rebalance, the broker hands out nothing new
        self._is_restoring = True
        self._offsets.forget()
        epochs = dict(assignment)
        self._keep_usable_stores(epochs)
        self._here.run(f"restore of {self.consumer.group}", partial(self._restore, epochs))
        return False

    def _add_urgent_ticks(self) -> None:
        if self.unpaired is None:
            return  # only a join has any, and the search costs time for each batch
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
            text = "%s: its tables are restored again, and its events wait: %s"
            self._system.log.warning(text, consumer.group, quoted(error))
            await asyncio.sleep(_RETRY)
        except Exception as error:
            self.fail(error)
        finally:
            self._is_restoring = False
            self.consumer.wake()
        if not self._keeps_time and self.timed_stores():
            self._keeps_time = True
            self._here.run(f"clock of {consumer.group}", partial(self._keep_time, self))

    async def _verify(self, consumer: EventConsumer) -> None:
        """Make sure that the tables exist, fit the topic, and are written from no other topic."""
        registry = self._app_tables.registry
        await registry.read()
        partitions = self._check_partitions(consumer)
        # A worker that has paused may have been replaced by another version.
        is_writer = all(registry.is_writer(table, consumer) for table in self.definitions)
        if self.is_verified.is_set() and is_writer:
            return
        for table in self.definitions:
            registry.check_owner(table, self._agent.name)
            await registry.record_owner(table, self._agent.name)
            wanted = Changelog(table.changelog, partitions, self._agent.topic.name, table.is_global)
            changelog = await registry.open(table, wanted, creates=True)
            assert changelog is not None
            self._changelogs[table] = changelog
            self.partitions = changelog.partitions
            self._check_partitions(consumer)
            self._app_tables.created(table)
        await registry.become_only_writer(self.definitions, consumer)
        if consumer is self.consumer:
            self.is_verified.set()

    def _check_partitions(self, consumer: EventConsumer) -> int:
        """Return the number of partitions of the last topic, if the tables can have as many."""
        topic = consumer.topic
        where = self.definitions[0].where
        partitions = self._broker.count_partitions(topic.parts[0])
        if len(topic.topics) > 1:
            what = f"its agent reads several topics, {topic!r}, which may have a key in common"
            raise ValueError(f"{where}: {what}; write stream.group_by()")
        if topic.is_single and partitions > 1:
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
                # It is taken out, so that it is gone if the restore fails.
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
                    self._note_entries(store)
                store.position = positions_reached[partition]
                store.epoch = epochs[partition]
                self._stores[partition][table] = store
