"""The shape of a dry run: the timeouts, retries, cleanups and branches that enclose its records.

The shape is a tree of sections beside the records, and refers to them by their step numbers. So it
changes neither `Trace.records`, nor the equality of traces, nor digests. Only a dry run has one.

Invariants, which the dry run keeps:

* Each step number occurs exactly once.
* Each section has parts or an outline, so no box is empty.
* The tree is shallow enough for recursion.

Rejected: records for the start and the end of each section, and more names in `TraceRecord.within`.
Users assert on both, and a digest covers both.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

type SectionKind = Literal[
    "parallel",  # holds only sections of the kind "branch"
    "branch",
    "fork",
    "guarded",  # holds the sections of a program, and then those of its cleanups and handlers
    "try",
    "acquire",
    "use",
    "release",
    "acquire_release",
    "ensure",
    "on_error",
    "on_interrupt",
    "catch",
    "lash",
    "timeout",
    "retry",
    "attempt",
    "repeat",
    "permit",
    "fold",  # only in a diagram: it stands for rows that are not drawn
]

type Ending = Literal["", "failed", "interrupted"]

GROUPS: Final = frozenset({"parallel", "guarded"})
"""The kinds of sections that have no label, and only hold other sections together in one box."""

CONCURRENT: Final = frozenset({"branch", "fork"})
"""The kinds of sections that also have a name in `TraceRecord.within`."""

_MODIFIERS: Final = frozenset({"timeout", "retry", "repeat", "permit"})


class Section(NamedTuple):
    """A part of a program that has a heading in the tree, and a box in a diagram.

    Attributes:
        parts: The inner sections, and the step numbers of the section's own records.
        within: The names of the enclosing `named` programs and branches at the section's start.
        after: How many records the trace had at the section's start.
        outline: If the section has no parts, a description of its program.
        has_run: False if that program was never started.
        ending: How a branch or a fork has ended, unless it has succeeded.
        hidden: The step numbers of the records for which a fold stands.
    """

    kind: SectionKind
    label: str
    parts: tuple[Section | int, ...]
    within: tuple[str, ...]
    after: int
    outline: str = ""
    has_run: bool = True
    ending: Ending = ""
    hidden: tuple[int, ...] = ()

    @property
    def status(self) -> str:
        """Why a section with an outline has no records."""
        return "no step" if self.has_run else "not run"

    @property
    def mark(self) -> str:
        """What follows the name of an interrupted branch or fork."""
        return " (interrupted)" if self.ending == "interrupted" and self.parts else ""

    @property
    def heading(self) -> str:
        """The label, and the status if there are no records, as in "on_error, not run"."""
        if self.outline and self.kind != "fold":
            return f"{self.label}, {self.status}"
        return self.label + self.mark


type Shape = Sequence[Section | int]


def with_stacked_modifiers(section: Section) -> Section:
    """Merge a section with the modifiers that fill it, as in "retry recurs(3), timeout 5 s"."""
    while section.kind not in CONCURRENT and len(section.parts) == 1:
        [only] = section.parts
        if isinstance(only, int) or only.kind not in _MODIFIERS or only.within != section.within:
            break
        section = only._replace(kind=section.kind, label=f"{section.label}, {only.label}")
    return section


class Edge(NamedTuple):
    """The start of a box, the start of a further section in that box, or the end of the box."""

    role: Literal["start", "next", "end"]
    section: Section


def _edges_and_steps(shape: Shape) -> Iterator[Edge | int]:
    for part in shape:
        if isinstance(part, int):
            yield part
            continue
        members = part.parts if part.kind in GROUPS else (part,)
        for index, member in enumerate(members):
            assert isinstance(member, Section)
            section = with_stacked_modifiers(member)
            yield Edge("next" if index else "start", section)
            yield from _edges_and_steps(section.parts)
        yield Edge("end", part)


class DiagramRow(NamedTuple):
    """A record's step number or a section with an outline, and the edges of boxes right above it.

    A diagram can be cut after any row. It then only has to end the boxes that are open.
    """

    edges: Sequence[Edge]
    content: Section | int


def diagram_rows(shape: Shape, count: int) -> list[DiagramRow]:
    """Return the rows of a diagram of *count* records, from top to bottom.

    Branches and forks take turns in a trace, but a diagram cannot return to an earlier box. So each
    box is drawn as a whole, at the place where it starts. Without a shape, each row has the
    position of its record, from 1.
    """
    rows: list[DiagramRow] = []
    edges: list[Edge] = []
    for item in _edges_and_steps(shape or range(1, count + 1)):
        if isinstance(item, int):
            rows.append(DiagramRow(edges, item))
            edges = []
            continue
        edges.append(item)
        if item.role != "end" and item.section.outline:
            rows.append(DiagramRow(edges, item.section))
            edges = []
    return rows


def shape_as_json(shape: Shape) -> list[object]:
    """Convert a shape to data for `json.dumps`."""
    return [part if isinstance(part, int) else _section_as_json(part) for part in shape]


def _section_as_json(section: Section) -> dict[str, object]:
    data: dict[str, object] = {"kind": section.kind, "parts": shape_as_json(section.parts)}
    if section.label:
        data["label"] = section.label + section.mark
    if section.outline:
        data["status"] = section.status
        data["program"] = section.outline
    return data
