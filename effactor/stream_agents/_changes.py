"""`Changes`: what one event does with tables.

Invariants:

- An event uses only the keys of a table that begin with its own key, and only if the hash of that
  key names its partition. A tuple is placed either whole or by its first part. So no other
  partition has an entry of the same key.
- Nothing of an event counts before `count`, and `count` changes all its stores or none.
- An event that has read what another one has changed since, or a store that is no longer valid,
  does not count. It comes again.
- If a step has several events at once, a change may be made for any of them. So none of them
  counts, and they come again one by one.
- A replica is never changed, also not in place.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final
from uuid import uuid4

from typing_extensions import override

from effactor._quoting import one_line, quoted
from effactor.stream_agents._drafts import Draft
from effactor.stream_agents._handling import EventAttempt, agents_event
from effactor.stream_agents._keys import KeyPlacement, depth_of, event_keys_for
from effactor.stream_agents._stores import Entries, Outdated, TableDefinition, TableStore
from effactor.streams._running import HANDLED
from effactor.topics._broker import Output, StoredDeadLetter
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from effactor.stream_agents._assignment import AssignedTables
    from effactor.stream_agents._batches import Position
    from effactor.stream_agents._window_and_expiry_stores import EventTiming, TimedStore, Windowed
    from effactor.stream_agents._window_dead_letters import ClosedWindow
    from effactor.topics._codecs import Encoded
    from effactor.topics._topic import Key

_MAX_REASON_LENGTH: Final = 2000  # characters, as for other dead letters


class ChangelogWrite(NamedTuple):
    """An entry that is in its store, and goes to the broker with the event's acknowledgement."""

    store: TableStore
    key: str
    publication: Any


class FailedEntry(NamedTuple):
    """An entry that is removed although its code has failed, with the parts of its dead letter."""

    message: Encoded
    key: Key | None
    timestamp: datetime | None
    reason: str


def current_changes() -> Changes | None:
    """Return the changes of the agent's event that this task handles; None if there is none."""
    event = HANDLED.get()
    if type(event) is not Changes:  # a stream inside of an event has events of its own
        event = agents_event()
    return event if type(event) is Changes and not event.is_over else None


