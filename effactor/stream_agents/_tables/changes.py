"""`Changes`: what one event does with tables.

Invariants:

- An event uses only the keys of a table that begin with its own key, and only if the hash of that
  key names its partition. A tuple is placed either whole or by its first part. So no other
  partition has an entry of the same key.
- Nothing of an event counts before `count`, and `count` changes all its stores or none.
- An event that has used a store which is no longer valid does not count. It comes again.
- A replica is never changed, also not in place. Nor is any other copy of a value.
- Each event that the loop gets moves the time of its partition, also one that changes no table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final
from uuid import uuid4

from typing_extensions import override

from effactor._internal.quoting import one_line, quoted
from effactor.stream_agents._loop.failures import Outdated
from effactor.stream_agents._records.handling import HANDLED, EventAttempt
from effactor.stream_agents._records.keys import KeyPlacement, depth_of, event_keys_for
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.stores import Entries, TableDefinition, TableStore
from effactor.topics._broker import Output, StoredDeadLetter
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence
    from datetime import datetime

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor.stream_agents._records.batches import Position
    from effactor.stream_agents._tables.assignment import AssignedTables
    from effactor.stream_agents._tables.stores import EventTiming, TimedStore
    from effactor.topics._codecs import Encoded
    from effactor.topics._topic import Key

_MAX_REASON_LENGTH: Final = 2000  # characters, as for other dead letters
_SMALL_ENTRY: Final = 200
"""The length of a key and a value that any changelog takes, because its marks are as long."""


class FailedEntry(NamedTuple):
    """An entry that is removed although its code has failed, with the parts of its dead letter."""

    message: Encoded
    key: Key | None
    timestamp: datetime | None
    reason: str


def current_changes() -> Changes | None:
    """Return the changes of the agent's event that this task handles; None if there is none."""
    event = HANDLED.get()
    return event if type(event) is Changes and not event.is_over else None


