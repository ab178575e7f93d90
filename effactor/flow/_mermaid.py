"""Draw a flow as a Mermaid flowchart."""

from itertools import count, pairwise
from typing import Any, Final, NamedTuple

from effactor._internal.output_encoding import encodable_mermaid
from effactor.flow._flow import Flow, require_flow
from effactor.flow._shapes import (
    BoxShape,
    FlowShape,
    ForkShape,
    FrameShape,
    Outline,
    ShapeRow,
    SideShape,
    shapes_of,
)
from effactor.traces._formats import MARKDOWN, escaped

_INDENT: Final = "    "

_OUTLINES: Final[dict[Outline, str]] = {
    "agent": '(["{}"])',
    "box": '["{}"]',
    "fork": '{{{{"{}"}}}}',
    "point": "(( ))",
}


def to_mermaid(flow: Flow[Any, Any]) -> str:
    """Draw a flow.

    Args:
        flow: The flow.

    Returns:
        The source of a flowchart, from left to right. Agents are round boxes, functions are
        rectangles. Dotted arrows lead to side flows, which do not change the value. The chart has
        at most 200 steps and 10 nested levels; one box replaces the rest.
    """
    row = shapes_of(require_flow("to_mermaid", "flow", flow))
    writer = _ChartWriter()
    writer.write_row(row)
    source = "\n".join(["flowchart LR", *writer.lines, *writer.arrows])
    return encodable_mermaid(source)


class _ShapeEnds(NamedTuple):
    """The ids of a shape's first and last Mermaid nodes, to which arrows are attached."""

    first: str
    last: str


class _ChartWriter:
    """Writes the lines of one chart."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.arrows: list[str] = []
        self._numbers = count()
        self._indent = _INDENT

    def write_row(self, row: ShapeRow) -> _ShapeEnds:
        """Write a sequence of shapes, joined by arrows."""
        ends = list(map(self._write_shape, row))
        for before, after in pairwise(ends):
            self._write_arrow(before.last, after.first)
        return _ShapeEnds(ends[0].first, ends[-1].last)

    def _write_shape(self, shape: FlowShape) -> _ShapeEnds:
        match shape:
            case BoxShape():
                box = self._write_node(shape.outline, shape.label)
                return _ShapeEnds(box, box)
            case ForkShape():
                return self._write_fork(shape)
            case SideShape():
                point = self._write_node("point")
                side = self.write_row(shape.row)
                self._write_arrow(point, side.first, shape.label, style="-.->")
                return _ShapeEnds(point, point)
            case FrameShape():
                return self._write_frame(shape)

    def _write_fork(self, fork: ForkShape) -> _ShapeEnds:
        first = self._write_node("fork" if fork.label else "point", fork.label)
        arm_ends = [self.write_row(arm.row) for arm in fork.arms]
        last = self._write_node("point")
        for arm, ends in zip(fork.arms, arm_ends, strict=True):
            self._write_arrow(first, ends.first, arm.label)
            self._write_arrow(ends.last, last)
        return _ShapeEnds(first, last)

    def _write_frame(self, frame: FrameShape) -> _ShapeEnds:
        outer_indent = self._indent
        number = next(self._numbers)
        self.lines.append(f'{outer_indent}subgraph s{number}["{_escaped(frame.caption)}"]')
        self._indent = outer_indent + _INDENT
        ends = self.write_row(frame.row)
        self._indent = outer_indent
        self.lines.append(f"{outer_indent}end")
        return ends

    def _write_node(self, outline: Outline, label: str = "") -> str:
        node_id = f"n{next(self._numbers)}"
        self.lines.append(f"{self._indent}{node_id}{_OUTLINES[outline].format(_escaped(label))}")
        return node_id

    def _write_arrow(self, start: str, end: str, label: str = "", style: str = "-->") -> None:
        written_label = f'|"{_escaped(label)}"|' if label else ""
        self.arrows.append(f"{_INDENT}{start} {style}{written_label} {end}")


def _escaped(label: str) -> str:
    return escaped(label).translate(MARKDOWN)
