"""The stores of tables whose entries end: keys that expire, and windows that close.

A removal, and what `on_window_close` does, is stored with an event of the partition. So it happens
once, whichever worker has the partition. If no event comes, `keep_time` makes a *tick*: an event
that no topic has and the agent's function does not see.

Each window of a key has its own entry, so an event costs the same however many windows are open.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from inspect import isawaitable
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, final

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.stream_agents._changes import FailedEntry
from effactor.stream_agents._keys import MARK, key_text
from effactor.stream_agents._stores import (
    CHANGED_AT,
    Entries,
    Now,
    TableDefinition,
    TableStore,
)
from effactor.stream_agents._window_dead_letters import ClosedWindow
from effactor.streams._event_fields import moment

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from effactor.stream_agents._changes import Changes
    from effactor.stream_agents._drafts import Draft
    from effactor.stream_agents._window_kinds import Windows
    from effactor.topics._changelog import Changelog

Outer = TypeVar("Outer")
Inner = TypeVar("Inner")

NEVER: Final = datetime.min.replace(tzinfo=UTC)

_RECENT: Final = range(2010, 2040)
"""Years that count as past if the present is before them, as in a simulation: for test data."""

_CLOCK_SKEW: Final = timedelta(seconds=1)
"""By how much the timestamps of records may be out of order, because they have many producers."""

_DATED_AT_ONCE: Final = 1000
"""How many keys get a time with one tick, after `expires` was added to a table."""

_LATEST: Final = f"{MARK}latest"  # the latest event time, and when that event was handled
_OPEN: Final = f"{MARK}open"  # the start of the oldest window that is open
_WINDOWS: Final = f"{MARK}windows"  # their size and step
_START_LENGTH: Final = len(NEVER.isoformat(timespec="microseconds"))


class WrongTime(ValueError):
    """The time of an event cannot be right. Another attempt would not help."""


class EntryFailed(Exception):
    """The code for an entry that ends has raised its cause, such as `on_window_close`.

    If it keeps failing, `dead_letter` is called. Then the event comes again, without this entry.
    """

    dead_letter: Callable[[], None]


class EventTiming(NamedTuple):
    """The time of an event, and the watermark of a partition if the event counts."""

    time: datetime
    watermark: datetime


class TimedStore(TableStore, ABC):
    """A store whose entries end."""

    @abstractmethod
    def is_due(self) -> bool:
        """Tell whether a tick would change something."""

    def tick(self, changes: Changes) -> None:
        """Let a tick remove what has ended."""

    def see(self, changes: Changes) -> None:
        """Let an event of its partition move its time, whether or not that has used the table."""

    def has_reports(self, changes: Changes) -> bool:
        """Tell whether `report` must be called before an event counts."""
        del changes
        return False

    async def report(self, changes: Changes) -> None:
        """Call the user's code for the entries that an event removes."""


@final
class Expiring(TimedStore):
    """A store whose keys are gone when they have not been changed for some time."""

    def __init__(
        self,
        table: TableDefinition,
        changelog: Changelog,
        partition: int,
        now: Now,
        *,
        expires: float,
    ) -> None:
        super().__init__(table, changelog, partition, now)
        self._expires = expires
        self._alive: OrderedDict[str, bytes] = OrderedDict()  # the next to expire first
        self._expired: dict[str, None] = {}  # keys that the changelog still has
        self._undated: dict[str, None] = {}  # keys that it has from before the option `expires`
        self.entries = self._alive

    @override
    def entry_for(self, json: bytes) -> bytes:
        return b"%b%f %b" % (CHANGED_AT, self.now().timestamp(), json)

    @override
    def put(self, key: str, data: bytes | None) -> None:
        self._alive.pop(key, None)
        self._expired.pop(key, None)
        self._undated.pop(key, None)
        if data is None:
            return
        if data.startswith(CHANGED_AT):
            self._alive[key] = data
        else:
            self._alive[key] = self.entry_for(data)
            self._undated[key] = None

    @override
    def restored(self) -> None:
        # Not every broker returns the entries in the order of their changes.
        for key in sorted(self._alive, key=lambda key: _changed_at(self._alive[key])):
            self._alive.move_to_end(key)

    @override
    def visible(self) -> dict[str, bytes]:
        alive = self._alive
        oldest = self.now().timestamp() - self._expires
        while alive and _changed_at(next(iter(alive.values()))) <= oldest:
            key, _ = alive.popitem(last=False)
            self._expired[key] = None
            self._undated.pop(key, None)
        return alive

    @override
    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        entries = draft.encoded()
        if changes.is_tick:
            return {**self._expired, **self._dated_entries(), **entries}
        if entries:
            return {**self._expired, **entries}
        return entries

    def _dated_entries(self) -> Entries:
        """Give some undated keys a time in the changelog. Else each restore would renew them."""
        keys = islice(self._undated, _DATED_AT_ONCE)
        return {key: self.entry_for(self.json_of(self._alive[key])) for key in keys}

    @override
    def is_due(self) -> bool:
        self.visible()
        return bool(self._expired or self._undated)


