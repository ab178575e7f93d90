"""`Windowed`: holds one partition of a windowed table, and closes its windows.

A window's removal and the effects of `on_window_close` are committed together with an event of the
partition. So they happen once, whichever worker has the partition. If no event arrives,
`advance_watermarks` creates a *tick*: an internal event that the agent's function does not see.

Each window of a key has its own entry, so an event costs the same however many windows are open.
"""

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial
from inspect import isawaitable
from typing import Final, NamedTuple, final, override

from effactor._internal.quoting import outlined, quoted
from effactor.stream_agents._loop.failures import EntryFailed
from effactor.stream_agents._records.keys import MARK, key_text
from effactor.stream_agents._tables.changes import Changes, FailedEntry
from effactor.stream_agents._tables.drafts import Draft
from effactor.stream_agents._tables.stores import (
    Entries,
    EventTiming,
    Now,
    TableDefinition,
)
from effactor.stream_agents._windows.dead_letters import ClosedWindow
from effactor.stream_agents._windows.event_time import NEVER, EventTimeStore
from effactor.stream_agents._windows.kinds import Windows
from effactor.topics._changelog import Changelog

_OLDEST_OPEN_KEY: Final = f"{MARK}open"  # the metadata key for the start of the oldest open window
_WINDOWS: Final = f"{MARK}windows"  # the metadata key for the window size and step
_START_LENGTH: Final = len(NEVER.isoformat(timespec="microseconds"))


class _Period(NamedTuple):
    """A range of event times in which no window starts or ends, so its events share their windows.

    Attributes:
        since: The first time in the range.
        until: The first time after the range.
        key_prefixes: How the changelog keys of each window begin, by its start, oldest first.
    """

    since: datetime
    until: datetime
    key_prefixes: dict[datetime, str]


