"""Draw a flow as a Mermaid flowchart.

Flows are series-parallel, so their picture is a tree of shapes, and needs no search for a layout.
A shape is a function that draws itself later, because a later step can put a frame around it.
"""

from __future__ import annotations

from functools import partial
from itertools import count, pairwise
from typing import Any, Final, TypeAlias

import effactor.flow._nodes as nodes
from effactor.flow._flow import Flow, a_flow, is_flow
from effactor.flow._step_table import chain_of, inner_first
from effactor.programs._names import name_of_function
from effactor.traces._formats import MARKDOWN, escaped

_MOST: Final = 200
"""Steps in one picture. Mermaid refuses charts of more than 500 arrows."""

_DEEPEST: Final = 10
"""Flows inside each other that are drawn: branches of branches, loops in loops."""


_OUTLINES: Final = {"agent": '(["{}"])', "box": '["{}"]', "fork": '{{{{"{}"}}}}', "point": "(( ))"}

_PARALLEL: Final[dict[type[Any], str]] = {
    nodes.ZipAll: "one each",
    nodes.Broadcast: "all",
    nodes.Race: "race",
    nodes.FirstSuccess: "first success",
}


Ends: TypeAlias = tuple[str, str]
"""The nodes at which a shape begins and ends."""

Row: TypeAlias = "list[partial[Ends]]"
"""Shapes one after another."""


def to_mermaid(flow: Flow[Any, Any]) -> str:
    """Draw a flow.

    Args:
        flow: The flow.

    Returns:
        The source of a flowchart, from left to right. Agents are round boxes, functions are
        rectangles. Dotted arrows lead to side flows, which do not change the value. The chart has
        at most 200 steps and 10 nested levels; one box replaces the rest.
    """
    chart = _Chart()
    chart.draw(chart.chain(a_flow("to_mermaid", "flow", flow), 0))
    return "\n".join(["flowchart LR", *chart.lines, *chart.arrows])


def _following(node: Any) -> Any:
    """Return the flow that a `flat_map` goes on with; None for a function, and for other steps."""
    following = node.next if node.__class__ is nodes.FlatMap else None
    return following if is_flow(following) else None


def _length(flow: Any) -> int:
    """Count the steps of a chain, each part once: it may stand in more places than can be drawn."""
    lengths: dict[int, int] = {}
    for chain in inner_first(flow):
        parts = [_following(node) for node, _ in chain]
        lengths[id(chain[-1][0])] = sum(1 if part is None else lengths[id(part)] for part in parts)
    return lengths[id(flow)]


