"""Draw one run, or two side by side, as a sequence diagram in HTML.

The diagram is a CSS grid rather than an SVG, so that its texts wrap. Each participant has a lane,
which is two grid columns wide. An arrow goes from the middle of one lane to the middle of another.

Two runs that are compared have the same lanes, and their matching steps share a row.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import zip_longest
from typing import Final, NamedTuple

from effactor._internal.quoting import one_line
from effactor.traces._folding import folded
from effactor.traces._html import breakable_html, code, element, safe_html
from effactor.traces._record import TraceRecord, describe_record
from effactor.traces._shape import DiagramRow, Edge, Shape, diagram_rows
from effactor.traces._snapshot import ABSENT, ValueSnapshot
from effactor.traces._steps import (
    FULL_WIDTH,
    DiagramStep,
    KeyedSteps,
    StepKey,
    index_steps,
    steps_of,
)

_LANES: Final = 4  # the maximum number of lanes (participants) per run, when comparing two runs
_SINGLE_RUN_LANES: Final = 6  # the maximum number of lanes (participants) for a single trace
_ROWS: Final = 16  # how many rows of context we draw around the steps that explain a failure
# The maximum number of records that we list in a collapsed section.
_RECORDS: Final = 200
_HEADING_WIDTH: Final = 300  # the maximum length of a section's heading
_CHANGES: Final = 3  # how many state changes we show for one step
# A state change fits into one column of the diagram if its text is shorter than this.
_SHORT_STATE: Final = 18
_UNITS: Final = ((86_400, "d"), (3_600, "h"), (60, "min"), (1, "s"))

type _KeysOfRow = Sequence[StepKey | None]
"""One row of the diagram: for each run, the key of its step, or None for an empty cell."""


class DrawnRun(NamedTuple):
    """One run to draw: its steps, the title above them, and the outcome below them."""

    steps: KeyedSteps
    title: str = ""
    end: str = ""
    has_failed: bool = False


def duration(seconds: float) -> str:
    """Format a duration in a convenient unit, such as "250 ms", "90 s" or "5 min"."""
    if 0 < seconds < 1:
        return f"{seconds * 1000:.6g} ms"
    for size, unit in _UNITS:
        if seconds >= 2 * size and not seconds % size:
            return f"{seconds // size:,.0f} {unit}"
    return f"{seconds:,.3f}".rstrip("0").removesuffix(".") + " s"


def badge(step: DiagramStep) -> str:
    """Return the HTML for a step's number badge, or "" if the step is not numbered."""
    return f'<span class="n">{step.number}</span>' if step.number else ""


def comparison_html(
    value: ValueSnapshot, other: ValueSnapshot | None, room: int, *, names: bool = False
) -> str:
    """Format *value* as HTML, highlighted if it differs from the other run's value *other*."""
    return _marked(value.text(room, names=names, unlike=[other]), value, other)


def _marked(text: str, value: ValueSnapshot, other: ValueSnapshot | None) -> str:
    if other is None or other == value:
        return code(text)
    return f"<mark>{breakable_html(text)}</mark>"


def changes_of(step: DiagramStep, twin: DiagramStep | None) -> str:
    """Format a step's state changes as HTML.

    *twin* is the matching step in the other run. Changes in which the two steps differ are listed
    first.
    """
    theirs = {change.path: change.new for change in twin.changes} if twin else {}
    changes = sorted(step.changes, key=lambda each: theirs.get(each.path, each.new) == each.new)
    lines: list[str] = []
    for path, old, new in changes[:_CHANGES]:
        before = "= " if old == ABSENT else f"<s>{safe_html(old.text(30, unlike=[new]))}</s> → "
        other = theirs.get(path, new)
        text = breakable_html(new.text(36, names=True, unlike=[other, old]))
        after = text if other == new else f"<mark>{text}</mark>"
        lines.append(f'<div class="change"><b>{safe_html(path)}</b> {before}{after}</div>')
    if len(changes) > _CHANGES:
        lines.append(f"<div>and {len(changes) - _CHANGES} more</div>")
    return "".join(lines)


