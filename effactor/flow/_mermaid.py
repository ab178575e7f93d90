"""Draw a flow as a Mermaid flowchart."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from effactor.flow._arguments import a_flow
from effactor.flow._shapes import Box, Frame, Row, Side, Ways, shape_of
from effactor.traces._mermaid import MARKDOWN, escaped

if TYPE_CHECKING:
    from effactor.flow._flow import Flow
    from effactor.flow._shapes import Shape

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