def _changed_at(data: bytes) -> float:
    return float(data[len(CHANGED_AT) : data.index(b" ")])


@final
@dataclass(eq=False)
class Clock:
    """The event time of one partition of a table or a join.

    Attributes:
        sources: The latest time from each source.
        idle_watermark: A time that all sources have reached, also those that are idle.
        earliest: The earliest time of the events since `keep_time` has set this to None.
        latest: The latest time of any event.
        latest_handled: The time of day at which that event was handled.
    """

    sources: dict[str, datetime] = field(default_factory=dict[str, datetime])
    idle_watermark: datetime = NEVER
    earliest: datetime | None = None
    latest: datetime = NEVER
    latest_handled: datetime = NEVER

    def least_with(self, source: str, time: datetime, sources: int) -> datetime:
        """Return the least time of so many sources if an event counts; `NEVER` if one has none."""
        times = self.sources | {source: max(time, self.sources.get(source, time))}
        return min(times.values()) if len(times) >= sources else NEVER

    def learn(self, source: str, time: datetime, now: datetime) -> None:
        """Let an event count."""
        self.sources[source] = max(time, self.sources.get(source, time))
        self.earliest = min(time, self.earliest or time)
        if time > self.latest:
            self.latest = time
            self.latest_handled = now


class EventTimeStore(TimedStore):
    """A store whose entries end by the times of the events of its partition.

    Args:
        ahead: How far the time of an event may be after the present.
        has_timestamps: Whether the times are those of the records, and so follow the time of day.
    """

    def __init__(
        self,
        table: TableDefinition,
        changelog: Changelog,
        partition: int,
        now: Now,
        *,
        ahead: timedelta,
        has_timestamps: bool,
    ) -> None:
        super().__init__(table, changelog, partition, now)
        self.clock: Clock = Clock()
        self._ahead = ahead
        self._has_timestamps = has_timestamps
        self._saved_latest = NEVER

    @abstractmethod
    def ends_by(self, watermark: datetime) -> bool:
        """Tell whether an entry has ended when the event time is *watermark*."""

    @override
    def is_due(self) -> bool:
        return self.ends_by(self.clock.idle_watermark)

    @override
    def restored(self) -> None:
        self.clock = Clock()  # another worker may have had the partition
        if _LATEST in self.marks:
            latest, handled = map(datetime.fromisoformat, self.marks[_LATEST].decode().split())
            self.clock = Clock(latest=latest, latest_handled=handled)
        self._saved_latest = self.clock.latest

    @override
    def unsaved_marks(self) -> Entries:
        clock = self.clock
        if clock.latest == self._saved_latest:
            return {}
        self._saved_latest = clock.latest
        return {_LATEST: f"{clock.latest.isoformat()} {clock.latest_handled.isoformat()}".encode()}

    def idle_time(self) -> datetime:
        """Return the time that the sources have reached if they have sent all that they have.

        Timestamps advance while no event comes. They do so from the latest one, and do not jump to
        the time of day, because a producer may still be sending old records.
        """
        clock = self.clock
        if not self._has_timestamps or clock.latest == NEVER:
            return clock.latest
        now = self.now()
        return max(clock.latest, min(now, clock.latest + (now - clock.latest_handled)))

    @override
    def tick(self, changes: Changes) -> None:
        watermark = self.clock.idle_watermark
        changes.timings[self] = EventTiming(watermark, watermark)

    def place(self, changes: Changes, given_time: object) -> EventTiming:
        """Place an event in time.

        Raises:
            WrongTime: If it is too far in the future.
        """
        time = self._checked(given_time)
        least = self.clock.least_with(changes.source, time, changes.tables.sources)
        if self._has_timestamps and least > NEVER:
            least -= _CLOCK_SKEW
        timing = EventTiming(time, max(least, self.clock.idle_watermark))
        changes.timings[self] = timing
        return timing

    def _checked(self, given_time: object) -> datetime:
        try:
            time = moment(self.table.where, given_time)
        except ValueError as error:
            raise WrongTime(*error.args) from None
        now = self.now()
        is_past = now.year < _RECENT.start and time.year in _RECENT
        if time - max(now, self.clock.latest) > self._ahead and not is_past:
            raise WrongTime(
                f"{self.table.where}: the event's time {time} is more than {self._ahead} after "
                f"the present, {now}; correct the sender's clock, or increase ahead=..."
            )
        return time

    @override
    def commit(self, entries: Entries, changes: Changes) -> None:
        super().commit(entries, changes)
        if not changes.is_tick:
            self.clock.learn(changes.source, changes.timings[self].time, self.now())


