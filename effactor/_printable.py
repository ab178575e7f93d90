"""`printable`: make a text safe for a terminal, which obeys escape sequences."""

from __future__ import annotations


def printable(text: str) -> str:
    """Take out what would not be printed, but obeyed."""
    return "".join(c if c.isprintable() or c == "\n" else " " for c in text)