class _Chart:
    """One picture, with what may still be drawn."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.arrows: list[str] = []
        self._left = _MOST
        self._numbers = count()
        self._indent = "    "

    # ------------------------------------------------------------ from flows to shapes

    def chain(self, flow: Any, depth: int) -> Row:
        """Sketch a chain: flows that `flat_map` goes on with are part of it, however they nest."""
        if depth > _DEEPEST or not self._left:
            return [partial(self._box, "⋯")]
        rows: list[Row] = [[]]  # of flows that go on inside each other, outermost first
        drawn = 0
        left: list[Any] = chain_of(flow)[::-1]
        while left:
            node = left.pop()
            if node is None:
                inside = rows.pop()
                rows[-1] += inside
                continue
            if not self._left:
                rows[-1].append(partial(self._box, f"{_length(flow) - drawn} more steps"))
                break
            following = _following(node)
            if following is None:
                self._left -= 1
                drawn += 1
                rows[-1] = self._with_step(rows[-1], node, depth)
            else:
                rows.append([])
                left += [None, *chain_of(following)[::-1]]
        return [shape for row in rows for shape in row]

    def _beside(self, label: str, flows: list[tuple[str, Any]], depth: int) -> partial[Ends]:
        """Sketch flows beside each other, as many as there is room for."""
        ways: list[tuple[str, Row]] = []
        for words, flow in flows:
            if ways and not self._left:
                ways.append(("", [partial(self._box, f"{len(flows) - len(ways)} more")]))
                break
            ways.append((words, self.chain(flow, depth + 1)))
        return partial(self._ways, label, *ways)

    def _framed(self, row: Row, caption: str) -> Row:
        """Put a frame around all so far, or add to the one that is there."""
        if len(row) == 1 and row[0].func == self._frame:
            caption, row = f"{row[0].args[0]}, {caption}", row[0].args[1]
        return [partial(self._frame, caption, row)]

    def _with_step(self, row: Row, node: Any, depth: int) -> Row:
        """Sketch one more node of a chain."""

        def inner(part: Any) -> Row:
            if is_flow(part):
                return self.chain(part, depth + 1)
            return [partial(self._box, name_of_function(part))]

        match node:
            case nodes.Agent(time_limit=limit):
                row = [partial(self._box, name_of_function(node.agent), "agent")]
                return row if limit is None else self._framed(row, f"at most {limit:g} s")
            case nodes.Pure(function=part) | nodes.Map(function=part) | nodes.FlatMap(next=part):
                return [*row, *inner(part)]
            case nodes.Zip():
                return [partial(self._ways, "both", ("", row), ("", inner(node.right)))]
            case _ if hasattr(node, "flows"):
                label = _PARALLEL.get(node.__class__) or f"at least {node.needed}"
                return [self._beside(label, [("", flow) for flow in node.flows], depth)]
            case nodes.Branch():
                ways = [(case.__name__, flow) for case, flow in node.mapping]
                return [*row, self._beside("by type", ways, depth)]
            case nodes.BranchOn():
                ways = [("true", node.then), ("false", node.otherwise)]
                return [*row, self._beside(f"{name_of_function(node.predicate)}?", ways, depth)]
            case nodes.Recover() | nodes.RecoverWith():
                return [partial(self._ways, "", ("", row), ("if it fails", inner(node.handler)))]
            case nodes.FallbackTo():
                return [partial(self._ways, "", ("", row), ("else", inner(node.fallback)))]
            case nodes.DivertTo(side=part):
                return [*row, partial(self._side, f"if {name_of_function(node.when)}", inner(part))]
            case nodes.Notify():
                return [*row, partial(self._side, "beside", inner(node.side))]
            case nodes.Tap(side=part) | nodes.AndThen(callback=part):
                return [*row, partial(self._side, "and waits", inner(part))]
            case nodes.Guard(check=part) | nodes.Filter(predicate=part):
                return [*row, partial(self._side, "only if", inner(part))]
            case nodes.Loop() | nodes.LoopWithState():
                state = ", with a state" if isinstance(node, nodes.LoopWithState) else ""
                rounds = f"again until done, at most {node.max_iter} times{state}"
                return [partial(self._frame, rounds, inner(node.body))]
            case nodes.Timeout():
                return self._framed(row, f"at most {node.seconds:g} s")
            case nodes.Retry():
                return self._framed(row, f"retry {node.schedule!r}")
            case _:
                return self._framed(row, f"{node.limit} at once")

    # ------------------------------------------------------------ from shapes to lines

    def draw(self, row: Row) -> Ends:
        """Draw shapes one after another."""
        ends = [shape() for shape in row]
        for (_, before), (after, _) in pairwise(ends):
            self._arrow(before, after)
        return ends[0][0], ends[-1][1]

    def _box(self, label: str = "", kind: str = "box") -> Ends:
        node = f"n{next(self._numbers)}"
        self.lines.append(f"{self._indent}{node}{_OUTLINES[kind].format(_text(label))}")
        return node, node

    def _ways(self, label: str, *ways: tuple[str, Row]) -> Ends:
        """Draw parallel branches, each with the label of its arrow."""
        first, _ = self._box(label, "fork" if label else "point")
        drawn = [(words, self.draw(row)) for words, row in ways]
        last, _ = self._box(kind="point")
        for words, (begin, end) in drawn:
            self._arrow(first, begin, words)
            self._arrow(end, last)
        return first, last

    def _side(self, label: str, row: Row) -> Ends:
        """Draw shapes that get the value, and do not change it."""
        here = self._box(kind="point")
        self._arrow(here[0], self.draw(row)[0], label, "-.->")
        return here

    def _frame(self, caption: str, row: Row) -> Ends:
        outer, self._indent = self._indent, f"{self._indent}    "
        self.lines.append(f'{outer}subgraph s{next(self._numbers)}["{_text(caption)}"]')
        ends, self._indent = self.draw(row), outer
        self.lines.append(f"{outer}end")
        return ends

    def _arrow(self, one: str, other: str, label: str = "", line: str = "-->") -> None:
        words = f'|"{_text(label)}"|' if label else ""
        self.arrows.append(f"    {one} {line}{words} {other}")


def _text(label: str) -> str:
    return escaped(label).translate(MARKDOWN)