@final
class Windowed(EventTimeStore):
    """A store with an entry for each window of each key.

    Attributes:
        by_key: For each key, as text, the changelog's keys of its windows by their starts.
    """

    def __init__(
        self,
        table: TableDefinition,
        changelog: Changelog,
        partition: int,
        now: Now,
        *,
        windows: Windows,
    ) -> None:
        has_timestamps = windows.time is None
        super().__init__(
            table, changelog, partition, now, ahead=windows.ahead, has_timestamps=has_timestamps
        )
        self.by_key: Final[dict[str, dict[datetime, str]]] = {}
        self._dead_lettered: dict[str, str] = {}  # why, for windows whose report has failed
        self._by_start: dict[datetime, dict[str, str]] = {}
        self._windows = windows
        size = windows.size.total_seconds()
        self._shape = f"of {size} s, one every {windows.step.total_seconds()} s".encode()

    @staticmethod
    def window_key(text: str, start: datetime) -> str:
        """Return the changelog's key for a window of a key."""
        return f"{start.isoformat(timespec='microseconds')}/{text}"

    @staticmethod
    def text_in(window_key: str) -> str:
        """Return the text that `window_key` has got."""
        return window_key[_START_LENGTH + 1 :]

    @staticmethod
    def start_in(window_key: str) -> datetime:
        """Return the start that `window_key` has got."""
        return datetime.fromisoformat(window_key[:_START_LENGTH])

    @override
    def key_texts(self) -> Iterable[str]:
        return self.by_key

    @override
    def has_key(self, text: str) -> bool:
        return text in self.by_key

    @override
    def put(self, key: str, data: bytes | None) -> None:
        had_value = key in self.entries
        super().put(key, data)
        if had_value == (data is not None):
            return
        start = self.start_in(key)
        text = self.text_in(key)
        if had_value:
            self._dead_lettered.pop(key, None)
            _remove(self._by_start, start, text)
            _remove(self.by_key, text, start)
        else:
            self._by_start.setdefault(start, {})[text] = key
            self.by_key.setdefault(text, {})[start] = key

    @override
    def restored(self) -> None:
        super().restored()
        stored = self.marks.get(_WINDOWS, self._shape)
        # Also if all are closed: a new window would overlap them, and its events would be late.
        if stored != self._shape:
            raise ValueError(
                f"{self.table.where} has windows {stored.decode()}, and is now declared with "
                f"windows {self._shape.decode()}; declare the old ones, or give it a new name"
            )

    # ------------------------------------------------------------ the windows of an event

    def starts(self, changes: Changes) -> list[datetime]:
        """List the open windows that an event is in, the oldest first."""
        timing = changes.timings.get(self) or self.place(changes, self._time_of(changes))
        if changes.is_tick:
            return []
        oldest = self._oldest_open(timing)
        return [start for start in self._windows.starts(timing.time) if start >= oldest]

    @override
    def see(self, changes: Changes) -> None:
        if self in changes.timings:
            return
        # An event that does not use the table need not have a time, as a tombstone has none.
        with suppress(Exception):
            self.place(changes, self._time_of(changes))

    def _time_of(self, changes: Changes) -> object:
        if changes.is_list:
            hint = "loop over single events"
            raise RuntimeError(f"{self.table.where}: a list of events has no single time; {hint}")
        if self._windows.time is None:
            return changes.timestamp or self.now()
        return self._windows.time(changes.value)

    @property
    def _stored_oldest_open(self) -> datetime:
        mark = self.marks.get(_OPEN)
        return NEVER if mark is None else datetime.fromisoformat(mark.decode())

    def _oldest_open(self, timing: EventTiming) -> datetime:
        """Return the start of the oldest window that stays open if an event counts."""
        if timing.watermark == NEVER:
            return self._stored_oldest_open
        return max(self._stored_oldest_open, self._windows.oldest_open(timing.watermark))

    # ------------------------------------------------------------ closing windows

    @override
    def ends_by(self, watermark: datetime) -> bool:
        return bool(self._by_start) and not self._windows.is_open(min(self._by_start), watermark)

    def _closes(self, changes: Changes) -> bool:
        """Tell whether an event moves the watermark past the end of a window."""
        timing = changes.timings.get(self)
        return timing is not None and self._oldest_open(timing) > self._stored_oldest_open

    def _closed(self, changes: Changes) -> list[str]:
        """List the changelog's keys of the windows that an event closes, the oldest first."""
        oldest = self._oldest_open(changes.timings[self])
        starts = sorted(start for start in self._by_start if start < oldest)
        return [key for start in starts for key in self._by_start[start].values()]

    @override
    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        entries = draft.encoded()
        if self._closes(changes):
            entries |= dict.fromkeys(self._closed(changes))
            entries[_OPEN] = self._oldest_open(changes.timings[self]).isoformat().encode()
        if entries and self.marks.get(_WINDOWS) != self._shape:
            entries[_WINDOWS] = self._shape
        return entries

    @override
    def has_reports(self, changes: Changes) -> bool:
        return self.table.on_close is not None and self._closes(changes)

    @override
    async def report(self, changes: Changes) -> None:
        """Call `on_window_close` for each window that an event closes, the oldest first."""
        for window_key in self._closed(changes):
            text = self.text_in(window_key)
            data = self.json_of(self.entries[window_key])
            window = ClosedWindow(self.table.name, text, self.start_in(window_key), data)
            reason = self._dead_lettered.get(window_key)
            if reason is None:
                await self._report_window(changes, window)
            else:
                key = key_text(self.table.where, self.table.key_of(text))
                changes.dead_letter_entry(FailedEntry(window.encoded(), key, None, reason))

    async def _report_window(self, changes: Changes, window: ClosedWindow) -> None:
        try:
            await self.call_on_close(changes, window)
        except Exception as error:
            key = self.table.key_of(window.key_text)
            value = changes.draft(self.table).decode(
                window.data
            )  # the call may have changed its own
            call = f"on_window_close({quoted(key)}, {window.start}, {quoted(value)})"
            failed = EntryFailed(f"{self.table.where}: {call} failed with {quoted(error)}")
            window_key = self.window_key(window.key_text, window.start)
            failed.dead_letter = partial(self._dead_lettered.update, {window_key: str(failed)})
            raise failed from error

    async def call_on_close(self, changes: Changes, window: ClosedWindow) -> None:
        """Call `on_window_close`, as part of an event."""
        assert self.table.on_close is not None
        key = self.table.key_of(window.key_text)
        value = changes.draft(self.table).decode(window.data)
        changes.act_for(self.table, key)
        result = self.table.on_close(key, window.start, value)
        if isawaitable(result):
            await result


def _remove(index: dict[Outer, dict[Inner, str]], outer: Outer, inner: Inner) -> None:
    del index[outer][inner]
    if not index[outer]:
        del index[outer]
