"""`TableDefinition` describes a table. A `TableStore` holds one of its partitions in memory.

A store has text keys and encoded values, exactly as in its changelog. An entry whose key begins
with `MARK` is a *mark*: metadata about the partition, such as the offset of its last event.

Invariants:

- An event changes only its `Draft`. When the event commits, its entries go into the store
  immediately, so the next event sees them. They reach the broker atomically with the
  acknowledgement.
- If the broker rejects an entry, the whole store is discarded, and the partition is restored again.
- A store is used only by events from the assignment epoch for which it was restored.
"""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.canonical import canonical
from effactor._internal.quoting import outlined
from effactor.stream_agents._records.keys import (
    ESCAPED_STARTS,
    MARK,
    KeyPlacement,
    entry_key,
    is_json,
    table_key,
)
from effactor.stream_agents._tables.values import ValueCodec
from effactor.topics._changelog import Changelog

if TYPE_CHECKING:
    from effactor.stream_agents._tables.changes import Changes
    from effactor.stream_agents._tables.drafts import Draft

type Entries = dict[str, bytes | None]
"""Changes to a store: encoded values by changelog key. A value of None deletes the key."""

type Now = Callable[[], datetime]

CHANGED_AT: Final = b"@"
"""The prefix of an entry that includes the time of its last change: `@<time> <JSON>`.

Tables with expiring keys use this format.
"""

_FORMAT: Final = f"{MARK}format"
"""A metadata key that is reserved for future releases. We refuse a changelog that contains it.

A future release must write it before the first entry that this release would misread.
"""

BEGINNING: Final = f"{MARK}beginning"
"""The key of the first entry in each changelog partition, which is written only once.

If a changelog is deleted and recreated while a worker keeps writing, we notice because this entry
is missing. Its value is the table's name, which reveals name collisions: the table `b-c` of the app
`a` has the same changelog name as the table `c` of the app `a-b`.
"""


@final
@dataclass(eq=False, repr=False, kw_only=True)
class TableDefinition:
    """The declared settings of a table, shared by all its partitions.

    Attributes:
        kind: "table" or "join", for error messages. A durable join stores its events in a table.
        changelog: The name of the changelog topic.
        default: A function that returns the value of a missing key, or None.
        key_type: The declared key type, or None.
        values: Encodes and decodes the values.
        partitions: The declared partition count, or None.
        is_global: Whether each worker has a replica.
        store_type: Creates an empty store for one partition.
        on_close: The user's `on_window_close` function, or None.
    """

    kind: str = "table"
    name: str
    changelog: str
    default: Callable[[], Any] | None
    key_type: Any
    values: ValueCodec
    partitions: int | None
    is_global: bool
    store_type: Callable[[TableDefinition, Changelog, int, Now], TableStore]
    on_close: Callable[[Any, datetime, Any], object] | None = None
    has_windows: bool = False

    def __post_init__(self) -> None:
        self.where: str = f"{self.kind} {self.name!r}"

    def text_of(self, key: Any) -> str:
        """Encode a table key as the string that identifies it in the changelog.

        Raises:
            TypeError: If *key* has an unsupported type, or would not decode to an equal key.
        """
        if type(key) is str and key[:1] not in ESCAPED_STARTS:
            return key
        text = entry_key(self.where, key)
        if not isinstance(key, str | int) and not self._is_restored_as(text, key):
            what = f"the key {outlined(key)} would not be equal to itself after a restart"
            raise TypeError(f"{self.where}: {what}; give its type with app.Table(key_type=...)")
        return text

    def _is_restored_as(self, text: str, key: Any) -> bool:
        try:
            restored = self.key_of(text)
        except ValueError:
            return False
        if restored == key:
            return True
        # A key keeps only the offset of a `datetime`. In the hour in which the clocks change, `==`
        # is false between different zones, so we compare texts if the class has an `==` at all.
        return bool(restored == self.key_of(text)) and canonical(restored) == canonical(key)

    def can_find(self, text: str) -> bool:
        """Return whether the stored key *text* is unchanged when we decode and re-encode it.

        If it changes, lookups with the current `key_type` would not find the entry.
        """
        try:
            known = entry_key(self.where, self.key_of(text))
        except ValueError:
            return False
        # Compare parsed JSON rather than text, so that `1` equals `1.0`. Parse objects as lists of
        # pairs, so that the order of their fields still matters.
        parse = partial(json.loads, object_pairs_hook=list)
        return bool(parse(known) == parse(text))

    def key_of(self, text: str) -> Any:
        """Decode a changelog key into the table key."""
        return table_key(text, self.key_type)

    def lost_changelog_error(self, reason: str) -> LookupError:
        """Return the error for a changelog that cannot be used any more."""
        return LookupError(
            f"{self.where} has lost its values: {reason}. Give the {self.kind} a new name to "
            "continue with an empty one. To process all events again, rename its agent too"
        )


