"""Draw a flow in HTML, for notebooks: nested boxes from left to right, without a script."""

from effactor.flow._flow import AnyFlow
from effactor.flow._shapes import (
    BoxShape,
    FlowShape,
    ForkShape,
    FrameShape,
    ShapeRow,
    SideShape,
    shapes_of,
)
from effactor.traces._html import element, safe_html


def picture_of(flow: AnyFlow) -> str:
    """Draw a flow as an HTML element that can be embedded in any page."""
    return element(f'<div class="flow">{_row(shapes_of(flow))}</div>', "flow.css")


def _row(row: ShapeRow) -> str:
    shapes = '<span class="then">→</span>'.join(map(_shape, row))
    return f'<div class="chain">{shapes}</div>'


def _caption(text: str) -> str:
    return f'<span class="caption">{safe_html(text)}</span>' if text else ""


def _shape(shape: FlowShape) -> str:
    match shape:
        case BoxShape():
            return f'<span class="{shape.outline}">{safe_html(shape.label)}</span>'
        case ForkShape():
            arms = (f'<div class="arm">{_caption(a.label)}{_row(a.row)}</div>' for a in shape.arms)
            return f'<div class="branches">{_caption(shape.label)}{"".join(arms)}</div>'
        case SideShape():
            return f'<div class="beside">{_caption(shape.label)}{_row(shape.row)}</div>'
        case FrameShape():
            return f'<div class="frame">{_caption(shape.caption)}{_row(shape.row)}</div>'
