"""Find the ticks of a run's heartbeats, and choose the ticks that a diagram folds.

A *heartbeat* is a timer of `every`, or a series of timers of which each has led to the next, as in
a program or task that sleeps in a loop. A *tick* is one firing with all that it causes, up to the
next timer. A workflow that merely sleeps often can pass for a heartbeat. That costs rows of its
diagram, but makes no statement of a report false.

A diagram draws the ticks that the cause names, the other ticks of their participants during the
race, and each tick that sends these participants an unusual kind of message. After a fault, it also
draws the first tick of each kind. Without a cause, each heartbeat keeps its last tick. The other
ticks are folded, and the diagram says how many. `shrinking.overtaking` finds the cause.

Invariant: a tick with a marked record, such as a step that the cause names, is never folded. Nor is
the first tick in which an actor fails with an error that no sender receives.

Rejected: folding only rounds that repeat, as `diagram.fold` does. Heartbeats with different periods
interleave differently in each round.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor.traces._record import TraceRecord
from effactor_interpreters.fibers.timer_labels import (
    OUTBOX_POLL,
    MessageTimerLabel,
    SleepLabel,
    TimeoutLabel,
    stable_label,
    title_of_message,
)
from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.simulation.choices.script import unnumbered, without_digits
from effactor_interpreters.simulation.events.events import SCENARIO, creating_step
from effactor_interpreters.simulation.events.packets import PacketLabel

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices

_MIN_TICKS: Final = 3
_LONGEST_LATENCY: Final = 0.1
_MIN_QUICK_TICKS: Final = 8
"""How many sleeps make a heartbeat, if they are at most `_LONGEST_LATENCY` seconds apart.

