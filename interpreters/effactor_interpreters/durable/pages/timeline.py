"""The timeline of a run: its rows, and a time axis that can show both milliseconds and days.

An event marks the end of a step or wait. Its start is recorded in an earlier event's reaction.
"""

import json
import math
import re
from bisect import bisect_left
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.actors._addresses import inbox_address
from effactor_interpreters.durable.pages.failed_steps import branch_of
from effactor_interpreters.durable.pages.value_trees import ValueTree, stored_tree, text_tree
from effactor_interpreters.durable.records.damage import reaction_in, record_in
from effactor_interpreters.durable.records.events import (
    CHILD_VERB,
    CRON,
    CRON_CHANGED,
    EXIT_SIGNAL,
    PERMIT_SIGNAL,
    PERMIT_STEP,
    RESUMED,
    SUCCEEDED,
    JournalEntry,
    JournalEvent,
    Reaction,
    RunWait,
    TimeoutRank,
    duration_in_description,
    is_success,
    name_in_description,
)
from effactor_interpreters.durable.records.inbox_messages import is_for_inbox
from effactor_interpreters.durable.records.shown_signals import (
    is_users_signal,
    received_body,
    size_text,
)
from effactor_interpreters.runtime.system.run_status import LISTED_WAITS

if TYPE_CHECKING:
    from effactor_interpreters.durable.sql.marks import Mark

_MIN_SHADED_SECONDS: Final = 2.0  # an idle period of at least this many seconds is shaded
_GAP_UNIT: Final = 0.02  # the width of a gap on the axis is log(1 + seconds / _GAP_UNIT)
_THINNEST_BAR: Final = 0.8  # The minimum width of a bar, as a percentage of the time axis.
# A pattern of rows is collapsed if it repeats at least this often.
_MIN_FOLDED_REPETITIONS: Final = 4
# The length, in rows, of the longest repeating pattern that we collapse.
_MAX_PATTERN_ROWS: Final = 8
_LISTED_CANCELLED: Final = 20  # how many cancelled steps and waits we show per event
_LISTED_RETRIES: Final = 20  # how many new retry attempts we show per event

# Parses the name of an ask or tell step. Only the receiver's path may contain spaces.
_SENDING_STEP: Final = re.compile(
    r"(?P<verb>ask|tell) (?P<receiver>(?:/|inbox:).+) (?P<message>\S+)"
)
_MESSAGE: Final = "message"  # the kind of row for a message in an inbox, or the wait for one


@dataclass(eq=False)
class TimelineRow:
    """A step or wait on the timeline.

    Attributes:
        kind: For example "call", "timer" or "signal". A "more" row stands for rows that are
            collapsed or left out.
        name: The name of the function, message, signal, limit or child.
        began: The start, in seconds since 1970. It equals *ended* if the start is unknown.
        number: The number of the event that ended it; None if it is open or was cancelled.
        position: Its position in the program.
        receiver: The path of the actor that it asks or tells, or the words for an inbox.
        run: The id of the run that it has started, waited for or sent a message.
        value: Its result or error, or the value of its signal.
        note: A remark that is shown instead of a value.
        is_cleanup: Whether it has begun after the run's cancellation had interrupted its branch.
        is_long: Whether its value was too long to load by default.
        due: When an open timer is due.
        x: Where its bar begins, in percent of the axis.
    """

    kind: str
    name: str
    began: float
    ended: float
    number: int | None = None
    position: str = ""
    receiver: str = ""
    run: str = ""
    arguments: dict[str, ValueTree] = field(default_factory=dict[str, ValueTree])
    value: ValueTree | None = None
    note: str = ""
    has_failed: bool = False
    is_cleanup: bool = False
    is_open: bool = False
    is_long: bool = False
    is_different: bool = False
    due: float | None = None
    folded: list[TimelineRow] = field(default_factory=list["TimelineRow"])
    x: float = 0
    width: float = 0

    @property
    def is_received(self) -> bool:
        """Whether the row is for a signal or an inbox's message, which comes from outside."""
        return self.kind in {"signal", _MESSAGE}

    @property
    def is_step(self) -> bool:
        """Whether a worker performs it. All else is a wait, which needs no worker."""
        return self.kind not in {"timer", "signal", _MESSAGE, "child", "permit"}

    @property
    def has_duration(self) -> bool:
        """Whether to show a duration. For example, a signal that nothing waited for has none."""
        return self.ended > self.began or (self.number is not None and bool(self.arguments))


