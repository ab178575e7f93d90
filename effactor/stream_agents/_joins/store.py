"""`JoinStore`: the events that one partition of a durable join keeps to find their partners.

An event only adds its own entry, and flags its partners' entries as paired. An entry *expires* when
every event that could still be its partner would be late. Expired entries are removed by ticks, the
internal messages that trigger a store's cleanup. In a left or outer join, each expired entry
without a partner becomes a separate message in the tick. It is therefore retried separately, and if
the agent keeps failing on it, only that entry becomes a dead letter.

Invariants:

- The index changes only when an event commits, or in a tick. So a failed event leaves no trace.
- The cutoff time for late events never moves back, and is stored no later than any removal that it
  causes. So we never accept an event whose partner may be gone, even if `late` is increased.
- An entry records whether it has had a partner, regardless of `how`, and identifies its side by
  topic. So `how`, `within` and the order of the sides may change, and the change applies to the
  entries that are still stored.
- The cost of an event does not depend on how many entries are stored for other keys or times.
"""

import json
from collections import OrderedDict
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import islice
from typing import Final, NamedTuple, final, override

from effactor._internal.quoting import error_text
from effactor.stream_agents._records.keys import MARK, entry_key, table_key
from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.drafts import NO_VALUE, Draft
from effactor.stream_agents._tables.stores import Entries, Now, TableDefinition
from effactor.stream_agents._windows.event_time import NEVER, EventTimeStore
from effactor.streams._join import JoinRules, KeptItems
from effactor.topics._changelog import Changelog
from effactor.topics._errors import Undecodable
from effactor.topics._metadata import MessageMetadata
from effactor.topics._topic import Key

SERDE: Final = "Serde of "

# By default, an event's time may be this far in the future. Windows use the same default.
_DEFAULT_AHEAD: Final = timedelta(seconds=900)
_MAX_PER_TICK: Final = 1000
"""Limits the work in one cleanup pass (a "tick"). A pass deletes at most this many expired events,
and gives the agent at most this many events that found no partner.
"""

# The changelog key that stores the cutoff time: events before that time are late.
_CUTOFF_KEY: Final = f"{MARK}earliest"
_TOPICS: Final = f"{MARK}topics"  # the changelog key that stores both sides' topic names

# A stored event begins with one of these bytes, which says whether it has had a partner. The
# event's JSON follows.
_UNPAIRED: Final = b"-"
_PAIRED: Final = b"+"


@final
@dataclass(frozen=True, slots=True)
class JoinEvent:
    """An event from either side of a join, in the format of the repartition topic.

    Attributes:
        topic: The name of the source topic, which identifies the side.
        time: The event's time, in UTC.
        type: The name of the value's type. If the topic has a `Serde`, this is the prefix `SERDE`
            followed by the topic's name.
        value: The value as JSON. With a `Serde`, the original bytes, decoded as Latin-1.
        entry: The event's key in the store if it expired without a partner, otherwise "".
        details: What the JSON does not show of the value; "" for nothing.
    """

    topic: str
    time: datetime
    type: str
    value: str
    entry: str = ""
    details: str = ""


class KeptEvent(NamedTuple):
    """A join event together with its key, timestamp and headers."""

    event: JoinEvent
    key: Key | None
    metadata: MessageMetadata


class _EntryName(NamedTuple):
    """The parts of a stored event's changelog key. `key_text` is "" if the join key is None."""

    time: datetime
    side: int
    offset: int
    key_text: str

    @staticmethod
    def parse(text: str) -> _EntryName:
        time, side, offset, key_text = text.split(" ", 3)
        return _EntryName(datetime.fromisoformat(time), int(side), int(offset), key_text)

    def text(self) -> str:
        time = self.time.isoformat(timespec="microseconds")
        return f"{time} {self.side} {self.offset} {self.key_text}"


