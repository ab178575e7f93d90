"""Draw a flow as a Mermaid flowchart.

Flows are series-parallel, so their picture is a tree of shapes, and needs no search for a layout.
The whole tree is built before any line is written, because a later step, such as a timeout, puts a
frame around the shapes before it.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import count, pairwise
from typing import Any, Final, Literal, NamedTuple, TypeAlias

import effactor.flow._nodes as nodes
from effactor.flow._flow import AnyFlow, Flow, a_flow, is_flow
from effactor.flow._traversal import chain_of, chains_inner_first
from effactor.programs._names import name_of_function
from effactor.traces._formats import MARKDOWN, escaped

_MAX_STEPS: Final = 200
"""Steps in one picture. Mermaid refuses charts of more than 500 arrows."""

_MAX_DEPTH: Final = 10
"""Flows inside each other that are drawn: branches of branches, loops in loops."""

_INDENT: Final = "    "

_Outline: TypeAlias = Literal["agent", "box", "fork", "point"]
_OUTLINES: Final[dict[_Outline, str]] = {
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
    row = _ShapeBuilder().row_of(a_flow("to_mermaid", "flow", flow), depth=0)
    writer = _ChartWriter()
    writer.write_row(row)
    return "\n".join(["flowchart LR", *writer.lines, *writer.arrows])


# ---------------------------------------------------------------- shapes


class _BoxShape(NamedTuple):
    label: str
    outline: _Outline = "box"


class _ForkArm(NamedTuple):
    """One of the parallel branches of a fork, with the label of the arrow that leads to it."""

    label: str
    row: _ShapeRow


class _ForkShape(NamedTuple):
    label: str
    arms: list[_ForkArm]


class _SideShape(NamedTuple):
    """Shapes that get the value, and do not change it."""

    label: str
    row: _ShapeRow


class _FrameShape(NamedTuple):
    caption: str
    row: _ShapeRow


_Shape: TypeAlias = _BoxShape | _ForkShape | _SideShape | _FrameShape
_ShapeRow: TypeAlias = list[_Shape]
"""Shapes one after another."""


# ---------------------------------------------------------------- from flows to shapes


class _ShapeBuilder:
    """Builds the shapes of one picture, until it has the maximum number of steps."""

    def __init__(self) -> None:
        self._steps_left = _MAX_STEPS

    def row_of(self, flow: AnyFlow, depth: int) -> _ShapeRow:
        """Build the row of a chain. The flows of its `flat_map`s are in the same row."""
        if depth > _MAX_DEPTH or not self._steps_left:
            return [_BoxShape("⋯")]
        # The flow of a `flat_map` has a row of its own until it ends, so that a frame inside it
        # does not enclose the steps before it. On the stack, None marks that end.
        open_rows: list[_ShapeRow] = [[]]
        stack: list[AnyFlow | None] = [*reversed(chain_of(flow))]
        steps_drawn = 0
        while stack:
            node = stack.pop()
            if node is None:
                finished_row = open_rows.pop()
                open_rows[-1] += finished_row
                continue
            if not self._steps_left:
                open_rows[-1].append(_BoxShape(f"{_count_steps(flow) - steps_drawn} more steps"))
                break
            next_flow = _next_flow(node)
            if next_flow is None:
                self._steps_left -= 1
                steps_drawn += 1
                open_rows[-1] = self._with_step(open_rows[-1], node, depth)
            else:
                open_rows.append([])
                stack.append(None)
                stack.extend(reversed(chain_of(next_flow)))
        return [shape for row in open_rows for shape in row]

    def _fork(self, label: str, branches: list[tuple[str, AnyFlow]], depth: int) -> _ForkShape:
        """Put flows beside each other, as many as there is room for."""
        arms: list[_ForkArm] = []
        for arrow_label, flow in branches:
            if arms and not self._steps_left:
                arms.append(_ForkArm("", [_BoxShape(f"{len(branches) - len(arms)} more")]))
                break
            arms.append(_ForkArm(arrow_label, self.row_of(flow, depth + 1)))
        return _ForkShape(label, arms)

    def _with_step(self, row: _ShapeRow, node: AnyFlow, depth: int) -> _ShapeRow:
        """Return the row of a chain after one more node."""

        def inner(part: AnyFlow | Callable[..., object]) -> _ShapeRow:
            if is_flow(part):
                return self.row_of(part, depth + 1)
            return [_BoxShape(name_of_function(part))]

        match node:
            case nodes.AgentStep():
                row = [_BoxShape(name_of_function(node.agent), "agent")]
                if node.time_limit is None:
                    return row
                return _framed(row, f"at most {node.time_limit:g} s")
            case nodes.PureStep() | nodes.MapStep():
                return [*row, *inner(node.function)]
            case nodes.FlatMapStep():
                return [*row, *inner(node.next)]
            case nodes.ZipStep():
                return [_ForkShape("both", [_ForkArm("", row), _ForkArm("", inner(node.right))])]
            case _ if isinstance(node, nodes.ConcurrentStep):
                branches = [("", flow) for flow in node.flows]
                return [self._fork(_fork_label(node), branches, depth)]
            case nodes.BranchStep():
                branches = [(case.__name__, flow) for case, flow in node.mapping]
                return [*row, self._fork("by type", branches, depth)]
            case nodes.BranchOnStep():
                branches = [("true", node.then), ("false", node.otherwise)]
                return [*row, self._fork(f"{name_of_function(node.predicate)}?", branches, depth)]
            case nodes.RecoverStep() | nodes.RecoverWithStep():
                handler = _ForkArm("if it fails", inner(node.handler))
                return [_ForkShape("", [_ForkArm("", row), handler])]
            case nodes.FallbackToStep():
                fallback = _ForkArm("else", inner(node.fallback))
                return [_ForkShape("", [_ForkArm("", row), fallback])]
            case nodes.DivertToStep():
                return [*row, _SideShape(f"if {name_of_function(node.when)}", inner(node.side))]
            case nodes.NotifyStep():
                return [*row, _SideShape("beside", inner(node.side))]
            case nodes.TapStep():
                return [*row, _SideShape("and waits", inner(node.side))]
            case nodes.AndThenStep():
                return [*row, _SideShape("and waits", inner(node.callback))]
            case nodes.GuardStep():
                return [*row, _SideShape("only if", inner(node.check))]
            case nodes.FilterStep():
                return [*row, _SideShape("only if", inner(node.predicate))]
            case nodes.LoopStep() | nodes.LoopWithStateStep():
                caption = f"again until done, at most {node.max_iter} times"
                if isinstance(node, nodes.LoopWithStateStep):
                    caption += ", with a state"
                return [_FrameShape(caption, inner(node.body))]
            case nodes.TimeoutStep():
                return _framed(row, f"at most {node.seconds:g} s")
            case nodes.RetryStep():
                return _framed(row, f"retry {node.schedule!r}")
            case nodes.ConcurrencyStep():
                return _framed(row, f"{node.limit} at once")
            case _:  # a user's subclass of `Flow`
                return [*row, _BoxShape(type(node).__name__)]


def _framed(row: _ShapeRow, caption: str) -> _ShapeRow:
    """Put a frame around a row; if it has one already, add to the caption of that frame."""
    if len(row) == 1 and isinstance(row[0], _FrameShape):
        frame = row[0]
        return [_FrameShape(f"{frame.caption}, {caption}", frame.row)]
    return [_FrameShape(caption, row)]


def _fork_label(node: nodes.ConcurrentStep) -> str:
    match node:
        case nodes.ZipAllStep():
            return "one each"
        case nodes.BroadcastStep():
            return "all"
        case nodes.RaceStep():
            return "race"
        case nodes.FirstSuccessStep():
            return "first success"
        case nodes.AtLeastStep():
            return f"at least {node.needed}"


def _next_flow(node: AnyFlow) -> AnyFlow | None:
    """Return the flow that a `flat_map` continues with; None for a function and other steps."""
    if isinstance(node, nodes.FlatMapStep) and is_flow(node.next):
        return node.next
    return None


def _count_steps(flow: AnyFlow) -> int:
    """Count the steps of a chain, with those in the flows of its `flat_map`s.

    Each inner flow is counted only once, because it may be used in exponentially many places.
    """
    counts_by_id: dict[int, int] = {}
    for chain in chains_inner_first(flow):
        steps = 0
        for node, _ in chain:
            next_flow = _next_flow(node)
            steps += 1 if next_flow is None else counts_by_id[id(next_flow)]
        counts_by_id[id(chain[-1].flow)] = steps
    return counts_by_id[id(flow)]


# ---------------------------------------------------------------- from shapes to lines


class _ShapeEnds(NamedTuple):
    """The ids of the chart's nodes at which a shape begins and ends."""

    first: str
    last: str


