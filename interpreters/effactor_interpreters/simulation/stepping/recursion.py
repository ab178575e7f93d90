"""Name the functions or programs of an infinite recursion."""

from __future__ import annotations

from collections import Counter
from traceback import walk_tb
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.fibers.fiber import Fiber

_DEEP: Final = 1000
"""Calls inside of each other that count as endless: as many as Python allows functions."""


def in_traceback(error: BaseException) -> str:
    """Name the functions of a recursion that Python has ended.

    Returns:
        Text such as `infinite recursion: walk calls itself`; empty for another error.
    """
    if not isinstance(error, RecursionError):
        return ""
    names = [frame.f_code.co_qualname for frame, _ in walk_tb(error.__traceback__)]
    return _in_words(names[::-1])


def in_program(fiber: Fiber | None) -> str:
    """Name the programs of a recursion: these need no stack, so that Python does not end it.

    Args:
        fiber: The fiber that runs them, or None.

    Returns:
        The same; empty if they are not inside of each other.
    """
    names: list[str] = []
    frames = None if fiber is None else fiber.frames
    while frames is not None and len(names) < _DEEP:
        _, payload, frames = frames
        names.append(getattr(payload, "__qualname__", ""))
    return _in_words(names) if len(names) == _DEEP else ""


def _in_words(names: Sequence[str]) -> str:
    """Say who calls whom, the innermost first."""
    most, times = Counter(filter(None, names)).most_common(1)[0]
    if times == 1:
        return ""
    # Between two calls of the commonest function lies one turn of the recursion.
    first = names.index(most)
    second = names.index(most, first + 1)
    circle = dict.fromkeys(filter(None, names[first:second]))
    who = " and ".join(name.rpartition("<locals>.")[2] for name in circle)
    verb = "calls itself" if len(circle) == 1 else "call each other"
    return f"infinite recursion: {who} {verb}"