A few short sleeps more likely stand for the latency of calls than for a loop.
"""

_SHORTEST_PERIOD: Final = 0.02
"""Sleeps that are at most this many seconds apart stand for latency, however many there are."""

_MESSAGES: Final = frozenset(("ask", "tell", "reply", "failure", "stop"))
_STARTS: Final = frozenset(("spawn", "start", "started"))

type Tick = list[TraceRecord]
"""The record of a firing, followed by the records that the firing has caused."""


@dataclass(slots=True, eq=False)
class Heartbeat:
    """The ticks of one periodic timer or loop."""

    ticks: list[Tick]

    @property
    def owner(self) -> str:
        """The path of the actor, program or task that sets the timers."""
        return self.ticks[0][0].source


def heartbeats_of(run: RecordedChoices) -> tuple[Heartbeat, ...]:
    """Return the heartbeats of a run, in the order of their first ticks."""
    series: dict[int, Heartbeat] = {}  # by the record number of each firing
    for tick, cause in _firings(run):
        firing = tick[0]
        if cause is not None and _continues(firing, cause):
            heartbeat = series[cause[0].step]
        else:
            heartbeat = Heartbeat([])
        heartbeat.ticks.append(tick)
        series[firing.step] = heartbeat
    return tuple(filter(_is_periodic, dict.fromkeys(series.values())))


def records_in_ticks(heartbeats: Iterable[Heartbeat]) -> set[int]:
    """Return the numbers of all records that belong to a tick."""
    return {record.step for each in heartbeats for tick in each.ticks for record in tick}


def _firings(run: RecordedChoices) -> Iterator[tuple[Tick, Tick | None]]:
    """Yield the tick of each firing, and the tick that has set its timer, if there is one.

    A tick is yielded when it begins, and gets its further records as the iteration continues.
    """
    steps = run.taken_steps
    records = run.trace.records
    events_before: list[int] = []
    ends = [*(step.records_before for step in steps[1:]), len(records)]
    ticks: list[Tick | None] = []  # the tick to which each step belongs
    for step, end in zip(steps, ends, strict=False):
        creator = creating_step(0 if step.is_of_test else step.event, events_before)
        events_before.append(step.events_before)
        tick = ticks[creator] if creator >= 0 else None
        own = [record for record in records[step.records_before : end] if record.source != SCENARIO]
        if own and own[0].kind == "timer" and not isinstance(own[0].subject, TimeoutLabel):
            yield own, tick
            tick = own
        elif tick is not None:
            tick += own
        ticks.append(tick)


def _recurs(firing: TraceRecord) -> bool:
    return isinstance(firing.subject, MessageTimerLabel) and firing.subject.recurs


def _continues(firing: TraceRecord, cause: Tick) -> bool:
    """Return whether *firing* is the next of the series to which the tick *cause* belongs."""
    previous = cause[0]
    if firing.source != previous.source:
        return False
    if isinstance(firing.subject, SleepLabel) and isinstance(previous.subject, SleepLabel):
        # The lengths may be random. But a handler that sleeps for each request is no loop.
        return not any(each.kind == "ask" and each.target == firing.source for each in cause)
    if stable_label(firing.subject) == stable_label(previous.subject) == OUTBOX_POLL:
        return True  # one series of polls serves all stored timers
    return bool(firing.subject == previous.subject)


def _is_periodic(series: Heartbeat) -> bool:
    if _recurs(series.ticks[0][0]):
        return True
    times = [tick[0].time for tick in series.ticks]
    gaps = [round(later - earlier, 6) for earlier, later in pairwise(times)]
    if len(times) >= _MIN_QUICK_TICKS:
        # Not all gaps need to be long, because a loop may wait for a call in each round.
        return sum(gap > _SHORTEST_PERIOD for gap in gaps) >= len(gaps) // 2
    return len(times) >= _MIN_TICKS and min(gaps) > _LONGEST_LATENCY


class FoldedTicks(NamedTuple):
    """How many ticks a diagram leaves out, and the numbers of the records that go with them."""

    ticks: int = 0
    records: frozenset[int] = frozenset()

    def remark(self) -> str:
        """Return the sentence with which a diagram admits the folding, or ""."""
        verb = "is" if self.ticks == 1 else "are"
        counted = plural(self.ticks, "routine tick")
        return f"{counted} of timers and loops {verb} folded" if self.ticks else ""


def fold_ticks(
    heartbeats: Sequence[Heartbeat],
    drawn: Sequence[TraceRecord],
    marked: Collection[int],
    late_since: float,
    faults: Collection[int] = (),
    differing: Collection[int] = (),
) -> FoldedTicks:
    """Choose the ticks to leave out of a diagram of the records *drawn*.

    Args:
        marked: The numbers of the records that the report points to.
        late_since: The time at which the late event was due, or infinity if none is known.
        faults: The numbers of the records of the faults.
        differing: The numbers of the records that a passing run lacks, which are never folded.
    """
    if not heartbeats:
        return FoldedTicks()
    numbers = {record.step for record in drawn}
    marked = numbers.intersection(marked)
    focus = _Focus(heartbeats, drawn, marked, late_since)
    folded: list[Tick] = []
    silent_loops: set[str] = set()
    actors = {record.target for record in drawn if record.kind in {"ask", "tell", "start"}}
    for heartbeat in heartbeats:
        ticks = [tick for tick in heartbeat.ticks if any(each.step in numbers for each in tick)]
        kept = focus.telling_ticks(heartbeat.owner, ticks) | _first_after_faults(ticks, faults)
        folded += [tick for index, tick in enumerate(ticks) if index not in kept]
        if not kept and heartbeat.owner not in actors | focus.parties:
            silent_loops.add(heartbeat.owner)
    hidden = {record.step for tick in folded for record in tick}
    # What a loop does before its first sleep, and the start of an actor that only ticks, would
    # each take a column from the participants in the race.
    hidden |= {each.step for each in drawn if silent_loops & _parties([each])}
    left = [record for record in drawn if record.step not in hidden]
    active = _parties(each for each in left if each.kind not in {*_STARTS, "wake"}) | focus.parties
    hidden |= {each.step for each in left if _parties([each]) - active}
    if marked:
        # The test's set-up is long past when the race begins.
        first = min(*marked, heartbeats[0].ticks[0][0].step)
        hidden |= {each.step for each in left if each.kind in _STARTS and each.step < first}
    return FoldedTicks(len(folded), frozenset((hidden & numbers).difference(marked, differing)))


class _Focus:
    """The part of a run that its report is about.

    Attributes:
        parties: The participants in the marked records, and in the ticks that contain them.
    """

    def __init__(
        self,
        heartbeats: Sequence[Heartbeat],
        drawn: Sequence[TraceRecord],
        marked: Collection[int],
        late_since: float,
    ) -> None:
        self._marked = marked
        records = [record for record in drawn if record.step in marked]
        for heartbeat in heartbeats:
            for tick in filter(self._is_marked, heartbeat.ticks):
                records += tick
        self.parties: set[str] = _parties(records)
        overtaking = (record for record in drawn if record.time > late_since)
        self._start = min((record.step for record in chain(records, overtaking)), default=0)
        self._end = max(marked, default=0)
        self._errors = _first_errors(drawn)

    def _is_marked(self, tick: Tick) -> bool:
        return any(record.step in self._marked for record in tick)

    def telling_ticks(self, owner: str, ticks: Sequence[Tick]) -> set[int]:
        """Return the indices of the ticks of one heartbeat that help to understand the failure.

        These are the marked ticks, a party's own ticks during the race, and each tick that does
        something unusual to a party. Without marks, the last tick stands for the routine ones.
        """
        shapes = [_shape_of(tick) for tick in ticks]
        counts = Counter(shapes)
        has_routine = len(counts) < len(ticks)
        # The path of a task begins with the path of the actor that has started it.
        is_of_party = any(f"{owner}/".startswith(f"{party}/") for party in self.parties)
        kept: set[int] = set()
        for index, tick in enumerate(ticks):
            is_unusual = bool(shapes[index]) and counts[shapes[index]] == 1
            if not self._marked:
                is_telling = is_unusual or tick is ticks[-1]
            elif is_of_party:
                is_telling = is_unusual or self._start <= tick[0].step <= self._end
            else:
                is_telling = is_unusual and has_routine and bool(self.parties & _parties(tick))
            has_error = any(record.step in self._errors for record in tick)
            if is_telling or has_error or self._is_marked(tick):
                kept.add(index)
        return kept


def _first_after_faults(ticks: Sequence[Tick], faults: Collection[int]) -> set[int]:
    """Return the indices of the ticks that are the first of their shape after a fault.

    They show what the others do while the fault's target is gone, which is often the damage.
    """
    first: dict[tuple[int, frozenset[Hashable]], int] = {}
    for index, tick in enumerate(ticks):
        earlier_faults = sum(fault < tick[0].step for fault in faults)
        if earlier_faults and (shape := _shape_of(tick)):
            first.setdefault((earlier_faults, shape), index)
    return set(first.values())


def _first_errors(records: Iterable[TraceRecord]) -> set[int]:
    """Return the number of each actor's first error of each class that no sender has received."""
    first: dict[tuple[str, str], int] = {}
    for record in records:
        if record.kind == "failure" and record.source == record.target:
            first.setdefault((record.target, type(record.subject).__name__), record.step)
    return set(first.values())


def _parties(records: Iterable[TraceRecord]) -> set[str]:
    return {path for record in records for path in (record.source, record.target)} - {SCENARIO}


def _shape_of(tick: Tick) -> frozenset[Hashable]:
    """Return who gets which kinds of messages in a tick, without their values and their order."""
    shape: set[Hashable] = set()
    for record in tick:
        if record.kind in _MESSAGES:
            is_reply = record.kind == "reply"
            what = type(record.subject).__name__ if is_reply else title_of_message(record.subject)
            if type(record.subject) is PacketLabel:
                what = without_digits(record.subject)
            shape.add((record.kind, unnumbered(record.target), what))
    return frozenset(shape)
