"""Fold the middle of a long trace, so that a diagram shows how it began, failed and ended.

Invariants:

* Each record is drawn, or is in exactly one section of the kind "fold".
* The start, the outcome, and the latest failures, compensations and interrupts are drawn.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from effactor.traces._record import TraceRecord, is_outcome_of
from effactor.traces._shape import Section, Shape, diagram_rows

_MAX_ROWS: Final = 200  # a diagram with more rows is folded
_FIRST_ROWS: Final = 20
_SHORTEST_FOLD: Final = 3  # fewer rows take no more room than a fold
_CONTEXT: Final = 3  # how many rows we draw before and after an important one
_LATEST: Final = 3  # how many important rows of one kind we draw, besides the earliest

_COMPENSATIONS: Final = frozenset({"on_error", "on_interrupt", "catch", "lash"})


def folded(records: Sequence[TraceRecord], shape: Shape) -> Shape:
    """Return the shape in which to draw *records*. That of a short trace stays as it is."""
    rows = [row.content for row in diagram_rows(shape, len(records))]
    if len(rows) <= _MAX_ROWS:
        return shape
    # A section without steps is a row too. We tell equal ones apart by their `id`.
    positions = {_key(row): position for position, row in enumerate(rows)}
    kept = rows[:_FIRST_ROWS]
    for step in _important_steps(records, shape):
        position = positions[step]
        kept += rows[max(0, position - _CONTEXT) : position + _CONTEXT + 1]
    keys = {_key(row) for row in kept}
    for step in [row for row in kept if isinstance(row, int)]:
        for first in (step - 1, step):
            if 0 < first < len(records) and is_outcome_of(records[first - 1], records[first]):
                keys |= {first, first + 1}
    return _with_folds(shape or range(1, len(records) + 1), keys)


def _key(row: Section | int) -> int:
    return row if isinstance(row, int) else -id(row)


def _important_steps(records: Sequence[TraceRecord], shape: Shape) -> Iterator[int]:
    sections = [section for section in _sections(shape) if next(_steps(section.parts), 0)]
    compensations = [each for each in sections if each.kind in _COMPENSATIONS]
    kinds = [
        [step for step, record in enumerate(records, 1) if record.kind in {"failure", "crash"}],
        [max(_steps(each.parts)) for each in sections if each.ending == "failed"],
        [max(_steps(each.parts)) for each in sections if each.ending == "interrupted"],
        [min(_steps(each.parts)) for each in compensations],
        [max(_steps(each.parts)) for each in compensations],
        [len(records)],
    ]
    for steps in kinds:
        steps.sort()
        yield from steps[:1] + steps[-_LATEST:]


def _sections(shape: Shape) -> Iterator[Section]:
    for part in shape:
        if isinstance(part, Section):
            yield part
            yield from _sections(part.parts)


def _steps(shape: Shape) -> Iterator[int]:
    for part in shape:
        if isinstance(part, int):
            yield part
        else:
            yield from _steps(part.parts)


def _is_kept(part: Section | int, keys: set[int]) -> bool:
    if isinstance(part, int) or part.outline:
        return _key(part) in keys
    return any(_is_kept(inner, keys) for inner in part.parts)


def _with_folds(shape: Shape, keys: set[int]) -> tuple[Section | int, ...]:
    """Replace each series of parts that has no row among *keys* by one fold."""
    parts: list[Section | int] = []
    for is_kept, series in groupby(shape, key=lambda part: _is_kept(part, keys)):
        if not is_kept:
            parts += _fold(list(series))
            continue
        for part in series:
            if isinstance(part, int) or part.outline:
                parts.append(part)
            elif part.kind == "guarded":
                parts.append(part._replace(parts=tuple(_members_of_guarded(part, keys))))
            else:
                parts.append(part._replace(parts=_with_folds(part.parts, keys)))
    return tuple(parts)


def _members_of_guarded(group: Section, keys: set[int]) -> Iterator[Section]:
    """Keep each heading, because a cleanup makes no sense without its `try`."""
    for member in group.parts:
        assert isinstance(member, Section)
        yield member._replace(parts=_with_folds(member.parts, keys))


def _fold(series: Shape) -> Shape:
    count = len(diagram_rows(series, 0))
    if count < _SHORTEST_FOLD:
        return series
    hidden = tuple(_steps(series))
    return [Section("fold", "folded", (), (), 0, f"{count:,} other rows", hidden=hidden)]