def choose_lanes(ends: Sequence[set[str]], most: int, *, needed: int = 0) -> set[str]:
    """Choose at most *most* participants to draw as lanes.

    The participants of the first *needed* steps have priority. Then come the busiest participants,
    with ties going to the earlier step.

    Args:
        ends: The participants of each step.
    """
    counts = Counter(lane for both in ends for lane in both)
    # We can draw an arrow only if both of its participants get a lane, so we rank each step by its
    # less busy participant.
    others = sorted(ends[needed:], key=lambda both: -min(counts[lane] for lane in both))
    lanes: set[str] = set()
    for both in (*ends[:needed], *others):
        if len(lanes | both) <= most:
            lanes |= both
    return lanes


def trace_html(records: Sequence[TraceRecord], shape: Shape = ()) -> str:
    """Draw a trace as a self-contained HTML element, with its records in their boxes."""
    rows = diagram_rows(folded(records, shape), len(records))
    steps = index_steps(_steps_of_rows(records, rows))
    with_own_row = {step.record for step in steps.values()}
    above: dict[int, str] = {}
    waiting = ""  # the edges for the next record that has a row of its own
    depth = 0
    for edges, content in rows:
        for edge in edges:
            waiting += _edge_html(edge, depth, records)
            depth += {"start": 1, "next": 0, "end": -1}[edge.role]
        if waiting and isinstance(content, int) and content in with_own_row:
            above[content] = waiting
            waiting = ""
    chosen = choose_lanes([{key.source, key.target} for key in steps], _SINGLE_RUN_LANES)
    lanes = [lane for lane in _lanes_of(list(steps.values())) if lane in chosen]
    diagram = _SequenceDiagram([DrawnRun(steps)], steps.keys(), lanes)
    return element(diagram.html(above, below=waiting + "</div>" * depth) + diagram.legend())


def _steps_of_rows(records: Sequence[TraceRecord], rows: Iterable[DiagramRow]) -> list[DiagramStep]:
    # Convert the records between two folds on their own. Otherwise an ask whose reply is folded
    # could share its row with the reply to another ask.
    series: list[list[TraceRecord]] = [[]]
    for _, content in rows:
        if isinstance(content, int):
            series[-1].append(records[content - 1])
        elif content.hidden:
            series.append([])
    return [step for each in series for step in steps_of(each)]


def _edge_html(edge: Edge, depth: int, records: Sequence[TraceRecord]) -> str:
    """Return the HTML for an edge of a box. *depth* boxes are open before the edge."""
    if edge.role == "end":
        return "</div>"
    section = edge.section
    text = f"<b>{safe_html(one_line(section.heading, _HEADING_WIDTH))}</b>"
    if section.outline:
        text += f": {code(section.outline)}"
    if section.hidden:
        lines = [describe_record(records[step - 1]) for step in section.hidden[:_RECORDS]]
        lines += ["..."] if len(section.hidden) > _RECORDS else []
        listed = "".join(f"<p>{safe_html(line)}</p>" for line in lines)
        heading = f'<details><summary>{text}</summary><div class="listed">{listed}</div></details>'
    elif section.mark:
        heading = f'<p class="interrupted">{text}</p>'
    else:
        heading = f'<p class="{"" if section.has_run else "skipped"}">{text}</p>'
    if edge.role == "next":
        return heading
    return f'<div class="box" style="--depth:{depth}">{heading}'


def runs_html(runs: Sequence[DrawnRun]) -> str:
    """Draw a failing run, next to a passing run if given. Less important steps are collapsed."""
    failing = {key: step for key, step in runs[0].steps.items() if not step.is_routine}
    passing = {key: step for key, step in runs[-1].steps.items() if not step.is_routine}
    steps = passing | failing
    shown = {key for key, step in failing.items() if step.number or step.kind == "crash"}
    limit = len(shown) + _ROWS
    important = _by_importance(failing, passing)
    ends = [{key.source, key.target} for key in important[:limit]]
    # Only a few participants fit into the diagram. Prefer those of the numbered steps, which
    # explain the failure, and those of the most important other step.
    numbered = sum(1 for step in failing.values() if step.number)
    lanes = choose_lanes(ends, _LANES, needed=numbered + 1)
    for key in important:
        more = lanes | {steps[key].source, steps[key].target}
        if len(more) <= _LANES and (key in shown or len(shown) < limit):
            shown.add(key)
            lanes = more
    # Also show the last step whose value differs between the two runs, because it shows the
    # consequence of the race. We do so even if its participants have no column in the diagram.
    differing = [key for key in failing if failing[key].label != passing.get(key, steps[key]).label]
    shown.update(differing[-1:])
    drawn = [step for run in runs for key, step in run.steps.items() if key in shown]
    order = [lane for lane in _lanes_of(drawn) if lane in lanes]
    diagram = _SequenceDiagram(runs, shown, order)
    return diagram.html() + diagram.legend()


