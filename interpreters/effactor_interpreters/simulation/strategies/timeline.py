"""`Timeline`: the events of one run, under names that are the same in other schedules.

Similar events form a *series*, such as all pings from one actor to another. An event is
named by its series and its number in it. The search learns two things from a timeline: where a slow
sender could matter, and how much of the test is only the ticks of periodic timers.

A heartbeat can be `context.every`, a chain of `schedule_once`, or a loop that sleeps. So we
recognize a periodic timer by how it behaves, and not by how it was set. A workflow whose fakes
sleep before each answer also sets one timer after another, but it soon comes to its end.

A wrong guess here makes the search weaker, but never changes what a run may do. Reports
have their own rule in `reports.ticks`, which reads the trace of a failing run.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from functools import cached_property
from typing import Final, NamedTuple

from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.fibers.timer_labels import stable_label
from effactor_interpreters.simulation.choices.script import unnumbered, without_digits
from effactor_interpreters.simulation.events.events import (
    Firing,
    Return,
    SimulatedEvent,
    creating_step,
    creation_number,
)
from effactor_interpreters.simulation.events.packets import packet_of
from effactor_interpreters.simulation.events.replica_paths import unique_path
from effactor_interpreters.simulation.events.timers import TimerKind
from effactor_interpreters.simulation.events.turns import Turn
from effactor_interpreters.simulation.stepping.simulated_world import running_world
from effactor_interpreters.simulation.workflows.tracking import type_of

_FEWEST_TICKS: Final = 3
"""How often something must happen before we consider it periodic."""


class Series(NamedTuple):
    """What similar events have in common.

    Attributes:
        what: The type of the message or the reply, a packet's topic, or the label of the timer.
    """

    kind: str
    what: str
    source: str
    target: str

    @staticmethod
    def of(event: SimulatedEvent) -> Series:
        if type(event) is Firing:
            what = without_digits(stable_label(event.subject))
        elif type(event) is Turn and event.begins_branch:
            what = "branch"
        elif packet := packet_of(event):
            what = packet.topic
        else:
            what = type_of(event.subject)
        return Series(event.kind, what, unique_path(event.source), unique_path(event.target))

    def of_all_peers(self) -> Series:
        """Return the series without the numbers that distinguish "node1" from "node2"."""
        source = without_digits(unnumbered(self.source))
        target = without_digits(unnumbered(self.target))
        return Series(self.kind, self.what, source, target)


class EventName(NamedTuple):
    """Identifies an event across runs, by how many events of its series come before it."""

    series: Series
    number: int


class TimelineEntry(NamedTuple):
    """An event that has happened.

    Attributes:
        time: The virtual time in nanoseconds.
        cause: The index of the step that has created the event, or -1.
        is_choice: Whether another event could have happened instead.
    """

    name: EventName
    sender: str
    time: int
    cause: int
    is_choice: bool
    can_be_slow: bool


def sender_of(event: SimulatedEvent) -> str:
    """Return the path of whoever *event* works for. A reply belongs to the asker."""
    return unique_path(event.target if type(event) is Return else event.source)


def can_be_slow(event: SimulatedEvent) -> bool:
    """Return whether it is possible and useful to hold back *event*."""
    if type(event) is Firing:
        return event.timer.is_work
    if type(event) is Turn:
        # Any other turn follows an event such as a reply, which we can hold back instead.
        return event.begins_branch
    return event.kind not in {"start", "started"}


def is_on_time(event: SimulatedEvent) -> bool:
    """Return whether *event* makes no other event late, and is no variant of another option."""
    return not delay_of(event) if type(event) is Firing else not event.is_variant


def delay_of(event: SimulatedEvent) -> int:
    """Return by how many nanoseconds other events become late if *event* happens first."""
    if type(event) is not Firing:
        return 0
    return event.timer.lasts if event.is_forced else event.delay


def _is_between_nodes(event: SimulatedEvent) -> bool:
    return event.source != event.target and packet_of(event) is not None


class Timeline:
    """The events of one run. The chooser must report every step to it.

    Attributes:
        max_delay: The run's `max_delay`, in nanoseconds.
    """

    def __init__(self) -> None:
        self.entries: list[TimelineEntry] = []
        self.max_delay: float = 0
        self._timers_set: Counter[tuple[str, type[str]]] = Counter()
        self._events_before: list[int] = []  # how many events were created before each step
        self._counts: Counter[Series] = Counter()
        self._has_packets = False
        self._firings: dict[TimerKind, list[int]] = defaultdict(list)

    @property
    def has_timers(self) -> bool:
        """Whether any timer has fired."""
        return bool(self._firings)

    @property
    def has_messages(self) -> bool:
        """Whether an actor has got a message, or a packet has travelled between two nodes."""
        return self._has_packets or any(series.kind in {"ask", "tell"} for series in self._counts)

    def add(self, event: SimulatedEvent, *, is_choice: bool) -> EventName:
        """Record that *event* is about to happen, and return its name."""
        # We keep no reference to the world, because a timeline outlives its run.
        world = running_world()
        if not self.entries:
            self.max_delay = world.conditions.max_delay * SECOND
            self._timers_set = world.timers.counts  # the run continues to update it
        series = Series.of(event)
        name = EventName(series, self._counts[series])
        self._counts[series] += 1
        self._has_packets = self._has_packets or _is_between_nodes(event)
        time = world.virtual_clock.nanoseconds
        if type(event) is Firing:
            time = max(time, event.timer.when)
            self._firings[event.timer.kind].append(time)
        cause = creating_step(creation_number(event), self._events_before)
        self._events_before.append(world.counters.events)
        entry = TimelineEntry(name, sender_of(event), time, cause, is_choice, can_be_slow(event))
        self.entries.append(entry)
        return name

    def rarity_of(self, series: Series) -> float:
        """Return 1 / n if the finished run has n events like those of *series*, and 1 if none."""
        return 1 / max(1, self._counts_of_all_peers[series.of_all_peers()])

    @cached_property
    def _counts_of_all_peers(self) -> Counter[Series]:
        return Counter(entry.name.series.of_all_peers() for entry in self.entries)

    def share_of_ticks(self) -> float:
        """Return the share of the run's choices at which a tick or its usual work has happened."""
        times_of_ticks: set[int] = set()
        for kind, times in self._firings.items():
            if self._is_periodic(kind, times):
                times_of_ticks.update(times)
        at_ticks = [entry for entry in self.entries if entry.time in times_of_ticks]
        times_of_series: dict[Series, set[int]] = defaultdict(set)
        for entry in at_ticks:
            times_of_series[entry.name.series.of_all_peers()].add(entry.time)
        ticks = sum(
            len(times_of_series[entry.name.series.of_all_peers()]) >= _FEWEST_TICKS
            for entry in at_ticks
            if entry.is_choice
        )
        choices = sum(entry.is_choice for entry in self.entries)
        return ticks / max(1, choices)

    def _is_periodic(self, kind: TimerKind, times: Sequence[int]) -> bool:
        """Return whether timers that have fired at these *times* are the ticks of a heartbeat."""
        if len(set(times)) < _FEWEST_TICKS:
            return False
        is_endless = self._timers_set[kind] > len(times)
        outlasts_any_pause = times[-1] - times[0] > max(SECOND, self.max_delay)
        return is_endless or outlasts_any_pause


class RecordingDefault:
    """A chooser that takes the default order, and records it in a timeline."""

    sees_all: bool = True

    def __init__(self) -> None:
        self.timeline: Timeline = Timeline()

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        # Within a step, the option "no fault" is the default. It is no event.
        if options[0].kind != "fault":
            self.timeline.add(options[0], is_choice=len(options) > 1)
        return 0
