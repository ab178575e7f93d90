"""Name the functions that call each other without end."""

from __future__ import annotations

from collections import Counter
from itertools import islice
from traceback import walk_tb
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from effactor_interpreters.fibers.fiber import Fiber

_DEEP: Final = 1000
"""Calls inside of each other that count as endless: as many as Python allows functions."""


def in_traceback(error: BaseException) -> str:
    """Name the functions of a recursion that Python has ended.

    Returns:
        Text such as `endless recursion: walk calls itself`; empty for another error.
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
    names = list(islice(_programs(fiber), _DEEP))
    return _in_words(names) if len(names) == _DEEP else ""


def _programs(fiber: Fiber | None) -> Iterator[str]:
    frames: Any = None if fiber is None else fiber.frames
    while frames is not None:
        _, payload, frames = frames
        yield getattr(payload, "__qualname__", "")


def _in_words(names: Sequence[str]) -> str:
    """Say who calls whom, the innermost first."""
    most, times = Counter(filter(None, names)).most_common(1)[0]
    if times == 1:
        return ""
    first = names.index(most)
    circle = dict.fromkeys(filter(None, names[first : names.index(most, first + 1)]))
    who = " and ".join(name.rpartition("<locals>.")[2] for name in circle)
    return f"infinite recursion: {who} {'calls itself' if len(circle) == 1 else 'call each other'}"