class _ChartWriter:
    """Writes the lines of one chart."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.arrows: list[str] = []
        self._numbers = count()
        self._indent = _INDENT

    def write_row(self, row: _ShapeRow) -> _ShapeEnds:
        """Write shapes one after another."""
        ends = list(map(self._write_shape, row))
        for before, after in pairwise(ends):
            self._write_arrow(before.last, after.first)
        return _ShapeEnds(ends[0].first, ends[-1].last)

    def _write_shape(self, shape: _Shape) -> _ShapeEnds:
        match shape:
            case _BoxShape():
                box = self._write_node(shape.outline, shape.label)
                return _ShapeEnds(box, box)
            case _ForkShape():
                return self._write_fork(shape)
            case _SideShape():
                point = self._write_node("point")
                side = self.write_row(shape.row)
                self._write_arrow(point, side.first, shape.label, style="-.->")
                return _ShapeEnds(point, point)
            case _FrameShape():
                return self._write_frame(shape)

    def _write_fork(self, fork: _ForkShape) -> _ShapeEnds:
        first = self._write_node("fork" if fork.label else "point", fork.label)
        arm_ends = [self.write_row(arm.row) for arm in fork.arms]
        last = self._write_node("point")
        for arm, ends in zip(fork.arms, arm_ends, strict=True):
            self._write_arrow(first, ends.first, arm.label)
            self._write_arrow(ends.last, last)
        return _ShapeEnds(first, last)

    def _write_frame(self, frame: _FrameShape) -> _ShapeEnds:
        outer_indent = self._indent
        number = next(self._numbers)
        self.lines.append(f'{outer_indent}subgraph s{number}["{_escaped(frame.caption)}"]')
        self._indent = outer_indent + _INDENT
        ends = self.write_row(frame.row)
        self._indent = outer_indent
        self.lines.append(f"{outer_indent}end")
        return ends

    def _write_node(self, outline: _Outline, label: str = "") -> str:
        node_id = f"n{next(self._numbers)}"
        self.lines.append(f"{self._indent}{node_id}{_OUTLINES[outline].format(_escaped(label))}")
        return node_id

    def _write_arrow(self, start: str, end: str, label: str = "", style: str = "-->") -> None:
        written_label = f'|"{_escaped(label)}"|' if label else ""
        self.arrows.append(f"{_INDENT}{start} {style}{written_label} {end}")


def _escaped(label: str) -> str:
    return escaped(label).translate(MARKDOWN)