def _by_importance(failing: KeyedSteps, passing: KeyedSteps) -> list[StepKey]:
    """Return the candidate steps for the diagram, the most important first.

    The numbered steps, which explain the failure, come first. The others are sorted by their
    distance from a numbered step, or from the point where the two runs diverge.
    """
    numbered = [key for key, step in failing.items() if step.number]
    anchors = [index for index, step in enumerate(failing.values()) if step.number]
    pairs = enumerate(zip_longest(failing, passing))
    anchors.append(next((index for index, (a, b) in pairs if a != b), len(failing)))
    lanes = {lane for key in numbered for lane in (key.source, key.target)}
    # What a node does shows only in its packets, so the peers of such a node are in the story too.
    packets = [key for key, step in failing.items() if step.detail == "data"]
    lanes |= {
        lane
        for key in packets
        if key.source in lanes or key.target in lanes
        for lane in (key.source, key.target)
    }
    distances: dict[StepKey, int] = {}
    for run in (passing, failing):
        for index, key in enumerate(run):
            distance = min(abs(index - anchor) for anchor in anchors)
            is_in_story = {key.source, key.target} <= lanes
            if is_in_story or len(numbered) <= 1 or key.kind == "timer":
                distances[key] = distance if is_in_story or not lanes else distance + _ROWS
    # Drop the timers of participants that play no part in the failure, because each would need
    # another column. Keep such a timer only if it is the first step in which the two runs differ.
    if len(numbered) > 1:
        parting = list(failing)[anchors[-1] : anchors[-1] + 1]
        distances = {k: d for k, d in distances.items() if k.source in lanes or k in parting}
    return [*numbered, *sorted(distances, key=distances.__getitem__)]


def _lanes_of(steps: Sequence[DiagramStep]) -> list[str]:
    """Return the participants in left-to-right order.

    The first participant that only responds is placed between the first two participants that
    initiate something. For example, a shared actor is drawn between its two clients.
    """
    active = [step.source for step in steps if step.kind not in {"reply", "crash", "timer"}]
    ends = dict.fromkeys(lane for step in steps for lane in (step.source, step.target))
    users = [lane for lane in ends if lane in active]
    used = [lane for lane in ends if lane not in active]
    return users[:1] + used[:1] + users[1:] + used[1:]


def _row(cells: Iterable[str], kind: str = "") -> str:
    sides = "".join(f'<div class="side">{cell}</div>' for cell in cells)
    return f'<div class="row {kind}">{sides}</div>'


def _in_words(step: DiagramStep) -> str:
    target = "" if step.target == step.source else f" → {step.target}"
    reply = "" if step.reply is None else f", gets {step.reply.text(60)}"
    return safe_html(f"{duration(step.time)} · {step.source}{target}: {step.label.text(80)}{reply}")