class ShadedGap(NamedTuple):
    """A long idle period. *x* and *width* are in percent of the axis."""

    x: float
    width: float
    seconds: float


class _Beginning(NamedTuple):
    entry: JournalEntry
    at: float
    is_cleanup: bool = False


@final
class TimelineBuilder:
    """Builds timeline rows from a range of a run's events.

    Attributes:
        lacks_beginnings: Whether some row started at an earlier event that we have not seen.
    """

    def __init__(
        self, different_position: str, marks: Iterable[Mark], lengths: Mapping[int, int]
    ) -> None:
        """Start an empty timeline.

        If the current code does not match the run's journal, *different_position* is the position
        of the mismatch. *lengths* has the length of each event's body, even if it was not loaded.
        """
        # The takeovers and repeated steps to show, by the number of the event that follows them.
        self._marks: dict[int, list[Mark]] = {}
        for mark in marks:
            self._marks.setdefault(mark.number, []).append(mark)
        self.lacks_beginnings: bool = False
        self._different_position = different_position
        self._beginnings: dict[str, _Beginning] = {}
        self._rows: list[TimelineRow] = []
        # The row of each signal, by event number. The keys are strings, as in `Reaction.set_aside`.
        self._signals: dict[str, TimelineRow] = {}
        # The bodies of users' signals, which we show once a wait has received them.
        self._sent: dict[int, str] = {}
        self._lengths = lengths
        self._continued_at = 0.0  # when the run last continued after it was stuck
        # The branches that the run's cancellation has interrupted, and the branches around them.
        self._interrupted: set[str] = set()

    def record_starts(self, at: float, reaction: Reaction) -> None:
        """Record the start time of each step and wait that *reaction* started.

        That is *at*, the time of its event, unless the run was stuck and has continued only later.
        Call this for each event that precedes the displayed range, and only then call `rows`.
        """
        self._continued_at = max(self._continued_at, reaction.continued_at)
        for position, entry in reaction.begun.items():
            began = max(at, self._continued_at)
            self._beginnings[position] = _Beginning(entry, began, self._is_cleanup(position))

    def _is_cleanup(self, position: str) -> bool:
        if not self._interrupted:
            return False
        group = self._beginnings.get(position.rsplit(".", 2)[0])
        return branch_of(position) in self._interrupted or (group is not None and group.is_cleanup)

    def _note_interruptions(self, event: JournalEvent, reaction: Reaction) -> None:
        """Record the branches that a cancellation has reached. An uninterruptible one goes on."""
        positions = list(reaction.cancelled) if event.kind == "cancel" else []
        if reaction.interrupts:  # the run was stuck at this event
            positions.append(event.key if event.kind == "step" else "")
        for position in positions:
            parts = position.split(".")
            paths = (".".join([*parts[:length], ""]) for length in range(0, len(parts), 2))
            self._interrupted.update(paths)

    def rows(
        self, events: Iterable[JournalEvent], waits: Sequence[RunWait], now: float
    ) -> list[TimelineRow]:
        """Return the rows for *events*, followed by rows for the open *waits*."""
        last_at = now
        for event in events:
            reaction = reaction_in(event.reaction)
            self._note_interruptions(event, reaction)
            self.record_starts(event.at, reaction)
            self._add_event(event, reaction)
            last_at = event.at
        for wait in waits:
            self._add_wait(wait, last_at, now)
        if len(waits) >= LISTED_WAITS:
            self._add_omission(f"any steps and waits beyond these {len(waits)}", now)
        for row in self._rows:
            row.is_different = row.position != "" and row.position == self._different_position
        return self._rows

    def mark_unread(self, names: Container[str]) -> None:
        """Label the signals in *names* and all messages for inboxes as unread, unless received.

        Call this only if the timeline includes the end of the journal.
        """
        for row in self._signals.values():
            may_be_unread = row.kind == _MESSAGE or (row.kind == "signal" and row.name in names)
            if may_be_unread and not row.position and not row.note:
                row.note = "unread: no wait has received it"

    def _row_at(self, position: str, text: str, ended: float) -> TimelineRow:
        """Create the row for the step or wait at *position*.

        If we have not seen its start, take its name from *text*.
        """
        beginning = self._beginnings.get(position)
        if beginning is None:
            self.lacks_beginnings = True
            beginning = _Beginning(JournalEntry(position, "step", name_in_description(text)), ended)
        row = _row_of_entry(beginning.entry, beginning.at, ended)
        row.is_cleanup = beginning.is_cleanup
        return row

    def _add_omission(self, what: str, at: float) -> None:
        self._rows.append(TimelineRow("more", f"Not shown: {what}", at, at))

    def _add_event(self, event: JournalEvent, reaction: Reaction) -> None:
        row = self._row_of_event(event)
        losers = [
            self._row_at(position, "step", event.at)
            for position in reaction.cancelled[:_LISTED_CANCELLED]
        ]
        if row is not None:
            row.number = event.number
            self._rows.append(row)
            if event.kind in {"timer", "timeout"}:
                row.note = _what_never_came(losers) or row.note
        for loser in losers:
            if event.kind == "cancel":
                loser.note = "interrupted by the cancellation"
                self._rows.append(loser)
            # Show a cancelled step, because it may have had an effect. Omit the timers and the
            # waits for signals and messages that have only lost a race.
            elif not loser.is_received and loser.kind != "timer":
                loser.note = "cancelled before its end"
                self._rows.append(loser)
        if omitted := len(reaction.cancelled) - len(losers):
            self._add_omission(f"{omitted:,} more that were cancelled", event.at)
        self._note_deliveries(event, reaction)
        reacted_at = max(event.at, self._continued_at)
        for attempt in reaction.attempts[:_LISTED_RETRIES]:
            note = f"attempt {attempt}"
            self._rows.append(TimelineRow("retry", "", reacted_at, reacted_at, note=note))
        if omitted := len(reaction.attempts[_LISTED_RETRIES:]):
            self._add_omission(f"{omitted:,} more attempts", reacted_at)
        for mark in self._marks.get(event.number + 1, ()):
            is_resumed = event.is_resumed_step and mark.position == event.key
            note = "because it was resumed" if is_resumed else mark.explanation
            self._rows.append(TimelineRow(mark.kind, mark.what, mark.at, mark.at, note=note))

    def _row_of_event(self, event: JournalEvent) -> TimelineRow | None:
        match event.kind:
            case "step":
                return self._row_of_step(event)
            case "set aside" if event.is_resumed_step:
                return self._row_of_resumed_step(event)
            case "timer":
                row = self._row_at(event.key, "timer", event.at)
                row.kind = "timer"
                if event.detail == CRON_CHANGED:
                    row.note = "replaced by a new expression"
                return row
            case "timeout":
                rank = record_in(TimeoutRank, event.detail)
                seconds = 0 if rank is None else rank.seconds
                return TimelineRow("timeout", "", event.at - seconds, event.at)
            case "continued" if event.detail == RESUMED:
                # This timeout fired, and an operator then resumed the run.
                row = TimelineRow(
                    "timeout", duration_in_description(event.what), event.at, event.at
                )
                row.note = "has passed, and was resumed"
                return row
            case "signal" | "set aside":
                return self._row_of_signal(event)
            case "cancel":
                return TimelineRow("cancel", "", event.at, event.at, note="the run was cancelled")
            case _:
                return None

    def _row_of_step(self, event: JournalEvent) -> TimelineRow | None:
        row = self._row_at(event.key, event.what, event.at)
        row.has_failed = event.detail != SUCCEEDED and not is_success(event.body)
        _set_value(row, event.body)
        if row.has_failed or event.key == self._different_position:
            return row
        if row.kind in {"permit", CHILD_VERB}:
            # Hide the step that requests a permit or starts a child run. The wait that follows the
            # step gets its own row.
            return None
        if row.kind == "start":
            with suppress(ValueError, LookupError, TypeError, RecursionError):
                row.run = str(json.loads(event.body)["$ok"])
        return row

    def _row_of_resumed_step(self, event: JournalEvent) -> TimelineRow:
        row = self._row_at(event.key, event.what, event.at)
        _set_value(row, event.body)
        if is_success(event.body):
            row.note = "was rejected, and was resumed"
        else:
            row.has_failed = True
            row.note = "has raised, and was resumed"
        # Start the next attempt's timeline bar at the time when the run was resumed, so that the
        # bar excludes the time for which the run was stuck.
        resumed_at = reaction_in(event.reaction).continued_at
        if resumed_at and event.key in self._beginnings:
            self._beginnings[event.key] = self._beginnings[event.key]._replace(at=resumed_at)
        return row

    def _row_of_signal(self, event: JournalEvent) -> TimelineRow:
        entry = JournalEntry("", "signal", f"signal {event.key}", text="message for an inbox")
        row = _row_of_entry(entry, event.at, event.at)
        if row.kind == "permit":
            row.note = "granted"
        elif is_users_signal(event):
            self._sent[event.number] = event.body
            row.value = text_tree(size_text(self._lengths[event.number]))
        else:
            row.has_failed = row.kind == "child" and event.detail not in {SUCCEEDED, ""}
            _set_value(row, event.body)
        self._signals[str(event.number)] = row
        return row

    def _note_deliveries(self, event: JournalEvent, reaction: Reaction) -> None:
        """Update the timeline rows of the signals that the program has received or set aside.

        A received signal's row is extended back to the time when the program started waiting for
        it. A signal that was set aside is marked as failed, with the reason.
        """
        for position, number in reaction.received.items():
            if str(number) in self._signals:
                row = self._signals[str(number)]
                row.position = position
                wait = self._row_at(position, "signal", event.at)
                row.began = min(row.began, wait.began)
                row.is_cleanup = wait.is_cleanup
                if wait.kind == _MESSAGE:
                    row.name = wait.name  # only the wait knows the type of the inbox
                if number in self._sent:
                    sent = self._sent[number]
                    row.value = None
                    # A long body was not loaded, and its converted value is just as long.
                    _set_value(row, sent and received_body(reaction, position, sent))
        for key, reason in reaction.set_aside.items():
            if key in self._signals:
                self._signals[key].note = f"set aside: {reason}"
                self._signals[key].has_failed = True

    def _add_wait(self, wait: RunWait, last_at: float, now: float) -> None:
        beginning = self._beginnings.get(wait.position)
        is_timeout = wait.kind == "timer" and (
            beginning is None or beginning.entry.kind not in {"sleep", "pause"}
        )
        # A timeout has no journal entry. It shares its position with the step or wait inside it.
        if is_timeout:
            row = TimelineRow("timer", "", last_at if beginning is None else beginning.at, now)
        else:
            # The wait in an inbox is described as "a message in ...".
            row = self._row_at(wait.position, wait.text.removeprefix("a "), now)
        row.is_open = True
        row.due = wait.due
        self._rows.append(row)


