"""Write a trace as JSON, a Mermaid sequence diagram or HTML. `_tree` writes it as text.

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
from effactor.traces._record import made_by, sentence
from effactor.traces._tree import OUTCOME_KINDS

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from effactor.traces._record import TraceRecord
    from effactor.traces._trace import Trace


_MAX_JSON_DEPTH: Final = 40
_MAX_REPR_LENGTH: Final = 1_000  # characters of a repr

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
    """Convert a value to JSON data; *path* has the identities of the containers around it.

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
    if len(path) >= _MAX_JSON_DEPTH or id(value) in path:
        return "..."
    path = (*path, id(value))
    fields = shown_fields(value)
    if fields is not None:
        inside = {name: jsonable(content, path) for name, content in fields}
        return {"type": cls.__qualname__, "fields": inside}
    if issubclass(cls, BaseContainer):  # such as Success and Failure
        return {"type": cls.__qualname__, "fields": {"value": jsonable(value._inner_value, path)}}  # noqa: SLF001
    if cls in {list, tuple, deque}:
        return [jsonable(content, path) for content in value]
    if cls in {set, frozenset}:
        return [jsonable(content, path) for content in sorted(value, key=canonical)]
    if issubclass(cls, dict):
        return _object(value, path)
    return shown(value, _MAX_REPR_LENGTH)


def _object(value: Mapping[object, object], path: tuple[int, ...]) -> object:
    if all(isinstance(key, str) for key in value):
        return {str(key): jsonable(content, path) for key, content in value.items()}
    # The keys of a JSON object are strings, so other dicts become lists of pairs.
    return [
        [jsonable(key, path), jsonable(value[key], path)] for key in sorted(value, key=canonical)
    ]


_HARMLESS: Final = frozenset(" .,/()[]='_-?!*|")
_LABEL_WIDTH: Final = 60  # of a text, in characters before they are escaped
_MAX_MERMAID_SIZE: Final = 45_000  # of a diagram, in characters: Mermaid draws nothing above 50,000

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
    size = 0
    left_out = 0
    participant = "p1"

    def alias(path: str) -> str:
        nonlocal size
        if path not in aliases:
            aliases[path] = f"p{len(aliases) + 1}"
            size += len(path) + 25  # for the line that declares the participant
        return aliases[path]

    for record in records:
        if size > _MAX_MERMAID_SIZE:
            left_out += 1
            continue
        if record.kind in ARROWS and record.source != record.target:
            participant = alias(record.source)
            target = alias(record.target)
            line = f"    {participant}{ARROWS[record.kind]}{target}: {escaped(label(record))}"
        else:
            participant = alias(record.target if record.kind == "crash" else record.source)
            line = f"    Note over {participant}: {escaped(sentence(record))}"
        if marks is not None and record.step in marks:
            line += f"\n    Note over {participant}: {escaped(marks[record.step])}"
        steps.append(line)
        size += len(line)
    if left_out:
        steps.append(f"    Note over {participant}: {left_out} more are not drawn")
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


_CHARACTER_WIDTH: Final = 7.3
"""Width of a character of the font below."""

# A notebook shows all pictures in one page, so each rule is restricted to the class `effactor`.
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


def _svg_line(attributes: str, x: float, y: float, to_x: float, to_y: float) -> str:
    return f'<path {attributes} d="M{x:.1f} {y:.1f}L{to_x:.1f} {to_y:.1f}"/>'


def _svg_text(text: str, x: float, y: float) -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}">{escape(text)}</text>'


_MAX_ROWS: Final = 200
_ROW_HEIGHT: Final = 26.0
_COLUMN_WIDTH: Final = 230.0
_MARGIN: Final = 16.0


def for_notebooks(text: str, picture: str = "") -> dict[str, str]:
    """Show a value in notebooks, in pages exported from them, and in the console of IPython.

    Args:
        picture: The value as HTML; without it the text is shown.
    """
    style = "white-space:pre;overflow-x:auto;line-height:1.25"
    html = picture or f'<pre style="{style}">{escape(text)}</pre>'
    return {"text/plain": text, "text/html": html}


def sequence(records: Sequence[TraceRecord]) -> str:
    """Draw records as a sequence diagram.

    Returns:
        An element of HTML with an SVG picture: a column for each participant, and a row for
        each record. Replies and failures are dashed arrows. Texts are cut to the room that
        they have; the mouse shows them whole. The first 200 records are drawn.
    """
    drawn = records[:_MAX_ROWS]
    paths = dict.fromkeys(path for record in drawn for path in _ends(record))
    x_of = {path: _MARGIN + index * _COLUMN_WIDTH for index, path in enumerate(paths)}
    bottom = _MARGIN + (len(drawn) + 1) * _ROW_HEIGHT
    parts: list[str] = []
    for path, x in x_of.items():
        parts.append(_svg_text(_cut(path, _COLUMN_WIDTH), x, _MARGIN))
        parts.append(_svg_line('class="g"', x, _MARGIN + 6, x, bottom))
    for row, record in enumerate(drawn, 1):
        source, target = _ends(record)
        start = x_of[source]
        end = x_of[target]
        y = _MARGIN + row * _ROW_HEIGHT
        if start == end:
            text = sentence(record)
            room = _COLUMN_WIDTH
        else:
            text = label(record)
            room = abs(end - start)
        parts.append(f"<g><title>{escape(printable(sentence(record)))}</title>")
        parts.append(_svg_text(_cut(text, room), min(start, end) + 8, y - 4))
        if start == end:
            parts.append(f'<circle class="c" cx="{start:.1f}" cy="{y - 8:.1f}" r="3"/>')
        else:
            kind = "d" if record.kind in OUTCOME_KINDS else "l"
            parts.append(_svg_line(f'class="{kind}" marker-end="url(#a)"', start, y, end, y))
        parts.append("</g>")
    if len(records) > len(drawn):
        bottom += _ROW_HEIGHT
        parts.append(
            _svg_text(f"{len(records) - len(drawn)} more are not drawn", _MARGIN, bottom - 8)
        )
    width = 2 * _MARGIN + max(1, len(x_of)) * _COLUMN_WIDTH
    height = bottom + _MARGIN
    size = f'width="{width:.0f}" height="{height:.0f}" viewBox="0 0 {width:.0f} {height:.0f}"'
    svg = f'<svg xmlns="http://www.w3.org/2000/svg" class="effactor" {size} role="img">'
    picture = "".join([svg, f"<style>{_STYLE}</style>", _MARKER, *parts, "</svg>"])
    return f'<div style="overflow-x:auto">{picture}</div>'


def _ends(record: TraceRecord) -> tuple[str, str]:
    """Return the participants between which a record is drawn."""
    if record.kind == "crash":
        return record.target, record.target
    if record.kind in ARROWS:
        return record.source, record.target
    return record.source, record.source


def _cut(text: str, room: float) -> str:
    return one_line(text, int((room - 12) / _CHARACTER_WIDTH))
