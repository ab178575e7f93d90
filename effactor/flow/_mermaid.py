"""Draw a flow as a Mermaid flowchart.

Flows are series-parallel, so their picture is a tree of shapes, and needs no search for a layout.
"""

from __future__ import annotations

from itertools import count, pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

import effactor.flow._nodes as nodes
from effactor.flow._arguments import a_flow, is_flow
from effactor.flow._chains import before, chain_of
from effactor.programs._names import name_of_function
from effactor.traces._formats import MARKDOWN, escaped

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor.flow._flow import Flow


_MOST: Final = 200
"""Steps in one picture. Mermaid refuses charts of more than 500 arrows."""

_DEEPEST: Final = 10
"""Flows inside each other that are drawn: branches of branches, loops in loops."""


class Box(NamedTuple):
    """An agent or a function, or what stands for the steps that are not drawn."""

    label: str
    kind: str = "box"  # or "agent"


class Row(NamedTuple):
    """Shapes one after another."""

    shapes: tuple[Shape, ...]


class Ways(NamedTuple):
    """Parallel branches, each with the label of its arrow; *label* is where they divide."""

    label: str
    ways: tuple[tuple[str, Shape], ...]


class Frame(NamedTuple):
    """A shape with a caption that holds for all of it, such as a time limit."""

    caption: str
    shape: Shape


class Side(NamedTuple):
    """A shape that gets the value, and does not change it."""

    label: str
    shape: Shape


Shape: TypeAlias = "Box | Row | Ways | Frame | Side"

_PARALLEL: Final[dict[type[Any], str]] = {
    nodes.ZipAll: "one each",
    nodes.Broadcast: "all",
    nodes.Race: "race",
    nodes.FirstSuccess: "first success",
}


def _row(shapes: Iterable[Shape]) -> Shape:
    flat: list[Shape] = []
    for shape in shapes:
        flat += shape.shapes if isinstance(shape, Row) else (shape,)
    return flat[0] if len(flat) == 1 else Row(tuple(flat))


def _framed(row: list[Shape], caption: str) -> list[Shape]:
    """Put a frame around all so far, or add to the one that is there."""
    if len(row) == 1 and isinstance(row[0], Frame):
        return [Frame(f"{row[0].caption}, {caption}", row[0].shape)]
    return [Frame(caption, _row(row))]


def _following(node: Any) -> Any:
    """Return the flow that a `flat_map` goes on with; None for a function, and for other steps."""
    following = node.next if node.__class__ is nodes.FlatMap else None
    return following if is_flow(following) else None


def _length(flow: Any) -> int:
    """Count the steps of a chain, each part once: it may stand in more places than can be drawn."""
    lengths: dict[int, int] = {}
    left = [flow]
    while left:
        node = left[-1]
        parts = [part for part in (before(node), _following(node)) if part is not None]
        missing = [part for part in parts if id(part) not in lengths]
        if missing:
            left += missing
            continue
        left.pop()
        own = 0 if _following(node) is not None else 1
        lengths[id(node)] = own + sum(lengths[id(part)] for part in parts)
    return lengths[id(flow)]