def _what_never_came(cancelled: Sequence[TimelineRow]) -> str:
    """Return a note for the timer that has ended the *cancelled* waits, or ""."""
    signals = [quoted(each.name) for each in cancelled if each.kind == "signal"]
    missed = [f"signal {' or '.join(signals)}"] if signals else []
    missed += dict.fromkeys(f"message {each.name}" for each in cancelled if each.kind == _MESSAGE)
    return f"no {' or '.join(missed)} came" if missed else ""


def _row_of_entry(entry: JournalEntry, began: float, ended: float) -> TimelineRow:
    kind, _, name = entry.name.partition(" ")
    row = TimelineRow(kind, name, began, ended, position=entry.position)
    row.arguments = {name: text_tree(text) for name, text in (entry.arguments or {}).items()}
    if entry.kind in {"sleep", "pause"}:
        row.kind = "timer"
        row.name = row.arguments.pop(CRON).text if CRON in row.arguments else ""
        row.note = "a pause before the next attempt or repetition" if entry.kind == "pause" else ""
    elif entry.name.startswith(PERMIT_STEP):
        row.kind = "permit"
    elif entry.kind == "signal" and name.startswith(PERMIT_SIGNAL):
        row.kind = "permit"
        row.name = name.removeprefix(PERMIT_SIGNAL).partition("\t")[0]
    elif entry.kind == "signal" and name.startswith(EXIT_SIGNAL):
        row.kind = "child"
        row.name = name.removeprefix(EXIT_SIGNAL)
        row.run = row.name
    elif entry.kind == "signal" and is_for_inbox(name):
        row.kind = _MESSAGE
        row.name = entry.text.removeprefix(f"{_MESSAGE} ")
    elif sending := _SENDING_STEP.fullmatch(entry.name):
        row.name = sending["message"].rpartition(":")[2]
        row.receiver = sending["receiver"]
        if (inbox := inbox_address(row.receiver)) is not None:
            row.receiver = f"the inbox of {inbox.run}"
            row.run = "" if inbox.is_in_memory else inbox.run
    return row


