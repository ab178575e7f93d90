"""Adapt a trace, a report or a picture to the encoding of the stream to which it is printed.

On Windows, Python writes to a pipe or a file in the system's code page, such as cp1252, and `print`
raises `UnicodeEncodeError` for a character that the code page lacks:
https://docs.python.org/3/library/sys.html#sys.stdout

It is the user who calls `print(trace)`, so we can only choose which text the trace returns.

Rejected: reconfiguring `sys.stdout`, which would change the output of the user's own code.
Rejected: always writing ASCII, which would make names in other scripts unreadable everywhere.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Final, TextIO

_TREE_IN_ASCII: Final = {"│": "|", "├": "+", "└": "`", "─": "-"}


def text_escape(character: str) -> str:
    """Write a line of a tree in ASCII, and any other character as in a Python string."""
    return _TREE_IN_ASCII.get(character) or character.encode("unicode_escape").decode()


def html_escape(character: str) -> str:
    return f"&#{ord(character)};"


def mermaid_escape(character: str) -> str:
    return f"#{ord(character)};"


def encodable(
    text: str, escape: Callable[[str], str] = text_escape, *, stream: TextIO | None = None
) -> str:
    """Escape the characters of *text* that *stream* cannot encode. None means `sys.stdout`."""
    # `StringIO` has no encoding, and `sys.stdout` may be None or any object that can `write`.
    encoding = getattr(sys.stdout if stream is None else stream, "encoding", None)
    if not isinstance(encoding, str) or _can_encode(text, encoding):
        return text
    escapes = {ord(each): escape(each) for each in set(text) if not _can_encode(each, encoding)}
    return text.translate(escapes)


def _can_encode(text: str, encoding: str) -> bool:
    try:
        text.encode(encoding)
    except UnicodeEncodeError:
        return False
    return True
