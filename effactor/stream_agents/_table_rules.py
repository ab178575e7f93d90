"""The rules of tables, their changes by events, and their changelog.

After a crash, events may be delivered again. So each entry stores the last event that changed it,
and a repeated event changes nothing.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime  # noqa: TC003 - codecs read the types of `Entry`
from typing import TYPE_CHECKING, Final, Generic, NamedTuple, final

from effactor._quoting import quoted
from effactor.programs._typevars import V

if TYPE_CHECKING:
    from effactor.topics._topic import Key


class Origin(NamedTuple):
    """The source of an event.

    Attributes:
        source: The consumer group that has it, and its topic.
        partition: Number of the partition; None if it comes from no topic.
        offset: Number of the event in its partition; None if it never comes again.
    """

    source: str = ""
    partition: int | None = None
    offset: int | None = None


def origin_of(name: str, group: str) -> Origin:
    """Return the origin of an event, from the *name* and *group* that `Changes` takes."""
    if not name:
        return Origin()
    topic, partition, offset = name.split("/")
    return Origin(f"{group}/{topic}", int(partition), int(offset) if group else None)


@final
@dataclass(frozen=True, slots=True)
class Entry(Generic[V]):
    """An entry of a changelog.

    Attributes:
        value: Its value.
        partition: The partition whose events change it; None if they come from no topic.
        seen: Number of the last event that changed it, by source.
        clock: The latest event time of that partition, for a table with windows.
    """

    value: V
    partition: int | None = None
    seen: dict[str, int] = field(default_factory=dict[str, int])
    clock: datetime | None = None


@final
class Contents(Generic[V]):
    """The contents of a table in one process."""

    def __init__(self, name: str) -> None:
        """Begin empty; *name* is that of the table, for errors."""
        self.entries: Final[dict[Key, Entry[V]]] = {}
        self._name = name
        self.clocks: Final[dict[int | None, datetime]] = {}  # the latest event time, by partition
        # The last event that was counted, by source and partition.
        self._seen: dict[tuple[str, int | None], int] = {}
        # What the broker has of those keys of which it is to get a new entry.
        self._old: dict[Key, Entry[V] | None] = {}

    def apply(self, key: Key, entry: Entry[V] | None) -> None:
        """Take an entry of the changelog; None removes the key."""
        if key in self._old:
            self._old[key] = entry
        else:
            self._set(key, entry)

    def send(self, key: Key, entry: Entry[V] | None) -> None:
        """Take an entry that the broker is to get, so that the next event sees it already."""
        self._old.setdefault(key, self.entries.get(key))
        self._set(key, entry)

    def settle(self, key: Key, entry: Entry[V] | None, is_stored: bool) -> None:  # noqa: FBT001
        """Learn that the broker has the entry that was sent, or has refused it."""
        if is_stored and key in self._old:
            self._old[key] = entry
        if key not in self._old or self.entries.get(key) is not entry:
            return  # a later one was sent
        old = self._old.pop(key)
        if old == entry:
            return
        # Refused: the event comes again, or is given up. Its time must not close windows.
        self._set(key, old)
        self.clocks.clear()
        self._seen.clear()
        for each in self.entries.values():
            self._learn(each)

    def _set(self, key: Key, entry: Entry[V] | None) -> None:
        if entry is None:
            self.entries.pop(key, None)
            return
        self.entries[key] = entry
        self._learn(entry)

    def _learn(self, entry: Entry[V]) -> None:
        """Learn of the latest event that an entry has seen."""
        if entry.clock is not None:
            self.clocks[entry.partition] = self.clock(entry.partition, entry.clock)
        for source, offset in entry.seen.items():
            place = source, entry.partition
            self._seen[place] = max(offset, self._seen.get(place, offset))

    def clock(self, partition: int | None, time: datetime) -> datetime:
        """Return the latest event time of a partition, now that one of this time comes."""
        return max(time, self.clocks.get(partition, time))

    def check(self, key: Key, origin: Origin) -> None:
        """Make sure that an event may change a key.

        Raises:
            ValueError: If events of another partition change it: they are handled at the same time,
                perhaps elsewhere, and one would overwrite what the other has done.
        """
        old = self.entries.get(key)
        if old is not None and old.partition != origin.partition:
            raise ValueError(
                f"table {self._name!r}: events of partitions {old.partition} and "
                f"{origin.partition} change the key {quoted(key)}; use stream.group_by(...) first, "
                "so that all events of a key are in one partition"
            )

    def has_counted(self, origin: Origin, key: Key | None = None) -> bool:
        """Return whether an event comes again: it, or a later one, has changed the key, or any."""
        if key is None:
            last = self._seen.get((origin.source, origin.partition), -1)
        else:
            old = self.entries.get(key)
            last = -1 if old is None else old.seen.get(origin.source, -1)
        return origin.offset is not None and origin.offset <= last

    def changed(self, key: Key, value: V, origin: Origin, clock: datetime | None) -> Entry[V]:
        """Return what the changelog is to say when an event has changed a key."""
        seen = dict(self.entries[key].seen) if key in self.entries else {}
        if origin.offset is not None:
            seen[origin.source] = origin.offset
        return Entry(value, origin.partition, seen, clock)
