"""The stores of tables whose entries end: keys that expire, and windows that close.

Only an event of the partition that changes an entry removes it from the changelog. So the removal,
and what `on_window_close` does, is stored with that event: once, whichever worker handles it. If no
event comes, `keep_time` sends a tick, an event that the agent's function does not see.

Each window of a key has its own entry, so an event costs the same however many windows are open.
The entry `open N` says from which start the windows of the partition N are open.

`keep_time` lets time pass in the tables of an agent while some of its sources send nothing.

The clock of a partition is the least of the clocks of its sources. A source is a way by which
events reach it in order: a partition of each topic before it. So a source that sends nothing to the
partition would keep its windows open for ever. Silence does not tell whether the source is empty,
or has a backlog and a worker that is down. But the broker can tell:

1. Note the latest time in the table. The event that had it was sent before now.
2. Wait until the agent's group has handled all that is in its topics now, one topic after another.
3. Each event that comes now was sent after step 1. If events are sent in the order of their times,
   all sources have reached the time that was noted.

A source whose events had earlier times during these steps is not idle, and holds the clock back.

Rejected: marks with the time that a source has reached, sent to all partitions. Nobody holds an
empty partition, so nobody would send its marks. And a timeout alone, which makes a backlog late.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections import OrderedDict, defaultdict
from copy import deepcopy
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from inspect import isawaitable
from math import prod
from sys import maxsize
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.stream_agents._handling import send
from effactor.stream_agents._stores import ChangelogWrite, Entry, TableStore
from effactor.streams._event_time import moment
from effactor.topics._codecs import TopicEnvelope

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.stream_agents._consumer import EventConsumer
    from effactor.stream_agents._handling import Changes
    from effactor.streams._windows import Windows
    from effactor.topics._broker import Group
    from effactor.topics._topic import Key
    from effactor_interpreters.runtime.interface.services import Services

_NEVER: Final = datetime.min.replace(tzinfo=UTC)
_RECENT: Final = range(2010, 2040)
"""Years that count as past if the present is before them, as in a simulation: for test data."""


class WrongTime(ValueError):
    """The time of an event cannot be right. Another attempt would not help."""


class WindowFailed(Exception):
    """`on_window_close` has raised its cause. If it keeps failing, the window is dead-lettered."""

    dead_letter: Callable[[], None]


class TimedStore(TableStore, ABC):
    """A store whose entries end."""

    @property
    def has_event_time(self) -> bool:
        """Whether they end by the times of events, and not by the world's."""
        return False

    @override
    def reset(self) -> None:
        super().reset()
        self.clocks: defaultdict[str, Clock] = defaultdict(Clock)  # by consumer group
        self.groups: dict[int, str] = {}  # who has changed each partition last
        self.latest: datetime = _NEVER  # of all events that have changed it

    @override
    def put(self, key: Key, entry: Any) -> None:
        super().put(key, entry)
        if type(entry) is Entry and entry.time is not None:
            self.groups[entry.partition] = entry.group
            self.latest = max(self.latest, entry.time)

    @override
    def new_entries(self, changes: Changes) -> dict[Key, Any]:
        entries = super().new_entries(changes)
        for entry in filter(None, entries.values()):
            entry.group, entry.time = changes.consumer.group, self.time_of(changes)
        return self.removals(changes) | entries if entries or changes.is_tick else entries

    def time_of(self, changes: Changes) -> datetime:
        """Return the time of an event."""
        return changes.time

    def partitions(self, consumer: EventConsumer, number: int | None = None) -> list[int]:
        """List the partitions whose entries an agent removes, or its partition of this *number*.

        Once it has changed the table, it takes over those of groups and partitions that are gone.
        """
        if consumer.group not in self.groups.values():
            return [] if number is None else [number]
        live, size = (
            [getattr(it, "group", "") for it in consumer.system.groups.readers],
            _size(consumer),
        )
        own = [at for at, its in self.groups.items() if its == consumer.group or its not in live]
        return own if number is None else sorted({number, *(a for a in own if a % size == number)})

    def due(self, consumer: EventConsumer, clock: datetime) -> list[int]:
        """List the partitions in which an agent has something to remove at an event time."""
        return [at % _size(consumer) for at in self.partitions(consumer) if self.is_due(at, clock)]

    @abstractmethod
    def removals(self, changes: Changes) -> dict[Key, Any]:
        """Return the entries that remove from an event's partition what has ended."""

    @abstractmethod
    def is_due(self, partition: int, clock: datetime) -> bool:
        """Tell whether a partition has something to remove, if the event time is *clock*."""


