"""Write a trace as JSON or a Mermaid sequence diagram. `_tree` writes text, and `_sequence` HTML.

Mermaid's lexer gives a meaning to more characters than its manual lists: `;` and
`#` end a text, `%%{` anywhere is a directive, `<br>` and a backslash with an n
break lines, `$$` begins a formula, `:` turns `wrap` into a command. So every
character that is not known to be harmless is written as its number, `#59;`.

We need this escaping for as long as Mermaid's grammar has no quoted labels:
https://github.com/mermaid-js/mermaid/blob/032a3ebd5836ff7a6a3599621a027b3e6be2429a/packages/mermaid/src/diagrams/sequence/parser/sequenceDiagram.jison
"""

import json
import math
import re
from collections import deque
from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from html import escape
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

from returns.primitives.container import BaseContainer

from effactor._internal.annotated_text import AnnotatedText
from effactor._internal.canonical import canonical
from effactor._internal.declared import content_of
from effactor._internal.fields import fields, shown_fields
from effactor._internal.quoting import class_of, one_line
from effactor.programs._names import format_value
from effactor.programs._structure import factory_name
from effactor.traces._record import TraceRecord, describe_record
from effactor.traces._shape import Edge, Shape, diagram_rows, shape_as_json

if TYPE_CHECKING:
    from effactor.traces._trace import Trace


_MAX_JSON_DEPTH: Final = 40
_MAX_REPR_LENGTH: Final = 1_000

# Larger integers become strings, because JavaScript and many JSON parsers would round them.
_SAFE_INTEGER: Final = 2**53


def to_json(trace: Trace) -> str:
    """Write a trace as JSON.

    Args:
        trace: The trace.

    Returns:
        An object with `records`, `outcome` and, if there are sections, `shape`; its keys sorted.
    """
    records = [_fields_of_record(record) for record in trace.records]
    document = {"records": records, "outcome": jsonable(trace.outcome)}
    if trace._shape:
        document["shape"] = shape_as_json(trace._shape)
    return json.dumps(document, indent=2, sort_keys=True, allow_nan=False)


def _fields_of_record(record: TraceRecord) -> dict[str, object]:
    path = (id(record),)
    if record.kind == "spawn":  # the fields of a factory may be the secrets of its actor
        record = replace(record, subject=factory_name(record.subject))
    return {name: jsonable(content, path) for name, content in fields(record) or ()}


def jsonable(value: Any, path: tuple[int, ...] = ()) -> Any:
    """Convert a value to data that `json.dumps` accepts.

    An object with fields becomes `{"type": ..., "fields": ...}`, without the fields that its repr
    hides. Other unsupported values become their repr, without memory addresses.

    *path* holds the `id` of each enclosing container, to detect cycles.
    """
    cls = class_of(value)
    if value is None or cls is bool or cls is str:
        return value
    if issubclass(cls, AnnotatedText):
        return str(value)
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
    shown = shown_fields(value)
    if shown is not None:
        inside = {name: jsonable(content, path) for name, content in shown}
        return {"type": cls.__qualname__, "fields": inside}
    if issubclass(cls, BaseContainer):  # such as Success and Failure
        return {"type": cls.__qualname__, "fields": {"value": jsonable(content_of(value), path)}}
    if cls in {list, tuple, deque}:
        return [jsonable(content, path) for content in value]
    if cls in {set, frozenset}:
        return [jsonable(content, path) for content in sorted(value, key=canonical)]
    if issubclass(cls, dict):
        return _object(value, path)
    return format_value(value, _MAX_REPR_LENGTH)


def _object(value: Mapping[object, object], path: tuple[int, ...]) -> object:
    if all(isinstance(key, str) for key in value):
        return {str(key): jsonable(content, path) for key, content in value.items()}
    # The keys of a JSON object are strings, so other dicts become lists of pairs.
    return [
        [jsonable(key, path), jsonable(value[key], path)] for key in sorted(value, key=canonical)
    ]


_HARMLESS: Final = frozenset(" .,/()[]='_-?!*|")
_LABEL_WIDTH: Final = 60  # the maximum length of a label, before escaping
_SECTION_WIDTH: Final = 120  # the same for the heading and the outline of a section
# The maximum size of a diagram, in characters. By default, Mermaid refuses to draw more than
# 50,000. We can raise our limit if Mermaid raises its `maxTextSize`:
# https://mermaid.js.org/config/schema-docs/config.html#maxtextsize
_MAX_MERMAID_SIZE: Final = 45_000

MARKDOWN: Final = str.maketrans({c: f"#{ord(c)};" for c in "*_-[]"})
"""A translation table that escapes Markdown characters. Mermaid interprets them in flowcharts, but
not in sequence diagrams.
"""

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
"""Maps each kind of record that is drawn as an arrow to Mermaid's syntax for that arrow."""


# Mermaid's keyword for the box of each kind of section. All other kinds are `critical`.
_BOXES: Final = {"branch": "par", "fork": "par", "retry": "loop", "repeat": "loop"}
_FURTHER_SECTIONS: Final = {"par": "and", "critical": "option"}


