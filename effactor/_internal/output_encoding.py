"""Adapt a trace, a report or a picture to the encoding of the stream to which it is printed.

On Windows, Python writes to a pipe or a file in the system's code page, such as cp1252, and `print`
raises `UnicodeEncodeError` for a character that the code page lacks:
https://docs.python.org/3/library/sys.html#sys.stdout

It is the user who calls `print(trace)`, so we can only choose which text the trace returns.

Rejected: reconfiguring `sys.stdout`, which would change the output of the user's own code.
Rejected: always writing ASCII, which would make names in other scripts unreadable everywhere.
"""

import sys
from typing import Final, TextIO

_TREE: Final = "│├└─"
_TREE_IN_ASCII: Final = str.maketrans(_TREE, "|+`-")


def encodable(text: str, stream: TextIO | None = None) -> str:
    """Escape the characters of *text* that *stream* cannot encode. None means `sys.stdout`."""
    if _recoded(_TREE, "ignore", stream) != _TREE:
        text = text.translate(_TREE_IN_ASCII)
    return _recoded(text, "backslashreplace", stream)


def encodable_html(page: str) -> str:
    return _recoded(page, "xmlcharrefreplace")


def encodable_mermaid(diagram: str) -> str:
    """Mermaid writes `#233;` for HTML's `&#233;`. The diagram's own ampersands stay."""
    return "&".join(encodable_html(part).replace("&", "") for part in diagram.split("&"))


def _recoded(text: str, errors: str, stream: TextIO | None = None) -> str:
    # `StringIO` has no encoding, and `sys.stdout` may be None or any object that can `write`.
    encoding = getattr(sys.stdout if stream is None else stream, "encoding", None)
    return text.encode(encoding, errors).decode(encoding) if isinstance(encoding, str) else text
