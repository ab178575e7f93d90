"""Collects the sections of a dry run, and makes them into the shape of its trace.

A section joins its outer section only when it gets a record or an outline. So a long loop without
steps, such as a stream over a list, leaves nothing behind.

Invariants:

* Each record is in exactly one section, and the shape keeps each record and each outline.
* Sections may be nested thousands deep, so we recurse only into those that are drawn. Below
  `MAX_DEPTH` boxes, sections lose their headings.
"""

from collections.abc import Sized
from dataclasses import dataclass, field
from itertools import count
from typing import Final

from effactor.traces._shape import GROUPS, Ending, Section, SectionKind
from effactor_interpreters.dry_run.outline import outline

MAX_DEPTH: Final = 32
"""How many boxes are drawn inside of each other."""

MAX_KEPT: Final = 100_000
"""How many outlines a dry run keeps, and how many levels of open sections. Without this limit, a
program that loops without a step would fill the memory before it is reported as a livelock.
"""

_GUARDED_PROGRAMS: Final = frozenset({"try", "acquire", "use"})


@dataclass(slots=True, eq=False)
class OpenSection:
    """A `Section` to which the dry run may still add.

    Attributes:
        serial: Numbers the sections in the order of their starts, from 1.
        program: The program or function to describe if the section takes no step, or None.
        is_drawn: False for a section that never has a heading.
        is_attached: Whether the section is among the parts of *outer*.
    """

    kind: SectionKind
    label: str
    outer: OpenSection | None
    depth: int
    within: tuple[str, ...]
    after: int
    serial: int
    parts: list[OpenSection | int] = field(default_factory=list["OpenSection | int"])
    program: object = None
    has_run: bool = True
    outline: str = ""
    ending: Ending = ""
    is_drawn: bool = True
    is_attached: bool = False

    def add_record(self, step: int) -> None:
        self.parts.append(step)
        self.attach()

    def attach(self) -> None:
        """Make this section and those around it a part of the shape."""
        section = self
        while section.outer is not None and not section.is_attached:
            section.is_attached = True
            section.outer.parts.append(section)
            section = section.outer


class Sections:
    """The sections of one dry run.

    Attributes:
        root: Holds the whole program, and is not drawn.
    """

    def __init__(self, records: Sized) -> None:
        self.root: Final = OpenSection("try", "", None, 0, (), 0, 0)
        self._records = records
        self._serials = count(1)
        self._outlines = 0

    def open(
        self, kind: SectionKind, label: str, outer: OpenSection, within: tuple[str, ...]
    ) -> OpenSection:
        """Start a section inside of *outer*."""
        after = len(self._records)
        return OpenSection(kind, label, outer, outer.depth + 1, within, after, next(self._serials))

    def close(self, section: OpenSection) -> None:
        """End a section. If it has taken no step, describe its program."""
        program = section.program
        section.program = None
        if program is not None and not section.parts and self._outlines < MAX_KEPT:
            self.describe(section, outline(program, has_run=section.has_run))

    def describe(self, section: OpenSection, text: str) -> None:
        """Draw *text* in *section* if that gets no parts. An empty text has no effect."""
        if not text or self._outlines == MAX_KEPT:
            return
        self._outlines += 1
        if self._outlines == MAX_KEPT:
            text += " (later sections without steps are not drawn)"
        section.outline = text
        section.attach()

    def shape(self) -> tuple[Section | int, ...]:
        """Return the shape for a trace. It is empty if no section is drawn."""
        parts = _drawn_parts(self.root, 0)
        return parts if any(isinstance(part, Section) for part in parts) else ()


def _start_of(part: OpenSection | int) -> tuple[int, int]:
    return (part, 0) if isinstance(part, int) else (part.after, part.serial)


def _drawn_parts(section: OpenSection, depth: int) -> tuple[Section | int, ...]:
    """Return the parts of *section*. An inner section without a heading is replaced by its own."""
    kept: list[OpenSection | int] = []
    remaining = list(section.parts)
    while remaining:
        part = remaining.pop()
        if isinstance(part, int) or not part.parts:
            kept.append(part)
        elif depth == MAX_DEPTH or not part.is_drawn:
            remaining += part.parts
        elif _is_needless_group(part):
            for member in _members(part):
                remaining += member.parts or [member]
        else:
            kept.append(part)
    kept.sort(key=_start_of)
    return tuple(part if isinstance(part, int) else _drawn(part, depth) for part in kept)


def _members(group: OpenSection) -> list[OpenSection]:
    return sorted((part for part in group.parts if isinstance(part, OpenSection)), key=_start_of)


def _is_needless_group(section: OpenSection) -> bool:
    """Return whether a group has only one unmarked branch to show, or no cleanup to show."""
    if section.kind == "parallel":
        return len(section.parts) == 1 and _members(section)[0].ending != "interrupted"
    if section.kind == "guarded":
        return all(member.kind in _GUARDED_PROGRAMS for member in _members(section))
    return False


def _drawn(section: OpenSection, depth: int) -> Section:
    if section.kind in GROUPS:
        parts = _in_one_box([_drawn(member, depth) for member in _members(section)])
    else:
        parts = _drawn_parts(section, depth + 1)
    # A fork can give records to a section that has ended without any.
    text = "" if parts else section.outline
    return Section(
        section.kind,
        section.label,
        parts,
        section.within,
        section.after,
        text,
        section.has_run,
        section.ending,
    )


def _in_one_box(members: list[Section]) -> tuple[Section | int, ...]:
    """Draw `p.on_error(a).ensure(b)` with one `try`, like Python's `except` and `finally`."""
    first, *others = members
    if first.kind != "try" or len(first.parts) != 1:
        return tuple(members)
    [inner] = first.parts
    if isinstance(inner, int) or inner.kind != "guarded" or inner.within != first.within:
        return tuple(members)
    if any(isinstance(part, Section) and part.kind == "release" for part in inner.parts):
        return tuple(members)
    return (*inner.parts, *others)
