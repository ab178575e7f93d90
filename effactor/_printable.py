"""`printable`: make a text safe for a terminal, which obeys escape sequences."""

from __future__ import annotations


def printable(text: str) -> str:
    """Take out what would not be printed, but obeyed.

    Args:
        text: Any text.

    Returns:
        The text with a space for every character that cannot be printed, but for ends of lines.
    """
    return "".join(c if c.isprintable() or c == "\n" else " " for c in text)