@final
class Changes(EventAttempt):
    """An attempt at an event in an app with tables. From its creation on, this task handles it.

    Attributes:
        consumer: The consumer that has taken it.
        tables: The tables of its agent.
        value: The event, before any step of the stream; the last one of a list.
        position: Where the event is.
        drafts: Those of the tables that it has used.
        source: The path by which it has come. The events of one source are in order.
        timings: Its place in time, for each store with event time that it has used.
        is_tick: Whether there is no event, and stores only remove what has ended.
        is_reporting: Whether the function is done with it, and it calls `on_window_close`.
        late_for: The table for which it has come too late, or None.
        own_report: All that it does, if it is the dead letter of a window; else None.
    """

    is_tick: bool = False
    is_reporting: bool = False
    late_for: TableDefinition | None = None
    own_report: Callable[[], Awaitable[None]] | None = None
    _keys: Collection[str] | None = None
    _is_outdated: bool = False
    _failed_entries: Sequence[FailedEntry] = ()

    def __init__(
        self, consumer: EventConsumer, tables: AssignedTables, value: Any, position: Position
    ) -> None:
        EventAttempt.__init__(self, consumer.system, consumer.group, consumer.taken)
        self.consumer: Final = consumer
        self.tables: Final = tables
        self.value: Final = value
        self.position: Final = position
        self.source: Final = tables.path
        self.timings: Final[dict[TimedStore, EventTiming]] = {}
        self.drafts: Final[dict[TableDefinition, Draft]] = {}
        self._replica_drafts: dict[TableStore, Draft] = {}

    @property
    def keys(self) -> Collection[str]:
        """The keys by which it may use tables, as text: its own, or those of its list."""
        if self._keys is None:
            positions = self.listed or [self.position]
            self._keys = {str(key) for at in positions if (key := at.key) is not None}
        return self._keys

    @property
    def timestamp(self) -> datetime | None:
        """The timestamp of the event's record."""
        return self.position.batch.timestamp_of(self.position.in_batch)

    # ------------------------------------------------------------ drafts

    def owns(self, table: TableDefinition) -> bool:
        """Tell whether the event may change a table."""
        return table in self.drafts or (
            self.tables.consumer is self.consumer and table in self.tables.definitions
        )

    def draft(self, table: TableDefinition) -> Draft:
        """Return the event's view of its partition of a table that it owns."""
        draft = self.drafts.get(table)
        if draft is None:
            draft = self.tables.draft(table, self.position.batch)
            if draft is None:
                self._is_outdated = True  # the function may catch the error
                raise Outdated
            self.drafts[table] = draft
        return draft

    def replica_draft(self, store: TableStore) -> Draft:
        """Return the event's view of a partition of a replica."""
        if store not in self._replica_drafts:
            self._replica_drafts[store] = Draft(store, self.tables.fail)
        return self._replica_drafts[store]

    def tick(self) -> None:
        """Let it stand for the time that has passed in the stores of its partition."""
        self.is_tick = True
        for store in self.tables.timed_stores(self.position.batch.partition):
            self.draft(store.table)
            store.tick(self)

    # ------------------------------------------------------------ keys

    def may_use(self, table: TableDefinition, key: Any) -> bool:
        """Tell whether a key of a table that it owns belongs to this event.

        Raises:
            RuntimeError: If it does, but the event is in the wrong partition. The agent ends.
        """
        if self.tables.allows_any_key:
            return True
        texts = (key,) if type(key) is str else event_keys_for(table.where, key)
        for text in texts:
            if text in self.keys:
                draft = self.draft(table)
                if text not in draft.placed:
                    self._check_partition(draft, text)
                # The key of a closed window is in its place, whichever of the texts has matched.
                if len(texts) > 1 and not self.is_reporting:
                    placement = KeyPlacement(depth_of(texts[0]), is_whole=text == texts[0])
                    self.tables.check_placement(draft.store, placement)
                return True
        return False

    def _check_partition(self, draft: Draft, key: str) -> None:
        if not self.tables.allows_any_key:
            self.tables.check_partition(draft.store.table, key, self.position.batch)
        draft.placed.add(key)

    def draft_for(self, table: TableDefinition, key: Any) -> Draft:
        """Return the draft of a table that it owns. Raise `ValueError` unless `may_use` is true."""
        draft = self.draft(table)
        _, batch, index = self.position
        # The common case of `may_use`, without its set of keys.
        if type(key) is str and key == batch.messages[index][1] and not self.is_reporting:
            if key not in draft.placed:
                self._check_partition(draft, key)
            return draft
        if self.may_use(table, key):
            return draft
        own = " or ".join(map(quoted, self.keys))
        event = f"an event with the key {own}" if own else "an event without a key"
        raise ValueError(
            f"{table.where}: {event} uses the key {quoted(key)}, which another partition may have; "
            "call stream.group_by(...) first, use a tuple that begins with the event's key, or "
            "declare the topic with partitions=1"
        )

    def act_for(self, table: TableDefinition, key: Any) -> None:
        """Let the code that follows use tables as the event that has made this key did."""
        partition = self.position.batch.partition
        texts = event_keys_for(table.where, key)
        self._keys = [text for text in texts if self.tables.partition_of(text) == partition]

    # ------------------------------------------------------------ its end

    @override
    def check(self) -> None:
        self._entries()

    def _entries(self) -> dict[Draft, Entries]:
        """Encode the changes of all stores. This changes nothing."""
        if self.tables.failure is not None:
            raise self.tables.failure
        if self._is_outdated:
            raise Outdated
        for store, draft in self._replica_drafts.items():
            draft.check_copies()
            if draft.changed():
                raise RuntimeError(
                    f"{store.table.where}: a value of the replica was changed in place; only the "
                    "table's agent can change it, with an event of the same key"
                )
        found: dict[Draft, Entries] = {}
        for draft in self.drafts.values():
            store = draft.store
            if store.epoch != self.position.batch.epoch:
                raise Outdated
            entries = found[draft] = store.entries_of(draft, self)
            for key, data in entries.items():
                if len(key) + len(data or b"") > _SMALL_ENTRY:
                    self.tables.prepare(store, key, data)  # which raises if it is too large
        return found

    @override
    def count(self) -> None:
        if self.tables.with_windows and self._is_of_loop:
            self._move_time()
        has_reports = self.own_report is not None or (self.timings and self._stores_to_report())
        if has_reports and not self.is_reporting:
            return  # `finish` comes first
        for draft, entries in self._entries().items():
            if entries or draft.store in self.timings:
                draft.store.commit(entries, self)
                draft.unsaved.update(entries)
            draft.undo()
        self.is_over = True
        for failed in self._failed_entries:
            self._record(failed)
        if self.late_for is not None:
            reason = "it is late: its windows have closed"
            self.position.dead_letter(self.value, f"table {self.late_for.name}", reason, Loss.LATE)

    @property
    def _is_of_loop(self) -> bool:
        """Whether the function has got it. A filter may be there to keep wrong times out."""
        return not self.is_tick and not self.is_filtered and self.own_report is None

    def _move_time(self) -> None:
        for table in self.tables.with_windows:
            if self.owns(table):
                cast("TimedStore", self.draft(table).store).see(self)

    @override
    def forget(self) -> None:
        super().forget()
        for draft in self.drafts.values():
            draft.undo()

    def dead_letter_entry(self, failed: FailedEntry) -> None:
        """Make a dead letter of an entry when the event counts, and so removes that entry."""
        self._failed_entries = [*self._failed_entries, failed]

    def _record(self, failed: FailedEntry) -> None:
        consumer = self.consumer
        system = consumer.system
        system.dead_letter(failed.message, consumer.group, failed.reason, Loss.FAILED)
        if not consumer.member.stores_dead_letters:
            return
        partition = self.position.batch.partition
        message_id = f"{consumer.topic.name}/{partition}/entry-{uuid4().hex[:12]}"
        dead_letter = StoredDeadLetter(
            topic=consumer.topic.name,
            partition=partition,
            group=consumer.group,
            id=message_id,
            reason=one_line(failed.reason, _MAX_REASON_LENGTH),
            key=failed.key,
            message=failed.message,
            time=system.now(),
            entry=f"{message_id}/{consumer.group}",
            timestamp=failed.timestamp,
        )
        self.outputs.append(Output(system.groups.broker.prepare_dead_letter(dead_letter)))

    def _stores_to_report(self) -> list[TimedStore]:
        return [store for store in self.timings if store.has_reports(self)]

    @override
    async def finish(self) -> None:
        self.is_reporting = True
        for store in self._stores_to_report():
            await store.report(self)
        if self.own_report is not None:
            await self.own_report()
