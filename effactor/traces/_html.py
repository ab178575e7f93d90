"""Show traces and texts as HTML, for notebooks. The HTML needs no script and no network."""

from __future__ import annotations

from html import escape
from typing import TYPE_CHECKING, Final

from effactor._quoting import one_line
from effactor.traces._mermaid import ARROWS, label
from effactor.traces._svg import LETTER, line, picture, words
from effactor.traces._wording import sentence

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.traces._record import TraceRecord

_ROWS: Final = 200
_ROW: Final = 26.0
_COLUMN: Final = 230.0
_EDGE: Final = 16.0
_RETURNS: Final = frozenset({"reply", "started", "failure"})


def for_notebooks(text: str, picture: str = "") -> dict[str, str]:
    """Show a value in notebooks, in pages exported from them, and in the console of IPython.

    Args:
        picture: The value as HTML; without it the text is shown.
    """
    shown = f'<pre style="white-space:pre;overflow-x:auto;line-height:1.25">{escape(text)}</pre>'
    return {"text/plain": text, "text/html": picture or shown}


def sequence(records: Sequence[TraceRecord]) -> str:
    """Draw records as a sequence diagram.

    Returns:
        An element of HTML with an SVG picture: a column for each participant, and a row for
        each record. Replies and failures are dashed arrows. Texts are cut to the room that
        they have; the mouse shows them whole. The first 200 records are drawn.
    """
    drawn = records[:_ROWS]
    paths = dict.fromkeys(path for record in drawn for path in _ends(record))
    place = {path: _EDGE + index * _COLUMN for index, path in enumerate(paths)}
    bottom = _EDGE + (len(drawn) + 1) * _ROW
    parts: list[str] = []
    for path, x in place.items():
        parts += [words(_cut(path, _COLUMN), x, _EDGE), line(x, _EDGE + 6, x, bottom, kind="g")]
    for row, record in enumerate(drawn, 1):
        start, end = (place[path] for path in _ends(record))
        y = _EDGE + row * _ROW
        text = sentence(record) if start == end else label(record)
        room = _COLUMN if start == end else abs(end - start)
        parts.append(f"<g><title>{escape(sentence(record))}</title>")
        parts.append(words(_cut(text, room), min(start, end) + 8, y - 4))
        if start == end:
            parts.append(f'<circle class="c" cx="{start:.1f}" cy="{y - 8:.1f}" r="3"/>')
        else:
            kind = "d" if record.kind in _RETURNS else "l"
            parts.append(line(start, y, end, y, arrow=True, kind=kind))
        parts.append("</g>")
    if len(records) > len(drawn):
        bottom += _ROW
        parts.append(words(f"{len(records) - len(drawn)} more are not drawn", _EDGE, bottom - 8))
    width = 2 * _EDGE + max(1, len(place)) * _COLUMN
    return f'<div style="overflow-x:auto">{picture(width, bottom + _EDGE, parts)}</div>'


def _ends(record: TraceRecord) -> tuple[str, str]:
    """Return the participants between which a record is drawn."""
    if record.kind == "crash":
        return record.target, record.target
    return record.source, record.target if record.kind in ARROWS else record.source


def _cut(text: str, room: float) -> str:
    return one_line(text, int((room - 12) / LETTER))
