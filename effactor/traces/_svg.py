"""Parts of SVG pictures that need no script, font or network, on light and dark pages."""

from __future__ import annotations

from html import escape
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

LETTER: Final = 7.3
"""Width of a character of the font below."""

# A notebook puts pictures into one page, so each rule names the class of these.
_STYLE: Final = """
.effactor{color:#1f2937;background:#fff}
.effactor text{font:12px ui-monospace,Menlo,Consolas,monospace;fill:currentColor}
.effactor .l{fill:none;stroke:currentColor}
.effactor .d{fill:none;stroke:currentColor;stroke-dasharray:4 3}
.effactor .g{fill:none;stroke:#9ca3af;stroke-dasharray:2 3}
.effactor .c{fill:currentColor;opacity:.7}
@media(prefers-color-scheme:dark){.effactor{color:#e5e7eb;background:#111827}}
""".replace("\n", "")

_MARKER: Final = (
    '<defs><marker id="a" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" '
    'orient="auto"><path class="c" d="M0 0L8 4L0 8z"/></marker></defs>'
)


def picture(width: float, height: float, parts: Iterable[str]) -> str:
    """Put the parts of a picture together."""
    size = f'width="{width:.0f}" height="{height:.0f}" viewBox="0 0 {width:.0f} {height:.0f}"'
    start = f'<svg xmlns="http://www.w3.org/2000/svg" class="effactor" {size} role="img">'
    return "".join([start, f"<style>{_STYLE}</style>", _MARKER, *parts, "</svg>"])


def line(
    x: float, y: float, to_x: float, to_y: float, *, arrow: bool = False, kind: str = "l"
) -> str:
    """Draw a straight line."""
    end = ' marker-end="url(#a)"' if arrow else ""
    return f'<path class="{kind}"{end} d="M{x:.1f} {y:.1f}L{to_x:.1f} {to_y:.1f}"/>'


def words(text: str, x: float, y: float) -> str:
    """Write a text."""
    return f'<text x="{x:.1f}" y="{y:.1f}">{escape(text)}</text>'