class TableStore:
    """One partition of a table, held in memory.

    Attributes:
        entries: The encoded values, by changelog key.
        marks: The partition's metadata entries, such as the last handled offsets.
        epoch: Identifies the partition assignment for which this store is valid. None during a
            restore, and after the broker has rejected a write.
        position: The changelog position that the last restore reached, or None.
        unconfirmed: How many entries were sent to the broker, but are not yet confirmed.
        is_lost: Whether the broker has rejected an entry.
        has_stored: Whether the changelog partition is known to have entries.
        placements: The ways of partitioning tuple keys that were checked against the stored keys.
        spares: Decoded copies of the values that recent events have used.
    """

    def __init__(
        self, table: TableDefinition, changelog: Changelog, partition: int, now: Now
    ) -> None:
        self.table: Final = table
        self.changelog: Final = changelog
        self.partition: Final = partition
        self.now: Final = now
        self.entries: dict[str, bytes] = {}
        self.marks: Final[dict[str, bytes]] = {}
        self.epoch: int | None = None
        self.position: Any = None
        self.unconfirmed: int = 0
        self.is_lost: bool = False
        self.has_stored: bool = False
        self.placements: Final[set[KeyPlacement]] = set()
        self.spares: Final = Spares()

    # ------------------------------------------------------------ the changelog

    def load(self, entries: Mapping[str, bytes | None]) -> None:
        """Apply *entries*, which come from the changelog or from a committed event."""
        for key, data in entries.items():
            if not key.startswith(MARK):
                self.put(key, data)
            elif data is None:
                self.marks.pop(key, None)
            elif key == _FORMAT:
                raise ValueError(
                    f"{self.table.where}: a later release of effactor has written its changelog in "
                    "a format that this release cannot read; the data is healthy, so upgrade"
                )
            else:
                self.marks[key] = data

    def put(self, key: str, data: bytes | None) -> None:
        """Set the encoded value of *key*, or delete the key if *data* is None."""
        if data is None:
            self.entries.pop(key, None)
        else:
            self.entries[key] = data

    def on_restored(self) -> None:
        """Rebuild any derived state after the whole changelog was read. For subclasses."""

    def check_restored(self) -> None:
        """Check that the restored changelog is complete, and compatible with this table.

        Raises:
            LookupError: If the changelog's first entries are gone.
            ValueError: If the changelog belongs to another table, or the key type has changed.
        """
        table = self.table
        if self.marks and BEGINNING not in self.marks:
            raise table.lost_changelog_error(
                f"partition {self.partition} of {table.changelog!r} lacks its start"
            )
        writer = self.marks.get(BEGINNING, b"").decode() or table.name
        if writer != table.name:
            what = f"{table.changelog!r} is the changelog of another table, {writer!r}"
            raise ValueError(f"{table.where}: {what}; give the {table.kind} a new name")
        if table.key_type is None:
            return
        # Check that the stored keys still fit the declared `key_type`. Testing one key is enough:
        # every earlier version of the app passed this check before it wrote keys, so all keys have
        # the same format.
        text = next(filter(is_json, self.key_texts()), None)
        if text is not None and not table.can_find(text):
            raise ValueError(
                f"{table.where} has the key {text}, which its key_type would not find; declare the "
                "fields of the keys as they were, in their order, or give the table a new name"
            )

    def on_write_result(self, entries: int, *, is_stored: bool) -> None:
        """Record whether the broker stored or rejected a write. *entries* is its entry count."""
        self.unconfirmed -= entries
        if not is_stored:
            self.is_lost = True
            self.epoch = None

    @property
    def can_resume(self) -> bool:
        """Whether the next restore can continue from `position` instead of starting over.

        That requires the broker to have confirmed all of this store's writes.
        """
        return self.position is not None and not self.unconfirmed and not self.is_lost

    # ------------------------------------------------------------ reading keys and values

    def visible(self) -> dict[str, bytes]:
        """Return the entries that user code can read. A subclass may hide expired entries."""
        return self.entries

    def key_texts(self) -> Iterable[str]:
        """Return the encoded table keys that have a value in this partition."""
        return self.entries

    def has_key(self, text: str) -> bool:
        """Return whether the encoded table key *text* has a value in this partition."""
        return text in self.visible()

    @staticmethod
    def json_of(data: bytes) -> bytes:
        """Return the JSON part of a stored entry, without any timestamp prefix.

        Any table can contain such prefixes, because it may once have been declared with `expires=`.
        """
        return data.partition(b" ")[2] if data.startswith(CHANGED_AT) else data

    def decode(self, data: bytes) -> Any:
        """Decode a stored entry into a new object, or raise `Undecodable`."""
        return self.table.values.decode(self.json_of(data))

    def entry_for(self, json: bytes) -> bytes:
        """Turn a value's JSON into the entry to store. A subclass may add a timestamp."""
        return json

    # ------------------------------------------------------------ committing an event's changes

    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        """Return the changelog entries for the current event, without applying them."""
        del changes
        return draft.encoded()

    def commit(self, entries: Entries, changes: Changes) -> None:
        """Apply the *entries* of an event that was handled successfully."""
        del changes
        self.load(entries)

    def unsaved_marks(self) -> Entries:
        """Return the metadata entries that still need to be saved.

        They are saved when events are acknowledged to the broker, instead of after every event.
        """
        return {}