@final
class Changes(EventAttempt):
    """An attempt at an event in an app with tables. From its creation on, this task handles it.

    Attributes:
        tables: The tables of its agent.
        value: The event, before any step of the stream; the last one of a list.
        position: Where the event is.
        source: The path by which it has come. The events of one source are in order.
        timings: Its place in time, for each store with event time that it has used.
        is_tick: Whether there is no event, and stores only remove what has ended.
        is_reporting: Whether the function is done with it, and it calls `on_window_close`.
        late_for: The table for which it has come too late, or None.
        resent_window: The window that it reports, if it is the dead letter of one; else None.
    """

    source: str = ""
    is_tick: bool = False
    is_reporting: bool = False
    late_for: TableDefinition | None = None
    resent_window: ClosedWindow | None = None
    _keys: Collection[str] | None = None
    _is_outdated: bool = False

    def __init__(self, tables: AssignedTables, value: Any, positions: Sequence[Position]) -> None:
        self.tables: Final = tables
        self.value: Final = value
        self.position: Final = positions[-1]
        self._positions = positions
        self.timings: Final[dict[TimedStore, EventTiming]] = {}
        self._failed_entries: list[FailedEntry] = []
        self._drafts: dict[TableDefinition, Draft] = {}
        self._replica_drafts: dict[TableStore, Draft] = {}
        self._is_alone = current_changes() is None
        super().__init__()

    @property
    def keys(self) -> Collection[str]:
        """The keys by which it may use tables, as text: its own, or those of its list."""
        if self._keys is None:
            self._keys = {str(key) for at in self._positions if (key := at.key) is not None}
        return self._keys

    @property
    def timestamp(self) -> datetime | None:
        """The timestamp of the event's record."""
        return self.position.batch.timestamp_of(self.position.in_batch)

    # ------------------------------------------------------------ drafts

    def owns(self, table: TableDefinition) -> bool:
        """Tell whether the event may change a table."""
        return table in self._drafts or (
            self.tables.consumer is self.consumer and table in self.tables.definitions
        )

    def draft(self, table: TableDefinition) -> Draft:
        """Return the event's view of its partition of a table that it owns."""
        draft = self._drafts.get(table)
        if draft is None:
            store = self.tables.store(table, self.position.batch)
            if store is None:
                self._is_outdated = True  # the function may catch the error
                raise Outdated
            draft = self._drafts[table] = Draft(store, self.tables.fail)
            if not self._is_alone:
                self.tables.overlapping[self] = None
        return draft

    def draft_with(self, table: TableDefinition, text: str) -> Draft | None:
        """Return the draft in which the event has already used a key, and so may use it again."""
        draft = self._drafts.get(table)
        return draft if draft is not None and text in draft.read else None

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
                self.tables.check_partition(table, text, self.position.batch)
                # The key of a closed window is in its place, whichever of the texts has matched.
                if len(texts) > 1 and not self.is_reporting:
                    placement = KeyPlacement(depth_of(texts[0]), is_whole=text == texts[0])
                    self.tables.check_placement(self.draft(table).store, placement)
                return True
        return False

    def check_key(self, table: TableDefinition, key: Any) -> None:
        """Raise `ValueError` unless `may_use` is true."""
        if self.may_use(table, key):
            return
        own = " or ".join(map(quoted, self.keys))
        event = f"an event with the key {own}" if own else "an event without a key"
        raise ValueError(
            f"{table.where}: {event} uses the key {quoted(key)}, which another partition may have; "
            "call stream.group_by(...) first, use a tuple that begins with the event's key, or "
            "declare the topic with partitions=1"
        )

    def check_alone(self, table: TableDefinition) -> None:
        """Raise `RuntimeError` if a step has handed the code other events together with this."""
        if self.is_in_batch or not self._is_alone:
            raise RuntimeError(
                f"{table.where}: this code handles several events together; use stream.batch "
                "before other steps, or send the result to a topic, and change the table in an "
                "agent of that topic"
            )

    def act_for(self, table: TableDefinition, key: Any) -> None:
        """Let the code that follows use tables as the event that has made this key did."""
        partition = self.position.batch.partition
        texts = event_keys_for(table.where, key)
        self._keys = [text for text in texts if self.tables.partition_of(text) == partition]

    # ------------------------------------------------------------ its end

    @override
    def check(self) -> None:
        self._prepared(self._entries())

    def _entries(self) -> dict[TableStore, Entries]:
        """Encode the changes of all stores. This changes nothing."""
        self.tables.raise_failure()
        if self._is_outdated:
            raise Outdated
        for store, draft in self._replica_drafts.items():
            if draft.changed():
                raise RuntimeError(
                    f"{store.table.where}: a value of the replica was changed in place; only the "
                    "table's agent can change it, with an event of the same key"
                )
        if self.tables.overlapping and self.tables.consumer is self.consumer:
            self._check_overlapping()
        found: dict[TableStore, Entries] = {}
        for table, draft in self._drafts.items():
            if draft.store.epoch != self.position.batch.epoch or draft.is_stale:
                raise Outdated
            entries = draft.store.entries_of(draft, self)
            if entries:
                self.check_alone(table)
                found[draft.store] = entries
        return found

    def _check_overlapping(self) -> None:
        """Raise if a later event has changes, which may have been made for this one."""
        for other in self.tables.overlapping:
            for table, draft in other._drafts.items():  # noqa: SLF001 - of this class
                if draft.changed():
                    other.check_alone(table)

    def _prepared(self, entries: dict[TableStore, Entries]) -> list[ChangelogWrite]:
        return [
            self.tables.prepare(store, key, data)
            for store, its_entries in entries.items()
            for key, data in its_entries.items()
        ]

    @override
    def count(self) -> None:
        if self.is_over:
            return
        has_reports = self.resent_window is not None or (self.timings and self._stores_to_report())
        if has_reports and not self.is_reporting:
            return  # `finish` comes first
        entries = self._entries()
        self.writes: Sequence[ChangelogWrite] = self._prepared(entries)
        for store, its_entries in entries.items():
            store.commit(its_entries, self)
        self.is_over = True
        if not self._is_alone:
            self.tables.overlapping.pop(self, None)
        for failed in self._failed_entries:
            self._record(failed)
        if self.late_for is not None:
            reason = "it is late: its windows have closed"
            self.position.dead_letter(self.value, f"table {self.late_for.name}", reason, Loss.LATE)

    @override
    def forget(self) -> None:
        super().forget()
        self.tables.overlapping.pop(self, None)

    def dead_letter_entry(self, failed: FailedEntry) -> None:
        """Make a dead letter of an entry when the event counts, and so removes that entry."""
        self._failed_entries.append(failed)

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
        HANDLED.set(self)
        self.is_reporting = True
        for store in self._stores_to_report():
            await store.report(self)
        if (window := self.resent_window) is not None:
            table = self.tables.reporting_table(window.table)
            assert table is not None
            await cast("Windowed", self.draft(table).store).call_on_close(self, window)