@final
@dataclass(eq=False, repr=False)
class Expiring(TimedStore):
    """A store whose keys are gone when they have not been changed for some time."""

    expires: timedelta

    @override
    def reset(self) -> None:
        super().reset()
        self._alive: OrderedDict[Key, Any] = OrderedDict()  # the next to expire first
        self._gone: defaultdict[int, dict[Key, None]] = defaultdict(dict)  # but in the changelog

    @override
    async def restore(self, system: Services) -> None:
        await super().restore(system)
        self._alive = OrderedDict(sorted(self._alive.items(), key=lambda item: item[1].time))

    @override
    def put(self, key: Key, entry: Any) -> None:
        if self._alive.pop(key, None) is None and key in self.entries:
            del self._gone[self.entries[key].partition][key]
        if entry is not None:
            entry.time = entry.time or self.started().now()  # it is older than the option
            self._alive[key] = entry
            if entry.time <= self.started().now() - self.expires:
                self._alive.move_to_end(key, last=False)  # the broker may have refused its removal
        super().put(key, entry)

    @override
    def visible(self) -> dict[Key, Any]:
        alive, oldest = self._alive, self.started().now() - self.expires
        while alive and next(iter(alive.values())).time <= oldest:
            key, entry = alive.popitem(last=False)
            self._gone[entry.partition][key] = None
        return alive

    @override
    def removals(self, changes: Changes) -> dict[Key, Any]:
        partitions = self.partitions(changes.consumer, changes.partition)
        return {key: None for at in partitions for key in self._gone[at]}

    @override
    def is_due(self, partition: int, clock: datetime) -> bool:
        self.visible()
        return bool(self._gone[partition])


@final
@dataclass(eq=False)
class Clock:
    """The event time of a table, as the agent of one consumer group has seen it in this process.

    Attributes:
        sources: For each partition, the latest time from each of its sources.
        watermark: A time that all sources have reached, also those that are idle.
        earliest: The earliest time of the events since `keep_time` has set this to None.
    """

    sources: dict[int, dict[str, datetime]] = field(default_factory=dict[int, dict[str, datetime]])
    watermark: datetime = _NEVER
    earliest: datetime | None = None

    def with_event(self, changes: Changes, time: datetime) -> datetime:
        """Return the least of the clocks of an event's partition, if that event counts."""
        times = self.sources.get(changes.partition, {})
        times = times | {changes.source: max(time, times.get(changes.source, time))}
        if len(times) < changes.consumer.sources:
            return self.watermark
        return max(self.watermark, min(times.values()))

    def learn(self, changes: Changes, time: datetime) -> None:
        """Let an event count."""
        times = self.sources.setdefault(changes.partition, {})
        times[changes.source] = max(time, times.get(changes.source, time))
        self.earliest = min(time, self.earliest or time)


class EventTiming(NamedTuple):
    """The time of an event, the start of the oldest window that it leaves open, and its windows."""

    time: datetime
    oldest: datetime
    starts: list[datetime]


