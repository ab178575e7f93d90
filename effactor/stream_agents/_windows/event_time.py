"""`EventTimeStore`: tracks the watermark for one partition of a windowed table or a join."""

from abc import abstractmethod
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Final, final, override

from effactor.stream_agents._loop.failures import WrongTime
from effactor.stream_agents._records.keys import MARK
from effactor.stream_agents._tables.changes import Changes
from effactor.stream_agents._tables.stores import (
    Entries,
    EventTiming,
    Now,
    TableDefinition,
    TimedStore,
)
from effactor.streams._event_fields import as_datetime
from effactor.topics._changelog import Changelog

NEVER: Final = datetime.min.replace(tzinfo=UTC)


_PLAUSIBLE_YEARS: Final = range(2010, 2040)
"""The years that we accept in event times if the current time is before 2010.

Normally we reject events that are far in the future. But a simulation's clock starts before 2010,
while its test data usually has present-day dates.
"""


_CLOCK_SKEW: Final = timedelta(seconds=1)
"""How far record timestamps may be out of order, because they come from different producers."""


# The metadata key that stores the latest event time, and when that event was handled.
_LATEST_TIME_KEY: Final = f"{MARK}latest"


@final
@dataclass(eq=False)
class Clock:
    """Tracks the event time in one partition of a table or a join.

    Events can arrive here by several routes through upstream partitions. We call each route a
    source. Each source delivers its events in order.

    Attributes:
        sources: The latest event time from each source.
        idle_watermark: A time that all sources are known to have reached, even idle sources.
        earliest: The earliest event time seen since `advance_watermarks` last reset this to None.
        latest: The latest event time seen.
        latest_handled: The wall-clock time at which that event was handled.
    """

    sources: dict[str, datetime] = field(default_factory=dict[str, datetime])
    idle_watermark: datetime = NEVER
    earliest: datetime | None = None
    latest: datetime = NEVER
    latest_handled: datetime = NEVER

    def slowest_time_with(self, source: str, time: datetime, sources: int) -> datetime:
        """Return the slowest source's event time, assuming that *source* has reached *time*.

        *sources* is the total number of sources. Return `NEVER` if any has not sent an event yet.
        """
        times = self.sources | {source: max(time, self.sources.get(source, time))}
        return min(times.values()) if len(times) >= sources else NEVER

    def record_event(self, source: str, time: datetime, now: datetime) -> None:
        """Update the clock for a committed event that came from *source* with event time *time*."""
        self.sources[source] = max(time, self.sources.get(source, time))
        self.earliest = min(time, self.earliest or time)
        if time > self.latest:
            self.latest = time
            self.latest_handled = now


class EventTimeStore(TimedStore):
    """A store whose entries expire by event time, not by the wall clock.

    Args:
        ahead: How far in the future an event's time may be.
        has_timestamps: Whether event times are record timestamps, which follow the wall clock.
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
    def any_expires_by(self, watermark: datetime) -> bool:
        """Return whether any entry would expire if the event time reached *watermark*."""

    @override
    def is_due(self) -> bool:
        return self.any_expires_by(self.clock.idle_watermark)

    @override
    def on_restored(self) -> None:
        # Forget the event times that we have seen, because another worker may have handled this
        # partition in the meantime.
        self.clock = Clock()
        if _LATEST_TIME_KEY in self.marks:
            # Ignore any extra fields that a future release may add.
            times = self.marks[_LATEST_TIME_KEY].decode().split()[:2]
            latest, handled = map(datetime.fromisoformat, times)
            self.clock = Clock(latest=latest, latest_handled=handled)
        self._saved_latest = self.clock.latest

    @override
    def unsaved_marks(self) -> Entries:
        clock = self.clock
        if clock.latest == self._saved_latest:
            return {}
        self._saved_latest = clock.latest
        times = f"{clock.latest.isoformat()} {clock.latest_handled.isoformat()}"
        return {_LATEST_TIME_KEY: times.encode()}

    def idle_time(self) -> datetime:
        """Return how far event time has advanced, assuming that no events are waiting.

        Normally this is the latest event's time. If event times are record timestamps, we add the
        real time that has passed since we handled that event. We do not simply use the current
        time, because a producer may still be sending old records.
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

    def record_time(self, changes: Changes, given_time: object) -> EventTiming:
        """Validate an event's time, and record it in *changes* with the resulting watermark.

        Raises:
            WrongTime: If the time is too far in the future.
        """
        time = self._checked(given_time)
        least = self.clock.slowest_time_with(changes.source, time, changes.tables.sources)
        if self._has_timestamps and least > NEVER:
            least -= _CLOCK_SKEW
        timing = EventTiming(time, max(least, self.clock.idle_watermark))
        changes.timings[self] = timing
        return timing

    def _checked(self, given_time: object) -> datetime:
        try:
            time = as_datetime(self.table.where, given_time)
        except ValueError as error:
            raise WrongTime(*error.args) from None
        now = self.now()
        is_past = now.year < _PLAUSIBLE_YEARS.start and time.year in _PLAUSIBLE_YEARS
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
            self.clock.record_event(changes.source, changes.timings[self].time, self.now())