def _set_value(row: TimelineRow, body: str) -> None:
    if body:
        row.value = stored_tree(body)
    else:
        row.is_long = True


def fold(rows: Sequence[TimelineRow]) -> list[TimelineRow]:
    """Collapse any pattern of rows that repeats four or more times, such as retries.

    The first and the last repetition stay visible.
    """
    looks = [(row.kind, row.name, row.has_failed, row.is_open, row.is_different) for row in rows]
    shown: list[TimelineRow] = []
    first = 0
    while first < len(rows):
        size, repetitions = _repeating_pattern_at(looks, first)
        if repetitions < _MIN_FOLDED_REPETITIONS or rows[first].is_open:
            shown.append(rows[first])
            first += 1
            continue
        last = first + (repetitions - 1) * size
        inner = rows[first + size : last]
        began = min(row.began for row in inner)
        more = TimelineRow("more", f"{repetitions - 2} more repetitions", began, inner[-1].ended)
        more.folded = list(inner)
        shown += [*rows[first : first + size], more, *rows[last : last + size]]
        first = last + size
    return shown


def _repeating_pattern_at(looks: Sequence[object], first: int) -> tuple[int, int]:
    """Find the shortest pattern at index *first* that repeats often enough to collapse.

    Return its length and its number of repetitions, or (1, 1) if there is none.
    """
    for size in range(1, _MAX_PATTERN_ROWS + 1):
        pattern = looks[first : first + size]
        count = 1
        while looks[first + count * size : first + (count + 1) * size] == pattern:
            count += 1
        if count >= _MIN_FOLDED_REPETITIONS:
            return size, count
    return 1, 1


