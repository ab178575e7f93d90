"""Write a trace as JSON or a Mermaid sequence diagram. `_tree` writes text, and `_sequence` HTML.

Mermaid's lexer gives a meaning to more characters than its manual lists: `;` and
`#` end a text, `%%{` anywhere is a directive, `<br>` and a backslash with an n
break lines, `$$` begins a formula, `:` turns `wrap` into a command. So every
character that is not known to be harmless is written as its number, `#59;`.

We need this escaping for as long as Mermaid's grammar has no quoted labels:
https://github.com/mermaid-js/mermaid/blob/032a3ebd5836ff7a6a3599621a027b3e6be2429a/packages/mermaid/src/diagrams/sequence/parser/sequenceDiagram.jison
"""

from __future__ import annotations

import json
import math
from collections import defaultdict, deque
from dataclasses import replace
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from html import escape
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from uuid import UUID

from returns.primitives.container import BaseContainer

from effactor._internal.annotated_text import AnnotatedText
from effactor._internal.canonical import canonical
from effactor._internal.declared import content_of
from effactor._internal.fields import fields, shown_fields
from effactor._internal.quoting import class_of, one_line
from effactor.programs._names import format_value
from effactor.programs._structure import factory_name
from effactor.traces._record import describe_record

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from effactor.traces._record import Branch, TraceRecord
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
        An object with `records` and `outcome`, its keys sorted.
    """
    records = [_fields_of_record(record) for record in trace.records]
    document = {"records": records, "outcome": jsonable(trace.outcome)}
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


def to_mermaid(records: Iterable[TraceRecord], marks: Mapping[int, str] | None = None) -> str:
    """Draw records as a Mermaid sequence diagram.

    Args:
        records: The records, in order.
        marks: Extra notes to draw, keyed by the record's step number.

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
    open_branches: tuple[Branch, ...] = ()

    def alias(path: str) -> str:
        nonlocal size
        if path not in aliases:
            aliases[path] = f"p{len(aliases) + 1}"
            # Add the approximate length of the line "participant ... as ..." that declares the
            # alias.
            size += len(path) + 25
        return aliases[path]

    for record, branches in _branch_by_branch(list(records)):
        if size > _MAX_MERMAID_SIZE:
            left_out += 1
            continue
        lines = _change_branches(open_branches, branches)
        open_branches = branches
        indent = _indent(len(branches))
        if record.kind in ARROWS and record.source != record.target:
            participant = alias(record.source)
            target = alias(record.target)
            arrow = f"{participant}{ARROWS[record.kind]}{target}"
            lines.append(f"{indent}{arrow}: {escaped(label(record))}")
        else:
            participant = alias(record.target if record.kind == "crash" else record.source)
            lines.append(f"{indent}Note over {participant}: {escaped(describe_record(record))}")
        if marks is not None and record.step in marks:
            lines.append(f"{indent}Note over {participant}: {escaped(marks[record.step])}")
        text = "\n".join(lines)
        steps.append(text)
        size += len(text)
    steps += _change_branches(open_branches, ())
    if left_out:
        steps.append(f"    Note over {participant}: {left_out} more are not drawn")
    heads = [f"    participant {name} as {escaped(path)}" for path, name in aliases.items()]
    return "\n".join(["sequenceDiagram", *heads, *steps])


class _DrawnRecord(NamedTuple):
    """A trace record, and the concurrent branches (Mermaid `par` sections) that enclose it."""

    record: TraceRecord
    branches: tuple[Branch, ...]


def _branch_by_branch(records: list[TraceRecord]) -> list[_DrawnRecord]:
    """Reorder *records* so that each concurrent branch's records are adjacent.

    Branches interleave in a trace, but Mermaid cannot return to an earlier section of a `par`
    block. So we draw all branches of a `gather` or `race` at the position of its first record. If
    only one branch has records, we leave out the `par` block.
    """
    beginnings: dict[int, int] = {}  # For each `gather` or `race`, the index of its first record.
    # For each `gather` or `race`, the numbers of the branches that have records.
    numbers: defaultdict[int, set[int]] = defaultdict(set)
    for index, record in enumerate(records):
        for branch in record._branches:
            beginnings.setdefault(branch.group, index)
            numbers[branch.group].add(branch.number)
    by_position: dict[tuple[int, ...], _DrawnRecord] = {}
    for index, record in enumerate(records):
        branches = tuple(each for each in record._branches if len(numbers[each.group]) > 1)
        position: list[int] = []
        for branch in branches:
            position += [beginnings[branch.group], branch.number]
        by_position[(*position, index)] = _DrawnRecord(record, branches)
    return [by_position[position] for position in sorted(by_position)]


def _change_branches(old: tuple[Branch, ...], new: tuple[Branch, ...]) -> list[str]:
    """Return Mermaid's `end`, `and` and `par` lines to leave the branches *old* and enter *new*."""
    depth = 0  # the length of the common prefix of *old* and *new*
    while depth < min(len(old), len(new)) and old[depth] == new[depth]:
        depth += 1
    is_same_group = depth < min(len(old), len(new)) and old[depth].group == new[depth].group
    open_groups = depth + 1 if is_same_group else depth
    lines = [f"{_indent(level)}end" for level in reversed(range(open_groups, len(old)))]
    for level in range(depth, len(new)):
        keyword = "and" if level < open_groups else "par"
        lines.append(f"{_indent(level)}{keyword} {escaped(new[level].label)}")
    return lines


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


def escaped(text: str) -> str:
    """Shorten *text* to one line of 60 characters, and escape it for a Mermaid diagram.

    Every character that is not known to be harmless becomes a numeric code, such as `#59;`.
    """
    line = one_line(text, _LABEL_WIDTH).strip() or "..."
    return "".join(c if c.isalnum() or c in _HARMLESS else f"#{ord(c)};" for c in line)


def for_notebooks(text: str, picture: str = "") -> dict[str, str]:
    """Return a MIME bundle for Jupyter and IPython, with a plain text and an HTML version.

    *picture* is the HTML version. By default, that is *text* in a `<pre>` element.
    """
    style = "white-space:pre;overflow-x:auto;line-height:1.25"
    html = picture or f'<pre style="{style}">{escape(text)}</pre>'
    return {"text/plain": text, "text/html": html}
