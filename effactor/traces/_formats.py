"""Write a trace as text, JSON, a Mermaid sequence diagram or HTML.

Mermaid's lexer gives a meaning to more characters than its manual lists: `;` and
`#` end a text, `%%{` anywhere is a directive, `<br>` and a backslash with an n
break lines, `$$` begins a formula, `:` turns `wrap` into a command. So every
character that is not known to be harmless is written as its number, `#59;`.
"""

from __future__ import annotations

import json
import math
from collections import deque
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from html import escape
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

from returns.primitives.container import BaseContainer

from effactor._fields import shown_fields
from effactor._quoting import class_of, one_line, printable
from effactor.programs._names import shown
from effactor.traces._canonical import canonical
from effactor.traces._record import made_by, seconds, sentence

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from effactor.traces._record import TraceRecord
    from effactor.traces._trace import Trace


def branches(lines: Sequence[tuple[int, str]]) -> list[str]:
    """Draw a tree below a title.

    Args:
        lines: Depth and text of each line, a parent before its children; 0 is right
            below the title.
    """
    # From below: only there is it known whether a branch goes on.
    drawn: list[str] = []
    goes_on: list[bool] = []
    for depth, words in reversed(lines):
        goes_on += [False] * (depth + 1 - len(goes_on))
        left = "".join("│  " if level else "   " for level in goes_on[:depth])
        drawn.append(f"{left}{'├─' if goes_on[depth] else '└─'} {words}")
        goes_on[depth] = True
        del goes_on[depth + 1 :]
    drawn.reverse()
    return drawn


_TEXT_WIDTH: Final = 160  # of a line, without its branches

_OUTCOMES: Final = frozenset({"reply", "started", "failure"})


def to_text(records: Sequence[TraceRecord]) -> str:
    """Write records as a tree.

    Returns:
        The participant that acts, and a branch for each of its operations. What
        happened inside a `named` program, and an outcome that comes at once, are
        branches of these. With several participants each line begins with the one
        that acts.
    """
    if not records:
        return "(nothing happened)"
    actors = {r.source for r in records if r.kind not in _OUTCOMES}
    lone = len(actors) == 1
    title = actors.pop() if lone else f"{len(records)} records"
    return "\n".join([title, *branches(_lines(records, lone=lone))])


def _lines(records: Iterable[TraceRecord], *, lone: bool) -> list[tuple[int, str]]:
    """Return depth and text of each line."""
    lines: list[tuple[int, str]] = []
    inside: tuple[str, ...] = ()
    clock = 0.0
    before: TraceRecord | None = None
    for r in records:
        common = 0
        while common < min(len(inside), len(r.within)) and inside[common] == r.within[common]:
            common += 1
        lines += [(depth, name) for depth, name in enumerate(r.within) if depth >= common]
        inside = r.within
        words = sentence(r)
        nested = _answers(before, r)
        if not nested and not lone:
            words = f"{r.source}: {words}"
        if not nested and r.kind in _OUTCOMES and r.target != r.source:
            words += f" to {r.target}"
        words = one_line(words, _TEXT_WIDTH)
        if r.time != clock:
            words += f"   at {seconds(r.time)}"
            clock = r.time
        lines.append((len(inside) + nested, words))
        before = r
    return lines


def _answers(before: TraceRecord | None, record: TraceRecord) -> bool:
    """Return whether *record* is the outcome of the operation right before it."""
    return (
        before is not None
        and record.kind in _OUTCOMES
        and before.kind not in _OUTCOMES
        and (before.source, before.target) == (record.target, record.source)
        and before.within == record.within
    )


_LEVELS: Final = 40
_REPR: Final = 1_000  # characters of a repr

# JavaScript, and with it many readers, has no larger integers.
_SAFE_INTEGER: Final = 2**53


def to_json(trace: Trace, indent: int | None) -> str:
    """Write a trace as JSON.

    Args:
        trace: The trace.
        indent: Spaces for each level; None puts all on one line.

    Returns:
        An object with `records` and `outcome`, its keys sorted.
    """
    records = [jsonable(record)["fields"] for record in trace.records]
    document = {"records": records, "outcome": jsonable(trace.outcome)}
    return json.dumps(document, indent=indent, sort_keys=True, allow_nan=False)