def place(rows: Sequence[TimelineRow], start: float) -> list[ShadedGap]:
    """Set `x` and `width` of each row, and return the long idle periods on the axis."""
    moments = sorted({start, *(max(start, at) for row in rows for at in (row.began, row.ended))})
    weights = [math.log1p((later - earlier) / _GAP_UNIT) for earlier, later in pairwise(moments)]
    total = sum(weights) or 1
    places = [0.0]
    gaps: list[ShadedGap] = []
    for weight, (earlier, later) in zip(weights, pairwise(moments), strict=True):
        width = 100 * weight / total
        if later - earlier >= _MIN_SHADED_SECONDS:
            gaps.append(ShadedGap(places[-1], width, later - earlier))
        places.append(places[-1] + width)

    def place_of(at: float) -> float:
        index = min(bisect_left(moments, at), len(moments) - 1)
        if index == 0:
            return 0
        # Interpolate, because the times of collapsed rows are not in `moments`.
        share = (at - moments[index - 1]) / (moments[index] - moments[index - 1])
        return places[index - 1] + min(share, 1) * (places[index] - places[index - 1])

    for outer in rows:
        for row in (outer, *outer.folded):
            row.x = min(place_of(row.began), 100 - _THINNEST_BAR)
            row.width = max(place_of(row.ended) - row.x, _THINNEST_BAR)
    return gaps