class _Sketch:
    """One picture, with what may still be drawn."""

    def __init__(self) -> None:
        self._left = _MOST

    def chain(self, flow: Any, depth: int) -> Shape:
        """Draw a chain: flows that `flat_map` goes on with are part of it, however they nest."""
        if depth > _DEEPEST or not self._left:
            return Box("⋯")
        rows: list[list[Shape]] = [[]]  # of flows that go on inside each other, outermost first
        drawn = 0
        left: list[Any] = chain_of(flow)[::-1]
        while left:
            node = left.pop()
            if node is None:
                inside = rows.pop()
                rows[-1] += inside
                continue
            if not self._left:
                rows[-1].append(Box(f"{_length(flow) - drawn} more steps"))
                break
            following = _following(node)
            if following is None:
                self._left -= 1
                drawn += 1
                rows[-1] = self._with_step(rows[-1], node, depth)
            else:
                rows.append([])
                left += [None, *chain_of(following)[::-1]]
        return _row(shape for row in rows for shape in row)

    def _ways(self, label: str, flows: Iterable[tuple[str, Any]], depth: int) -> Ways:
        """Draw flows beside each other, as many as there is room for."""
        given = list(flows)
        ways: list[tuple[str, Shape]] = []
        for words, flow in given:
            if ways and not self._left:
                ways.append(("", Box(f"{len(given) - len(ways)} more")))
                break
            ways.append((words, self.chain(flow, depth + 1)))
        return Ways(label, tuple(ways))

    def _with_step(self, row: list[Shape], node: Any, depth: int) -> list[Shape]:
        """Draw one more node of a chain."""

        def inner(part: Any) -> Shape:
            return self.chain(part, depth + 1) if is_flow(part) else Box(name_of_function(part))

        kind: Any = node.__class__
        if kind in _PARALLEL:
            return [self._ways(_PARALLEL[kind], (("", flow) for flow in node.flows), depth)]
        match node:
            case nodes.Agent(time_limit=limit):
                box = Box(name_of_function(node.agent), "agent")
                return [box if limit is None else Frame(f"at most {limit:g} s", box)]
            case nodes.Pure(function=part) | nodes.Map(function=part) | nodes.FlatMap(next=part):
                return [*row, inner(part)]
            case nodes.Zip():
                return [Ways("both", (("", _row(row)), ("", inner(node.right))))]
            case nodes.AtLeast():
                flows = (("", flow) for flow in node.flows)
                return [self._ways(f"at least {node.needed}", flows, depth)]
            case nodes.Branch():
                flows = ((case.__name__, flow) for case, flow in node.mapping)
                return [*row, self._ways("by type", flows, depth)]
            case nodes.BranchOn():
                question = f"{name_of_function(node.predicate)}?"
                ways = (("true", node.then), ("false", node.otherwise))
                return [*row, self._ways(question, ways, depth)]
            case nodes.Recover() | nodes.RecoverWith():
                return [Ways("", (("", _row(row)), ("if it fails", inner(node.handler))))]
            case nodes.FallbackTo():
                return [Ways("", (("", _row(row)), ("else", inner(node.fallback))))]
            case nodes.DivertTo():
                return [*row, Side(f"if {name_of_function(node.when)}", inner(node.side))]
            case nodes.Notify():
                return [*row, Side("beside", inner(node.side))]
            case nodes.Tap(side=part) | nodes.AndThen(callback=part):
                return [*row, Side("and waits", inner(part))]
            case nodes.Guard(check=part) | nodes.Filter(predicate=part):
                return [*row, Side("only if", inner(part))]
            case nodes.Loop() | nodes.LoopWithState():
                state = ", with a state" if isinstance(node, nodes.LoopWithState) else ""
                rounds = f"again until done, at most {node.max_iter} times{state}"
                return [Frame(rounds, inner(node.body))]
            case nodes.Timeout():
                return _framed(row, f"at most {node.seconds:g} s")
            case nodes.Retry():
                return _framed(row, f"retry {node.schedule!r}")
            case _:
                return _framed(row, f"{node.limit} at once")


_OUTLINES: Final = {"agent": '(["{}"])', "box": '["{}"]', "fork": '{{{{"{}"}}}}', "point": "(( ))"}


def to_mermaid(flow: Flow[Any, Any]) -> str:
    """Draw a flow.

    Args:
        flow: The flow.

    Returns:
        The source of a flowchart, from left to right. Agents are round boxes, functions are
        rectangles. Dotted arrows lead to side flows, which do not change the value. The chart has
        at most 200 steps and 10 nested levels; one box replaces the rest.
    """
    drawing = _Drawing()
    drawing.draw(_Sketch().chain(a_flow("to_mermaid", "flow", flow), 0), 1)
    return "\n".join(["flowchart LR", *drawing.lines, *drawing.arrows])


class _Drawing:
    def __init__(self) -> None:
        self.lines: list[str] = []
        self.arrows: list[str] = []
        self._numbers = count()

    def _node(self, level: int, kind: str = "point", label: str = "") -> str:
        node = f"n{next(self._numbers)}"
        self.lines.append(f"{'    ' * level}{node}{_OUTLINES[kind].format(_text(label))}")
        return node

    def _arrow(self, one: str, other: str, label: str = "", line: str = "-->") -> None:
        words = f'|"{_text(label)}"|' if label else ""
        self.arrows.append(f"    {one} {line}{words} {other}")

    def draw(self, shape: Shape, level: int) -> tuple[str, str]:
        """Draw a shape, and say where it begins and ends."""
        match shape:
            case Box():
                node = self._node(level, shape.kind, shape.label)
                return node, node
            case Row():
                ends = [self.draw(each, level) for each in shape.shapes]
                for (_, before), (after, _) in pairwise(ends):
                    self._arrow(before, after)
                return ends[0][0], ends[-1][1]
            case Ways():
                first = self._node(level, "fork" if shape.label else "point", shape.label)
                ways = [(label, self.draw(each, level)) for label, each in shape.ways]
                last = self._node(level)
                for label, (begin, end) in ways:
                    self._arrow(first, begin, label)
                    self._arrow(end, last)
                return first, last
            case Side():
                here = self._node(level)
                begin, _ = self.draw(shape.shape, level)
                self._arrow(here, begin, shape.label, "-.->")
                return here, here
            case Frame():
                name = f"s{next(self._numbers)}"
                self.lines.append(f'{"    " * level}subgraph {name}["{_text(shape.caption)}"]')
                both = self.draw(shape.shape, level + 1)
                self.lines.append(f"{'    ' * level}end")
                return both


def _text(label: str) -> str:
    return escaped(label).translate(MARKDOWN)
