"""Name the functions or programs of an infinite recursion."""

from collections import Counter
from collections.abc import Sequence
from traceback import walk_tb
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

_INFINITE_DEPTH: Final = 1000
"""The nesting depth at which a recursion counts as infinite. It is Python's default limit."""


def in_traceback(error: BaseException) -> str:
    """Describe the functions that caused a `RecursionError`.

    Returns:
        Text such as `infinite recursion: walk calls itself`; empty for another error.
    """
    if not isinstance(error, RecursionError):
        return ""
    names = [frame.f_code.co_qualname for frame, _ in walk_tb(error.__traceback__)]
    return _in_words(names[::-1])


def in_program(fiber: Fiber | None) -> str:
    """Describe an infinite recursion of programs in *fiber*, or return "" if there is none.

    Programs don't use Python's stack, so they never cause a `RecursionError`.
    """
    names: list[str] = []
    frames = None if fiber is None else fiber.frames
    while frames is not None and len(names) < _INFINITE_DEPTH:
        _, payload, frames = frames
        names.append(getattr(payload, "__qualname__", ""))
    return _in_words(names) if len(names) == _INFINITE_DEPTH else ""


def _in_words(names: Sequence[str]) -> str:
    """Describe the cycle in a stack of function *names*, which is ordered innermost first."""
    most, times = Counter(filter(None, names)).most_common(1)[0]
    if times == 1:
        return ""
    # The frames between two calls of the most frequent function are one cycle of the recursion.
    first = names.index(most)
    second = names.index(most, first + 1)
    cycle = dict.fromkeys(filter(None, names[first:second]))
    who = " and ".join(name.rpartition("<locals>.")[2] for name in cycle)
    verb = "calls itself" if len(cycle) == 1 else "call each other"
    return f"infinite recursion: {who} {verb}"