def jsonable(value: Any, path: tuple[int, ...] = ()) -> Any:
    """Turn a value into what JSON can say; *path* has the identities of the containers around it.

    Returns:
        Plain data as it is; a value with fields as `{"type": ..., "fields": ...}`,
        without the fields that its repr hides; anything else as its repr, without
        memory addresses.
    """
    cls = class_of(value)
    if value is None or cls is bool or cls is str:
        return value
    if cls is int:
        return value if abs(value) < _SAFE_INTEGER else canonical(value)
    if cls is float:
        return value if math.isfinite(value) else repr(value)
    if isinstance(value, Enum):
        return f"{cls.__qualname__}.{value.name}"
    if isinstance(value, datetime | date | time):
        return value.isoformat()
    if isinstance(value, UUID | Decimal):
        return str(value)
    if len(path) >= _LEVELS or id(value) in path:
        return "..."
    path = (*path, id(value))
    found = shown_fields(value)
    if found is not None:
        inside = {name: jsonable(content, path) for name, content in found}
        return {"type": cls.__qualname__, "fields": inside}
    if issubclass(cls, BaseContainer):  # Success and Failure, for two
        return {"type": cls.__qualname__, "fields": {"value": jsonable(value._inner_value, path)}}  # noqa: SLF001
    if cls in {list, tuple, deque}:
        return [jsonable(content, path) for content in value]
    if cls in {set, frozenset}:
        return [jsonable(content, path) for content in sorted(value, key=canonical)]
    if issubclass(cls, dict):
        return _object(value, path)
    return shown(value, _REPR)


def _object(value: Any, path: tuple[int, ...]) -> Any:
    if all(isinstance(key, str) for key in value):
        return {str(key): jsonable(content, path) for key, content in value.items()}
    # Keys that JSON has no words for: a list of pairs.
    return [
        [jsonable(key, path), jsonable(value[key], path)] for key in sorted(value, key=canonical)
    ]


_HARMLESS: Final = frozenset(" .,/()[]='_-?!*|")
_LABEL_WIDTH: Final = 60  # of a text, in characters before they are escaped
_SIZE: Final = 45_000  # of a diagram, in characters: Mermaid draws nothing above 50,000

MARKDOWN: Final = str.maketrans({c: f"#{ord(c)};" for c in "*_-[]"})
"""Escapes what is harmless in a sequence diagram, but Markdown in a flowchart."""

ARROWS: Final = {
    "ask": "->>",
    "reply": "-->>",
    "start": "-)",
    "started": "-->>",
    "failure": "--x",
    "tell": "-)",
    "publish": "-)",
    "spawn": "-)",
    "stop": "-)",
}
"""The kinds of records that go from one participant to another, with Mermaid's arrows."""


def to_mermaid(records: Iterable[TraceRecord], marks: Mapping[int, str] | None = None) -> str:
    """Draw records as a Mermaid sequence diagram.

    Args:
        records: The records, in order.
        marks: Remarks by number of the record, which are put into notes.

    Returns:
        The diagram's source. Asks are solid arrows, replies dashed ones, failures
        end in a cross, tells, spawns and stops are open arrows; everything else is
        a note over the participant. Long texts are cut, and so is a diagram that
        Mermaid would refuse as too large.
    """
    aliases: dict[str, str] = {}
    steps: list[str] = []
    size = left_out = 0
    last = "p1"

    def alias(path: str) -> str:
        return aliases.setdefault(path, f"p{len(aliases) + 1}")

    for r in records:
        if size > _SIZE:
            left_out += 1
            continue
        known = len(aliases)
        arrow = ARROWS.get(r.kind) if r.source != r.target else None
        if arrow is None:
            last = alias(r.target if r.kind == "crash" else r.source)
            line = f"    Note over {last}: {escaped(sentence(r))}"
        else:
            last = alias(r.source)
            line = f"    {last}{arrow}{alias(r.target)}: {escaped(label(r))}"
        mark = None if marks is None else marks.get(r.step)
        if mark is not None:
            line += f"\n    Note over {last}: {escaped(mark)}"
        steps.append(line)
        size += len(line) + sum(len(path) + 25 for path in list(aliases)[known:])
    if left_out:
        steps.append(f"    Note over {last}: {left_out} more are not drawn")
    heads = [f"    participant {name} as {escaped(path)}" for path, name in aliases.items()]
    return "\n".join(["sequenceDiagram", *heads, *steps])


def label(record: TraceRecord) -> str:
    """Return the label of an arrow."""
    if record.kind == "spawn":
        return f"spawn {made_by(record.subject)}"
    if record.kind == "stop":
        return f"stop ({record.subject})"
    if record.kind in {"start", "started"}:
        return record.kind
    return shown(record.subject)