@final
class JoinStore(EventTimeStore):
    """The events that one partition of a join keeps.

    Args:
        rules: The arguments of the join.
        topics: The names of the topics of its left and its right side.
    """

    def __init__(
        self,
        table: TableDefinition,
        changelog: Changelog,
        partition: int,
        now: Now,
        *,
        rules: JoinRules,
        topics: tuple[str, str],
    ) -> None:
        ahead = _DEFAULT_AHEAD if rules.ahead is None else rules.ahead
        has_timestamps = rules.time is None
        super().__init__(
            table, changelog, partition, now, ahead=ahead, has_timestamps=has_timestamps
        )
        self._rules = rules
        # This store identifies a side of the join by its index in this sorted list.
        self._topics = sorted(topics)
        self._topics_mark = json.dumps(self._topics).encode()
        self._sides_without_partner = {
            self._topics.index(topics[side]) for side in rules.sides_without_partner
        }
        self._earliest = NEVER
        self._saved_earliest = NEVER
        self._has_new_events = False  # whether an event has committed since the last cleanup pass
        # Each stored event is in exactly one of `_index` (not yet expired), `_unpaired` and
        # `_removable`.
        self._index: KeptItems[str] = KeptItems(rules.within)
        # The keys of the events that expired without a partner. The agent has yet to receive each
        # of these events, with None in place of the partner.
        self._unpaired: OrderedDict[str, None] = OrderedDict()
        # Keys of the expired events that can be deleted without being passed to the agent.
        self._removable: OrderedDict[str, None] = OrderedDict()

    # ------------------------------------------------------------ restoring from the changelog

    @override
    def on_restored(self) -> None:
        super().on_restored()
        first, second, *_of_later_releases = json.loads(self.marks.get(_TOPICS, self._topics_mark))
        if self.entries and [first, second] != self._topics:
            raise ValueError(
                f"{self.table.where} keeps events of {first} and {second}, and now has the topics "
                f"{' and '.join(self._topics)}; join the old ones, or give it a new name"
            )
        self._index = KeptItems(self._rules.within)
        self._unpaired.clear()
        self._removable.clear()
        for key in sorted(self.entries):
            self._add_to_index(key)
        mark = self.marks.get(_CUTOFF_KEY)
        self._earliest = NEVER if mark is None else datetime.fromisoformat(mark.decode())
        self._saved_earliest = self._earliest
        self._end_entries()

    def _add_to_index(self, key: str) -> None:
        name = _EntryName.parse(key)
        self._index.add(name.side, name.key_text or None, name.time, key)

    @override
    def unsaved_marks(self) -> Entries:
        marks = super().unsaved_marks()
        if self._earliest != self._saved_earliest:
            self._saved_earliest = self._earliest
            marks[_CUTOFF_KEY] = self._earliest.isoformat().encode()
        if self.marks.get(_TOPICS) != self._topics_mark:
            marks[_TOPICS] = self._topics_mark
        return marks

    def read(self, key: str) -> KeptEvent:
        """Return the event that is stored under *key*, or raise `Undecodable`."""
        name = _EntryName.parse(key)
        data = self.entries[key]
        try:
            type_name, value, timestamp, header_texts, *optional = json.loads(data[1:])
            details, *_of_later_releases = optional or [""]
            headers = [(header, _bytes_of(text)) for header, text in header_texts]
        except (TypeError, ValueError) as error:
            raise Undecodable("JSON", data, f"{self.table.where}: {error_text(error)}") from None
        event = JoinEvent(self._topics[name.side], name.time, type_name, value, key, details)
        event_key = table_key(name.key_text, None) if name.key_text else None
        return KeptEvent(event, event_key, MessageMetadata(timestamp, headers))

    # ------------------------------------------------------------ storing events for the join

    def is_late(self, time: datetime) -> bool:
        """Return whether an event at *time* is late: its partners may have expired already."""
        return time < self._earliest

    def keep(self, changes: Changes, new: KeptEvent) -> list[str]:
        """Add the event *new* to the pending *changes*, and return its partners' store keys.

        Raises:
            WrongTime: If the event's time is too far in the future.
        """
        event, key, metadata = new
        self.record_time(changes, event.time)
        _, batch, index = changes.position
        key_text = "" if key is None else entry_key(self.table.where, key)
        side = self._topics.index(event.topic)
        partners = self._index.partners(side, key_text or None, event.time)
        draft = changes.draft(self.table)
        for partner in partners:
            data = self.entries[partner]
            if data.startswith(_UNPAIRED):
                draft.assign(partner, _PAIRED + data[1:])
        headers = [(header, _text_of(data)) for header, data in metadata.headers]
        fields = [event.type, event.value, metadata.timestamp, headers]
        if event.details:
            fields.append(event.details)
        name = _EntryName(event.time, side, batch.offset_of(index), key_text)
        draft.assign(
            name.text(), (_PAIRED if partners else _UNPAIRED) + json.dumps(fields).encode()
        )
        return partners

    def remove_unpaired(self, changes: Changes, key: str) -> bool:
        """Add the removal of an expired, unmatched event to the pending *changes*.

        Return False if the event is no longer waiting for removal. That can happen if the store was
        restored from its changelog in the meantime.
        """
        if key not in self._unpaired:
            return False
        changes.is_tick = True
        changes.draft(self.table).assign(key, NO_VALUE)
        return True

    @override
    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        return {
            key: None if data is NO_VALUE else data for key, data in draft.changed_values().items()
        }

    @override
    def commit(self, entries: Entries, changes: Changes) -> None:
        for key, data in entries.items():
            if data is None:
                self._unpaired.pop(key, None)
                self._removable.pop(key, None)
            elif key not in self.entries:
                self._add_to_index(key)
        super().commit(entries, changes)
        if not changes.is_tick:
            self._has_new_events = True
            self._advance(changes.timings[self].watermark)

    # ------------------------------------------------------------ expiring entries

    def _advance(self, watermark: datetime) -> None:
        if watermark - self._earliest > self._rules.late:
            self._earliest = watermark - self._rules.late
            self._end_entries()

    def _end_entries(self) -> None:
        if self._earliest - NEVER <= self._rules.within:
            return
        for ended in self._index.pop_before(self._earliest - self._rules.within):
            is_alone = self.entries[ended.item].startswith(_UNPAIRED)
            if is_alone and ended.side in self._sides_without_partner:
                self._unpaired[ended.item] = None
            else:
                self._removable[ended.item] = None

    @override
    def any_expires_by(self, watermark: datetime) -> bool:
        oldest = self._index.oldest
        return oldest is not None and watermark - oldest > self._rules.within + self._rules.late

    @override
    def is_due(self) -> bool:
        return bool(self._unpaired or self._removable) or super().is_due()

    @property
    @override
    def needs_tick_now(self) -> bool:
        if not self._unpaired and len(self._removable) < _MAX_PER_TICK // 10:
            return False
        # Each cleanup pass writes to the changelog, and nothing in the broker limits how many of
        # these writes can pile up. So unless new events have arrived, postpone the next pass while
        # too many writes are still unconfirmed.
        return self._has_new_events or self.unconfirmed < 2 * _MAX_PER_TICK

    def unpaired(self) -> list[KeptEvent]:
        """Return the next batch of events that have expired without a partner, oldest first."""
        return [self.read(key) for key in islice(self._unpaired, _MAX_PER_TICK)]

    @override
    def tick(self, changes: Changes) -> None:
        self._has_new_events = False
        self._advance(self.clock.idle_watermark)
        draft = changes.draft(self.table)
        for key in islice(self._removable, _MAX_PER_TICK):
            draft.assign(key, NO_VALUE)


def _text_of(header: bytes | None) -> str | None:
    return None if header is None else header.decode("latin-1")


def _bytes_of(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")