class _SequenceDiagram:
    """Renders runs as HTML. The steps in *shown* are drawn, and all others are collapsed."""

    def __init__(
        self, runs: Sequence[DrawnRun], shown: Collection[StepKey], lanes: Sequence[str]
    ) -> None:
        self._runs = runs
        self._lanes = lanes
        self._shown = [[key for key in run.steps if key in shown] for run in runs]
        times = {step.time for run in runs for key, step in run.steps.items() if key in shown}
        self._has_clock = any(times)
        # The last time label drawn for each run, so that we do not repeat it.
        self._times: list[float | None] = [None] * len(runs)
        self._undrawn = [list(run.steps) for run in runs]
        self._shortened: dict[str, ValueSnapshot] = {}  # the values that were cut, by their texts
        self._legend: dict[str, str] = {}

    def html(self, above: Mapping[int, str] | None = None, below: str = "") -> str:
        """Draw the diagram.

        Args:
            above: The HTML to put above the row of a record, by the record's step number.
            below: The HTML to put below the last row.
        """
        has_titles = bool(self._runs[0].title)
        rows = [self._titles()] if has_titles else []
        heads = "".join(
            f'<b class="lane"><span>{safe_html(lane)}</span></b>' for lane in self._lanes
        )
        rows.append(_row([heads] * len(self._runs), "heads"))
        has_parted = False
        for keys in self._aligned_rows():
            is_first = not has_parted and keys[0] != keys[-1]
            has_parted = has_parted or is_first
            rows.append(self._fold_before(keys))
            if above and keys[0] is not None:
                rows.append(above.get(self._runs[0].steps[keys[0]].record, ""))
            cells = [self._cell(side, key) for side, key in enumerate(keys)]
            if is_first:
                cells = [f'<b class="flag">First difference</b>{cell}' for cell in cells]
            rows.append(_row(cells, "first" if is_first else ""))
        rows += [below, self._fold(self._undrawn)]
        if has_titles:
            ends = (
                f'<div class="end {_colour(run)}">{safe_html(run.end)}</div>' for run in self._runs
            )
            rows.append(_row(ends, "ends"))
        kinds = ["runs", "two" if len(self._runs) > 1 else "", "clock" if self._has_clock else ""]
        lanes = max(1, len(self._lanes))
        sizes = f"--lanes:{lanes};--halves:{2 * lanes}"
        # Use a `<form>`, so that the radio buttons do not interact with other diagrams on the page.
        return f'<form class="{" ".join(kinds)}" style="{sizes}">{"".join(rows)}</form>'

    def legend(self) -> str:
        """Spell out the values that `html` has shortened."""
        lines = (f"<li>{code(text)} is {code(full)}</li>" for text, full in self._legend.items())
        return f'<ul class="key">{"".join(lines)}</ul>' if self._legend else ""

    def _text(
        self, value: ValueSnapshot, other: ValueSnapshot | None, room: int, *, names: bool = False
    ) -> str:
        """Shorten *value*, so that it looks neither like *other* nor like an earlier value."""
        unlike = [other]
        text = value.text(room, names=names, unlike=unlike)
        while (earlier := self._shortened.get(text, value)) != value and earlier not in unlike:
            unlike.append(earlier)
            text = value.text(room, names=names, unlike=unlike)
        full = value.text(FULL_WIDTH, names=names, unlike=unlike)
        if text != full:
            self._shortened[text] = value
            self._legend[text] = full
        return text

    def _compared(
        self, value: ValueSnapshot, other: ValueSnapshot | None, room: int, *, names: bool
    ) -> str:
        return _marked(self._text(value, other, room, names=names), value, other)

    def _titles(self) -> str:
        """Draw the runs' titles.

        On a narrow screen they act as tabs that select the visible run.
        """
        titles: list[str] = []
        for side, run in enumerate(self._runs):
            button = f'<input type="radio" name="side"{"" if side else " checked"}>'
            titles.append(
                f'<label class="title {_colour(run)}">{button}{safe_html(run.title)}</label>'
            )
        return _row(titles, "titles")

    def _aligned_rows(self) -> Iterator[_KeysOfRow]:
        if len(self._shown) == 1:
            yield from ([key] for key in self._shown[0])
            return
        left, right = self._shown
        if not any(key.kind == "crash" for key in left):
            # Pair the steps by position. If the runs differ by two swapped steps, a diff-style
            # alignment would insert gaps that hide the swap.
            yield from zip_longest(left, right)
            return
        for _, a, b, c, d in SequenceMatcher(None, left, right, autojunk=False).get_opcodes():
            yield from zip_longest(left[a:b], right[c:d])

    def _fold_before(self, keys: _KeysOfRow) -> str:
        hidden: list[list[StepKey]] = []
        for undrawn, key in zip(self._undrawn, keys, strict=True):
            count = 0 if key is None else undrawn.index(key)
            hidden.append(undrawn[:count])
            if key is not None:
                del undrawn[: count + 1]
        return self._fold(hidden)

    def _fold(self, hidden: Sequence[Sequence[StepKey]]) -> str:
        if not any(hidden):
            return ""
        counts: list[str] = []
        lists: list[str] = []
        for run, keys in zip(self._runs, hidden, strict=True):
            noun = "step" if len(keys) == 1 else "steps"
            count = f"<span>{len(keys):,} other {noun}</span>" if keys else ""
            counts.append(f'<span class="side fold">{count}</span>')
            lines = [_in_words(run.steps[key]) for key in keys[:_RECORDS]]
            lines += ["..."] if len(keys) > _RECORDS else []
            lists.append("".join(f"<p>{line}</p>" for line in lines))
        summary = f'<summary class="row">{"".join(counts)}</summary>'
        return f"<details>{summary}{_row(lists, 'listed')}</details>"

    def _cell(self, side: int, key: StepKey | None) -> str:
        if key is None:
            return ""
        step = self._runs[side].steps[key]
        twin = self._runs[1 - side].steps.get(key) if len(self._runs) > 1 else None
        time = ""
        if self._has_clock and step.time != self._times[side]:
            time = f'<span class="time">{duration(step.time)}</span>'
        self._times[side] = step.time
        return time + self._step(step, twin)

    def _step(self, step: DiagramStep, twin: DiagramStep | None) -> str:
        remark = f" <em>{safe_html(step.remark)}</em>" if step.remark else ""
        if step.kind == "crash":
            title = f"<b>{safe_html(step.label.head)}</b>"
            return f'<div class="crash">{badge(step)}{title} {safe_html(step.remark)}</div>'
        room = 120 if step.kind in {"statement", "wait", "note", "timer"} else 44
        label = self._compared(
            step.label, twin.label if twin else None, room, names=step.kind == "reply"
        )
        if step.kind == "reply" and step.is_failure:
            label = f"<em>fails:</em> {label}"
        # The failure of an ask that shares its row with the reply belongs to the reply's arrow.
        kind = f"{step.kind} failed" if step.is_failure and step.reply is None else step.kind
        if not {step.source, step.target} <= set(self._lanes):
            to = "" if step.target == step.source else f" → <b>{safe_html(step.target)}</b>"
            who = f"{badge(step)}<b>{safe_html(step.source)}</b>{to}"
            verb = "<em>fails:</em>" if step.is_failure else "gets"
            gets = (
                "" if step.reply is None else f", {verb} {code(self._text(step.reply, None, 44))}"
            )
            return f'<div class="aside">{who}: {label}{gets}{remark}{changes_of(step, twin)}</div>'
        source = self._lanes.index(step.source)
        target = self._lanes.index(step.target)
        if source == target:
            words = self._text(step.label, twin.label if twin else None, room)
            text = f"{badge(step)}{safe_html(words)}{remark}"
            columns = f"grid-column:{2 * source + 1}/span 2"
            note = f'<div class="note {kind}" style="{columns}">{text}</div>'
            return note + self._state(step, twin, target)
        aloud = f'<span class="aloud">{safe_html(step.source)} to {safe_html(step.target)}: </span>'
        kind += " late" if step.is_late else ""
        arrow = _arrow(source, target, kind, f"{aloud}{badge(step)}{label}{remark}")
        return arrow + self._state(step, twin, target) + self._reply(step, twin, target, source)

    def _reply(self, step: DiagramStep, twin: DiagramStep | None, source: int, target: int) -> str:
        """Draw the arrow for a step's reply, if it has one.

        We draw it even if the replied value is `None`, because otherwise an ask would look like a
        tell.
        """
        if step.reply is None:
            return ""
        text = self._compared(step.reply, twin.reply if twin else None, 50, names=True)
        if step.is_failure:
            return _arrow(source, target, "reply failed", f"<em>fails:</em> {text}")
        return _arrow(source, target, "reply", text)

    def _state(self, step: DiagramStep, twin: DiagramStep | None, lane: int) -> str:
        """Draw a step's state changes below the tip of its arrow."""
        if not step.changes:
            return ""
        last = len(self._lanes) - 1
        side = "center"
        columns = f"{2 * lane + 1}/span 2"
        length = max(len(f"{path}{old.text(30)}{new.text(36)}") for path, old, new in step.changes)
        if length >= _SHORT_STATE or 0 < lane < last:
            columns = f"{max(1, 2 * lane - 1)}/{min(2 * last + 3, 2 * lane + 5)}"
            side = {0: "start", last: "end"}.get(lane, "center")
        style = f"grid-column:{columns};justify-self:{side}"
        return f'<div class="state" style="{style}">{changes_of(step, twin)}</div>'


def _colour(run: DrawnRun) -> str:
    return "bad" if run.has_failed else "good"


def _arrow(source: int, target: int, kind: str, text: str) -> str:
    columns = f"grid-column:{2 * min(source, target) + 2}/{2 * max(source, target) + 2}"
    direction = "right" if source < target else "left"
    return f'<div class="arrow {direction} {kind}" style="{columns}"><span>{text}</span></div>'
