"""Draw a flow as a Mermaid flowchart.

Flows are series-parallel, so their picture is a tree of shapes, and needs no search for a layout.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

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


@final
@dataclass(frozen=True, slots=True)
class Box:
    """An agent or a function; *kind* is `agent`, `function` or `more`."""

    label: str
    kind: str = "function"


@final
@dataclass(frozen=True, slots=True)
class Row:
    """Shapes one after another."""

    shapes: tuple[Shape, ...]


@final
@dataclass(frozen=True, slots=True)
class Ways:
    """Parallel branches, each with the label of its arrow; *label* is where they divide."""

    label: str
    ways: tuple[tuple[str, Shape], ...]


@final
@dataclass(frozen=True, slots=True)
class Frame:
    """A shape with a caption that holds for all of it, such as a time limit."""

    caption: str
    shape: Shape


@final
@dataclass(frozen=True, slots=True)
class Side:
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


def shape_of(flow: Flow[Any, Any]) -> Shape:
    """Say what a flow looks like."""
    return _Sketch().chain(flow, 0)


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


def _called(function: Any) -> Box:
    return Box(name_of_function(function))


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
            return Box("⋯", "more")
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
                rows[-1].append(Box(f"{_length(flow) - drawn} more steps", "more"))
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
                ways.append(("", Box(f"{len(given) - len(ways)} more", "more")))
                break
            ways.append((words, self.chain(flow, depth + 1)))
        return Ways(label, tuple(ways))

    def _with_step(self, row: list[Shape], node: Any, depth: int) -> list[Shape]:
        """Draw one more node of a chain."""

        def inner(flow: Any) -> Shape:
            return self.chain(flow, depth + 1)

        kind: Any = node.__class__
        if kind in _PARALLEL:
            return [self._ways(_PARALLEL[kind], (("", flow) for flow in node.flows), depth)]
        match node:
            case nodes.Agent(time_limit=limit):
                box = Box(name_of_function(node.agent), "agent")
                return [box if limit is None else Frame(f"at most {limit:g} s", box)]
            case nodes.Pure() | nodes.Map():
                return [*row, _called(node.function)]
            case nodes.FlatMap():
                return [*row, _called(node.next)]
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
            case nodes.Recover():
                return [Ways("", (("", _row(row)), ("if it fails", _called(node.handler))))]
            case nodes.RecoverWith():
                return [Ways("", (("", _row(row)), ("if it fails", inner(node.handler))))]
            case nodes.FallbackTo():
                return [Ways("", (("", _row(row)), ("else", inner(node.fallback))))]
            case nodes.DivertTo():
                return [*row, Side(f"if {name_of_function(node.when)}", inner(node.side))]
            case nodes.Notify():
                return [*row, Side("beside", inner(node.side))]
            case nodes.Tap():
                return [*row, Side("and waits", inner(node.side))]
            case nodes.Guard():
                return [*row, Side("only if", inner(node.check))]
            case nodes.Filter():
                return [*row, Side("only if", _called(node.predicate))]
            case nodes.AndThen():
                return [*row, Side("and waits", _called(node.callback))]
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


_BOXES: Final = {"agent": ("([", "])"), "function": ("[", "]"), "more": ("[", "]")}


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
    drawing.draw(shape_of(a_flow("to_mermaid", "flow", flow)), 1)
    return "\n".join(["flowchart LR", *drawing.lines, *drawing.arrows])


class _Drawing:
    def __init__(self) -> None:
        self.lines: list[str] = []
        self.arrows: list[str] = []
        self._count = 0

    def _node(self, label: str, level: int, kind: str = "function") -> str:
        node = f"n{self._count}"
        self._count += 1
        opening, closing = _BOXES[kind]
        self.lines.append(f'{"    " * level}{node}{opening}"{_text(label)}"{closing}')
        return node

    def _point(self, label: str, level: int) -> str:
        node = f"n{self._count}"
        self._count += 1
        text = f'{{{{"{_text(label)}"}}}}' if label else "(( ))"
        self.lines.append(f"{'    ' * level}{node}{text}")
        return node

    def _arrow(self, one: str, other: str, label: str = "", line: str = "-->") -> None:
        words = f'|"{_text(label)}"|' if label else ""
        self.arrows.append(f"    {one} {line}{words} {other}")

    def draw(self, shape: Shape, level: int) -> tuple[str, str]:
        """Draw a shape, and say where it begins and ends."""
        match shape:
            case Box():
                node = self._node(shape.label, level, shape.kind)
                return node, node
            case Row():
                ends = [self.draw(each, level) for each in shape.shapes]
                for (_, before), (after, _) in pairwise(ends):
                    self._arrow(before, after)
                return ends[0][0], ends[-1][1]
            case Ways():
                first = self._point(shape.label, level)
                ways = [(label, self.draw(each, level)) for label, each in shape.ways]
                last = self._point("", level)
                for label, (begin, end) in ways:
                    self._arrow(first, begin, label)
                    self._arrow(end, last)
                return first, last
            case Side():
                here = self._point("", level)
                begin, _ = self.draw(shape.shape, level)
                self._arrow(here, begin, shape.label, "-.->")
                return here, here
            case Frame():
                name = f"s{self._count}"
                self._count += 1
                self.lines.append(f'{"    " * level}subgraph {name}["{_text(shape.caption)}"]')
                both = self.draw(shape.shape, level + 1)
                self.lines.append(f"{'    ' * level}end")
                return both


def _text(label: str) -> str:
    return escaped(label).translate(MARKDOWN)
