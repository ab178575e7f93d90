"""`Changes`: the table changes that one event makes, which commit together or not at all.

Invariants:

- An event may use only table keys that equal or begin with its own key, and only if its own key
  hashes to its partition. Tuple keys are partitioned either as a whole or by their first item. So
  no other partition has an entry with the same key.
- No change takes effect before `commit`, and `commit` changes all of the event's stores or none.
- An event that has used a stale store does not commit. It is redelivered.
- A replica is never changed, not even in place. Nor is any other copy of a value.
- Every event that the loop receives advances its partition's event time, even if it changes no
  table.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final, override
from uuid import uuid4

from effactor._internal.quoting import one_line, outlined
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._loop.failures import StaleStore
from effactor.stream_agents._records.batches import Position
from effactor.stream_agents._records.handling import CURRENT_ATTEMPT, EventAttempt
from effactor.stream_agents._records.keys import KeyPlacement, depth_of, event_keys_for
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.stores import (
    Entries,
    EventTiming,
    TableDefinition,
    TableStore,
    TimedStore,
)
from effactor.topics._broker import Output, StoredDeadLetter
from effactor.topics._codecs import Encoded
from effactor.topics._topic import Key
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from effactor.stream_agents._tables.assignment import AssignedTables

_MAX_REASON_LENGTH: Final = 2000  # a dead letter's reason is cut to this many characters
_SMALL_ENTRY: Final = 200
"""We skip the size check for entries whose key and value together are at most this long.