@final
@dataclass(eq=False, repr=False)
class Windowed(TimedStore):
    """A store with an entry for each window of each key."""

    windows: Windows
    on_close: Callable[[Any, datetime, Any], object] | None

    @override
    def reset(self) -> None:
        super().reset()
        # The keys of the changelog, by the key of the table and by partition.
        self._by_key: dict[Key, dict[datetime, Key]] = {}
        self._by_start: defaultdict[int, dict[datetime, dict[Key, Key]]] = defaultdict(dict)
        self.dead_lettered: dict[
            Key, str
        ] = {}  # why, for windows whose `on_close` failed each attempt
        self._shown = _NEVER  # the oldest start in `_by_key`, for windows of the world's time

    @property
    @override
    def has_event_time(self) -> bool:
        return self.windows.time is not None

    @staticmethod
    def slot(text: Key, start: datetime) -> Key:
        """Return the changelog's key for a window."""
        mark = "#" if isinstance(text, int) else "/"
        return f"{start.isoformat(timespec='microseconds')}{mark}{text}"

    @staticmethod
    def text_in(slot: Any) -> Key:
        """Return the text that `slot` has got."""
        return int(slot[33:]) if slot[32] == "#" else str(slot[33:])

    @override
    def put(self, key: Key, entry: Any) -> None:
        old, slot = self.entries.get(key), str(key)
        super().put(key, entry)
        if slot.startswith("open") or (old and entry and old.partition == entry.partition):
            return
        start, text = datetime.fromisoformat(slot[:32]), self.text_in(slot)
        if old is not None:
            self.dead_lettered.pop(key, None)
            _discard(self._by_start[old.partition], start, text)
            _discard(self._by_key, text, start)
        if entry is not None:
            self._by_start[entry.partition].setdefault(start, {})[text] = key
            if start >= self._shown:
                self._by_key.setdefault(text, {})[start] = key

    @override
    def settle(self, write: ChangelogWrite, *, is_stored: bool) -> None:
        if not is_stored:
            self.clocks.clear()  # earlier events come again
        super().settle(write, is_stored=is_stored)

    def open_windows(self) -> dict[Key, dict[datetime, Key]]:
        """Return the changelog's keys of the open windows, by key and start."""
        now = self.started().now()
        if self.windows.time is None and (oldest := self.windows.oldest_open(now)) > self._shown:
            self._shown = oldest  # also if no event has closed the others yet
            for text, start in self._before(list(self._by_start), oldest):
                _discard(self._by_key, text, start)
        return self._by_key

    def _before(self, partitions: list[int], oldest: datetime) -> list[tuple[Key, datetime]]:
        windows = self._by_start
        starts = sorted((start, at) for at in partitions for start in windows[at] if start < oldest)
        return [(text, start) for start, at in starts for text in windows[at][start]]

    def _closed(self, changes: Changes) -> list[tuple[Key, datetime]]:
        partitions = self.partitions(changes.consumer, changes.partition)
        return self._before(partitions, self.timing(changes).oldest)

    def timing(self, changes: Changes) -> EventTiming:
        """Place an event in time."""
        if self not in changes.timings:
            windows, clock = self.windows, self.clocks[changes.consumer.group]
            oldest = self._oldest(changes)
            if windows.time is None:  # the clock of the last worker may have been ahead
                time = reached = max(changes.time, oldest)
            elif changes.is_tick:
                time = reached = clock.watermark
            else:
                time = self._event_time(changes, windows.time(changes.event))
                reached = clock.with_event(changes, time)
            if reached > _NEVER:
                oldest = max(oldest, windows.oldest_open(reached))
            starts = [] if changes.is_tick else [s for s in windows.starts(time) if s >= oldest]
            changes.timings[self] = EventTiming(time, oldest, starts)
        return changes.timings[self]

    def _event_time(self, changes: Changes, value: Any) -> datetime:
        if changes.is_alone and changes.number - changes.consumer.handled > 1:
            hint = "loop over single events"
            raise RuntimeError(f"{self.where}: a list of events has no single time; {hint}")
        try:
            time = moment(self.where, value)
        except ValueError as error:
            raise WrongTime(*error.args) from None
        is_past = changes.time.year < _RECENT.start and time.year in _RECENT
        if time - max(changes.time, self.latest) > self.windows.ahead and not is_past:
            raise WrongTime(
                f"{self.where}: the event's time {time} is more than {self.windows.ahead} after "
                f"the present, {changes.time}; correct the sender's clock, or increase ahead=..."
            )
        return time

    def _oldest(self, changes: Changes) -> datetime:
        oldest: datetime = self.entries.get(f"open {changes.partition}", _NEVER)
        return oldest

    @override
    def time_of(self, changes: Changes) -> datetime:
        return self.timing(changes).time

    def closes(self, changes: Changes) -> bool:
        """Tell whether an event moves the clock of its partition past the end of a window."""
        if self.timing(changes).oldest <= self._oldest(changes):
            return changes.is_tick and bool(self._closed(changes))  # which it has taken over
        return changes.is_tick or bool(changes.drafts[self].changed())

    @override
    def removals(self, changes: Changes) -> dict[Key, Any]:
        if not self.closes(changes):
            return {}
        closed = dict.fromkeys(self.slot(*each) for each in self._closed(changes))
        return {**closed, f"open {changes.partition}": self.timing(changes).oldest}

    async def report(self, changes: Changes) -> None:
        """Call `on_window_close` for each window that an event closes, the oldest first."""
        assert self.on_close is not None
        for text, start in self._closed(changes):
            key, slot = self.key_of(text), self.slot(text, start)
            if slot in self.dead_lettered:
                changes.unreported.append(self.dead_lettered[slot])
                continue
            value = self.entries[slot].value
            try:
                if isawaitable(made := self.on_close(key, start, deepcopy(value))):  # it may fail
                    await made
            except Exception as error:
                call = f"on_window_close({quoted(key)}, {start}, {quoted(value)})"
                failed = WindowFailed(f"{self.where}: {call} failed with {quoted(error)}")
                failed.dead_letter = partial(self.dead_lettered.update, {slot: str(failed)})
                raise failed from error

    @override
    def is_due(self, partition: int, clock: datetime) -> bool:
        clock = self.started().now() if self.windows.time is None else clock
        starts = self._by_start[partition]
        return bool(starts) and not self.windows.is_open(min(starts), clock)


