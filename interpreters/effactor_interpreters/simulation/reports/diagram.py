"""Draw a trace as a sequence diagram in plain text, for terminals."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor.traces._wording import brief
from effactor_interpreters.simulation.events.events import short
from effactor_interpreters.simulation.events.timers import ending
from effactor_interpreters.simulation.reports.folding import fold

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from effactor.traces._record import TraceRecord
    from effactor.traces._trace import Trace

_ROWS: Final = 24
_COLUMNS: Final = 6
_GAP: Final = 12  # least characters between two columns
DRAWN: Final = 100
"""Characters of a line, if there is room."""
_NAMED: Final = 3
ARROWS: Final = frozenset({"ask", "tell", "reply", "failure", "start", "started", "stop"})
SHOWN: Final = ARROWS | {"stash", "unstashed", "timer", "wake", "crash", "restart", "fault"}


def sequence(trace: Trace, marks: Mapping[int, str], outcome: str, room: int = DRAWN) -> list[str]:
    """Draw the messages of a trace; of a long one those near its marks and near its end.

    Args:
        room: Most characters of a line; a remark may go beyond 100.
    """
    events = [record for record in trace if record.kind in SHOWN or record.step in marks]
    folded = fold(events, marks)
    near = _near(folded.records, marks)
    kept = _columns(near, min(_COLUMNS, room // _GAP))
    numbers = {record.step: number for number, record in enumerate(events)}
    near.sort(key=lambda record: numbers[record.step])
    paths = dict.fromkeys(path for record in near for path in (record.source, record.target))
    names = [path for path in paths if path in kept]
    missing = [path for path in paths if path not in kept]
    last = f"x {_cut(outcome, room - 8)}"
    if not names:
        return [last]
    beside = 36 if room == DRAWN else 0  # a remark stands there, or else below
    gap = max(_GAP, min(26, (room - beside) // len(names)))
    place = {path: gap // 2 + i * gap for i, path in enumerate(names)}
    width = gap * len(names)
    lines = [_row(width, {place[p]: _cut(short(p), gap - 2) for p in names})]
    remarks = {**folded.remarks(), **marks}
    after = 0  # number of the next event, if none is left out
    for record in near:
        if not {record.source, record.target} <= kept:
            continue
        lines += _left_out(numbers[record.step] - after, "earlier" if after == 0 else "other")
        event = _event(record, place, width)[:room]
        remark = remarks.get(record.step, "")
        if remark and room < DRAWN and len(event) + 2 + len(remark) > room:
            lines += [event.rstrip(), f"{remark:>{room}}"]
        else:
            lines.append(f"{event}  {remark}".rstrip())
        again = folded.again.get(record.step)
        after = numbers[record.step] + 1 + (0 if again is None else again.records)
    lines += [*_left_out(len(events) - after, "later"), last]
    if missing:
        who = ", ".join(short(path) for path in missing[:_NAMED])
        more = f" and {len(missing) - _NAMED} more" if len(missing) > _NAMED else ""
        lines.append(f"(not shown: {_cut(who, room - 30)}{more})")
    return lines


def _near(records: Sequence[TraceRecord], marks: Mapping[int, str]) -> list[TraceRecord]:
    """Choose as many records as there are rows, the nearest to a mark or to the end first."""
    anchors = {i for i, record in enumerate(records) if record.step in marks}
    anchors.add(len(records) - 1)
    indices = range(len(records))
    far = [len(records)] * len(records)
    for way in (indices, reversed(indices)):
        distance = len(records)
        for i in way:
            distance = 0 if i in anchors else distance + 1
            far[i] = min(far[i], distance)
    chosen = sorted(indices, key=lambda i: (far[i], -i))[:_ROWS]
    # To say that one is left out takes as much room as to draw it.
    known = {-1, *chosen, len(records)}
    chosen += [i for i in indices if i not in known and {i - 1, i + 1} <= known]
    return [records[i] for i in chosen]


def _columns(records: Sequence[TraceRecord], most: int) -> set[str]:
    """Choose who gets a column, by what is to be drawn, the most important first."""
    kept: set[str] = set()
    for record in records:
        both = kept | {record.source, record.target}
        if len(both) <= most:  # an arrow needs both its ends
            kept = both
    return kept


def _left_out(count: int, which: str) -> list[str]:
    return [f"... {count:,} {which} event{'' if count == 1 else 's'}"] if count else []


def _row(width: int, texts: dict[int, str]) -> str:
    row = [" "] * width
    for centre, text in texts.items():
        start = max(0, min(centre - len(text) // 2, width - len(text)))
        row[start : start + len(text)] = text
    return "".join(row[:width])


def _event(record: TraceRecord, place: dict[str, int], width: int) -> str:
    source, target = place[record.source], place[record.target]
    row = [" "] * width
    for column in place.values():
        row[column] = "|"
    if record.kind not in ARROWS or source == target:
        text = note(record)
        start = min(target, max(0, width - len(text)))
        row[start : start + len(text)] = text
        return "".join(row[: max(width, start + len(text))])
    low, high = min(source, target), max(source, target)
    words = _cut(label(record), high - low - 4)
    arrow = f"{words:-^{high - low - 2}}"
    arrow = f"-{arrow[:-1]}>" if source < target else f"<{arrow[1:]}-"
    row[low + 1 : high] = (
        f"{arrow:-<{high - low - 1}}" if source > target else f"{arrow:->{high - low - 1}}"
    )
    return "".join(row)


def label(record: TraceRecord) -> str:
    """Say what an arrow carries."""
    if record.kind == "stop":
        return f"stop ({record.subject})"
    if record.kind in {"start", "started"}:
        return record.kind
    mark = "! " if record.kind == "failure" else ""
    return mark + brief(record.subject)


def note(record: TraceRecord) -> str:
    """Say what happened to one participant, as text that begins with a star."""
    if record.kind == "timer":
        return f"* {ending(record.subject)}"
    if record.kind == "crash":
        return "* crashes"
    if record.kind in {"begin", "wake"}:
        return "* begins" if record.kind == "begin" else "* continues"
    if record.kind == "fault":
        return f"* {record.subject}"
    if record.kind == "failure":
        return f"* fails with {brief(record.subject)}"
    if record.kind == "restart":
        return f"* restarts after {type(record.subject).__name__}"
    text = label(record)
    return f"* {text}" if text.startswith(record.kind) else f"* {record.kind} {text}"


def _cut(text: str, width: int) -> str:
    text = " ".join(text.split())
    return text if len(text) <= width else text[: max(1, width - 1)] + "~"
