"""Write a trace as a tree of text. This is what printing a dry run or a simulated trace shows."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from typing import Final, NamedTuple

from effactor._internal.quoting import one_line
from effactor.traces._record import (
    OUTCOME_KINDS,
    TraceRecord,
    describe_record,
    is_outcome_of,
    seconds,
)
from effactor.traces._shape import CONCURRENT, GROUPS, Shape, with_stacked_modifiers


class _TreeLine(NamedTuple):
    depth: int  # the indentation level; 0 for the direct children of the tree's root
    text: str


def _with_branches(lines: Sequence[_TreeLine]) -> list[str]:
    """Prefix each line with tree connectors such as `├─`. Parents must precede their children."""
    # Work from the bottom up, because a line's connector depends on whether a sibling follows it.
    drawn: list[str] = []
    continues: list[bool] = []  # for each depth, whether another sibling follows below
    for depth, text in reversed(lines):
        while len(continues) <= depth:
            continues.append(False)
        indent = "".join("│  " if is_open else "   " for is_open in continues[:depth])
        branch = "├─" if continues[depth] else "└─"
        drawn.append(f"{indent}{branch} {text}")
        continues[depth] = True
        del continues[depth + 1 :]
    drawn.reverse()
    return drawn


TEXT_WIDTH: Final = 160  # the maximum length of a line, excluding the tree connectors


class _Heading(NamedTuple):
    text: str
    serial: int = 0  # tells apart two sections with the same text; 0 for a name in `within`


class _Row(NamedTuple):
    """A record, or the text for a section that has none, with all headings above it."""

    time: float
    headings: tuple[_Heading, ...]
    content: TraceRecord | str


def _rows(records: Sequence[TraceRecord], shape: Shape) -> list[_Row]:
    """Return the rows in the order of time. Within one instant, each section stays together."""
    serials = count(1)

    def rows_of(parts: Shape, outer: tuple[_Heading, ...], names: int) -> Iterator[_Row]:
        # The headings *outer* include the first *names* names of each `within`.
        for part in parts:
            if isinstance(part, int):
                record = records[part - 1]
                yield _Row(record.time, (*outer, *map(_Heading, record.within[names:])), record)
                continue
            section = with_stacked_modifiers(part)
            headings = (*outer, *map(_Heading, section.within[names:]))
            if section.outline:
                time = records[section.after - 1].time if section.after else 0.0
                yield _Row(time, headings, f"{section.heading}: {section.outline}")
            elif section.mark and len(section.within) > names:
                marked = (*headings[:-1], _Heading(headings[-1].text + section.mark))
                yield from rows_of(section.parts, marked, len(section.within))
            elif section.kind in GROUPS or section.kind in CONCURRENT:
                yield from rows_of(section.parts, outer, names)
            else:
                headings += (_Heading(section.label, next(serials)),)
                yield from rows_of(section.parts, headings, len(section.within))

    if not shape:
        return list(rows_of(range(1, len(records) + 1), (), 0))
    return sorted(rows_of(shape, (), 0), key=lambda row: row.time)


def to_text(records: Sequence[TraceRecord], shape: Shape = (), *, ending: str = "") -> str:
    """Format trace records as a tree, with one line for each record.

    Records inside a `named` program or a section of *shape* are nested under its heading. An
    outcome that directly follows its operation is nested under that operation. If only one
    participant acts, it is the tree's root. Otherwise each line starts with the participant.

    *ending*, if given, describes the record of the kind `end`, and is not shortened.
    """
    if not records:
        return "(nothing happened)"
    actors = {record.source for record in records if record.kind not in OUTCOME_KINDS}
    has_one_actor = len(actors) == 1
    title = actors.pop() if has_one_actor else f"{len(records)} records"
    lines = _tree_lines(_rows(records, shape), ending, with_sources=not has_one_actor)
    return "\n".join([one_line(title, TEXT_WIDTH), *_with_branches(lines)])


def _tree_lines(rows: Iterable[_Row], ending: str, *, with_sources: bool) -> list[_TreeLine]:
    lines: list[_TreeLine] = []
    shown: tuple[_Heading, ...] = ()
    clock = 0.0
    previous: TraceRecord | None = None
    for _, headings, record in rows:
        if headings != shown:
            lines += _new_headings(shown, headings)
            shown = headings
            previous = None
        depth = len(headings)
        if isinstance(record, str):
            lines.append(_TreeLine(depth, one_line(record, TEXT_WIDTH)))
            previous = None
            continue
        text = describe_record(record)
        if is_outcome_of(previous, record):
            depth += 1
        else:
            if with_sources:
                text = f"{record.source}: {text}"
            if record.kind in OUTCOME_KINDS and record.target != record.source:
                text += f" to {record.target}"
        text = one_line(text, TEXT_WIDTH)
        if ending and record.kind == "end":
            text = ending
        if record.time != clock:
            text += f"   at {seconds(record.time)}"
            clock = record.time
        lines.append(_TreeLine(depth, text))
        previous = record
    return lines


def _new_headings(old: Sequence[_Heading], new: Sequence[_Heading]) -> list[_TreeLine]:
    """Return a line for each heading in *new* after those that it shares with *old*."""
    shared = 0
    while shared < min(len(old), len(new)) and old[shared] == new[shared]:
        shared += 1
    depths = range(shared, len(new))
    return [_TreeLine(depth, one_line(new[depth].text, TEXT_WIDTH)) for depth in depths]