def _size(consumer: EventConsumer) -> int:
    return max(map(consumer.system.groups.broker.count_partitions, consumer.topic.parts))


def _discard(groups: dict[Any, dict[Any, Key]], group: Any, member: Any) -> None:
    members = groups.get(group)
    if members and members.pop(member, None) is not None and not members:
        del groups[group]


TICK: Final = "tick"
"""The `source` of an envelope without an event. It lets a partition remove what has ended."""

UNKNOWN: Final = maxsize
"""The number of sources of a partition, until the broker has told it."""

_IDLE: Final = 1.0
"""Seconds for which a source must have sent nothing to be idle."""


async def keep_time(consumer: EventConsumer, stores: list[TimedStore]) -> None:
    """Move the clocks of an agent's tables, for as long as it takes its events from *consumer*."""
    stages, group, topic = [consumer], consumer.group, consumer.topic
    while stages[0].previous is not None:
        stages.insert(0, stages[0].previous)
    # Other programs may read the other topics, and would not know a tick.
    is_own = topic.name.startswith(f"{group}.by-") or group == f"{topic.app.id}-{topic.name}"
    merges = consumer.sources == UNKNOWN
    stores = [each for each in stores if (merges if each.has_event_time else is_own)]
    while stores and consumer.next is None and not consumer.is_over:
        try:
            if consumer.sources == UNKNOWN:
                counts = [sum(len(each.ends) for each in await _groups(s)) for s in stages[:-1]]
                consumer.sources = len(topic.parts) * prod(counts)
            for partition in await _pass_time(stages, stores, ticks=is_own):
                tick = TopicEnvelope(None, source=TICK)
                await send(consumer.system, topic.parts[0], tick, None, partition)
        except Exception as error:
            consumer.system.log.warning("%s: windows stay open for now: %s", group, quoted(error))
            await asyncio.sleep(10 * _IDLE)


async def _pass_time(
    stages: list[EventConsumer], stores: list[TimedStore], *, ticks: bool
) -> list[int]:
    """Do the three steps if that closes something; return the partitions that need a tick."""
    group = stages[0].group
    clocks = {store: store.clocks[group] for store in stores}
    noted = {store: store.latest for store in stores}
    for clock in clocks.values():
        clock.earliest = None
    await asyncio.sleep(_IDLE)
    if any(s.due(stages[-1], noted[s]) for s in stores if ticks or clocks[s].watermark < noted[s]):
        for stage in stages:
            await _catch_up(stage)
        for store, clock in clocks.items():
            clock.watermark = max(
                clock.watermark, min(noted[store], clock.earliest or noted[store])
            )
    return sorted(
        {each for s in stores if ticks for each in s.due(stages[-1], clocks[s].watermark)}
    )


async def _groups(consumer: EventConsumer) -> list[Group]:
    """Describe the group in each topic of a consumer. Kafka knows it once it has partitions."""
    names, group = consumer.topic.topics, consumer.system.groups.broker.group
    while True:
        found = [it for name in names if (it := await group(name, consumer.group))]
        if len(found) == len(names):
            return found
        await asyncio.sleep(_IDLE)


async def _catch_up(consumer: EventConsumer) -> None:
    """Wait until the group has acknowledged what is in the topics of a consumer now."""
    first = now = await _groups(consumer)
    while any(
        end - behind < first_end
        for before, group in zip(first, now, strict=True)
        for behind, end, first_end in zip(group.behind, group.ends, before.ends, strict=True)
    ):
        await asyncio.sleep(_IDLE / 4)
        now = await _groups(consumer)