class EventTiming(NamedTuple):
    """An event's time, and its partition's watermark after the event commits.

    The watermark is the event time that all of the partition's sources have reached.
    """

    time: datetime
    watermark: datetime


class TimedStore(TableStore, ABC):
    """A store whose entries expire: windows, joins, and tables with `expires=`."""

    @abstractmethod
    def is_due(self) -> bool:
        """Return whether `tick` has work to do, such as removing expired entries."""

    @property
    def needs_tick_now(self) -> bool:
        """Whether cleanup must run before the next batch, so expired entries do not pile up."""
        return False

    def tick(self, changes: Changes) -> None:
        """Add the removal of expired entries to *changes*."""

    def advance_time(self, changes: Changes) -> None:
        """Advance this store's event time for an event, even if it did not use the table."""

    def has_callbacks(self, changes: Changes) -> bool:
        """Return whether `run_callbacks` must be awaited before this event commits."""
        del changes
        return False

    async def run_callbacks(self, changes: Changes) -> None:
        """Call `on_window_close` for the entries that expire because of this event."""


# ------------------------------------------------------------ spares
#
# `Spares`: decoded copies of recently used values, so that the next event need not decode them.
#
# To check that a value can be stored, we decode its new JSON. That copy is just what the key's next
# event needs, so we keep it as a *spare*. An event that replies is checked before its reply and
# again at its commit, and the second check uses the spare too. A decoded list of records is
# thousands of new objects, and their number decides how often Python collects garbage.
#
# Invariants:
#
# - A spare is handed out once, and only for the JSON from which it was decoded. So neither a failed
#   event nor a restore has to remove spares.
# - The memory of the spares does not grow with the number of keys.
#
# Rejected: keeping the object that the agent has changed. The agent may still have a reference to
# it, and could then change the table outside an event.

_CAPACITY: Final = 2**18  # in bytes of JSON; the newest spare may exceed it
_OVERHEAD: Final = 100  # added to each spare's size, because even a tiny value needs some objects


@final
class Spares:
    """The spare copies of one table partition.

    Attributes:
        by_key: The JSON of each spare, and the object that was decoded from it.
    """

    def __init__(self) -> None:
        self.by_key: Final[dict[str, tuple[bytes, object]]] = {}
        self._size = 0

    def keep(self, key: str, json: bytes, copy: object) -> None:
        """Keep *copy*, which was decoded from *json* and was never given to user code."""
        if key in self.by_key:
            self.take(key, json)
        if self._size > _CAPACITY:
            # We need not track which keys are busy: their next events make new spares.
            self.by_key.clear()
            self._size = 0
        self.by_key[key] = (json, copy)
        self._size += len(json) + _OVERHEAD

    def take(self, key: str, json: bytes) -> object | None:
        """Remove the spare of *key*, which must exist. Return it if it was decoded from *json*."""
        source, copy = self.by_key.pop(key)
        self._size -= len(source) + _OVERHEAD
        return copy if source == json else None