@final
class Windowed(EventTimeStore):
    """A store with an entry for each window of each key.

    Attributes:
        by_key: An index: `by_key[encoded_key][window_start]` is that window's changelog key.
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
        # The error text for each window that will be dead-lettered because `on_window_close` kept
        # failing.
        self._dead_lettered: dict[str, str] = {}
        self._by_start: dict[datetime, dict[str, str]] = {}
        self._windows = windows
        self._stored_oldest_open = NEVER
        self._period = _Period(NEVER, NEVER, {})  # of the previous event, and usually of the next
        size = windows.size.total_seconds()
        self._shape = json.dumps([size, windows.step.total_seconds()]).encode()

    @staticmethod
    def window_key(text: str, start: datetime) -> str:
        """Combine the encoded table key *text* and a window's *start* into a changelog key."""
        return f"{start.isoformat(timespec='microseconds')}/{text}"

    @staticmethod
    def text_in(window_key: str) -> str:
        """Extract the encoded table key from a window's changelog key."""
        return window_key[_START_LENGTH + 1 :]

    @staticmethod
    def start_in(window_key: str) -> datetime:
        """Extract the start time from a window's changelog key."""
        return datetime.fromisoformat(window_key[:_START_LENGTH])

    @override
    def key_texts(self) -> Iterable[str]:
        return self.by_key

    @override
    def has_key(self, text: str) -> bool:
        return text in self.by_key

    @override
    def load(self, entries: Mapping[str, bytes | None]) -> None:
        super().load(entries)
        if mark := entries.get(_OLDEST_OPEN_KEY):
            self._stored_oldest_open = datetime.fromisoformat(mark.decode())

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
    def on_restored(self) -> None:
        super().on_restored()
        stored = _describe_shape(self.marks.get(_WINDOWS, self._shape))
        declared = _describe_shape(self._shape)
        # Refuse a change of the windows' size or step, even if no window is open. A window of the
        # new size would overlap windows that are already closed, so its events would be rejected as
        # late.
        if stored != declared:
            raise ValueError(
                f"{self.table.where} has windows {stored}, and is now declared with "
                f"windows {declared}; declare the old ones, or give it a new name"
            )

    # ------------------------------------------------------------ the windows of an event

    def windows_of_event(self, changes: Changes, text: str) -> dict[datetime, str]:
        """Return `{start: changelog key}` for the current event's open windows, oldest first.

        *text* is the encoded table key.
        """
        timing = changes.timings.get(self) or self.record_time(changes, self._time_of(changes))
        if changes.is_tick:
            return {}
        if not self._period.since <= timing.time < self._period.until:
            self._period = self._period_around(timing.time)
        oldest = self._oldest_open(timing)
        prefixes = self._period.key_prefixes
        return {start: prefix + text for start, prefix in prefixes.items() if start >= oldest}

    def _period_around(self, time: datetime) -> _Period:
        step = self._windows.step
        starts = self._windows.starts(time)
        last_start = starts[-1]
        next_end = starts[0] + self._windows.size
        return _Period(
            since=max(last_start, next_end - step),
            until=min(last_start + step, next_end),
            key_prefixes={start: self.window_key("", start) for start in starts},
        )

    @override
    def advance_time(self, changes: Changes) -> None:
        if self in changes.timings:
            return
        # Ignore errors in reading the event's time. The event did not use the table, so it does not
        # need a valid time. For example, a deletion marker (tombstone) has no time field.
        with suppress(Exception):
            self.record_time(changes, self._time_of(changes))

    def _time_of(self, changes: Changes) -> object:
        if changes.is_list:
            hint = "loop over single events"
            raise RuntimeError(f"{self.table.where}: a list of events has no single time; {hint}")
        if self._windows.time is None:
            return changes.timestamp or self.now()
        return self._windows.time(changes.value)

    def _oldest_open(self, timing: EventTiming) -> datetime:
        """Return the start of the oldest window that is still open at `timing.watermark`."""
        if self._windows.is_open(self._stored_oldest_open, timing.watermark):
            return self._stored_oldest_open
        return self._windows.oldest_open(timing.watermark)

    # ------------------------------------------------------------ closing windows

    @override
    def any_expires_by(self, watermark: datetime) -> bool:
        return bool(self._by_start) and not self._windows.is_open(min(self._by_start), watermark)

    def _closes_window(self, changes: Changes) -> bool:
        """Return whether the current event moves the watermark past the end of a window."""
        timing = changes.timings.get(self)
        return timing is not None and self._oldest_open(timing) > self._stored_oldest_open

    def _closing_window_keys(self, changes: Changes) -> list[str]:
        """Return the changelog keys of the windows that the current event closes, oldest first."""
        oldest = self._oldest_open(changes.timings[self])
        starts = sorted(start for start in self._by_start if start < oldest)
        return [key for start in starts for key in self._by_start[start].values()]

    @override
    def entries_of(self, draft: Draft, changes: Changes) -> Entries:
        entries = draft.encoded()
        if self._closes_window(changes):
            entries |= dict.fromkeys(self._closing_window_keys(changes))
            entries[_OLDEST_OPEN_KEY] = (
                self._oldest_open(changes.timings[self]).isoformat().encode()
            )
        if entries and self.marks.get(_WINDOWS) != self._shape:
            entries[_WINDOWS] = self._shape
        return entries

    @override
    def has_callbacks(self, changes: Changes) -> bool:
        return self.table.on_close is not None and self._closes_window(changes)

    @override
    async def run_callbacks(self, changes: Changes) -> None:
        """Call `on_window_close` for each window that an event closes, the oldest first."""
        for window_key in self._closing_window_keys(changes):
            text = self.text_in(window_key)
            data = self.json_of(self.entries[window_key])
            window = ClosedWindow(self.table.name, text, self.start_in(window_key), data)
            reason = self._dead_lettered.get(window_key)
            if reason is None:
                await self._close_window(changes, window)
            else:
                key = key_text(self.table.where, self.table.key_of(text))
                changes.dead_letter_entry(FailedEntry(window.encoded(), key, None, reason))

    async def _close_window(self, changes: Changes, window: ClosedWindow) -> None:
        try:
            await self.call_on_close(changes, window)
        except Exception as error:
            key = self.table.key_of(window.key_text)
            value = changes.draft(self.table).decode(
                window.data
            )  # decode again, because `on_window_close` may have modified its copy
            call = f"on_window_close({outlined(key)}, {window.start}, {outlined(value)})"
            failed = EntryFailed(f"{self.table.where}: {call} failed with {quoted(error)}")
            window_key = self.window_key(window.key_text, window.start)
            failed.dead_letter = partial(self._dead_lettered.update, {window_key: str(failed)})
            raise failed from error

    async def call_on_close(self, changes: Changes, window: ClosedWindow) -> None:
        """Call `on_window_close` for *window*. Its effects become part of *changes*."""
        assert self.table.on_close is not None
        key = self.table.key_of(window.key_text)
        value = changes.draft(self.table).decode(window.data)
        changes.allow_keys_of(self.table, key)
        result = self.table.on_close(key, window.start, value)
        if isawaitable(result):
            await result


def _remove[Outer, Inner](index: dict[Outer, dict[Inner, str]], outer: Outer, inner: Inner) -> None:
    del index[outer][inner]
    if not index[outer]:
        del index[outer]


def _describe_shape(mark: bytes) -> str:
    size, step, *_of_later_releases = json.loads(mark)
    return f"of {size} s, one every {step} s"
