"""The picture of a flow, as a tree of shapes. `_mermaid` and `_picture` draw it.

Flows are series-parallel, so no layout algorithm is needed. The whole tree is built before anything
is drawn, because a later step, such as a timeout, puts a frame around the shapes before it.
"""

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

import effactor.flow._flow as nodes
from effactor.flow._flow import AnyFlow, is_flow
from effactor.flow._traversal import chain_of, chains_inner_first
from effactor.programs._names import name_of_function

_MAX_STEPS: Final = 200
"""The maximum number of steps in a picture. By default, Mermaid rejects charts with more than 500
arrows. We can raise our limit if Mermaid raises its `maxEdges`:
https://mermaid.js.org/config/schema-docs/config.html
"""

_MAX_DEPTH: Final = 10
"""How many levels of nested flows are drawn, such as loops inside loops."""

type Outline = Literal["agent", "box", "fork", "point"]


# ---------------------------------------------------------------- the shapes in a flow's diagram


class BoxShape(NamedTuple):
    """A box that shows one step."""

    label: str
    outline: Outline = "box"


class ForkArm(NamedTuple):
    """One of the parallel branches of a fork, with the label of the arrow that leads to it."""

    label: str
    row: ShapeRow


class ForkShape(NamedTuple):
    """Parallel or alternative branches, drawn side by side."""

    label: str
    arms: list[ForkArm]


class SideShape(NamedTuple):
    """A side branch, such as a `tap`, which receives the flow's value but does not change it."""

    label: str
    row: ShapeRow


class FrameShape(NamedTuple):
    """A frame around a row of shapes, with a caption such as "at most 5 s"."""

    caption: str
    row: ShapeRow


type FlowShape = BoxShape | ForkShape | SideShape | FrameShape
type ShapeRow = list[FlowShape]
"""A sequence of shapes, drawn from left to right."""


# ---------------------------------------------------------------- from flows to shapes


def shapes_of(flow: AnyFlow) -> ShapeRow:
    return _ShapeBuilder().row_of(flow, depth=0)


class _ShapeBuilder:
    """Builds the shapes of one picture, and cuts the picture off after `_MAX_STEPS` steps."""

    def __init__(self) -> None:
        self._steps_left = _MAX_STEPS

    def row_of(self, flow: AnyFlow, depth: int) -> ShapeRow:
        """Lay out a flow's steps as one row. Flows attached with `flat_map` join the same row."""
        if depth > _MAX_DEPTH or not self._steps_left:
            return [BoxShape("⋯")]
        # In `a.flat_map(b.timeout(5))`, the timeout's frame must enclose only `b`. So we lay out
        # each `flat_map` argument in its own temporary row. A None on `stack` marks the argument's
        # end, where we append the temporary row to the enclosing row.
        open_rows: list[ShapeRow] = [[]]
        stack: list[AnyFlow | None] = [*reversed(chain_of(flow))]
        steps_drawn = 0
        while stack:
            node = stack.pop()
            if node is None:
                finished_row = open_rows.pop()
                open_rows[-1] += finished_row
                continue
            if not self._steps_left:
                open_rows[-1].append(BoxShape(f"{_count_steps(flow) - steps_drawn} more steps"))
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

    def _fork(self, label: str, branches: list[tuple[str, AnyFlow]], depth: int) -> ForkShape:
        """Lay out *branches* side by side. Any that exceed the step limit become one box."""
        arms: list[ForkArm] = []
        for arrow_label, flow in branches:
            if arms and not self._steps_left:
                arms.append(ForkArm("", [BoxShape(f"{len(branches) - len(arms)} more")]))
                break
            arms.append(ForkArm(arrow_label, self.row_of(flow, depth + 1)))
        return ForkShape(label, arms)

    def _with_step(self, row: ShapeRow, node: AnyFlow, depth: int) -> ShapeRow:
        """Return *row* extended or wrapped by the shapes for *node*."""

        def inner(part: AnyFlow | Callable[..., object]) -> ShapeRow:
            if is_flow(part):
                return self.row_of(part, depth + 1)
            return [BoxShape(name_of_function(part))]

        match node:
            case nodes.AgentStep():
                row = [BoxShape(name_of_function(node.agent), "agent")]
                if node.time_limit is None:
                    return row
                return _add_frame(row, f"at most {node.time_limit:g} s")
            case nodes.PureStep() | nodes.MapStep():
                return [*row, *inner(node.function)]
            case nodes.FlatMapStep():
                return [*row, *inner(node.next)]
            case nodes.ZipStep():
                return [ForkShape("both", [ForkArm("", row), ForkArm("", inner(node.right))])]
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
                handler = ForkArm("if it fails", inner(node.handler))
                return [ForkShape("", [ForkArm("", row), handler])]
            case nodes.FallbackToStep():
                fallback = ForkArm("else", inner(node.fallback))
                return [ForkShape("", [ForkArm("", row), fallback])]
            case nodes.DivertToStep():
                return [*row, SideShape(f"if {name_of_function(node.when)}", inner(node.side))]
            case nodes.NotifyStep():
                return [*row, SideShape("beside", inner(node.side))]
            case nodes.TapStep():
                return [*row, SideShape("and waits", inner(node.side))]
            case nodes.AndThenStep():
                return [*row, SideShape("and waits", inner(node.callback))]
            case nodes.GuardStep():
                return [*row, SideShape("only if", inner(node.check))]
            case nodes.FilterStep():
                return [*row, SideShape("only if", inner(node.predicate))]
            case nodes.LoopStep() | nodes.LoopWithStateStep():
                caption = f"again until done, at most {node.max_iter} times"
                if isinstance(node, nodes.LoopWithStateStep):
                    caption += ", with a state"
                return [FrameShape(caption, inner(node.body))]
            case nodes.TimeoutStep():
                return _add_frame(row, f"at most {node.seconds:g} s")
            case nodes.RetryStep():
                return _add_frame(row, f"retry {node.schedule!r}")
            case nodes.ConcurrencyStep():
                return _add_frame(row, f"{node.limit} at once")
            case _:  # a user's subclass of `Flow`
                return [*row, BoxShape(type(node).__name__)]


def _add_frame(row: ShapeRow, caption: str) -> ShapeRow:
    """Draw a frame around *row*. If the row is already framed, extend that frame's caption."""
    if len(row) == 1 and isinstance(row[0], FrameShape):
        frame = row[0]
        return [FrameShape(f"{frame.caption}, {caption}", frame.row)]
    return [FrameShape(caption, row)]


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
            return f"at least {node.min_success}"


def _next_flow(node: AnyFlow) -> AnyFlow | None:
    """If *node* is a `flat_map` whose argument is a flow, return that flow; otherwise None."""
    if isinstance(node, nodes.FlatMapStep) and is_flow(node.next):
        return node.next
    return None


def _count_steps(flow: AnyFlow) -> int:
    """Count a flow's steps, including the steps of flows attached with `flat_map`.

    The count of each inner flow is cached, because it may be used in exponentially many places.
    """
    counts_by_id: dict[int, int] = {}
    for chain in chains_inner_first(flow):
        steps = 0
        for node, _ in chain:
            next_flow = _next_flow(node)
            steps += 1 if next_flow is None else counts_by_id[id(next_flow)]
        counts_by_id[id(chain[-1].flow)] = steps
    return counts_by_id[id(flow)]