def to_mermaid(
    records: Iterable[TraceRecord],
    marks: Mapping[int, str] | None = None,
    shape: Shape = (),
    width: int = _LABEL_WIDTH,
) -> str:
    """Draw records as a Mermaid sequence diagram.

    Args:
        records: The records, in order.
        marks: Extra notes to draw, keyed by the record's step number.
        shape: The sections of a dry run, which are drawn as boxes.
        width: The maximum length of the text of a record.

    Returns:
        The diagram's source. Asks are solid arrows, replies dashed ones, failures
        end in a cross, tells, spawns and stops are open arrows; everything else is
        a note over the participant. Branches are the sections of a `par`. Long texts
        are cut, and so is a diagram that Mermaid would refuse as too large.
    """
    aliases: dict[str, str] = {}
    steps: list[str] = []
    size = 0
    left_out = 0
    participant = "p1"
    boxes: list[str] = []  # the keywords of the open boxes
    listed = list(records)

    def alias(path: str) -> str:
        nonlocal size
        if path not in aliases:
            aliases[path] = f"p{len(aliases) + 1}"
            # Add the approximate length of the line "participant ... as ..." that declares the
            # alias.
            size += len(path) + 25
        return aliases[path]

    for edges, content in diagram_rows(shape, len(listed)):
        next_boxes = boxes.copy()
        lines = [_line_of_edge(edge, next_boxes) for edge in edges]
        if left_out or size + sum(map(len, lines)) > _MAX_MERMAID_SIZE:
            left_out += 1
            continue
        boxes = next_boxes
        indent = _indent(len(boxes))
        if not isinstance(content, int):
            participant = alias(listed[-1].source)  # the last record is the end of the run
            outline = escaped(content.outline, _SECTION_WIDTH)
            lines.append(f"{indent}Note over {participant}: {outline}")
            steps.append("\n".join(lines))
            size += len(steps[-1])
            continue
        record = listed[content - 1]
        if record.kind in ARROWS and record.source != record.target:
            participant = alias(record.source)
            target = alias(record.target)
            arrow = f"{participant}{ARROWS[record.kind]}{target}"
            lines.append(f"{indent}{arrow}: {escaped(label(record), width)}")
        else:
            participant = alias(record.target if record.kind == "crash" else record.source)
            text = escaped(describe_record(record), width)
            lines.append(f"{indent}Note over {participant}: {text}")
        if marks is not None and record.step in marks:
            lines.append(f"{indent}Note over {participant}: {escaped(marks[record.step])}")
        text = "\n".join(lines)
        steps.append(text)
        size += len(text)
    steps += [f"{_indent(depth)}end" for depth in reversed(range(len(boxes)))]
    if left_out:
        steps.append(f"    Note over {participant}: {left_out} more are not drawn")
    heads = [f"    participant {name} as {escaped(path)}" for path, name in aliases.items()]
    return "\n".join(["sequenceDiagram", *heads, *steps])


def _line_of_edge(edge: Edge, boxes: list[str]) -> str:
    """Return the line for an edge of a box, and update *boxes*, the keywords of the open boxes."""
    if edge.role == "end":
        boxes.pop()
        return f"{_indent(len(boxes))}end"
    if edge.role == "start":
        keyword = _BOXES.get(edge.section.kind, "critical")
        boxes.append(keyword)
    else:
        keyword = _FURTHER_SECTIONS[boxes[-1]]
    # Mermaid hyphenates a word that is wider than its box, even inside a code such as `#58;`, which
    # is then drawn as garbage. So each code becomes a word of its own. That can go when wrapLabel
    # keeps codes together:
    # https://github.com/mermaid-js/mermaid/blob/mermaid@11.12.2/packages/mermaid/src/utils.ts
    words = re.sub(r"#\d+;", r" \g<0> ", escaped(edge.section.heading, _SECTION_WIDTH)).split()
    return f"{_indent(len(boxes) - 1)}{keyword} {' '.join(words)}"


def _indent(depth: int) -> str:
    return "    " * (depth + 1)


def label(record: TraceRecord) -> str:
    """Return the label of an arrow."""
    if record.kind == "spawn":
        return f"spawn {factory_name(record.subject)}"
    if record.kind == "stop":
        return f"stop ({record.subject})"
    if record.kind in {"start", "started"}:
        return record.kind
    return format_value(record.subject)


def escaped(text: str, width: int = _LABEL_WIDTH) -> str:
    """Shorten *text* to one line of *width* characters, and escape it for a Mermaid diagram.

    Every character that is not known to be harmless becomes a numeric code, such as `#59;`.
    """
    line = one_line(text, width).strip() or "..."
    return "".join(c if c.isalnum() or c in _HARMLESS else f"#{ord(c)};" for c in line)


def for_notebooks(text: str, picture: str = "") -> dict[str, str]:
    """Return a MIME bundle for Jupyter and IPython, with a plain text and an HTML version.

    *picture* is the HTML version. By default, that is *text* in a `<pre>` element.
    """
    style = "white-space:pre;overflow-x:auto;line-height:1.25"
    html = picture or f'<pre style="{style}">{escape(text)}</pre>'
    return {"text/plain": text, "text/html": html}