def escaped(text: str) -> str:
    """Make a text safe anywhere in a sequence diagram.

    Returns:
        One line, cut to 60 characters, of letters, digits, harmless signs and
        numbers of characters such as `#59;`.
    """
    line = one_line(text, _LABEL_WIDTH).strip() or "..."
    return "".join(c if c.isalnum() or c in _HARMLESS else f"#{ord(c)};" for c in line)


LETTER: Final = 7.3
"""Width of a character of the font below."""

# A notebook puts pictures into one page, so each rule names the class of these.
_STYLE: Final = """
.effactor{color:#1f2937;background:#fff}
.effactor text{font:12px ui-monospace,Menlo,Consolas,monospace;fill:currentColor}
.effactor .l{fill:none;stroke:currentColor}
.effactor .d{fill:none;stroke:currentColor;stroke-dasharray:4 3}
.effactor .g{fill:none;stroke:#9ca3af;stroke-dasharray:2 3}
.effactor .c{fill:currentColor;opacity:.7}
@media(prefers-color-scheme:dark){.effactor{color:#e5e7eb;background:#111827}}
""".replace("\n", "")

_MARKER: Final = (
    '<defs><marker id="a" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" '
    'orient="auto"><path class="c" d="M0 0L8 4L0 8z"/></marker></defs>'
)


def _line(look: str, x: float, y: float, to_x: float, to_y: float) -> str:
    return f'<path {look} d="M{x:.1f} {y:.1f}L{to_x:.1f} {to_y:.1f}"/>'


def words(text: str, x: float, y: float) -> str:
    """Write a text."""
    return f'<text x="{x:.1f}" y="{y:.1f}">{escape(text)}</text>'


_ROWS: Final = 200
_ROW: Final = 26.0
_COLUMN: Final = 230.0
_EDGE: Final = 16.0


def for_notebooks(text: str, picture: str = "") -> dict[str, str]:
    """Show a value in notebooks, in pages exported from them, and in the console of IPython.

    Args:
        picture: The value as HTML; without it the text is shown.
    """
    shown = f'<pre style="white-space:pre;overflow-x:auto;line-height:1.25">{escape(text)}</pre>'
    return {"text/plain": text, "text/html": picture or shown}


def sequence(records: Sequence[TraceRecord]) -> str:
    """Draw records as a sequence diagram.

    Returns:
        An element of HTML with an SVG picture: a column for each participant, and a row for
        each record. Replies and failures are dashed arrows. Texts are cut to the room that
        they have; the mouse shows them whole. The first 200 records are drawn.
    """
    drawn = records[:_ROWS]
    paths = dict.fromkeys(path for record in drawn for path in _ends(record))
    place = {path: _EDGE + index * _COLUMN for index, path in enumerate(paths)}
    bottom = _EDGE + (len(drawn) + 1) * _ROW
    parts: list[str] = []
    for path, x in place.items():
        parts += [words(_cut(path, _COLUMN), x, _EDGE), _line('class="g"', x, _EDGE + 6, x, bottom)]
    for row, record in enumerate(drawn, 1):
        start, end = (place[path] for path in _ends(record))
        y = _EDGE + row * _ROW
        text = sentence(record) if start == end else label(record)
        room = _COLUMN if start == end else abs(end - start)
        parts.append(f"<g><title>{escape(printable(sentence(record)))}</title>")
        parts.append(words(_cut(text, room), min(start, end) + 8, y - 4))
        if start == end:
            parts.append(f'<circle class="c" cx="{start:.1f}" cy="{y - 8:.1f}" r="3"/>')
        else:
            kind = "d" if record.kind in _OUTCOMES else "l"
            parts.append(_line(f'class="{kind}" marker-end="url(#a)"', start, y, end, y))
        parts.append("</g>")
    if len(records) > len(drawn):
        bottom += _ROW
        parts.append(words(f"{len(records) - len(drawn)} more are not drawn", _EDGE, bottom - 8))
    width, height = 2 * _EDGE + max(1, len(place)) * _COLUMN, bottom + _EDGE
    size = f'width="{width:.0f}" height="{height:.0f}" viewBox="0 0 {width:.0f} {height:.0f}"'
    svg = f'<svg xmlns="http://www.w3.org/2000/svg" class="effactor" {size} role="img">'
    picture = "".join([svg, f"<style>{_STYLE}</style>", _MARKER, *parts, "</svg>"])
    return f'<div style="overflow-x:auto">{picture}</div>'


def _ends(record: TraceRecord) -> tuple[str, str]:
    """Return the participants between which a record is drawn."""
    if record.kind == "crash":
        return record.target, record.target
    return record.source, record.target if record.kind in ARROWS else record.source


def _cut(text: str, room: float) -> str:
    return one_line(text, int((room - 12) / LETTER))