Every changelog must accept this size, because our own metadata entries are about as long.
"""


class FailedEntry(NamedTuple):
    """The dead letter for an expired window or join entry that user code could not handle."""

    message: Encoded
    key: Key | None
    timestamp: datetime | None
    reason: str


def current_changes() -> Changes | None:
    """Return the changes of the event that the current task is handling, or None."""
    event = CURRENT_ATTEMPT.get()
    return event if type(event) is Changes and not event.is_over else None


@final
class Changes(EventAttempt):
    """One attempt at handling an event in an app with tables.

    Creating it makes it the current attempt of the calling task.

    Attributes:
        consumer: The consumer that read the event.
        tables: The agent's tables.
        value: The event's value before steps such as `map`. For a list, the last event's value.
        position: The event's position in its batch.
        drafts: The pending changes to each table that the event has used.
        source: The event's `Route.path`. Events with the same path arrive in order.
        timings: The event's time and the resulting watermark, for each window or join store.
        is_closing_windows: Whether the agent is done with the event, and `on_window_close` runs.
        late_for: The table for which the event came too late, or None.
        close_resent_window: If the event is a window's resent dead letter, the function that calls
            `on_window_close` again. Otherwise None.
    """

    is_closing_windows: bool = False
    late_for: TableDefinition | None = None
    close_resent_window: Callable[[], Awaitable[None]] | None = None
    _keys: Collection[str] | None = None
    _listed_keys: Mapping[TableDefinition, Collection[str]] = {}
    _used_stale_store: bool = False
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
        """The encoded keys of the events being handled: one event, or a `stream.batch` list.

        They determine which table keys the agent may use.
        """
        if self._keys is None:
            positions = self.listed or [self.position]
            self._keys = {str(key) for at in positions if (key := at.key) is not None}
        return self._keys

    @property
    def timestamp(self) -> datetime | None:
        """The timestamp of the event's record."""
        return self.position.batch.timestamp_of(self.position.in_batch)

    # ------------------------------------------------------------ uncommitted table changes

    def owns(self, table: TableDefinition) -> bool:
        """Return whether this event is allowed to change *table*."""
        return table in self.drafts or (
            self.tables.consumer is self.consumer and table in self.tables.definitions
        )

    def draft(self, table: TableDefinition) -> Draft:
        """Return this event's writable view of *table*. The agent must own the table."""
        draft = self.drafts.get(table)
        if draft is None:
            draft = self.tables.draft(table, self.position.batch)
            if draft is None:
                # Make sure that this event cannot commit, even if the agent catches the error
                # below.
                self._used_stale_store = True
                raise StaleStore
            self.drafts[table] = draft
        return draft

    def replica_draft(self, store: TableStore) -> Draft:
        """Return this event's read-only view of *store*, one partition of a global table."""
        if store not in self._replica_drafts:
            self._replica_drafts[store] = Draft(store, self.tables.fail)
        return self._replica_drafts[store]

    def tick(self) -> None:
        """Add changes that remove the expired entries from all stores of this partition."""
        self.is_tick = True
        for store in self.tables.timed_stores(self.position.batch.partition):
            self.draft(store.table)
            store.tick(self)

    # ------------------------------------------------------------ which keys the event may use

    def may_use(self, table: TableDefinition, key: Any) -> bool:
        """Return whether the current event may access *key* in *table*.

        *table* must be one of the agent's own tables.

        Raises:
            RuntimeError: If *key* matches the event's key, but the event is in the wrong partition.
                This error stops the agent.
        """
        if self.tables.allows_any_key:
            return True
        texts = (key,) if type(key) is str else event_keys_for(table.where, key)
        for text in texts:
            if text in self.keys:
                draft = self.draft(table)
                if text not in draft.checked_keys:
                    self._check_partition(draft, text)
                # A tuple key's partition is chosen either by the whole tuple or by its first item.
                # Check that this event uses the same rule as the keys that are already stored.
                # `on_window_close` needs no check, because its key was read from this partition.
                if len(texts) > 1 and not self.is_closing_windows:
                    placement = KeyPlacement(depth_of(texts[0]), is_whole=text == texts[0])
                    self.tables.check_placement(draft.store, placement)
                return True
        return False

    def _check_partition(self, draft: Draft, key: str) -> None:
        if not self.tables.allows_any_key:
            self.tables.check_partition(draft.store.table, key, self.position.batch)
        draft.checked_keys.add(key)

    def draft_for(self, table: TableDefinition, key: Any) -> Draft:
        """Return the writable view of *table*.

        Raise `ValueError` if the current event is not allowed to use *key*.
        """
        draft = self.draft(table)
        _, batch, index = self.position
        # Fast path: the table key is a string that equals the event's key, so we can skip
        # `may_use`.
        if type(key) is str and key == batch.messages[index][1] and not self.is_closing_windows:
            if key not in draft.checked_keys:
                self._check_partition(draft, key)
            return draft
        if self.may_use(table, key) or table.text_of(key) in self._listed_keys.get(table, ()):
            return draft
        own = " or ".join(map(outlined, self.keys))
        event = f"an event with the key {own}" if own else "an event without a key"
        raise ValueError(
            f"{table.where}: {event} uses the key {outlined(key)}, which another partition may "
            "have; call stream.group_by(...) first, use a tuple that begins with the event's key, "
            "or declare the topic with partitions=1"
        )

    def allow_listed_keys(self, table: TableDefinition, texts: Iterable[str]) -> None:
        """Let the event use the encoded keys that an iteration has found in its partition."""
        known = self._listed_keys
        self._listed_keys = {**known, table: {*known.get(table, ()), *texts}}

    def allow_keys_of(self, table: TableDefinition, key: Any) -> None:
        """Let `on_window_close` use tables as if it were handling an event for *key*.

        Code may use only the table keys that match the current event's key. But the event that
        makes a window close can have a different key than the window, so we switch to the window's
        *key*.
        """
        partition = self.position.batch.partition
        texts = event_keys_for(table.where, key)
        self._keys = [text for text in texts if self.tables.partition_of(text) == partition]

    # ------------------------------------------------------------ commit and rollback

    @override
    def check(self) -> None:
        self._entries()

    def _entries(self) -> dict[Draft, Entries]:
        """Encode and validate this event's changes to all stores, without applying them."""
        if self.tables.failure is not None:
            raise self.tables.failure
        if self._used_stale_store:
            raise StaleStore
        if self._replica_drafts:
            self._check_replicas()
        found: dict[Draft, Entries] = {}
        for draft in self.drafts.values():
            store = draft.store
            if store.epoch != self.position.batch.epoch:
                raise StaleStore
            entries = found[draft] = store.entries_of(draft, self)
            for key, data in entries.items():
                if len(key) + len(data or b"") > _SMALL_ENTRY:
                    # Raises if the entry is too large for the broker.
                    self.tables.prepare(store, key, data)
        return found

    def _check_replicas(self) -> None:
        for store, draft in self._replica_drafts.items():
            draft.check_copies()
            if draft.changed_values():
                raise RuntimeError(
                    f"{store.table.where}: a value of the replica was changed in place; only the "
                    "table's agent can change it, with an event of the same key"
                )

    @override
    def commit(self) -> None:
        if self.tables.with_windows and self._reached_loop_body:
            self._move_time()
        has_callbacks = self.close_resent_window is not None or (
            self.timings and self._stores_with_callbacks()
        )
        if has_callbacks and not self.is_closing_windows:
            # This event closes a window, so we cannot commit yet. The caller must await `finish`,
            # which calls `on_window_close`, and then call `commit` again.
            return
        for draft, entries in self._entries().items():
            if entries or draft.store in self.timings:
                draft.store.commit(entries, self)
                draft.unsaved.update(entries)
            draft.reset()
        self.is_over = True
        for failed in self._failed_entries:
            self._record(failed)
        if self.late_for is not None:
            reason = "it is late: its windows have closed"
            self.position.dead_letter(self.value, f"table {self.late_for.name}", reason, Loss.LATE)

    @property
    def _reached_loop_body(self) -> bool:
        """Whether this is a real event that reached the body of the agent's loop.

        Only those events advance the event time, so users can filter out events with bad
        timestamps.
        """
        return not self.is_tick and not self.is_filtered and self.close_resent_window is None

    def _move_time(self) -> None:
        for table in self.tables.with_windows:
            if self.owns(table):
                cast("TimedStore", self.draft(table).store).advance_time(self)

    @override
    def roll_back(self) -> None:
        super().roll_back()
        for draft in self.drafts.values():
            draft.reset()

    def dead_letter_entry(self, failed: FailedEntry) -> None:
        """Dead-letter an expired table entry when this event commits."""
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

    def _stores_with_callbacks(self) -> list[TimedStore]:
        return [store for store in self.timings if store.has_callbacks(self)]

    @override
    async def finish(self) -> None:
        self.is_closing_windows = True
        for store in self._stores_with_callbacks():
            await store.run_callbacks(self)
        if self.close_resent_window is not None:
            await self.close_resent_window()
